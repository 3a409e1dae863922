// Routes the queries of this node's clients to the leaders of their groups, and retries each until it is answered or times out.
// Every request has an id, so sending it twice is harmless (objects/receipts.ts).
//
//   no leader known ──find──► the group's preference list, its last known members, the founder
//         ▲                      │ the leader answers: ask it
//         │                      │ only a follower answers, and hears the leader: ask through that follower
//         └── `elsewhere`, a broken connection, silence ◄──┘
//
// A node that knows nothing of a group says just that. Only a leader can say that an object does not exist.
import { type Failure, type Millis, mayTakeEffect, type NodeId } from '@halley/model'
import type { Founding } from '../disk/layout.ts'
import type { Placement } from '../groups/steward.ts'
import type { NoteOf, Query, Result, Send } from '../notes.ts'
import { POLL_MS } from '../objects/service.ts'
import type { OrderOptions } from '../options.ts'
import { allVoters, nodeOf } from '../raft/members.ts'

export interface RouterInit {
  readonly self: NodeId
  /** Where the ids of queries begin. It differs from start to start. */
  readonly boot: number
  readonly options: OrderOptions
  readonly placement: Placement
  readonly founding: () => Founding | undefined
  /** The node that may found the groups, if that is known. */
  readonly founder: () => NodeId | undefined
  /** Whether this node has never been in a cluster with others. */
  readonly isAlone: () => boolean
  readonly now: () => Millis
  readonly send: Send
}

export type Outcome = Exclude<Result, { readonly kind: 'elsewhere' }> | Failure

/** A query that waits for its answer. */
interface Pending {
  readonly query: Query
  /** The group, given their number. */
  readonly groupOf: (groups: number) => number
  readonly since: Millis
  readonly done: (outcome: Outcome) => void
  route: Route
  /** Each sending has an id of its own. */
  readonly ids: number[]
  /** Sendings that may have been carried out. */
  inDoubt: number
  /** The node that the query was last sent to, unless it has refused the query. */
  sentTo: NodeId | undefined
  sentAt: Millis
}

/** What this node knows about one group. */
interface Route {
  readonly group: number
  readonly pending: Set<Pending>
  era: number
  /** Of the latest leader that was heard of. */
  term: number
  members: readonly NodeId[]
  /** Where queries go: the leader, or a follower that passes them on. */
  via: NodeId | undefined
  isDirect: boolean
  heardAt: Millis
  /** A follower that hears the leader, and since when one does while the leader does not answer here. */
  relay: { readonly node: NodeId; readonly since: Millis; readonly at: Millis } | undefined
  findAt: Millis
  findMs: number
  /** When a node last said that the group is still forming. */
  formingAt: Millis
}

/** After this silence the leader is looked for again. */
const SILENCE_MS = 400
const FIND_MS = { first: 20, longest: 250 }
/** How long the leader has to answer itself before a follower is asked to pass queries on. */
const DETOUR_MS = 300
/** A query that a live leader has not answered is sent again after this time, which doubles. */
const RESEND_MS = 1_000
/** How often queries are checked while only watches wait. */
const IDLE_MS = 500

export class Router {
  readonly #init: RouterInit
  readonly #routes = new Map<number, Route>()
  readonly #byId = new Map<number, Pending>()
  #nextId: number
  #checkAt: Millis = Number.POSITIVE_INFINITY

  constructor(init: RouterInit) {
    this.#init = init
    this.#nextId = init.boot
  }

  get deadline(): Millis {
    return this.#checkAt
  }

  /** Returns a function that cancels the query. `done` is not called then. */
  ask(query: Query, groupOf: Pending['groupOf'], done: Pending['done']): () => void {
    const { founding, now } = this.#init
    // Until the founding is known, all queries wait at the first group.
    const route = this.#route(groupOf(founding()?.groups ?? 1))
    const pending: Pending = {
      query,
      groupOf,
      since: now(),
      done,
      route,
      ids: [],
      inDoubt: 0,
      sentTo: undefined,
      sentAt: 0
    }
    route.pending.add(pending)
    this.#send(pending)
    this.#checkBy(
      route.via === undefined ? route.findAt : now() + (query.kind === 'watch' ? IDLE_MS : SILENCE_MS)
    )
    return () => this.#remove(pending)
  }

  /** The founding is known now. */
  founded({ groups }: Founding): void {
    const { pending: waiting } = this.#route(0)
    for (const pending of [...waiting]) {
      waiting.delete(pending)
      pending.route = this.#route(pending.groupOf(groups))
      pending.route.pending.add(pending)
      pending.route.findAt = 0
      this.#checkBy(0)
    }
  }

  /** Asks all nodes that may know the group. `asked` is told each of them. */
  find(
    group: number,
    { founds, stray }: Pick<NoteOf<'find'>, 'founds' | 'stray'>,
    asked?: (nodes: NodeId[]) => void
  ): void {
    const { self, placement, founding, founder, send } = this.#init
    const route = this.#route(group)
    const known = [
      self,
      ...route.members,
      ...(founding() === undefined || route.term === 0 ? [founder() ?? self] : [])
    ]
    const ask = (candidates: readonly NodeId[]): NodeId[] => {
      const nodes = [...new Set(candidates)].filter((node) => !placement.isOutdated(node))
      for (const node of nodes) send(node, { type: 'find', group, era: route.era, founds, stray })
      return nodes
    }
    // A lookup may take seconds if a node has just failed.
    const first = ask(known)
    placement.list(group, (list) => {
      const rest = ask(list.filter((node) => !known.includes(node)))
      asked?.([...first, ...rest])
    })
  }

  eraOf(group: number): number {
    return this.#route(group).era
  }

  found(from: NodeId, { group, era, standing }: NoteOf<'found'>): void {
    const route = this.#route(group)
    if (standing === undefined || !this.#enter(route, era)) return
    const { term, members, leader, leading } = standing
    const now = this.#init.now()
    if (members.isForming) route.formingAt = now
    if (term < route.term) return
    const voters = allVoters(members).map(nodeOf)
    if (voters.length > 0) route.members = leader === undefined ? voters : [...new Set([leader, ...voters])]
    if (leading?.isServing) return this.led(group, era, term, from)
    if (leader === undefined || leader === from) {
      if (from === route.via) this.#lose(route)
      if (leader === from) route.relay = undefined
    } else if (from === route.via && !route.isDirect) route.heardAt = now
    else {
      const isFresh = route.relay !== undefined && now - route.relay.at < 2 * SILENCE_MS
      route.relay = { node: from, since: isFresh ? (route.relay?.since as Millis) : now, at: now }
      if (from === route.via) this.#lose(route)
    }
  }

  /** This node has heard from the leader itself. */
  led(group: number, era: number, term: number, leader: NodeId): void {
    const route = this.#route(group)
    if (!this.#enter(route, era) || term < route.term) return
    const isNewTerm = term > route.term
    route.term = term
    route.relay = undefined
    route.isDirect = true
    this.#use(route, leader, isNewTerm)
  }

  answered(from: NodeId, { id, result }: NoteOf<'answer'>): void {
    const pending = this.#byId.get(id)
    if (pending === undefined) return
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
    }
    const mayAct = query.kind === 'request' && mayTakeEffect(query.request)
    // Without a receipt, this answer says nothing about another attempt, which could still take effect.
    if (mayAct && result.kind === 'response' && !result.isRecorded && pending.inDoubt > 1) {
      if (!isLatest || !result.response.ok) return void pending.inDoubt--
    }
    this.#end(pending, result)
  }

  /** The connection to a node broke. */
  lost(node: NodeId): void {
    for (const route of this.#routes.values()) if (route.via === node) this.#lose(route)
  }

  tick(): void {
    if (this.#init.now() < this.#checkAt) return
    this.#checkAt = Number.POSITIVE_INFINITY
    for (const route of this.#routes.values()) if (route.pending.size > 0) this.#check(route)
  }

  #check(route: Route): void {
    const now = this.#init.now()
    let oldest = Number.POSITIVE_INFINITY
    for (const pending of [...route.pending]) {
      const { query, since, sentTo, sentAt, ids } = pending
      const isWatch = query.kind === 'watch'
      if (now - since >= this.#timeoutMs(isWatch)) this.#end(pending, this.#failure(pending))
      else if (sentTo === undefined) this.#send(pending)
      else if (!isWatch && route.heardAt > sentAt && now - sentAt >= RESEND_MS * 2 ** (ids.length - 1))
        this.#send(pending)
      if (route.pending.has(pending) && !isWatch) oldest = Math.min(oldest, pending.sentAt)
    }
    if (route.pending.size === 0) return
    const hasRequests = Number.isFinite(oldest)
    const silence = now - (hasRequests ? Math.max(oldest, route.heardAt) : route.heardAt + 2 * IDLE_MS)
    if (route.via !== undefined && silence < SILENCE_MS)
      return this.#checkBy(now + (hasRequests ? FIND_MS.longest : IDLE_MS))
    const { relay } = route
    if (relay !== undefined && now - relay.at < 2 * SILENCE_MS && relay.at - relay.since >= DETOUR_MS) {
      route.isDirect = false
      route.relay = undefined
      this.#use(route, relay.node, false)
    }
    if (now >= route.findAt) {
      route.findAt = now + route.findMs
      route.findMs = Math.min(2 * route.findMs, FIND_MS.longest)
      this.find(route.group, { founds: true })
    }
    this.#checkBy(route.findAt)
  }

  #timeoutMs(isWatch: boolean): Millis {
    const { options, founding, founder } = this.#init
    // Nobody can found the groups, so there is only the chance that some node knows of them.
    if (founding() === undefined && founder() === undefined) return Math.min(options.requestTimeoutMs, 2_000)
    return isWatch ? POLL_MS + 3_000 : options.requestTimeoutMs
  }

  #use(route: Route, via: NodeId, isNewTerm: boolean): void {
    route.via = via
    route.heardAt = this.#init.now()
    for (const pending of route.pending) if (isNewTerm || pending.sentTo !== via) this.#send(pending)
  }

  #lose(route: Route): void {
    route.via = undefined
    for (const pending of route.pending) pending.sentTo = undefined
    if (route.pending.size > 0) this.#checkBy(route.findAt)
  }

  /** Returns false for an era that is over. */
  #enter(route: Route, era: number): boolean {
    if (era > route.era) {
      route.era = era
      route.term = 0
      this.#lose(route)
    }
    return era === route.era
  }

  #send(pending: Pending): void {
    const { self, now, send } = this.#init
    const { group, era, via } = pending.route
    if (via === undefined) return
    const id = this.#nextId++
    send(via, { type: 'ask', group, era, origin: self, id, query: this.#withElapsedTime(pending) })
    pending.ids.push(id)
    pending.inDoubt++
    pending.sentTo = via
    pending.sentAt = now()
    this.#byId.set(id, pending)
  }

  /** A request that may have been carried out before says so, as a client's retry does. */
  #withElapsedTime({ query, inDoubt, since }: Pending): Query {
    if (query.kind !== 'request' || inDoubt === 0 || query.caller.attempt === undefined) return query
    const { attempt } = query.caller
    const elapsedMs = Math.min(
      Number.MAX_SAFE_INTEGER,
      (attempt.elapsedMs ?? 0) + Math.max(1, Math.ceil(this.#init.now() - since))
    )
    return { ...query, caller: { ...query.caller, attempt: { ...attempt, elapsedMs } } }
  }

  #failure({ route, inDoubt, since }: Pending): Failure {
    const { founding, founder, isAlone, now } = this.#init
    if (founding() === undefined) return isAlone() && founder() === undefined ? ALONE : unfounded(founder())
    const members =
      route.members.length === 0
        ? 'none of its members answers'
        : `its members are ${route.members.join(', ')}`
    const why =
      now() - route.formingAt < 2 * SILENCE_MS
        ? 'is new, and has not found a second node that runs this version'
        : `has no leader with a majority that this node can reach; ${members}`
    const outcome =
      inDoubt > 0 ? 'The request may still take effect; a retry with the same id is safe' : 'Nothing was done'
    const details = {
      group: route.group,
      allowed: Math.round(now() - since),
      ...(inDoubt > 0 ? { outcome: 'unknown' } : {})
    }
    return {
      code: 'NO_MAJORITY',
      message: `group ${route.group} of the ordered objects ${why}. ${outcome}`,
      details
    }
  }

  #end(pending: Pending, outcome: Outcome): void {
    this.#remove(pending)
    pending.done(outcome)
  }

  #remove(pending: Pending): void {
    pending.route.pending.delete(pending)
    for (const id of pending.ids) this.#byId.delete(id)
  }

  #checkBy(at: Millis): void {
    this.#checkAt = Math.min(this.#checkAt, Math.max(at, this.#init.now()))
  }

  #route(group: number): Route {
    let route = this.#routes.get(group)
    if (route === undefined) {
      const never = Number.NEGATIVE_INFINITY
      route = {
        group,
        pending: new Set(),
        era: 0,
        term: 0,
        members: [],
        via: undefined,
        isDirect: true,
        heardAt: never,
        relay: undefined,
        findAt: 0,
        findMs: FIND_MS.first,
        formingAt: never
      }
      this.#routes.set(group, route)
    }
    return route
  }
}

const ALONE: Failure = {
  code: 'FOUNDER_UNREACHABLE',
  message:
    'this node has not met another one yet, so it does not set up ordered objects. A node on its own is started with --n 1 --r 1 --w 1, and without --bootstrap'
}

function unfounded(founder: NodeId | undefined): Failure {
  const who =
    founder === undefined
      ? 'no node is known that may set them up'
      : `${founder}, which may set them up, has not done so`
  const message = `this cluster has no ordered objects yet, as far as this node can see, and ${who}. If all nodes are up and run this version, run "halley recover" once, at any one of them`
  return { code: 'FOUNDER_UNREACHABLE', message }
}
