// A request at its origin, the node that the client asked. It tries the ways that plan.ts chooses until one of them gives an answer.
//
//   locating ──► direct ───────────────────────────────────┐
//      │           │ declined                              │
//      │           ▼                                       ▼
//      └───────► asking ──► permitted ────────────────► answered
//                 ▲  │ └───────────────────────────────────▲
//                 └──┘ the coordinator is lost, silent or unable to serve: the next one is asked
//
// A coordinator that is late gets a ping. If it does not answer that either, the next one is asked long before the request times out.
// If the ping is late too, the other homes that may be slow get one, so that all slow homes are skipped together.
// In the state `permitted`, the origin waits for its coordinator, and asks no other unless that one declines (permission.ts,
// declining.ts).
//
// While the origin is joining the network, a request that finds too few replicas returns to `locating`, and waits there for more nodes.
//
// A coordinator that the origin has given up on may still make a write that needs no permission. A refusal by the next one then becomes a TIMEOUT, because a
// refusal tells the client that nothing was written. Any other failure then says that the outcome is unknown.
//
//   way      a kind of route: `direct` and `local` are served here; `checked`, `with-copy` and `forwarded` go to another coordinator
//   decline  a coordinator has failed for a reason of its own, and has done nothing, so the next one may serve the request
//   mark     what makes a failure a decline: the digest of the node's limits if it has reached one (ours is `limits`), and otherwise TROUBLE
//   doubt    a node has not run a retry, because an earlier attempt may have taken effect without its knowledge
import {
  type Caller,
  type Cancel,
  type CausalHistory,
  type ClientRequest,
  type ClientResponse,
  type Deadline,
  Deadlines,
  type Failure,
  type GetRequest,
  type GetResponse,
  HEDGE_DECLINED,
  LEVELS,
  type Millis,
  type NodeId,
  namesOwner,
  OUTCOME_UNKNOWN,
  OWNERS_UNSUPPORTED,
  type Quorum,
  TransitMap,
  withUnknownOutcome
} from '@halley/model'
import { effectOf } from '@halley/model/retries'
import type { PreferenceList, Replication, ReplicationOptions } from '@halley/replication'
import type { Parts } from '../parts.ts'
import { type Check, CheckedReads, isCurrent } from './checked-read.ts'
import { isLimit, isNodesOwn, OUT_OF_SERVICE, TROUBLE, unmarked } from './declining.ts'
import { declinedHint } from './key-hints.ts'
import { mayWriteUnasked } from './permission.ts'
import { type OriginView, type Progress, plan } from './plan.ts'
import { aged, BACKLOG_MS } from './receipts.ts'

export interface OriginInit
  extends Pick<Parts, 'self' | 'hints' | 'limits' | 'isEarlier' | 'now' | 'broken' | 'took'> {
  readonly options: ReplicationOptions & { readonly isVisitor?: boolean; readonly placement?: string }
  readonly replication: Pick<Replication, 'shared' | 'counts' | 'nodesOf' | 'expire'>
  /** The protocol level that the node has announced, if it has. */
  readonly levelOf: (node: NodeId) => number | undefined
  /** Whether this node has yet to meet nodes that may have the only copies of a key. Default: no. */
  readonly isJoining?: () => boolean
  /** The lowest quorum that other coordinators may use for this node's requests. Default: its own. */
  readonly demandedQuorum?: () => Quorum | undefined
  readonly hasParted?: OriginView['hasParted']
  /** This node is to serve the request itself. Answered by `answered`. */
  readonly serve: (id: number, request: ClientRequest, caller: Caller, via: 'direct' | 'local') => void
  readonly answer: (id: number, response: ClientResponse) => void
}

/** A request in flight. */
interface Route extends Progress {
  readonly id: number
  readonly startedAt: Millis
  /** When it fails with TIMEOUT. */
  readonly until: Millis
  state: 'locating' | 'direct' | 'asking' | 'permitted' | 'answered'
  /** The only node whose answer counts now. */
  asked: NodeId | undefined
  /** Present while a checked get waits for its two answers (checked-read.ts). */
  check: Check | undefined
  list: PreferenceList
  wasRelocated: boolean
  /** Whether this node was joining when it looked up `list`. */
  wasJoining: boolean
  triedDirect: boolean
  readonly tried: Set<NodeId>
  wasRedirected: boolean
  /** What the client is told if no further node serves it. */
  refusal: Failure | undefined
  /** The coordinators that have refused it. */
  refusers: readonly NodeId[]
  /** How many of them declined for a limit or for trouble (declining.ts), and the mark that the next coordinator is sent. */
  declines: number
  mark: string | undefined
  /** Those that have declined this retry, and have run none of its earlier attempts. Later coordinators need not doubt because of them (receipts.ts). */
  cleared: NonNullable<Caller['cleared']>
  /** A node that was asked earlier fell silent, or its disk failed after it may have sent copies. */
  mayHaveRun: boolean
  /** A node that declined has said that the request may take effect all the same. */
  isOutcomeUnknown: boolean
  /** How often permission was granted, and not given back. It is counted apart from `state`, for assertions. */
  grants: number
  readonly cancelTimeout: Cancel
  cancelPing: Cancel
}

type Due =
  | { readonly id: number; readonly what: 'timeout' | 'ping' | 'ping homes' | 'second home' }
  | { readonly id: number; readonly what: 'join'; readonly failure: Failure }
  | { readonly id: number; readonly what: 'forward'; readonly to: NodeId }

/** A coordinator gets a ping if it has not answered within this time. */
const PING_AFTER_MS = 250

/** How often a request that waits for this node's join checks its preference list. */
const JOIN_POLL_MS = 250

/** Failures of the direct way that might not recur at the coordinator. Nothing was written. */
const DIRECT_FAILURES: ReadonlySet<string> = new Set([...OUT_OF_SERVICE, HEDGE_DECLINED, 'READ_QUORUM_UNMET'])

/** Failures that do not promise the client that nothing was written. */
const INCONCLUSIVE: ReadonlySet<string> = new Set([
  ...OUT_OF_SERVICE,
  'TIMEOUT',
  'NO_REPLICA',
  'READ_QUORUM_UNMET',
  'WRITE_QUORUM_UNMET',
  'CONTEXT_AHEAD'
])

const ABANDONED: Failure = {
  code: 'TIMEOUT',
  message: 'the client has stopped waiting; a write may or may not have been made'
}

/** Whether a coordinator that the origin has given up on may still make the write. */
function isInDoubt({ mayHaveRun, request }: Route): boolean {
  return mayHaveRun && mayWriteUnasked(request)
}

/**
 * Whether a failure without a mark can count as a decline: it is the node's own, and has had no effect. Nodes of release 0.4.0 mark no failures. Only a first
 * attempt counts, because such a node may answer a retry from memory, with the failure of a handler that has called other nodes.
 */
function isHarmless({ caller: { attempt } }: Route, failure: Failure): boolean {
  const mayHaveWritten = ['TIMEOUT', 'WRITE_QUORUM_UNMET'].includes(failure.code)
  const isFirst = attempt === undefined || attempt.elapsedMs === 0
  return isFirst && !mayHaveWritten && failure.details?.outcome === undefined && isNodesOwn(failure)
}

/** Whether the failure says that its node did not run a retry, because an earlier attempt may have taken effect (receipts.ts). */
function isDoubt(failure: Failure): boolean {
  return failure.message === OUTCOME_UNKNOWN.message && isNodesOwn(failure)
}

/** Whether a later node's failure tells the client more than the refusal of an earlier one. */
function tellsMore(failure: Failure, earlier: Failure | undefined): boolean {
  if (failure.code === HEDGE_DECLINED) return false
  if (earlier === undefined || isLimit(failure)) return true
  // A busy node may know more about a retry once it has room. No other trouble changes the doubt.
  if (isDoubt(earlier)) return failure.code === 'BUSY'
  // If the homes are busy, the next node is no home, so they withhold their copies from it.
  const isOfStranger = earlier.code === 'BUSY' && failure.details?.withheld !== undefined
  return !isLimit(earlier) && !isOfStranger && !(earlier.code === 'BUSY' && isDoubt(failure))
}

function isSameList(list: PreferenceList, before: PreferenceList): boolean {
  return list.every((node, at) => node === before[at])
}

const CANNOT_PIN: Failure = {
  code: 'CONDITIONS_UNSUPPORTED',
  message: 'the nodes of this key run a version before 0.6.0, which cannot pin a delete; nothing was deleted'
}

/** The protocol level that a coordinator needs for the request, unless every peer can read it. */
function levelNeeded(
  request: ClientRequest
): { readonly level: number; readonly failure: Failure } | undefined {
  if (namesOwner(request)) return { level: LEVELS.release07, failure: OWNERS_UNSUPPORTED }
  const isPinnedDelete = request.op === 'delete' && request.pin !== undefined
  return isPinnedDelete ? { level: LEVELS.release06, failure: CANNOT_PIN } : undefined
}

export class Origin {
  readonly #init: OriginInit
  readonly #routes = new TransitMap<number, Route>()
  readonly #deadlines = new Deadlines<Due>()
  readonly #checks: CheckedReads
  /** What plan.ts knows of this node. `checkable` counts the gets that could be `checked`; one in 16 is forwarded instead, for read repair. */
  readonly #view: OriginView & { checkable: number }
  /** Coordinators with a ping in flight. */
  readonly #pinged = new Set<NodeId>()
  /** Requests that started before this time may have waited through a pause of this node. */
  #backlogUntil: Millis = Number.NEGATIVE_INFINITY

  constructor(init: OriginInit) {
    const { self, options, hints, replication } = init
    this.#init = init
    this.#checks = new CheckedReads(init)
    this.#view = {
      self,
      quorum: options.quorum,
      get isOpenNetwork() {
        return options.isOpenNetwork
      },
      knowsOnlyHomes: options.isVisitor && options.placement === 'xor',
      hints,
      isDown: replication.shared.isDown,
      hasParted: init.hasParted,
      fastest: (homes) => this.#checks.fastest(homes),
      checkable: 0
    }
  }

  /** Requests in flight. */
  get size(): number {
    return this.#routes.size
  }

  // ── locating ──

  /** A request begins. It is answered once, under the same `id`. */
  start(id: number, request: ClientRequest, caller: Caller): void {
    const { now, options, replication } = this.#init
    const until = now() + options.requestTimeoutMs
    const route: Route = {
      id,
      request,
      caller,
      startedAt: now(),
      until,
      state: 'locating',
      asked: undefined,
      check: undefined,
      list: [],
      wasRelocated: false,
      wasJoining: this.#init.isJoining?.() === true,
      triedDirect: false,
      tried: new Set(),
      wasRedirected: false,
      refusal: undefined,
      refusers: [],
      declines: 0,
      mark: undefined,
      cleared: [],
      mayHaveRun: false,
      isOutcomeUnknown: false,
      grants: 0,
      cancelTimeout: this.#deadlines.set(until, 'request times out', { id, what: 'timeout' }),
      cancelPing: () => {}
    }
    this.#routes.set(id, route)
    if (request.op === 'get' && request.ownCopy) return this.#readOwnCopy(route, request)
    replication.nodesOf(request.key, now(), (list) => {
      route.list = list
      if (route.state === 'locating') this.#tryNext(route)
    })
  }

  // The get has no effect, so nobody has to recognize its retries.
  #readOwnCopy(route: Route, request: GetRequest): void {
    const { attempt: _, ...caller } = route.caller
    route.state = 'asking'
    route.asked = this.#init.self
    this.#init.serve(route.id, { ...request, alone: true }, caller, 'local')
  }

  // ── direct, asking ──

  /** @param after why the previous coordinator did not serve the request: `{}` if it was silent. Absent for the first coordinator */
  #tryNext(route: Route, after?: { readonly failure?: Failure; readonly redirect?: NodeId }): void {
    const { id, request } = route
    const { self, replication, serve, took } = this.#init
    // The request may have begun with an old preference list that was being refreshed, so the latest one is taken.
    if (after !== undefined) route.list = replication.shared.preferences.latest(request.key) ?? route.list
    const delivery = plan(route, this.#view, after?.redirect)
    // After a decline, nodes that are down are not tried. The client gets the refusal instead.
    const isHopeless =
      route.declines > 0 && delivery !== undefined && 'to' in delivery && this.#view.isDown(delivery.to)
    if (delivery === undefined || isHopeless)
      return this.#refused(route, route.refusal ?? this.#unreachable(route))
    if (route.grants > 0) this.#init.broken('a coordinator was asked although another one has permission')
    took(delivery.via)
    if (after !== undefined) replication.counts.add(after.failure ? 'movedOnRefusal' : 'movedOnSilence')
    route.check = undefined
    route.asked = 'to' in delivery ? delivery.to : self
    if (delivery.via === 'direct') {
      replication.counts.add('answeredDirectly')
      route.state = 'direct'
      route.triedDirect = true
    } else {
      route.state = 'asking'
      route.tried.add(route.asked)
    }
    switch (delivery.via) {
      case 'direct':
      case 'local':
        return serve(id, request, this.#callerOf(route), delivery.via)
      case 'checked':
        this.#view.checkable++
        this.#readSecondHome(route, delivery.second)
        return this.#forward(route, delivery.to)
      case 'with-copy':
        return replication.shared.replica.read(request.key, {
          onCopy: ({ record }) => this.#forward(route, delivery.to, record),
          refused: () => this.#forward(route, delivery.to)
        })
      case 'forwarded':
        if (delivery.isCheckable) this.#view.checkable++
        return this.#forward(route, delivery.to)
    }
  }

  /** @param knows this node's versions of the object */
  #forward(route: Route, to: NodeId, knows?: CausalHistory): void {
    if (route.asked !== to) return
    const { replication, options, now } = this.#init
    const { id, request, until, check } = route
    const needed = levelNeeded(request)
    if (needed !== undefined) {
      const level = this.#init.levelOf(to)
      if (level === undefined) return this.#meet(route, to)
      if (level < needed.level) {
        route.refusers = [...route.refusers, to]
        return this.#declined(route, to, needed.failure, TROUBLE)
      }
    }
    replication.counts.add('handedOver')
    replication.shared.rpcs.ask(
      to,
      now() + options.coordinatorTimeoutMs,
      (rpc) => ({
        type: 'request',
        id: rpc,
        request,
        caller: this.#callerFor(route, to),
        ...(knows === undefined ? {} : { knows }),
        ...(check === undefined ? {} : { via: 'checked' })
      }),
      {
        answered: (answer) => {
          if (answer.type !== 'response') this.#unanswered(route, to)
          else if (check !== undefined && route.check === check)
            this.#answeredChecked(route, to, check, answer.response)
          else this.answered(id, to, answer.response)
        },
        unanswered: () => this.#unanswered(route, to),
        confirm: () => (this.permits(id, to) ? until : undefined)
      }
    )
    route.cancelPing()
    const due = { id, what: 'ping' } as const
    route.cancelPing = this.#deadlines.set(now() + PING_AFTER_MS, 'a coordinator is late', due)
  }

  // A peer closes the connection if it cannot read a request. So a ping connects first, and the handshake tells the peer's level.
  #meet(route: Route, to: NodeId): void {
    const { replication, options, levelOf, now } = this.#init
    route.cancelPing()
    replication.shared.rpcs.query(to, now() + options.replicaTimeoutMs, { type: 'ping' }, (pong) => {
      if (route.asked !== to) return
      if (pong === undefined) return this.#tryNext(route, {})
      if (levelOf(to) !== undefined) return this.#forward(route, to)
      // The pong has overtaken the handshake.
      const due = { id: route.id, what: 'forward', to } as const
      route.cancelPing = this.#deadlines.set(now() + PING_AFTER_MS, 'a handshake is late', due)
    })
  }

  // A node of 0.4.0 would show the fields that it does not know to its handlers.
  #callerFor(route: Route, to: NodeId): Caller {
    const caller = this.#callerOf(route)
    if (!this.#init.isEarlier(to))
      return { ...caller, quorum: this.#init.demandedQuorum?.() ?? this.#init.options.quorum }
    const { declined: _declined, isInDoubt: _isInDoubt, cleared: _cleared, ...known } = caller
    return known
  }

  // The caller, with the retry's age updated: the coordinator needs it (receipts.ts). After a pause of this node the age is unknown, and counts as infinite.
  #callerOf(route: Route): Caller {
    const { startedAt, mark, cleared } = route
    const mayHaveWaited = startedAt < this.#backlogUntil
    let caller = aged(route.caller, mayHaveWaited ? Number.POSITIVE_INFINITY : this.#init.now() - startedAt)
    if (mark !== undefined) caller = { ...caller, declined: mark }
    if (cleared.length > 0) caller = { ...caller, cleared }
    return isInDoubt(route) ? { ...caller, isInDoubt: true } : caller
  }

  #pingCoordinator(route: Route): void {
    const { replication, now, self } = this.#init
    const { id, asked } = route
    if (route.state !== 'asking' || asked === undefined || asked === self) return
    if (!this.#pinged.has(asked)) replication.counts.add('coordinatorsChecked')
    this.#ping(route, asked)
    const due = { id, what: 'ping homes' } as const
    route.cancelPing = this.#deadlines.set(now() + PING_AFTER_MS, 'a ping is late', due)
  }

  // Pings the other homes, except those known to answer promptly. On a lossy link a lost ping would make them suspects, and the additional coordinators would
  // write siblings. A ping is not worth a new connection either.
  #pingHomes(route: Route): void {
    const { replication, options, self } = this.#init
    const { state, asked, list, tried } = route
    if (state !== 'asking' || asked === undefined || !this.#pinged.has(asked)) return
    for (const home of list.slice(0, options.quorum.n)) {
      const isNext = home !== self && !tried.has(home) && !this.#view.isDown(home)
      if (isNext && !this.#view.hasParted?.(home) && !replication.shared.rpcs.isPrompt(home))
        this.#ping(route, home)
    }
  }

  // If the ping times out, the node is suspected, and every request that waits for it moves on (Rpcs.silent).
  #ping(route: Route, to: NodeId): void {
    const { replication, options, now } = this.#init
    if (this.#pinged.has(to)) return
    this.#pinged.add(to)
    replication.shared.rpcs.query(to, now() + options.replicaTimeoutMs, { type: 'ping' }, (pong) => {
      this.#pinged.delete(to)
      if (pong === undefined && route.state !== 'permitted') this.#unanswered(route, to)
    })
  }

  // ── asking, for a checked get ──

  #readSecondHome(route: Route, home: NodeId): void {
    const check: Check = {}
    route.check = check
    const lateMs = this.#checks.read(check, home, route.request.key, () => {
      cancel()
      this.#compare(route, check)
    })
    const due = { id: route.id, what: 'second home' } as const
    const cancel = this.#deadlines.set(this.#init.now() + lateMs, 'a second home is late', due)
  }

  #answeredChecked(route: Route, by: NodeId, check: Check, response: ClientResponse): void {
    if (response.ok && response.op === 'get' && response.alone) {
      const { alone: _, ...got } = response
      check.answer = got
      return this.#compare(route, check)
    }
    // The coordinator has read a quorum after all, so its answer needs no check.
    this.#init.hints.set(route.request.key, 'check declined')
    this.answered(route.id, by, response)
  }

  #compare(route: Route, check: Check): void {
    const { id, asked } = route
    const isValid = isCurrent(check)
    if (isValid === undefined || asked === undefined || route.check !== check) return
    route.check = undefined
    // `getsSeconded` counts the checked gets whose answer was valid.
    this.#init.replication.counts.add(isValid ? 'getsSeconded' : 'getsRepeated')
    if (isValid) this.answered(id, asked, check.answer as GetResponse)
    else this.#forward(route, asked)
  }

  // ── permitted ──

  /** A node asks for permission to write. Only the node that is asked now gets it, and only until the request times out. */
  permits(id: number, by: NodeId): boolean {
    const route = this.#routes.get(id)
    if (route === undefined || route.state === 'permitted' || route.asked !== by) return false
    // After a pause of this node, the question may be handled before the overdue timeout.
    if (this.#init.now() >= route.until) {
      this.#timeOut(route)
      return false
    }
    if (++route.grants > 1) this.#init.broken('permission to write was granted twice')
    route.state = 'permitted'
    return true
  }

  // ── answered ──

  /** A node has answered. If the failure is its own, the next way is tried. */
  answered(id: number, by: NodeId, response: ClientResponse): void {
    const route = this.#routes.get(id)
    if (route?.asked !== by) return
    if (response.ok || 'ownCopy' in route.request) return this.#finish(route, response)
    const { failure, mark, cleared } = unmarked(response.failure)
    if (route.state === 'permitted') {
      if (mark === undefined) return this.#refused(route, failure)
      route.grants--
      route.state = 'asking'
    }
    if (failure.code === 'STORAGE_FAILED' && mark === undefined) route.mayHaveRun = true
    if (failure.code === 'STORAGE_FAILED' && failure.details?.outcome !== undefined)
      route.isOutcomeUnknown = true
    if (route.state === 'direct' && (mark !== undefined || DIRECT_FAILURES.has(failure.code))) {
      if (failure.code === HEDGE_DECLINED)
        this.#init.hints.set(route.request.key, declinedHint(route.request))
      else route.refusal = failure
      if (mark !== TROUBLE) route.mark = mark
      this.#init.replication.counts.add('directDeclined')
      return this.#tryNext(route)
    }
    const decider = failure.code === 'NO_REPLICA' ? failure.details?.decides : undefined
    if (typeof decider === 'string') return this.#redirected(route, decider, failure)
    route.refusers = [...route.refusers, by]
    if (OUT_OF_SERVICE.has(failure.code)) {
      if (route.declines === 0) route.refusal = failure
      return this.#tryNext(route, { failure })
    }
    // A first attempt that its retry has overtaken must not go on to a node that might miss the retry's receipt.
    if (isDoubt(failure) && !route.caller.attempt?.elapsedMs) return this.#refused(route, failure)
    if (cleared !== undefined) route.cleared = [...route.cleared, [by, cleared]]
    // This node may have run an attempt after the one whose refusal a later node remembers.
    else if (isDoubt(failure)) route.isOutcomeUnknown = true
    if (mark !== undefined || isDoubt(failure) || isHarmless(route, failure))
      this.#declined(route, by, failure, mark ?? TROUBLE)
    else this.#refused(route, failure)
  }

  // A coordinator that gets no lock for a request with conditions names the node that decides. The request goes there even if this node
  // considers it down, but only once: the other node may be wrong.
  #redirected(route: Route, decider: NodeId, failure: Failure): void {
    route.refusal ??= failure
    if (route.refusers.includes(decider)) return this.#declined(route, decider, route.refusal, TROUBLE)
    if (route.wasRedirected || !route.list.includes(decider)) return this.#refused(route, failure)
    route.wasRedirected = true
    this.#tryNext(route, { failure, redirect: decider })
  }

  /** The node has done nothing, because of a limit or of trouble. declining.ts says how many more are asked. */
  #declined(route: Route, by: NodeId, failure: Failure, mark: string): void {
    const { self, limits, options } = this.#init
    const mayHaveTakenEffect = isDoubt(failure) || route.refusal?.details?.outcome !== undefined
    if (tellsMore(failure, route.refusal)) route.refusal = failure
    if (mayHaveTakenEffect) route.refusal &&= withUnknownOutcome(route.refusal)
    if (mark !== TROUBLE || route.mark === undefined) route.mark = mark
    const { refusal = this.#unreachable(route) } = route
    const most = Math.max(2, options.quorum.n) * (isLimit(refusal) || mayHaveTakenEffect ? 2 : 1)
    // Another node with the same limits as this one has refused. The nodes are then taken to be alike, so the rest would refuse too.
    const peerHasOwnLimits = mark === limits && by !== self
    if (++route.declines >= most || peerHasOwnLimits) this.#refused(route, refusal)
    else this.#tryNext(route, { failure })
  }

  /** Fails the request with a refusal. If an earlier coordinator may still write, the failure must not promise that nothing was written. */
  #refused(route: Route, failure: Failure): void {
    const isOpen = isInDoubt(route)
    if (!isOpen) return this.#fail(route, failure)
    if (INCONCLUSIVE.has(failure.code))
      return this.#fail(route, effectOf(failure) === 'unknown' ? failure : withUnknownOutcome(failure))
    const message = `one coordinator failed, and may or may not have made the write; the next one refused it with ${failure.code}`
    this.#fail(route, { code: 'TIMEOUT', message })
  }

  /** The coordinator was lost, or its time is up. */
  #unanswered(route: Route, by: NodeId): void {
    if (route.asked !== by) return
    if (route.state !== 'permitted') {
      route.mayHaveRun = true
      return this.#tryNext(route, {})
    }
    if (this.#init.now() >= route.until) return this.#timeOut(route)
    const message = 'the coordinator was lost while it wrote; the write may or may not have been made'
    this.#fail(route, { code: 'TIMEOUT', message })
  }

  /** The client has disconnected. From now on no coordinator gets permission to write. */
  abandon(id: number): void {
    const route = this.#routes.get(id)
    if (route !== undefined && route.state !== 'permitted') this.#fail(route, ABANDONED)
  }

  #timeOut(route: Route): void {
    if (route.declines > 0 && route.refusal !== undefined && route.state !== 'permitted') {
      route.mayHaveRun = true
      return this.#refused(route, route.refusal)
    }
    const allowed = this.#init.options.requestTimeoutMs
    const tried = route.tried.size
    this.#init.replication.counts.add('requestsTimedOut')
    const asked = tried === 0 ? '' : ` (${tried} ${tried === 1 ? 'coordinator' : 'coordinators'} tried)`
    const doubt =
      route.request.op === 'get'
        ? 'if the object has an onGet, it may have run'
        : 'a write may or may not have been made'
    const message = `no answer within ${allowed} ms${asked}; ${doubt}`
    this.#fail(route, { code: 'TIMEOUT', message, details: { allowed, tried } })
  }

  #unreachable({ list }: Route): Failure {
    this.#init.replication.counts.add('replicasAbsent')
    return {
      code: 'NO_REPLICA',
      message: `none of the ${list.length} nodes responsible for the key could be reached`
    }
  }

  /**
   * Nodes that withhold their copies, or name a coordinator that is not on the list, know nodes that this one does not. The key is then
   * looked up again, once. A joining node knows too few nodes anyway, and waits for more. Returns whether either has begun.
   */
  #relocates(route: Route, failure: Failure): boolean {
    const { withheld, decides } = failure.details ?? {}
    const isOutdated =
      (failure.code === 'READ_QUORUM_UNMET' && withheld !== undefined) ||
      (failure.code === 'NO_REPLICA' && typeof decides === 'string' && !route.list.includes(decides))
    const mayRepeat = route.state !== 'permitted' && !route.mayHaveRun && this.#init.now() < route.until
    const looksAgain = isOutdated && !route.wasRelocated
    const lacksReplicas = failure.code === 'READ_QUORUM_UNMET' || failure.code === 'NO_REPLICA'
    const waits = lacksReplicas && (route.wasJoining || this.#init.isJoining?.() === true)
    if (!mayRepeat || !(looksAgain || waits)) return false
    route.state = 'locating'
    route.asked = undefined
    if (!looksAgain) {
      this.#awaitJoin(route, failure)
      return true
    }
    route.wasRelocated = true
    this.#init.replication.shared.preferences.findAnew(route.request.key, (list) => {
      if (route.state !== 'locating') return
      if (isSameList(list, route.list)) this.#fail(route, failure)
      else this.#restart(route, list)
    })
    return true
  }

  /** Tries again when the key's list has changed, or the join is over. If neither happens in time, the client gets the failure. */
  #awaitJoin(route: Route, failure: Failure): void {
    const { replication, isJoining, now } = this.#init
    const { id, request, until } = route
    replication.nodesOf(request.key, now(), (list) => {
      if (route.state !== 'locating') return
      route.wasJoining = isJoining?.() === true
      if (!route.wasJoining || !isSameList(list, route.list)) return this.#restart(route, list)
      if (now() + JOIN_POLL_MS >= until) return this.#giveUp(route, failure)
      route.cancelPing()
      const due = { id, what: 'join', failure } as const
      route.cancelPing = this.#deadlines.set(now() + JOIN_POLL_MS, 'this node may have joined', due)
    })
  }

  // What the nodes of an outdated list have said does not count against those of the new one.
  #restart(route: Route, list: PreferenceList): void {
    route.list = list
    route.tried.clear()
    route.refusal = undefined
    route.refusers = []
    route.declines = 0
    route.cleared = []
    route.wasRedirected = false
    this.#tryNext(route)
  }

  #fail(route: Route, failure: Failure): void {
    if (!this.#relocates(route, failure)) this.#giveUp(route, failure)
  }

  #giveUp(route: Route, failure: Failure): void {
    const isMisleading = route.isOutcomeUnknown && effectOf(failure) !== 'unknown'
    this.#finish(route, { ok: false, failure: isMisleading ? withUnknownOutcome(failure) : failure })
  }

  #finish(route: Route, response: ClientResponse): void {
    route.state = 'answered'
    route.asked = undefined
    route.cancelTimeout()
    route.cancelPing()
    this.#routes.delete(route.id)
    this.#init.answer(route.id, response)
  }

  // ── time ──

  /** The process resumes after a pause. */
  resumed(now: Millis): void {
    this.#backlogUntil = now + BACKLOG_MS
  }

  deadline(): Deadline | undefined {
    return this.#deadlines.next()
  }

  tick(now: Millis): void {
    // First, so that a request whose coordinator has timed out moves on instead of pinging it.
    this.#init.replication.expire(now)
    for (const due of this.#deadlines.due(now)) {
      const { id, what } = due
      const route = this.#routes.get(id)
      if (route === undefined) continue
      if (what === 'timeout') this.#timeOut(route)
      else if (due.what === 'join') this.#awaitJoin(route, due.failure)
      else if (due.what === 'forward') this.#forward(route, due.to)
      else if (what === 'ping') this.#pingCoordinator(route)
      else if (what === 'ping homes') this.#pingHomes(route)
      else if (route.check !== undefined && this.#checks.giveUp(route.check))
        this.#compare(route, route.check)
    }
  }
}
