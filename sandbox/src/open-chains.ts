// Tracks suspended handlers (chains) in the caller's thread. A handler is suspended while it awaits a host call such as comet.get. This
// file knows each one's pending calls and start time, and drops one that waits too long.
import { steadyMs } from '@halley/clock'
import type { Call } from './contract.ts'

interface Open<T> {
  /** The caller's own data about the handler. */
  readonly begun: T
  /** The ids of pending calls. */
  readonly outstanding: Set<number>
  readonly since: number
}

export class OpenChains<T> {
  // The oldest first.
  readonly #chains = new Map<string, Open<T>>()
  readonly #max: number
  readonly #expired: (begun: T) => void
  #timer: NodeJS.Timeout | undefined

  /**
   * @param max milliseconds until a chain expires
   * @param expired called for each expired chain
   */
  constructor(max: number, expired: (begun: T) => void) {
    this.#max = max
    this.#expired = expired
  }

  get(name: string): Open<T> | undefined {
    return this.#chains.get(name)
  }

  /** Adds to a chain's pending calls. */
  waits(name: string, begun: T, calls: readonly Call[]): void {
    let open = this.#chains.get(name)
    if (open === undefined) {
      open = { begun, outstanding: new Set(), since: steadyMs() }
      this.#chains.set(name, open)
      this.#watch()
    }
    for (const { id } of calls) open.outstanding.add(id)
  }

  /** Removes a chain, and returns the data that it was registered with, if it existed. */
  end(name: string): T | undefined {
    const open = this.#chains.get(name)
    this.#chains.delete(name)
    if (this.#chains.size === 0) this.#rest()
    return open?.begun
  }

  clear(): void {
    this.#chains.clear()
    this.#rest()
  }

  #rest(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
  }

  // Sets a timer for the expiry of the oldest chain.
  #watch(): void {
    const [oldest] = this.#chains.values()
    if (oldest === undefined || this.#timer !== undefined) return
    const due = Math.max(1, oldest.since + this.#max - steadyMs())
    this.#timer = setTimeout(() => this.#expire(), due).unref()
  }

  #expire(): void {
    this.#timer = undefined
    const now = steadyMs()
    for (const [name, { begun, since }] of this.#chains) {
      if (since + this.#max > now) break
      this.#chains.delete(name)
      this.#expired(begun)
    }
    this.#watch()
  }
}
