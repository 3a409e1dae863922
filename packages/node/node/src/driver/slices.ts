// Keeps a chain of disk reads from blocking the event loop. The driver answers a read at once, and
// a core may ask for the next one from its answer, as a sweep of a million keys does. So once the
// cores have run for one slice without a break, further reads wait for a later iteration of the
// event loop.
import { steadyNow } from './clock.ts'

const SLICE_MS = 5

export class Slices {
  readonly #deferred: (() => void)[] = []
  #next: NodeJS.Immediate | undefined
  #beganAt = 0
  #isResuming = false

  /** The cores begin to take inputs. */
  begin(): void {
    if (!this.#isResuming) this.#beganAt = steadyNow()
  }

  get isUsedUp(): boolean {
    return steadyNow() - this.#beganAt >= SLICE_MS
  }

  /** Runs the read in a later slice, after those that were deferred before it. */
  defer(read: () => void): void {
    this.#deferred.push(read)
    this.#next ??= setImmediate(this.#resume)
  }

  stop(): void {
    clearImmediate(this.#next)
    this.#deferred.length = 0
  }

  readonly #resume = (): void => {
    this.#beganAt = steadyNow()
    this.#isResuming = true
    try {
      do this.#deferred.shift()?.()
      while (this.#deferred.length > 0 && !this.isUsedUp)
    } finally {
      this.#isResuming = false
      this.#next = this.#deferred.length > 0 ? setImmediate(this.#resume) : undefined
    }
  }
}
