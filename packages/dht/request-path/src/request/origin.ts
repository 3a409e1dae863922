// A request at its origin, the node that the client asked. The origin tries one route ("way") after
// another until it has an answer. Usually it asks the key's coordinator. Read the table in plan.ts
// first: it defines the ways.
//
//   locating ──► serving ──────────────────────────────────┐
//      │           │ declined                              │
//      │           ▼                                       ▼
//      └───────► asking ──► permitted ────────────────► answered
//                 ▲  │ └───────────────────────────────────▲
//                 └──┘ the coordinator is lost, silent or unable to serve: the next one is asked
//
// A coordinator that is late gets a ping. If it does not answer that either, the next one is asked
// long before the request times out. If the ping is late too, the other homes that may be slow get
// one, so that all slow homes are skipped together. While the origin is joining the network, a
// request that finds too few replicas returns to `locating`, and waits there for more nodes.
//
// route.ts defines the states, and failover.ts decides what follows the failure of a coordinator.
//
// Invariants:
// 1. A request is answered exactly once.
// 2. Only the node that was asked last can answer the request, or get permission to write
//    (permission.ts).
// 3. At most one coordinator has that permission, and no other is asked while it does.

import { type Deadline, Deadlines, type Millis, TransitMap } from '@halley/basics'
import {
  type Caller,
  type CausalHistory,
  type ClientRequest,
  type ClientResponse,
  type Failure,
  type GetRequest,
  type NodeId,
  type Quorum,
  withUnknownOutcome
} from '@halley/model'
import { effectOf } from '@halley/model/retries'
import type { Check, PreferenceList, Replication, ReplicationOptions } from '@halley/replication'
import type { Parts } from '../parts.ts'
import { DeclineStreaks } from './decline-streaks.ts'
import { type Decision, Failover } from './failover.ts'
import { type Delivery, type OriginView, plan } from './plan.ts'
import { aged, BACKLOG_MS } from './receipts.ts'
import { Route } from './route.ts'

export interface OriginInit
  extends Pick<Parts, 'self' | 'traits' | 'limits' | 'now' | 'broken' | 'took'> {
  /** Differs between the starts of this node. */
  readonly boot: number
  readonly options: ReplicationOptions & {
    readonly isVisitor?: boolean
    readonly placement?: string
  }
  readonly replication: Pick<Replication, 'shared' | 'counts' | 'nodesOf' | 'check' | 'expire'>
  /**
   * Whether this node has yet to meet nodes that may have the only copies of a key. Default: no.
   */
  readonly isJoining?: () => boolean
  /**
   * The lowest quorum that other coordinators may use for this node's requests. Default: its own.
   */
  readonly demandedQuorum?: () => Quorum | undefined
  readonly hasParted?: OriginView['hasParted']
  /** This node is to serve the request itself. Answered by `answered`. */
  readonly serve: (
    id: number,
    request: ClientRequest,
    caller: Caller,
    isRestricted: boolean
  ) => void
  readonly answer: (id: number, response: ClientResponse) => void
}

/** What is to happen to a request at a deadline. */
type Due =
  | { readonly id: number; readonly what: 'timeout' | 'ping' | 'ping homes' }
  | { readonly id: number; readonly what: 'join'; readonly failure: Failure }

/** A coordinator gets a ping if it has not answered within this time. */
const PING_AFTER_MS = 250

/** How often a request that waits for this node's join checks its preference list. */
const JOIN_POLL_MS = 250

const ABANDONED: Failure = {
  code: 'TIMEOUT',
  message: 'the client has stopped waiting; a write may or may not have been made'
}

/**
 * Whether the failure suggests that this node's preference list is outdated: other nodes have
 * withheld their copies, or have named a coordinator that is not on the list.
 */
function showsOutdatedList({ code, details }: Failure, list: PreferenceList): boolean {
  if (code === 'READ_QUORUM_UNMET') return details?.withheld !== undefined
  const decider = details?.decides
  return code === 'NO_REPLICA' && typeof decider === 'string' && !list.includes(decider)
}

function isSameList(list: PreferenceList, before: PreferenceList): boolean {
  return list.every((node, at) => node === before[at])
}

export class Origin {
  readonly #init: OriginInit
  readonly #routes = new TransitMap<number, Route>()
  readonly #deadlines = new Deadlines<Due>()
  readonly #failover: Failover
  readonly #streaks: DeclineStreaks
  /**
   * What plan.ts knows of this node. `checkable` counts the gets that could be checked; one in 16
   * is forwarded instead, for read repair.
   */
  readonly #view: OriginView & { checkable: number }
  /** Coordinators with a ping in flight. */
  readonly #pinged = new Set<NodeId>()
  /** Requests that started before this time may have waited through a pause of this node. */
  #backlogUntil: Millis = Number.NEGATIVE_INFINITY
  #serials = 0

  constructor(init: OriginInit) {
    const { self, options, traits, replication } = init
    this.#init = init
    this.#failover = new Failover(init)
    this.#streaks = new DeclineStreaks(self, options.quorum.n)
    this.#view = {
      self,
      quorum: options.quorum,
      get isOpenNetwork() {
        return options.isOpenNetwork
      },
      knowsOnlyHomes: options.isVisitor && options.placement === 'xor',
      traits,
      isDown: replication.shared.isDown,
      hasParted: init.hasParted,
      checkable: 0
    }
  }

  /** Requests in flight. */
  get size(): number {
    return this.#routes.size
  }

  // ── locating ──

  /** A request begins. It is answered once, under the same `id`. */
  start(id: number, request: ClientRequest, given: Caller): void {
    const { now, options, replication } = this.#init
    const caller = this.#withSerial(request, given)
    const route = new Route(id, request, caller, now(), options.requestTimeoutMs)
    const due = { id, what: 'timeout' } as const
    route.cancelTimeout = this.#deadlines.set(route.timesOutAt, 'request times out', due)
    route.wasLocatedWhileJoining = this.#isJoining()
    this.#routes.set(id, route)
    if (request.op === 'get' && request.ownCopy) return this.#readOwnCopy(route, request)
    replication.nodesOf(request.key, now(), (list) => {
      route.list = list
      if (route.state === 'locating') this.#tryNext(route)
    })
  }

  #isJoining(): boolean {
    return this.#init.isJoining?.() === true
  }

  // Gives a put with a context, but without an id, a serial number. Two coordinators may both write
  // such a put, and the serial shows that their versions come from one request.
  #withSerial(request: ClientRequest, caller: Caller): Caller {
    const hasContext =
      request.op === 'put' && request.value !== undefined && request.context !== undefined
    if (!hasContext || caller.attempt !== undefined) return caller
    return {
      ...caller,
      serial: `${this.#init.boot.toString(36)} ${(this.#serials++).toString(36)}`
    }
  }

  // Answers a get from this node's own copy. The get has no effect, so its `attempt` is dropped:
  // nobody has to recognize its retries.
  #readOwnCopy(route: Route, request: GetRequest): void {
    const { attempt: _, ...caller } = route.caller
    route.state = 'asking'
    route.asked = this.#init.self
    this.#init.serve(route.id, { ...request, alone: true }, caller, false)
  }

  // ── serving, asking ──

  /**
   * Sends the request on the next way that plan.ts chooses.
   * @param after why the previous coordinator did not serve it. Absent for the first coordinator
   * @param redirect the coordinator that the previous one has named
   */
  #tryNext(route: Route, after?: 'silence' | 'refusal', redirect?: NodeId): void {
    const { replication, took } = this.#init
    // The request may have begun with an old preference list that was being refreshed, so the
    // latest one is taken.
    if (after !== undefined)
      route.list = replication.shared.preferences.latest(route.request.key) ?? route.list
    const delivery = this.#chooseWay(route, redirect)
    if (delivery === undefined) return this.#fail(route, this.#failover.exhausted(route))

    if (route.grants > 0)
      this.#init.broken('a coordinator was asked although another one has permission')
    took(delivery.via)
    if (after !== undefined)
      replication.counts.add(after === 'refusal' ? 'movedOnRefusal' : 'movedOnSilence')
    this.#deliver(route, delivery)
  }

  /** The next way that is worth trying, or undefined if none is left. */
  #chooseWay(route: Route, redirect: NodeId | undefined): Delivery | undefined {
    const delivery = plan(route, this.#view, redirect)
    if (delivery === undefined) return undefined
    if ('isRestricted' in delivery && this.#streaks.predict(route) === 'skip') {
      route.triedItself = true
      return this.#chooseWay(route, redirect)
    }
    // After a decline, nodes that are down are not tried. The client gets the refusal instead.
    if (route.failures.declines > 0 && 'to' in delivery && this.#view.isDown(delivery.to))
      return undefined
    return delivery
  }

  #deliver(route: Route, delivery: Delivery): void {
    const { id, request } = route
    const { self, replication, serve, now } = this.#init
    const isRestricted = 'isRestricted' in delivery
    route.check = undefined
    route.asked = 'to' in delivery ? delivery.to : self
    if (isRestricted) {
      replication.counts.add('answeredDirectly')
      route.state = 'serving'
      route.triedItself = true
    } else {
      route.state = 'asking'
      route.tried.add(route.asked)
    }

    if (!('to' in delivery)) return serve(id, request, this.#callerOf(route), isRestricted)
    switch (delivery.via) {
      case 'short':
        this.#view.checkable++
        route.check = replication.check(request.key, route.list, delivery.to, now())
        return this.#forward(route, delivery.to)
      case 'with-copy':
        return replication.shared.replica.readForRequest(request.key, {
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
    const { id, request, timesOutAt, check } = route
    replication.counts.add('handedOver')
    replication.shared.rpcs.ask(
      to,
      now() + options.coordinatorTimeoutMs,
      (rpc) => ({
        type: 'request',
        id: rpc,
        request,
        caller: {
          ...this.#callerOf(route),
          quorum: this.#init.demandedQuorum?.() ?? options.quorum
        },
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
        confirm: () => (this.permits(id, to) ? timesOutAt : undefined)
      }
    )
    route.cancelWait()
    const due = { id, what: 'ping' } as const
    route.cancelWait = this.#deadlines.set(now() + PING_AFTER_MS, 'a coordinator is late', due)
  }

  // The caller, with the retry's age updated: the coordinator needs it (receipts.ts). After a pause
  // of this node the age is unknown, and counts as infinite.
  #callerOf(route: Route): Caller {
    const { startedAt } = route
    const { declineMark, cleared } = route.failures
    const mayHaveWaited = startedAt < this.#backlogUntil
    let caller = aged(
      route.caller,
      mayHaveWaited ? Number.POSITIVE_INFINITY : this.#init.now() - startedAt
    )
    if (declineMark !== undefined) caller = { ...caller, declined: declineMark }
    if (cleared.length > 0) caller = { ...caller, cleared }
    return route.isInDoubt ? { ...caller, isInDoubt: true } : caller
  }

  // ── asking, when the coordinator is late ──

  #pingCoordinator(route: Route): void {
    const { replication, now, self } = this.#init
    const { id, asked } = route
    if (route.state !== 'asking' || asked === undefined || asked === self) return
    if (!this.#pinged.has(asked)) replication.counts.add('coordinatorsChecked')
    this.#ping(route, asked)
    const due = { id, what: 'ping homes' } as const
    route.cancelWait = this.#deadlines.set(now() + PING_AFTER_MS, 'a ping is late', due)
  }

  // Pings the homes that would be asked next. Homes that are known to answer promptly are skipped:
  // one lost ping would make such a home seem down, and the node that coordinates in its place
  // would write siblings. Homes without an open connection are skipped too.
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

  // If the ping times out, the node is suspected, and every request that waits for it moves on
  // (Rpcs.silent).
  #ping(route: Route, to: NodeId): void {
    const { replication, options, now } = this.#init
    if (this.#pinged.has(to)) return
    this.#pinged.add(to)
    replication.shared.rpcs.query(
      to,
      now() + options.replicaTimeoutMs,
      { type: 'ping' },
      (pong) => {
        this.#pinged.delete(to)
        if (pong === undefined && route.state !== 'permitted') this.#unanswered(route, to)
      }
    )
  }

  // ── asking, for a checked get ──

  /**
   * Accepts a reply from the coordinator's own copy if the other homes know nothing newer.
   * Otherwise the get is sent again, unchecked.
   */
  #answeredChecked(route: Route, by: NodeId, check: Check, response: ClientResponse): void {
    const { traits, replication } = this.#init
    if (!response.ok || response.op !== 'get' || !response.alone) {
      // The coordinator has read a quorum after all, so its answer needs no check.
      traits.set(route.request.key, 'check declined')
      return this.answered(route.id, by, response)
    }
    const { alone: _, ...got } = response
    check({ context: got.context, siblings: got.replies }, (isCurrent) => {
      if (route.asked !== by || route.check !== check) return
      route.check = undefined
      replication.counts.add(isCurrent ? 'getsSeconded' : 'getsRepeated')
      if (isCurrent) this.answered(route.id, by, got)
      else this.#forward(route, by)
    })
  }

  // ── permitted ──

  /**
   * A node asks for permission to write. Only the node that is asked now gets it, and only until
   * the request times out.
   */
  permits(id: number, by: NodeId): boolean {
    const route = this.#routes.get(id)
    if (route === undefined || route.state === 'permitted' || route.asked !== by) return false
    // After a pause of this node, the question may be handled before the overdue timeout.
    if (this.#init.now() >= route.timesOutAt) {
      this.#timeOut(route)
      return false
    }
    route.grants++
    if (route.grants > 1) this.#init.broken('permission to write was granted twice')
    route.state = 'permitted'
    return true
  }

  // ── answered ──

  /** A node has answered. If the failure is its own, the next way is tried. */
  answered(id: number, by: NodeId, response: ClientResponse): void {
    const route = this.#routes.get(id)
    if (route?.asked !== by) return
    if (route.state === 'serving') this.#streaks.record(route, response)
    if (response.ok || 'ownCopy' in route.request) return this.#finish(route, response)
    this.#follow(route, this.#failover.failed(route, by, response.failure))
  }

  #follow(route: Route, decision: Decision): void {
    switch (decision.do) {
      case 'ask first':
        return this.#tryNext(route)
      case 'ask next':
        return this.#tryNext(route, 'refusal', decision.redirect)
      case 'fail':
        return this.#fail(route, decision.failure)
    }
  }

  /** The coordinator was lost, or its time is up. */
  #unanswered(route: Route, by: NodeId): void {
    if (route.asked !== by) return
    if (route.state !== 'permitted') {
      route.failures.mayHaveRun = true
      return this.#tryNext(route, 'silence')
    }
    if (this.#init.now() >= route.timesOutAt) return this.#timeOut(route)
    const message =
      'the coordinator was lost while it wrote; the write may or may not have been made'
    this.#fail(route, { code: 'TIMEOUT', message })
  }

  /** The client has disconnected. From now on no coordinator gets permission to write. */
  abandon(id: number): void {
    const route = this.#routes.get(id)
    if (route !== undefined && route.state !== 'permitted') this.#fail(route, ABANDONED)
  }

  #timeOut(route: Route): void {
    this.#fail(route, this.#failover.timedOut(route))
  }

  /**
   * Fails the request, unless it has had no effect and a better preference list may still save it.
   */
  #fail(route: Route, failure: Failure): void {
    const hasHadNoEffect = route.state !== 'permitted' && !route.failures.mayHaveRun
    const mayRepeat = hasHadNoEffect && this.#init.now() < route.timesOutAt
    const shouldLookUp = !route.hasLookedUpAgain && showsOutdatedList(failure, route.list)
    const lacksReplicas = failure.code === 'READ_QUORUM_UNMET' || failure.code === 'NO_REPLICA'
    const shouldAwaitJoin = lacksReplicas && (route.wasLocatedWhileJoining || this.#isJoining())
    if (!mayRepeat || !(shouldLookUp || shouldAwaitJoin)) return this.#giveUp(route, failure)

    route.state = 'locating'
    route.asked = undefined
    if (shouldLookUp) this.#lookUpAgain(route, failure)
    else this.#awaitJoin(route, failure)
  }

  #giveUp(route: Route, failure: Failure): void {
    const isMisleading = route.failures.isOutcomeUnknown && effectOf(failure) !== 'unknown'
    this.#finish(route, {
      ok: false,
      failure: isMisleading ? withUnknownOutcome(failure) : failure
    })
  }

  #finish(route: Route, response: ClientResponse): void {
    route.state = 'answered'
    route.asked = undefined
    route.cancelTimeout()
    route.cancelWait()
    this.#routes.delete(route.id)
    this.#init.answer(route.id, response)
  }

  // ── locating again ──

  #lookUpAgain(route: Route, failure: Failure): void {
    route.hasLookedUpAgain = true
    this.#init.replication.shared.preferences.findAnew(route.request.key, (list) => {
      if (route.state !== 'locating') return
      if (isSameList(list, route.list)) this.#fail(route, failure)
      else this.#restart(route, list)
    })
  }

  /**
   * Tries again when the key's list has changed, or the join is over. If neither happens in time,
   * the client gets the failure.
   */
  #awaitJoin(route: Route, failure: Failure): void {
    const { replication, now } = this.#init
    const { id, request, timesOutAt } = route
    replication.nodesOf(request.key, now(), (list) => {
      if (route.state !== 'locating') return
      route.wasLocatedWhileJoining = this.#isJoining()
      if (!route.wasLocatedWhileJoining || !isSameList(list, route.list))
        return this.#restart(route, list)
      if (now() + JOIN_POLL_MS >= timesOutAt) return this.#giveUp(route, failure)
      route.cancelWait()
      const due = { id, what: 'join', failure } as const
      route.cancelWait = this.#deadlines.set(now() + JOIN_POLL_MS, 'this node may have joined', due)
    })
  }

  #restart(route: Route, list: PreferenceList): void {
    route.replaceList(list)
    this.#tryNext(route)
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
    // RPCs expire first, so that a request whose coordinator has timed out moves on instead of
    // pinging it.
    this.#init.replication.expire(now)
    for (const due of this.#deadlines.due(now)) {
      const route = this.#routes.get(due.id)
      if (route !== undefined) this.#onDeadline(route, due)
    }
  }

  #onDeadline(route: Route, due: Due): void {
    switch (due.what) {
      case 'timeout':
        return this.#timeOut(route)
      case 'join':
        return this.#awaitJoin(route, due.failure)
      case 'ping':
        return this.#pingCoordinator(route)
      case 'ping homes':
        return this.#pingHomes(route)
    }
  }
}
