// Makes requests with an id idempotent: each takes effect at most once. A client that has lost an
// answer sends its request again, through any node. The coordinator recognizes the id:
//
//   the id is                     the request
//   remembered                    gets the first answer; if it is another request with that id, it
//                                 is refused
//   in flight                     waits for the attempt that is in flight
//   unknown                       is carried out
//   unknown, but in doubt         is carried out only if that cannot be a second effect; otherwise
//                                 it fails with OUTCOME_UNKNOWN
//
// A retry is in doubt if an earlier attempt may have taken effect without this node remembering it.
// A retry says how long ago its first attempt was sent. It is in doubt if since then this node has
// started, was paused, has lost a peer or has dropped an answer, or another node has written the
// object. It is also in doubt if another node precedes this one in the key's list.
//
// A node in doubt declines the retry (declining.ts), because the next one may remember the answer.
// A node that declines a retry, and would remember any attempt that it has run, "clears" it. That
// vouches that the node has run no earlier attempt. So later nodes disregard that node and its
// writes so far when they look for reasons to doubt.
//
// A retry may also overtake its first attempt, which then arrives late, and perhaps at another
// coordinator. So the write of a retry leaves a receipt in the record
// (dht/model/src/record/receipts.ts). Any attempt that finds its own receipt fails with
// OUTCOME_UNKNOWN.
//
// An origin that misses a refusal moves on, and the next coordinator may make the write. So the
// retry of a write reads the object before it gets a remembered refusal. If another node has
// written meanwhile, or the read fails, the refusal says that the outcome is unknown.
//
// A get is remembered only if it changed something or called another object, so plain gets take no
// memory. The call of a method is also remembered unless it is known to be a first attempt: clients
// pipeline such calls (`Attempt.after`), and a retry must not run after later ones.
//
// A `turn` is this node's number for one attempt. `attempt.elapsedMs` is 0 for a first attempt,
// positive for a retry, and absent if the client does not say.

import { Counts, type Millis, TransitMap } from '@halley/basics'
import {
  type Actor,
  type Attempt,
  awaitsLateReply,
  type Caller,
  CLOCK_SKEW_MS,
  type ClientRequest,
  type ClientResponse,
  descends,
  digestOfRequest,
  FAILURES,
  type Failure,
  fingerprintOf,
  fingerprintsIn,
  idReused,
  isEmptyRecord,
  isGetOrCall,
  isReceipt,
  isTemporary,
  mayTakeEffect,
  type NodeId,
  nameOfPredecessor,
  namesOfAttempt,
  type ObjectRecord,
  OUT_OF_TURN,
  OUTCOME_UNKNOWN,
  REMEMBERED_MS,
  REPLY_LOST,
  type ReadObject,
  sha256,
  sourceOf,
  withUnknownOutcome
} from '@halley/model'
import { effectOf } from '@halley/model/retries'
import { REPEAT_COUNTS } from '../counts.ts'
import { isLimit } from './declining.ts'
import { mayWriteUnasked } from './permission.ts'
import { RememberedAnswers } from './remembered-answers.ts'

export interface RepeatsInit {
  readonly self: NodeId
  readonly wall: () => Millis
  /** Whether this node has written as that actor since it started. */
  readonly isOwnActor: (actor: Actor) => boolean
  /**
   * Carries the request out. `ended` has to follow.
   * @param after the turn of its predecessor, if that is in flight
   */
  readonly run: (turn: number, request: ClientRequest, caller: Caller, after?: number) => void
  /** Reads the object for a request whose refusal is remembered. `read` and `ended` follow. */
  readonly recheck: (turn: number, request: ClientRequest, caller: Caller) => void
  /** Answers the request without carrying it out. */
  readonly answer: (turn: number, response: ClientResponse) => void
  /**
   * The request waits for an earlier attempt. Its origin must not ask another coordinator
   * meanwhile.
   */
  readonly hold: (turn: number) => void
}

/** An attempt at a request with an id. */
interface OpenRequest {
  readonly turn: number
  readonly request: ClientRequest
  readonly caller: Caller
  readonly attempt: Attempt
  /** The names by which another attempt at the same request is recognized. */
  readonly names: readonly string[]
  /** For a retry: when its first attempt was sent. */
  readonly firstSentAt: Millis | undefined
  /** Later attempts that wait for this one. */
  readonly waiting: OpenRequest[]
  /**
   * The remembered refusal of an earlier attempt. The turn only reads, to see whether that still
   * holds.
   */
  refusal?: Failure
  /** Another request has named it as its predecessor. */
  isFollowed?: true
  /** The first side effect that it has begun. */
  effect?: 'write' | 'call'
  /**
   * Set for a get in doubt, which may run as long as it only reads. It becomes `acts` if its
   * handler tries to write or to call, and is stopped.
   */
  doubt?: 'reads' | 'acts'
  /**
   * For a write: whether it has read a recent write of another node, which may be this very
   * request's.
   */
  sawOtherWriter?: boolean
  /** The record that the turn has read, and whether that record has this request's receipt. */
  record?: ObjectRecord
  hasReceipt?: boolean
}

/** What a turn has read. The list is absent if it has only read its own copy again. */
type Read = Pick<ReadObject, 'record'> & Partial<Pick<ReadObject, 'list'>>

/** A retry may have been on its way for this long, which its age does not include. */
const TRANSIT_MS = 10_000

/** After a pause, the node receives its whole backlog within this time. */
export const BACKLOG_MS = 5_000

/** Failures of a write that has stored nothing, unless they say that its outcome is unknown. */
export const NOTHING_STORED: ReadonlySet<string> = new Set(['STORAGE_FAILED', 'STORAGE_EXCEEDED'])

export class Repeats {
  readonly counts = new Counts(REPEAT_COUNTS)
  readonly #init: RepeatsInit
  readonly #answers: RememberedAnswers
  readonly #byTurn = new TransitMap<number, OpenRequest>()
  readonly #byName = new TransitMap<string, OpenRequest>()
  /** This node knows of all attempts that were first sent after this time. */
  #completeSince: Millis = Number.NEGATIVE_INFINITY

  constructor(init: RepeatsInit) {
    this.#init = init
    this.#answers = new RememberedAnswers((answeredAt, why) => {
      if (why === 'full') this.counts.add('answersEvicted')
      this.missedUntil(answeredAt + TRANSIT_MS)
    })
  }

  /**
   * Requests that were first sent before this time may have taken effect without this node knowing.
   */
  missedUntil(time: Millis): void {
    this.#completeSince = Math.max(this.#completeSince, time)
  }

  /**
   * The process resumes after a pause. The retries that have waited for it are older than they say.
   */
  resumed(now: Millis): void {
    this.missedUntil(now + BACKLOG_MS)
  }

  /** A request arrives. It runs, waits for an earlier attempt, or gets that attempt's answer. */
  arrive(turn: number, request: ClientRequest, caller: Caller, now: Millis): void {
    const { attempt } = caller
    if (attempt === undefined || !mayTakeEffect(request))
      return this.#init.run(turn, request, caller)
    const firstSentAt = attempt.elapsedMs ? now - attempt.elapsedMs : undefined
    const names = namesOfAttempt(caller, attempt)
    this.#admit({ turn, request, caller, attempt, names, firstSentAt, waiting: [] }, now)
  }

  /** Applies the first three rows of the table at the top. `read` decides about a doubt later. */
  #admit(entry: OpenRequest, now: Millis): void {
    const { turn, request, caller, attempt, names } = entry
    const { run, answer, hold } = this.#init
    for (const name of names) {
      const first = this.#answers.find(name, now)
      if (first !== undefined) {
        if (first.digest !== digestOfRequest(request, attempt))
          return answer(turn, idReused(caller))
        this.counts.add('repeatsAnswered')
        return this.#replay(entry, first.response)
      }
      const inFlight = this.#byName.get(name)
      if (inFlight !== undefined) {
        inFlight.waiting.push(entry)
        return hold(turn)
      }
    }
    // A pipelined call runs only if its predecessor is in flight here, or has been answered here.
    const after = nameOfPredecessor(caller, attempt)
    const predecessor = after === undefined ? undefined : this.#byName.get(after)
    if (predecessor !== undefined) predecessor.isFollowed = true
    else if (after !== undefined && this.#answers.find(after, now) === undefined)
      return answer(turn, { ok: false, failure: OUT_OF_TURN })
    this.#byTurn.set(turn, entry)
    for (const name of names) this.#byName.set(name, entry)
    run(turn, request, caller, predecessor?.turn)
  }

  /**
   * Answers with a remembered response. A retried write that was refused first reads the object, to
   * see whether another coordinator may have made the write since.
   */
  #replay(entry: OpenRequest, response: ClientResponse): void {
    const { turn, request, caller, firstSentAt } = entry
    const isRetriedWrite = firstSentAt !== undefined && !isGetOrCall(request)
    if (!isRetriedWrite || response.ok || effectOf(response.failure) !== 'none')
      return this.#init.answer(turn, response)
    entry.refusal = response.failure
    this.#byTurn.set(turn, entry)
    this.#init.recheck(turn, request, caller)
  }

  /**
   * The turn has read its object. Returns the failure to end it with, if it is a write that may
   * have been made already.
   */
  read(turn: number, object: Read, now: Millis): Failure | undefined {
    const entry = this.#byTurn.get(turn)
    if (entry === undefined) return undefined
    if (entry.refusal !== undefined)
      return this.#mayBeWrittenElsewhere(entry, object.record, now)
        ? OUTCOME_UNKNOWN
        : entry.refusal
    entry.record = object.record
    entry.hasReceipt = this.#wasOvertaken(entry, object.record, now)
    if (entry.hasReceipt) return this.#outcomeUnknown()
    if (!isGetOrCall(entry.request))
      entry.sawOtherWriter = this.#hasOtherWriter(object.record, now, now)
    if (!this.#isInDoubt(entry, object, now)) return undefined
    if (isGetOrCall(entry.request)) entry.doubt = 'reads'
    else if (!isIdempotent(entry.request, object.record)) return this.#outcomeUnknown()
    return undefined
  }

  // Whether the record has this request's receipt, which is a fingerprint of its id. A retry that
  // this node has run would have been answered from memory. So if no other node has written lately,
  // a matching fingerprint is a coincidence.
  #wasOvertaken({ caller, attempt }: OpenRequest, record: ObjectRecord, now: Millis): boolean {
    const fingerprints = fingerprintsIn(record, this.#init.wall())
    if (fingerprints.length === 0 || !this.#hasOtherWriter(record, now - REMEMBERED_MS, now))
      return false
    return fingerprints.includes(fingerprintOf(caller, attempt))
  }

  /**
   * Whether the request is a retry whose earlier attempt this node may have missed (see the top).
   */
  #isInDoubt(entry: OpenRequest, { record, list }: Read, now: Millis): boolean {
    const { firstSentAt, caller } = entry
    if (firstSentAt === undefined) return false
    const cleared = new Map(caller.cleared)
    // Whether every node before this one in the key's list has cleared the retry.
    const isNext = list === undefined || list.find((node) => !cleared.has(node)) === this.#init.self
    return (
      firstSentAt < this.#completeSince ||
      !isNext ||
      this.#mayBeWrittenElsewhere(entry, record, now)
    )
  }

  /**
   * Whether a node that has not cleared the retry may have written the object since its first
   * attempt.
   */
  #mayBeWrittenElsewhere(
    { firstSentAt, caller }: OpenRequest,
    record: ObjectRecord,
    now: Millis
  ): boolean {
    const cleared = [...new Map(caller.cleared).values()]
    return firstSentAt !== undefined && this.#hasOtherWriter(record, firstSentAt, now, cleared)
  }

  /**
   * Whether another node may have written the object after `time`.
   * @param except names of last writes, whose nodes do not count
   */
  #hasOtherWriter(
    record: ObjectRecord,
    time: Millis,
    now: Millis,
    except: readonly string[] = []
  ): boolean {
    // `time` is by the monotonic clock. The record has each actor's last write in seconds by the
    // wall clock, which may be skewed. Receipts are stored like actors, but are no writers.
    const since = this.#init.wall() - (now - time) - CLOCK_SKEW_MS
    const isOther = (actor: Actor): boolean =>
      !this.#init.isOwnActor(actor) &&
      !except.some((name) => name === nameOfLastWrite(record, actor))
    return Object.entries(record.times ?? {}).some(
      ([actor, second]) => second * 1_000 >= since && !isReceipt(actor) && isOther(actor)
    )
  }

  /**
   * The name of this node's last write in what the turn has read, or '' if there is none. Undefined
   * if this node cannot clear the turn's retry.
   */
  clearance(turn: number): string | undefined {
    const { firstSentAt, record, hasReceipt } = this.#byTurn.get(turn) ?? {}
    if (firstSentAt === undefined || firstSentAt < this.#completeSince || hasReceipt)
      return undefined
    const actor = Object.keys(record?.context ?? {}).findLast(this.#init.isOwnActor)
    return record === undefined || actor === undefined ? '' : nameOfLastWrite(record, actor)
  }

  /** The turn needs permission to write or to call. Returns false if it must not get it. */
  mayAct(turn: number): boolean {
    const entry = this.#byTurn.get(turn)
    if (entry?.doubt === undefined) return true
    entry.doubt = 'acts'
    return false
  }

  /** The turn begins a write, or its handler calls another node. */
  acts(turn: number, effect: 'write' | 'call'): void {
    const entry = this.#byTurn.get(turn)
    if (entry !== undefined) entry.effect ??= effect
  }

  /** A turn is over. Returns the response for its client. */
  ended(turn: number, outcome: ClientResponse, now: Millis): ClientResponse {
    const entry = this.#byTurn.get(turn)
    if (entry === undefined) return outcome
    const { names, caller, attempt, waiting, refusal } = entry
    this.#byTurn.delete(turn)
    if (refusal !== undefined) {
      const stillHolds = !outcome.ok && outcome.failure === refusal
      return { ok: false, failure: stillHolds ? refusal : withUnknownOutcome(refusal) }
    }
    const response = withDoubt(entry, outcome)
    for (const name of names) this.#byName.delete(name)
    if (isFinal(entry, response)) {
      const answer = {
        digest: digestOfRequest(entry.request, entry.attempt),
        response: awaitsLateReply(response) ? REPLY_LOST : response
      }
      this.#answers.add(`${attempt.scope} ${sourceOf(caller.address)}`, names, answer, now)
    }
    for (const later of waiting) this.#admit(later, now)
    return entry.doubt === 'acts' ? { ok: false, failure: this.#outcomeUnknown() } : response
  }

  #outcomeUnknown(): Failure {
    this.counts.add('repeatsInDoubt')
    return OUTCOME_UNKNOWN
  }
}

/** The name changes when the actor writes the object again. */
function nameOfLastWrite({ context }: ObjectRecord, actor: Actor): string {
  return sha256(`${actor} ${context[actor]}`).slice(0, 16)
}

/**
 * The caller of a request that has waited for `ms` at its origin. A retry has become that much
 * older; a first attempt stays one.
 */
export function aged(caller: Caller, ms: Millis): Caller {
  const { attempt } = caller
  if (!attempt?.elapsedMs) return caller
  const elapsedMs = Math.min(Number.MAX_SAFE_INTEGER, attempt.elapsedMs + Math.ceil(ms))
  return { ...caller, attempt: { ...attempt, elapsedMs } }
}

/**
 * Marks a failure as "outcome unknown" if an earlier attempt may still write. That is possible in
 * two cases: storage is full here, and the attempt may reach a coordinator with room; or the write
 * needs no permission, and may reach a coordinator that finds other versions. Any other lasting
 * refusal holds for all attempts.
 */
function withDoubt(
  { request, caller, firstSentAt }: OpenRequest,
  response: ClientResponse
): ClientResponse {
  if (response.ok || (firstSentAt === undefined && caller.isInDoubt === undefined)) return response
  const { failure } = response
  const isOpen =
    failure.code === 'STORAGE_EXCEEDED' || (mayWriteUnasked(request) && !isTemporary(failure.code))
  return isOpen ? { ok: false, failure: withUnknownOutcome(failure) } : response
}

/**
 * Whether later attempts get this response. Otherwise nothing has happened, and they are carried
 * out.
 */
function isFinal(
  { request, attempt, effect, doubt, firstSentAt, isFollowed, sawOtherWriter }: OpenRequest,
  response: ClientResponse
): boolean {
  if (effect === 'call') return true
  const code = response.ok ? '' : response.failure.code
  // A write that the disk or a quota has refused may be tried again, unless copies may have reached
  // other nodes.
  if (NOTHING_STORED.has(code))
    return !response.ok && response.failure.details?.outcome !== undefined
  if (effect === 'write') return true
  if (isGetOrCall(request)) {
    // It has only read. A method's answer is still kept if this may be a retry, or if a later call
    // names it as its predecessor (see the top).
    const hasRun = doubt !== 'acts' && (response.ok || code === 'HANDLER_THREW')
    return (
      hasRun && request.instance !== undefined && (attempt.elapsedMs !== 0 || isFollowed === true)
    )
  }
  if (response.ok) return true
  // The origin may have moved on, and the next coordinator may have made the write. A retry has to
  // consider that.
  if (firstSentAt === undefined && sawOtherWriter) return false
  // A failure due to a limit is not final, because another coordinator may have higher limits.
  return Object.hasOwn(FAILURES, code) && !isTemporary(code) && !isLimit(response.failure)
}

/**
 * Whether a write may be made although an earlier attempt is in doubt: no handler runs, and the
 * object is still as the client saw it. If that attempt turns up later, the two versions are equal,
 * and readers see them as one.
 */
function isIdempotent(request: ClientRequest, record: ObjectRecord): boolean {
  if (request.op !== 'put' && request.op !== 'delete') return true
  if ('code' in request || record.siblings.some(({ kind, code }) => kind === 'value' && code))
    return false
  const { match = '*' } = request.conditions ?? {}
  const seen = match === '*' ? [request.context ?? {}] : match
  return isEmptyRecord(record) || seen.some((context) => descends(context, record.context))
}
