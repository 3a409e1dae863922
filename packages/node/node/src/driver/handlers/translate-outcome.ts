// Completes the run of a handler: translates the sandbox's outcome for the cores (outcomes.ts has
// the encoding), writes the object's log, and caches a repeatable get. Two kinds of run are neither
// logged nor cached:
//
// - A trial, which only asks a class for its fields during an upgrade.
// - A run that used `local`, the replica's private state, at a node other than the coordinator.
//   That event runs again (`willBeRerun`).
import type { RowTransaction } from '@halley/class-model'
import { markUndefined } from '@halley/class-model/arguments'
import { namedFailure } from '@halley/local-client'
import { meaningOf } from '@halley/model'
import {
  type Invocation,
  LOCAL_WITHHELD,
  type Outcome,
  type Waiting,
  willBeRerun
} from '@halley/objects'
import { NO_LOCAL } from '@halley/order'
import type {
  Action,
  Finished,
  Sandbox,
  Outcome as SandboxOutcome,
  Stored,
  StoredOutcome
} from '@halley/sandbox'
import { callsOf } from './calls.ts'
import type { OutcomeFacts } from './node-facts.ts'
import { outcomeOf, refused, usageOf, withRows } from './outcomes.ts'

export function translateOutcome(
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
  // Only an ordered object gets here with `local` withheld. A timer has no client, so the failure
  // is logged for its author.
  if (!translated.ok && translated.failure.code === LOCAL_WITHHELD)
    return logRefusal(invocation, node, { ...translated, failure: NO_LOCAL })

  node.logs?.heard(key, event, outcome, invocation)
  // `heard` has logged a failure of the handler itself, but not one of the translation, such as a
  // state that is too large.
  if (!translated.ok)
    return outcome.ok
      ? logRefusal(invocation, node, translated)
      : { ...translated, failure: namedFailure(translated.failure, invocation) }

  const result = privileged ? { ...translated, privileged } : translated
  if (outcome.ok && outcome.repeatable && outcome.actions.length === 0)
    node.getCache?.add(invocation, node, result, outcome.ignoresCaller)
  return result
}

/**
 * Replaces the `undefined` arguments of the messages that the handler sends by
 * `{ $undefined: true }`, so that they survive encoding (ordered/class-model/src/arguments.ts).
 * That is skipped for a stored class without `hasUndefinedArguments`.
 */
function withMarks(outcome: Finished | Stored, { source }: Invocation): Finished | Stored {
  if (!outcome.actions.some(({ type }) => type === 'send')) return outcome
  const marked = (action: Action): Action => {
    if (action.type !== 'send') return action
    // The positions of the arguments to mark. `meaningOf` is asked only if there are any.
    const absent =
      action.undefinedAt?.length && !meaningOf(source).hasUndefinedArguments
        ? []
        : action.undefinedAt
    const args = markUndefined(
      action.args.map((arg, index) => (absent?.includes(index) ? undefined : arg))
    )
    const isSame = args.every((arg, index) => arg === action.args[index])
    return isSame ? action : { ...action, args }
  }
  return { ...outcome, actions: outcome.actions.map(marked) }
}

/** Names the method in a failure, and logs the failure. */
export function logRefusal(
  invocation: Invocation,
  { logs }: OutcomeFacts,
  outcome: Outcome
): Outcome {
  if (outcome.ok) return outcome
  const { key, event } = invocation
  const failure = namedFailure(outcome.failure, invocation)
  logs?.rejected({ key, event, failure, invocation })
  return { ...outcome, failure }
}

/** The outcome of a suspended handler, or a failure if one of its calls cannot be sent. */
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
