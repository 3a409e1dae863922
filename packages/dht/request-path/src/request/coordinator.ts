// A request at the node that serves it: its coordinator, or the node that the client asked (its
// origin). plan.ts explains these roles. Each request gets a turn: one event of one object in the
// objects core, which runs the handlers.
//
//   arrived ──► refused: a bad proof, a node that may not coordinate, or no room
//      └──► answered from memory, if it is a retry (receipts.ts)
//      └──► locking (locks.ts) ──► reading ──► running handlers
//           ──► asking for permission (permission.ts) ──► writing ──► answered
//
// A turn is restricted if this node is not the coordinator, or answers a checked get
// (dht/objects/src/events/restricted.ts). It then has no side effects that a retry or a second
// coordinator could repeat, so it skips the memory of answers and does not ask for permission
// early.
//
// To "decline" is to fail a request without having done anything, so that the origin can safely ask
// the next node (declining.ts). The failure carries a mark, which the next node receives as
// `caller.declined`:
//
//   TROUBLE    The problem lies with this node, so another one may succeed.
//   `limits`   The request exceeds a limit. The mark is a digest of this node's limits, and a node
//              with the same digest does not try again.
//
// A request with `alone` uses only this node's copy, so it is never passed on.
//
// Invariants:
// 1. A turn is answered at most once. Only the duplicate of a peer's message gets no answer.
// 2. A turn that has called another node, or may have stored its write at one, never declines. The
//    next coordinator would repeat that effect.
// 3. A turn's lock and its place in the admission limit are released before it is answered.

import { Counts, LruMap, type Millis, TransitMap } from '@halley/basics'
import {
  type Caller,
  type ClientRequest,
  type ClientResponse,
  conditionsOf,
  type Failure,
  HEDGE_DECLINED,
  isGetOrCall,
  type Key,
  type Message,
  type MessageId,
  mayExport,
  mayTakeEffect,
  type NodeId,
  OUT_OF_TURN,
  OUTCOME_UNKNOWN,
  type Quorum,
  type ReadObject,
  raisedQuorum,
  withUnknownOutcome
} from '@halley/model'
import type { ObjectsEffect, ObjectsOptions } from '@halley/objects'
import type { Replication, ReplicationOptions } from '@halley/replication'
import { ADMISSION_COUNTS } from '../counts.ts'
import type { Parts } from '../parts.ts'
import { Admission, type AdmissionOptions, isBusy } from './admission.ts'
import { declined, isLimit, isNodesOwn, TROUBLE } from './declining.ts'
import { Locks, type LocksInit } from './locks.ts'
import {
  type PermissionLink,
  Permissions,
  type Requester,
  requestPermission
} from './permission.ts'
import { NOTHING_STORED, Repeats } from './receipts.ts'

export interface CoordinatorInit extends Parts, PermissionLink, LocksInit {
  readonly options: AdmissionOptions & ReplicationOptions & Pick<ObjectsOptions, 'replicasAtMost'>
  readonly replication: Replication
  /** Answers this node's own origin. */
  readonly answer: (client: number, response: ClientResponse) => void
}

/** The share of the capacity for peers' requests that one peer may use. */
const SHARE_OF_ONE_PEER = 0.75

/**
 * How many recent requests that may write are remembered, so that a duplicated message is noticed.
 */
const WRITES_REMEMBERED = 1_000

/** A turn that has not been answered. */
interface OpenTurn {
  readonly requester: Requester
  readonly request: ClientRequest
  readonly receivedAt: Millis
  /** What the turn has done so far. That decides whether it may still decline. */
  effect:
    | 'none'
    /** It has begun a write. */
    | 'write'
    /** Its handler has called another node. That cannot be taken back, so this state is final. */
    | 'call'
    /** It is a retry, and is answered with the response to an earlier attempt. */
    | 'recalled'
}

/** A get that is first answered from this node's copy, for its origin to check (plan.ts). */
interface CheckedGet {
  readonly request: ClientRequest
  readonly caller: Caller
}

const SAME_LIMITS: Failure = {
  code: HEDGE_DECLINED,
  message: 'this node has the same limits as the one that has refused the request'
}

const LOOKUP_FAILED: Failure = {
  code: 'NO_REPLICA',
  message: 'this node has found no node near the calling object; try again'
}

export class Coordinator {
  readonly counts = new Counts({ busyPeers: ADMISSION_COUNTS.busyPeers })
  readonly permissions: Permissions
  /** Recognizes retries, and remembers the answers for them. */
  readonly repeats: Repeats
  readonly locks: Locks
  readonly #init: CoordinatorInit
  readonly #turns = new TransitMap<number, OpenTurn>()
  /** Checked gets that try this node's own copy first. */
  readonly #checked = new TransitMap<number, CheckedGet>()
  readonly #admission: Admission
  readonly #recentWrites = new LruMap<string, true>(WRITES_REMEMBERED)

  constructor(init: CoordinatorInit) {
    const { self, options, objects, traits, wall } = init
    this.#init = init
    this.#admission = new Admission(options, SHARE_OF_ONE_PEER)
    this.permissions = new Permissions({
      traits,
      ask: (turn) => this.#askPermission(turn),
      onDecision: (turn, granted) => objects.permitted(turn, granted),
      objects
    })
    this.locks = new Locks(init)
    this.repeats = new Repeats({
      self,
      wall,
      isOwnActor: (actor) => init.replication.shared.replica.hasWrittenAs(actor),
      run: (turn, request, caller, after) => this.#runUnlessStalled(turn, request, caller, after),
      recheck: (turn, request, caller) => {
        this.#note(turn, 'recalled')
        objects.arrive(turn, request, caller, init.now())
      },
      answer: (turn, response) => {
        // An answer from memory must not become a decline. OUT_OF_TURN may, because nothing has
        // run.
        if (response.ok || response.failure !== OUT_OF_TURN) this.#note(turn, 'recalled')
        this.respond(turn, response)
      },
      hold: (turn) => this.permissions.askEarly(turn)
    })
  }

  // ── arrived ──

  /** A request whose origin is this node. */
  fromClient(client: number, request: ClientRequest, caller: Caller, isRestricted: boolean): void {
    const { declines, answer, nextTurn, now } = this.#init
    const failure = declines(isRestricted || 'ownCopy' in request)
    if (failure !== undefined) return answer(client, { ok: false, failure })
    const turn = nextTurn()
    this.#turns.set(turn, { requester: { client }, request, receivedAt: now(), effect: 'none' })
    if (isRestricted) this.#runRestricted(turn, request, caller)
    else this.repeats.arrive(turn, request, caller, now())
  }

  /** A request from another node. Answered by a `response`. */
  fromPeer(from: NodeId, message: Message & { type: 'request' }): void {
    const { id, request, knows, via } = message
    const { proofs, declines, nextTurn, took, now } = this.#init
    // Only a checked get has `via`. It first runs on this node's copy, where it may change nothing.
    const mayWrite = !isGetOrCall(request) || via === undefined
    if (mayWrite) {
      const arrival = this.#recordArrival(from, id)
      if (arrival === 'duplicate') return
    }

    const caller = proofs.prove(request, message.caller)
    if ('code' in caller) return this.#refuse(from, message, caller)
    const turn = nextTurn()
    const quorum = message.caller.quorum && this.#bounded(message.caller.quorum)
    const failure = callerMismatch(caller, from) ?? declines() ?? quorumFailure(quorum)
    if (failure !== undefined) return this.#refuse(from, message, failure)
    const busy = this.#admit(turn, from)
    if (busy !== undefined) return this.#refuse(from, message, busy)

    const requester = { peer: from, rpc: id, knows, quorum }
    this.#turns.set(turn, { requester, request, receivedAt: now(), effect: 'none' })
    this.#checkCallingObject(turn, caller, () => {
      if (mayWrite) {
        if ('alone' in request) took('one-replica')
        return this.#beginForPeer(turn, request, caller)
      }
      this.#checked.set(turn, { request, caller })
      this.#runRestricted(turn, { ...request, alone: true }, caller)
    })
  }

  /** A stalled node refuses a restricted turn, and the request then takes another way. */
  #runRestricted(turn: number, request: ClientRequest, caller: Caller): void {
    const { stalls, objects, now } = this.#init
    const { failure } = stalls
    if (failure !== undefined) return this.respond(turn, { ok: false, failure })
    objects.arrive(turn, { ...request, restriction: 'no-side-effects' }, caller, now())
  }

  /**
   * Handlers trust `caller.object`. So on an open network, only a node that could have run that
   * object may name it: one on its preference list.
   */
  #checkCallingObject(turn: number, { id, object }: Caller, proceed: () => void): void {
    const { options, replication, now } = this.#init
    if (object === undefined || mayExport(options, id)) return proceed()
    replication.nodesOf(object, now(), (cached) => {
      if (cached.includes(id)) return proceed()
      replication.shared.preferences.findAnew(object, (list) => {
        if (list.includes(id)) proceed()
        else
          this.respond(turn, { ok: false, failure: list.length > 0 ? tooFar(id) : LOOKUP_FAILED })
      })
    })
  }

  /** The quorum of the caller's node, with N capped as it is for an object. */
  #bounded(quorum: Quorum): Quorum {
    const { options } = this.#init
    const most = Math.max(options.replicasAtMost, options.quorum.n)
    return quorum.n > most ? { ...quorum, n: most } : quorum
  }

  // Detects a duplicated message. With two turns for one request, one could report a failure while
  // the other goes on to write.
  #recordArrival(from: NodeId, id: MessageId): 'first' | 'duplicate' {
    const name = `${from} ${id}`
    const isDuplicate = this.#recentWrites.get(name) === true
    this.#recentWrites.set(name, true)
    return isDuplicate ? 'duplicate' : 'first'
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

  // A stalled node declines gets too, because they would queue behind the object's unfinished
  // events.
  #runUnlessStalled(turn: number, request: ClientRequest, caller: Caller, after?: number): void {
    const { stalls, replication, options, now } = this.#init
    const { failure } = stalls
    if (failure === undefined || 'alone' in request) return this.#run(turn, request, caller, after)
    replication.nodesOf(request.key, now(), (list) => {
      if (stalls.hasSuccessor(list.slice(0, options.quorum.n)))
        this.respond(turn, { ok: false, failure })
      else this.#run(turn, request, caller, after)
    })
  }

  // ── locking ──

  #run(turn: number, request: ClientRequest, caller: Caller, after?: number): void {
    const { objects, limits, now } = this.#init
    // A node with the same limits has declined the request already.
    if (caller.declined === limits) return this.respond(turn, { ok: false, failure: SAME_LIMITS })
    // If this node gets no lock, `decider` names the node that should coordinate instead.
    const arrive = (decider?: NodeId): void => {
      if (decider !== undefined)
        return this.respond(turn, { ok: false, failure: redirectTo(decider) })
      this.permissions.running(turn)
      objects.arrive(turn, request, caller, now(), after, this.#turns.get(turn)?.receivedAt)
    }
    // A request with conditions, or one that another node has declined, also borrows the lock of
    // the key's first node (locks.ts). One that can have no effect needs no lock.
    if (conditionsOf(request) !== undefined)
      this.locks.acquire(turn, request.key, 'conditions', arrive)
    else if ('alone' in request || !mayTakeEffect(request)) arrive()
    else
      this.locks.acquire(
        turn,
        request.key,
        caller.declined === undefined ? undefined : 'refused',
        arrive
      )
  }

  // ── reading ──

  /**
   * The turn reads its object. If the origin has sent the versions of its copy along, that copy
   * need not be read.
   */
  read({ turn, key, scope }: ObjectsEffect & { type: 'read' }): void {
    const requester = this.#turns.get(turn)?.requester
    const origin = requester !== undefined && 'peer' in requester ? requester : undefined
    const sent = origin?.knows && { by: origin.peer, knows: origin.knows }
    const wanted = this.locks.followsAnother(turn) ? { ...scope, everyone: true } : scope
    // The write takes its quorum from the read: that of the put or of the object, or else the
    // higher of this node's and the origin's.
    const quorum = scope.quorum ?? raisedQuorum(this.#init.options.quorum, origin?.quorum)
    const raised = quorum === undefined ? wanted : { ...wanted, quorum }
    this.#init.replication.read(turn, key, raised, this.#init.now(), sent)
  }

  /** A quorum has answered the turn's read. */
  reconciled(turn: number, object: ReadObject): void {
    const { objects, now } = this.#init
    const failure = this.repeats.read(turn, object, now())
    if (failure === undefined) objects.reconciled(turn, object, now())
    else objects.unread(turn, failure)
  }

  /**
   * The turn has waited behind other turns, and has read this node's copy again. A retry is checked
   * again too, because the write of an earlier attempt may have arrived meanwhile, in the copy or
   * in a quorum read of those turns.
   */
  refreshed(turn: number, copy: Pick<ReadObject, 'record' | 'local'>): void {
    const { objects, now } = this.#init
    const failure = this.repeats.read(turn, objects.withUnwritten(turn, copy), now())
    if (failure === undefined) objects.refreshed(turn, copy, now())
    else objects.unread(turn, failure)
  }

  // ── asking for permission ──

  /** The turn needs permission to write, or to call other nodes. */
  permit(turn: number): void {
    const holdsLock = this.locks.renew(turn)
    if (!holdsLock) return this.#init.objects.permitted(turn, false)
    // A retry must not act if an earlier attempt may have taken effect.
    const mayAct = this.repeats.mayAct(turn)
    if (mayAct) this.permissions.needed(turn)
    else this.#init.objects.permitted(turn, false)
  }

  #askPermission(turn: number): void {
    const requester = this.#turns.get(turn)?.requester
    if (requester === undefined)
      return this.#init.broken('a request asked for permission after its answer')
    requestPermission(this.#init, requester, (granted) => this.permissions.answered(turn, granted))
  }

  // ── writing ──

  /** The turn begins a write, or its handler calls another node. */
  acts(turn: number, effect: 'write' | 'call'): void {
    this.#note(turn, effect)
    this.repeats.acts(turn, effect)
  }

  #note(turn: number, effect: OpenTurn['effect']): void {
    const open = this.#turns.get(turn)
    if (open !== undefined && open.effect !== 'call') open.effect = effect
  }

  // ── answered ──

  /**
   * The turn is over. A checked get that failed on this node's own copy starts again, as a
   * forwarded one.
   */
  respond(turn: number, outcome: ClientResponse): void {
    const open = this.#turns.get(turn)
    if (open === undefined) return this.#init.broken('a coordinator answered a request twice')
    const { requester } = open
    const checked = this.#checked.get(turn)
    this.#checked.delete(turn)
    const now = this.#init.now()
    if (checked !== undefined && !outcome.ok && 'peer' in requester)
      return this.#restartAsForwarded(turn, checked, requester.peer, requester.rpc)

    const isFromOwnCopy = checked !== undefined && outcome.ok && outcome.op === 'get'
    const response: ClientResponse = isFromOwnCopy
      ? { ...outcome, alone: true }
      : this.#recordOutcome(turn, open, outcome)
    this.#turns.delete(turn)
    this.permissions.ended(turn)
    this.#admission.ended(turn, now, isBusy(response))
    this.locks.release(turn)
    if ('client' in requester) this.#init.answer(requester.client, response)
    else this.#reply(requester.peer, requester.rpc, response)
  }

  /**
   * From here on the get may write, so it needs the check for duplicates that `fromPeer` has
   * skipped.
   */
  #restartAsForwarded(
    turn: number,
    { request, caller }: CheckedGet,
    from: NodeId,
    id: MessageId
  ): void {
    const arrival = this.#recordArrival(from, id)
    if (arrival === 'first') return this.#beginForPeer(turn, request, caller)
    this.#turns.delete(turn)
    this.#admission.ended(turn, this.#init.now(), true)
  }

  /**
   * Remembers the outcome for retries, and returns the response. If the turn has done nothing, its
   * failure may become a decline.
   */
  #recordOutcome(turn: number, open: OpenTurn, outcome: ClientResponse): ClientResponse {
    // Defined if this node can vouch that it has run no earlier attempt of a retry. Later nodes
    // then disregard its writes so far (receipts.ts).
    const cleared = open.effect === 'none' ? this.repeats.clearance(turn) : undefined
    const response = this.repeats.ended(turn, outcome, this.#init.now())
    if (outcome.ok || response.ok || !hasDoneNothing(open, outcome.failure)) return response

    // A store that the disk has refused may still be there after a crash.
    const mayAppear = open.effect === 'write' && outcome.failure.code === 'STORAGE_FAILED'
    const told = mayAppear ? withUnknownOutcome(response.failure) : response.failure
    // `cause` decides whether the failure becomes a decline. A retry that is in doubt here is
    // declined for that reason, because the next node may remember its answer.
    const cause = told === OUTCOME_UNKNOWN ? told : outcome.failure
    return { ok: false, failure: this.#marked(open.request, cause, told, cleared) }
  }

  // Refuses a peer's request before its turn begins. A checked get is refused without a mark,
  // because a decline tells the origin that this node will not write. If the message was
  // duplicated, the turn of the other copy may be writing.
  #refuse(to: NodeId, { id, request, via }: Message & { type: 'request' }, failure: Failure): void {
    const told = via === undefined ? this.#marked(request, failure) : failure
    this.#reply(to, id, { ok: false, failure: told })
  }

  /**
   * Marks the failure as a decline, if another node may be able to serve the request. This node
   * must not have acted on the request.
   *
   * @param told what the origin is told of the failure
   * @param cleared present if this node has run no earlier attempt of the request (see
   *   `#recordOutcome`)
   */
  #marked(request: ClientRequest, failure: Failure, told = failure, cleared?: string): Failure {
    // No other node can answer for this one's copy.
    if ('alone' in request) return told
    if (failure === SAME_LIMITS || this.#isLimit(request.key, failure))
      return declined(told, this.#init.limits, cleared)
    // OUT_OF_TURN is declined too: the predecessor of this pipelined call may have been declined,
    // and have run at the next node.
    return isNodesOwn(failure) || failure === OUT_OF_TURN ? declined(told, TROUBLE, cleared) : told
  }

  /** Whether the failure comes from a limit that a node with the same settings would reach too. */
  #isLimit(key: Key, failure: Failure): boolean {
    const { objects, options } = this.#init
    const { code, details } = failure
    // A full queue of one object counts as a limit: its events run one at a time, so a second node
    // would not help.
    if (code === 'BUSY') return details?.retryAfterMs === undefined && objects.eventsOf(key) > 0
    // On an open network a full node is no shared limit: each node fills up by itself, and then
    // refuses copies too.
    const isFull = code === 'STORAGE_EXCEEDED' && details?.allowed === options.storageBytes
    return isLimit(failure) && !(isFull && options.isOpenNetwork)
  }

  #reply(to: NodeId, id: MessageId, response: ClientResponse): void {
    this.#init.send(to, { type: 'response', id, response })
  }
}

/** Whether the failed turn has had no effect: it began none, or its write stored nothing. */
function hasDoneNothing({ effect }: OpenTurn, { code, details }: Failure): boolean {
  return (
    effect === 'none' ||
    (effect === 'write' && NOTHING_STORED.has(code) && details?.outcome === undefined)
  )
}

function quorumFailure(quorum: Quorum | undefined): Failure | undefined {
  if (quorum === undefined || Math.max(quorum.r, quorum.w) <= quorum.n) return undefined
  const message = `the caller's node has R = ${quorum.r} and W = ${quorum.w}; this node allows at most ${quorum.n} copies`
  return { code: 'QUORUM_INVALID', message }
}

/**
 * The failure that makes the origin send the request to `first`, which it finds in the detail
 * `decides`.
 */
function redirectTo(first: NodeId): Failure {
  const message = `the nodes do not agree at the moment on who decides about the object, and ${first} does; try again`
  return { code: 'NO_REPLICA', message, details: { decides: first } }
}

function tooFar(node: NodeId): Failure {
  const message = `the request names a calling object, but came from ${node}, which is far from that object's key`
  return { code: 'CALLER_UNPROVEN', message }
}

/** The channel proves who `from` is. A request that names another caller is refused. */
function callerMismatch(caller: Caller, from: NodeId): Failure | undefined {
  if (caller.id === from) return undefined
  const message = `the request names the caller ${caller.id}, but came over the channel of ${from}`
  return { code: 'CALLER_UNPROVEN', message }
}
