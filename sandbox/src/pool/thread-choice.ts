// Chooses between the caller's thread and a worker for a job of deployed code, by the steps that
// the object's recent events took. A worker gets it if
//
//   1. the object's events are long, or so many that they would hold this thread for 2 ms;
//   2. the code takes too long to load in this thread, or has had too many attempts discarded; or
//   3. this thread is saturated, cores are free, other objects are busy too, and the job outweighs
//      the cost of dispatching it. Only a share of such jobs goes, so that this thread and the
//      workers both stay busy.
//
// Anything else is attempted in this thread (attempts.ts), which costs the least. The choice never
// changes an outcome.
import { availableParallelism } from 'node:os'
import { TokenBucket } from '@halley/basics'
import { threadMicros } from '@halley/clock'
import { LRUCache } from 'lru-cache'
import { ATTEMPT, BATCH, DEPLOYED_ATTEMPT, type RunLimits } from '../limits.ts'

export interface PlannedJob {
  readonly hash: string
  readonly code: string
  /** Names the object. */
  readonly object: string
  readonly limits: RunLimits
  readonly events: number
  readonly stateBytes: number
}

const STEPS_PER_MS = 250_000

/** The most steps of an event, and of a job, in this thread. */
const EVENT_STEPS = DEPLOYED_ATTEMPT.limits.steps
const JOB_STEPS = 2 * STEPS_PER_MS

/** What an event costs besides its steps, such as restoring the heap. */
const FIXED_STEPS = 4_000

/** Dispatching a job to a worker and reading its replies costs about half of this. */
const DISPATCHED_STEPS = 25_000

/** Objects whose events take fewer steps than this are not tracked. */
const TRACKED_STEPS = 10_000
const TRACKED_OBJECTS = 8_192

/** An estimate rises at once, and falls by this factor with each shorter event. */
const DECAY = 7 / 8

/**
 * The estimate after a discarded attempt, and the highest one: the next attempt comes after 16
 * short events.
 */
const MAX_ESTIMATE = 8 * EVENT_STEPS

/** The rate of a token bucket of steps: 5 % of the thread, with one second's worth as the burst. */
export const ATTEMPT_RATE = {
  size: 1_000 * ATTEMPT.stepsPerMs,
  gain: ATTEMPT.stepsPerMs,
  everyMs: 1
}

/**
 * The thread's load is measured over this many milliseconds, and counts as saturated from this
 * share of a core.
 */
const WINDOW_MS = 100
const SATURATED = 0.8

/** After each window, the share of jobs that workers get rises or falls by this much. */
const SHARE_STEP = 1 / 8

export class ThreadChoice {
  readonly #now: () => number
  readonly #cpuMicros: () => number | undefined
  /** The estimated steps of each object's next event. */
  readonly #estimates = new LRUCache<string, { steps: number }>({ max: TRACKED_OBJECTS })
  /**
   * By the hash of the code: a token bucket that is charged the steps of discarded attempts. While
   * it is empty, the code is not attempted. False means that the code does not load within an
   * attempt's limits, and is never attempted.
   */
  readonly #waste = new LRUCache<string, TokenBucket | false>({ max: ATTEMPT.resting })
  /**
   * The period in which the load is being measured. `isShared`: several objects have had jobs in
   * it.
   */
  #window: { readonly since: number; readonly cpu: number; object?: string; isShared: boolean }
  /**
   * The share of jobs that go to workers because of the load. Each job adds the share to `#owed`,
   * and one is sent whenever that reaches 1.
   */
  #share = 0
  #owed = 0

  /**
   * @param cpuMicros the CPU time of this thread; undefined if it is unknown, or if there is no
   *   other core
   */
  constructor(
    now: () => number,
    cpuMicros = availableParallelism() > 1 ? threadMicros : () => undefined
  ) {
    this.#now = now
    this.#cpuMicros = cpuMicros
    this.#window = { since: now(), cpu: cpuMicros() ?? 0, isShared: false }
  }

  /** Whether the job is attempted in this thread. */
  isHere({ hash, object, events, stateBytes }: PlannedJob): boolean {
    const now = this.#now()
    this.#measureLoad(now, object)
    const steps = Math.max(this.#estimates.get(object)?.steps ?? 0, BATCH.stepsPerByte * stateBytes)
    if (steps > EVENT_STEPS || events * steps > JOB_STEPS) return false
    const waste = this.#waste.get(hash)
    if (waste === false || (waste !== undefined && waste.refill(now) <= 0)) return false
    if (events * (steps + FIXED_STEPS) < DISPATCHED_STEPS) return true
    this.#owed += this.#share
    if (this.#owed < 1) return true
    this.#owed--
    return false
  }

  /** Whether the object's next event is expected to be short enough for this thread. */
  isShort(object: string): boolean {
    return (this.#estimates.get(object)?.steps ?? 0) <= EVENT_STEPS
  }

  /** Updates the object's estimate with the steps of one event. */
  measured(object: string, steps: number): void {
    const known = this.#estimates.get(object)
    if (known !== undefined)
      known.steps = Math.min(MAX_ESTIMATE, Math.max(steps, DECAY * known.steps))
    else if (steps >= TRACKED_STEPS)
      this.#estimates.set(object, { steps: Math.min(MAX_ESTIMATE, steps) })
  }

  /**
   * Records an attempt that ended without a reply. The estimate becomes the highest, because steps
   * do not show every cause, such as awaiting the host.
   */
  discarded(hash: string, object: string, steps: number, isUnloaded: boolean): void {
    if (isUnloaded) return void this.#waste.set(hash, false)
    this.measured(object, MAX_ESTIMATE)
    const waste = this.#waste.get(hash) || new TokenBucket(ATTEMPT_RATE, this.#now())
    waste.charge(steps + FIXED_STEPS)
    this.#waste.set(hash, waste)
  }

  // Adjusts `#share` after each window. The load is measured as CPU time, which, unlike the time
  // for which the event loop is busy, stays low while other processes compete for the cores. It
  // also falls when the workers cannot keep up, because this thread then waits for them.
  #measureLoad(now: number, object: string): void {
    const window = this.#window
    window.object ??= object
    window.isShared ||= window.object !== object
    const elapsed = now - window.since
    if (elapsed < WINDOW_MS) return
    const cpu = this.#cpuMicros() ?? 0
    const isSaturated = window.isShared && (cpu - window.cpu) / 1_000 >= SATURATED * elapsed
    // The share rises by one step if the thread was saturated. Otherwise it falls by one for each
    // window that has passed, because the load is measured only when a job arrives.
    const steps = isSaturated ? 1 : -Math.floor(elapsed / WINDOW_MS)
    this.#share = Math.max(0, Math.min(1, this.#share + steps * SHARE_STEP))
    this.#window = { since: now, cpu, isShared: false }
  }
}
