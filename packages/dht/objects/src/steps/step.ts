// An event runs as a sequence of steps: invocations of handlers, then one commit or failure. The
// next step is a pure function of the EventFacts: the request, the object and the outcomes so far.
// Each kind of event has its file in events/. This file has the types that they share, and builds
// their steps; edits.ts builds what they write.

import type { Millis, Mutable } from '@halley/basics'
import {
  type Attachments,
  BOOKKEEPING_FIELD,
  type Caller,
  type ClassVersion,
  type Code,
  type Content,
  codeTooLarge,
  type Dot,
  decodeBoxed,
  type Edit,
  type EncodedValue,
  endedSiblings,
  type Failure,
  isBookkeeping,
  isGetOrCall,
  isOrdered,
  isPlainObject,
  type Key,
  ModelError,
  NOT_THE_HANDLERS_FAULT,
  type NodeId,
  type ObjectRecord,
  PLAIN_VALUE_BYTES,
  plainStateOf,
  type Quorum,
  type Reply,
  type Sibling,
  sameDot,
  type Ticks,
  unlessInvalid,
  type VersionVector
} from '@halley/model'
import { hasDeployedLimits } from '../budgets/trust.ts'
import type { Failed, Invocation, Outcome } from '../handlers/invocation.ts'
import type { ReplicaTick } from '../inspection/replica-failures.ts'
import type { ObjectsOptions } from '../options.ts'
import { deploys, isForWatcher, type TurnRequest } from '../turns/turn-request.ts'
import { hasRivals, partOf, present, type Rivalry } from '../versions/rivals.ts'
import { siblingsFull, tooLargeForHandlers } from './size-limits.ts'

/**
 * Returns a failure if a node on an open network must not do this to a class
 * (ordered/classes/src/classes/guard.ts).
 */
export type ClassGuard = (
  request: TurnRequest,
  live: readonly Sibling[],
  caller: NodeId,
  isStranger: boolean
) => Failure | undefined

/**
 * Whom a class and its instances belong to: the public key of its `owner`, or else the node that
 * first deployed it.
 */
export interface ClassCreator {
  readonly owner?: string | undefined
  readonly creator?: NodeId | undefined
}

export type ClassTarget = ClassVersion & ClassCreator

/** Everything that the next step depends on. */
export interface EventFacts<Request extends TurnRequest = TurnRequest> {
  readonly request: Request
  readonly key: Key
  readonly caller: Caller
  /** The object, reconciled from a quorum. */
  readonly record: ObjectRecord
  /**
   * The object's live versions (neither deleted nor expired), with the latest write last. Equal
   * versions appear only once (../versions/distinct-versions.ts).
   */
  readonly live: readonly Sibling[]
  /**
   * Present if there are siblings: for each live version, the dots of the stored versions that it
   * stands for. The key is the version's `dot` object, by identity, which copies of the version
   * share.
   */
  readonly standsFor?: ReadonlyMap<Dot, readonly Dot[]>
  /**
   * Present if the key has rivals, or if the event passes over some versions, such as those with
   * replaced code. Then `live` has only those that rivals.ts and current-versions.ts select, in
   * their order.
   */
  readonly rivalry?: Rivalry | undefined
  /**
   * Live versions that a merge, an upgrade or a constructor has made in this event. They are not
   * stored yet. Each has the dots that it replaces.
   */
  readonly made: ReadonlyMap<Sibling, readonly Dot[]>
  /** This replica's private data of the object, which is never replicated. Null if it has none. */
  readonly local: EncodedValue | null
  /**
   * What an ordered object stores beside its state, such as rows, as it was when the event began.
   */
  readonly attachments?: Attachments | undefined
  /** For an ordered object: the term of its leader. */
  readonly term?: number | undefined
  /** The last tick that this replica has run of each timer with on: 'replica'. */
  readonly ticks: Ticks
  readonly options: ObjectsOptions
  /**
   * If the key belongs to a class, the version that this node's catalog names for it. Absent in the
   * call of a method, which names the version itself.
   */
  readonly target?: ClassTarget | undefined
  /**
   * For a call: whether its method is known to change instances (../budgets/writing-methods.ts).
   */
  readonly isWritingCall?: boolean
  /**
   * Whether the caller's node is neither a replica of the object, nor named by this node's
   * operator.
   */
  readonly stranger?: true | undefined
  /** Present on an open network, unless the operator has named the caller's node. */
  readonly guard?: ClassGuard | undefined
  /** Whether half of this node's storage is used, or half of what it allows that owning node. */
  readonly isHalfFull?: ((owner: NodeId | undefined) => boolean) | undefined
  readonly quorum: Quorum
  readonly now: Millis
  /** The seed of the event's randomness. It is computed on demand, which most events never need. */
  readonly seed: () => string
  /** The outcomes of the invocations so far. */
  readonly outcomes: readonly Outcome[]
}

export type Step =
  | { readonly do: 'invoke'; readonly invocation: Invocation }
  /** Makes the changes durable, then answers. Without edits and local state it answers at once. */
  | {
      readonly do: 'commit'
      readonly edits: readonly Edit[]
      /** The new `local`. Null deletes it, and undefined leaves it as it is. */
      readonly local?: EncodedValue | null
      /** Stored with `local`, if they have changed. */
      readonly ticks?: Ticks
      readonly quorum: Quorum
      /** If the event has upgraded its instance: the state right after that. */
      readonly upgradedState?: EncodedValue
      /** Whether selectReplicas runs after the commit. */
      readonly selects?: true
      /** How a tick at this replica has ended, for inspections. */
      readonly ticked?: ReplicaTick
      /** The nodes that selectReplicas has chosen. */
      readonly chosen?: readonly NodeId[]
      /**
       * A rule that the handler has broken, for the object's log. Its changes are then not part of
       * the commit.
       */
      readonly violation?: Failure | undefined
      readonly answer: Answer
    }
  /**
   * `failure` goes to the client. `violation` goes to the object's log: the handler ended without
   * an error, but broke a rule.
   */
  | { readonly do: 'fail'; readonly failure: Failure; readonly violation?: Failure }

export type CommitStep = Step & { do: 'commit' }

/**
 * The answer, from the committed record and the dots of the new versions, in the order of the
 * edits.
 */
export type Answer = (record: ObjectRecord, dots: readonly Dot[]) => AnswerParts

export interface AnswerParts {
  readonly context: VersionVector
  /** Whether the signature of a put is an operator's. */
  readonly signed?: boolean
  /** The put has a lifetime, and onUpdate has kept the object with its own. */
  readonly ttlIgnored?: true
  /** What a handler gave to comet.answer. */
  readonly value?: EncodedValue
  readonly replies?: readonly Reply[]
  readonly dots?: readonly Dot[]
}

/** The answer of an event that has nothing to tell but the object's context. */
export const contextOnly: Answer = ({ context }) => ({ context })

/**
 * The step, or a failure if its edits would leave too many concurrent versions, or too large ones.
 */
export function unlessSiblingsFull(facts: EventFacts, step: CommitStep): Step {
  const isDeploy = deploys(facts.request)
  if (siblingsFull(facts.record, step.edits, isDeploy) === undefined) return step
  const edits = step.edits.map((edit) => withEnded(facts, edit))
  const failure = siblingsFull(facts.record, edits, isDeploy)
  return failure === undefined ? { ...step, edits } : { do: 'fail', failure }
}

/**
 * Makes a client's edit also supersede the deleted and expired versions of its object, as a put of
 * a new object does. No onMerge gets those, so they would take up room for ever. Such a version
 * stays if a concurrent write still needs its code.
 */
function withEnded({ record, now, rivalry }: EventFacts, edit: Edit): Edit {
  if (edit.derived !== undefined) return edit
  const isNeeded = ({ dot }: Sibling): boolean =>
    rivalry?.replaced?.some(({ successor }) => sameDot(successor.dot, dot)) === true
  const ended = endedSiblings(record, now).filter(
    (one) => one.born === edit.content?.born && !isNeeded(one)
  )
  return { ...edit, supersedes: [...edit.supersedes, ...ended.map(({ dot }) => dot)] }
}

/** The step that runs the code's handler for `event`. */
export function invoke(
  facts: EventFacts,
  { source, hash, signature }: Omit<Code, 'handlers'>,
  event: Invocation['event'],
  parts: Partial<Invocation>
): Step {
  const isDeployed = hasDeployedLimits(facts, source)
  const failure = putTooLarge(facts, source, event, parts, isDeployed)
  if (failure !== undefined) return { do: 'fail', failure }
  const { request, caller, now, seed, outcomes } = facts
  // A merge must be the same at all replicas, so it gets no `local`. A restricted get
  // (../events/restricted.ts) gets none either: `local` may limit the rate of gets, for example, so
  // only the coordinator's copy of it is valid.
  const isDirect = isGetOrCall(request) && request.restriction === 'no-side-effects'
  // Rivals are objects that were created under one key without knowing of each other, and each has
  // its own part of `local` (rivals.ts). `rival` is the incarnation id of the one that runs, null
  // for a new object beside them, and undefined if the key has no rivals.
  const rival = hasRivals(facts) ? incarnationWith(facts, parts.state ?? parts.incoming) : undefined
  let local = event === 'merge' || isDirect || rival === null ? null : localAfter(facts)
  if (typeof rival === 'string') local = partOf(local, rival)
  const invocation: Mutable<Invocation> = {
    key: request.key,
    source,
    hash,
    event,
    caller: isForWatcher(request) ? { ...caller, watching: true } : caller,
    time: now,
    seed: seedOf(seed, outcomes.length)
  }
  if (signature !== undefined) invocation.signature = signature
  if (isDeployed) invocation.isDeployed = true
  if (event === 'get' && request.op === 'call') invocation.isCall = true
  if (local !== null) invocation.local = local
  if (rival !== undefined) invocation.rival = rival
  if (isDirect || isOrdered(request.key)) invocation.withholdLocal = true
  if (isDirect && request.alone) invocation.onCopyAlone = true
  Object.assign(invocation, parts)
  return { do: 'invoke', invocation }
}

/**
 * The incarnation of the live version whose state this is. Null if there is none, as for the new
 * object of a put.
 */
function incarnationWith(facts: EventFacts, state: EncodedValue | undefined): string | null {
  return present(facts).find((version) => plainStateOf(version) === state)?.born ?? null
}

/** The first invocation has the seed of its event. */
function seedOf(ofEvent: () => string, invocationNumber: number): () => string {
  return invocationNumber === 0 ? ofEvent : () => `${ofEvent()}/${invocationNumber}`
}

/**
 * The reason why the code or the value of a put is refused, or undefined. Stored objects keep
 * running even if the limits have been lowered.
 */
function putTooLarge(
  { request, options }: EventFacts,
  source: string,
  event: Invocation['event'],
  { state, incoming }: Partial<Invocation>,
  isDeployed: boolean
): Failure | undefined {
  if (request.op !== 'put') return undefined
  const limits = (isDeployed && options.deployedLimits) || options.limits
  if (event === 'update')
    return tooLargeForHandlers(incoming, Math.max(limits.stateBytes, state?.length ?? 0))
  if (event !== 'put' && event !== 'load') return undefined
  return codeTooLarge(source, limits) ?? tooLargeForHandlers(request.value, limits.stateBytes)
}

export function handles(sibling: Sibling, handler: string): boolean {
  return sibling.code?.handlers.includes(handler) ?? false
}

/** `local` after the invocations so far. */
export function localAfter({ local, outcomes }: EventFacts): EncodedValue | null {
  const last = outcomes.findLast((outcome) => outcome.ok)
  return last?.ok === true ? last.local : local
}

/** For a commit step: `{ local }` if an invocation changed it, otherwise `{}`. */
export function localChange(facts: EventFacts): { local?: EncodedValue } {
  const local = localAfter(facts)
  for (const outcome of facts.outcomes)
    if (outcome.ok && outcome.localChanged && local !== null) return { local }
  return {}
}

/**
 * Runs the rest of the event, on the versions that its first `invocationCount` invocations have
 * made.
 */
export function nextStage<C extends EventFacts>(
  facts: C,
  invocationCount: number,
  event: (facts: C) => Step
): Step {
  const local = localChange({ ...facts, outcomes: facts.outcomes.slice(0, invocationCount) })
  // Invocations are seeded by their number, which begins at 0 again in this stage. The `+` keeps
  // the seeds distinct.
  const seed = (): string => `${facts.seed()}+`
  const step = event({ ...facts, ...local, seed, outcomes: facts.outcomes.slice(invocationCount) })
  // What the earlier stages did to the replica's private data (`local`) is kept only if the event
  // writes a version. A later stage's `local` overrides it.
  return step.do === 'commit' && step.edits.length > 0 ? { ...local, ...step } : step
}

/** The step that fails a request because the handler has refused it. */
export function refused(handler: keyof typeof HOW_REFUSED): Step {
  const message = `the object refused: its ${handler} said no${HOW_REFUSED[handler]}`
  return { do: 'fail', failure: { code: 'REFUSED', message, details: { handler } } }
}

const HOW_REFUSED = {
  onPut: ' by returning null. To give a reason, it can throw a Refusal instead',
  onUpdate: '',
  onDelete: '. It permits a delete only by returning true'
}

/**
 * The step that fails a deploy, because its code has failed. The message says that this was not the
 * stored code.
 */
export function failDeploy({ failure }: Failed): Step {
  if (NOT_THE_HANDLERS_FAULT.has(failure.code)) return { do: 'fail', failure }
  const { code, message, details } = failure
  return {
    do: 'fail',
    failure: {
      code,
      message: `${message} (in the new code)`,
      details: { ...details, whose: 'new' }
    }
  }
}

/**
 * The named properties of a version's state. Undefined if it has none, or is malformed: states from
 * peers are stored undecoded.
 */
export function propertiesOf(
  version: Pick<Content, 'state'>
): Readonly<Record<string, unknown>> | undefined {
  const value = unlessInvalid(() => decodeBoxed(version.state, 'the state', PLAIN_VALUE_BYTES))
  if (!isPlainObject(value)) return undefined
  const { [BOOKKEEPING_FIELD]: bookkeeping, ...properties } = value
  return isBookkeeping(bookkeeping) ? properties : value
}

/** The task's result, or the ModelError that it throws as a failure. */
export function orFailure<Result>(task: () => Result): Result | Failure {
  try {
    return task()
  } catch (error) {
    if (!(error instanceof ModelError)) throw error
    return { code: error.code, message: error.message }
  }
}
