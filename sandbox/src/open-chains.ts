// Tracks suspended handlers (chains) in the caller's thread. A handler is suspended while it awaits
// a host call such as comet.get. This file knows each one's pending calls, and drops one that waits
// too long.
import type { Call } from './contract.ts'

interface Open<T> {
  /** The caller's own data about the handler. */
  readonly handler: T
  /** The ids of pending calls. */
  readonly outstanding: Set<number>
  readonly expiry: NodeJS.Timeout
}

export class OpenChains<T> {
  readonly #chains = new Map<string, Open<T>>()
  readonly #max: number
  readonly #expired: (handler: T) => void

  /**
   * @param max milliseconds until a chain expires
   * @param expired called for each expired chain
   */
  constructor(max: number, expired: (handler: T) => void) {
    this.#max = max
    this.#expired = expired
  }

  /** A chain's name is the `chain` of its `Waiting` outcome. */
  get(name: string): Open<T> | undefined {
    return this.#chains.get(name)
  }

  /**
   * Adds to a chain's pending calls. The first call registers the chain, and starts its expiry
   * timer.
   */
  waits(name: string, handler: T, calls: readonly Call[]): void {
    let open = this.#chains.get(name)
    if (open === undefined) {
      const expiry = setTimeout(() => this.#expired(this.end(name)!), this.#max).unref()
      open = { handler, outstanding: new Set(), expiry }
      this.#chains.set(name, open)
    }
    for (const { id } of calls) open.outstanding.add(id)
  }

  /** Removes a chain, and returns the data that it was registered with, if it existed. */
  end(name: string): T | undefined {
    const open = this.#chains.get(name)
    this.#chains.delete(name)
    clearTimeout(open?.expiry)
    return open?.handler
  }

  clear(): void {
    for (const name of this.#chains.keys()) this.end(name)
  }
}
