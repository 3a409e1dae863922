// Closes the connections to a peer that frames are sent to, if nothing arrives from it, even after a ping.
//
// TCP doubles its pause after each retransmission. So a connection that has survived a partition of 15 s stays silent for up to 10 s more,
// while a new one would work at once. The regular pings (libp2p/heartbeats.ts) are too rare to prevent that.
import type { Connection, Libp2p } from '@libp2p/interface'
import { hangUp } from '../faults.ts'
import { ping } from '../libp2p/heartbeats.ts'
import type { NodeId } from '../port.ts'

/** Silence is counted in ticks, ten to a timeout. A tick that is late because this node stalled counts only once, so the peer is not blamed. */
const TICKS = { ping: 2, hangUp: 9, perTimeout: 10 }

// Negative values in `#ticks` are marks, which last until the next tick. Deleting the entry for each frame would make the map rehash all the time.
/** Nothing is awaited from the peer. */
const HEARD = -1
/** The peer has sent a frame, which this node may answer. */
const ASKED = -2

export class Silence {
  readonly #host: Libp2p
  readonly #timeoutMs: number
  /** The peers that have not been heard since a frame was sent to them, and for how many ticks. */
  readonly #ticks = new Map<NodeId, number>()
  #timer: NodeJS.Timeout | undefined

  /** @param timeoutMs a silent peer is given up within this time */
  constructor(host: Libp2p, timeoutMs: number) {
    this.#host = host
    this.#timeoutMs = timeoutMs
    host.addEventListener('connection:open', ({ detail }) => this.#opened(detail))
  }

  /** Starts counting the peer's silence. The first frame sent after one was received does not: it is probably a response, which gets no reply. */
  sent(peer: NodeId): void {
    const ticks = this.#ticks.get(peer) ?? HEARD
    if (ticks < 0) this.#set(peer, ticks === ASKED ? HEARD : 0)
  }

  /** A frame has arrived. */
  received(peer: NodeId): void {
    this.#set(peer, ASKED)
  }

  /** Any other sign of life, such as the answer to a ping. */
  heard(peer: NodeId): void {
    if (this.#ticks.has(peer)) this.#ticks.set(peer, HEARD)
  }

  #set(peer: NodeId, ticks: number): void {
    this.#ticks.set(peer, ticks)
    this.#timer ??= setInterval(() => this.#tick(), this.#timeoutMs / TICKS.perTimeout).unref()
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#timer = undefined
    this.#ticks.clear()
  }

  #tick(): void {
    for (const [peer, before] of this.#ticks) {
      const ticks = before + 1
      if (before < 0 || ticks === TICKS.hangUp) this.#ticks.delete(peer)
      else this.#ticks.set(peer, ticks)
      if (ticks === TICKS.ping) this.#ping(peer, this.#connectionsTo(peer))
      if (ticks === TICKS.hangUp)
        for (const connection of this.#connectionsTo(peer)) hangUp(connection, SILENT)
    }
    if (this.#ticks.size === 0) this.stop()
  }

  /** The peer may have given up its older connections during a partition. This node would keep writing to them. */
  #opened(connection: Connection): void {
    const peer = connection.remotePeer.toString()
    const older = this.#connectionsTo(peer).filter((other) => other !== connection)
    if ((this.#ticks.get(peer) ?? 0) > TICKS.ping) for (const other of older) hangUp(other, SILENT)
    // If the peer has closed one, its machine answers with a reset.
    else this.#ping(peer, older)
    this.heard(peer)
  }

  #ping(peer: NodeId, connections: readonly Connection[]): void {
    const heard = (): void => this.heard(peer)
    for (const connection of connections)
      ping(connection, this.#timeoutMs, heard).then(
        heard,
        // The connection has closed, or a later tick closes it.
        () => {}
      )
  }

  #connectionsTo(peer: NodeId): Connection[] {
    return this.#host.getConnections().filter(({ remotePeer }) => remotePeer.toString() === peer)
  }
}

const SILENT = 'no answer to frames or to a ping'
