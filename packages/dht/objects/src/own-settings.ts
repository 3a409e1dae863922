// Finds the runs of handlers that a setting of this node would spoil unnoticed. A request that exceeds a limit fails with its code, and is declined for that
// (request-path/src/request/declining.ts). But a handler sees a refused call as an exception, and an event continues after a failed tick, merge or upgrade.
//
// So the node leaves such an event to the next home. The last home that is up runs it anyway, because all nodes may have the same setting.
import { type Failure, HIGHEST_OBJECT_LIMITS, OBJECT_LIMITS, type ObjectLimits } from '@halley/model'
import type { Waiting } from './calls.ts'
import type { Invocation, Outcome } from './invocation.ts'
import { OBJECTS_DEFAULTS, type ObjectsOptions } from './options.ts'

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

/** Why the next home should run the event, if it should. */
export function settingInTheWay(
  invocation: Invocation,
  result: Outcome | Waiting,
  options: ObjectsOptions
): Failure | undefined {
  const { event, signature, isDeployed } = invocation
  // Even a permitted call counts, because a node that has made one can no longer decline.
  if ('chain' in result) return signature !== undefined && !result.privileged ? UNKNOWN_SIGNER : undefined
  if (result.ok || (event !== 'timer' && event !== 'merge' && event !== 'upgrade')) return undefined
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
  return isLowered ? { code: 'NO_REPLICA', message } : undefined
}
