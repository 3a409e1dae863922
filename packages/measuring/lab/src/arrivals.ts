// When the requests of an experiment's workload arrive: evenly spaced if their number is given, and otherwise as a Poisson process. The overlay simulation
// (overlay/workload.ts) and the other runners (script.ts) both use this.
import type { Prng } from '@halley/model'
import type { Phase } from './experiment/settings.ts'

interface Progress {
  readonly beganAt: number
  readonly now: number
  /** Requests of this phase so far. */
  readonly issued: number
}

/** The time of the phase's next request, or undefined if it has no more. */
export function nextArrival(
  phase: Phase,
  { beganAt, now, issued }: Progress,
  nodesOnline: number,
  random: Prng
): number | undefined {
  const { lookups, rate, every } = phase.workload
  if (lookups !== undefined)
    return issued < lookups ? beganAt + ((issued + 0.5) * phase.duration) / lookups : undefined
  const perMs = rate === undefined ? Math.max(1, nodesOnline) / every : rate / 1_000
  const next = now - Math.log(1 - random.next()) / perMs
  return next < beganAt + phase.duration ? next : undefined
}
