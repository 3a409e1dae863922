// Gathers the calls of one turn of the event loop, so that they enter the cores as one input. They then share a message to each leader,
// a job of the sandbox for each instance, and a write of the log. Nothing waits for more calls than the turn has brought.
import { type ClientRequest, isOrdered } from '@halley/model'
import type { ClientInput, Input } from '@halley/node'

/** Other requests for ordered objects take the same way, and keep their place among the calls. */
export function isBatched({ op, key }: ClientRequest): boolean {
  return op === 'call' || isOrdered(key)
}

export class RequestQueue {
  readonly #feed: (input: Input) => void
  #requests: ClientInput[] = []
  #endOfTurn: NodeJS.Immediate | undefined

  constructor(feed: (input: Input) => void) {
    this.#feed = feed
  }

  add(request: ClientInput): void {
    this.#requests.push(request)
    this.#endOfTurn ??= setImmediate(() => this.flush())
  }

  /** Passes the requests on now, because an input follows that must not overtake them. */
  flush(): void {
    const requests = this.#requests
    if (requests.length === 0) return
    clearImmediate(this.#endOfTurn)
    this.#endOfTurn = undefined
    this.#requests = []
    this.#feed({ type: 'client.requests', requests })
  }
}
