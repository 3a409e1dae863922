// How a client's request finds the node that answers it (Dynamo, section 4.5). Any node takes a request. It answers what it can
// itself, and hands the rest to a coordinator: the first live node of the key's preference list, or else the next one.
//
//   locating ──► answered here, without a coordinator
//      │                └── not possible here ──┐
//      └──► asked(coordinator) ◄────────────────┘ ──► answered
//              ▲           │
//              └───────────┘  lost, silent, or unable to coordinate: the next node is asked
//
// 1. Most requests need no coordinator. Any node may read from a quorum (Dynamo, section 6.4), and a home of the object may run
//    onGet if nothing but the reply comes of it. A home may also write a plain value over nothing or over another plain value.
//    If it turns out that the object's handlers would change something, ask other nodes or decide about a put, the request goes
//    to the coordinator after all. The key is then remembered, and later requests for it go there at once.
//
//    A get that another node has to answer may have a second home that vouches for the answer (seconds.ts).
//
// 2. A coordinator that is late is asked whether it is there. If it does not answer that either, it counts as silent, long before
//    its time is over.
//
// 3. Some writes need permission. A put that was handed to two coordinators may be made twice: two versions of equal content,
//    which readers see as one. That is the price of staying writable. Other writes would do harm if they were made twice or late:
//      - those that supersede versions which the client has not seen: a delete without a context, an update that the object
//        accepted, a get that changes the object;
//      - those that a handler has decided: the next coordinator would run it again, on what the first run has left;
//      - those with conditions;
//      - those of a coordinator that stood still meanwhile.
//    For these the coordinator asks the client's node for permission before it writes (packages/node/src/permissions.ts says when).
//    Permission is given once. From then on no other node is asked or listened to, and the coordinator is waited for as long as the
//    request lasts: its object may be busy.
import {
  type Caller,
  type Cancel,
  type ClientRequest,
  type ClientResponse,
  type Deadline,
  Deadlines,
  type Failure,
  FORMS,
  type GotResponse,
  HEDGE_DECLINED,
  isForCoordinator,
  type Key,
  type Knowledge,
  LruMap,
  type Message,
  type MessageId,
  type Millis,
  type NodeId,
  type Quorum,
  TransitMap
} from '@halley/model'
import type { ReplicationCounts } from '../counts.ts'
import type { ReplicationEffect } from '../effects.ts'
import { coordinatorOf, type PreferenceList } from '../preference-lists.ts'
import type { Replica } from '../replica/replica.ts'
import { agree, type Second, Seconds, type SecondsInit, type SecondsOptions } from './seconds.ts'

/** Whose request the coordinator works on: its own client's, or one that a peer handed over, with what that peer knows of the object. */
export type Origin =
  | { readonly client: number }
  | { readonly peer: NodeId; readonly question: MessageId; readonly knows?: Knowledge | undefined }

export interface RoutingOptions extends SecondsOptions {
  /** Milliseconds one coordinator has to answer; then the request goes to the next. */
  readonly coordinatorTimeoutMs: number
  /** Milliseconds after which a request fails with TIMEOUT, and its coordinator asks no other node. */
  readonly requestTimeoutMs: number
}

export interface RoutingInit extends SecondsInit {
  readonly options: RoutingOptions
  readonly replica: Pick<Replica, 'read'>
  readonly counts: ReplicationCounts
  readonly send: (to: NodeId, message: Message) => void
  readonly emit: (effect: ReplicationEffect & { type: 'coordinate' | 'answer' }) => void
}

/** A client's request on its way. */
interface Route {
  readonly id: number
  readonly request: ClientRequest
  readonly caller: Caller
  /** When it fails with TIMEOUT. */
  readonly until: Millis
  readonly tried: Set<NodeId>
  /** The node that is to answer now. */
  asked: NodeId | undefined
  /** Whether that node has permission to write. */
  permitted: boolean
  /** This node answers without being the coordinator. */
  direct: boolean
  /** A node refused because another one decides, and that one was asked. */
  redirected: boolean
  /** The home that is to vouch for the coordinator's answer. */
  second: Second | undefined
  list: PreferenceList
  readonly cancelTimeout: Cancel
  cancelLateness: Cancel
}

interface Due {
  readonly id: number
  readonly what: 'timeout' | 'late' | 'no second'
}

/** After so many milliseconds a coordinator is late, and is asked whether it is there. */
const LATE_MS = 250

/** Failures of the coordinator, not of the request: another one may do better. */
const PASS_OVER: ReadonlySet<string> = new Set([
  'STORAGE_FAILED',
  'CLOCK_OFF',
  'CLUSTER_MISMATCH',
  'STOPPING'
])

const GIVEN_UP: Failure = {
  code: 'TIMEOUT',
  message: 'the client waits no longer; a write may or may not have been made'
}

export class Routing {
  readonly #init: RoutingInit
  readonly #routes = new TransitMap<number, Route>()
  readonly #deadlines = new Deadlines<Due>()
  readonly #direct: DirectAnswers
  readonly #seconds: Seconds
  /** Coordinators that are being asked whether they are there. */
  readonly #pinged = new Set<NodeId>()

  constructor(init: RoutingInit) {
    this.#init = init
    this.#direct = new DirectAnswers(init.self, init.options.quorum, init.isDown)
    this.#seconds = new Seconds(init)
  }

  // ── at the client's node ──

  /** A request begins. `id` is the caller's name for it. */
  start(id: number, request: ClientRequest, caller: Caller): void {
    const { now, options } = this.#init
    const until = now() + options.requestTimeoutMs
    this.#routes.set(id, {
      id,
      request,
      caller,
      until,
      tried: new Set(),
      asked: undefined,
      permitted: false,
      direct: false,
      redirected: false,
      second: undefined,
      list: [],
      cancelTimeout: this.#deadlines.set(until, 'request times out', { id, what: 'timeout' }),
      cancelLateness: () => {}
    })
  }

  /** The key's preference list is known. */
  located(id: number, list: PreferenceList): void {
    const route = this.#routes.get(id)
    if (route === undefined) return
    route.list = list
    if (this.#direct.mayAnswer(route.request, route.caller, list)) this.#answerDirectly(route)
    else this.#askNext(route)
  }

  /** The node that was asked answered. If it could not do its part, the next one is asked. */
  answered(id: number, by: NodeId, response: ClientResponse): void {
    const route = this.#takeAsked(id, by)
    if (route === undefined) return
    if (!response.ok && !route.permitted) {
      const { failure } = response
      if (route.direct && this.#direct.failed(route.request, failure)) {
        this.#init.counts.add('directDeclined')
        route.direct = false
        return this.#askNext(route)
      }
      if (this.#redirect(route, failure)) return
      if (PASS_OVER.has(failure.code)) return this.#askNext(route, 'movedOnRefusal', failure)
    }
    this.#finish(route, response)
  }

  /** The coordinator was lost, or its time is up. */
  unanswered(id: number, by: NodeId): void {
    const route = this.#takeAsked(id, by)
    if (route === undefined) return
    if (!route.permitted) return this.#askNext(route, 'movedOnSilence')
    if (this.#init.now() >= route.until) return this.#timeOut(route)
    const message = 'the coordinator was lost while it wrote; the write may or may not have been made'
    this.#finish(route, { ok: false, failure: { code: 'TIMEOUT', message } })
  }

  /** The client waits no longer. A coordinator that asks for permission to write from now on does not get it. */
  abandon(id: number): void {
    const route = this.#routes.get(id)
    if (route !== undefined && !route.permitted) this.#finish(route, { ok: false, failure: GIVEN_UP })
  }

  /** A coordinator asks for permission to write. It is given once, and only to the node that is asked now. */
  permits(id: number, by: NodeId): boolean {
    const route = this.#routes.get(id)
    if (route === undefined || route.permitted || route.asked !== by) return false
    route.permitted = true
    return true
  }

  deadline(): Deadline | undefined {
    return this.#deadlines.next()
  }

  tick(now: Millis): void {
    for (const { id, what } of this.#deadlines.due(now)) {
      const route = this.#routes.get(id)
      if (route === undefined) continue
      if (what === 'timeout') this.#timeOut(route)
      else if (what === 'late') this.#ping(route)
      else if (route.second !== undefined && this.#seconds.late(route.second))
        this.#compare(route, route.second)
    }
  }

  /** Requests on their way. */
  get size(): number {
    return this.#routes.size
  }

  #takeAsked(id: number, by: NodeId): Route | undefined {
    const route = this.#routes.get(id)
    if (route?.asked !== by) return undefined
    route.asked = undefined
    return route
  }

  #answerDirectly(route: Route): void {
    const { id, caller, request } = route
    this.#init.counts.add('answeredDirectly')
    route.direct = true
    route.asked = this.#init.self
    const direct =
      request.op === 'get' || request.op === 'put' ? { ...request, direct: true as const } : request
    this.#init.emit({ type: 'coordinate', id, request: direct, caller })
  }

  // Only one node decides about requests with conditions. Another node that is asked instead names it, and the request goes there even if
  // this node takes it for down. That happens once: the other node may be wrong.
  #redirect(route: Route, { code, details }: Failure): boolean {
    const decides = details?.decides
    if (code !== 'NO_REPLICA' || route.redirected || typeof decides !== 'string') return false
    if (!route.list.includes(decides)) return false
    route.redirected = true
    this.#init.counts.add('movedOnRefusal')
    this.#ask(route, decides)
    return true
  }

  /**
   * Asks the next node of the list that was not tried: one that is up, if there is any.
   *
   * @param why the node before it did not answer the request, and how it failed
   */
  #askNext(route: Route, why?: 'movedOnSilence' | 'movedOnRefusal', failure?: Failure): void {
    const { isDown, counts } = this.#init
    const coordinator =
      coordinatorOf(route.list, (node) => route.tried.has(node) || isDown(node)) ??
      coordinatorOf(route.list, (node) => route.tried.has(node))
    if (coordinator !== undefined) {
      if (why !== undefined) counts.add(why)
      return this.#ask(route, coordinator)
    }
    if (failure === undefined) counts.add('replicasAbsent')
    const message = `none of the ${route.list.length} nodes responsible for the key could be reached`
    this.#finish(route, { ok: false, failure: failure ?? { code: 'NO_REPLICA', message } })
  }

  #ask(route: Route, coordinator: NodeId): void {
    const { id, request, caller } = route
    route.tried.add(coordinator)
    route.asked = coordinator
    const { self, options, reads, replica, emit } = this.#init
    route.second = undefined
    if (coordinator === self) return emit({ type: 'coordinate', id, request, caller })
    const second = this.#seconds.find(request, caller, route.list, coordinator)
    if (second !== undefined) return this.#askBoth(route, coordinator, second)
    const { n, r } = options.quorum
    const isRead = request.op === 'get' && request.alone !== true && request.source !== true && r > 1
    if (!isRead || !route.list.slice(0, n).includes(self) || !reads(coordinator, FORMS.handover))
      return this.#handOver(route, coordinator)
    // The coordinator is going to read a quorum. This home of the object saves it the question.
    replica.read(request.key, {
      copied: ({ record }) => this.#handOver(route, coordinator, record),
      refused: () => this.#handOver(route, coordinator)
    })
  }

  #askBoth(route: Route, coordinator: NodeId, second: Second): void {
    const { id, request } = route
    route.second = second
    const lateMs = this.#seconds.ask(second, request.key, () => {
      cancel()
      this.#compare(route, second)
    })
    const lateAt = this.#init.now() + lateMs
    const cancel = this.#deadlines.set(lateAt, 'a second home is late', { id, what: 'no second' })
    this.#handOver(route, coordinator)
  }

  /** If the second home knows more than the coordinator did, the coordinator is asked to read a quorum after all. */
  #compare(route: Route, second: Second): void {
    const { id, asked } = route
    const isCurrent = agree(second)
    if (isCurrent === undefined || asked === undefined || route.second !== second) return
    route.second = undefined
    this.#init.counts.add(isCurrent ? 'getsSeconded' : 'getsRepeated')
    if (isCurrent) this.answered(id, asked, second.answer as GotResponse)
    else this.#handOver(route, asked)
  }

  /** @param knows what this node has of the object */
  #handOver(route: Route, to: NodeId, knows?: Knowledge): void {
    if (this.#routes.get(route.id) !== route || route.asked !== to) return
    const { questions, options, counts, now, reads } = this.#init
    const { id, caller, until } = route
    const { second } = route
    const known = reads(to, FORMS.watch) ? route.request : withoutWatching(route.request)
    const request = second !== undefined && known.op === 'get' ? { ...known, seconded: true as const } : known
    counts.add('handedOver')
    questions.ask(
      to,
      now() + options.coordinatorTimeoutMs,
      (question) => ({
        type: 'request',
        id: question,
        request,
        caller,
        ...(knows === undefined ? {} : { knows })
      }),
      {
        answered: (answer) => {
          if (answer.type !== 'response') return this.unanswered(id, to)
          const { response } = answer
          if (second === undefined || route.second !== second) return this.answered(id, to, response)
          if (response.ok && response.op === 'get' && response.alone) {
            const { alone: _, ...got } = response
            second.answer = got
            return this.#compare(route, second)
          }
          this.#seconds.declined(route.request.key)
          this.answered(id, to, response)
        },
        unanswered: () => this.unanswered(id, to),
        confirm: () => (this.permits(id, to) ? until : undefined)
      }
    )
    route.cancelLateness()
    route.cancelLateness = this.#deadlines.set(now() + LATE_MS, 'a coordinator is late', { id, what: 'late' })
  }

  // A coordinator that has asked for permission was there a moment ago. If the ping times out, the node counts as silent, and all that it
  // was asked is given up (Questions.silent).
  #ping({ id, asked: to, permitted }: Route): void {
    const { questions, options, counts, now, self } = this.#init
    if (to === undefined || to === self || permitted || this.#pinged.has(to)) return
    this.#pinged.add(to)
    counts.add('coordinatorsChecked')
    questions.ask(to, now() + options.replicaTimeoutMs, (question) => ({ type: 'ping', id: question }), {
      background: true,
      answered: () => this.#pinged.delete(to),
      unanswered: () => {
        this.#pinged.delete(to)
        if (this.#routes.get(id)?.permitted !== true) this.unanswered(id, to)
      }
    })
  }

  #timeOut(route: Route): void {
    const allowed = this.#init.options.requestTimeoutMs
    const tried = route.tried.size
    this.#init.counts.add('requestsTimedOut')
    const message = `no answer within ${allowed} ms (${tried} ${tried === 1 ? 'coordinator' : 'coordinators'} tried); a write may or may not have been made`
    this.#finish(route, { ok: false, failure: { code: 'TIMEOUT', message, details: { allowed, tried } } })
  }

  #finish(route: Route, response: ClientResponse): void {
    route.cancelTimeout()
    route.cancelLateness()
    this.#routes.delete(route.id)
    this.#init.emit({ type: 'answer', id: route.id, response })
  }

  // ── permission, between the coordinator and the client's node ──

  /** As coordinator: asks the client's node for permission to write. It is refused if the client waits no longer. */
  askPermission(origin: Origin, permitted: (granted: boolean) => void): void {
    const { self, questions, options, counts, now } = this.#init
    const answer = (granted: boolean): void => {
      if (!granted) counts.add('abandoned')
      permitted(granted)
    }
    if ('client' in origin) return answer(this.permits(origin.client, self))
    const { peer, question } = origin
    questions.ask(
      peer,
      now() + options.replicaTimeoutMs,
      (id) => ({ type: 'confirm', id, request: question }),
      {
        answered: ({ type }) => answer(type === 'confirmed'),
        unanswered: () => answer(false)
      }
    )
  }

  /** As the client's node: a coordinator asks for permission. */
  confirm(from: NodeId, { id, request }: Message & { type: 'confirm' }): void {
    const { questions, send } = this.#init
    if (questions.confirm(from, request)) return send(from, { type: 'confirmed', id })
    const message = 'no client waits for that request any more'
    send(from, { type: 'failed', id, failure: { code: 'TIMEOUT', message } })
  }
}

// A coordinator of an earlier version would keep what the onGet changes. If the copy answers alone, the object at least stays as it is.
function withoutWatching(request: ClientRequest): ClientRequest {
  if (request.op !== 'get' || request.watching !== true) return request
  const { watching: _, ...get } = request
  return { ...get, alone: true }
}

/** Keys remembered whose requests this node could not answer itself. A request for a forgotten key is tried here once in vain. */
const DECLINED_KEYS = 10_000

/** Failures that say nothing about the request, only that this node cannot answer it itself. Nothing was written then. */
const NOT_HERE: ReadonlySet<string> = new Set([
  HEDGE_DECLINED,
  'READ_QUORUM_UNMET',
  'STORAGE_FAILED',
  'CLOCK_OFF',
  'CLUSTER_MISMATCH',
  'STOPPING'
])

/** Decides which requests this node answers itself although another node is the coordinator. */
class DirectAnswers {
  readonly #self: NodeId
  readonly #quorum: Quorum
  readonly #isDown: (node: NodeId) => boolean
  /** Kept apart: an object that decides about puts may still let any home answer gets, and any node those for watchers. */
  readonly #declined = {
    get: new LruMap<Key, true>(DECLINED_KEYS),
    watch: new LruMap<Key, true>(DECLINED_KEYS),
    put: new LruMap<Key, true>(DECLINED_KEYS)
  }

  constructor(self: NodeId, quorum: Quorum, isDown: (node: NodeId) => boolean) {
    this.#self = self
    this.#quorum = quorum
    this.#isDown = isDown
  }

  /**
   * Whether this node may try to answer the request. Two callers always need the coordinator. One waits for a later reply, and the
   * handler that sends it runs there. The other is the object itself, whose handler would wait here for its own end.
   */
  mayAnswer(request: ClientRequest, caller: Caller, list: PreferenceList): boolean {
    if (!this.#isSuitable(request, list) || isForCoordinator(request, caller)) return false
    if (caller.capability !== undefined || caller.object === request.key) return false
    return coordinatorOf(list, this.#isDown) !== this.#self && !this.#declinedFor(request)?.get(request.key)
  }

  /**
   * Suitable are a get of the object's answer and, at a home of the key, a put of a plain value. Quorums have to overlap: where they do
   * not, only the coordinator sees what it has just written. A request with conditions is not suitable: of two nodes that look at the
   * same time, both may see nothing.
   */
  #isSuitable(request: ClientRequest, list: PreferenceList): boolean {
    if ('conditions' in request) return false
    const { n, r, w } = (request.op === 'put' ? request.quorum : undefined) ?? this.#quorum
    if (r + w <= n) return false
    if (request.op === 'get') return request.alone !== true && request.source !== true
    return request.op === 'put' && request.code === undefined && list.slice(0, n).includes(this.#self)
  }

  /** The request failed here. Returns whether the coordinator may do better. A handler that fails would fail there as well. */
  failed(request: ClientRequest, { code }: Failure): boolean {
    if (code === HEDGE_DECLINED) this.#declinedFor(request)?.set(request.key, true)
    return NOT_HERE.has(code)
  }

  #declinedFor(request: ClientRequest): LruMap<Key, true> | undefined {
    if (request.op === 'get') return request.watching ? this.#declined.watch : this.#declined.get
    return request.op === 'put' ? this.#declined.put : undefined
  }
}
