// The sandbox adapter: runs the handlers that the node's state machines (the cores) ask for. It translates each invocation for the sandbox
// and the outcome back (outcomes.ts), with the cache of gets in front.
//
//   Job             the handlers that the driver runs together, of any objects
//   evaluateJob     one effect: an invocation with those queued behind it, or the resumption of a suspended handler
//   evaluateBatch   several invocations of one object, in one call of the sandbox
//
// A handler that awaits network calls is suspended. Its outcome is a `Waiting`, whose `chain` names the handler for its resumption.
// A trial only asks a class for its fields, during an upgrade, and has no effects. `local` is withheld where this node is not the coordinator, and in
// ordered objects, which have none. If an always-writable object's handler then uses it, the outcome is discarded and the event runs again (`willBeRerun`).

import { RowTransaction } from '@halley/class-model'
import { countRunEvent, evaluateRun, isRunBehind } from '@halley/classes'
import { steadyMs } from '@halley/clock'
import type { Effect, FinishedInput, Node } from '@halley/cores'
import { type Counters, countInvocation, type Logs, namedFailure, type Operators } from '@halley/local-client'
import {
  type Attachments,
  bareKey,
  type Caller,
  ChangedAttachments,
  type Coordinate,
  classNameOf,
  codeLimits,
  decodeBoxed,
  EXCHANGE_BYTES,
  type Failure,
  hasMarks,
  hasRunHandlers,
  isOrdered,
  isPlainObject,
  isWorkflow,
  loweredSandboxLimits,
  type Mutable,
  markUndefined,
  meaningOf,
  memoize,
  NO_USAGE,
  PLAIN_VALUE_BYTES,
  RUN_ROW_BYTES,
  unmarkUndefined,
  type Value,
  withoutUndefined
} from '@halley/model'
import type { Network } from '@halley/network'
import {
  batchOf,
  type Invocation,
  type LaterInvocation,
  type LaterOutcome,
  LOCAL_WITHHELD,
  type MergedVersion,
  NO_LOCAL,
  type Outcome,
  type Resumption,
  type Waiting,
  willBeRerun
} from '@halley/objects'
import type {
  Action,
  Batch,
  CallResult,
  Finished,
  Sandbox,
  SandboxEvent,
  Outcome as SandboxOutcome,
  Stored,
  StoredOutcome
} from '@halley/sandbox'
import { UNDEFINED } from '@halley/sandbox/values'
import type { GetCache } from '../caches/get-cache.ts'
import { cacheOf } from './cached.ts'
import { callsOf, describeNodes, type NodeAddresses, nodeAddressesOf, resultOf } from './calls.ts'
import { HeldLog } from './held-log.ts'
import { outcomeOf, refused, usageOf, withRows } from './outcomes.ts'

/** What handlers may know about the node that runs them. */
export interface NodeFacts {
  readonly id: string
  readonly address: string
  /** The node's network coordinate, if it is known. */
  readonly coordinates?: Coordinate | undefined
  /** The operators whose signed code may address other keys. Default: none. */
  readonly operators?: Operators | undefined
  /** Returns the IP addresses of other nodes. Absent if they are unknown. */
  readonly whereabouts?: (() => NodeAddresses) | undefined
  /** Stores what handlers log. If absent, nothing is stored. */
  readonly logs?: Logs | undefined
  /** The cache of gets. If absent, every handler runs. */
  readonly recollections?: GetCache | undefined
  /** Says whether to drop a cache of `comet.cached` now. Default: never. */
  readonly dropsCache?: (() => boolean) | undefined
  /** Whether a suspended handler may resume in this thread instead of a worker (`Batch`, in the sandbox). Default: only for ordered objects. */
  readonly resumesInline?: boolean | undefined
  /** The highest protocol level that all members of the cluster read. Default: this node's own. */
  readonly readByAll?: (() => number) | undefined
  /** @deprecated Ignored: every member of a cluster decodes dates, maps and sets. */
  readonly checkTypes?: ((hasTypes: () => boolean) => Failure | undefined) | undefined
}

/** The facts for translating an outcome. In a batch, the log may be one that holds its lines back (held-log.ts). */
type OutcomeFacts = Omit<NodeFacts, 'logs'> & { readonly logs?: Logs | HeldLog | undefined }

/** The parts of a node that run handlers. */
export interface HandlerParts {
  /** The operators whose signed code may address other keys. Default: none. */
  readonly operators?: Operators
  readonly sandbox: Sandbox
  readonly node: Node
  /** This machine's address as handlers may know it. */
  readonly address: string
  readonly counters: Counters
  readonly logs: Logs
  readonly getCache: GetCache
  readonly dropsCache?: NodeFacts['dropsCache']
  /** Called for each handler that has ended at this node. */
  readonly onRun?: (node: string, invocation: Invocation, outcome: Outcome) => void
}

export type RunEffect = Extract<Effect, { type: 'sandbox.invoke' | 'sandbox.resume' }>

/** The handlers that are due together, of any objects. They run back to back, and what they know of the node is found once. */
export class Job {
  readonly #parts: HandlerParts
  readonly #facts: NodeFacts

  constructor(parts: HandlerParts, network: Pick<Network, 'self' | 'peers'>) {
    const { node, address, operators, logs, getCache, dropsCache } = parts
    const id = network.self
    this.#parts = parts
    this.#facts = {
      id,
      address,
      coordinates: node.peers.coordinates.own,
      operators,
      logs,
      whereabouts: () => nodeAddressesOf(network.peers(), { id, address }),
      recollections: getCache,
      dropsCache,
      readByAll: () => node.peers.versions.readByAll()
    }
  }

  /**
   * Answers `sandbox.invoke` and `sandbox.resume`, at once if the sandbox can.
   * @param asked the effect's invocation or resumption. For an instance, the source of its class has already replaced the stub
   */
  run(effect: RunEffect, asked: Invocation | Resumption): FinishedInput | Promise<FinishedInput> {
    const since = steadyMs()
    const invocation = 'chain' in asked ? asked.invocation : asked
    const later = effect.type === 'sandbox.invoke' ? effect.behind : undefined
    const found = evaluateJob(this.#parts.sandbox, asked, later, this.#facts)
    return found instanceof Promise
      ? found.then((outcomes) => this.#finished(effect, invocation, since, outcomes))
      : this.#finished(effect, invocation, since, found)
  }

  #finished(effect: RunEffect, invocation: Invocation, since: number, outcomes: JobOutcomes): FinishedInput {
    const outcome = outcomes[0]
    const event = invocation.isCall ? 'call' : invocation.event
    const msEach = (steadyMs() - since) / outcomes.length
    this.#parts.counters.timings.add('handler', event, msEach, outcomes.length)
    if (!('chain' in outcome) && !invocation.isTrial) count(this.#parts, this.#facts.id, invocation, outcome)
    const finished = { type: 'sandbox.finished', turn: effect.turn, outcome } as const
    return 'behind' in effect && effect.behind
      ? { ...finished, behind: outcomes.slice(1) as LaterOutcome[] }
      : finished
  }
}

/** Executes the effect `sandbox.taken`: the cores have accepted the outcome of a later call in a batch. Only now is that run logged and counted. */
export function taken(
  parts: HandlerParts,
  { invocation, outcome }: Effect & { type: 'sandbox.taken' },
  self: string
): void {
  outcome.writeLog?.()
  count(parts, self, invocation, outcome)
}

function count(
  { counters, onRun }: HandlerParts,
  self: string,
  invocation: Invocation,
  outcome: Outcome
): void {
  const code = outcome.ok || willBeRerun(invocation, outcome) ? undefined : outcome.failure.code
  countInvocation(counters, invocation.event, code)
  counters.add('instructions', outcome.usage.instructions)
  const isRunEvent = outcome.ok && outcome.stateChanged && hasRunHandlers(outcome.handlers)
  if (isRunEvent && invocation.event !== 'upgrade') countRunEvent(counters, invocation.state, outcome.state)
  onRun?.(self, invocation, outcome)
}

/**
 * Runs an invocation, or resumes one that waited. The result is synchronous if the invocation is short enough to run inline. A handler's
 * failure is an outcome, never a rejection.
 */
export function evaluate(
  sandbox: Sandbox,
  asked: Invocation | Resumption,
  node: NodeFacts
): Outcome | Waiting | Promise<Outcome | Waiting> {
  const outcomes = evaluateJob(sandbox, asked, undefined, node)
  return outcomes instanceof Promise ? outcomes.then(([only]) => only) : outcomes[0]
}

/** What is kept while a handler is suspended, to build its outcome: the invocation with the source of its class, and its changes of rows so far. */
interface Begun {
  readonly invocation: Invocation
  rows(): RowTransaction | undefined
}

type JobOutcomes = readonly [Outcome | Waiting, ...LaterOutcome[]]

/** Runs an invocation as `evaluate` does, and then the first few of the invocations `behind` it (dht/objects/src/batch.ts). */
export function evaluateJob(
  sandbox: Sandbox,
  asked: Invocation | Resumption,
  behind: readonly LaterInvocation[] | undefined,
  node: NodeFacts
): JobOutcomes | Promise<JobOutcomes> {
  if ('chain' in asked) return resume(sandbox, asked, node).then((outcome) => [outcome])
  const outcomes = isWorkflow(asked.source)
    ? evaluateWorkflow(sandbox, asked, node)
    : evaluateBatch(sandbox, behind === undefined ? [asked] : batchOf(asked, behind), node)
  return outcomes as unknown as JobOutcomes | Promise<JobOutcomes>
}

/** A run that is still catching up with its journal keeps its heap: it would never finish otherwise. */
function evaluateWorkflow(sandbox: Sandbox, invocation: Invocation, node: NodeFacts) {
  return evaluateRun(invocation, node.readByAll?.() ?? Infinity, (one) => {
    const dropsCache = node.dropsCache && !isRunBehind(one) ? node.dropsCache : undefined
    return evaluateBatch(sandbox, [one], { ...node, recollections: undefined, dropsCache })
  })
}

/**
 * Runs invocations of one object in turn, as one job of the sandbox. The first one gives the code, state, `local` and attachments (such as rows).
 * Each later one sees these as the last successful one left them.
 *
 * Returns the outcomes of the first few, at least one; the others have not run (`Batch`, in the sandbox's contract). A `Waiting` comes alone.
 * Only the first invocation's lines are logged at once. Each later outcome holds its lines until the cores accept it (`taken`).
 */
export function evaluateBatch(
  sandbox: Sandbox,
  invocations: readonly Invocation[],
  node: NodeFacts
): (Outcome | Waiting)[] | Promise<(Outcome | Waiting)[]> {
  // If the batch begins with cached gets, only those are answered.
  const outcomes: (Outcome | Waiting)[] = []
  for (const invocation of invocations) {
    const cached = node.recollections?.of(invocation, node)
    if (cached === undefined) break
    outcomes.push(cached)
  }
  return outcomes.length > 0 ? outcomes : new Evaluation(sandbox, invocations, node).run()
}

/** One batch of the sandbox, and the outcomes that it has given so far. */
class Evaluation {
  readonly #sandbox: Sandbox
  readonly #invocations: readonly Invocation[]
  readonly #first: Invocation
  readonly #node: NodeFacts
  readonly #outcomes: (Outcome | Waiting)[] = []
  /** Holds back the log lines of all but the first invocation. */
  readonly #held: HeldLog | undefined
  readonly #laterFacts: OutcomeFacts
  /** The changes of rows, by the index of the invocation. */
  #transactions: RowTransaction[] | undefined
  /** The state, the local state and the attachments, as the last successful invocation has left them. */
  #state: Invocation['state']
  #local: Invocation['local']
  #changed: ChangedAttachments | undefined

  constructor(sandbox: Sandbox, invocations: readonly Invocation[], node: NodeFacts) {
    this.#sandbox = sandbox
    this.#invocations = invocations
    this.#first = invocations[0] as Invocation
    this.#node = node
    this.#held = invocations.length > 1 && node.logs !== undefined ? new HeldLog(node.logs) : undefined
    this.#laterFacts = this.#held === undefined ? node : { ...node, logs: this.#held }
    this.#state = this.#first.state
    this.#local = this.#first.local
  }

  run(): (Outcome | Waiting)[] | Promise<(Outcome | Waiting)[]> {
    const first = this.#first
    const events: Batch['events'][number][] = []
    let batch: Batch | undefined
    try {
      batch = batchFor(first, this.#node, events, (found, index) => this.#take(found, index))
      for (const [index, invocation] of this.#invocations.entries()) {
        const rows = first.attachments && (() => this.#openRows(index))
        events.push({ event: eventOf(invocation, this.#node), rows })
      }
    } catch (error) {
      // The batch ends before an event that cannot be decoded, which then fails as the first of the next.
      if (events.length === 0) return [logRefusal(first, this.#node, refused(error, NO_USAGE))]
    }
    return this.#sandbox.run(batch as Batch)?.then(() => this.#outcomes) ?? this.#outcomes
  }

  #openRows(index: number): RowTransaction {
    const { attachments, isDeployed, source } = this.#first
    const readBytes = isDeployed && isWorkflow(source) ? RUN_ROW_BYTES.read : undefined
    this.#transactions ??= []
    this.#transactions[index] = new RowTransaction(this.#changed ?? (attachments as Attachments), readBytes)
    return this.#transactions[index]
  }

  /** Translates the outcome of one event, and carries its changes over to the next. Returns whether the event has finished successfully. */
  #take(found: StoredOutcome, index: number): boolean {
    const { attachments } = this.#first
    const asked = this.#invocations[index] as Invocation
    const invocation: Mutable<Invocation> = index === 0 ? asked : { ...asked }
    if (index > 0 && this.#state) invocation.state = this.#state
    if (index > 0 && this.#local) invocation.local = this.#local
    const facts = index === 0 ? this.#node : this.#laterFacts
    const outcome = translateOutcome(this.#sandbox, invocation, facts, found, this.#transactions?.[index])
    if ('chain' in outcome && attachments)
      this.#outcomes.push({ ...outcome, begun: this.#begun(invocation, index) })
    else this.#outcomes.push(this.#held?.attachTo(outcome) ?? outcome)
    if (!outcome.ok || 'chain' in outcome) return false
    this.#state = outcome.state
    if (outcome.localChanged) this.#local = outcome.local
    for (const [name, value] of outcome.attached ?? []) {
      this.#changed ??= new ChangedAttachments(attachments as Attachments)
      this.#changed.set(name, value)
    }
    return true
  }

  /** A worker may repeat a suspended handler from its start, which opens its rows again. */
  #begun(invocation: Invocation, index: number): Begun {
    return { invocation, rows: () => this.#transactions?.[index] }
  }
}

function batchFor(
  invocation: Invocation,
  node: NodeFacts,
  events: Batch['events'],
  take: Batch['take']
): Batch {
  const { source, state, local, withholdLocal, key, isDeployed } = invocation
  return {
    code: source,
    isDeployed,
    cache: cacheOf(invocation, node),
    resumesInline: node.resumesInline ?? isOrdered(key),
    boxesKeys: true,
    limits: isDeployed ? limitsOfDeployed(source) : codeLimits(source),
    state,
    local: local && decodeBoxed(local, 'the local state', PLAIN_VALUE_BYTES),
    withholdLocal,
    key: bareKey(key),
    node,
    // The workers serve objects round-robin, so an object with many events delays only itself.
    fairness: key,
    events,
    take
  }
}

const limitsOfDeployed = memoize(16, loweredSandboxLimits)

async function resume(
  sandbox: Sandbox,
  { chain, results, begun: kept, invocation: given }: Resumption,
  node: NodeFacts
): Promise<Outcome | Waiting> {
  const begun = kept as Begun | undefined
  const invocation = begun?.invocation ?? given
  const translated = (outcome: SandboxOutcome) =>
    translateOutcome(sandbox, invocation, node, outcome, begun?.rows())
  const callResults = (): readonly CallResult[] => results.map((result) => resultOf(result, node.whereabouts))
  try {
    return translated(await sandbox.resume(chain, callResults()))
  } catch (error) {
    if (!(error instanceof RangeError)) return logRefusal(invocation, node, refused(error, NO_USAGE))
    // A result is larger than a handler may receive.
    const tooLarge = { code: 'VALUE_TOO_LARGE', message: error.message }
    const rejections = results.map(({ id }) => ({ id, ok: false, error: tooLarge }) as const)
    return translated(await sandbox.resume(chain, rejections))
  }
}

/** Translates an outcome for the cores, logs its lines and its failure, and caches a repeatable get. A trial, or a run that is to be repeated, is not logged. */
function translateOutcome(
  sandbox: Sandbox,
  invocation: Invocation,
  node: OutcomeFacts,
  outcome: SandboxOutcome | StoredOutcome,
  rows?: RowTransaction
): Outcome | Waiting {
  const { key, event, hash, signature } = invocation
  const privileged = node.operators?.hasSigned(hash, signature) === true
  if (outcome.ok && outcome.chain !== undefined) {
    const suspended = toWaiting(outcome, privileged)
    if ('chain' in suspended) return suspended
    sandbox.drop(outcome.chain)
    return logRefusal(invocation, node, suspended)
  }
  const marked = outcome.ok && outcome.actions.length > 0 ? withMarks(outcome, invocation) : outcome
  const translated = withRows(outcomeOf(marked, invocation), rows)
  if (willBeRerun(invocation, translated) || invocation.isTrial) return translated
  // Only an ordered object gets here with `local` withheld. A timer has no client, so the failure is logged for its author.
  if (!translated.ok && translated.failure.code === LOCAL_WITHHELD)
    return logRefusal(invocation, node, { ...translated, failure: NO_LOCAL })
  node.logs?.heard(key, event, outcome, invocation)
  // `heard` has logged a failure of the handler itself, but not one of the translation, such as a state that is too large.
  if (!translated.ok)
    return outcome.ok
      ? logRefusal(invocation, node, translated)
      : { ...translated, failure: namedFailure(translated.failure, invocation) }
  const result = privileged ? { ...translated, privileged } : translated
  if (outcome.ok && outcome.repeatable && outcome.actions.length === 0)
    node.recollections?.note(invocation, node, result)
  return result
}

/** Marks the undefined arguments of messages, so that they survive encoding. Classes that were compiled before 0.3.0 send no such marks. */
function withMarks(outcome: Finished | Stored, { source }: Invocation): Finished | Stored {
  if (!outcome.actions.some(({ type }) => type === 'send')) return outcome
  const marked = (action: Action): Action => {
    if (action.type !== 'send') return action
    const absent =
      action.undefinedAt?.length && !meaningOf(source).hasUndefinedArguments ? [] : action.undefinedAt
    const args = markUndefined(action.args.map((arg, index) => (absent?.includes(index) ? undefined : arg)))
    const isSame = args.every((arg, index) => arg === action.args[index])
    return isSame ? action : { ...action, args }
  }
  return { ...outcome, actions: outcome.actions.map(marked) }
}

/** Names the method in a failure, and logs the failure. */
function logRefusal(invocation: Invocation, { logs }: OutcomeFacts, outcome: Outcome): Outcome {
  if (outcome.ok) return outcome
  const { key, event } = invocation
  const failure = namedFailure(outcome.failure, invocation)
  logs?.rejected({ key, event, failure, invocation })
  return { ...outcome, failure }
}

function toWaiting(
  { chain, actions, usage: used }: Extract<SandboxOutcome, { chain: string }>,
  privileged: boolean
): Outcome | Waiting {
  const usage = usageOf(used)
  try {
    return {
      ok: true,
      chain,
      ...callsOf(actions),
      privileged,
      usage,
      micros: used.microseconds
    }
  } catch (error) {
    return refused(error, usage)
  }
}

function eventOf(
  { event, source, caller, payload, incoming, siblings, neighbors, timer, time, seed }: Invocation,
  { whereabouts }: NodeFacts
): SandboxEvent {
  const { login } = caller
  const shown = shownOf(caller)
  if (login?.claims !== undefined) shown.claims = decodeBoxed(login.claims, 'the set of claims')
  if (payload !== undefined) shown.payload = payloadOf(payload, source)
  const translated: Mutable<SandboxEvent> = { type: event, caller: shown, time, seed: seed() }
  if (incoming !== undefined) translated.incoming = incomingOf(incoming, event, source)
  if (siblings !== undefined) translated.siblings = siblings.map(siblingOf)
  if (neighbors !== undefined) translated.neighbors = describeNodes(neighbors, whereabouts)
  if (timer !== undefined) translated.timer = { ...timer }
  return translated
}

/** The fields of a caller that only the nodes use. Handlers do not see them. */
const HIDDEN_OF_CALLER: ReadonlySet<string> = new Set<keyof Caller>([
  'depth',
  'proof',
  'attempt',
  'login',
  'quorum',
  'declined',
  'isInDoubt',
  'cleared',
  'unknownFields'
])

function shownOf(caller: Caller): Mutable<NonNullable<SandboxEvent['caller']>> {
  const shown: Record<string, unknown> = {}
  for (const name in caller) if (!HIDDEN_OF_CALLER.has(name)) shown[name] = caller[name as keyof Caller]
  return shown as unknown as Caller
}

/** The payload of an instance is `[method, ...arguments]`. */
function payloadOf(payload: Uint8Array, source: string): Value {
  const value = decodeBoxed(payload, 'the payload', EXCHANGE_BYTES)
  return Array.isArray(value) && hasMarks(value) && classNameOf(source) !== undefined
    ? argumentsOf(value, source)
    : value
}

/** Turns the marks of undefined arguments into the sandbox's `undefined`, unless the class was compiled before 0.3.0 and knows none. */
function argumentsOf(marked: readonly Value[], source: string): Value[] {
  const args = unmarkUndefined(marked, UNDEFINED)
  return args.includes(UNDEFINED) && !meaningOf(source).hasUndefinedArguments
    ? withoutUndefined(unmarkUndefined<Value | undefined>(marked, undefined))
    : args
}

function incomingOf(incoming: Uint8Array, event: Invocation['event'], source: string): Value {
  const maxBytes = event === 'answer' ? EXCHANGE_BYTES : PLAIN_VALUE_BYTES
  const value = decodeBoxed(incoming, 'the incoming state', maxBytes)
  const isMail = event === 'message' || event === 'answer'
  return isMail && isPlainObject(value) && Array.isArray(value.args)
    ? { ...value, args: argumentsOf(value.args, source) }
    : value
}

function siblingOf({ state, ...about }: MergedVersion): Value {
  return { state: decodeBoxed(state, 'a sibling', PLAIN_VALUE_BYTES), ...about }
}
