// Decides when this node leaves an event to the object's next home, because one of its own settings
// would silently change the result. ../turns/handler-runs.ts asks after each run of a handler.
//
// A client's request that exceeds a lowered limit needs no such check: it fails with the limit's
// code, and the node declines it for that (request-path/src/request/declining.ts). But in these
// cases no request fails:
//
// - A tick, a merge or an upgrade exceeds a lowered limit. The event continues after that failure.
// - This node does not trust the key that has signed the code. A handler would see its refused call
//   as an exception, and a put would report that its signature does not count.
// - On an open network, this node allows handlers fewer or shorter calls than the default, or would
//   store another default interval with new code.
//
// The last home that is up runs the event anyway, because all nodes may have the same setting.
import {
  type Failure,
  HIGHEST_OBJECT_LIMITS,
  OBJECT_LIMITS,
  type ObjectLimits
} from '@halley/model'
import { SELECT_HANDLER } from '../events/timers.ts'
import { OBJECTS_DEFAULTS, type ObjectsOptions } from '../options.ts'
import type { Waiting } from './calls.ts'
import type { Invocation, Outcome, Succeeded } from './invocation.ts'

/** For each failure of a handler, the limits that can cause it. */
const LIMITS_BY_CODE = new Map<string, readonly (keyof ObjectLimits)[]>([
  ['INSTRUCTIONS_EXCEEDED', ['instructions']],
  ['MEMORY_EXCEEDED', ['memoryBytes']],
  ['STEPS_EXCEEDED', ['instructions', 'memoryBytes']],
  ['STATE_TOO_LARGE', ['stateBytes']],
  ['VALUE_TOO_LARGE', ['stateBytes']]
])

const UNKNOWN_SIGNER: Failure = {
  code: 'NO_REPLICA',
  message:
    'this node does not trust the key that has signed the code (--operator-key), and leaves it to the next home'
}

const OTHER_TUNING: Failure = {
  code: 'NO_REPLICA',
  message: 'this node has its own tuning of calls or timers, and leaves the event to the next home'
}

/**
 * Whether handlers may wait for less time than by default, or make fewer calls, at once or over
 * time.
 */
function restrictsCalls(own: ObjectsOptions): boolean {
  const usual = OBJECTS_DEFAULTS
  const isLower = (budget: 'operations' | 'ownerOperations'): boolean =>
    own[budget] < usual[budget] ||
    own[budget] / own.operationsMs < usual[budget] / usual.operationsMs
  return own.chainMs < usual.chainMs || isLower('operations') || isLower('ownerOperations')
}

/** Whether new code would get a default timer with an unusual interval. */
function changesIntervals({ handlers, timers }: Succeeded, own: ObjectsOptions): boolean {
  if (handlers.includes(SELECT_HANDLER) && own.selectEveryMs !== OBJECTS_DEFAULTS.selectEveryMs)
    return true
  return (
    handlers.includes('onTimer') &&
    timers === undefined &&
    own.timerEveryMs !== OBJECTS_DEFAULTS.timerEveryMs
  )
}

/** Why the next home should run the event, if it should. */
export function settingInTheWay(
  invocation: Invocation,
  result: Outcome | Waiting,
  options: ObjectsOptions
): Failure | undefined {
  const { event, signature, isDeployed } = invocation
  if (result.ok) {
    // A successful run is checked if it loads new code, or is suspended for calls. Even calls that
    // this node would permit are checked, because a node that has made one can no longer decline.
    if (!('chain' in result) && event !== 'put' && event !== 'load') return undefined
    if (signature !== undefined && !result.privileged) return UNKNOWN_SIGNER
    // In a private cluster, the tuning is the choice of the objects' own operator.
    if (!options.isOpenNetwork) return undefined
    const isTuned = 'chain' in result ? restrictsCalls(options) : changesIntervals(result, options)
    return isTuned ? OTHER_TUNING : undefined
  }
  if (event !== 'timer' && event !== 'merge' && event !== 'upgrade') return undefined
  const { code } = result.failure
  const [own, usual] =
    isDeployed && options.deployedLimits
      ? [options.deployedLimits, HIGHEST_OBJECT_LIMITS]
      : [options.limits, OBJECT_LIMITS]
  const isLowered =
    code === 'TIMER_INVALID'
      ? options.timerLeastMs > OBJECTS_DEFAULTS.timerLeastMs
      : LIMITS_BY_CODE.get(code)?.some((name) => own[name] < usual[name])
  const message = `this node allows less than the default (${code}), and leaves the event to the next home`
  return isLowered ? { code: 'NO_REPLICA', message, details: { exceeded: code } } : undefined
}
