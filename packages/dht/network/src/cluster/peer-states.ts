// What this node knows about the peer on each connection, and whether it has admitted that peer
// (access-control.ts).
//
//   pending ──► admitted ──► refused     a repeated handshake may refuse a peer that was admitted
//      └───────────────────────▲
//
// Invariants: a verdict never returns to `pending`. Both promises of a `PeerState` resolve at the
// latest when its connection closes, so nobody waits for a peer that is gone.
import type { Connection, PeerId } from '@libp2p/interface'
import type { Host } from '../libp2p/host.ts'
import type { Greeting } from './greeting.ts'
import type { Introduced } from './introduction.ts'

export type Verdict = 'pending' | 'admitted' | 'refused'

/**
 * Starts another handshake with each chosen peer, so that it learns of a change in this node's
 * greeting.
 */
export type RepeatHandshakes = (isChosen: (peer: PeerState) => boolean) => void

export class PeerState {
  readonly connection: Connection
  /** Resolves when there is a verdict, or the connection is closed. */
  readonly decided = Promise.withResolvers<void>()
  /**
   * Resolves to whether the peer speaks the node protocol, once it has introduced itself or
   * identify has completed. False if the connection is closed first.
   */
  readonly speaksHalley = Promise.withResolvers<boolean>()
  verdict: Verdict = 'pending'
  /** The stream of this node's introduction, until the handshake begins on it. */
  introduced: Introduced | undefined
  /**
   * Whether this node may send its greeting and frames before the peer has introduced itself
   * (access-control.ts).
   */
  allowsEarlyData = false
  /** The handshake that began with early data, until `Handshakes.complete` waits for it. */
  earlyHandshake: Promise<void> | undefined
  /** The peer's greeting. Undefined if it has not sent one. */
  greeting: Greeting | undefined
  /** The addresses that the peer announces. Recorded only while this node is not exposed. */
  addresses: readonly string[] = []
  /** Whether the peer has proved that it knows the secret. */
  knowsSecret = false
  /**
   * Whether a handshake has begun, which shows that the peer supports it and it can be repeated.
   */
  hasHandshake = false
  /**
   * Whether the peer has shown that it is a node, and so may influence this node's cluster id and
   * settings.
   */
  isEnrolled = false
  /** Whether the peer is a visiting node, which stores no objects. */
  isVisitor = false
  /** Whether the peer takes this node for a visiting node. */
  seesVisitor = false

  constructor(connection: Connection) {
    this.connection = connection
  }

  get id(): string {
    return this.connection.remotePeer.toString()
  }

  /** The peer's id and address, for operators. */
  get description(): string {
    const { remoteAddr, direction } = this.connection
    // An inbound peer's port is ephemeral, so it is omitted. For a relayed peer, only the relay's
    // address is known.
    const rest = direction === 'outbound' ? /\/p2p\/.*/ : /\/(tcp|p2p-circuit)\/.*/
    return `${this.id} at ${remoteAddr.toString().replace(rest, '')}`
  }

  /**
   * False once the peer has greeted, even if its verdict is still pending because neither node has
   * a cluster id.
   */
  get awaitsGreeting(): boolean {
    return this.verdict === 'pending' && this.greeting === undefined
  }

  decide(verdict: Exclude<Verdict, 'pending'>): void {
    this.verdict = verdict
    this.decided.resolve()
  }
}

export class PeerStates {
  readonly #host: Host
  readonly #onClosed: () => void
  readonly #states = new WeakMap<Connection, PeerState>()

  constructor(host: Host, onClosed: () => void) {
    this.#host = host
    this.#onClosed = onClosed
  }

  /** The state of a connection, which is created at its first use. */
  of(connection: Connection): PeerState {
    const known = this.#states.get(connection)
    if (known !== undefined) return known
    const peer = new PeerState(connection)
    this.#states.set(connection, peer)
    connection.addEventListener('close', () => {
      peer.decided.resolve()
      peer.speaksHalley.resolve(false)
      this.#onClosed()
    })
    return peer
  }

  /**
   * The states of all connections to one peer. Two nodes that dial each other at the same moment
   * have two.
   */
  ofPeer(id: PeerId): PeerState[] {
    return this.#host.getConnections(id).map((connection) => this.of(connection))
  }

  /** The states of all open connections. */
  connected(): PeerState[] {
    // libp2p's `getConnections()` takes quadratic time.
    const all = [...this.#host.services.connectionManager.getConnectionsMap().values()].flat()
    const open = all.filter(({ status }) => status === 'open')
    return open.map((connection) => this.of(connection))
  }
}
