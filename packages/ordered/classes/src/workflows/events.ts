// Runs one event of a workflow's run in the sandbox. No code can catch an exceeded limit, so a loop
// that never waits would fail the same event for ever. An event that fails through the author's
// code therefore runs once more, with the failure in its state. That second run records that the
// workflow has failed (sandbox/src/guest/workflows/run.js).
import { encodeValue, type Failure, NO_USAGE, PLAIN_VALUE_BYTES } from '@halley/model'
import type { Invocation, Outcome, Waiting } from '@halley/objects'
import { LATEST_RULES } from '@halley/sandbox/rules'
import { fieldsOfRun, rulesFor, sourceUnder } from './rules.ts'

type Outcomes = (Outcome | Waiting)[]
type Evaluated = Outcomes | Promise<Outcomes>

/** The failures that are the fault of the workflow's own code. */
const OF_THE_CODE =
  /^(?:(?:INSTRUCTIONS|STEPS|MEMORY|STACK)_EXCEEDED|STATE_TOO_LARGE|VALUE_INVALID|VALUE_TOO_LARGE|SEND_INVALID|ROW_TOO_LARGE)$/

/** For a run with unknown rules. The event is retried, like any that is not its handler's fault. */
const TOO_NEW: Failure = {
  code: 'CLASS_UNAVAILABLE',
  message: 'this node lacks the rules of the run, which pauses until the node is upgraded'
}

export function evaluateRun(
  asked: Invocation,
  evaluate: (invocation: Invocation) => Evaluated
): Evaluated {
  const rules = rulesFor(asked)
  if (rules > LATEST_RULES) return [{ ok: false, failure: TOO_NEW, usage: NO_USAGE }]
  const caller = asked.isVisitor ? { ...asked.caller, isVisitor: true } : asked.caller
  const invocation = { ...asked, caller, source: sourceUnder(asked, rules) }
  // If the workflow's own code has failed the event, runs it again with the failure as `stopped`.
  const recorded = (outcomes: Outcomes): Evaluated => {
    const [outcome] = outcomes
    const stopped = outcome?.ok === false ? stoppedBy(outcome.failure) : undefined
    if (stopped === undefined || invocation.state === undefined) return outcomes
    const fields = fieldsOfRun(invocation.state)
    // A large state loses its `progress`, so that the failure fits.
    const room = invocation.state.length > PLAIN_VALUE_BYTES / 2 && { progress: undefined }
    return evaluate({
      ...invocation,
      state: encodeValue({ ...fields, ...room, stopped }, 'the state', PLAIN_VALUE_BYTES)
    })
  }
  return after(after(evaluate(invocation), recorded), (outcomes) =>
    asked.isDeployed ? outcomes.map(withExactTimer) : outcomes
  )
}

/**
 * Whether the run has left a part of its replay to this event. Its heap must then be kept, or the
 * replay would never finish.
 */
export function isRunBehind({ state }: Invocation): boolean {
  return 'isBehind' in fieldsOfRun(state)
}

/** Like `then`, but synchronous if the outcomes are there already. */
function after(outcomes: Evaluated, next: (outcomes: Outcomes) => Evaluated) {
  return outcomes instanceof Promise ? outcomes.then(next) : next(outcomes)
}

/**
 * Lets the run's timers be due sooner than `timerLeastMs`, the usual minimum. Its journal bounds
 * its ticks instead.
 */
function withExactTimer(outcome: Outcome | Waiting): Outcome | Waiting {
  if (!('timers' in outcome) || outcome.timers === undefined) return outcome
  return { ...outcome, timers: outcome.timers.map((action) => ({ ...action, isExact: true })) }
}

/**
 * What the run is told of a failure that its own code has caused, reworded for the workflow's
 * author. Undefined for any other failure.
 */
function stoppedBy({ code, message, details = {} }: Failure): object | undefined {
  const { thrown, file, line, column } = details
  const isThrown = code === 'HANDLER_THREW' && thrown === 'RUN_FAILED'
  if (!isThrown && !OF_THE_CODE.test(code)) return undefined
  const own = message
    .replace(/^(?:on[A-Z]\w+|start(?:As|For)?|signal|cancel|resume|ended)\b/, 'the workflow')
    // These are the only fields of a run's state that its author chooses.
    .replace(/^(?:the workflow: )?the state\.(result|progress)\b/, 'the $1')
    .replace(/^(?:the workflow: )?the state takes\b/, 'the result and the progress take')
  return { code, message: own, isThrown, ...(file !== undefined && { file, line, column }) }
}
