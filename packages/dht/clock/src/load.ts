// A node's one measure of its own load: how long work waits for its CPU. Admission, background
// work, hedging and the failure detector all use it (docs/internals/replication.md).
//
// The meter sets a timer, and sees how late it fires. A message that had arrived at that moment
// would have stayed unread for as long, whether the cause is the node's own work, the program that
// hosts it, or another process. Work may also wait in a queue while timers fire on time. Such a
// queue reports its wait itself (`include`).
import { guarded, steadyMs, untilNext } from './clocks.ts'

/**
 * The time between samples. At rest they are rare and share the wake-ups of `every`, because waking
 * an idle node costs more than a sample.
 */
const SAMPLE_MS = { working: 100, resting: 500 }

/** The weight of the latest sample in the average. */
const LATEST_WEIGHT = 0.3

/**
 * Samples are capped at this in the average, so that a long pause is forgotten about a second
 * after its end.
 */
const LONGEST_SAMPLE_MS = 1_000

export class LoadMeter {
  /** The moving average of the samples, which leaves out the included queues. */
  lagMs = 0
  readonly #listeners = new Set<(lateMs: number) => void>()
  readonly #queues = new Set<() => number>()
  readonly #onRefusal: () => void
  #state: keyof typeof SAMPLE_MS | 'stopped' = 'resting'
  #hasWorked = false
  #timer: NodeJS.Timeout | undefined
  #dueAt = 0
  #lastSampleMs = 0
  #refusedAt = Number.NEGATIVE_INFINITY
  #resumedAt = Number.NEGATIVE_INFINITY

  /** @param onRefusal counts a call of `refused` */
  constructor(onRefusal = (): void => {}) {
    this.#onRefusal = onRefusal
    this.#schedule()
  }

  /**
   * How long work that the event loop finds now may have waited for it. This shows a stall at once,
   * even before the overdue timer has fired.
   */
  get unreadMs(): number {
    return Math.max(this.#lastSampleMs, steadyMs() - this.#dueAt)
  }

  /**
   * The measure of the load: the longest wait of work, for the event loop or in an included queue.
   */
  get waitMs(): number {
    let waitMs = Math.max(this.lagMs, this.unreadMs)
    for (const queue of this.#queues) waitMs = Math.max(waitMs, queue())
    return waitMs
  }

  /** The time since work was last refused for lack of CPU. */
  get sinceRefusalMs(): number {
    return steadyMs() - this.#refusedAt
  }

  /** The time since the event loop was last blocked for over a second. */
  get sincePauseMs(): number {
    return this.unreadMs > LONGEST_SAMPLE_MS ? 0 : steadyMs() - this.#resumedAt
  }

  /** Records that work was refused for lack of CPU. */
  refused(): void {
    this.#refusedAt = steadyMs()
    this.#onRefusal()
  }

  /**
   * Adds a queue to the measure. Returns a function that removes it.
   * @param waitMs how long the queue's oldest entry has waited
   */
  include(waitMs: () => number): () => void {
    this.#queues.add(waitMs)
    return () => this.#queues.delete(waitMs)
  }

  /** Returns a function that removes the listener. */
  onSample(listener: (lateMs: number) => void): () => void {
    const safely = guarded(listener)
    this.#listeners.add(safely)
    return () => this.#listeners.delete(safely)
  }

  /** The node has work, so the next samples follow each other closely. */
  wake(): void {
    this.#hasWorked = true
    if (this.#state !== 'resting') return
    this.#state = 'working'
    if (this.#dueAt > steadyMs() + SAMPLE_MS.working) this.#schedule()
  }

  /**
   * Takes the sample now if it is overdue. After a stall, the timer of a timeout may fire before
   * the meter's.
   */
  catchUp(): void {
    if (steadyMs() > this.#dueAt) this.#sample()
  }

  stop(): void {
    this.#state = 'stopped'
    this.#dueAt = Number.POSITIVE_INFINITY
    clearTimeout(this.#timer)
  }

  readonly #sample = (): void => {
    const lateMs = Math.max(0, steadyMs() - this.#dueAt)
    this.#lastSampleMs = lateMs
    if (lateMs > LONGEST_SAMPLE_MS) this.#resumedAt = steadyMs()
    this.lagMs += LATEST_WEIGHT * (Math.min(lateMs, LONGEST_SAMPLE_MS) - this.lagMs)
    this.#state = this.#hasWorked || this.lagMs > SAMPLE_MS.working ? 'working' : 'resting'
    this.#hasWorked = false
    this.#schedule()
    for (const listener of this.#listeners) listener(lateMs)
  }

  #schedule(): void {
    const now = steadyMs()
    const delayMs =
      this.#state === 'working' ? SAMPLE_MS.working : untilNext(SAMPLE_MS.resting, now)
    this.#dueAt = now + delayMs
    clearTimeout(this.#timer)
    this.#timer = setTimeout(this.#sample, delayMs).unref()
  }
}

/** What a running node offers to Halley's own servers. It is not part of the public interface. */
export interface Metered {
  readonly load: LoadMeter
}

/**
 * A node's meter. Undefined for a node of the test network, which has no CPU of its own, and for a
 * proxy that forwards only a node's methods.
 */
export function meterOf(node: object): LoadMeter | undefined {
  const { load } = node as Partial<Metered>
  return typeof load === 'object' ? load : undefined
}
