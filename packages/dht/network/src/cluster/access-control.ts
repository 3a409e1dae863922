// Access control: holds back a peer's streams until it has shown that it belongs to this node's
// cluster. The rest of the network uses this folder through this class. ../peers/presence.ts takes
// each new connection through three steps:
//
//   introduce   the two nodes tell each other their versions, protocols and addresses
//               (introduction.ts)
//   admits      the handshake admits or refuses the peer (handshakes.ts, peer-states.ts)
//   enrol       the peer has shown that it is a node, so it now influences the cluster id
//               (cluster-id.ts) and has a vote on the quorum (exclusion.ts)
//
// Invariants:
//   1. Halley's streams are not read before their peer is admitted. If it is refused, they fail and
//      the connection is closed. Only identify, the introduction and the handshake are open to
//      everybody.
//   2. If this node requires a secret, the same holds for pings and for the protocols of the
//      embedding program. Otherwise any plain libp2p peer is admitted, as a stranger.
//
// Early data: this node may already know a home's version and cluster, and that the home has the
// secret, from a datagram or from a connection that was closed as idle. When it dials such a home,
// it sends its introduction, its greeting and its first frames together, without waiting for an
// answer. Each end still reads no frame until it has admitted the other.

import { defined } from '@halley/basics'
import type { OwnRole } from '@halley/membership'
import { QuorumVote } from '@halley/membership'
import type { Connection, IdentifyResult, PeerId, Stream } from '@libp2p/interface'
import type { Host } from '../libp2p/host.ts'
import type { NetworkTuning } from '../options.ts'
import type { ClusterClash, ClusterView, NodeId } from '../port.ts'
import {
  HALLEY_PROTOCOL,
  HALLEY_PROTOCOLS,
  HANDSHAKE_PROTOCOL,
  INTRODUCTION_PROTOCOL,
  OPEN_PROTOCOLS,
  STREAMS_PER_CONNECTION,
  streamLimit
} from '../protocol.ts'
import { ClusterId } from './cluster-id.ts'
import type { Exchange } from './exchange.ts'
import { Exclusion } from './exclusion.ts'
import { type ClusterOptions, NO_CLUSTER_ID } from './greeting.ts'
import { Handshakes } from './handshakes.ts'
import { type Introduced, Introductions } from './introduction.ts'
import { Mismatches } from './mismatches.ts'
import { OwnGreeting } from './own-greeting.ts'
import type { AccessEvents, AccessParts } from './parts.ts'
import { PeerStates } from './peer-states.ts'
import { keyOf } from './secret.ts'
import { TrustedPeers } from './trusted-peers.ts'

/** Networks without cluster options are all in one cluster. */
const ANY_CLUSTER: ClusterOptions = {
  kept: { id: NO_CLUSTER_ID, former: [], isShared: true },
  placement: 'any',
  known: new Set(),
  isEmpty: () => true,
  keep: () => {}
}

export class AccessControl {
  readonly #host: Host
  readonly #parts: AccessParts
  readonly #peers: PeerStates
  readonly #introductions: Introductions
  readonly #clusterId: ClusterId
  readonly #ownGreeting: OwnGreeting
  readonly #exclusion: Exclusion
  readonly #mismatches: Mismatches
  readonly #handshakes: Handshakes
  #isStopped = false

  constructor(
    host: Host,
    tuning: NetworkTuning,
    events: AccessEvents,
    role: OwnRole,
    agent: string,
    options: ClusterOptions = ANY_CLUSTER
  ) {
    const self = host.peerId.toString()
    this.#host = host
    this.#peers = new PeerStates(host, () => this.#exclusion.check())
    this.#parts = {
      self,
      options,
      tuning,
      events,
      role,
      vote: options.quorum && new QuorumVote(self, options.quorum, options.isOpen === true),
      keys: (options.secrets ?? []).map(keyOf),
      peers: this.#peers,
      trusted: new TrustedPeers(options.known),
      repeatHandshakes: (isChosen) => this.#handshakes.repeat(isChosen),
      isStopped: () => this.#isStopped
    }
    this.#introductions = new Introductions(host, agent, tuning.dialTimeoutMs)
    this.#clusterId = new ClusterId(this.#parts)
    this.#ownGreeting = new OwnGreeting(this.#parts, this.#clusterId)
    this.#exclusion = new Exclusion(this.#parts)
    this.#mismatches = new Mismatches((mismatch) => {
      if (!this.#isStopped) events.onMismatch(mismatch)
    })
    this.#handshakes = new Handshakes({
      ...this.#parts,
      clusterId: this.#clusterId,
      ownGreeting: this.#ownGreeting,
      exclusion: this.#exclusion,
      mismatches: this.#mismatches
    })
  }

  stop(): void {
    this.#isStopped = true
    this.#clusterId.stop()
  }

  // ── holding back streams ──

  /** Begins to hold back streams and to answer handshakes. To be called before the host starts. */
  async guard(): Promise<void> {
    // One middleware serves all protocols, because a program's `use(protocol, …)` replaces the
    // middleware of that protocol.
    this.#host.use(async (stream, connection, next) => {
      if (!this.#mustWait(stream)) return next(stream, connection)
      const admitted = this.#pauseUntilAdmitted(stream, connection)
      // A stream with early data is handed on at once, so that it can be written to. It stays
      // paused for reading until the peer is admitted.
      if (this.#carriesEarlyData(stream, connection))
        admitted.catch((error: Error) => stream.abort(error))
      else await admitted
      next(stream, connection)
    })
    this.#host.addEventListener('peer:identify', ({ detail }) => this.#noteAddresses(detail))
    const onHandshake = (stream: Stream, connection: Connection): Promise<void> =>
      this.#handshakes.respond(this.#peers.of(connection), stream)
    const onIntroduction = async (stream: Stream, connection: Connection): Promise<void> => {
      const { exchange } = await this.#introductions.accept(stream, connection)
      return this.#handshakes.respond(this.#peers.of(connection), stream, exchange)
    }
    const limit = streamLimit(STREAMS_PER_CONNECTION)
    await this.#host.handle(HANDSHAKE_PROTOCOL, onHandshake, limit)
    await this.#host.handle(INTRODUCTION_PROTOCOL, onIntroduction, limit)
  }

  #mustWait({ protocol, direction }: Stream): boolean {
    if (OPEN_PROTOCOLS.has(protocol)) return false
    if (HALLEY_PROTOCOLS.has(protocol)) return true
    const { secret } = this.#ownGreeting
    // An outbound stream waits whenever this node has a secret. The peer may require it, and then
    // accepts only a little data until this node has proved that it knows the secret.
    return direction === 'outbound' ? secret !== undefined : secret === 'required'
  }

  /** A waiting stream is paused, because it would otherwise buffer up to 4 MB. */
  async #pauseUntilAdmitted(stream: Stream, connection: Connection): Promise<void> {
    const { verdict } = this.#peers.of(connection)
    if (verdict !== 'admitted' && stream.readStatus === 'readable') stream.pause()
    await this.untilAdmitted(connection)
    if (stream.readStatus === 'paused') stream.resume()
  }

  #carriesEarlyData({ direction, protocol }: Stream, connection: Connection): boolean {
    return (
      this.allowsEarlyData(connection) && direction === 'outbound' && protocol === HALLEY_PROTOCOL
    )
  }

  /** Resolves to whether the peer may use the protocols of the embedding program. */
  async admitsToProgram(connection: Connection): Promise<boolean> {
    return this.#ownGreeting.secret !== 'required' || (await this.decisionOn(connection)) === true
  }

  /**
   * Waits until the peer is admitted, and returns whether it speaks the node protocol.
   * @throws Error if it is refused
   */
  async untilAdmitted(connection: Connection): Promise<boolean> {
    if ((await this.decisionOn(connection)) !== true)
      throw new Error('the peer was refused: it is not a node of this cluster')
    return this.#peers.of(connection).speaksHalley.promise
  }

  /**
   * Resolves to whether the peer is admitted, or to undefined if the connection ended before that
   * was decided.
   */
  async decisionOn(connection: Connection): Promise<boolean | undefined> {
    const peer = this.#peers.of(connection)
    await peer.decided.promise
    return peer.verdict === 'pending' ? undefined : peer.verdict === 'admitted'
  }

  // ── the steps of a new connection ──

  /** To be called before `introduce`, for a connection that this node has dialled (see the top). */
  allowEarlyData(connection: Connection): void {
    this.#peers.of(connection).allowsEarlyData = true
  }

  allowsEarlyData(connection: Connection): boolean {
    return this.#peers.of(connection).allowsEarlyData
  }

  /** Resolves to a new peer's introduction, or to undefined if it makes none. */
  async introduce(connection: Connection): Promise<Introduced | undefined> {
    const peer = this.#peers.of(connection)
    const greet = (stream: Stream, exchange: Exchange): void =>
      this.#handshakes.initiateEarly(peer, stream, exchange)
    const isEarly = peer.allowsEarlyData && !peer.hasHandshake
    const introduced = await this.#introductions.begin(connection, isEarly ? greet : undefined)
    // The dialler's handshake continues on this stream, unless it has begun there already.
    if (connection.direction === 'outbound' && !isEarly) peer.introduced = introduced
    if (introduced !== undefined) this.#noteAddresses(introduced.told)
    return introduced
  }

  /**
   * Records a peer's addresses, from which own-greeting.ts decides whether it exposes this node.
   */
  #noteAddresses({ connection, listenAddrs }: IdentifyResult): void {
    if (!this.#ownGreeting.isExposed) this.#peers.of(connection).addresses = listenAddrs.map(String)
  }

  /**
   * Resolves to whether the peer is admitted, when that is decided. Rejects if the handshake was
   * interrupted; the caller should then retry.
   * @param protocols those that the peer speaks
   * @param agent its agent string
   */
  async admits(
    connection: Connection,
    protocols: readonly string[],
    agent: string
  ): Promise<boolean> {
    const peer = this.#peers.of(connection)
    const speaksHalley = protocols.includes(HALLEY_PROTOCOL)
    const outdated = speaksHalley ? this.#parts.options.whyOutdated?.(agent) : undefined
    peer.speaksHalley.resolve(speaksHalley)
    if (outdated !== undefined) this.#handshakes.refuseOutdated(peer, outdated)
    else if (protocols.includes(HANDSHAKE_PROTOCOL)) await this.#handshakes.complete(peer)
    else this.#handshakes.decideStranger(peer)
    return (await this.decisionOn(connection)) === true
  }

  /**
   * Counts an admitted peer as a node of the cluster, once it has introduced itself or answered the
   * probe.
   */
  enrol(connection: Connection): void {
    const peer = this.#peers.of(connection)
    peer.isEnrolled = true
    this.#exclusion.noteJoined()
    this.#mismatches.forgetRefusalsOf(peer.id)
    if (peer.greeting !== undefined)
      this.#clusterId.agreeWith(peer, peer.greeting, () => this.#ownGreeting.composeFor(peer))
    this.#clusterId.rememberAddressesOf(peer.id)
    this.#exclusion.check()
  }

  // ── news from the rest of the network ──

  /** Records that the peer answered at a bootstrap address, which the operator configured. */
  noteBootstrapPeer(address: string, peer: NodeId): void {
    this.#parts.trusted.foundAt(address, peer)
    const isEnrolled = this.#peers.connected().some((one) => one.isEnrolled && one.id === peer)
    if (isEnrolled) this.#clusterId.rememberAddressesOf(peer)
    this.#exclusion.check()
  }

  /** The node begins to join, and needs a cluster id. See `ClusterId.expect`. */
  expectId(hasTriedAll?: () => boolean): void {
    this.#clusterId.expect(hasTriedAll)
  }

  /** Tells this node's role to the peers that believe otherwise. */
  declareRole(): void {
    const { role } = this.#parts
    this.#handshakes.repeat(
      ({ verdict, seesVisitor }) => verdict === 'admitted' && seesVisitor !== role.isVisitor
    )
  }

  // ── what the handshakes have shown ──

  /** What all nodes of the cluster know: its id, and the keys of its secrets. */
  get credentials(): { readonly id: string | undefined; readonly keys: readonly Uint8Array[] } {
    return { id: this.#clusterId.stored.id, keys: this.#parts.keys }
  }

  /** Whether the peer is connected, and has declared that it is a visiting node. */
  isVisitor(peer: PeerId): boolean {
    return this.#peers.ofPeer(peer).some(({ isVisitor }) => isVisitor)
  }

  /**
   * What the peer's last greeting says about its data: `empty` if it has no objects, `late` if it
   * has recently joined nodes that held copies (membership/src/overlay/standing.ts). Such a peer
   * cannot be a former home of any key. Undefined for any other peer.
   */
  metAs(connection: Connection): 'empty' | 'late' | undefined {
    const { isEmpty, isLate } = this.#peers.of(connection).greeting ?? {}
    if (isEmpty) return 'empty'
    return isLate ? 'late' : undefined
  }

  view(): ClusterView {
    const unproven = this.#peers
      .connected()
      .filter(
        ({ verdict, knowsSecret, greeting }) =>
          verdict === 'admitted' && greeting !== undefined && !knowsSecret
      )
      .map(({ id }) => id)
    const { secret } = this.#ownGreeting
    return defined({
      id: this.#clusterId.stored.id,
      name: this.#parts.options.name,
      secret,
      withoutSecret: secret && new Set(unproven).size,
      misfit: this.#exclusion.fault
    })
  }

  /**
   * Why peers were lately refused as too old or as nodes of another cluster, unless they have been
   * admitted since.
   */
  refusedPeers(): ClusterClash[] {
    return this.#mismatches.refusals()
  }
}
