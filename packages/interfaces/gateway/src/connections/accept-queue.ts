// Observes the kernel's queue of connections that this process has yet to accept.
//
// Node.js accepts one connection in each round of the event loop (libuv/libuv#3696), and cannot tell how many more wait. But a round without a new
// connection shows that the queue is empty. So no connection has waited longer than the current run of rounds with one.
import type { Server } from 'node:net'
import type { LoadMeter } from '@halley/clock'
import { steadyMs } from '@halley/clock'

/** The default `backlog` of `server.listen`, and the one more that Linux allows. */
const CAPACITY = 512

export class AcceptQueue {
  /** Connections accepted so far. */
  accepted = 0
  readonly #load: LoadMeter
  /** When the first connection of the current run may have arrived. Undefined while the queue is empty. */
  #since: number | undefined
  #acceptedBeforeRun = 0
  #acceptedByLastRound = 0

  constructor(load: LoadMeter) {
    this.#load = load
  }

  /** How long the next connection has waited at most. */
  get waitMs(): number {
    return this.#since === undefined ? 0 : steadyMs() - this.#since
  }

  /** Whether the kernel may have held all connections of the current run from its start. */
  get mayBeBurst(): boolean {
    return this.accepted - this.#acceptedBeforeRun <= CAPACITY
  }

  watch(server: Server): void {
    server.on('connection', () => {
      this.accepted++
      if (this.#since !== undefined) return
      this.#since = steadyMs() - this.#load.unreadMs
      this.#acceptedBeforeRun = this.accepted - 1
      setImmediate(this.#endRound)
    })
  }

  readonly #endRound = (): void => {
    if (this.accepted === this.#acceptedByLastRound) this.#since = undefined
    else setImmediate(this.#endRound)
    this.#acceptedByLastRound = this.accepted
  }
}
