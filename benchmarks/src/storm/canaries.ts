// Checks that no acknowledged write is lost. A canary is a key that is written only once, so no
// later write can hide its loss.
import { setTimeout } from 'node:timers/promises'
import { repeat } from '../requests.ts'
import type { Clients } from './clients.ts'
import type { Workload } from './workloads.ts'

const INTERVAL_MS = 500
const READERS = 16

export interface Audit {
  readonly acknowledged: number
  /** The cluster said that it does not have them. */
  readonly lost: number
  /** Their reads failed, so they may or may not be lost. */
  readonly unreadable: number
}

export class Canaries {
  readonly #clients: Pick<Clients, 'ask'>
  readonly #workload: Workload
  readonly #writes: Promise<void>[] = []
  readonly #acknowledged: string[] = []
  readonly #timer = setInterval(
    () => this.#writes.push(this.#write(`canary${this.#writes.length}`)),
    INTERVAL_MS
  )

  constructor(clients: Pick<Clients, 'ask'>, workload: Workload) {
    this.#clients = clients
    this.#workload = workload
  }

  /**
   * Stops writing, and reads all canaries. A read may be stale until repair has run, so it is
   * repeated for up to `limitMs`.
   */
  async audit(limitMs: number): Promise<Audit> {
    clearInterval(this.#timer)
    await Promise.all(this.#writes)
    const deadline = performance.now() + limitMs
    const audit = { acknowledged: this.#acknowledged.length, lost: 0, unreadable: 0 }
    await repeat(audit.acknowledged, READERS, async (at) => {
      const key = this.#acknowledged[at]!
      let state = await this.#read(key)
      while (state !== 'kept' && performance.now() < deadline) {
        await setTimeout(INTERVAL_MS)
        state = await this.#read(key)
      }
      if (state !== 'kept') audit[state]++
    })
    return audit
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer)
  }

  async #write(key: string): Promise<void> {
    const { write, create = write } = this.#workload
    const { kind } = await this.#clients.ask(create(key))
    if (kind === 'answered') this.#acknowledged.push(key)
  }

  async #read(key: string): Promise<'kept' | 'lost' | 'unreadable'> {
    const outcome = await this.#clients.ask(this.#workload.read(key))
    if (outcome.kind === 'failed') return outcome.code === 'NOT_FOUND' ? 'lost' : 'unreadable'
    return outcome.body.includes(this.#workload.stored) ? 'kept' : 'lost'
  }
}
