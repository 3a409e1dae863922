// An event runs as a sequence of steps: invocations of handlers, then one commit or failure. The next step is a pure function of the
// EventContext: the request, the object and the outcomes so far. Each kind of event has its file in events/; this file has what they share.
import {
  type Attachments,
  applyEdits,
  type Caller,
  type ClassVersion,
  type ClientRequest,
  type Code,
  type Content,
  codeTooLarge,
  covers,
  type Dot,
  decodeValue,
  dotsOfEquals,
  type Edit,
  type EncodedValue,
  type Failure,
  hasLargeValue,
  isOrdered,
  isPlainObject,
  type Key,
  LARGE_SIBLINGS_BYTES,
  type Millis,
  ModelError,
  NO_USAGE,
  NOT_THE_HANDLERS_FAULT,
  type NodeId,
  type ObjectLimits,
  type ObjectRecord,
  PLAIN_VALUE_BYTES,
  packLocal,
  type Quorum,
  type Reply,
  SIBLINGS,
  SIBLINGS_BYTES,
  type Sibling,
  sameDot,
  siblingBytes,
  type Ticks,
  type Timer,
  type Usage,
  VALUE_BYTES,
  type VersionVector,
  withDot
} from '@halley/model'
import { applyTimerActions, type TimerContext } from './events/timers.ts'
import type { Failed, Invocation, LateReply, Outcome, Succeeded } from './invocation.ts'

/** Replication has found concurrent versions that onMerge can merge. */
interface MergeRequest {
  readonly op: 'merge'
  readonly key: Key
}

/** A timer of the object may be due at this node. The event finds out which. */
export interface TickRequest {
  readonly op: 'tick'
  readonly key: Key
  readonly on: Timer['on']
}

/** Runs selectReplicas, which chooses the holders of extra copies from these nodes. */
export interface SelectRequest {
  readonly op: 'select'
  readonly key: Key
  readonly neighbors: readonly NodeId[]
}

/** What a request may not do at this node (events/direct.ts). */
export type Restriction = 'no-side-effects' | 'no-handlers'

/** The request of an event. The last three have no client. */
export type TurnRequest =
  | (ClientRequest & { readonly restriction?: Restriction })
  | MergeRequest
  | TickRequest
  | SelectRequest

/** Whether the request gives the object new code and keeps its state, or shows what that would do. */
export function deploys(request: TurnRequest): boolean {
  return request.op === 'put' && (request.over === 'deploy' || isDryRun(request))
}

/** Whether the request has the privileges of the object's owner: it comes through that node, or is a deploy in a cluster with a secret. */
export function actsAsOwner(
  { request, caller, bounds }: Pick<EventContext, 'request' | 'caller' | 'bounds'>,
  owner: string | undefined
): boolean {
  return caller.id === owner || (bounds.isClosed === true && deploys(request))
}

/** Whether the request is a dry run of a deploy. Its event must have no lasting effect. */
export function isDryRun(request: TurnRequest): boolean {
  return request.op === 'put' && request.over === 'rehearse'
}

/** Everything that the next step depends on. */
export interface EventContext<Request extends TurnRequest = TurnRequest> {
  readonly request: Request
  readonly caller: Caller
  /** The object, reconciled from a quorum. */
  readonly record: ObjectRecord
  /** Its live versions in the order of their dots. Equal versions count as one. */
  readonly live: readonly Sibling[]
  /** Live versions that onMerge made in this event, each with the dots of the versions that it replaces. */
  readonly made: ReadonlyMap<Sibling, readonly Dot[]>
  readonly local: EncodedValue | null
  /** For an ordered object, as they were when the event began. */
  readonly attachments?: Attachments | undefined
  /** The last tick that this replica has run of each timer with on: 'replica'. */
  readonly ticks: Ticks
  readonly setting: TimerContext
  readonly bounds: ReplicationBounds & {
    readonly limits: ObjectLimits
    readonly isClosed?: boolean
    readonly trustsClasses?: boolean
  }
  /** If the key belongs to a class, the version that this node's catalog names for it. Absent in a call, which names its own. */
  readonly target?: ClassVersion | undefined
  readonly quorum: Quorum
  readonly now: Millis
  /** The seed of the event's randomness. It is computed on demand, which most events never need. */
  readonly seed: () => string
  readonly outcomes: readonly Outcome[]
}

/** The operator's bounds on the replication that objects choose (events/own-replication.ts). */
export interface ReplicationBounds {
  /** Largest N that an object may ask for, by its state or with a put. */
  readonly replicasAtMost: number
  /** Shortest lifetime that an object may give itself, in milliseconds. */
  readonly lifetimeLeastMs: number
  /** Longest lifetime that an object may give itself, in milliseconds. */
  readonly lifetimeMostMs: number
  /** Shortest interval in which an object may choose again who holds copies of it, in milliseconds. */
  readonly selectLeastMs: number
}

export type Step =
  | { readonly do: 'invoke'; readonly invocation: Invocation }
  /** Makes the changes durable, then answers. Without edits and local state it answers at once. */
  | {
      readonly do: 'commit'
      readonly edits: readonly Edit[]
      readonly local?: EncodedValue | null
      /** Stored with `local`, if they have changed. */
      readonly ticks?: Ticks
      readonly quorum: Quorum
      /** Whether selectReplicas runs after the commit. */
      readonly selects?: true
      /** The nodes that selectReplicas has chosen. */
      readonly chosen?: readonly NodeId[]
      /** Why the handler's changes are not part of the commit. */
      readonly rejected?: Failure | undefined
      readonly answer: Answer
    }
  /** `rejected`: the handler ended without an error, but what it did is not allowed. */
  | { readonly do: 'fail'; readonly failure: Failure; readonly rejected?: Failure }

/** The answer, from the committed record and the dots of the new versions, in the order of the edits. */
export type Answer = (record: ObjectRecord, dots: readonly Dot[]) => AnswerParts

export interface AnswerParts {
  readonly context: VersionVector
  /** Whether the signature of a put is an operator's. */
  readonly signed?: boolean
  /** What a handler gave to comet.answer. */
  readonly value?: EncodedValue
  readonly replies?: readonly Reply[]
  readonly dots?: readonly Dot[]
}

/**
 * The context that a client may pass on after its write: what it knew, and what it has written.
 *
 * A vector cannot name one event of an actor without the earlier ones, so it might cover a version that the client has never seen. Then the
 * context is only what the client knew before. The next put may make a needless sibling, but never loses a version.
 */
export function contextAfter(
  known: VersionVector,
  record: ObjectRecord,
  dots: readonly Dot[]
): VersionVector {
  const context = dots.reduce(withDot, known)
  const unseen = record.siblings.some(
    ({ dot }) => covers(context, dot) && !covers(known, dot) && !dots.some((made) => sameDot(made, dot))
  )
  return unseen ? known : context
}

/** The step that runs the code's handler for `event`. */
export function invoke(
  ctx: EventContext,
  { source, hash, signature }: Omit<Code, 'handlers'>,
  event: Invocation['event'],
  parts: Partial<Invocation>
): Step {
  const failure = beyondLimits(ctx, source, event, parts)
  if (failure !== undefined) return { do: 'fail', failure }
  const { request, caller, now, seed, outcomes } = ctx
  const before = outcomes.length
  // A merge must be the same at all replicas, so it gets no `local`. A direct get (events/direct.ts) gets none either: `local` may limit
  // the rate of gets, for example, so only the coordinator's copy of it is valid.
  const isDirect = request.op === 'get' && request.restriction === 'no-side-effects'
  const local = event === 'merge' || isDirect ? null : localAfter(ctx)
  const invocation: Invocation = {
    key: request.key,
    source,
    hash,
    ...(signature === undefined ? {} : { signature }),
    event,
    caller: isForWatcher(request) ? { ...caller, watching: true } : caller,
    ...(local === null ? {} : { local }),
    ...(isDirect || isOrdered(request.key) ? { withholdLocal: true } : {}),
    ...(isDirect && request.alone ? { onCopyAlone: true } : {}),
    time: now,
    seed: () => `${seed()}/${before}`,
    ...parts
  }
  return { do: 'invoke', invocation }
}

/**
 * The reason why the code or the value of a put is refused, or undefined. Stored objects keep running even if the limits have been lowered.
 */
function beyondLimits(
  { request, bounds: { limits } }: EventContext,
  source: string,
  event: Invocation['event'],
  { state, incoming }: Partial<Invocation>
): Failure | undefined {
  if (request.op !== 'put') return undefined
  if (event === 'update')
    return tooLargeForHandlers(incoming, Math.max(limits.stateBytes, state?.length ?? 0))
  if (event !== 'put' && event !== 'load') return undefined
  return codeTooLarge(source, limits) ?? tooLargeForHandlers(request.value, limits.stateBytes)
}

/** A failure if the value is too large for an object with code. */
export function tooLargeForHandlers(
  value: EncodedValue | undefined,
  allowed = VALUE_BYTES
): Failure | undefined {
  const used = value?.length ?? 0
  if (used <= allowed) return undefined
  const message = `the value takes ${used} bytes encoded; an object with code takes at most ${allowed}`
  return { code: 'VALUE_TOO_LARGE', message, details: { used, allowed } }
}

/** Whether the event runs for a watcher, so that its handlers' changes are discarded. */
export function isForWatcher(request: TurnRequest): boolean {
  return request.op === 'get' && request.watching === true
}

/** Whether the sibling defines the handler. */
export function handles(sibling: Sibling, handler: string): boolean {
  return sibling.code?.handlers.includes(handler) ?? false
}

/** `local` after the invocations so far. */
function localAfter({ local, outcomes }: EventContext): EncodedValue | null {
  const last = outcomes.at(-1)
  return last?.ok === true ? last.local : local
}

/** `{ local }` if an invocation changed it, otherwise `{}`. */
export function localChange(ctx: EventContext): { local?: EncodedValue } {
  const changed = ctx.outcomes.some((outcome) => outcome.ok && outcome.localChanged)
  const local = localAfter(ctx)
  return changed && local !== null ? { local } : {}
}

/**
 * The usage reported to clients: the sums over all invocations, and the highest memory.
 *
 * Steps are rounded up to a power of two, at least MIN_REPORTED_STEPS. The exact number depends on the compared data, so it would be a side
 * channel that tells a client how much of a guessed secret is right.
 */
export function reportedUsage(outcomes: readonly Outcome[]): Usage {
  const usage = outcomes.reduce(
    (sum: Usage, { usage }) => ({
      instructions: sum.instructions + usage.instructions,
      steps: sum.steps + usage.steps,
      memory: Math.max(sum.memory, usage.memory)
    }),
    NO_USAGE
  )
  return usage.steps === 0
    ? usage
    : { ...usage, steps: Math.max(MIN_REPORTED_STEPS, 2 ** Math.ceil(Math.log2(usage.steps))) }
}

/** About 5 µs of native code, which is more than comparing any secret takes. */
const MIN_REPORTED_STEPS = 1_024

/** Replies of the invocations to earlier callers. */
export function repliesOf(outcomes: readonly Outcome[]): readonly LateReply[] {
  return outcomes.flatMap((outcome) => (outcome.ok ? (outcome.replies ?? []) : []))
}

/** The dots that an edit of a live version supersedes: of its equals, or of the versions that it was merged from. */
export function dotsOf(
  { record, made }: Pick<EventContext, 'record' | 'made'>,
  sibling: Sibling
): readonly Dot[] {
  return made.get(sibling) ?? dotsOfEquals(record.siblings, sibling)
}

/** The edit with the handler's changes to its object, or with what a merge made. Undefined if nothing has changed. */
export function ownEdit(ctx: EventContext, sibling: Sibling, outcome: Succeeded): Edit | undefined {
  if (!outcome.deleteSelf && !outcome.stateChanged && (outcome.timers ?? outcome.attached) === undefined)
    return mergeEdit(ctx, sibling)
  const supersedes = dotsOf(ctx, sibling)
  if (outcome.deleteSelf) return { supersedes, content: tombstone(ctx.now, sibling) }
  const { dot: _, timers, ...content } = sibling
  const armed = applyTimerActions(timers, outcome.timers, ctx.setting)
  return { supersedes, content: { ...content, ...armed, state: outcome.state, writtenAt: ctx.now } }
}

/** The edit that stores a version which onMerge made. Undefined for other versions. */
export function mergeEdit({ made }: EventContext, sibling: Sibling): Edit | undefined {
  const supersedes = made.get(sibling)
  if (supersedes === undefined) return undefined
  const { dot: _, ...content } = sibling
  return { supersedes, content }
}

/** The tombstone of a deleted version. */
export function tombstone(now: Millis, { quorum, born, owner }: Sibling): Content {
  return {
    kind: 'tombstone',
    state: new Uint8Array(0),
    born,
    ...(owner === undefined ? {} : { owner }),
    writtenAt: now,
    ...(quorum === undefined ? {} : { quorum })
  }
}

export function refused(handler: string, details: Failure['details'] = {}): Step {
  const message = `the object refused: its ${handler} said no`
  return { do: 'fail', failure: { code: 'REFUSED', message, details: { handler, ...details } } }
}

/** The step that fails a put with code, because a handler failed. The message says whether that was in the stored or the new code. */
export function failPut(
  { outcomes }: EventContext,
  at: number,
  whose: 'stored' | 'new'
): Step & { do: 'fail' } {
  const { failure } = outcomes[at] as Failed
  if (NOT_THE_HANDLERS_FAULT.has(failure.code)) return { do: 'fail', failure }
  const { code, message, details } = failure
  const place = whose === 'new' ? 'in the new code' : 'in the code that is stored, not in the new one'
  return { do: 'fail', failure: { code, message: `${message} (${place})`, details: { ...details, whose } } }
}

/** The incarnation id for an object that this event creates. It tells the object from earlier ones with the same key. */
export function newIncarnation({ seed }: EventContext): string {
  return seed().slice(0, BORN_DIGITS)
}

/** `local` as it is stored: tagged with the object's current incarnation, or with the one that this commit creates. */
export function packedLocal(
  { live, ticks: before }: EventContext,
  edits: readonly Edit[],
  local: EncodedValue | null | undefined,
  ticks: Ticks = before
): { local?: Uint8Array | null } {
  if (local === undefined || local === null) return local === undefined ? {} : { local }
  const born = live.at(-1)?.born ?? edits.at(-1)?.content?.born
  return born === undefined ? {} : { local: packLocal(born, local, ticks) }
}

const BORN_DIGITS = 16

/**
 * A failure if the edits would leave too many concurrent versions, or too large ones. Edits that make them fewer or
 * smaller are always allowed.
 */
export function siblingsFull(record: ObjectRecord, edits: readonly Edit[]): Failure | undefined {
  if (edits.length === 0) return undefined
  const before = record.siblings
  // The usual case: one version replaces all others.
  const [edit] = edits
  const isReplaced = ({ dot }: Sibling): boolean =>
    edit?.supersedes.some((gone) => sameDot(gone, dot)) === true
  if (edits.length === 1 && before.every(isReplaced)) return undefined
  const after = applyEdits(record, TRIAL_ACTOR, edits).siblings
  if (after.length > SIBLINGS && after.length >= before.length) {
    const message = `the object would have ${after.length} concurrent versions, ${SIBLINGS} are allowed; ${adviceFor(before)}`
    return { code: 'SIBLINGS_FULL', message, details: { used: after.length, allowed: SIBLINGS } }
  }
  const bytes = bytesOf(after)
  const allowed = hasLargeValue({ siblings: after }) ? LARGE_SIBLINGS_BYTES : SIBLINGS_BYTES
  if (after.length > 1 && bytes > allowed && bytes > bytesOf(before)) {
    const message = `the object's concurrent versions would take ${bytes} bytes, ${allowed} are allowed; ${adviceFor(before)}`
    return { code: 'SIBLINGS_FULL', message, details: { used: bytes, allowed } }
  }
  return undefined
}

/** Putting a value over versions with code would remove the code. */
function adviceFor(versions: readonly Sibling[]): string {
  return versions.some(({ code }) => code !== undefined)
    ? 'deploy its code with an onMerge, which makes one version of them'
    : 'get it, and put with the context that the get answers'
}

/** The actor for a trial edit, whose dots do not matter. */
const TRIAL_ACTOR = '0000000000000000'

function bytesOf(siblings: readonly Sibling[]): number {
  return siblings.reduce((sum, sibling) => sum + siblingBytes(sibling), 0)
}

/** The named properties of a version's state. Undefined if it has none, or is malformed: states from peers are stored undecoded. */
export function propertiesOf({
  state
}: Pick<Content, 'state'>): Readonly<Record<string, unknown>> | undefined {
  try {
    const value = decodeValue(state, 'the state', PLAIN_VALUE_BYTES)
    return isPlainObject(value) ? value : undefined
  } catch (error) {
    if (error instanceof ModelError) return undefined
    throw error
  }
}
