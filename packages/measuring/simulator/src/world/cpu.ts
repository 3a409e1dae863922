// The CPU of a simulated machine of limited speed. It runs one job at a time, in the order of
// arrival, and each job charges what it has cost. Machines have none by default, and are then
// infinitely fast.
import type { Millis } from '@halley/basics'
import { Queue } from '../queue.ts'
import type { Action, Agenda } from './agenda.ts'

export interface CpuCosts {
  /** One step of the cores. */
  readonly inputMs: Millis
  /** Sending or receiving one message of any size, to or from a peer or a client. */
  readonly messageMs: Millis
}

export class Cpu {
  costs: CpuCosts
  /** The sum of all charges. */
  usedMs: Millis = 0
  /**
   * Called before the node judges its timeouts, which is when a real driver reports the time that
   * it has lost.
   */
  beforeTimeouts: Action | undefined
  readonly #agenda: Agenda
  readonly #jobs = new Queue<Action>()
  #freeAt: Millis = 0
  #isScheduled = false

  constructor(agenda: Agenda, costs: CpuCosts) {
    this.#agenda = agenda
    this.costs = costs
  }

  /** Runs the job when all earlier ones are done. */
  run(job: Action): void {
    this.#jobs.add(this.#agenda.now, job)
    this.#schedule()
  }

  /** Adds to the work in progress. Returns the time until that work is done. */
  charge(cost: keyof CpuCosts): Millis {
    const { now } = this.#agenda
    this.usedMs += this.costs[cost]
    this.#freeAt = Math.max(this.#freeAt, now) + this.costs[cost]
    return this.#freeAt - now
  }

  /** No job begins for this long. */
  pause(ms: Millis): void {
    this.#freeAt = Math.max(this.#freeAt, this.#agenda.now + ms)
  }

  #schedule(): void {
    if (this.#isScheduled || this.#jobs.firstAt === undefined) return
    this.#isScheduled = true
    const freeAt = this.#freeAt
    this.#agenda.after(freeAt - this.#agenda.now, () => {
      // A charge or a pause may have come in between.
      if (this.#freeAt === freeAt) this.#jobs.next()?.()
      this.#isScheduled = false
      this.#schedule()
    })
  }
}
