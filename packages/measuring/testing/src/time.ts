// Advances simulated time while a test awaits something: an answer, or the end of a duration. Time
// stops while handlers run in the real sandbox, so that the speed of the machine changes nothing.
//
//   the test sends requests ──► handlers run ──► time passes until an answer, another handler,
//            ▲                                   or the end of a wait
//            │                                                  │
//            └──────── the test continues with the result ◄─────┘
import { hasSideEffects } from '@halley/objects'
import type { Handle, Simulation } from '@halley/simulator'

/**
 * The simulation's request to run a handler: the node, the invocation, a callback for the outcome,
 * and the invocations queued behind it.
 */
type Invoked = Parameters<Handle>

interface Waiting {
  readonly isOver: () => boolean
  /** Simulated time at which the wait ends in any case. */
  readonly until: number
  readonly resolve: () => void
  /** A wait in the background does not make time pass. */
  readonly isBackground?: true
}

/** Runs a handler in the real sandbox. */
export type Run = (
  node: Invoked[0],
  invocation: Invoked[1],
  later: Invoked[3]
) => Promise<Parameters<Invoked[2]>>

/** Largest step in which time advances if nobody waits for a certain moment, in milliseconds. */
const STEP_MS = 60_000

/** This long after a handler has run, its effects are on the disks. */
const SETTLED_MS = 5_000

export class Time {
  /** Whether time in which nothing is due may be skipped. */
  maySkip = (): boolean => false
  /** The requests in flight. No time is skipped while there are any. */
  requests = 0
  readonly #run: Run
  #simulation: Simulation | undefined
  #waiting: Waiting[] = []
  /** The waits of the test that `untilWoken` has begun, until they are woken. */
  readonly #asleep = new Set<Waiting>()
  #invoked: Invoked[] = []
  readonly #tasks: (() => void)[] = []
  #isAdvancing = false
  /** When a handler last had side effects, or time was last skipped. */
  #busyAt = 0

  constructor(run: Run) {
    this.#run = run
  }

  /** The simulation calls this to run a handler. */
  readonly handle: Handle = (...invoked) => {
    this.#invoked.push(invoked)
  }

  /**
   * Runs asynchronous work of the simulation while time is stopped. Time continues once the task
   * has ended, or waits for something other than a resolved promise.
   */
  interrupt(task: () => void): void {
    this.#tasks.push(task)
  }

  /** @param simulation a simulation that was created with this object's `handle` */
  begin(simulation: Simulation): void {
    this.#simulation = simulation
  }

  /** Resolves when `isOver` returns true, or at the simulated time `until`. */
  wait(isOver: () => boolean, until = Number.POSITIVE_INFINITY): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#waiting.push({ isOver, until, resolve })
    if (!this.#isAdvancing) void this.#advanceTime(this.#simulation as Simulation)
    return promise
  }

  /** Like `wait`, for a node's own work, which proceeds only while the test waits for something. */
  waitInBackground(isOver: () => boolean, until = Number.POSITIVE_INFINITY): Promise<void> {
    return new Promise((resolve) =>
      this.#waiting.push({ isOver, until, resolve, isBackground: true })
    )
  }

  /**
   * A wait that ends when `wake` is called. It suits watches: the `isOver` of other waits is polled
   * after each event of the simulation, which is too slow for thousands of them.
   */
  untilWoken(isBackground = false): { readonly woken: Promise<void>; readonly wake: () => void } {
    const { promise, resolve } = Promise.withResolvers<void>()
    const waiting: Waiting = {
      isOver: () => true,
      until: Infinity,
      resolve,
      ...(isBackground && { isBackground })
    }
    // The wait joins `#waiting` only when it is woken, and is then over at once. Until then, a wait
    // of the test is in `#asleep`, which keeps time passing.
    const wake = (): void => {
      if (isBackground || this.#asleep.delete(waiting)) this.#waiting.push(waiting)
    }
    if (!isBackground) this.#asleep.add(waiting)
    if (!isBackground && !this.#isAdvancing) void this.#advanceTime(this.#simulation as Simulation)
    return { woken: promise, wake }
  }

  /** A timer in the background. Returns a function that cancels it. */
  after(ms: number, then: () => void): () => void {
    const until = (this.#simulation as Simulation).now + ms
    let isCancelled = false
    const resolve = (): void => queueMicrotask(() => isCancelled || then())
    const timer: Waiting = { isOver: () => false, until, resolve, isBackground: true }
    this.#waiting.push(timer)
    return () => {
      isCancelled = true
      this.#waiting = this.#waiting.filter((waiting) => waiting !== timer)
    }
  }

  /** Lets time pass until the promise has settled. */
  during<T>(promise: Promise<T>): Promise<T> {
    return promise.finally(this.untilWoken().wake)
  }

  /**
   * Skips idle time, at most until `until`. A workflow may sleep for weeks, and simulating an idle
   * hour takes half a second.
   */
  skip(until: number): void {
    const simulation = this.#simulation as Simulation
    if (this.requests > 0 || simulation.now < this.#busyAt + SETTLED_MS || !this.maySkip()) return
    simulation.skip(until - simulation.now)
    this.#busyAt = simulation.now
  }

  /** Ends the waits of the test, since a watch may wait forever. */
  end(): void {
    for (const { resolve, isBackground } of this.#waiting.splice(0)) if (!isBackground) resolve()
    for (const { resolve } of this.#asleep) resolve()
    this.#asleep.clear()
  }

  /** The loop in the diagram above. It runs until only waits in the background are left. */
  async #advanceTime(simulation: Simulation): Promise<void> {
    this.#isAdvancing = true
    for (;;) {
      // First let all work that needs no time run: the tasks, and the test until it waits again.
      for (const task of this.#tasks.splice(0)) task()
      await settled()
      if (this.#asleep.size === 0 && this.#waiting.every(({ isBackground }) => isBackground)) break
      if (this.#release(simulation.now) || this.#tasks.length > 0) continue
      // Then run the pending handlers, skip idle time up to the end of the test's next wait, and
      // advance until a wait is over, or a handler or a task is due.
      await this.#runHandlers()
      this.skip(
        Math.min(
          ...this.#waiting.map(({ until, isBackground }) => (isBackground ? Infinity : until))
        )
      )
      const until = Math.min(
        simulation.now + (this.maySkip() ? SETTLED_MS : STEP_MS),
        ...this.#waiting.map((waiting) => waiting.until)
      )
      simulation.advance(
        Math.max(0, until - simulation.now),
        () =>
          this.#invoked.length + this.#tasks.length > 0 ||
          this.#waiting.some(({ isOver }) => isOver())
      )
    }
    this.#isAdvancing = false
  }

  /** Resolves the waits that are over. Returns whether there were any. */
  #release(now: number): boolean {
    const [over, others] = [[] as Waiting[], [] as Waiting[]]
    for (const waiting of this.#waiting)
      (waiting.isOver() || now >= waiting.until ? over : others).push(waiting)
    this.#waiting = others
    for (const { resolve } of over) resolve()
    return over.length > 0
  }

  // Handlers run in parallel, but their results are passed on in the order of the calls, so that
  // each run is the same.
  async #runHandlers(): Promise<void> {
    const invoked = this.#invoked.splice(0)
    const outcomes = await Promise.all(
      invoked.map(([node, invocation, , later]) => this.#run(node, invocation, later))
    )
    const hasEffects = outcomes.some(
      ([outcome]) => outcome.ok && !('chain' in outcome) && hasSideEffects(outcome)
    )
    if (hasEffects) this.#busyAt = (this.#simulation as Simulation).now
    for (const [at, [, , yielded]] of invoked.entries()) yielded(...outcomes[at]!)
  }
}

/** Resolves when the test has run until it waits again. */
function settled(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}
