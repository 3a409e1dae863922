// A request at the node that serves it: its coordinator or, on the `direct` way, the node that the client asked (its origin). plan.ts
// explains these roles. Each request gets a turn: one event of one object in the objects core, which runs the handlers.
//
//   arrived ──► refused: a bad proof, a node that may not coordinate, or no room
//      └──► answered from memory, if it is a retry (receipts.ts)
//      └──► reading ──► running handlers ──► asking for permission (permission.ts) ──► writing ──► answered
//
// Two ways of plan.ts restrict what the turn may do (objects/src/events/direct.ts). They have no side effects that a retry or a second
// coordinator could repeat, so they skip the memory of answers and do not ask for permission early.
import {
  type Caller,
  type ClientRequest,
  type ClientResponse,
  Counts,
  type Failure,
  IdMap,
  isGetOrCall,
  LruMap,
  type Message,
  type MessageId,
  type Millis,
  type NodeId,
  type ReadObject,
  TransitMap
} from '@halley/model'
import type { Objects, ObjectsEffect } from '@halley/objects'
import type { Replication, ReplicationOptions } from '@halley/replication'
import { ADMISSION_COUNTS } from '../counts.ts'
import { Admission, type AdmissionOptions, isBusy } from './admission.ts'
import type { KeyHints } from './key-hints.ts'
import { type PermissionLink, Permissions, type Requester, requestPermission } from './permission.ts'
import type { Way } from './plan.ts'
import type { Proofs } from './proofs.ts'
import { Repeats } from './receipts.ts'

export interface CoordinatorInit extends PermissionLink {
  readonly self: NodeId
  readonly options: AdmissionOptions & ReplicationOptions
  readonly objects: Objects
  readonly replication: Replication
  readonly hints: KeyHints
  readonly proofs: Proofs
  readonly wall: () => Millis
  readonly nextTurn: () => number
  /** The reason why this node may not coordinate now, or undefined. @param storesNothing the request leaves no copy here */
  readonly declines: (storesNothing?: boolean) => Failure | undefined
  /** The first node of the list that this node considers up. */
  readonly firstUp: (list: readonly NodeId[]) => NodeId | undefined
  /** Reports a failed assertion. */
  readonly broken: (message: string) => void
  /** Reports a way (plan.ts) that the request's origin does not report itself. */
  readonly took: (way: Way) => void
  /** Answers this node's own origin. */
  readonly answer: (client: number, response: ClientResponse) => void
}

/** The share of the capacity for peers' requests that one peer may use. */
const SHARE_OF_ONE_PEER = 0.75

/** Requests that may write and are remembered, so that a duplicated message is noticed. */
const WRITES_REMEMBERED = 1_000

export class Coordinator {
  readonly counts = new Counts({ busyPeers: ADMISSION_COUNTS.busyPeers })
  readonly permissions: Permissions
  readonly repeats: Repeats
  readonly #init: CoordinatorInit
  readonly #requesters = new IdMap<Requester>()
  /** Checked gets that try this node's own copy first. */
  readonly #checked = new TransitMap<number, { readonly request: ClientRequest; readonly caller: Caller }>()
  readonly #admission: Admission
  readonly #recentWrites = new LruMap<string, true>(WRITES_REMEMBERED)

  constructor(init: CoordinatorInit) {
    const { self, options, objects, hints, wall } = init
    this.#init = init
    this.#admission = new Admission(options, SHARE_OF_ONE_PEER)
    this.permissions = new Permissions({
      hints,
      ask: (turn) => this.#askPermission(turn),
      onDecision: (turn, granted) => objects.permitted(turn, granted),
      objects
    })
    this.repeats = new Repeats({
      self,
      wall,
      isOwnActor: (actor) => init.replication.shared.replica.hasWrittenAs(actor),
      run: (turn, request, caller, after) => this.#run(turn, request, caller, after),
      answer: (turn, response) => this.respond(turn, response),
      hold: (turn) => this.permissions.askEarly(turn)
    })
  }

  // ── arrived ──

  /** A request whose origin is this node. */
  fromClient(client: number, request: ClientRequest, caller: Caller, via: 'direct' | 'local'): void {
    const { declines, answer, nextTurn, objects, now } = this.#init
    const failure = declines(via === 'direct' || 'ownCopy' in request)
    if (failure !== undefined) return answer(client, { ok: false, failure })
    const turn = nextTurn()
    this.#requesters.set(turn, { client })
    if (via === 'local') this.repeats.arrive(turn, request, caller, now())
    else objects.arrive(turn, { ...request, restriction: 'no-side-effects' }, caller, now())
  }

  /** A request from another node. Answered by a `response`. */
  fromPeer(from: NodeId, message: Message & { type: 'request' }): void {
    const { id, request, knows, via } = message
    const { proofs, declines, nextTurn, objects, took, now } = this.#init
    const caller = proofs.prove(request, message.caller)
    if ('code' in caller) return this.#reply(from, id, { ok: false, failure: caller })
    const mayWrite = !isGetOrCall(request) || via === undefined
    if (mayWrite && this.#isDuplicate(from, id)) return
    const turn = nextTurn()
    const failure = callerMismatch(caller, from) ?? declines() ?? this.#admit(turn, from)
    if (failure !== undefined) return this.#reply(from, id, { ok: false, failure })
    this.#requesters.set(turn, { peer: from, rpc: id, knows })
    if (mayWrite) {
      if ('alone' in request) took('one-replica')
      return this.#beginForPeer(turn, request, caller)
    }
    this.#checked.set(turn, { request, caller })
    objects.arrive(turn, { ...request, alone: true, restriction: 'no-side-effects' }, caller, now())
  }

  // If a request that may write arrived twice, one turn could refuse it or find nothing to do, and answer while the other has yet to write.
  #isDuplicate(from: NodeId, id: MessageId): boolean {
    const name = `${from} ${id}`
    const isDuplicate = this.#recentWrites.get(name) === true
    this.#recentWrites.set(name, true)
    return isDuplicate
  }

  #admit(turn: number, from: NodeId): Failure | undefined {
    const failure = this.#admission.begin(turn, from, this.#init.now())
    if (failure !== undefined) this.counts.add('busyPeers')
    return failure
  }

  #beginForPeer(turn: number, request: ClientRequest, caller: Caller): void {
    this.permissions.begun(turn, request)
    this.repeats.arrive(turn, request, caller, this.#init.now())
  }

  // Only the first node that is up coordinates a request with conditions. Two coordinators could both find no object, and both create one.
  #run(turn: number, request: ClientRequest, caller: Caller, after?: number): void {
    const { self, objects, replication, firstUp } = this.#init
    const now = this.#init.now()
    const arrive = (): void => {
      this.permissions.running(turn)
      objects.arrive(turn, request, caller, now, after)
    }
    if (!('conditions' in request)) return arrive()
    replication.nodesOf(request.key, now, (list) => {
      const first = firstUp(list)
      if (first === self) arrive()
      else this.respond(turn, { ok: false, failure: redirectTo(first) })
    })
  }

  // ── reading ──

  /** The turn reads its object. Versions that the origin has sent along save reading its copy. */
  read({ turn, key, scope }: ObjectsEffect & { type: 'read' }): void {
    const requester = this.#requesters.get(turn)
    const sent =
      requester !== undefined && 'peer' in requester && requester.knows !== undefined
        ? { by: requester.peer, knows: requester.knows }
        : undefined
    this.#init.replication.read(turn, key, scope, this.#init.now(), sent)
  }

  /** A quorum has answered the turn's read. */
  reconciled(turn: number, object: ReadObject): void {
    const { objects, now } = this.#init
    const failure = this.repeats.read(turn, object, now())
    if (failure === undefined) objects.reconciled(turn, object, now())
    else objects.unread(turn, failure)
  }

  /** The turn has waited for others, and has read this node's copy again. That may now hold the write of an earlier attempt. */
  refreshed(turn: number, copy: Pick<ReadObject, 'record' | 'local'>): void {
    const { objects, now } = this.#init
    const failure = this.repeats.read(turn, copy, now())
    if (failure === undefined) objects.refreshed(turn, copy, now())
    else objects.unread(turn, failure)
  }

  // ── asking for permission ──

  /** The turn needs permission to write, or to call other nodes. */
  permit(turn: number): void {
    if (this.repeats.mayAct(turn)) this.permissions.needed(turn)
    else this.#init.objects.permitted(turn, false)
  }

  #askPermission(turn: number): void {
    const requester = this.#requesters.get(turn)
    if (requester === undefined) return this.#init.broken('a request asked for permission after its answer')
    requestPermission(this.#init, requester, (granted) => this.permissions.answered(turn, granted))
  }

  // ── answered ──

  /** The turn is over. A checked get that failed on this node's own copy starts again, as a forwarded one. */
  respond(turn: number, outcome: ClientResponse): void {
    const requester = this.#requesters.get(turn)
    if (requester === undefined) return this.#init.broken('a coordinator answered a request twice')
    const checked = this.#checked.get(turn)
    this.#checked.delete(turn)
    if (checked !== undefined && !outcome.ok) return this.#beginForPeer(turn, checked.request, checked.caller)
    const now = this.#init.now()
    const isFromOwnCopy = checked !== undefined && outcome.ok && outcome.op === 'get'
    const response: ClientResponse = isFromOwnCopy
      ? { ...outcome, alone: true }
      : this.repeats.ended(turn, outcome, now)
    this.#requesters.delete(turn)
    this.permissions.ended(turn)
    this.#admission.ended(turn, now, isBusy(response))
    if ('client' in requester) this.#init.answer(requester.client, response)
    else this.#reply(requester.peer, requester.rpc, response)
  }

  #reply(to: NodeId, id: MessageId, response: ClientResponse): void {
    this.#init.send(to, { type: 'response', id, response })
  }
}

/** The origin reads `decides`, and redirects the request there. */
function redirectTo(first = 'another node'): Failure {
  const message = `the nodes do not agree at the moment on who decides about the object, and ${first} does; try again`
  return { code: 'NO_REPLICA', message, details: { decides: first } }
}

/** The channel proves who `from` is. A request that names another caller is refused. */
function callerMismatch(caller: Caller, from: NodeId): Failure | undefined {
  if (caller.id === from) return undefined
  const message = `the request names the caller ${caller.id}, but came over the channel of ${from}`
  return { code: 'CALLER_UNPROVEN', message }
}
