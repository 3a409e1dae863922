// The workload for ordered objects: HTTP clients that append ids to lists, draw ticket numbers, and
// count with conditional puts.
//
// A request without an answer is sent again through other nodes with the same id, while the earlier
// attempts stay open. So duplicates race, and nodes on the wrong side of a split get their chance
// to answer wrongly.
import { setTimeout } from 'node:timers/promises'
import type { Prng } from '@halley/basics'
import { count } from '../report.ts'
import type { Seen } from './check.ts'

/** An attempt has this long before the next one begins. */
const HEDGE_MS = 500
/**
 * The timeout of one attempt. It is longer than a node takes to answer that a request has failed.
 */
const ATTEMPT_MS = 20_000
/** A request that has no answer after this time ends the run. */
const REQUEST_MS = 180_000

interface Request {
  readonly key: string
  readonly method: 'GET' | 'PUT'
  readonly query?: string
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: unknown
  /** What an answer says about the object. */
  readonly shows?: (answer: Answer) => Pick<Seen, 'did' | 'count' | 'ids'>
}

interface Answer {
  readonly status: number
  readonly etag: string
  readonly value: unknown
}

/** From the first attempt at a request to its first answer. */
export interface Wait {
  readonly key: string
  readonly startedAt: number
  readonly endedAt: number
}

export interface Nodes {
  readonly names: readonly string[]
  /** Undefined while the node is down. */
  http(name: string): string | undefined
}

export class Clients {
  readonly history: Seen[] = []
  readonly waits: Wait[] = []
  /** Failed attempts, by their reason. */
  readonly failures = new Map<string, number>()
  readonly #nodes: Nodes
  readonly #prng: Prng
  readonly #open = new Set<Promise<unknown>>()
  #requests = 0

  constructor(nodes: Nodes, prng: Prng) {
    this.#nodes = nodes
    this.#prng = prng
  }

  /**
   * Sends a request through one node after the other, and returns the first answer.
   * @param id its idempotency key, without the object's key. Default: a new one
   */
  async ask(request: Request, id = this.newId()): Promise<Answer> {
    const { names } = this.#nodes
    const startedAt = performance.now()
    const answers: Answer[] = []
    const attempt = (at: number): Promise<void> => {
      const node = names[at % names.length] as string
      const sending = this.#send(node, request, id, startedAt).then((answer) => {
        this.#open.delete(sending)
        if (answer !== undefined) answers.push(answer)
      })
      this.#open.add(sending)
      return sending
    }
    const pending = new Set<Promise<unknown>>()
    let at = this.#prng.below(names.length)
    // Some requests are duplicated although nothing has failed.
    if (this.#prng.chance(0.1)) void attempt(at++)
    while (answers[0] === undefined) {
      if (performance.now() - startedAt > REQUEST_MS)
        throw new Error(`${request.key} was not answered within ${REQUEST_MS / 1_000} s`)
      const sending: Promise<unknown> = attempt(at++).then(() => pending.delete(sending))
      pending.add(sending)
      await Promise.race([...pending, setTimeout(HEDGE_MS)])
      if (answers.length === 0) await setTimeout(50)
    }
    this.waits.push({ key: request.key, startedAt, endedAt: performance.now() })
    return answers[0]
  }

  newId(): string {
    return (this.#requests++).toString(36)
  }

  /** Waits for the attempts that are still open. */
  async end(): Promise<void> {
    await Promise.all(this.#open)
  }

  async #send(
    node: string,
    request: Request,
    id: string,
    startedAt: number
  ): Promise<Answer | undefined> {
    const { key, method, query = '', headers, body, shows } = request
    const http = this.#nodes.http(node)
    if (http === undefined) return undefined
    const sentAt = performance.now()
    const isRead = method === 'GET' && query === ''
    const received = await fetch(`${http}/v1/ordered/${key}${query}`, {
      method,
      headers: { ...headers, ...(isRead ? {} : { 'idempotency-key': `${key}.${id}` }) },
      ...(body === undefined
        ? {}
        : { body: new Blob([JSON.stringify(body)], { type: 'application/json' }) }),
      signal: AbortSignal.timeout(ATTEMPT_MS)
    })
      .then(async (response) => ({ response, text: await response.text() }))
      .catch(() => undefined)
    if (received === undefined) return void count(this.failures, 'no answer')
    const { status, headers: told } = received.response
    const { value, revision, error } = JSON.parse(received.text)
    if (status >= 500 || status === 429) return void count(this.failures, reasonOf(error))
    if (status !== 200 && status !== 412)
      throw new Error(`${method} ${key} at ${node}: ${received.text}`)
    const answer = { status, etag: told.get('etag') ?? '', value }
    const times = { startedAt: isRead ? sentAt : startedAt, endedAt: performance.now() }
    if (shows !== undefined)
      this.history.push({ key, id, node, revision, ...times, ...shows(answer) })
    return answer
  }
}

/**
 * Names a failure by its code and the start of its message, because one code has several causes.
 */
function reasonOf({ code, message }: { readonly code: string; readonly message: string }): string {
  return `${code} ${message.replace(/\d+/g, 'N').slice(0, 60)}`
}

/** One way to use an object. */
export interface Use {
  /** The body of the put that creates it. */
  readonly first: unknown
  read(clients: Clients, key: string): Promise<Answer>
  change(clients: Clients, key: string): Promise<unknown>
}

const readCount: Use['read'] = (clients, key) =>
  clients.ask({
    key,
    method: 'GET',
    shows: ({ value }) => ({ did: 'read', count: value as number })
  })

const changedTo = ({ value }: Answer) => ({ did: 'changed', count: value as number }) as const

export const USES: Readonly<Record<string, Use>> = {
  list: {
    first: {
      code: `export default {
        ids: '', length: 0,
        onGet() { return this.ids },
        onUpdate({ id }) { this.ids += id + ' '; comet.answer(++this.length); return this }
      }`
    },
    read: (clients, key) =>
      clients.ask({
        key,
        method: 'GET',
        shows({ value }) {
          const ids = (value as string).split(' ').slice(0, -1)
          return { did: 'read', count: ids.length, ids }
        }
      }),
    change(clients, key) {
      const id = clients.newId()
      const headers = { 'halley-update': 'true' }
      return clients.ask(
        { key, method: 'PUT', headers, body: { value: { id } }, shows: changedTo },
        id
      )
    }
  },

  tickets: {
    first: {
      code: 'export default { n: 0, onGet({ payload }) { return payload ? ++this.n : this.n } }'
    },
    read: readCount,
    change: (clients, key) =>
      clients.ask({ key, method: 'GET', query: '?payload=true', shows: changedTo })
  },

  counter: {
    first: { value: 0 },
    read: readCount,
    async change(clients, key) {
      const { value, etag } = await readCount(clients, key)
      const count = (value as number) + 1
      await clients.ask({
        key,
        method: 'PUT',
        headers: { 'if-match': etag },
        body: { value: count },
        shows: ({ status }) => ({ did: status === 200 ? 'changed' : 'refused', count })
      })
    }
  }
}
