// Runs handlers in the sandbox, with the cache of gets in front. The node's state machines (the
// cores) ask for that through runner.ts.
//
//   invocation ──► cache of gets ──miss──► sandbox-event.ts ──► sandbox
//              ──► translate-outcome.ts ──► outcome
//
// A run ends in one of three states:
//
//   succeeded   The outcome has the new state, the reply and the handler's actions.
//   failed      The handler threw or exceeded a limit, or its input or result is invalid.
//   suspended   The handler awaits network calls. The outcome is a `Waiting`, whose `chain` names
//               the handler for its `Resumption`.
//
// Invariants:
// 1. A run stores nothing. The cores decide whether its outcome is committed.
// 2. A batch gives at least one outcome. Each invocation in it sees the object as the last
//    successful one left it.

import { type Mutable, memoize } from '@halley/basics'
import { RowTransaction } from '@halley/class-model'
import { evaluateRun, isRunBehind } from '@halley/classes'
import {
  type Attachments,
  bareKey,
  ChangedAttachments,
  codeLimits,
  decodeBoxed,
  isOrdered,
  isWorkflow,
  loweredSandboxLimits,
  NO_USAGE,
  PLAIN_VALUE_BYTES,
  RUN_ROW_BYTES
} from '@halley/model'
import {
  batchOf,
  type Invocation,
  type LaterInvocation,
  type LaterOutcome,
  type Outcome,
  type Resumption,
  type Waiting
} from '@halley/objects'
import type {
  Batch,
  CallResult,
  Sandbox,
  Outcome as SandboxOutcome,
  StoredOutcome
} from '@halley/sandbox'
import { cacheOf } from './cached.ts'
import { resultOf } from './calls.ts'
import { HeldLog } from './held-log.ts'
import type { NodeFacts, OutcomeFacts } from './node-facts.ts'
import { refused } from './outcomes.ts'
import { eventOf } from './sandbox-event.ts'
import { logRefusal, translateOutcome } from './translate-outcome.ts'

/**
 * Runs an invocation, or resumes one that waited. The result is synchronous if the invocation is
 * short enough to run inline. A handler's failure is an outcome, never a rejection.
 */
export function evaluate(
  sandbox: Sandbox,
  asked: Invocation | Resumption,
  node: NodeFacts
): Outcome | Waiting | Promise<Outcome | Waiting> {
  const outcomes = evaluateJob(sandbox, asked, undefined, node)
  return outcomes instanceof Promise ? outcomes.then(([only]) => only) : outcomes[0]
}

/**
 * What is kept while a handler is suspended, to build its outcome: the invocation with the source
 * of its class, and its changes of rows so far.
 */
interface SuspendedRun {
  readonly invocation: Invocation
  rows(): RowTransaction | undefined
}

export type JobOutcomes = readonly [Outcome | Waiting, ...LaterOutcome[]]

/**
 * Runs an invocation as `evaluate` does, and in the same job as many of the `later` invocations of
 * its batch as the sandbox takes (dht/objects/src/turns/batch.ts).
 */
export function evaluateJob(
  sandbox: Sandbox,
  asked: Invocation | Resumption,
  later: readonly LaterInvocation[] | undefined,
  node: NodeFacts
): JobOutcomes | Promise<JobOutcomes> {
  if ('chain' in asked) return resume(sandbox, asked, node).then((outcome) => [outcome])
  const outcomes = isWorkflow(asked.source)
    ? evaluateWorkflow(sandbox, asked, node)
    : evaluateBatch(sandbox, later === undefined ? [asked] : batchOf(asked, later), node)
  return outcomes as unknown as JobOutcomes | Promise<JobOutcomes>
}

/**
 * Runs an event of a workflow. In development, `dropsCache` discards cached heaps at random. A run
 * that is still replaying its journal is exempt, because it would never finish.
 */
function evaluateWorkflow(sandbox: Sandbox, invocation: Invocation, node: NodeFacts) {
  return evaluateRun(invocation, (one) => {
    const dropsCache = node.dropsCache && !isRunBehind(one) ? node.dropsCache : undefined
    return evaluateBatch(sandbox, [one], { ...node, getCache: undefined, dropsCache })
  })
}

/**
 * Runs invocations of one object in turn, as one job of the sandbox. The first one gives the code,
 * state, `local` and attachments (such as rows). Each later one sees these as the last successful
 * one left them.
 *
 * Returns the outcomes of the first few, at least one; the others have not run (`Batch`, in the
 * sandbox's contract). A `Waiting` comes alone. Only the first invocation's lines are logged at
 * once. Each later outcome holds its lines until the cores accept it (runner.ts).
 */
export function evaluateBatch(
  sandbox: Sandbox,
  invocations: readonly Invocation[],
  node: NodeFacts
): (Outcome | Waiting)[] | Promise<(Outcome | Waiting)[]> {
  // If the batch begins with cached gets, only those are answered.
  const outcomes: (Outcome | Waiting)[] = []
  for (const invocation of invocations) {
    const cached = node.getCache?.find(invocation, node)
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
  readonly #heldLog: HeldLog | undefined
  readonly #laterFacts: OutcomeFacts
  /** The changes of rows, by the index of the invocation. */
  #transactions: RowTransaction[] | undefined
  /**
   * The state, the local state and the attachments, as the last successful invocation has left
   * them.
   */
  #state: Invocation['state']
  #local: Invocation['local']
  #changed: ChangedAttachments | undefined

  constructor(sandbox: Sandbox, invocations: readonly Invocation[], node: NodeFacts) {
    this.#sandbox = sandbox
    this.#invocations = invocations
    this.#first = invocations[0] as Invocation
    this.#node = node
    this.#heldLog =
      invocations.length > 1 && node.logs !== undefined ? new HeldLog(node.logs) : undefined
    this.#laterFacts = this.#heldLog === undefined ? node : { ...node, logs: this.#heldLog }
    this.#state = this.#first.state
    this.#local = this.#first.local
  }

  run(): (Outcome | Waiting)[] | Promise<(Outcome | Waiting)[]> {
    const first = this.#first
    const events: Batch['events'][number][] = []
    let batch: Batch | undefined
    try {
      batch = batchFor(first, this.#node, events, (stored, index) => this.#onOutcome(stored, index))
      for (const [index, invocation] of this.#invocations.entries()) {
        const rows = first.attachments && (() => this.#openRows(index))
        events.push({ event: eventOf(invocation, this.#node), rows })
      }
    } catch (error) {
      // An event cannot be decoded. If it is the first, it fails. Otherwise the batch ends before
      // it, and it fails as the first event of the next batch.
      if (events.length === 0) return [logRefusal(first, this.#node, refused(error, NO_USAGE))]
    }
    // The sandbox returns a promise only if it could not run the batch at once.
    const pending = this.#sandbox.run(batch as Batch)
    return pending === undefined ? this.#outcomes : pending.then(() => this.#outcomes)
  }

  #openRows(index: number): RowTransaction {
    const { attachments, isDeployed, source } = this.#first
    const readBytes = isDeployed && isWorkflow(source) ? RUN_ROW_BYTES.read : undefined
    this.#transactions ??= []
    this.#transactions[index] = new RowTransaction(
      this.#changed ?? (attachments as Attachments),
      readBytes
    )
    return this.#transactions[index]
  }

  /**
   * Translates the outcome of one event, and carries its changes over to the next. Returns whether
   * the event has finished successfully.
   */
  #onOutcome(stored: StoredOutcome, index: number): boolean {
    const { attachments } = this.#first
    const invocation = index === 0 ? this.#first : this.#laterInvocation(index)
    const facts = index === 0 ? this.#node : this.#laterFacts
    const outcome = translateOutcome(
      this.#sandbox,
      invocation,
      facts,
      stored,
      this.#transactions?.[index]
    )
    if ('chain' in outcome && attachments)
      this.#outcomes.push({ ...outcome, begun: this.#suspendedRun(invocation, index) })
    else this.#outcomes.push(this.#heldLog?.attachTo(outcome) ?? outcome)
    if (!outcome.ok || 'chain' in outcome) return false

    this.#state = outcome.state
    if (outcome.localChanged) this.#local = outcome.local
    for (const [name, value] of outcome.attached ?? []) {
      this.#changed ??= new ChangedAttachments(attachments as Attachments)
      this.#changed.set(name, value)
    }
    return true
  }

  /** The invocation with the state that the earlier ones have left. */
  #laterInvocation(index: number): Invocation {
    const invocation: Mutable<Invocation> = { ...(this.#invocations[index] as Invocation) }
    if (this.#state) invocation.state = this.#state
    if (this.#local) invocation.local = this.#local
    return invocation
  }

  /**
   * `rows` is a function, because a worker may repeat a suspended handler from its start, which
   * opens a new transaction.
   */
  #suspendedRun(invocation: Invocation, index: number): SuspendedRun {
    return { invocation, rows: () => this.#transactions?.[index] }
  }
}

/** The sandbox's job for these events. `take` gets the outcome of each. */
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

/** Gives a suspended handler the results of its calls, and lets it continue. */
async function resume(
  sandbox: Sandbox,
  { chain, results, begun: kept, invocation: given }: Resumption,
  node: NodeFacts
): Promise<Outcome | Waiting> {
  const begun = kept as SuspendedRun | undefined
  const invocation = begun?.invocation ?? given
  const translated = (outcome: SandboxOutcome) =>
    translateOutcome(sandbox, invocation, node, outcome, begun?.rows())
  const callResults = (): readonly CallResult[] =>
    results.map((result) => resultOf(result, node.nodeAddresses))
  try {
    return translated(await sandbox.resume(chain, callResults()))
  } catch (error) {
    if (!(error instanceof RangeError))
      return logRefusal(invocation, node, refused(error, NO_USAGE))
    // A result is larger than a handler may receive.
    const tooLarge = { code: 'VALUE_TOO_LARGE', message: error.message }
    const rejections = results.map(({ id }) => ({ id, ok: false, error: tooLarge }) as const)
    return translated(await sandbox.resume(chain, rejections))
  }
}
