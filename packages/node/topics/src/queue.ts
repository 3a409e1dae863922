// A queue of idempotent jobs, which keeps a thousand topics from overloading the node, and retries
// jobs that fail. topics.ts has one for a node's announcements, renewals and withdrawals, and one
// for the reads of its searches. A job is either a call of the program or background work, such as
// a renewal.
//
//   waiting
//      │ a slot is free; calls go before renewals
//      ▼
//   waits for the topic's earlier jobs ──► runs ──► done
//                                          ▲  └──► failed
//                                          └─pause─┘
//
// A job keeps its slot during a pause, so a network that refuses work slows the whole queue down.
import { HalleyError } from '@halley/local-client'
import { backoffMs, retryOf } from '@halley/model/retries'
import { Untimely } from './tree.ts'

const SLOTS = 32

/** The pause before a retry doubles each time. */
const FIRST_PAUSE_MS = 250
const LONGEST_PAUSE_MS = 4_000

/**
 * How long a job is retried after its first failure. That is enough to replace homes that have
 * crashed.
 */
const PATIENCE_MS = 20_000

/**
 * How often a job is retried if nodes are overloaded, which the queue itself may cause. That takes
 * about two minutes.
 */
const OVERLOAD_RETRIES = 32
const OVERLOAD = new Set(['BUSY', 'BUDGET_EXCEEDED'])

export class Queue {
  readonly #sleep: (ms: number) => Promise<void>
  readonly #isRetried: (error: unknown) => boolean
  /** Each function starts a job. */
  readonly #waiting = { call: [] as (() => void)[], background: [] as (() => void)[] }
  /**
   * For each topic: how many jobs it has, and a promise that resolves when all those with a slot
   * have ended.
   */
  readonly #topics = new Map<string, { jobs: number; turn: Promise<unknown> }>()
  /** For each job that has not ended, the function that makes it fail. */
  readonly #unfinished = new Set<(error: Error) => void>()
  #freeSlots = SLOTS
  #successes = 0
  #state: 'open' | 'draining' | 'closed' = 'open'
  #onIdle = (): void => {}

  constructor(
    sleep: (ms: number) => Promise<void>,
    isRetried: (error: unknown) => boolean = isTransient
  ) {
    this.#sleep = sleep
    this.#isRetried = isRetried
  }

  has(topic: string): boolean {
    return this.#topics.has(topic)
  }

  /**
   * Queues a job of the topic `name`. The jobs of one topic run one after the other, and those in
   * the lane `call` keep their order.
   */
  run(name: string, lane: 'call' | 'background', job: () => Promise<void>): Promise<void> {
    const topic = this.#topics.get(name) ?? { jobs: 0, turn: Promise.resolve() }
    this.#topics.set(name, topic)
    topic.jobs++
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    this.#unfinished.add(reject)
    const end = (): void => {
      this.#unfinished.delete(reject)
      if (--topic.jobs === 0) this.#topics.delete(name)
      if (this.#topics.size === 0) this.#onIdle()
      this.#freeSlots++
      this.#startNext()
    }
    this.#waiting[lane].push(() => {
      topic.turn = topic.turn.then(() => this.#retry(job).then(resolve, reject).then(end))
    })
    this.#startNext()
    return promise
  }

  /** Waits for all jobs, as long as one succeeds in each `stallMs`. Then closes the queue. */
  async drain(stallMs: number): Promise<void> {
    this.#state = 'draining'
    const idle = new Promise<void>((resolve) => {
      this.#onIdle = resolve
    })
    for (let seen = -1; this.#topics.size > 0 && seen < this.#successes;) {
      seen = this.#successes
      await Promise.race([idle, this.#sleep(stallMs)])
    }
    this.close()
  }

  /** Makes all jobs fail, also later ones. */
  close(): void {
    this.#state = 'closed'
    for (const reject of this.#unfinished) reject(stopped())
  }

  #startNext(): void {
    if (this.#freeSlots === 0) return
    const start = this.#waiting.call.shift() ?? this.#waiting.background.shift()
    if (start === undefined) return
    this.#freeSlots--
    start()
  }

  async #retry(job: () => Promise<void>): Promise<void> {
    // Becomes false `PATIENCE_MS` after the first failure.
    let isPatient = true
    for (let retries = 0; this.#state !== 'closed'; retries++) {
      try {
        await job()
        this.#successes++
        return
      } catch (error) {
        if (!this.#isRetried(error)) throw error
        // A queue that is draining retries only once. The node's peers may be stopping too, and a
        // stop must not wait for them to return.
        const mayRetry = this.#state === 'open' ? isPatient : retries === 0
        const givesUp = isOverload(error) ? retries >= OVERLOAD_RETRIES : !mayRetry
        if (givesUp) throw error
      }
      if (retries === 0) void this.#sleep(PATIENCE_MS).then(() => (isPatient = false))
      await this.#sleep(backoffMs(retries, FIRST_PAUSE_MS, LONGEST_PAUSE_MS))
    }
    throw stopped()
  }
}

export function isOverload(error: unknown): boolean {
  return error instanceof HalleyError && OVERLOAD.has(error.code)
}

/**
 * Whether a retry may help. That includes `Untimely`, because a node that has just started may
 * learn the network's time only after its first request.
 */
function isTransient(error: unknown): boolean {
  if (!(error instanceof HalleyError) || error.code === 'STOPPING') return false
  return error instanceof Untimely || retryOf(error) !== 'no'
}

function stopped(): HalleyError {
  return new HalleyError('STOPPING', 'this node has stopped before the topic answered')
}
