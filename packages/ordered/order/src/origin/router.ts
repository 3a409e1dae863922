// Routes the queries of this node's clients to the leaders of their groups, and retries each until
// it is answered or times out. A request has an id, so sending it twice is harmless
// (objects/receipts.ts). Only an emit (`isEmit`) has none, and is not repeated once it may have
// run.
//
//   no leader known ──find──► the group's preference list, its last known members, the maker
//         ▲                      │ the leader answers: ask it
//         │                      │ only a follower answers, and hears the leader: ask through it
//         └── `elsewhere`, a broken connection, silence ◄──┘
//
// A node that knows nothing of a group says just that. Only a leader can say that an object does
// not exist. The maker (`creator`) is the node that generated the cluster's id
// (groups/creation.ts). The group set is the record that the groups were created, and says how many
// there are. A query is a client's request, or any other question for a leader (../questions.ts).

import { type Millis, TransitMap } from '@halley/basics'
import {
  type Failure,
  type Key,
  mayTakeEffect,
  type NodeId,
  OUTCOME_UNKNOWN,
  withUnknownOutcome
} from '@halley/model'
import { backoffMs } from '@halley/model/retries'
import type { GroupSet } from '../disk/layout.ts'
import type { GroupMessageOf, GroupStatus, Send } from '../group-messages.ts'
import type { CreationFacts } from '../groups/creation.ts'
import { groupOf } from '../groups/group-of.ts'
import { declarationOf, POLL_MS, type Query, type Result } from '../questions.ts'
import {
  allVoters,
  isMajority,
  isVoter,
  type MemberId,
  type Members,
  NO_MEMBERS,
  nodeOf
} from '../raft/members.ts'
import { LISTEN_MS } from '../rooms/messages.ts'
import type { NodeParts } from '../shared-parts.ts'

export interface RouterInit extends NodeParts {
  readonly groupSet: () => GroupSet | undefined
  readonly creationFacts: () => CreationFacts
  /** The nodes that have not agreed to the creation of the groups. */
  readonly missing: () => readonly NodeId[]
  readonly send: Send
}

export type Outcome = Exclude<Result, { readonly kind: 'elsewhere' }> | Failure

/** A query that waits for its answer. */
export interface Pending {
  readonly number: number
  readonly query: Query
  /** The key of an object in the group, or the group's number. */
  readonly where: Key | number
  readonly since: Millis
  readonly done: (outcome: Outcome) => void
  route: Route
  /**
   * The ids under which the query was sent. Each time that it is sent (a "sending") has its own.
   */
  ids: readonly number[]
  /** How many sendings may have been carried out: all, except those whose answer rules that out. */
  inDoubt: number
  /** The last failure that did not end the query, because another sending may still take effect. */
  refusal?: Failure
  /**
   * Set if the query timed out just after this node was paused. The query then waits a little
   * longer, so that the node can learn the state of the group.
   */
  extendedAt?: Millis
  /** The node that the query was last sent to, unless it has refused the query. */
  sentTo: NodeId | undefined
  sentAt: Millis
}

/** What this node knows about one group. */
interface Route {
  readonly group: number
  readonly pending: TransitMap<number, Pending>
  epoch: number
  /** The term of the latest leader that was heard of. */
  term: number
  /** The nodes of the last known voters, the leader first. */
  members: readonly NodeId[]
  /** The voters of that term, and when each last answered. */
  voters: Members
  readonly answeredAt: Map<MemberId, Millis>
  /** When each member's node last answered. Unlike `answeredAt`, this is kept after a silence. */
  readonly seenAt: Map<NodeId, Millis>
  /** When the group last showed that it has a majority. */
  majorityAt: Millis
  /**
   * Where queries go: the leader (`isDirect`), or a follower that passes them on. `heardAt` is when
   * that node last answered.
   */
  via: NodeId | undefined
  isDirect: boolean
  heardAt: Millis
  /** When the connection to `via` was last reported as congested (`delayed`). */
  delayedAt: Millis
  /**
   * A follower that could pass queries on, because it hears the leader while this node does not.
   * `since`, `at`: the first and last such report.
   */
  relay: { readonly node: NodeId; readonly since: Millis; readonly at: Millis } | undefined
  /** When the leader is next looked for, and the pause after that, which doubles each time. */
  findAt: Millis
  findMs: number
  /** When a node last said that the group is still forming. */
  formingAt: Millis
}

/** After this silence the leader is looked for again. */
const SILENCE_MS = 400
/** A node's report about the group counts as current for this long. */
const FRESH_MS = 2 * SILENCE_MS
const FIND_MS = { first: 20, longest: 250 }
/** How long the leader has to answer itself before a follower is asked to pass queries on. */
const DETOUR_MS = 300
/** A query that a live leader has not answered is sent again after this time, which doubles. */
const RESEND_MS = 1_000
/** How long a connection counts as congested after a report. That spans a TCP retransmission. */
const DELAYED_MS = 1_250
/** How often queries are checked while only watches wait. */
const IDLE_MS = 500

export class Router {
  readonly #init: RouterInit
  readonly #routes = new Map<number, Route>()
  readonly #byId = new TransitMap<number, { readonly pending: Pending; readonly to: NodeId }>()
  #nextId: number
  #asked = 0
  #checkAt: Millis = Number.POSITIVE_INFINITY
  /** When this node last continued after a pause, in which it could hear nobody. */
  #resumedAt: Millis = Number.NEGATIVE_INFINITY
  /** When this node's disk last refused a write, unless it has taken one since. */
  #unwrittenAt: Millis = Number.NEGATIVE_INFINITY

  constructor(init: RouterInit) {
    this.#init = init
    this.#nextId = init.boot
  }

  get deadline(): Millis {
    return this.#checkAt
  }

  /** Returns a function that cancels the query. `done` is not called then. */
  ask(query: Query, where: Pending['where'], done: Pending['done']): () => void {
    const { groupSet, now } = this.#init
    // Until the group set is known, all queries wait at the first group.
    const route = this.#route(groupAt(where, groupSet()?.groups ?? 1))
    const pending: Pending = {
      // The numbers wrap around, so that they stay small integers.
      number: this.#asked++ % 2 ** 30,
      query,
      where,
      since: now(),
      done,
      route,
      ids: [],
      inDoubt: 0,
      sentTo: undefined,
      sentAt: 0
    }
    route.pending.set(pending.number, pending)
    this.#send(pending)
    this.#checkBy(
      route.via === undefined ? route.findAt : now() + (isLongPoll(query) ? IDLE_MS : SILENCE_MS)
    )
    return () => this.#cancel(pending)
  }

  /** The group set is known now. */
  created({ groups }: GroupSet): void {
    const { pending: waiting } = this.#route(0)
    for (const pending of [...waiting.values()]) {
      waiting.delete(pending.number)
      pending.route = this.#route(groupAt(pending.where, groups))
      pending.route.pending.set(pending.number, pending)
      pending.route.findAt = 0
      this.#checkBy(0)
    }
  }

  /**
   * The node has abandoned its group set. All queries fail, because they may refer to those groups:
   * a watch, for example, names one of their revisions.
   */
  abandoned(): void {
    const waiting = [...this.#routes.values()].flatMap(({ pending }) => [...pending.values()])
    this.#routes.clear()
    for (const pending of waiting)
      if (pending.route.pending.has(pending.number))
        this.#end(pending, pending.inDoubt > 0 ? withUnknownOutcome(ABANDONED) : ABANDONED)
  }

  /**
   * Sends `find` to all nodes that may know the group. `asked` is called with these nodes once the
   * preference list has been looked up.
   * - `creates`: a client waits, so the groups should be created if there are none.
   * - `stray`: this node's member of the group, if it hears no leader.
   */
  find(
    group: number,
    { creates, stray }: Pick<GroupMessageOf<'find'>, 'creates' | 'stray'>,
    asked?: (nodes: NodeId[]) => void
  ): void {
    const { self, placement, groupSet, creationFacts, send } = this.#init
    const route = this.#route(group)
    const known = [
      self,
      ...route.members,
      ...(groupSet() === undefined || route.term === 0 ? [creationFacts().creator ?? self] : [])
    ]
    const ask = (candidates: readonly NodeId[]): NodeId[] => {
      const nodes = [...new Set(candidates)]
      for (const node of nodes)
        send(node, { type: 'find', group, epoch: route.epoch, creates, stray })
      return nodes
    }
    // The known nodes are asked first, because a lookup may take seconds if a node has just failed.
    const first = ask(known)
    placement.list(group, (list) => {
      const rest = ask(list.filter((node) => !known.includes(node)))
      asked?.([...first, ...rest])
    })
  }

  /** The node that is thought to lead the group, if this one reaches it. */
  leaderOf(group: number): NodeId | undefined {
    return this.#routes.get(group)?.via
  }

  epochOf(group: number): number {
    return this.#route(group).epoch
  }

  /** Learns from a node's status who the members are, and where to send the group's queries. */
  found(from: NodeId, { group, epoch, status }: GroupMessageOf<'found'>): void {
    const route = this.#route(group)
    if (status === undefined || !this.#enter(route, epoch)) return
    const { term, members, leader, leading } = status
    const now = this.#init.now()
    if (members.isForming) route.formingAt = now
    this.#noteMajority(route, status)
    if (route.members.includes(from)) route.seenAt.set(from, now)
    if (term < route.term) return
    const voters = allVoters(members).map(nodeOf)
    if (voters.length > 0)
      route.members = leader === undefined ? voters : [...new Set([leader, ...voters])]
    if (leading?.isServing) return this.led(group, epoch, term, from)
    // The sender does not serve. Three cases: it knows no other leader, it is this node's relay
    // already, or it could become the relay.
    if (leader === undefined || leader === from) {
      if (from === route.via) this.#lose(route)
      if (leader === from) route.relay = undefined
    } else if (from === route.via && !route.isDirect) route.heardAt = now
    else {
      const isFresh = route.relay !== undefined && now - route.relay.at < FRESH_MS
      route.relay = { node: from, since: isFresh ? (route.relay?.since as Millis) : now, at: now }
      if (from === route.via) this.#lose(route)
    }
  }

  /**
   * Notes whether the group has a majority. It has one if the leader reports that, or if a majority
   * answers this node and so will elect a leader.
   */
  #noteMajority(route: Route, { member, term, members, leading }: GroupStatus): void {
    const now = this.#init.now()
    const { answeredAt } = route
    const voters = allVoters(members)
    if (term >= route.term && voters.length > 0 && member !== undefined) route.voters = members
    if (member !== undefined) answeredAt.set(member, now)
    for (const [one, at] of answeredAt)
      if (now - at > FRESH_MS || !isVoter(route.voters, one)) answeredAt.delete(one)
    const isReached = (voter: MemberId): boolean =>
      answeredAt.has(voter) ||
      ['current', 'behind'].includes(leading?.states[voters.indexOf(voter)] ?? '')
    if (!members.isForming && isMajority(route.voters, isReached)) route.majorityAt = now
  }

  /** This node has heard from the leader itself. */
  led(group: number, epoch: number, term: number, leader: NodeId): void {
    const route = this.#route(group)
    if (!this.#enter(route, epoch) || term < route.term) return
    const isNewTerm = term > route.term
    route.term = term
    route.relay = undefined
    route.isDirect = true
    this.#use(route, leader, isNewTerm)
  }

  answered(from: NodeId, { id, result }: GroupMessageOf<'answer'>): void {
    const sending = this.#byId.get(id)
    // Only the node that was asked may answer, since ids are easy to guess. This node itself
    // answers a query that cannot be sent.
    if (sending === undefined || (from !== sending.to && from !== this.#init.self)) return
    const { pending } = sending
    const { route, ids, query } = pending
    const isLatest = id === ids.at(-1)
    this.#byId.delete(id)
    if (result.kind === 'elsewhere') {
      if (!result.mayHaveRun) pending.inDoubt--
      if (isLatest) pending.sentTo = undefined
      if (isLatest && from === route.via) this.#lose(route)
      return this.#checkBy(route.findAt)
    }
    if (from === route.via) {
      route.heardAt = this.#init.now()
      route.findMs = FIND_MS.first
      // Only a refusal is answered without a majority.
      if (result.kind !== 'response' || result.response.ok) route.majorityAt = route.heardAt
    }
    const mayAct = query.kind === 'request' && mayTakeEffect(query.request)
    // Without a receipt, this answer says nothing about another sending, which could still take
    // effect. So a failure is only noted for the timeout, and a success ends the query only if it
    // answers the latest sending.
    if (mayAct && result.kind === 'response' && !result.isRecorded && pending.inDoubt > 1) {
      if (!result.response.ok) pending.refusal = result.response.failure
      if (!isLatest || !result.response.ok) return void pending.inDoubt--
    }
    this.#end(pending, result)
  }

  /** The connection to a node broke. */
  lost(node: NodeId): void {
    for (const route of this.#routes.values()) if (route.via === node) this.#lose(route)
  }

  /**
   * Messages to or from a node are queued behind other traffic. That does not count as silence, and
   * sending its queries again would only add to the congestion.
   */
  delayed(node: NodeId, now: Millis): void {
    for (const route of this.#routes.values()) if (route.via === node) route.delayedAt = now
  }

  /** This node's disk has refused a write. */
  unwritten(): void {
    this.#unwrittenAt = this.#init.now()
  }

  /** The disk works again. */
  written(): void {
    this.#unwrittenAt = Number.NEGATIVE_INFINITY
  }

  tick(): void {
    const lateMs = this.#init.now() - this.#checkAt
    if (lateMs < 0) return
    // A tick that is this late shows that the node was paused.
    if (lateMs > this.#init.options.electionMs) this.#resumedAt = this.#init.now()
    this.#checkAt = Number.POSITIVE_INFINITY
    for (const route of this.#routes.values()) if (route.pending.size > 0) this.#check(route)
  }

  /**
   * Times out or resends the group's queries. If the leader is silent, looks for it again, and
   * switches to a follower that can reach it.
   */
  #check(route: Route): void {
    const now = this.#init.now()
    const isDelayed = now - route.delayedAt < DELAYED_MS
    let oldest = Number.POSITIVE_INFINITY
    for (const pending of [...route.pending.values()]) {
      const { query, since, sentTo, sentAt, ids } = pending
      const isWatch = isLongPoll(query)
      // The leader has been heard since the query was sent, so the query or its answer may be lost.
      const isOverdue =
        route.heardAt > sentAt && now - sentAt >= backoffMs(ids.length - 1, RESEND_MS)
      if (now - since >= this.#timeoutMs(query) && !this.#isExtended(pending))
        this.#end(pending, this.#failure(pending))
      else if (sentTo === undefined) this.#send(pending)
      else if (!isWatch && !isDelayed && isOverdue) this.#send(pending)
      if (route.pending.has(pending.number) && !isWatch) oldest = Math.min(oldest, pending.sentAt)
    }
    if (route.pending.size === 0) return
    const hasRequests = Number.isFinite(oldest)
    // The leader's silence counts from the oldest request at the earliest. Long polls are answered
    // rarely, so they allow a longer one.
    const silence =
      now - (hasRequests ? Math.max(oldest, route.heardAt) : route.heardAt + 2 * IDLE_MS)
    if (route.via !== undefined && (silence < SILENCE_MS || isDelayed))
      return this.#checkBy(now + (hasRequests ? FIND_MS.longest : IDLE_MS))
    const { relay } = route
    // A follower has kept hearing the leader while this node has not, so only the direct path is
    // broken.
    const needsDetour =
      relay !== undefined && now - relay.at < FRESH_MS && relay.at - relay.since >= DETOUR_MS
    if (needsDetour) {
      route.isDirect = false
      route.relay = undefined
      this.#use(route, relay.node, false)
    }
    if (now >= route.findAt) {
      this.#seekLeader(route)
      route.findAt = now + route.findMs
      route.findMs = Math.min(2 * route.findMs, FIND_MS.longest)
    }
    this.#checkBy(route.findAt)
  }

  /**
   * Looks for a silent leader. Every node with a query does that several times a second, which
   * would flood the group's whole preference list. So the first attempts ask only the known
   * members. Later attempts do too, as long as a majority of the members answers.
   */
  #seekLeader({ group, epoch, members, voters, answeredAt, findMs }: Route): void {
    const { now, send } = this.#init
    const hasAnswered = (voter: MemberId): boolean =>
      now() - (answeredAt.get(voter) ?? 0) < FRESH_MS
    const knowsWhomToAsk =
      members.length > 0 && (findMs < FIND_MS.longest || isMajority(voters, hasAnswered))
    if (!knowsWhomToAsk) return this.find(group, { creates: true })
    for (const node of members) send(node, { type: 'find', group, epoch, creates: true })
  }

  /**
   * Whether a query that has timed out gets more time, because this node was paused just before.
   */
  #isExtended(pending: Pending): boolean {
    const [now, { electionMs }] = [this.#init.now(), this.#init.options]
    if (now - this.#resumedAt < electionMs) pending.extendedAt ??= now
    return pending.extendedAt !== undefined && now - pending.extendedAt < electionMs
  }

  #timeoutMs(query: Query): Millis {
    const { kind } = query
    const { options } = this.#init
    // A node that is alone times out early: the query can only succeed if the node is about to meet
    // another.
    if (this.#isTooLonely) return Math.min(options.requestTimeoutMs, 2_000)
    // The queries of rooms time out early, because a room is stalled until a lost poll or
    // announcement is repeated.
    if (kind === 'listen' || kind === 'announce') return LISTEN_MS + 1_500
    return isLongPoll(query) ? POLL_MS + 3_000 : options.requestTimeoutMs
  }

  /**
   * Whether this node cannot create the groups because it has never had a peer, and is not meant to
   * be alone. It may be the first node of an existing cluster, back on an empty disk, and would
   * then say that none of that cluster's objects exist.
   */
  get #isTooLonely(): boolean {
    const { self, options, groupSet, creationFacts } = this.#init
    const { creator, isAlone } = creationFacts()
    return groupSet() === undefined && isAlone && (creator !== self || options.quorum.n > 1)
  }

  /** Routes the group through this node, and sends it the queries that it does not have yet. */
  #use(route: Route, via: NodeId, isNewTerm: boolean): void {
    route.via = via
    route.heardAt = this.#init.now()
    for (const pending of [...route.pending.values()])
      if (route.pending.has(pending.number) && (isNewTerm || pending.sentTo !== via))
        this.#send(pending)
  }

  /** Forgets where the group's queries go, so that the leader is looked for again. */
  #lose(route: Route): void {
    route.via = undefined
    for (const pending of route.pending.values()) pending.sentTo = undefined
    if (route.pending.size > 0) this.#checkBy(route.findAt)
  }

  /** Moves the route on to a later epoch. Returns false if `epoch` is an earlier one. */
  #enter(route: Route, epoch: number): boolean {
    if (epoch > route.epoch) {
      route.epoch = epoch
      route.term = 0
      this.#lose(route)
    }
    return epoch === route.epoch
  }

  #send(pending: Pending): void {
    const { self, now, send } = this.#init
    const { group, epoch, via } = pending.route
    if (via === undefined) return
    if (pending.inDoubt > 0 && isEmit(pending.query)) return this.#end(pending, OUTCOME_UNKNOWN)
    const id = this.#nextId++
    send(via, {
      type: 'ask',
      group,
      epoch,
      origin: self,
      id,
      query: this.#withElapsedTime(pending)
    })
    pending.ids = pending.ids.length === 0 ? [id] : [...pending.ids, id]
    pending.inDoubt++
    pending.sentTo = via
    pending.sentAt = now()
    this.#byId.set(id, { pending, to: via })
  }

  /**
   * The query to send. A request that may have run before gets `elapsedMs`, like a client's retry.
   */
  #withElapsedTime({ query, inDoubt, since }: Pending): Query {
    if (query.kind !== 'request' || inDoubt === 0 || query.caller.attempt === undefined)
      return query
    const { attempt } = query.caller
    const elapsedMs = Math.min(
      Number.MAX_SAFE_INTEGER,
      (attempt.elapsedMs ?? 0) + Math.max(1, Math.ceil(this.#init.now() - since))
    )
    return { ...query, caller: { ...query.caller, attempt: { ...attempt, elapsedMs } } }
  }

  /**
   * Whether this node's disk is why the query timed out: the group has no leader although most of
   * its members run, and this node's member cannot store its vote.
   */
  #isDiskAtFault({ route: { via, members, seenAt }, since }: Pending): boolean {
    const { self, options, groupSet, creationFacts } = this.#init
    if (this.#unwrittenAt < since || via !== undefined || this.#isTooLonely) return false
    if (groupSet() === undefined || creationFacts().isAlone) return true
    // A member whose disk refuses writes answers only now and then. So a member counts as running
    // if it has answered at all once the query was an election timeout old.
    const runs = (node: NodeId): boolean =>
      node === self || (seenAt.get(node) ?? since) >= since + options.electionMs
    return members.includes(self) && 2 * members.filter(runs).length > members.length
  }

  /** The failure for a query that has timed out, with the most likely cause. */
  #failure(pending: Pending): Failure {
    const { query, route, inDoubt, refusal, since, extendedAt = Number.POSITIVE_INFINITY } = pending
    const { groupSet, missing, options, now } = this.#init
    // Only clients' requests get this failure. An export would take STORAGE_FAILED to mean that one
    // object is damaged, and continue without it.
    if (query.kind === 'request' && this.#isDiskAtFault(pending))
      return withOutcome(UNWRITABLE, inDoubt > 0)
    if (groupSet() === undefined) return this.#isTooLonely ? ALONE : unfounded(missing())
    // A leader takes an election timeout to notice that a member is gone, so earlier signs of a
    // majority prove nothing.
    const hasMajority =
      route.majorityAt >= Math.max(since + options.electionMs, now() - 2 * options.electionMs)
    // If this node was paused again during the extension, it has heard nobody, and so cannot claim
    // that the group lacks a majority.
    const isUninformed = this.#resumedAt > extendedAt && route.via !== undefined
    if (hasMajority || isUninformed)
      return refusal === undefined
        ? late(route.group, Math.round(now() - since), inDoubt > 0 && !isRead(query))
        : withOutcome(refusal, inDoubt > 0)
    const members =
      route.members.length === 0
        ? 'none of its members answers'
        : `its members are ${route.members.join(', ')}`
    const isForming = now() - route.formingAt < FRESH_MS
    const why = isForming
      ? 'is new, and is still waiting for a second node that runs this version'
      : `has no leader with a majority that this node can reach; ${members}`
    const mayHaveRun = inDoubt > 0 && query.kind !== 'index'
    const outcome = mayHaveRun
      ? 'The request may still take effect; a retry with the same id is safe'
      : 'Nothing was done'
    return {
      code: isForming && inDoubt === 0 ? 'BUSY' : 'NO_MAJORITY',
      message: `group ${route.group} of the ordered objects ${why}. ${outcome}`,
      details: {
        group: route.group,
        allowed: Math.round(now() - since),
        ...(mayHaveRun && { outcome: 'unknown' })
      }
    }
  }

  #end(pending: Pending, outcome: Outcome): void {
    this.#cancel(pending)
    pending.done(outcome)
  }

  #cancel(pending: Pending): void {
    pending.route.pending.delete(pending.number)
    for (const id of pending.ids) this.#byId.delete(id)
  }

  #checkBy(at: Millis): void {
    this.#checkAt = Math.min(this.#checkAt, Math.max(at, this.#init.now()))
  }

  #route(group: number): Route {
    const never = Number.NEGATIVE_INFINITY
    return this.#routes.getOrInsertComputed(group, () => ({
      group,
      pending: new TransitMap(),
      epoch: 0,
      term: 0,
      members: [],
      voters: NO_MEMBERS,
      answeredAt: new Map(),
      seenAt: new Map(),
      majorityAt: never,
      via: undefined,
      isDirect: true,
      heardAt: never,
      delayedAt: never,
      relay: undefined,
      findAt: 0,
      findMs: FIND_MS.first,
      formingAt: never
    }))
  }
}

/** The failure to report for an outcome that is not the expected result. */
export function failureOf(outcome: Outcome): Failure {
  if ('code' in outcome) return outcome
  if (outcome.kind === 'response' && !outcome.response.ok) return outcome.response.failure
  return {
    code: 'TIMEOUT',
    message: `the leader gave the answer to another question (${outcome.kind})`
  }
}

const ALONE: Failure = {
  code: 'FOUNDER_UNREACHABLE',
  message:
    'this node has not met another one yet, so it does not set up ordered objects. A node on its own is started with --n 1 --r 1 --w 1, and without --bootstrap'
}

const ABANDONED: Failure = {
  code: 'FOUNDER_UNREACHABLE',
  message:
    'this node has just joined another cluster, which has groups of ordered objects of its own. Try again'
}

const UNWRITABLE: Failure = {
  code: 'STORAGE_FAILED',
  message:
    'the disk of this node refuses writes, and the object’s group cannot elect a leader without it. "halley health" shows the cause'
}

function unfounded(missing: readonly NodeId[]): Failure {
  const who = missing.length === 0 ? '' : `; ${missing.slice(0, 8).join(', ')} did not`
  const message = `this cluster has no ordered objects yet, as far as this node can see, and most of its nodes have to agree to set them up${who}. Start the others. If most nodes are gone for good, run "halley recover" once`
  return { code: 'FOUNDER_UNREACHABLE', message }
}

/**
 * The group has its majority, but has not answered in time. Clients retry both failures with the
 * same id.
 */
function late(group: number, allowed: number, isInDoubt: boolean): Failure {
  const what = `group ${group} of the ordered objects has its majority, but it or the object is too busy to answer in time`
  const details = { group, allowed }
  return isInDoubt
    ? {
        code: 'TIMEOUT',
        message: `${what}. The request may still take effect; a retry with the same id is safe`,
        details
      }
    : { code: 'BUSY', message: `${what}. Nothing was done`, details }
}

function withOutcome(failure: Failure, isInDoubt: boolean): Failure {
  return isInDoubt ? withUnknownOutcome(failure) : failure
}

function groupAt(where: Key | number, groups: number): number {
  return typeof where === 'number' ? where % groups : groupOf(where, groups)
}

function isLongPoll(query: Query): boolean {
  return (
    query.kind === 'watch' ||
    query.kind === 'listen' ||
    (query.kind === 'index' && query.question.op === 'watch')
  )
}

/** An emit, a room's call that writes nothing, leaves no receipt. So it is never sent twice. */
function isEmit(query: Query): boolean {
  return query.kind === 'request' && query.caller.connection?.event === 'emit'
}

function isRead(query: Query): boolean {
  return query.kind === 'request'
    ? !mayTakeEffect(query.request)
    : query.kind === 'watch' || declarationOf(query.kind).isExport === true
}
