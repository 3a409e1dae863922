// The lowered limits of an attempt: a trial run of a handler in the caller's own thread, which it must not block for long (../pool/attempts.ts).
import { ATTEMPT, DEPLOYED_ATTEMPT, type Limits, type RunLimits } from '../limits.ts'
import { ATTEMPT_OVERHEADS, DEPLOYED_ATTEMPT_OVERHEADS, type Overheads } from './meter.ts'

type AttemptLimits = Omit<Limits, 'wallClockMs'>

export class Bounds {
  readonly limits: AttemptLimits
  readonly frameBytes: number
  readonly overheads: Overheads
  // Caches the results of `lower`, because callers usually pass the same limits each time. Lowered limits map to themselves.
  readonly #lowered = new WeakMap<RunLimits, RunLimits>()

  constructor({ limits, frameBytes }: { limits: AttemptLimits; frameBytes: number }, overheads: Overheads) {
    this.limits = limits
    this.frameBytes = frameBytes
    this.overheads = overheads
  }

  /** The caller's limits, or these where they are lower. */
  lower(limits: RunLimits): RunLimits {
    const known = this.#lowered.get(limits)
    if (known !== undefined) return known
    const lower = { ...limits }
    for (const name of Object.keys(this.limits) as (keyof AttemptLimits)[])
      lower[name] = Math.min(this.limits[name], limits[name])
    this.#lowered.set(limits, lower).set(lower, lower)
    return lower
  }
}

/** For code that no operator has deployed. */
export const STRANGERS_BOUNDS = new Bounds(ATTEMPT, ATTEMPT_OVERHEADS)
export const DEPLOYED_BOUNDS = new Bounds(DEPLOYED_ATTEMPT, DEPLOYED_ATTEMPT_OVERHEADS)
