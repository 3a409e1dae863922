// The turns of this node's objects: what each one was begun for, and where its result goes. A turn is one event of one object, which the
// objects core runs.
//
//   begun for                                        its result goes to
//   a client of this node                            replication, which answers the client
//   a peer that handed its client's request over     the peer
//   versions that met, or a timer that is due        replication, which had noticed it
//   an object that chooses who holds its copies      —
//
// The node limits how many requests it takes (admission.ts). A client's request is counted before its coordinator is looked for, a peer's
// request before it gets a turn. A request with an id may be answered without its object (repeats.ts).
import {
  type Caller,
  type ClientRequest,
  type ClientResponse,
  type Coordinate,
  Counts,
  type Failure,
  FORMS,
  type Key,
  LruMap,
  type Message,
  type MessageId,
  type Millis,
  type NodeId,
  REPLICAS,
  type ReadObject,
  shortened,
  sourceOf,
  TransitMap
} from '@halley/model'
import type { Objects, ObjectsEffect } from '@halley/objects'
import type { Origin, Replication, ReplicationEffect } from '@halley/replication'
import { Admission, type AdmissionOptions } from './admission.ts'
import { ADMISSION_COUNTS, REPLY_COUNTS } from './counts.ts'
import { Permissions } from './permissions.ts'
import { Repeats } from './repeats.ts'
import { Replies, type RepliesOptions } from './replies.ts'

export interface TurnsInit {
  readonly self: NodeId
  readonly options: AdmissionOptions & RepliesOptions
  readonly objects: Objects
  readonly replication: Replication
  /** Why this node coordinates nothing at present, if so: another node has to. */
  readonly declines: () => Failure | undefined
  readonly wall: () => Millis
  readonly isDown: (node: NodeId) => boolean
  /** Whether the node's program reads a form (see model/program.ts). */
  readonly reads: (node: NodeId, form: number) => boolean
  /** Where this node is, as far as it knows. Requests of its clients carry it. */
  readonly coordinates: () => Coordinate | undefined
  readonly send: (to: NodeId, message: Message) => void
  /** Answers a client of this node. */
  readonly answer: (client: number, response: ClientResponse) => void
}

/** An event that no request caused. */
type BackgroundEvent =
  | (ReplicationEffect & { type: 'merge' | 'timer' })
  | { readonly type: 'select'; readonly key: Key }

/** The share of the room for peers' requests that one peer may use. */
const SHARE_OF_ONE_PEER = 0.75

/** The forms (see model/program.ts) that brought codes which another coordinator answers better. */
const FORM_OF: Readonly<Record<string, number>> = {
  CLOCK_OFF: FORMS.clockOff,
  CLUSTER_MISMATCH: FORMS.clusterMismatch
}

/** Requests with conditions that are remembered, so that a repeated message is noticed. */
const REQUESTS_REMEMBERED = 1_000

export class Turns {
  readonly counts = new Counts({ ...ADMISSION_COUNTS, ...REPLY_COUNTS })
  /** Clients that wait for a later reply. */
  readonly replies: Replies
  readonly permissions: Permissions
  readonly repeats: Repeats
  readonly #init: TurnsInit
  /** For whom each turn of a request was begun. */
  readonly #origins = new TransitMap<number, Origin>()
  /** Turns that try to answer from this node's copy alone, and what their peers asked for. */
  readonly #seconded = new TransitMap<number, Pick<Message & { type: 'request' }, 'request' | 'caller'>>()
  /** What each other turn was begun for. */
  readonly #background = new Map<number, BackgroundEvent>()
  readonly #clients: Admission
  readonly #peers: Admission
  readonly #conditional = new LruMap<string, true>(REQUESTS_REMEMBERED)
  #next = 1

  constructor(init: TurnsInit) {
    this.#init = init
    this.#clients = new Admission(init.options, 1)
    this.#peers = new Admission(init.options, SHARE_OF_ONE_PEER)
    this.replies = new Replies({ ...init, counts: this.counts })
    this.permissions = new Permissions({
      ask: (turn, now) => this.#askPermission(turn, now),
      tell: (turn, granted) => init.objects.permitted(turn, granted),
      isIdle: (key) => init.objects.isIdle(key)
    })
    this.repeats = new Repeats({
      self: init.self,
      wall: init.wall,
      run: (turn, request, caller, now) => this.#run(turn, request, caller, now),
      answer: (turn, response, now) => this.respond(turn, response, now),
      hold: (turn, now) => this.permissions.askEarly(turn, now)
    })
  }

  // ── requests of this node's clients ──

  /**
   * A client sends a request. Replication finds its coordinator.
   *
   * @param waitMs for how long the client would wait for a later reply
   */
  clientAsked(
    id: number,
    request: ClientRequest,
    caller: Caller,
    waitMs: Millis | undefined,
    now: Millis
  ): void {
    const failure =
      this.#clients.begin(id, sourceOf(caller.address), now) ??
      this.#expectReply(id, request, caller, waitMs, now)
    if (failure !== undefined) {
      this.counts.add('busyClients')
      this.#clients.ended(id, now, true)
      return this.#init.answer(id, { ok: false, failure })
    }
    const coordinates = this.#init.coordinates()
    const located = coordinates === undefined ? caller : { ...caller, coordinates }
    this.#init.replication.request(id, request, located, now)
  }

  #expectReply(
    id: number,
    request: ClientRequest,
    { capability, address }: Caller,
    waitMs: Millis | undefined,
    now: Millis
  ): Failure | undefined {
    if (waitMs === undefined || capability === undefined) return undefined
    return this.replies.expect(id, request, capability, now + waitMs, address)
  }

  /** Replication has the response to a client's request. The client gets it now, or waits for a later reply. */
  clientAnswered(id: number, response: ClientResponse, now: Millis): void {
    this.#clients.ended(id, now, isBusy(response))
    const answer = this.replies.responded(id, response)
    if (answer !== undefined) this.#init.answer(id, answer)
  }

  // ── requests that this node coordinates ──

  /** This node coordinates a request of its own client. */
  coordinate(client: number, request: ClientRequest, caller: Caller, now: Millis): void {
    const failure = this.#init.declines()
    if (failure !== undefined) this.#init.replication.coordinated(client, { ok: false, failure })
    else this.#begin(this.#next++, { client }, request, caller, now)
  }

  /** A peer hands a request over. Answered by a `response`. */
  peerAsked(from: NodeId, { id, request, caller, knows }: Message & { type: 'request' }, now: Millis): void {
    if ('conditions' in request && this.#isRepeated(from, id)) return
    const turn = this.#next++
    const failure = unproven(caller, from) ?? this.#init.declines() ?? this.#admitPeer(turn, from, now)
    if (failure !== undefined) return this.#reply(from, id, { ok: false, failure })
    const origin = { peer: from, question: id, knows }
    if (request.op !== 'get' || !request.seconded) return this.#begin(turn, origin, request, caller, now)
    const { seconded: _, ...get } = request
    this.#seconded.set(turn, { request: get, caller })
    this.#begin(turn, origin, { ...get, alone: true, direct: true }, caller, now)
  }

  /** The turn reads its object. What the node that handed it over knows of the object need not be read there. */
  read({ turn, key, scope }: ObjectsEffect & { type: 'read' }, now: Millis): void {
    const origin = this.#origins.get(turn)
    const told =
      origin !== undefined && 'peer' in origin && origin.knows !== undefined
        ? { by: origin.peer, knows: origin.knows }
        : undefined
    this.#init.replication.read(turn, key, scope, now, told)
  }

  /** A quorum has answered the turn's read. */
  reconciled(turn: number, object: ReadObject, now: Millis): void {
    const failure = this.repeats.read(turn, object, now)
    if (failure === undefined) this.#init.objects.reconciled(turn, object, now)
    else this.#init.objects.unread(turn, failure)
  }

  /** The turn needs permission to write, or to call other nodes. */
  permit(turn: number, now: Millis): void {
    if (this.repeats.mayAct(turn)) this.permissions.needed(turn, now)
    else this.#init.objects.permitted(turn, false)
  }

  #askPermission(turn: number, now: Millis): void {
    const origin = this.#origins.get(turn)
    if (origin === undefined) throw new Error(`turn ${turn} has no origin`)
    this.#init.replication.permit(turn, origin, now)
  }

  /** The turn of a request is over. */
  respond(turn: number, response: ClientResponse, now: Millis): void {
    const origin = this.#origins.get(turn)
    if (origin === undefined) throw new Error(`turn ${turn} was answered twice`)
    const seconded = this.#seconded.get(turn)
    this.#seconded.delete(turn)
    if (seconded !== undefined && !response.ok)
      return this.#begin(turn, origin, seconded.request, seconded.caller, now)
    if (seconded !== undefined && response.ok && response.op === 'get')
      response = { ...response, alone: true }
    response = this.repeats.ended(turn, response, now)
    this.#origins.delete(turn)
    this.permissions.ended(turn)
    this.#peers.ended(turn, now, isBusy(response))
    if ('client' in origin) this.#init.replication.coordinated(origin.client, response)
    else this.#reply(origin.peer, origin.question, response)
  }

  // An earlier version would take a code that it does not know for a failure of the object. With STORAGE_FAILED it asks the next
  // coordinator.
  #reply(to: NodeId, id: MessageId, response: ClientResponse): void {
    const { send, reads } = this.#init
    const form = response.ok ? undefined : FORM_OF[response.failure.code]
    const isUnknown = !response.ok && form !== undefined && !reads(to, form)
    const known: ClientResponse = isUnknown
      ? { ok: false, failure: { ...response.failure, code: 'STORAGE_FAILED' } }
      : reads(to, FORMS.written)
        ? response
        : shortened(response)
    send(to, { type: 'response', id, response: known })
  }

  #begin(turn: number, origin: Origin, request: ClientRequest, caller: Caller, now: Millis): void {
    this.#origins.set(turn, origin)
    if ('peer' in origin && !this.#seconded.has(turn)) this.permissions.begun(turn, request, now)
    this.repeats.arrive(turn, request, caller, now)
  }

  // A request with conditions is only coordinated by the first node of the list that is up. Two coordinators could both find that there is
  // no object, and both make one.
  #run(turn: number, request: ClientRequest, caller: Caller, now: Millis): void {
    const { objects, replication } = this.#init
    if (!('conditions' in request)) return objects.arrive(turn, request, caller, now)
    replication.nodesOf(request.key, now, (list) => {
      const first = this.#firstOf(list)
      if (first === this.#init.self) objects.arrive(turn, request, caller, now)
      else this.respond(turn, { ok: false, failure: decidedBy(first) }, now)
    })
  }

  // If the message arrives twice, the second request would find its condition broken by the first.
  #isRepeated(from: NodeId, id: MessageId): boolean {
    const name = `${from} ${id}`
    const isRepeated = this.#conditional.get(name) === true
    this.#conditional.set(name, true)
    return isRepeated
  }

  #admitPeer(turn: number, from: NodeId, now: Millis): Failure | undefined {
    const failure = this.#peers.begin(turn, from, now)
    if (failure !== undefined) this.counts.add('busyPeers')
    return failure
  }

  /** The first node of the list that is up, as far as this node knows. */
  #firstOf(list: readonly NodeId[]): NodeId | undefined {
    const { self, isDown } = this.#init
    return list.find((node) => node === self || !isDown(node))
  }

  // ── events that no request caused ──

  /** Versions of the object met in this node's copy, or a timer of it is due. */
  runInBackground(event: ReplicationEffect & { type: 'merge' | 'timer' }, now: Millis): void {
    const { objects, self, declines } = this.#init
    const { key } = event
    const turn = this.#next++
    this.#background.set(turn, event)
    if (declines() !== undefined) return this.backgroundEnded(turn, false, now)
    const request =
      event.type === 'merge' ? { op: 'merge' as const, key } : { op: 'tick' as const, key, on: event.on }
    objects.arrive(turn, request, { id: self }, now)
  }

  /** The object wants to choose who holds copies of it. It does so at the first of its nodes that is up. */
  select(key: Key, now: Millis): void {
    const { objects, replication, self, declines } = this.#init
    replication.nodesOf(key, now, (list) => {
      if (this.#firstOf(list) !== self || declines() !== undefined) return
      const turn = this.#next++
      this.#background.set(turn, { type: 'select', key })
      objects.arrive(turn, { op: 'select', key, neighbors: list.slice(0, REPLICAS) }, { id: self }, now)
    })
  }

  /** @param done whether the event had its turn; otherwise the object could not be read or written, or its handler not be run */
  backgroundEnded(turn: number, done: boolean, now: Millis): void {
    const event = this.#background.get(turn)
    this.#background.delete(turn)
    if (event === undefined) throw new Error(`turn ${turn} ended twice`)
    const { replication } = this.#init
    if (event.type === 'merge') replication.background(now).merges.merged(event.key, done)
    if (event.type === 'timer') replication.timers(now).ran(event.key, done)
  }
}

/** The client's node reads `decides`, and sends the request there. */
function decidedBy(first = 'another node'): Failure {
  const message = `the nodes do not agree at the moment on who decides about the object, and ${first} does; try again`
  return { code: 'NO_REPLICA', message, details: { decides: first } }
}

/** The channel proves who `from` is. A request that names another caller is refused. */
function unproven(caller: Caller, from: NodeId): Failure | undefined {
  if (caller.id === from) return undefined
  const message = `the request names the caller ${caller.id}, but came over the channel of ${from}`
  return { code: 'CALLER_UNPROVEN', message }
}

function isBusy(response: ClientResponse): boolean {
  return !response.ok && response.failure.code === 'BUSY'
}
