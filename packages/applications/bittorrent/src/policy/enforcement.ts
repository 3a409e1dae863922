// Enforces a change of the trackers' policy: runs a pass over all swarms, which removes the peers of torrents or keys that are now refused.
// Changes that come during a pass share the next one, and a pass that fails is repeated.
import { Serial } from '../shared-map.ts'

const RETRY_MS = 1_000

export class Enforcement {
  readonly #pass: () => Promise<void>
  readonly #passes = new Serial()
  #last: Promise<void> = Promise.resolve()
  #isWaiting = false
  #isStopped = false

  constructor(pass: () => Promise<void>) {
    this.#pass = pass
  }

  begin(): void {
    if (this.#isWaiting || this.#isStopped) return
    this.#isWaiting = true
    this.#last = this.#passes.run(() => {
      this.#isWaiting = false
      return this.#pass()
    })
    this.#last.catch(() => setTimeout(() => this.begin(), RETRY_MS).unref())
  }

  /** Resolves when all changes so far are enforced. */
  done(): Promise<void> {
    return this.#last
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.allSettled([this.#last])
  }
}
