// Repeats the DHT's announcements that could not be stored during an outage. Unlike a tracker, the DHT cannot ask a client to come back soon.
import { LruMap } from '@halley/model'
import { isOutage } from '../errors.ts'
import { BACKLOG_MS, MAX_PENDING, SILENT_MS } from './limits.ts'

export class Backlog {
  readonly #now: () => number
  readonly #waiting = new LruMap<string, { readonly at: number; store(): Promise<void> }>(MAX_PENDING)
  /** Set until the retries that it starts have ended. */
  #timer: NodeJS.Timeout | undefined
  #isStopped = false

  constructor(now: () => number) {
    this.#now = now
  }

  /** @param name of the swarm and the peer @param store reports its own failures */
  add(name: string, store: () => Promise<void>): void {
    this.#waiting.set(name, { at: this.#now(), store })
    this.#schedule()
  }

  #schedule(): void {
    if (this.#waiting.size > 0 && !this.#isStopped)
      this.#timer ??= setTimeout(() => this.#retry(), BACKLOG_MS).unref()
  }

  /** Stores one at a time, so that an outage costs only one put for each try. */
  async #retry(): Promise<void> {
    for (
      let next = this.#waiting.shift();
      next !== undefined && !this.#isStopped;
      next = this.#waiting.shift()
    ) {
      const [name, entry] = next
      if (this.#now() - entry.at > SILENT_MS || !(await entry.store().catch(isOutage))) continue
      if (this.#waiting.peek(name) === undefined) this.#waiting.set(name, entry)
      break
    }
    this.#timer = undefined
    this.#schedule()
  }

  stop(): void {
    this.#isStopped = true
  }
}
