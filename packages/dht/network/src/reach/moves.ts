// Detects dead connections quickly, where TCP would take minutes. Connections die silently when the
// machine moves to another network, as a laptop does, or when a relay loses power.
//
// This file decides when a connection is checked (libp2p/heartbeats.ts), and how long it may be
// silent. If it is dead, this node redials the peer at once, and tells it to close the old
// connection too. If it is only stalled (libp2p/stalls.ts), the peer is told to stall it as well.
// Both messages are called a "notice", which is a stream of MOVED_PROTOCOL on the new connection:
// empty for the first, and with the byte KEPT for the second.
import { every, steadyMs } from '@halley/clock'
import type { Connection, Libp2p, Stream } from '@libp2p/interface'
import { hangUp } from '../faults.ts'
import { openStream } from '../libp2p/dial.ts'
import { checkAlive, stall } from '../libp2p/heartbeats.ts'
import { carriesProgram, isLive, isStalled, onStall } from '../libp2p/stalls.ts'
import type { NodeId } from '../port.ts'
import { MOVED_PROTOCOL } from '../protocol.ts'
import { farEndOf } from './names.ts'
import { ipOf, OwnNetworks } from './own-networks.ts'
import { isViaRelay } from './relayed-transport.ts'

/** How often this machine's addresses are checked for a change. */
const POLL_MS = 2_000
/** How often the vital connections are pinged, which are those to this node's relays. */
const VITAL_MS = 5_000
/**
 * The ping timeouts of a connection whose route has changed. GONE_MS applies if this machine has
 * lost an address, because the connection is then probably dead.
 */
const MOVED_MS = 2_500
const GONE_MS = 1_000
/**
 * The ping timeout at other times. The peer may just be busy, and dropping it would add to the load
 * of an overloaded network.
 */
const BUSY_MS = 15_000
const NOTIFY_TIMEOUT_MS = 5_000
/** In a notice, and in its answer: the sender still has an older connection. */
const KEPT = Uint8Array.of(1)

export class Moves {
  readonly #libp2p: Libp2p
  readonly #onMove: () => void
  readonly #onRouteLost: (peer: NodeId) => void
  readonly #stopTimers: readonly (() => void)[]
  /** The route that each connection had at its start, and this machine's addresses then. */
  readonly #starts = new WeakMap<
    Connection,
    { route: Promise<string | undefined>; networks: OwnNetworks }
  >()
  /** Vital connections with a ping in flight. */
  readonly #pinging = new Set<Connection>()
  /** Peers that have not been notified of the move yet. */
  readonly #toNotify = new Set<NodeId>()
  #networks = new OwnNetworks()

  /**
   * @param onMove called when the addresses of this machine have changed
   * @param onRouteLost called before a connection is closed after a move; the route is gone, not
   *   the peer
   * @param vital the connections on which others depend, and which are therefore checked all the
   *   time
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

  /**
   * Compares this machine's addresses with the last ones. If they differ, all connections are
   * checked.
   */
  check(networks: OwnNetworks): void {
    const before = this.#networks
    if (networks.toString() === before.toString()) return
    this.#networks = networks
    this.#onMove()
    const ms = before.addresses.every((ip) => networks.isOwn(ip)) ? MOVED_MS : GONE_MS
    for (const connection of this.#libp2p.getConnections())
      void this.#checkAfterMove(connection, ms)
  }

  /** A peer is connected. */
  onAdmitted(connection: Connection, speaksHalley: boolean): void {
    this.#starts.set(connection, { route: this.#routeOf(connection), networks: this.#networks })
    onStall(connection, (isStalled) => isStalled && this.#giveUpRelayed(connection))
    // A peer that misses the notice finds out by itself.
    this.#notify(connection, speaksHalley).catch(() => {})
  }

  /**
   * Tells the peer what has become of the older connections to it. This node closes its stalled
   * ones if the peer answers that it has none of them left.
   */
  async #notify(connection: Connection, speaksHalley: boolean): Promise<void> {
    // There are two notices. KEPT is sent if a stalled connection is left. Otherwise the empty one
    // is sent if this node has closed a connection without the peer's knowledge.
    let hasClosed = this.#toNotify.delete(connection.remotePeer.toString())
    const stalled = this.#libp2p.getConnections(connection.remotePeer).filter(isStalled)
    // The next poll would notice a move too, but only after this notice.
    for (const old of stalled) {
      if ((await this.#routeChangeOf(old)) !== 'moved') continue
      hangUp(old, 'this machine has moved')
      hasClosed = true
    }
    const kept = speaksHalley ? stalled.filter(({ status }) => status === 'open') : []
    // An empty notice makes the peer close all other connections. So it is not sent if one of them
    // has come back from a stall meanwhile, and carries the program's streams.
    const isInUse = (other: Connection): boolean =>
      other !== connection && isLive(other) && carriesProgram(other)
    const mayClose = hasClosed && !this.#libp2p.getConnections(connection.remotePeer).some(isInUse)
    if (kept.length === 0 && !mayClose) return
    const stream = await openStream(connection, MOVED_PROTOCOL, NOTIFY_TIMEOUT_MS)
    if (kept.length === 0) return stream.close()
    stream.send(KEPT)
    await stream.close()
    if (await saysKept(stream)) return
    for (const old of kept) hangUp(old, 'the peer has given up this connection')
  }

  /**
   * Handles a peer's notice, sent on its new connection, that it has closed or stalled its older
   * ones.
   */
  async accept(stream: Stream, { id, remotePeer }: Connection): Promise<void> {
    const others = this.#libp2p.getConnections(remotePeer).filter((other) => other.id !== id)
    if (await saysKept(stream)) {
      // Nothing is closed, because both nodes may have redialled, and so each would close the
      // other's new connection.
      if (others.filter(stall).length > 0) stream.send(KEPT)
    } else for (const other of others) hangUp(other, 'the peer has given up this connection')
    await stream.close()
  }

  /** Stalls or closes the connections through a relay whose own connections are all stalled. */
  #giveUpRelayed({ remotePeer: relay }: Connection): void {
    if (!this.#libp2p.getConnections(relay).every(isStalled)) return
    for (const relayed of this.#libp2p.getConnections()) {
      if (!isViaRelay(relayed.remoteAddr, relay) || stall(relayed)) continue
      this.#toNotify.add(relayed.remotePeer.toString())
      hangUp(relayed, 'the relay is silent')
    }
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

  /**
   * Pings a connection after this machine's addresses have changed. If its route has changed, it
   * gets only `hurriedMs`. If not, as when only a container's interface has gone, it gets the usual
   * time, because an upload on a slow line hears nothing for seconds.
   */
  async #checkAfterMove(connection: Connection, hurriedMs: number): Promise<void> {
    const change = await this.#routeChangeOf(connection)
    await this.#check(
      connection,
      change === 'none' ? BUSY_MS : hurriedMs,
      this.#onRouteLost,
      change === 'moved'
    )
  }

  /**
   * How the route of a connection has changed since it was opened:
   *
   *   none      This machine sends from the same address and interface.
   *   offline   There is no route. The machine may get its address back, so the connection may
   *             recover.
   *   moved     The machine sends from another address, so the connection is useless. Or it has a
   *             new address but no route, as in a network that lacks the connection's IP version.
   */
  async #routeChangeOf(connection: Connection): Promise<'none' | 'offline' | 'moved'> {
    const start = this.#starts.get(connection)
    const before = await start?.route
    const now = await this.#routeOf(connection)
    if (now !== undefined) return now === before ? 'none' : 'moved'
    const hasNewAddress = this.#networks.addresses.some((ip) => start?.networks.isOwn(ip) === false)
    return before !== undefined && hasNewAddress ? 'moved' : 'offline'
  }

  /**
   * Pings a connection. If it is dead, its peers get a notice on their next connection.
   * @param onLost called for each peer that a dead connection leads to, also those behind a relay
   * @param isFinal whether a silent connection is closed even if it could be stalled
   */
  async #check(
    connection: Connection,
    ms: number,
    onLost?: (peer: NodeId) => void,
    isFinal = false
  ): Promise<void> {
    const { remotePeer, status } = connection
    const onDead = (): void => {
      for (const { remotePeer: peer, remoteAddr } of this.#libp2p.getConnections())
        if (peer.equals(remotePeer) || isViaRelay(remoteAddr, remotePeer)) {
          this.#toNotify.add(peer.toString())
          onLost?.(peer.toString())
        }
    }
    if (status === 'open') await checkAlive(connection, ms, { onDead, isFinal })
  }
}

/** Whether a notice or its answer is KEPT. Any byte counts as that. */
async function saysKept(stream: Stream): Promise<boolean> {
  for await (const _ of stream) return true
  return false
}

let polled: { readonly networks: OwnNetworks; readonly atMs: number } | undefined

/** The nodes of one process poll at the same moment, and share the result. */
function polledNetworks(): OwnNetworks {
  if (polled === undefined || steadyMs() - polled.atMs > POLL_MS / 4)
    polled = { networks: new OwnNetworks(), atMs: steadyMs() }
  return polled.networks
}
