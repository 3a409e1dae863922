// Loads the core of ordered objects (Raft) for the first request or message that needs it. A
// visiting node starts without that core, because most such nodes never use an ordered object.

import type { Failure } from '@halley/model'
import type { Node } from '../cores/index.ts'

type Waiter = (failure: Failure | undefined) => void
type Log = (event: typeof UNAVAILABLE & { readonly cause: string }) => void

export class OrderOnDemand {
  readonly #node: Node
  readonly #log: Log
  readonly #waiting: Waiter[] = []
  #hasLogged = false

  constructor(node: Node, log: Log) {
    this.#node = node
    this.#log = log
  }

  get isMissing(): boolean {
    return !this.#node.hasOrder
  }

  /**
   * Runs `use` once the node has the core, before all later work, so requests keep their order. If
   * the core cannot be loaded, `fail` runs instead.
   */
  after<T>(use: () => T | Promise<T>, fail: (failure: Failure) => T): Promise<T> {
    return new Promise((resolve, reject) => {
      const waiter: Waiter = (failure) => {
        try {
          resolve(failure === undefined ? use() : fail(failure))
        } catch (error) {
          reject(error)
        }
      }
      if (this.#waiting.push(waiter) === 1) void this.#load()
    })
  }

  async #load(): Promise<void> {
    let failure: Failure | undefined
    try {
      const { Order } = await import('@halley/order/core')
      this.#node.addOrder(Order)
    } catch (error) {
      const cause = (error as Error).message
      failure = { code: 'INTERNAL', message: `${UNAVAILABLE.message}: ${cause}. Nothing was done` }
      if (!this.#hasLogged) this.#log({ ...UNAVAILABLE, cause })
      this.#hasLogged = true
    }
    for (const waiter of this.#waiting.splice(0)) waiter(failure)
  }
}

const UNAVAILABLE = {
  level: 'error',
  event: 'ordered-unavailable',
  message: 'this node cannot load its code for ordered objects and classes',
  remedy: 'Restart the program. If the package was replaced or is incomplete, install it again'
} as const
