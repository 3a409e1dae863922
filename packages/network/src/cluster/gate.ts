// Admission control: decides which peers may talk to this node. Two nodes that connect first run a handshake, called a meeting. The dialler
// opens a stream, and each side sends a greeting that describes its cluster.
//
//   A ── greeting ─────────────────► B        terms.ts decides whether the two are in the same cluster
//   A ◄───────────────── greeting ── B
//   A ── proofs ───────────────────► B        only if both have a secret (secret.ts)
//   A ◄─────────────────── proofs ── B
//
// All other streams wait until both sides have agreed. If the peer is refused, they fail and the connection is closed. Only libp2p's
// identify protocol is open to everybody. Pings wait too, because the overlay adds any peer that answers one to its routing table.
//
// Admission only opens the streams. A peer influences this node's cluster id and settings only after it has answered the probe (`enrol`,
// votes.ts).
//
// Nodes of the first release have no handshake. They are admitted unless this node requires a secret.
//
// When this node's cluster id changes, it repeats the handshake with its peers. So the nodes of a new cluster converge on one id, in
// whatever order they start.
import { randomBytes } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import { steadyMs } from '@halley/clock'
import type { Connection, Stream } from '@libp2p/interface'
import { PING_PROTOCOL } from '@libp2p/ping'
import { hangUp } from '../faults.ts'
import type { Host } from '../libp2p/host.ts'
import type { NetworkTuning } from '../options.ts'
import type { ClusterClash, ClusterView, NetworkEvents, NodeId } from '../port.ts'
import {
  DIAL_BACK_PROTOCOL,
  HALLEY_PROTOCOL,
  KAD_PROTOCOL,
  LARGE_PROTOCOL,
  MEETING_PROTOCOL,
  MOVED_PROTOCOL,
  PUNCH_PROTOCOL,
  RELAY_PROTOCOL,
  RELAYED_PROTOCOL,
  STREAMS_PER_CONNECTION,
  streamLimit
} from '../protocol.ts'
import { Exchange } from './exchange.ts'
import { isProven, keyOf, type Meeting, prove, readProofs } from './secret.ts'
import {
  areRelated,
  type Clash,
  type ClusterOptions,
  explain,
  type Greeting,
  isBehind,
  judge,
  type Kept,
  NO_ID,
  readGreeting,
  showQuorum
} from './terms.ts'
import { outvotedBy, type Vote } from './votes.ts'

export type GateEvents = Required<Pick<NetworkEvents, 'onClash' | 'onMisfit'>>

/** A network without cluster options behaves like one of the first release. */
const ANY_CLUSTER: ClusterOptions = {
  kept: { id: NO_ID, former: [], isShared: true },
  placement: 'any',
  known: new Set(),
  isEmpty: () => true,
  keep: () => {}
}

const GUARDED = [
  HALLEY_PROTOCOL,
  LARGE_PROTOCOL,
  KAD_PROTOCOL,
  PING_PROTOCOL,
  DIAL_BACK_PROTOCOL,
  MOVED_PROTOCOL,
  PUNCH_PROTOCOL,
  RELAY_PROTOCOL,
  RELAYED_PROTOCOL
]
/** Earlier ids that a node remembers. */
const FORMER_AT_MOST = 8
/** A cluster mismatch is reported again if it recurs after this long. */
const TELL_AGAIN_MS = 600_000
/** The most mismatches that are remembered. Further ones are not reported. */
const CLASHES_AT_MOST = 100
/** The time for a refused peer to read the reason, before the connection is closed. */
const LAST_WORDS_MS = 1_000
/** The minimum time that a new node waits to learn its cluster's id before it generates one. */
const EXPECT_ID_MS = 1_000
const LOOK_MS = 100

/** What is known of the peer of a connection. */
interface Acquaintance {
  /** Resolves when there is a verdict, or the connection is closed. */
  readonly decided: Promise<void>
  readonly decide: (isAdmitted: boolean) => void
  /** Resolves to whether the peer speaks the node protocol, once identify has completed. False if the connection is closed first. */
  readonly speaksHalley: PromiseWithResolvers<boolean>
  /** Whether the peer is admitted. */
  verdict?: boolean
  /** The peer's greeting. Undefined if it runs the first release, or has not sent one yet. */
  greeting?: Greeting
  /** Whether the peer has proved that it knows the secret. */
  knowsSecret: boolean
  /** Whether a handshake has begun, which shows that the peer supports it and it can be repeated. */
  canMeet: boolean
  /** Whether it is a node of the first release. */
  isOld: boolean
  /** Whether it has answered the probe (peers/probe.ts). */
  takesPart: boolean
}

export class Gate {
  readonly #host: Host
  readonly #self: NodeId
  readonly #tuning: NetworkTuning
  readonly #options: ClusterOptions
  readonly #events: GateEvents
  readonly #keys: readonly Uint8Array[]
  readonly #acquaintances = new WeakMap<Connection, Acquaintance>()
  /** When each clash occurred last. */
  readonly #clashes = new Map<string, number>()
  /** The peers that were found at bootstrap addresses, by address. */
  readonly #named = new Map<string, NodeId>()
  #kept: Kept
  #founding: NodeJS.Timeout | undefined
  /** While this node has no cluster id: the node that will generate it, and when a peer last reported that it is waiting too. */
  #founder: NodeId
  #calmSince = steadyMs()
  /** Whether another node has taken part since the start. */
  #hasCompany = false
  /** Why the cluster that this node wants to join has refused it. */
  #refusal: ClusterClash | undefined
  #misfit: string | undefined
  #stopped = false

  constructor(host: Host, tuning: NetworkTuning, events: GateEvents, options: ClusterOptions = ANY_CLUSTER) {
    this.#host = host
    this.#self = host.peerId.toString()
    this.#founder = this.#self
    this.#tuning = tuning
    this.#options = options
    this.#events = events
    this.#kept = options.kept
    this.#keys = (options.secrets ?? []).map(keyOf)
  }

  /** To be called before the host starts. */
  async guard(): Promise<void> {
    for (const protocol of GUARDED)
      this.#host.use(protocol, async (stream, connection, next) => {
        // A stream that nobody reads would buffer 4 MB.
        const mustWait = this.#acquaintance(connection).verdict !== true && stream.readStatus === 'readable'
        if (mustWait) stream.pause()
        await this.passed(connection)
        if (stream.readStatus === 'paused') stream.resume()
        next(stream, connection)
      })
    const meet = (stream: Stream, connection: Connection): Promise<void> => this.#meet(stream, connection, 1)
    await this.#host.handle(MEETING_PROTOCOL, meet, streamLimit(STREAMS_PER_CONNECTION))
  }

  /** Resolves when the peer is admitted. @throws Error if it is refused */
  async passed(connection: Connection): Promise<void> {
    if ((await this.verdictOn(connection)) !== true) throw new Error('the peer was refused')
  }

  /** Resolves to whether the peer is admitted, or to undefined if the connection ended before that was decided. */
  async verdictOn(connection: Connection): Promise<boolean | undefined> {
    const acquaintance = this.#acquaintance(connection)
    await acquaintance.decided
    return acquaintance.verdict
  }

  /**
   * Resolves to whether the peer is admitted, when that is decided. Rejects if the meeting was interrupted; the caller should then retry.
   * @param protocols those that the peer speaks
   */
  async admits(connection: Connection, protocols: readonly string[]): Promise<boolean> {
    const acquaintance = this.#acquaintance(connection)
    acquaintance.speaksHalley.resolve(protocols.includes(HALLEY_PROTOCOL))
    if (!protocols.includes(MEETING_PROTOCOL))
      this.#meetFirstRelease(connection, protocols.includes(HALLEY_PROTOCOL))
    else {
      // The dialler starts the handshake. If that handshake fails at this end only, this node starts another.
      const isPatient = connection.direction === 'inbound'
      if (isPatient)
        await Promise.race([
          acquaintance.decided,
          pause(this.#tuning.dialTimeoutMs, undefined, { ref: false })
        ])
      if (connection.status === 'open' && (acquaintance.verdict ?? acquaintance.greeting) === undefined)
        await this.#begin(connection)
    }
    return (await this.verdictOn(connection)) === true
  }

  /** Records that the peer answered at a bootstrap address, which the operator configured. */
  named(address: string, peer: NodeId): void {
    this.#named.set(address, peer)
    this.#checkFit()
  }

  /** The admitted peer of this connection takes part in the cluster. */
  enrol(connection: Connection): void {
    const acquaintance = this.#acquaintance(connection)
    acquaintance.takesPart = true
    this.#hasCompany = true
    this.#refusal = undefined
    const { greeting } = acquaintance
    if (greeting !== undefined) this.#agreeOnId(connection, greeting)
    this.#checkFit()
  }

  /**
   * Generates a cluster id if this node has none. A node that joins others waits for their id. If all of them are new, they elect the one
   * with the smallest peer id to generate it, because two nodes that did so would found two clusters.
   * @param hasTriedAll whether every bootstrap node was dialled once; undefined if there are none
   */
  expectId(hasTriedAll?: () => boolean): void {
    if (this.#kept.id !== undefined) return
    if (hasTriedAll === undefined) return this.#found()
    const since = steadyMs()
    this.#founding = setInterval(() => {
      const now = steadyMs()
      const isCalm = now - Math.max(since, this.#calmSince) >= EXPECT_ID_MS && hasTriedAll()
      const isMet = this.#connections().every(
        ([, { verdict, greeting }]) => (verdict ?? greeting) !== undefined
      )
      // The founder may be gone.
      const isLate = now - since >= 6 * this.#tuning.joinTimeoutMs
      if ((isCalm && isMet && this.#founder === this.#self) || isLate) this.#found()
    }, LOOK_MS).unref()
  }

  view(): ClusterView {
    const { name, secretOptional = false } = this.#options
    const admitted = this.#connections().filter(([, { verdict }]) => verdict === true)
    const strangers = new Set(
      admitted.flatMap(([{ remotePeer }, { knowsSecret, greeting, isOld }]) =>
        knowsSecret || (greeting === undefined && !isOld) ? [] : [remotePeer.toString()]
      )
    )
    return {
      ...(this.#kept.id === undefined ? {} : { id: this.#kept.id }),
      ...(name === undefined ? {} : { name }),
      ...(this.#keys.length === 0
        ? {}
        : { secret: secretOptional ? 'optional' : 'required', withoutSecret: strangers.size }),
      ...(this.#misfit === undefined ? {} : { misfit: this.#misfit })
    }
  }

  stop(): void {
    this.#stopped = true
    clearInterval(this.#founding)
  }

  // ── the handshake ──

  async #begin(connection: Connection): Promise<void> {
    const signal = AbortSignal.timeout(this.#tuning.dialTimeoutMs)
    const stream = await connection.newStream(MEETING_PROTOCOL, { signal })
    await this.#meet(stream, connection, 0)
  }

  /** @param side 0 if this node began the meeting */
  async #meet(stream: Stream, connection: Connection, side: 0 | 1): Promise<void> {
    const late = setTimeout(
      () => stream.abort(new Error('the meeting took too long')),
      this.#tuning.dialTimeoutMs
    )
    try {
      const acquaintance = this.#acquaintance(connection)
      acquaintance.canMeet = true
      const peer = connection.remotePeer.toString()
      const talk = new Exchange(stream)
      const before = this.#kept
      const own = this.#greeting(connection)
      const said = talk.say(own)
      const [heard, other] = await talk.hear((text) => [text, readGreeting(text)] as const)
      const judgement = judge(own, other)
      if (judgement.is === 'refused') return this.#refuse(connection, side, judgement.clash, own, other)
      const inOrder = (mine: string, its: string): [string, string] =>
        side === 0 ? [mine, its] : [its, mine]
      const meeting = { ids: inOrder(this.#self, peer), greetings: inOrder(said, heard) }
      const isSecretCommon = own.secret !== undefined && other.secret !== undefined
      const knowsSecret = isSecretCommon && (await this.#exchangeProofs(talk, meeting, side))
      if (isSecretCommon && !knowsSecret && [own.secret, other.secret].includes('required'))
        return this.#refuse(connection, side, 'secret', own, other)
      const isRelated = areRelated(own, other)
      // A peer that is not a Halley node is admitted like one without a greeting. This node neither adopts its id nor waits for one from
      // it.
      if (!isRelated && !(await acquaintance.speaksHalley.promise)) return acquaintance.decide(true)
      // A concurrent handshake has changed this node's cluster. That also started a new handshake on this connection, which will decide.
      if (this.#kept !== before) return
      acquaintance.greeting = other
      acquaintance.knowsSecret = knowsSecret
      if (judgement.is === 'waiting') return this.#wait(other.founder)
      acquaintance.decide(true)
      // A node that joins cannot wait for the probe: without an id it would admit the nodes of two clusters meanwhile.
      if (judgement.takes && !isRelated) this.#takeOver(other, acquaintance)
      else if (acquaintance.takesPart) this.#agreeOnId(connection, other)
      this.#checkFit()
      if (own.quorum?.join() !== other.quorum?.join()) this.#tell(connection, 'quorum', own, other)
    } finally {
      clearTimeout(late)
      // If that fails, the stream is gone already.
      stream.close().catch(() => {})
    }
  }

  #greeting({ direction, remotePeer }: Connection): Greeting {
    const { name, placement, quorum, secretOptional, known, isEmpty } = this.#options
    const { id, former, isShared, maker } = this.#kept
    // A node that has always been alone joins another cluster only if it dialled that cluster, or has no objects. Otherwise a wrong address
    // configured on some other node would be enough to merge this node's objects into that cluster.
    const isJoining = id === undefined || direction === 'outbound' || isEmpty()
    // A node that was upgraded from the first release has no id, and follows a node that it knew before.
    const isFollowing = id === NO_ID && known.has(remotePeer.toString())
    return {
      ...(id === undefined ? {} : { id }),
      former,
      isFree: isShared ? isFollowing : isJoining,
      ...(name === undefined ? {} : { name }),
      placement,
      ...(quorum === undefined ? {} : { quorum }),
      ...(id === undefined ? { founder: this.#founder } : {}),
      ...(maker === undefined ? {} : { maker }),
      ...(this.#keys.length === 0 ? {} : { secret: secretOptional === true ? 'optional' : 'required' }),
      nonce: randomBytes(16).toString('hex')
    }
  }

  /** Resolves to whether the peer knows a secret that this node knows, too. */
  async #exchangeProofs(talk: Exchange, meeting: Meeting, side: 0 | 1): Promise<boolean> {
    if (side === 0) talk.say(prove(this.#keys, meeting, 0))
    const other = side === 0 ? 1 : 0
    const isKnown = isProven(this.#keys, meeting, other, await talk.hear(readProofs))
    if (side === 1) talk.say(isKnown ? prove(this.#keys, meeting, 1) : [])
    return isKnown
  }

  #meetFirstRelease(connection: Connection, isHalley: boolean): void {
    const acquaintance = this.#acquaintance(connection)
    if (acquaintance.verdict !== undefined) return
    acquaintance.isOld = isHalley
    const own = this.#greeting(connection)
    if (own.secret !== 'required') acquaintance.decide(true)
    else if (isHalley) this.#refuse(connection, 0, 'secret', own, undefined)
    else this.#dismiss(connection, 0)
  }

  #refuse(
    connection: Connection,
    side: 0 | 1,
    clash: Clash,
    own: Greeting,
    other: Greeting | undefined
  ): void {
    const told = this.#tell(connection, clash, own, other)
    // A refusal counts as the verdict of this node's cluster only if it comes from a trusted peer that this node dialled. Dialling alone is
    // not enough: a stranger can get itself dialled through the overlay.
    const isOurs = own.isFree || (other !== undefined && areRelated(own, other))
    const isBelieved = connection.direction === 'outbound' && this.#isTrusted(told.peer)
    if (isOurs && isBelieved && !this.#hasCompany) this.#refusal = told
    this.#dismiss(connection, side)
    this.#checkFit()
  }

  /** Closes the connection. The side that started the handshake closes first, once it has received everything. */
  #dismiss(connection: Connection, side: 0 | 1): void {
    this.#acquaintance(connection).decide(false)
    const close = (): void =>
      void connection.close().catch((error: Error) => hangUp(connection, error.message))
    if (side === 0) close()
    else setTimeout(close, LAST_WORDS_MS).unref()
  }

  // ── the id ──

  /** Records that this node and a peer are both waiting for a cluster id. */
  #wait(founder: NodeId = this.#self): void {
    this.#calmSince = steadyMs()
    if (founder >= this.#founder) return
    this.#founder = founder
    this.#meetAgain((peer) => peer.verdict === undefined && peer.greeting?.founder !== founder)
  }

  #found(): void {
    clearInterval(this.#founding)
    if (this.#kept.id !== undefined || this.#stopped) return
    // Nodes of the first release have no id that this node could adopt.
    const isOld = this.#connections().some((one) => one[1].isOld)
    this.#keep({
      ...this.#kept,
      ...(isOld ? { id: NO_ID } : { id: randomBytes(8).toString('hex'), maker: this.#self })
    })
  }

  /**
   * Adopts the id of a node of this cluster if it is newer. That peer may itself be adopting a third node's id right now, so an id counts
   * as shared only once the peer reports having it.
   */
  #agreeOnId(connection: Connection, other: Greeting): void {
    const own = this.#greeting(connection)
    if (!areRelated(own, other)) return
    if (isBehind(own, other)) this.#takeOver(other, this.#acquaintance(connection))
    else {
      const learned = this.#kept.maker === undefined && own.id === other.id ? this.#makerIn(other) : {}
      if (!this.#kept.isShared || 'maker' in learned)
        this.#keep({ ...this.#kept, ...learned, isShared: true })
    }
  }

  /** The maker may found the groups of ordered objects. A node that has forgotten being it may also have forgotten doing so. */
  #makerIn({ maker }: Greeting): Pick<Kept, 'maker'> {
    return maker === undefined || maker === this.#self ? {} : { maker }
  }

  /** Adopts a peer's cluster id, and repeats the handshake to announce that. */
  #takeOver(other: Greeting, from: Acquaintance): void {
    const id = other.id as string
    clearInterval(this.#founding)
    const { id: before, former } = this.#kept
    const earlier = before === undefined ? former : [before, ...former]
    const others = earlier.filter((one) => one !== id && one !== NO_ID)
    this.#keep({ id, former: others.slice(0, FORMER_AT_MOST), isShared: true, ...this.#makerIn(other) })
    this.#meetAgain((peer) => peer === from)
  }

  /** Persists a change, and repeats the handshake with peers whose verdict may now differ. */
  #keep(kept: Kept): void {
    const isNewId = kept.id !== this.#kept.id
    this.#kept = kept
    this.#options.keep(kept)
    this.#meetAgain(
      ({ verdict, greeting }) => verdict === undefined || (isNewId && verdict && greeting?.id !== kept.id)
    )
  }

  #meetAgain(isWanted: (peer: Acquaintance) => boolean): void {
    for (const [connection, peer] of this.#connections())
      if (peer.canMeet && isWanted(peer))
        this.#begin(connection).catch((error: Error) => hangUp(connection, error.message))
  }

  // ── reports to operators ──

  #tell(connection: Connection, clash: Clash, own: Greeting, other: Greeting | undefined): ClusterClash {
    const { remotePeer, remoteAddr, direction } = connection
    const peer = remotePeer.toString()
    // An inbound peer's port is ephemeral, so it is omitted. For a relayed peer, only the relay's address is known.
    const rest = direction === 'outbound' ? /\/p2p\/.*/ : /\/(tcp|p2p-circuit)\/.*/
    const at = remoteAddr.toString().replace(rest, '')
    const told = { peer, clash, ...explain(clash, own, other, `${peer} at ${at}`) }
    const name = `${peer} ${clash}`
    const now = steadyMs()
    for (const [old, last] of this.#clashes) if (now - last > TELL_AGAIN_MS) this.#clashes.delete(old)
    const isKnown = this.#clashes.has(name)
    if (isKnown || this.#clashes.size < CLASHES_AT_MOST) {
      this.#clashes.set(name, now)
      if (!isKnown && !this.#stopped) this.#events.onClash(told)
    }
    return told
  }

  /**
   * A node should not coordinate writes that others would not see: if the cluster has refused it, or if most of its peers have another
   * quorum.
   */
  #checkFit(): void {
    const misfit = this.#refusal?.reason ?? this.#rareQuorum()
    if (misfit === this.#misfit || this.#stopped) return
    this.#misfit = misfit
    this.#events.onMisfit(misfit)
  }

  #rareQuorum(): string | undefined {
    const { quorum: own } = this.#options
    if (own === undefined) return undefined
    const nodes = new Set([this.#self])
    const votes = new Map<NodeId, Vote>()
    for (const [{ remotePeer }, { verdict, takesPart, greeting, knowsSecret }] of this.#connections()) {
      if (verdict !== true || !takesPart) continue
      const node = remotePeer.toString()
      nodes.add(node)
      if (greeting?.quorum !== undefined)
        votes.set(node, { node, quorum: greeting.quorum, isTrusted: knowsSecret || this.#isTrusted(node) })
    }
    const usual = outvotedBy({ node: this.#self, quorum: own }, [...votes.values()], nodes.size)
    if (usual === undefined) return undefined
    return `its quorum is ${showQuorum(own)}, and that of most nodes ${showQuorum(usual)}`
  }

  #isTrusted(peer: NodeId): boolean {
    return this.#options.known.has(peer) || [...this.#named.values()].includes(peer)
  }

  // ── connections ──

  #connections(): [Connection, Acquaintance][] {
    const open = this.#host.getConnections().filter(({ status }) => status === 'open')
    return open.map((connection) => [connection, this.#acquaintance(connection)])
  }

  #acquaintance(connection: Connection): Acquaintance {
    const known = this.#acquaintances.get(connection)
    if (known !== undefined) return known
    const { promise, resolve } = Promise.withResolvers<void>()
    const acquaintance: Acquaintance = {
      decided: promise,
      decide: (isAdmitted) => {
        acquaintance.verdict = isAdmitted
        resolve()
      },
      speaksHalley: Promise.withResolvers(),
      knowsSecret: false,
      canMeet: false,
      isOld: false,
      takesPart: false
    }
    this.#acquaintances.set(connection, acquaintance)
    connection.addEventListener('close', () => {
      resolve()
      acquaintance.speaksHalley.resolve(false)
      this.#checkFit()
    })
    return acquaintance
  }
}
