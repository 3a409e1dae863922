// Limits what inbound connections from one IP address can use. libp2p has only global limits, which
// one address could exhaust.
//
//   accepted ──► pending ──► admitted or refused (cluster/access-control.ts)
//                (encryption, identify, cluster handshake)
//
// A pending connection has a short timeout and a small byte limit. If its address has no share of
// the pending slots left, it replaces the oldest pending connection of that address, so idle
// sockets do not keep out a node on the same machine. Each address also has only its share of all
// connections (shares.ts). A connection is no longer pending once the embedding program serves it.
import type { Connection, ConnectionGater, Libp2p, MultiaddrConnection } from '@libp2p/interface'
import type { AccessControl } from '../cluster/access-control.ts'
import { limitBytes } from '../faults.ts'
import { hasDescriptorsFor } from '../machine.ts'
import type { NetworkTuning } from '../options.ts'
import { isOwnProtocol } from '../protocol.ts'
import { type Holder, holdersOf, Shares, sourceOf } from '../shares.ts'
import { afterAdaptiveTimeout } from './timeouts.ts'

/**
 * How long a connection may stay pending: twice the time for which new nodes wait for their
 * cluster's id, by default.
 */
const PENDING_MS = 60_000
/**
 * The most that a pending connection may send. Its streams are paused, so an honest peer sends at
 * most two flow-control windows, which is half of this limit.
 */
const PENDING_BYTES = 2 ** 20

interface Pending {
  readonly socket: MultiaddrConnection
  readonly source: Holder
  /** Cancels the timeout of libp2p's handshake. */
  readonly onUpgraded: () => void
  /** Callbacks that lift the limits of a pending connection. */
  readonly ends: (() => void)[]
}

export class Inbound {
  readonly #pendingShares: Shares
  readonly #connections: Shares
  readonly #handshakeMs: number
  /**
   * The pending connections, oldest first. Keyed by timeline, the only object that libp2p shares
   * between a socket and its connection.
   */
  readonly #pending = new Map<Connection['timeline'], Pending>()

  constructor({ maxHalfOpen, maxConnections, handshakeTimeoutMs }: NetworkTuning) {
    this.#handshakeMs = handshakeTimeoutMs
    this.#pendingShares = new Shares(maxHalfOpen)
    this.#connections = new Shares(maxConnections)
  }

  /**
   * libp2p's hooks for a new socket, and for the end of its handshake. Returning true refuses it.
   */
  readonly gater: ConnectionGater = {
    denyInboundConnection: (socket) => {
      if (socket.status !== 'open' || !this.#connections.hasRoomFor([sourceOf(socket.remoteAddr)]))
        return true
      if (!hasDescriptorsFor('peer')) return true
      this.#begin(socket)
      return false
    },
    denyInboundUpgradedConnection: (remotePeer, socket) => {
      this.#pending.get(socket.timeline)?.onUpgraded()
      // The byte limit cannot start earlier: between the steps of the handshake, its listener would
      // consume the bytes of the next step.
      this.#pending.get(socket.timeline)?.ends.push(limitBytes(socket, PENDING_BYTES))
      return !this.#connections.hasRoomFor(holdersOf({ remotePeer, remoteAddr: socket.remoteAddr }))
    }
  }

  /**
   * Counts each open connection, and ends its pending state when it is admitted or the program
   * serves it.
   */
  watch(libp2p: Libp2p, access: AccessControl): void {
    libp2p.use(async (stream, connection, next) => {
      next(stream, connection)
      if (!isOwnProtocol(stream.protocol) && (await access.admitsToProgram(connection)))
        this.#end(connection.timeline)
    })
    libp2p.addEventListener('connection:open', ({ detail: connection }) => {
      if (connection.status !== 'open') return
      connection.addEventListener('close', this.#connections.take(holdersOf(connection)))
      void access
        .decisionOn(connection)
        .then((isAdmitted) => isAdmitted && this.#end(connection.timeline))
    })
  }

  #begin(socket: MultiaddrConnection): void {
    const source = sourceOf(socket.remoteAddr)
    if (!this.#pendingShares.hasRoomFor([source])) {
      const all = [...this.#pending.values()]
      const oldest = all.find((pending) => pending.source === source) ?? (all[0] as Pending)
      oldest.socket.abort(new Error('too many pending connections'))
    }
    const cancel = afterAdaptiveTimeout(PENDING_MS, () =>
      socket.abort(new Error('not admitted in time'))
    )
    const onUpgraded = afterAdaptiveTimeout(this.#handshakeMs, () =>
      socket.abort(new Error('the handshake took too long'))
    )
    const ends = [this.#pendingShares.take([source]), cancel, onUpgraded]
    this.#pending.set(socket.timeline, { socket, source, onUpgraded, ends })
    socket.addEventListener('close', () => this.#end(socket.timeline))
  }

  #end(timeline: Connection['timeline']): void {
    for (const end of this.#pending.get(timeline)?.ends ?? []) end()
    this.#pending.delete(timeline)
  }
}
