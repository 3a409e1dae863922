// The limits of a stored workflow whose code has marks: calls that the bundlers of 0.4.0 to 0.9.0
// inserted for the rules of 0.4 (../guest/old-data/marked). Code that stays within the limits
// without marks must also do so with them. With marks, an `await` takes up to 18 times the steps,
// and a promise nearly four times the memory.
import { HIGHEST_OBJECT_LIMITS, sandboxLimits } from '@halley/model'
import type { RunLimits } from '../limits.ts'

export const MARKED = {
  /** Multiples of the limits, for one event. Memory also applies to the kept heap. */
  instructions: 64,
  steps: 8,
  memory: 4,
  /**
   * The multiple of the steps for one entry of the journal. So many steps would take longer than a
   * request waits, so they are spread over several events (../machine/turns.ts).
   */
  entrySteps: 20,
  /**
   * After this many steps, about half a second, a long entry pauses so that the workflow can answer
   * waiting requests.
   */
  pauseAfterSteps: 100_000_000
} as const

/**
 * Raises the limits by the multiples above. Instructions and steps rise to at most three times the
 * default of deployed code, which takes as long as a request waits. A plain loop still runs out of
 * instructions first.
 */
export function withRoomForMarks(limits: RunLimits): RunLimits {
  // Only deployed code gets higher limits, because any other code could pose as a workflow.
  if (limits.isDeployed !== true) return limits
  const highest = sandboxLimits(HIGHEST_OBJECT_LIMITS)
  const raised = (name: 'instructions' | 'steps') =>
    Math.max(limits[name], Math.min(MARKED[name] * limits[name], 3 * highest[name]))
  return {
    ...limits,
    instructions: raised('instructions'),
    steps: raised('steps'),
    memoryBytes: MARKED.memory * limits.memoryBytes
  }
}
