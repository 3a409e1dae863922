// Notices when frames are sent to a peer and nothing comes back. It then pings the peer's
// connections, and those that stay silent are given up (`checkAlive`).
//
// TCP doubles its pause after each retransmission. So a connection that has survived a partition of
// 15 s stays silent for up to 10 s more, while a new one would work at once. The regular pings
// (libp2p/heartbeats.ts) are too rare to prevent that.
import type { Connection, Libp2p } from '@libp2p/interface'
import { checkAlive, type SilenceTimer } from '../libp2p/heartbeats.ts'
import { isStalled } from '../libp2p/stalls.ts'
import type { NodeId } from '../port.ts'
import type { Pauses } from './pauses.ts'

/**
 * Silence is counted in ticks, ten to a timeout. The ping is sent at the tick `checkBegins`, and
 * has to be answered by `checkEnds`. A tick that is late because this node stalled counts only
 * once, so the peer is not blamed.
 */
const TICKS = { checkBegins: 2, checkEnds: 9, perTimeout: 10 }

/**
 * The time that is left to a connection whose ping is overdue, once the peer has answered on a new
 * one.
 */
const REPLACED_MS = 100

// Instead of a count, `#ticks` may hold one of these two negative states, until the next tick
// removes the entry. Deleting the entry for each frame would make the map rehash all the time.
/** Nothing is awaited from the peer. */
const HEARD = -1
/** The peer has sent a frame, which this node may answer. */
const ASKED = -2

export class Silence {
  readonly #host: Libp2p
  readonly #timeoutMs: number
  readonly #pauses: Pauses | undefined
  /** The peers that have not been heard since a frame was sent to them, and for how many ticks. */
  readonly #ticks = new Map<NodeId, number>()
  #timer: NodeJS.Timeout | undefined

  /** @param timeoutMs a silent peer is given up within this time */
  constructor(host: Libp2p, timeoutMs: number, pauses?: Pauses) {
    this.#pauses = pauses
    this.#host = host
    this.#timeoutMs = timeoutMs
    host.addEventListener('connection:open', ({ detail }) => this.#opened(detail))
  }

  /**
   * Starts counting the peer's silence. The first frame sent after one was received does not: it is
   * probably a response, which gets no reply.
   */
  sent(peer: NodeId): void {
    const ticks = this.#ticks.get(peer) ?? HEARD
    // A count that is running continues.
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
    const checkMs = (this.#timeoutMs * (TICKS.checkEnds - TICKS.checkBegins)) / TICKS.perTimeout
    for (const [peer, before] of this.#ticks) {
      const ticks = before + 1
      if (before < 0 || ticks === TICKS.checkEnds) this.#ticks.delete(peer)
      else this.#ticks.set(peer, ticks)
      if (ticks !== TICKS.checkBegins) continue
      // The first check of a paused peer is still running.
      const unchecked = this.#connectionsTo(peer).filter((one) => !this.#pauses?.has(one))
      this.#check(peer, unchecked, checkMs, this.#pauses?.timer)
    }
    if (this.#ticks.size === 0) this.stop()
  }

  /**
   * Checks the older connections to a peer when a new one opens. The peer may have given them up
   * during a partition, and this node would keep writing to them.
   */
  #opened(connection: Connection): void {
    const peer = connection.remotePeer.toString()
    const older = this.#connectionsTo(peer).filter((other) => other !== connection)
    const isOverdue =
      (this.#ticks.get(peer) ?? 0) > TICKS.checkBegins ||
      older.some((one) => this.#pauses?.has(one))
    // If the peer has closed one of them, its machine answers the ping with a reset, which ends it.
    this.#check(peer, older, isOverdue ? REPLACED_MS : this.#timeoutMs)
    this.heard(peer)
  }

  #check(
    peer: NodeId,
    connections: readonly Connection[],
    timeoutMs: number,
    timer?: SilenceTimer
  ): void {
    const heard = (): void => this.heard(peer)
    for (const connection of connections)
      void checkAlive(connection, timeoutMs, { timer, onBytes: heard }).then(
        (isAlive) => isAlive && heard()
      )
  }

  /**
   * The peer's connections that can be checked. One that is closing takes no pings, and may still
   * have bytes to deliver. A stalled one has a ping in flight.
   */
  #connectionsTo(peer: NodeId): Connection[] {
    return this.#host
      .getConnections()
      .filter(
        (one) => one.status !== 'closing' && !isStalled(one) && one.remotePeer.toString() === peer
      )
  }
}
