// Detects dead connections quickly, where TCP would take minutes. Connections die silently when the machine moves to another network, as a
// laptop does, or when a relay loses power.
//
// This file decides when a connection is checked (libp2p/heartbeats.ts), and how long it may be silent. If it is dead, this node redials the
// peer at once, and tells it to close the old connection too.
import { every, steadyMs } from '@halley/clock'
import type { Connection, Libp2p, Stream } from '@libp2p/interface'
import { hangUp } from '../faults.ts'
import { openStream } from '../libp2p/dial.ts'
import { checkAlive } from '../libp2p/heartbeats.ts'
import type { NodeId } from '../port.ts'
import { MOVED_PROTOCOL } from '../protocol.ts'
import { farEndOf } from './names.ts'
import { ipOf, OwnNetworks } from './own-networks.ts'
import { isViaRelay } from './relayed-transport.ts'

/** How often this machine's addresses are checked for a change. */
const POLL_MS = 2_000
/** How often the `vital` connections are pinged. */
const VITAL_MS = 5_000
/** The ping timeouts of a connection whose route has changed. GONE_MS applies if this machine has lost an address, because the connection is then probably dead. */
const MOVED_MS = 2_500
const GONE_MS = 1_000
/** The ping timeout at other times. The peer may just be busy, and dropping it would add to the load of an overloaded network. */
const BUSY_MS = 15_000
const NOTIFY_TIMEOUT_MS = 5_000

export class Moves {
  readonly #libp2p: Libp2p
  readonly #onMove: () => void
  readonly #onRouteLost: (peer: NodeId) => void
  readonly #stopTimers: readonly (() => void)[]
  /** The route that each connection had at its start. */
  readonly #routes = new WeakMap<Connection, Promise<string | undefined>>()
  /** Vital connections with a ping in flight. */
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
        for (const connection of vital()) void this.#checkVital(connection)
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
    for (const connection of this.#libp2p.getConnections()) void this.#checkAfterMove(connection, ms)
  }

  /** A peer is connected. */
  onAdmitted(connection: Connection): void {
    this.#routes.set(connection, this.#routeOf(connection))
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

  async #routeOf(connection: Connection): Promise<string | undefined> {
    const ip = ipOf(farEndOf(connection))
    return ip && this.#networks.routeTo(ip)
  }

  async #checkVital(connection: Connection): Promise<void> {
    if (this.#pinging.has(connection)) return
    this.#pinging.add(connection)
    await this.#check(connection, BUSY_MS)
    this.#pinging.delete(connection)
  }

  /** A connection that keeps its route, as when only a container has ended, is not hurried: an upload on a slow line hears nothing for seconds. */
  async #checkAfterMove(connection: Connection, hurriedMs: number): Promise<void> {
    const before = await this.#routes.get(connection)
    const keepsRoute = before !== undefined && before === (await this.#routeOf(connection))
    await this.#check(connection, keepsRoute ? BUSY_MS : hurriedMs, this.#onRouteLost)
  }

  /** @param onLost called for each peer that a dead connection leads to, also those behind a relay */
  async #check(connection: Connection, ms: number, onLost?: (peer: NodeId) => void): Promise<void> {
    const { remotePeer, status } = connection
    const onDead = (): void => {
      for (const { remotePeer: peer, remoteAddr } of this.#libp2p.getConnections())
        if (peer.equals(remotePeer) || isViaRelay(remoteAddr, remotePeer)) {
          this.#toNotify.add(peer.toString())
          onLost?.(peer.toString())
        }
    }
    if (status === 'open') await checkAlive(connection, ms, { onDead })
  }
}

let polled: { readonly networks: OwnNetworks; readonly atMs: number } | undefined

/** The nodes of one process poll at the same moment, and share the result. */
function polledNetworks(): OwnNetworks {
  if (polled === undefined || steadyMs() - polled.atMs > POLL_MS / 4)
    polled = { networks: new OwnNetworks(), atMs: steadyMs() }
  return polled.networks
}
