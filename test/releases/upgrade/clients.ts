// The clients of the rolling upgrade test. They retry a failed request at another node. Each
// acknowledged write is recorded with a condition that must hold at every node in the end.
import { setTimeout } from 'node:timers/promises'
import { steadyMs } from '@halley/clock'

/** A node gives up on a request after 8 s. The rest allows for a busy machine. */
const ANSWER_MS = 12_000

/** How long a client keeps retrying. */
const RETRY_MS = 60_000

/** How long the nodes may take to converge once all are running. */
const REST_MS = 45_000

/** Concurrent requests in the final read of everything. */
const READERS = 16

/** The prefix of a path in the ordered key space. Other paths are relative to /v1/objects/. */
export const ORDERED = '../ordered/'

/** The prefix of the path of a method. */
export const CLASSES = '../classes/'

/** A quorum with a copy at every node, so that each side of a partition has the object. */
export const EVERYWHERE = { n: 5, r: 2, w: 2 }

export interface Asked {
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE'
  /** The key, perhaps with a query. */
  readonly path: string
  readonly body?: object
  readonly context?: string | undefined
  /** Statuses that are answers of the object, besides 200. */
  readonly fine?: readonly number[]
}

export interface Answer {
  readonly status: number
  readonly context: string | undefined
  readonly body: Body
}

export interface Body {
  /** The versions that a put created. */
  readonly versions?: readonly string[]
  readonly value?: unknown
  readonly version?: string
  readonly siblings?: readonly Shown[]
  readonly error?: { readonly code: string }
}

/** One of the versions of an object. */
interface Shown {
  readonly value?: unknown
  readonly version?: string
}

/** The statistics of one step. */
export interface Tally {
  readonly step: string
  readonly startedAt: number
  endedAt: number
  requests: number
  /** Requests that were retried. */
  retried: number
  /** Requests that failed despite all retries. */
  unanswered: number
  /** The longest time from a first attempt to the answer. */
  longestMs: number
  /** Acknowledged writes, and those of them that some node does not show in the end. */
  acknowledged: number
  lost: number
}

interface Promised {
  readonly key: string
  readonly what: string
  readonly tally: Tally
  readonly holds: (values: readonly unknown[], versions: readonly string[]) => boolean
}

export class Clients {
  readonly tallies: Tally[] = []
  /** Failures and other remarks, with their counts. */
  readonly remarks = new Map<string, number>()
  /** Lost writes, with what the nodes show instead. */
  readonly losses = new Map<string, readonly string[]>()
  readonly urls: readonly string[]
  readonly #promised: Promised[] = []
  #next = 0

  constructor(urls: readonly string[]) {
    this.urls = urls
  }

  /** Starts a new step, which gets its own row in the table. */
  begin(step: string): void {
    this.end()
    const startedAt = steadyMs()
    const counts = {
      requests: 0,
      retried: 0,
      unanswered: 0,
      longestMs: 0,
      acknowledged: 0,
      lost: 0
    }
    this.tallies.push({ step, startedAt, endedAt: startedAt, ...counts })
  }

  /** Ends the last step. */
  end(): void {
    const [last] = this.tallies.slice(-1)
    if (last !== undefined) last.endedAt = steadyMs()
  }

  /** How many writes were acknowledged in all steps. */
  get acknowledged(): number {
    return this.#promised.length
  }

  get #tally(): Tally {
    return this.tallies.at(-1) as Tally
  }

  /**
   * Tries the nodes in order until one answers. Undefined if none does.
   * @param url the only node to try
   */
  async ask(asked: Asked, url?: string): Promise<Answer | undefined> {
    const tally = this.#tally
    const begun = steadyMs()
    tally.requests++
    for (let times = 1; ; times++) {
      const answer = await this.once(asked, url)
      const took = steadyMs() - begun
      tally.longestMs = Math.max(tally.longestMs, took)
      if (typeof answer !== 'string') return answer
      if (times === 1) tally.retried++
      if (took > RETRY_MS) {
        tally.unanswered++
        return undefined
      }
      await setTimeout(50 * times)
    }
  }

  /**
   * Makes one attempt, at the next node in round-robin order.
   * @returns the answer, or a description of the failure
   */
  async once(
    asked: Asked,
    url = this.urls[this.#next++ % this.urls.length]
  ): Promise<Answer | string> {
    const { method, path, body, context, fine = [] } = asked
    try {
      const answer = await fetch(`${url}/v1/objects/${path}`, {
        method,
        headers: {
          ...(body === undefined ? {} : { 'content-type': 'application/json' }),
          ...(context === undefined ? {} : { 'halley-context': context })
        },
        ...(body === undefined ? {} : { body: JSON.stringify(body) }),
        signal: AbortSignal.timeout(ANSWER_MS)
      })
      const told = (await answer.json()) as Body
      const { status } = answer
      if (status === 200 || status === 300 || fine.includes(status))
        return { status, context: answer.headers.get('halley-context') ?? undefined, body: told }
      return this.#failed(method, told.error?.code ?? `${status}`)
    } catch (error) {
      const { name, cause } = error as Error
      return this.#failed(method, String((cause as { code?: string } | undefined)?.code ?? name))
    }
  }

  /**
   * Records an acknowledged write.
   * @param holds whether the object's versions reflect it; a deleted object has none
   */
  promise(key: string, what: string, holds: Promised['holds']): void {
    this.#tally.acknowledged++
    this.#promised.push({ key, what, holds, tally: this.#tally })
  }

  /** Reads every acknowledged write at every node, until all show it or the time is up. */
  async check(): Promise<void> {
    const keys = [...Map.groupBy(this.#promised, ({ key }) => key)]
    const end = steadyMs() + REST_MS
    const places = keys.flatMap(([key, promised]) =>
      this.urls.map((url) => ({ key, promised, url }))
    )
    const left = places[Symbol.iterator]()
    await Promise.all(
      Array.from({ length: READERS }, async () => {
        for (const { key, promised, url } of left) {
          const { missing, seen } = await this.#missing(key, promised, url, end)
          for (const { what, tally } of missing) {
            const loss = `${key}: ${what}, acknowledged in "${tally.step}"`
            if (!this.losses.has(loss)) tally.lost++
            this.losses.set(loss, [...(this.losses.get(loss) ?? []), `${url} ${seen}`])
          }
        }
      })
    )
  }

  /** The writes that a node does not show, and what it shows instead. */
  async #missing(
    key: string,
    promised: readonly Promised[],
    url: string,
    end: number
  ): Promise<{ missing: readonly Promised[]; seen: string }> {
    const retryUntil = steadyMs() + RETRY_MS
    const read: Asked = key.startsWith(CLASSES)
      ? { method: 'POST', path: key, body: [] }
      : { method: 'GET', path: key, fine: [404] }
    for (;;) {
      const answer = await this.once(read, url)
      const shown = typeof answer === 'string' ? undefined : shownIn(answer)
      const values = shown?.map(({ value }) => value) ?? []
      const versions = shown?.map(({ version }) => String(version)) ?? []
      const missing = promised.filter(
        ({ holds }) => shown === undefined || !holds(values, versions)
      )
      // A read that fails shows no loss, so it is retried even if the time to converge is up.
      if (missing.length === 0 || steadyMs() > (shown === undefined ? retryUntil : end))
        return { missing, seen: shown === undefined ? `${answer}` : JSON.stringify(shown) }
      await setTimeout(200)
    }
  }

  remark(what: string): void {
    this.remarks.set(what, (this.remarks.get(what) ?? 0) + 1)
  }

  #failed(method: string, how: string): string {
    const failure = `${method} ${how}`
    this.remark(failure)
    return failure
  }
}

/** The versions in an answer. Empty if the object does not exist. */
function shownIn({ status, body }: Pick<Answer, 'status' | 'body'>): readonly Shown[] {
  return status === 404 ? [] : (body.siblings ?? [body])
}
