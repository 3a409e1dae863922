// Admission control: decides which peers may talk to this node. Two nodes that connect first run a handshake. The dialler opens a stream,
// and each side sends a greeting that describes its cluster.
//
//   A ── greeting ─────────────────► B        greeting.ts decides whether the two are in the same cluster
//   A ◄───────────────── greeting ── B
//   A ── proofs ───────────────────► B        only if both have a secret (secret.ts)
//   A ◄─────────────────── proofs ── B
//
// All other streams wait until both sides have agreed. If the peer is refused, they fail and the connection is closed. Only libp2p's
// identify protocol is open to everybody.
//
// Pings and the protocols of the embedding program wait only if the node requires a secret. Without one, any plain libp2p peer is admitted anyway.
//
// Admission only opens the streams. A peer influences this node's cluster id and settings only after it has introduced itself
// or answered the probe, which shows that it is a node (`enrol`, introduction.ts, ../peers/probe.ts, dht/model/src/quorum-vote.ts).
//
// No greeting is sent before the peer's version is known. A Halley node that is too old is refused without one, so it cannot take
// this node for a member. A libp2p peer without the handshake is admitted as a stranger, unless this node requires a secret.
//
// Early data: a home may have shown its version, its cluster and the secret before, in a datagram or on a connection that was closed as idle. Its dialler
// then sends introduction, greeting and frames in one flight. Each end still reads no frame until it has admitted the other.
//
// When this node's cluster id changes, it repeats the handshake with its peers. So the nodes of a new cluster converge on one id, in
// whatever order they start. It does the same when its role, home or visiting node, changes (membership/src/overlay/roles.ts).
//
// A founder is a node that was there when its cluster id was generated. If it founded that cluster only because it had lost its data folder, a node of its
// former cluster can "reclaim" it: the founder then adopts the former id (greeting.ts). Clusters with data never merge in this way. So a node
// greets the founders again after its first write, and a founder that learns of any data is a founder no longer.
//
// A node stores its cluster's `id`, the `former` ids that still count as this cluster, the `maker` that generated the id, and `isShared`: whether another node
// has had the id too. In a greeting, `isFree` says that the node is willing to adopt the peer's id, and `abstains` that its quorum does not count in the vote.
import { randomBytes } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import { steadyMs } from '@halley/clock'
import { isVisitorBy, type OwnRole } from '@halley/membership'
import { defined, type QuorumSettings, QuorumVote, quorumsDiffer, type Vote } from '@halley/model'
import type { Connection, IdentifyResult, PeerId, Stream } from '@libp2p/interface'
import { hangUp } from '../faults.ts'
import { openStream } from '../libp2p/dial.ts'
import type { Host } from '../libp2p/host.ts'
import { afterAdaptiveTimeout } from '../libp2p/timeouts.ts'
import type { NetworkTuning } from '../options.ts'
import type { ClusterClash, ClusterView, NetworkEvents, NodeId } from '../port.ts'
import {
  HALLEY_PROTOCOL,
  HALLEY_PROTOCOLS,
  HANDSHAKE_PROTOCOL,
  INTRODUCTION_PROTOCOL,
  OPEN_PROTOCOLS,
  STREAMS_PER_CONNECTION,
  streamLimit
} from '../protocol.ts'
import { Exchange } from './exchange.ts'
import {
  type ClusterOptions,
  compareGreetings,
  explainMismatch,
  explainOutdated,
  FIRST_RELEASE_CLUSTER_ID,
  type Greeting,
  type GreetingMismatch,
  hasOutdatedId,
  isSameCluster,
  type MismatchKind,
  type MismatchText,
  readGreeting,
  type StoredCluster,
  showQuorum
} from './greeting.ts'
import { type Introduced, Introductions } from './introduction.ts'
import { isProven, keyOf, prove, readProofs, type Transcript } from './secret.ts'

export interface GateEvents extends Required<Pick<NetworkEvents, 'onMismatch' | 'onExcluded'>> {
  /** The peer has become a visiting node, or has ceased to be one. */
  onRole(connection: Connection): void
}

/** Networks without cluster options are all in one cluster. */
const ANY_CLUSTER: ClusterOptions = {
  kept: { id: FIRST_RELEASE_CLUSTER_ID, former: [], isShared: true },
  placement: 'any',
  known: new Set(),
  isEmpty: () => true,
  keep: () => {}
}

/** Earlier ids that a node remembers. */
const MAX_FORMER = 8
/** Bootstrap addresses that a node remembers. */
const MAX_MET_AT = 16
/** A cluster mismatch is reported again if it recurs after this long. */
const REPORT_AGAIN_MS = 600_000
/** The maximum number of mismatches that are remembered. Further ones are not reported. */
const MAX_MISMATCHES = 100
/** The time for a refused peer to read the reason, before the connection is closed. */
const CLOSE_DELAY_MS = 1_000
/** The minimum time that a new node waits to learn its cluster's id before it generates one. */
const EXPECT_ID_MS = 1_000
const POLL_MS = 100

/** The end of a handshake at which this node is: 0 if it has started the handshake, 1 if the peer has. The number is part of a proof (secret.ts). */
type Side = 0 | 1

/** The state of the handshake on one connection. */
class PeerState {
  /** Resolves when there is a verdict, or the connection is closed. */
  readonly decided = Promise.withResolvers<void>()
  /** Resolves to whether the peer speaks the node protocol, once identify has completed. False if the connection is closed first. */
  readonly speaksHalley = Promise.withResolvers<boolean>()
  /** Whether the peer is admitted. */
  verdict: boolean | undefined
  /** The stream of this node's introduction, until the handshake begins on it. */
  introduced: Introduced | undefined
  allowsEarlyData = false
  /** The handshake that began with early data, until `admits` waits for it. */
  early: Promise<void> | undefined
  /** The peer's greeting. Undefined if it has not sent one. */
  greeting: Greeting | undefined
  /** The addresses that the peer announces. Recorded only while this node is not exposed. */
  addresses: readonly string[] = []
  /** Whether the peer has proved that it knows the secret. */
  knowsSecret = false
  /** Whether a handshake has begun, which shows that the peer supports it and it can be repeated. */
  hasHandshake = false
  /** Whether the peer has been enrolled, that is, has shown that it is a node (see the top). */
  isParticipant = false
  isVisitor = false
  /** Whether the peer takes this node for a visiting node. */
  seesVisitor = false

  decide(isAdmitted: boolean): void {
    this.verdict = isAdmitted
    this.decided.resolve()
  }
}

export class Gate {
  readonly #host: Host
  readonly #self: NodeId
  readonly #tuning: NetworkTuning
  readonly #options: ClusterOptions
  readonly #events: GateEvents
  readonly #role: OwnRole
  readonly #introductions: Introductions
  readonly #keys: readonly Uint8Array[]
  /** The peers' vote on N, R and W (dht/model/src/quorum-vote.ts). Undefined if the node has no quorum settings. */
  readonly #vote: QuorumVote | undefined
  readonly #peerStates = new WeakMap<Connection, PeerState>()
  /** The recent mismatches by peer and kind, and when each last occurred. */
  readonly #mismatches = new Map<string, ClusterClash & { readonly at: number }>()
  /** The peers that were found at bootstrap addresses, by address. */
  readonly #bootstrapPeers = new Map<string, NodeId>()
  #stored: StoredCluster
  /** These two are saved with `#stored`, but held apart: a change of that restarts handshakes. */
  #metAt: readonly string[]
  #isFounder: boolean
  #founding: NodeJS.Timeout | undefined
  /** While this node has no cluster id: the node that will generate it, and when a peer last reported that it is waiting too. */
  #founder: NodeId
  #lastWaiterAt = steadyMs()
  /** Whether any peer has been enrolled since this node started. */
  #hasParticipant = false
  /** Why the cluster that this node wants to join has refused it. */
  #refusal: ClusterClash | undefined
  #exclusionReason: string | undefined
  #isExposed: boolean
  #stopped = false

  constructor(
    host: Host,
    tuning: NetworkTuning,
    events: GateEvents,
    role: OwnRole,
    agent: string,
    options: ClusterOptions = ANY_CLUSTER
  ) {
    this.#role = role
    this.#introductions = new Introductions(host, agent, tuning.dialTimeoutMs)
    this.#host = host
    this.#self = host.peerId.toString()
    this.#founder = this.#self
    this.#tuning = tuning
    this.#options = options
    this.#events = events
    const { metAt = [], isFounder = false, ...stored } = options.kept
    this.#stored = stored
    this.#metAt = metAt
    this.#isFounder = isFounder
    void options.firstWrite?.then(() => this.#declareData())
    this.#vote = options.quorum && new QuorumVote(this.#self, options.quorum, options.isOpen === true)
    this.#isExposed = options.exposure?.isExposed === true
    this.#keys = (options.secrets ?? []).map(keyOf)
  }

  /** To be called before the host starts. */
  async guard(): Promise<void> {
    // One middleware serves all protocols, because a program's `use(protocol, …)` replaces the middleware of that protocol.
    this.#host.use(async (stream, connection, next) => {
      if (!this.#guards(stream)) return next(stream, connection)
      // A waiting stream is paused, because it would otherwise buffer up to 4 MB.
      const { verdict, allowsEarlyData } = this.#stateOf(connection)
      if (verdict !== true && stream.readStatus === 'readable') stream.pause()
      const resumed = this.passed(connection).then(() => stream.readStatus === 'paused' && stream.resume())
      const mayWrite =
        allowsEarlyData && stream.direction === 'outbound' && stream.protocol === HALLEY_PROTOCOL
      if (mayWrite) resumed.catch((error: Error) => stream.abort(error))
      else await resumed
      next(stream, connection)
    })
    this.#host.addEventListener('peer:identify', ({ detail }) => this.#noteAddresses(detail))
    const few = streamLimit(STREAMS_PER_CONNECTION)
    await this.#host.handle(HANDSHAKE_PROTOCOL, (stream, from) => this.#handshake(stream, from, 1), few)
    const introduction = async (stream: Stream, connection: Connection): Promise<void> =>
      this.#handshake(stream, connection, 1, (await this.#introductions.accept(stream, connection)).exchange)
    await this.#host.handle(INTRODUCTION_PROTOCOL, introduction, few)
  }

  /** To be called before `introduce`, for a connection that this node has dialled (see the top). */
  allowEarlyData(connection: Connection): void {
    this.#stateOf(connection).allowsEarlyData = true
  }

  allowsEarlyData(connection: Connection): boolean {
    return this.#stateOf(connection).allowsEarlyData
  }

  /** Resolves to a new peer's introduction, or to undefined if it makes none. */
  async introduce(connection: Connection): Promise<Introduced | undefined> {
    const peerState = this.#stateOf(connection)
    const greet = (stream: Stream, exchange: Exchange): void => {
      peerState.early = this.#handshake(stream, connection, 0, exchange, true)
      // `admits` gets the error, unless the connection ends first.
      peerState.early.catch(() => {})
    }
    const isEarly = peerState.allowsEarlyData && !peerState.hasHandshake
    const introduced = await this.#introductions.begin(connection, isEarly ? greet : undefined)
    if (connection.direction === 'outbound' && !isEarly) peerState.introduced = introduced
    if (introduced !== undefined) this.#noteAddresses(introduced.told)
    return introduced
  }

  #noteAddresses({ connection, listenAddrs }: IdentifyResult): void {
    if (!this.#isExposed) this.#stateOf(connection).addresses = listenAddrs.map(String)
  }

  #guards({ protocol, direction }: Stream): boolean {
    if (OPEN_PROTOCOLS.has(protocol)) return false
    // A peer that requires the secret takes only a little data before this node has proved it.
    const waitsForProof = direction === 'outbound' ? this.#secret !== undefined : this.#secret === 'required'
    return waitsForProof || HALLEY_PROTOCOLS.has(protocol)
  }

  /** Whether peers have to know a secret. Undefined if this node has none. */
  get #secret(): Greeting['secret'] {
    if (this.#keys.length === 0) return undefined
    return this.#options.secretOptional === true ? 'optional' : 'required'
  }

  /** What all nodes of the cluster know: its id, and the keys of its secrets. */
  get credentials(): { readonly id: string | undefined; readonly keys: readonly Uint8Array[] } {
    return { id: this.#stored.id, keys: this.#keys }
  }

  /** Resolves to whether the peer may use the protocols of the program. */
  async admitsToProgram(connection: Connection): Promise<boolean> {
    return this.#secret !== 'required' || (await this.decisionOn(connection)) === true
  }

  /** Resolves when the peer is admitted, to whether it speaks the node protocol. @throws Error if it is refused */
  async passed(connection: Connection): Promise<boolean> {
    if ((await this.decisionOn(connection)) !== true)
      throw new Error('the peer was refused: it is not a node of this cluster')
    return this.#stateOf(connection).speaksHalley.promise
  }

  /** Resolves to whether the peer is admitted, or to undefined if the connection ended before that was decided. */
  async decisionOn(connection: Connection): Promise<boolean | undefined> {
    const peerState = this.#stateOf(connection)
    await peerState.decided.promise
    return peerState.verdict
  }

  /**
   * Resolves to whether the peer is admitted, when that is decided. Rejects if the handshake was interrupted; the caller should then retry.
   * @param protocols those that the peer speaks
   * @param agent its agent string
   */
  async admits(connection: Connection, protocols: readonly string[], agent: string): Promise<boolean> {
    const peerState = this.#stateOf(connection)
    const speaksHalley = protocols.includes(HALLEY_PROTOCOL)
    const outdated = speaksHalley ? this.#options.whyOutdated?.(agent) : undefined
    peerState.speaksHalley.resolve(speaksHalley)
    if (outdated !== undefined) this.#refuseOutdated(connection, outdated)
    else if (!protocols.includes(HANDSHAKE_PROTOCOL)) this.#decideStranger(connection)
    else {
      // The dialler starts the handshake. If that handshake fails at this end only, this node starts another.
      const isListener = connection.direction === 'inbound'
      if (isListener)
        await Promise.race([
          peerState.decided.promise,
          pause(this.#tuning.dialTimeoutMs, undefined, { ref: false })
        ])
      const { early } = peerState
      peerState.early = undefined
      if (early !== undefined) await early
      else if (connection.status === 'open' && (peerState.verdict ?? peerState.greeting) === undefined)
        await this.#startHandshake(connection)
    }
    return (await this.decisionOn(connection)) === true
  }

  /** Records that the peer answered at a bootstrap address, which the operator configured. */
  named(address: string, peer: NodeId): void {
    this.#bootstrapPeers.set(address, peer)
    for (const [{ remotePeer }, { isParticipant }] of this.#connections())
      if (isParticipant && remotePeer.toString() === peer) this.#rememberAddressesOf(peer)
    this.#checkExclusion()
  }

  /** Counts an admitted peer as a node of the cluster, once it has introduced itself or answered the probe. */
  enrol(connection: Connection): void {
    const peerState = this.#stateOf(connection)
    peerState.isParticipant = true
    this.#hasParticipant = true
    this.#refusal = undefined
    for (const clash of ['version', 'cluster']) this.#mismatches.delete(`${connection.remotePeer} ${clash}`)
    const { greeting } = peerState
    if (greeting !== undefined) this.#agreeOnId(connection, greeting)
    this.#rememberAddressesOf(connection.remotePeer.toString())
    this.#checkExclusion()
  }

  /**
   * Generates a cluster id if this node has none. A node that joins others waits for their id. If all of them are new, the one with the
   * smallest peer id generates it, because two ids would mean two clusters.
   * @param hasTriedAll whether every bootstrap node was dialled once; undefined if there are none
   */
  expectId(hasTriedAll?: () => boolean): void {
    if (this.#stored.id !== undefined) return
    if (hasTriedAll === undefined) return this.#foundCluster()
    const since = steadyMs()
    this.#founding = setInterval(() => {
      const now = steadyMs()
      const isQuiet = now - Math.max(since, this.#lastWaiterAt) >= EXPECT_ID_MS && hasTriedAll()
      const haveAllGreeted = this.#connections().every(
        ([, { verdict, greeting }]) => (verdict ?? greeting) !== undefined
      )
      // The node that was to generate the id may be gone.
      const isLate = now - since >= 6 * this.#tuning.joinTimeoutMs
      if ((isQuiet && haveAllGreeted && this.#founder === this.#self) || isLate) this.#foundCluster()
    }, POLL_MS).unref()
  }

  /** Whether the peer is connected, and has declared that it is a visiting node. */
  isVisitor(peer: PeerId): boolean {
    return this.#host.getConnections(peer).some((connection) => this.#stateOf(connection).isVisitor)
  }

  /** What the peer has said in its last greeting, if it cannot be a former home of any key. */
  metAs(connection: Connection): 'empty' | 'late' | undefined {
    const { isEmpty, isLate } = this.#stateOf(connection).greeting ?? {}
    return isEmpty ? 'empty' : isLate && 'late'
  }

  /** Tells this node's role to the peers that believe otherwise. */
  declareRole(): void {
    this.#repeatHandshakes(
      ({ verdict, seesVisitor }) => verdict === true && seesVisitor !== this.#role.isVisitor
    )
  }

  view(): ClusterView {
    const unproven = this.#connections()
      .filter(([, { verdict, knowsSecret, greeting }]) => verdict === true && !knowsSecret && greeting)
      .map(([{ remotePeer }]) => remotePeer.toString())
    const secret = this.#secret
    return defined({
      id: this.#stored.id,
      name: this.#options.name,
      secret,
      withoutSecret: secret && new Set(unproven).size,
      misfit: this.#exclusionReason
    })
  }

  /** Why peers were lately refused as too old or as nodes of another cluster, unless they have been admitted since. */
  refusedPeers(): ClusterClash[] {
    this.#forgetOldMismatches()
    return [...this.#mismatches.values()].filter(({ clash }) => clash === 'cluster' || clash === 'version')
  }

  stop(): void {
    this.#stopped = true
    clearInterval(this.#founding)
  }

  // ── the handshake ──

  async #startHandshake(connection: Connection): Promise<void> {
    const peerState = this.#stateOf(connection)
    const { introduced } = peerState
    peerState.introduced = undefined
    if (introduced !== undefined)
      return this.#handshake(introduced.stream, connection, 0, introduced.exchange)
    const stream = await openStream(connection, HANDSHAKE_PROTOCOL, this.#tuning.dialTimeoutMs)
    await this.#handshake(stream, connection, 0)
  }

  /**
   * Exchanges greetings and proofs, admits or refuses the peer, and then updates the roles and the cluster id.
   * @param isEarly the peer has yet to introduce itself, but is greeted at once
   */
  async #handshake(
    stream: Stream,
    connection: Connection,
    side: Side,
    exchange = new Exchange(stream),
    isEarly = false
  ): Promise<void> {
    const cancel = afterAdaptiveTimeout(this.#tuning.dialTimeoutMs, () =>
      stream.abort(new Error('the handshake took too long'))
    )
    try {
      const peerState = this.#stateOf(connection)
      peerState.hasHandshake = true
      const peer = connection.remotePeer.toString()
      const greet = (found?: Greeting) => {
        const own = this.#greeting(connection, found)
        return { before: this.#stored, own, ownText: exchange.send(own) }
      }
      const sent = isEarly ? greet() : undefined
      const speaksHalley = await peerState.speaksHalley.promise
      if (peerState.verdict === false) return
      const receive = () => exchange.receive((text) => [text, readGreeting(text)] as const)
      // Whether this node reclaims the peer depends on the peer's greeting.
      const first = side === 0 && this.#isAtFormerAddress(peer) ? await receive() : undefined
      const { before, own, ownText } = sent ?? greet(first?.[1])
      const [otherText, other] = first ?? (await receive())
      const comparison = compareGreetings(own, other)
      peerState.seesVisitor = isVisitorBy(own, other)
      this.#noteRole(connection, isVisitorBy(other, own) || this.#isUnfitAsHome(peer, other))
      if (comparison.is === 'refused') return this.#refuse(connection, side, comparison.clash, own, other)
      const inOrder = (mine: string, its: string): [string, string] =>
        side === 0 ? [mine, its] : [its, mine]
      const transcript = { ids: inOrder(this.#self, peer), greetings: inOrder(ownText, otherText) }
      const isSecretCommon = own.secret !== undefined && other.secret !== undefined
      const knowsSecret = isSecretCommon && (await this.#exchangeProofs(exchange, transcript, side))
      if (isSecretCommon && !knowsSecret && [own.secret, other.secret].includes('required'))
        return this.#refuse(connection, side, 'secret', own, other)
      const isOwnCluster = isSameCluster(own, other)
      // A peer that is not a Halley node is admitted like one without a greeting. This node neither adopts its id nor waits for one from
      // it.
      if (!isOwnCluster && !speaksHalley) return peerState.decide(true)
      // A concurrent handshake has changed this node's cluster. That also started a new handshake on this connection, which will decide.
      if (this.#stored !== before) return
      peerState.greeting = other
      peerState.knowsSecret = knowsSecret
      this.#noteExposure(connection, other)
      // Neither node has a cluster id yet. The verdict stays open until one of them gets an id, and repeats the handshake.
      if (comparison.is === 'waiting') return this.#wait(other.founder)
      peerState.decide(true)
      if (speaksHalley && !other.isEmpty) this.#noteData()
      if (!this.#role.isDecided && own.role === 'newcomer') {
        // The vote comes before the role is set below. A node with the wrong quorum must stay a visiting node, however short its probation is.
        this.#vote?.joined(other.agreed)
        this.#checkExclusion()
      }
      this.#role.greeted(own, other)
      if (peerState.seesVisitor !== this.#role.isVisitor) this.#repeatHandshakes((one) => one === peerState)
      // A joining node cannot wait for the probe: until it has an id, it would admit nodes of two different clusters.
      if (comparison.adoptsId && !isOwnCluster) this.#adoptId(other, peerState)
      else if (peerState.isParticipant) this.#agreeOnId(connection, other)
      // A new peer has no vote until `enrol`.
      if (peerState.isParticipant) this.#checkExclusion()
      if (own.quorum?.join() !== other.quorum?.join())
        this.#reportMismatch(connection, 'quorum', explainMismatch('quorum', own, other, nameOf(connection)))
    } finally {
      cancel()
      // If that fails, the stream is gone already.
      stream.close().catch(() => {})
    }
  }

  /** Whether the peer is untrusted, runs 0.4.0 or earlier, and has another quorum than the agreed one. As a home it would coordinate with its own. */
  #isUnfitAsHome(peer: NodeId, { quorum, abstains }: Greeting): boolean {
    return abstains === undefined && quorumsDiffer(quorum, this.#vote?.agreed) && !this.#isTrusted(peer)
  }

  /** An exposed peer exposes this node, which tells its other peers. A node of 0.5.0 shows that it is exposed only by its addresses. */
  #noteExposure(connection: Connection, other: Greeting): void {
    const { exposure, placement } = this.#options
    if (this.#isExposed || exposure === undefined || other.secret === 'required') return
    const addresses = [connection.remoteAddr.toString(), ...this.#stateOf(connection).addresses]
    if (!other.isExposed && addresses.every(exposure.isConfined)) return
    this.#isExposed = true
    if (this.#vote !== undefined) this.#vote.isOpen = placement === 'xor'
    exposure.onExposed(nameOf(connection))
    this.#repeatHandshakes(({ verdict, greeting }) => verdict !== false && greeting !== other)
  }

  #noteRole(connection: Connection, isVisitor: boolean): void {
    if (this.#stateOf(connection).isVisitor === isVisitor) return
    // Two nodes that dial each other at the same moment have two connections.
    for (const one of [connection, ...this.#host.getConnections(connection.remotePeer)])
      this.#stateOf(one).isVisitor = isVisitor
    this.#events.onRole(connection)
  }

  /** @param found the peer's greeting, if this node used to meet its own cluster at the peer's address */
  #greeting(connection: Connection, found?: Greeting): Greeting {
    const { direction } = connection
    const peer = connection.remotePeer.toString()
    const { name, placement, quorum, known, isEmpty } = this.#options
    const { id, former, isShared, maker } = this.#stored
    const { agreed, abstains = false } = this.#vote ?? {}
    // A founder of 0.5.0 lets itself be reclaimed although it has data.
    const reclaims = found !== undefined && (found.isEmpty || !found.isReclaimable)
    const founder = id === undefined ? this.#founder : undefined
    // A node that has always been alone joins another cluster only if it dialled that cluster, or has no objects. Otherwise a wrong address
    // configured on some other node would be enough to merge this node's objects into that cluster.
    const isJoining = id === undefined || direction === 'outbound' || isEmpty()
    // A node that was upgraded from Halley's first release has no id, and follows a node that it knew before.
    const isFollowing = id === FIRST_RELEASE_CLUSTER_ID && known.has(peer)
    return {
      ...defined({ id }),
      former,
      isFree: isShared ? isFollowing : isJoining,
      ...(this.#isFounder && isEmpty() && { isReclaimable: true }),
      ...(isEmpty() && { isEmpty: true }),
      ...(this.#isExposed && { isExposed: true }),
      ...(reclaims && { reclaims }),
      ...defined({ name }),
      placement,
      ...(quorum && { quorum, abstains }),
      ...defined({ agreed, founder, maker, secret: this.#secret }),
      ...this.#role.claimFor(peer),
      nonce: randomBytes(16).toString('hex')
    }
  }

  /** Resolves to whether the peer knows a secret that this node knows, too. */
  async #exchangeProofs(exchange: Exchange, transcript: Transcript, side: Side): Promise<boolean> {
    if (side === 0) exchange.send(prove(this.#keys, transcript, 0))
    const other = side === 0 ? 1 : 0
    const isKnown = isProven(this.#keys, transcript, other, await exchange.receive(readProofs))
    if (side === 1) exchange.send(isKnown ? prove(this.#keys, transcript, 1) : [])
    return isKnown
  }

  /** Decides about a peer that has no handshake, and so cannot prove a secret. */
  #decideStranger(connection: Connection): void {
    if (this.#secret === 'required') this.#disconnect(connection, 0)
    else this.#stateOf(connection).decide(true)
  }

  #refuseOutdated(connection: Connection, why: string): void {
    const text = explainOutdated(why, nameOf(connection))
    this.#noteRefusal(connection, this.#reportMismatch(connection, 'version', text))
    // A node of 0.1.0 redials as soon as the connection ends, so it ends only after the delay.
    this.#disconnect(connection, 1)
  }

  #refuse(connection: Connection, side: Side, clash: GreetingMismatch, own: Greeting, other: Greeting): void {
    const text = explainMismatch(clash, own, other, nameOf(connection))
    const mismatch = this.#reportMismatch(connection, clash, text)
    if (own.isFree || isSameCluster(own, other)) this.#noteRefusal(connection, mismatch)
    this.#disconnect(connection, side)
  }

  /**
   * A refusal counts as the verdict of this node's cluster only if it concerns a trusted peer that this node dialled. Dialling alone is not
   * enough: an attacker can get itself dialled through the overlay.
   */
  #noteRefusal({ direction }: Connection, mismatch: ClusterClash): void {
    if (direction !== 'outbound' || !this.#isTrusted(mismatch.peer) || this.#hasParticipant) return
    this.#refusal = mismatch
    this.#checkExclusion()
  }

  /** Closes the connection. The side that started the handshake closes first, once it has received everything. */
  #disconnect(connection: Connection, side: Side): void {
    this.#stateOf(connection).decide(false)
    const close = (): void =>
      void connection.close().catch((error: Error) => hangUp(connection, error.message))
    if (side === 0) close()
    else setTimeout(close, CLOSE_DELAY_MS).unref()
  }

  // ── the id ──

  /** Records that this node and a peer are both waiting for a cluster id. */
  #wait(founder: NodeId = this.#self): void {
    this.#lastWaiterAt = steadyMs()
    if (founder >= this.#founder) return
    this.#founder = founder
    this.#repeatHandshakes((peer) => peer.verdict === undefined && peer.greeting?.founder !== founder)
  }

  #foundCluster(): void {
    clearInterval(this.#founding)
    if (this.#stored.id !== undefined || this.#stopped) return
    this.#isFounder = this.#options.isEmpty()
    this.#store({ ...this.#stored, id: randomBytes(8).toString('hex'), maker: this.#self })
  }

  /** Tells the founders that this node is no longer empty, because they may hold none of the cluster's data themselves. */
  #declareData(): void {
    if (this.#stopped) return
    this.#noteData()
    this.#repeatHandshakes(
      ({ verdict, greeting }) => verdict === undefined || greeting?.isReclaimable === true
    )
  }

  #noteData(): void {
    if (!this.#isFounder) return
    this.#isFounder = false
    this.#keep()
  }

  /**
   * Adopts the id of a node of this cluster if it is newer. That peer may itself be adopting a third node's id right now, so an id counts
   * as shared only once the peer reports having it.
   */
  #agreeOnId(connection: Connection, other: Greeting): void {
    const { id, isShared, maker } = this.#stored
    if (id === other.id && isShared && maker !== undefined) return
    const own = this.#greeting(connection)
    if (!isSameCluster(own, other)) return
    if (hasOutdatedId(own, other)) return this.#adoptId(other, this.#stateOf(connection))
    const learnedMaker = maker === undefined && id === other.id ? this.#makerIn(other) : undefined
    if (!isShared || learnedMaker !== undefined)
      this.#store({ ...this.#stored, ...defined({ maker: learnedMaker }), isShared: true })
  }

  /**
   * Only the maker (the node that generated the cluster id) may create the Raft groups of ordered objects. A node never learns from a peer
   * that it is the maker itself: if it has forgotten that, it may also have forgotten that it created the groups.
   */
  #makerIn({ maker }: Greeting): NodeId | undefined {
    return maker === this.#self ? undefined : maker
  }

  /** Adopts a peer's cluster id, and repeats the handshake to announce that. */
  #adoptId(other: Greeting, from: PeerState): void {
    const id = other.id as string
    clearInterval(this.#founding)
    const { id: before, former } = this.#stored
    const earlier = before === undefined ? former : [before, ...former]
    const others = earlier.filter((one) => one !== id && one !== FIRST_RELEASE_CLUSTER_ID)
    // A node that has waited for this maker to generate the id is a founder too.
    const hasWaitedWithMaker =
      before === undefined && this.#founder !== this.#self && other.maker === this.#founder
    this.#isFounder = hasWaitedWithMaker && other.isEmpty === true
    this.#store({
      id,
      former: others.slice(0, MAX_FORMER),
      isShared: true,
      ...defined({ maker: this.#makerIn(other) })
    })
    this.#repeatHandshakes((peer) => peer === from)
  }

  /** Persists a change, and repeats the handshake with peers whose verdict may now differ. */
  #store(kept: StoredCluster): void {
    const isNewId = kept.id !== this.#stored.id
    this.#stored = kept
    this.#keep()
    this.#repeatHandshakes(
      ({ verdict, greeting }) => verdict === undefined || (isNewId && verdict && greeting?.id !== kept.id)
    )
  }

  #keep(): void {
    this.#options.keep({
      ...this.#stored,
      ...(this.#isFounder && { isFounder: true }),
      ...(this.#metAt.length > 0 && { metAt: this.#metAt })
    })
  }

  /** The bootstrap addresses at which the peer has answered. */
  #addressesOf(peer: NodeId): string[] {
    return [...this.#bootstrapPeers].flatMap(([address, found]) => (found === peer ? address : []))
  }

  #isAtFormerAddress(peer: NodeId): boolean {
    return this.#addressesOf(peer).some((address) => this.#metAt.includes(address))
  }

  /** The peer is a node of this cluster. If another node founds a cluster at its address, this one reclaims it (greeting.ts). */
  #rememberAddressesOf(peer: NodeId): void {
    const added = this.#addressesOf(peer).filter((address) => !this.#metAt.includes(address))
    if (added.length === 0) return
    this.#metAt = [...this.#metAt, ...added].slice(-MAX_MET_AT)
    this.#keep()
  }

  #repeatHandshakes(isWanted: (peer: PeerState) => boolean): void {
    for (const [connection, peer] of this.#connections())
      if (peer.hasHandshake && isWanted(peer))
        this.#startHandshake(connection).catch((error: Error) => hangUp(connection, error.message))
  }

  // ── reports to operators ──

  #reportMismatch({ remotePeer }: Connection, clash: MismatchKind, text: MismatchText): ClusterClash {
    const mismatch = { peer: remotePeer.toString(), clash, ...text }
    const name = `${mismatch.peer} ${clash}`
    this.#forgetOldMismatches()
    const isKnown = this.#mismatches.has(name)
    if (isKnown || this.#mismatches.size < MAX_MISMATCHES) {
      this.#mismatches.set(name, { ...mismatch, at: steadyMs() })
      if (!isKnown && !this.#stopped) this.#events.onMismatch(mismatch)
    }
    return mismatch
  }

  #forgetOldMismatches(): void {
    const now = steadyMs()
    for (const [name, { at }] of this.#mismatches)
      if (now - at > REPORT_AGAIN_MS) this.#mismatches.delete(name)
  }

  /**
   * A node should not coordinate writes that others would not see: if the cluster has refused it, or if most of its peers have another
   * quorum.
   */
  #checkExclusion(): void {
    const usual = this.#countVotes()
    const outvoted =
      usual &&
      `its quorum is ${showQuorum(this.#options.quorum)}, and that of most nodes ${showQuorum(usual)}`
    const misfit = this.#refusal?.reason ?? outvoted
    if (misfit === this.#exclusionReason || this.#stopped) return
    this.#exclusionReason = misfit
    this.#events.onExcluded(misfit, usual)
  }

  /** Returns the quorum that this node has to yield to, if any. */
  #countVotes(): QuorumSettings | undefined {
    const vote = this.#vote
    if (vote === undefined) return undefined
    const votes = new Map<NodeId, Vote>()
    for (const [{ remotePeer }, peerState] of this.#connections()) {
      const { verdict, isParticipant, isVisitor, greeting, knowsSecret } = peerState
      if (verdict !== true || !isParticipant || isVisitor) continue
      const [node, quorum] = [remotePeer.toString(), greeting?.abstains ? undefined : greeting?.quorum]
      votes.set(node, { node, quorum, isTrusted: knowsSecret || this.#isTrusted(node) })
    }
    const hasAbstained = vote.abstains
    vote.count([...votes.values()], !this.#role.isVisitor)
    if (hasAbstained && !vote.abstains && !this.#stopped)
      this.#repeatHandshakes(({ verdict }) => verdict === true)
    return vote.outvotedBy
  }

  #isTrusted(peer: NodeId): boolean {
    return this.#options.known.has(peer) || this.#addressesOf(peer).length > 0
  }

  // ── connections ──

  #connections(): [Connection, PeerState][] {
    // libp2p's `getConnections()` takes quadratic time.
    const all = [...this.#host.services.connectionManager.getConnectionsMap().values()].flat()
    const open = all.filter(({ status }) => status === 'open')
    return open.map((connection) => [connection, this.#stateOf(connection)])
  }

  #stateOf(connection: Connection): PeerState {
    const known = this.#peerStates.get(connection)
    if (known !== undefined) return known
    const peerState = new PeerState()
    this.#peerStates.set(connection, peerState)
    connection.addEventListener('close', () => {
      peerState.decided.resolve()
      peerState.speaksHalley.resolve(false)
      this.#checkExclusion()
    })
    return peerState
  }
}

/** The peer's id and address, for operators. */
function nameOf({ remotePeer, remoteAddr, direction }: Connection): string {
  // An inbound peer's port is ephemeral, so it is omitted. For a relayed peer, only the relay's address is known.
  const rest = direction === 'outbound' ? /\/p2p\/.*/ : /\/(tcp|p2p-circuit)\/.*/
  return `${remotePeer} at ${remoteAddr.toString().replace(rest, '')}`
}
