// An open-loop load: requests arrive at a fixed rate, whether or not earlier ones have been
// answered. A request counts in the second in which it was due, and its latency begins then, so a
// late generator hides no delay.
import { setTimeout } from 'node:timers/promises'
import type { Outcome } from './clients.ts'
import type { Second } from './seconds.ts'

const TICK_MS = 2

export class Traffic {
  /** Requests a second. */
  rate: number
  readonly #request: () => Promise<Outcome>
  readonly #seconds: Second[] = []
  readonly #began = performance.now()
  readonly #timer = setInterval(() => this.#sendDue(), TICK_MS)
  #nextDue = 0

  constructor(rate: number, request: () => Promise<Outcome>) {
    this.rate = rate
    this.#request = request
  }

  /** Seconds since the start. */
  now(): number {
    return (performance.now() - this.#began) / 1_000
  }

  /**
   * The seconds from `start` to `end`. It first waits until no request of those seconds can still
   * get a timely response. Later responses still update the result.
   */
  async between(start: number, end: number): Promise<Second[]> {
    await setTimeout(Math.max(0, 1_000 * (end + 0.5 - this.now())))
    this.#sendDue()
    return Array.from({ length: end - start }, (_, at) => this.#secondOf(start + at))
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer)
  }

  #secondOf(time: number): Second {
    const at = Math.floor(time)
    this.#seconds[at] ??= { sent: 0, latenciesMs: [], failures: [] }
    return this.#seconds[at]
  }

  #sendDue(): void {
    const now = this.now()
    while (this.#nextDue < now) {
      void this.#send(this.#nextDue)
      this.#nextDue += 1 / this.rate
    }
  }

  async #send(due: number): Promise<void> {
    const second = this.#secondOf(due)
    second.sent++
    const outcome = await this.#request()
    if (outcome.kind === 'failed') second.failures.push(outcome.code)
    else second.latenciesMs.push(1_000 * (this.now() - due))
  }
}
