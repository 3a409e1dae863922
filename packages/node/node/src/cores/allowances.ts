// Ranks a node's limits for the Raft groups. Only the leader can serve an ordered object, so a
// leader that refuses a request because of a limit hands its group to a member that allows more
// (ordered/order/src/groups/allowances.ts).
import type { ObjectLimits } from '@halley/model'
import type { Allowances } from '@halley/order'
import type { NodeOptions } from './options.ts'

/**
 * For each error code, a number that grows with the limits behind that error. It has a meaning only
 * in comparison with another node's number.
 */
export function allowancesOf(options: NodeOptions): Allowances {
  const { limits, deployedLimits = limits } = options
  // One integer that grows with each of the limits: the sum of their logarithms. A minimum, such as
  // `timerLeastMs`, is passed as a divisor, since a lower one allows more. The cap of 2 ** 53
  // keeps an infinite limit finite, and the factor 1,000 keeps small differences through rounding.
  const rank = (...values: number[]): number =>
    Math.round(
      1_000 * values.reduce((sum, value) => sum + Math.log2(1 + Math.min(value, 2 ** 53)), 0)
    )
  const ofHandlers = (...names: (keyof ObjectLimits)[]): number =>
    rank(...names.flatMap((name) => [limits[name], deployedLimits[name]]))
  return Object.entries({
    CODE_TOO_LARGE: ofHandlers('codeBytes'),
    STATE_TOO_LARGE: ofHandlers('stateBytes'),
    VALUE_TOO_LARGE: ofHandlers('stateBytes'),
    INSTRUCTIONS_EXCEEDED: ofHandlers('instructions'),
    MEMORY_EXCEEDED: ofHandlers('memoryBytes'),
    STEPS_EXCEEDED: ofHandlers('instructions', 'memoryBytes'),
    STORAGE_EXCEEDED: rank(options.storageBytes, options.ownerStorageBytes),
    BUDGET_EXCEEDED: rank(
      options.objectCpuMs,
      options.objectBytes,
      options.ownerCpuMs,
      options.ownerBytes
    ),
    BUSY: rank(options.handlerPercent, options.mailboxEvents, options.turns),
    DESTINATION_UNKNOWN: rank(
      ...Object.values(options.destinations ?? {}).map((users) =>
        users.includes('*') ? Number.POSITIVE_INFINITY : users.length
      )
    ),
    DURATION_INVALID: rank(options.lifetimeMostMs / options.lifetimeLeastMs),
    TIMER_INVALID: rank(2 ** 53 / options.timerLeastMs)
  })
}
