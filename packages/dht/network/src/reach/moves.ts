// Detects dead connections quickly, where TCP would take minutes. Connections die silently when the machine moves to another network, as a
// laptop does, or when a relay loses power.
//
// This node pings the peer, and closes the connection if there is no reply. It then redials the peer at once, and tells it to close the old
// connection too.
import { setTimeout as pause } from 'node:timers/promises'
import { every, steadyMs } from '@halley/clock'
import type { Connection, Libp2p, Stream } from '@libp2p/interface'
import { PING_PROTOCOL } from '@libp2p/ping'
import { hangUp } from '../faults.ts'
import { openStream } from '../libp2p/dial.ts'
import type { NodeId } from '../port.ts'
import { MOVED_PROTOCOL } from '../protocol.ts'
import { OwnNetworks } from './own-networks.ts'
import { isViaRelay } from './relayed-transport.ts'

/** How often this machine's addresses are checked for a change. */
const POLL_MS = 2_000
/** How often the `vital` connections are pinged. */
const VITAL_MS = 5_000
/** The ping timeouts after a move. GONE_MS applies if this machine has lost an address, because most connections are then dead. */
const MOVED_MS = 2_500
const GONE_MS = 1_000
/** The ping timeout at other times. The peer may just be busy, and dropping it would add to the load of an overloaded network. */
const BUSY_MS = 15_000
const NOTIFY_TIMEOUT_MS = 5_000
const PING_BYTES = 32

export class Moves {
  readonly #libp2p: Libp2p
  readonly #onMove: () => void
  readonly #onRouteLost: (peer: NodeId) => void
  readonly #stopTimers: readonly (() => void)[]
  /** Connections with a ping in flight. */
  readonly #pinging = new Set<Connection>()
  /** Peers that have not been notified of the move yet. */
  readonly #toNotify = new Set<NodeId>()
  #networks = new OwnNetworks()

  /**
   * @param onMove called when the addresses of this machine have changed
   * @param onRouteLost called before a connection is closed after a move; the route is gone, not the peer
   * @param vital the connections on which others depend, and which are therefore checked all the time
   */
  constructor(
    libp2p: Libp2p,
    onMove: () => void,
    onRouteLost: (peer: NodeId) => void,
    vital: () => readonly Connection[]
  ) {
    this.#libp2p = libp2p
    this.#onMove = onMove
    this.#onRouteLost = onRouteLost
    this.#stopTimers = [
      every(POLL_MS, () => this.check(polledNetworks())),
      every(VITAL_MS, () => {
        for (const connection of vital())
          if (!this.#pinging.has(connection)) void this.#check(connection, BUSY_MS)
      })
    ]
  }

  stop(): void {
    for (const end of this.#stopTimers) end()
  }

  check(networks: OwnNetworks): void {
    const before = this.#networks
    if (networks.toString() === before.toString()) return
    this.#networks = networks
    this.#onMove()
    const ms = before.addresses.every((ip) => networks.isOwn(ip)) ? MOVED_MS : GONE_MS
    for (const connection of this.#libp2p.getConnections()) void this.#check(connection, ms)
  }

  /** A peer is connected. */
  onAdmitted(connection: Connection): void {
    if (!this.#toNotify.delete(connection.remotePeer.toString())) return
    // A peer that misses the notice finds out by itself.
    openStream(connection, MOVED_PROTOCOL, NOTIFY_TIMEOUT_MS)
      .then((stream) => stream.close())
      .catch(() => {})
  }

  /** Handles a peer's notice, sent on its new connection, that it has closed its older ones. */
  async accept(stream: Stream, { id, remotePeer }: Connection): Promise<void> {
    for (const other of this.#libp2p.getConnections(remotePeer))
      if (other.id !== id) hangUp(other, 'the peer has given up this connection')
    await stream.close()
  }

  /** Pings the peer, and closes the connection if it does not reply. */
  async #check(connection: Connection, ms: number): Promise<void> {
    this.#pinging.add(connection)
    const isFine = await Promise.race([isAlive(connection, ms), pause(ms, false, { ref: false })])
    this.#pinging.delete(connection)
    if (isFine) return
    const { remotePeer } = connection
    const isAfterMove = ms < BUSY_MS
    // If the peer is a relay, the peers behind it are unreachable too.
    for (const { remotePeer: peer, remoteAddr } of this.#libp2p.getConnections())
      if (peer.equals(remotePeer) || isViaRelay(remoteAddr, remotePeer)) {
        this.#toNotify.add(peer.toString())
        if (isAfterMove) this.#onRouteLost(peer.toString())
      }
    hangUp(connection, 'the peer gives no sign of life')
  }
}

let polled: { readonly networks: OwnNetworks; readonly atMs: number } | undefined

/** The nodes of one process poll at the same moment, and share the result. */
function polledNetworks(): OwnNetworks {
  if (polled === undefined || steadyMs() - polled.atMs > POLL_MS / 4)
    polled = { networks: new OwnNetworks(), atMs: steadyMs() }
  return polled.networks
}

async function isAlive(connection: Connection, ms: number): Promise<boolean> {
  const signal = AbortSignal.timeout(ms)
  try {
    const stream = await connection.newStream(PING_PROTOCOL, { signal })
    const answered = new Promise<true>((resolve) =>
      stream.addEventListener('message', () => resolve(true), { once: true })
    )
    stream.send(new Uint8Array(PING_BYTES))
    await answered
    await stream.close()
    return true
  } catch {
    // An error before the time is up says nothing about the peer: the connection has been closed, or has too many streams.
    return !signal.aborted
  }
}
