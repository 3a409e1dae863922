// A turn is one execution of an event, such as a get, a put or a timer's tick, at the node that
// runs the object's handlers (its coordinator). It reads the object from a quorum, runs the
// handlers, and commits their changes. This file has the state of a turn, and what is derived from
// it; objects.ts advances it. A turn's phase says what it is waiting for.

import type { Millis } from '@halley/basics'
import {
  activeSiblings,
  type Caller,
  type ClientResponse,
  type Commit,
  claimOf,
  conditionsOf,
  type Dot,
  holderOf,
  isBucket,
  isGetOrCall,
  NO_USAGE,
  type NodeId,
  type ObjectRecord,
  ownQuorum,
  type PutRequest,
  type ReadObject,
  type ReadScope,
  replacesUnseen,
  type SeenRead,
  type Sibling,
  type Usage,
  unpackTicks,
  visibleSiblings,
  type WriteResponse
} from '@halley/model'
import type { Owners } from '../access/owners.ts'
import { bringsCode } from '../budgets/price.ts'
import type { Charge } from '../budgets/senders.ts'
import type { Spender, Trigger } from '../budgets/spending.ts'
import { isTrusted } from '../budgets/trust.ts'
import type { Invocation, LaterOutcome, Outcome } from '../handlers/invocation.ts'
import type { Seeds } from '../handlers/seeds.ts'
import { mailOf } from '../ordered/mail.ts'
import type { Answer, AnswerParts, CommitStep, EventFacts } from '../steps/step.ts'
import { selectCurrent } from '../versions/current-versions.ts'
import { withDistinctVersions } from '../versions/distinct-versions.ts'
import { localFor, present } from '../versions/rivals.ts'
import { actsAsOwner, isBackground, isForWatcher, type TurnRequest } from './turn-request.ts'

type TurnPhase =
  /** The turn waits for the quorum's answer. */
  | 'reading'
  /** The turn waits for earlier turns of the object. */
  | 'waiting'
  /** The turn reads this node's copy again, because an earlier turn has changed it. */
  | 'refreshing'
  /** The turn waits for a handler. */
  | 'deciding'
  /** The turn waits for the network, which the handler has called. */
  | 'calling'
  /**
   * The turn's reads of other instances have ended, and it waits to get its own instance's lock
   * back (reads.ts).
   */
  | 'returning'
  /** The turn waits for the origin's permission to write or to call. */
  | 'permitting'
  /** The turn waits for the write to become durable. */
  | 'committing'
  /** The turn waits for a write that it shares with other turns (shared-commit.ts). */
  | 'sharing'

/** A batch as its turns use it. batch.ts explains each method. */
export interface TurnBatch {
  timeOf(turn: Turn): Millis | undefined
  ran(outcomes: readonly LaterOutcome[]): void
  take(turn: Turn, invocation: Invocation): LaterOutcome | undefined
  wrote(turn: Turn, dot: Dot | undefined): void
  discard(isFinal?: boolean): void
}

/** What a turn keeps from its first read of another instance on (reads.ts). */
export interface Reading {
  /** How long it has waited for reads. The time in which its handler runs does not count. */
  waitedMs: Millis
  /** Opaque data of the sandbox, which gets it back when the handler resumes (`Waiting.begun`). */
  readonly begun: unknown
  /** The results of the reads. Recorded only for a watcher, or for a room's connection. */
  readonly seen: SeenRead[]
  /** The usage of all reads so far. */
  usage: Usage
}

export interface Turn {
  readonly id: number
  readonly request: TurnRequest
  readonly caller: Caller
  /** Who is charged for the storage that the event adds, if it is a visitor's call. */
  readonly visitor?: string | undefined
  readonly startedAt: Millis
  /**
   * When its request reached this node. It may have waited since, for a lock or for an earlier
   * attempt.
   */
  readonly receivedAt: Millis
  readonly options: EventFacts['options']
  /**
   * The latest version of the key's class. It is looked up once, so that all steps see the same
   * version.
   */
  readonly target: EventFacts['target']
  /**
   * Whether the request calls a method that is known to change instances
   * (../budgets/writing-methods.ts).
   */
  readonly isWritingCall: boolean
  /**
   * Present if the caller's node is neither a replica of the object, nor named by this node's
   * operator.
   */
  stranger?: EventFacts['stranger']
  guard?: EventFacts['guard']
  /** The object's number of changes when this turn began to read. */
  readonly seenChanges: number
  phase: TurnPhase
  /** Whether every replica was asked, because a quorum knew less than the client. */
  askedEveryone: boolean
  /** Everything that the next step depends on. Absent until the object is read. */
  facts?: EventFacts | undefined
  /** The object as the replicas had it, without changes that are only in memory. */
  read?: ObjectRecord | undefined
  /** The key's preference list at that read. Empty for an event on this node's copy alone. */
  list?: readonly NodeId[] | undefined
  /** The turn that has to decide before this one. If that one fails, so does this one. */
  predecessor?: Turn | undefined
  /**
   * The turns whose `predecessor` this is. They have read the object, and queue for its lock after
   * this turn has. Undefined from then on.
   */
  successors?: Turn[] | undefined
  /** The turn has ended with a failure other than its handler's. */
  hasFailed?: boolean | undefined
  /** When `facts` was made, by the monotonic clock. */
  readAt: Millis
  /** The batch in whose job its handler runs, and how often the outcome of one was discarded. */
  batch: TurnBatch | undefined
  discards: number
  /** The turn shares no commit. */
  isAlone?: boolean
  readonly outcomes: Outcome[]
  /**
   * Measured microseconds of the invocation so far. A handler that waits for the network runs in
   * several parts.
   */
  measured: number
  /** The handlers of a put or a delete that have run, until it is known who pays for them. */
  unpaid: readonly Charge[] | undefined
  /** The latest invocation, and what the budgets know of it. */
  invocation?: Invocation | undefined
  trigger?: Trigger | undefined
  /**
   * Whether the request's origin has granted permission. From then on it asks no other coordinator.
   */
  permitted?: boolean | undefined
  /** How often the process had been paused when permission to write came. */
  pauses?: number | undefined
  /**
   * Nodes that handlers of this turn gave copies to. They receive the object as it is after the
   * event.
   */
  copies?: readonly NodeId[]
  /** The parts of the commit step that are used after the commit. */
  afterwards?: Pick<CommitStep, 'selects' | 'ticked' | 'chosen' | 'violation'> | undefined
  /** The write, and the answer once it is durable. */
  commit?: Commit | undefined
  answer?: Answer | undefined
  reading?: Reading
}

const NONE_MADE: EventFacts['made'] = new Map()
const NO_TICKS: EventFacts['ticks'] = new Map()

/** What a turn has read of its object, from a quorum or from this node's copy. */
export type SeenObject = Pick<
  ReadObject,
  'record' | 'local' | 'quorum' | 'attachments' | 'at' | 'term'
>

export function factsOf(
  turn: Turn,
  object: SeenObject,
  {
    seeds,
    owners,
    isHalfFull
  }: { readonly seeds: Seeds; readonly owners: Owners } & Pick<EventFacts, 'isHalfFull'>,
  now: Millis
): EventFacts {
  const { record, local, quorum, attachments, term } = object
  const { request, caller, options, outcomes, target, isWritingCall } = turn
  const { live, rivalry } = selectCurrent(turn, record, owners, now)
  const seen: EventFacts = {
    request,
    key: request.key,
    caller,
    record,
    live,
    rivalry,
    made: NONE_MADE,
    local: null,
    attachments,
    term,
    ticks: NO_TICKS,
    options,
    target,
    isWritingCall,
    stranger: turn.stranger,
    guard: turn.guard,
    isHalfFull,
    // The object's own quorum may have been unknown when the read began.
    quorum: ownQuorum(record) ?? quorum,
    now,
    seed: () => seeds.of(turn.id),
    outcomes
  }
  const facts = live.length < 2 ? seen : withDistinctVersions(seen)
  if (local === null) return facts
  const incarnations = present(facts).map(({ born }) => born)
  return { ...facts, local: localFor(facts, local), ticks: unpackTicks(incarnations, local) }
}

/**
 * Who pays for a handler: the object, and its owning node. For code that comes with the request,
 * the caller's node pays instead.
 */
export function spenderOf(facts: EventFacts, invocation: Invocation): Spender {
  const { live, caller, request } = facts
  // A topic belongs to nobody. Each node has budgets of its own there, apart from those of its
  // objects, so that it can use up no other node's.
  if (isBucket(request.key) && !isBackground(request))
    return { key: `${request.key} for ${caller.id}`, owner: `topics for ${caller.id}` }
  return { key: request.key, owner: ownerOf(bringsCode(invocation) ? [] : live) ?? caller.id }
}

/**
 * The node through which the code of the latest version was put. Undefined if that version has no
 * code.
 */
export function ownerOf(versions: readonly Sibling[]): NodeId | undefined {
  const latest = versions.at(-1)
  return latest?.code === undefined || latest.kind === 'tombstone' ? undefined : latest.owner
}

/** What the budgets need to know about an event that runs this code. */
export function triggerOf(facts: EventFacts, source: string | undefined): Trigger {
  const { request, isWritingCall } = facts
  const isTrustedCode = isTrusted(facts, source)
  const isMail = mailOf(request) !== undefined
  return {
    isGet: isGetOrCall(request) && !isWritingCall,
    isTrusted: isTrustedCode,
    isOwnerWrite: isOwnerWrite(facts),
    // Messages to trusted code are not throttled as background events, because they have to keep up
    // with the calls that cause them.
    isBackground: isBackground(request) || (isMail && !isTrustedCode)
  }
}

/**
 * Whether the owning node itself, and not another object, puts or deletes the object, or the holder
 * of its key deploys.
 */
function isOwnerWrite(facts: EventFacts): boolean {
  const { live, caller, request } = facts
  if ((request.op !== 'put' && request.op !== 'delete') || caller.object !== undefined) return false
  const latest = live.at(-1)
  if (latest?.ownership !== undefined && holderOf(latest.ownership) === claimOf(request)?.key)
    return true
  return latest !== undefined && actsAsOwner(facts, latest.owner)
}

/** The client's response; undefined for an event without a client. */
export function responseOf(
  { request, outcomes, facts }: Turn,
  { context, replies = [], dots = [], signed, value, ttlIgnored }: AnswerParts,
  record: ObjectRecord,
  coordinator: NodeId
): ClientResponse | undefined {
  const usage = reportedUsage(outcomes)
  const { op } = request
  if (op === 'merge' || op === 'tick' || op === 'select') return undefined
  if (op === 'call' || op === 'get')
    return { ok: true, op: 'get', coordinator, context, usage, replies }
  if (op === 'inspect') throw new Error('an inspection is answered without a step')
  return {
    ok: true,
    coordinator,
    context,
    usage,
    op,
    dots,
    ...(signed === undefined ? {} : { signed }),
    ...(value === undefined ? {} : { value }),
    ...(ttlIgnored && { ttlIgnored }),
    ...(request.op === 'put' ? describeVersions(record, facts?.now ?? 0) : {})
  }
}

/** The object's code and concurrent versions after a put, for the response. */
function describeVersions(
  record: ObjectRecord,
  now: Millis
): Pick<WriteResponse, 'code' | 'concurrent'> {
  const live = visibleSiblings(record, now)
  const currentHash = activeSiblings(record, now).at(-1)?.code?.hash
  return {
    ...(currentHash === undefined ? {} : { code: currentHash }),
    ...(live.length > 1 ? { concurrent: live.map(({ dot }) => dot) } : {})
  }
}

/** Whether the request uses only this replica's copy, without a quorum. */
export function isSingleReplica(request: TurnRequest): boolean {
  if (request.op === 'tick') return request.on === 'replica'
  return request.op === 'select' || (isGetOrCall(request) && request.alone === true)
}

/** The quorum of a request that uses only this replica's copy. */
export const SINGLE_REPLICA = { n: 1, r: 1, w: 1 }

const SCOPE_OF_CALLS: ReadScope = { everyone: false, maybeNew: false, narrow: true }

/**
 * How many replicas the request has to read. `ReadScope` explains all fields; the main ones are:
 * - `narrow`: only R homes, as long as they agree.
 * - `maybeNew`: fallbacks alone may decide that there is no object.
 * - `shared`: a read that has just begun for another watcher will do.
 * - `mayDecline`: this node may leave the request to the coordinator.
 */
export function scopeOf(request: TurnRequest, everyone: boolean): ReadScope {
  if (request.op === 'call' && !everyone && !isForWatcher(request)) return SCOPE_OF_CALLS
  if ((request.op === 'put' || request.op === 'get') && isBucket(request.key))
    return { everyone, maybeNew: true, replaces: true, narrow: true, isSoft: true }
  if (request.op === 'put') return scopeOfPut(request, everyone)
  const scope = { everyone, maybeNew: false, narrow: !isBackground(request) }
  if (isForWatcher(request)) return { ...scope, shared: true }
  return request.op === 'get' && request.restriction !== undefined
    ? { ...scope, mayDecline: true }
    : scope
}

function scopeOfPut(request: PutRequest, everyone: boolean): ReadScope {
  const { pin, update, quorum, restored } = request
  const conditions = conditionsOf(request)
  const isUnconditional =
    (conditions?.match ?? conditions?.noneMatch ?? pin ?? restored) === undefined
  const replaces = isUnconditional && replacesUnseen(request)
  const maybeNew = update !== true && (conditions === undefined || replaces)
  const scope =
    quorum === undefined
      ? { everyone, maybeNew, narrow: !isBackground(request) }
      : { everyone, maybeNew, quorum }
  return replaces ? { ...scope, replaces } : scope
}

/**
 * The usage reported to clients: the sums over all invocations, and the highest memory.
 *
 * Steps are rounded up to a power of two, at least MIN_REPORTED_STEPS. The exact number depends on
 * the compared data, so it would be a side channel that tells a client how much of a guessed secret
 * is right.
 */
function reportedUsage(outcomes: readonly Outcome[]): Usage {
  const usage =
    outcomes.length === 1
      ? (outcomes[0] as Outcome).usage
      : outcomes.reduce((sum, { usage }) => addUsage(sum, usage), NO_USAGE)
  const { instructions, steps, memory } = usage
  if (steps === 0) return usage
  return {
    instructions,
    steps: Math.max(MIN_REPORTED_STEPS, 2 ** Math.ceil(Math.log2(steps))),
    memory
  }
}

export function addUsage(a: Usage, b: Usage): Usage {
  const memory = Math.max(a.memory, b.memory)
  return { instructions: a.instructions + b.instructions, steps: a.steps + b.steps, memory }
}

/** About 5 µs of native code, which is more than comparing any secret takes. */
const MIN_REPORTED_STEPS = 1_024
