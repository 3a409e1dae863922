// The pace of the clients in a rolling upgrade. They run at full speed when a node stops or
// returns, which is when writes get lost, and slow down with each request after that. So a slow
// machine gets about as much work as a fast one, and the load cannot starve a starting node.
import { setTimeout } from 'node:timers/promises'

/** Pauses double whenever all clients together have made this many. */
const DOUBLING = 30

const MAX_PAUSE_MS = 10_000

export class Pace {
  isOver = false
  #pauses = 0
  #woken = Promise.withResolvers<void>()

  /** A client's pause between two requests. @param ms its length at full speed */
  async pause(ms: number): Promise<void> {
    const slowedMs = Math.min(MAX_PAUSE_MS, ms * 2 ** (this.#pauses++ / DOUBLING))
    await Promise.race([this.#woken.promise, setTimeout(slowedMs)])
  }

  /** Wakes all clients, and returns them to full speed. */
  hurry(): void {
    this.#pauses = 0
    this.#woken.resolve()
    this.#woken = Promise.withResolvers()
  }

  end(): void {
    this.isOver = true
    this.hurry()
  }
}
