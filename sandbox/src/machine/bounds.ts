// The lowered limits of an attempt: a trial run of a handler in the caller's own thread, which it
// must not block for long (../pool/attempts.ts).
import { ATTEMPT, capped, DEPLOYED_ATTEMPT, INPUT, type Limits, type RunLimits } from '../limits.ts'
import { attemptOverheads, type Overheads } from './meter.ts'

type AttemptLimits = Omit<Limits, 'wallClockMs'>

/**
 * What one kind of code may use in an attempt: the handler's limits, the size of the encoded input
 * (`frameBytes`), and the budgets of the sandbox's own work (`overheads`).
 */
export class Bounds {
  readonly limits: AttemptLimits
  readonly frameBytes: number
  readonly overheads: Overheads
  // Caches the results of `lower`, because callers usually pass the same limits each time. Lowered
  // limits map to themselves.
  readonly #lowered = new WeakMap<RunLimits, RunLimits>()

  constructor(
    { limits, frameBytes }: { limits: AttemptLimits; frameBytes: number },
    overheads: Overheads
  ) {
    this.limits = limits
    this.frameBytes = frameBytes
    this.overheads = overheads
  }

  /** The caller's limits, or these where they are lower. */
  lower(limits: RunLimits): RunLimits {
    const known = this.#lowered.get(limits)
    if (known !== undefined) return known
    const lower = capped(limits, this.limits)
    this.#lowered.set(limits, lower).set(lower, lower)
    return lower
  }
}

/** For code that no operator has deployed: only enough for small values. */
export const STRANGERS_BOUNDS = new Bounds(
  ATTEMPT,
  attemptOverheads(ATTEMPT.limits, INPUT.smallBytes)
)

/**
 * For the built-in objects that store the announcements of a topic ("buckets"). They also get the
 * steps to verify a signature, which takes 50,000. An announcement would otherwise wait for a
 * worker to start.
 */
export const BUCKET_BOUNDS = new Bounds(
  { ...ATTEMPT, limits: { ...ATTEMPT.limits, steps: 100_000 } },
  STRANGERS_BOUNDS.overheads
)

/**
 * For deployed code. On a worker, a large input or module raises the limit on steps (INPUT, in
 * ../limits.ts). In an attempt it does not, because the thread could be blocked for long.
 */
export const DEPLOYED_BOUNDS = new Bounds(DEPLOYED_ATTEMPT, {
  ...attemptOverheads(DEPLOYED_ATTEMPT.limits, DEPLOYED_ATTEMPT.limits.memoryBytes),
  extraSteps: 0
})
