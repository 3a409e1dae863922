// Sends this node's DHT queries, and matches responses to them. A response counts only if it has
// the query's random transaction id, comes from the address that was asked, and arrives in time.
import type { Endpoint } from './addresses.ts'
import { type Encodable, encode } from './bencode.ts'
import type { Refusal, Response } from './krpc.ts'
import { MAX_QUERIES, QUERY_MS } from './limits.ts'

/** Called with the response, or with undefined if an error or no answer came. */
export type OnResponse = (response: Response | undefined, refusal?: Refusal) => void

interface PendingQuery {
  readonly to: Endpoint
  readonly askedAt: number
  readonly answered: OnResponse
}

export class Queries {
  readonly #send: (packet: Uint8Array, to: Endpoint) => void
  readonly #draw: (bytes: number) => Uint8Array
  /** Queries in flight by transaction id, oldest first. */
  readonly #open = new Map<string, PendingQuery>()
  readonly #flags: { readonly ro?: 1 }

  constructor(
    send: (packet: Uint8Array, to: Endpoint) => void,
    draw: (bytes: number) => Uint8Array,
    { isReadOnly = false } = {}
  ) {
    this.#flags = isReadOnly ? { ro: 1 } : {}
    this.#send = send
    this.#draw = draw
  }

  get open(): number {
    return this.#open.size
  }

  /**
   * Sends a query. If too many are open, `answered` is called at once, as if there was no answer.
   */
  ask(to: Endpoint, method: string, args: Encodable, now: number, answered: OnResponse): void {
    if (this.#open.size >= MAX_QUERIES) {
      answered(undefined)
      return
    }
    const transaction = Buffer.from(this.#draw(TRANSACTION_BYTES))
    this.#open.set(transaction.toString('latin1'), { to, askedAt: now, answered })
    this.#send(encode({ a: args, q: method, ...this.#flags, t: transaction, y: 'q' }), to)
  }

  /**
   * Hands a response to its query's callback.
   * @returns whether it belongs to a query to this address
   */
  receive(message: Response | Refusal, { ip, port }: Endpoint): boolean {
    const transaction = Buffer.from(message.transaction).toString('latin1')
    const query = this.#open.get(transaction)
    if (query === undefined || query.to.ip !== ip || query.to.port !== port) return false
    this.#open.delete(transaction)
    if (message.kind === 'response') query.answered(message)
    else query.answered(undefined, message)
    return true
  }

  expire(now: number): void {
    for (const [transaction, { askedAt, answered }] of this.#open) {
      if (now - askedAt < QUERY_MS) return
      this.#open.delete(transaction)
      answered(undefined)
    }
  }
}

/** An attacker who does not see our packets has to guess these four bytes within two seconds. */
const TRANSACTION_BYTES = 4
