// The requests that one cluster of the suite `duel` gets. Each goes to a random node, and every
// answer is checked.
import { setTimeout } from 'node:timers/promises'
import type { Request, Workload } from '../storm/workloads.ts'
import { type HttpConnection, openHttp } from '../systems/http-connection.ts'
import type { Settings } from './plan.ts'

/** This status is a success too: the response has concurrent versions. */
const SIBLINGS = 300

/** A cluster that gives no right answer for this long ends the run. */
const PATIENCE_MS = 60_000
const RETRY_MS = 50
const PACE_MS = 2

const pick = (count: number): number => Math.floor(Math.random() * count)

export class Traffic {
  /** Right answers so far. */
  answered = 0
  /** The other answers so far, by their error code. */
  failures: Record<string, number> = {}
  readonly #nodes: readonly { readonly url: string; readonly idle: HttpConnection[] }[]
  readonly #workload: Workload
  readonly #settings: Settings
  #failingSince: number | undefined
  #isOver = false

  constructor(urls: readonly string[], workload: Workload, settings: Settings) {
    this.#nodes = urls.map((url) => ({ url, idle: [] }))
    this.#workload = workload
    this.#settings = settings
  }

  /** Creates all keys. */
  async fill(): Promise<void> {
    const { write, create = write } = this.#workload
    let next = 0
    await this.#eachClient(async () => {
      while (next < this.#settings.keys) {
        const request = create(`k${next++}`)
        let isDone = false
        while (!isDone && !this.#isOver) isDone = await this.#ask(request)
      }
    })
  }

  /** Keeps the clients busy until the cluster has answered `count` requests in all. */
  runUntil(count: number): Promise<void> {
    return this.#eachClient(async () => {
      while (this.answered < count && !this.#isOver) await this.#askAny()
    })
  }

  /** Sends the requests of the measurement, until `stop` is called. */
  async run(): Promise<void> {
    const { rate } = this.#settings
    if (rate === 0) return this.runUntil(Number.POSITIVE_INFINITY)
    const sent: Promise<void>[] = []
    const errors: unknown[] = []
    for (
      let due = performance.now();
      !this.#isOver && errors.length === 0;
      await setTimeout(PACE_MS)
    )
      for (; due < performance.now(); due += 1_000 / rate)
        sent.push(this.#askAny().catch((error) => void errors.push(error)))
    await Promise.all(sent)
    if (errors.length > 0) throw errors[0]
  }

  stop(): void {
    this.#isOver = true
    for (const { idle } of this.#nodes)
      for (const connection of idle.splice(0)) connection[Symbol.dispose]()
  }

  async #eachClient(work: () => Promise<void>): Promise<void> {
    await Promise.all(Array.from({ length: this.#settings.clients }, work))
  }

  async #askAny(): Promise<void> {
    const { read, write, stored } = this.#workload
    const key = `k${pick(this.#settings.keys)}`
    const isWrite = Math.random() < this.#settings.writes
    const isRight = await (isWrite ? this.#ask(write(key)) : this.#ask(read(key), stored))
    if (isRight) this.answered++
  }

  /** Resolves to whether the answer was right. @throws Error if none has been for too long */
  async #ask(request: Request, expected = ''): Promise<boolean> {
    const failure = await this.#send(request, expected).catch((error: Error) => error.message)
    if (failure === undefined) {
      this.#failingSince = undefined
      return true
    }
    this.failures[failure] = (this.failures[failure] ?? 0) + 1
    this.#failingSince ??= performance.now()
    if (performance.now() - this.#failingSince > PATIENCE_MS)
      throw new Error(`a cluster gives no right answers: ${JSON.stringify(this.failures)}`)
    await setTimeout(RETRY_MS)
    return false
  }

  /** Resolves to what was wrong with the answer, if anything. */
  async #send(
    { method, path, body, headers }: Request,
    expected: string
  ): Promise<string | undefined> {
    const { url, idle } = this.#nodes[pick(this.#nodes.length)]!
    const last = idle.pop()
    const connection = last?.isOpen ? last : await openHttp(url)
    const answer = await connection.ask(method, path, body, headers)
    if (this.#isOver) connection[Symbol.dispose]()
    else idle.push(connection)
    if (answer.status > SIBLINGS)
      return /"code":"(\w+)"/.exec(answer.body)?.[1] ?? String(answer.status)
    return answer.body.includes(expected) ? undefined : 'wrong value'
  }
}
