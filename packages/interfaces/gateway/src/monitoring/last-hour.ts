// Keeps the last hour of metrics in memory, for the console and for operators without Prometheus:
// one sample every ten seconds.
import { guarded, steadyMs, wallMs } from '@halley/clock'
import type { HalleyNode } from 'halley'
import { METHOD_PATH } from '../routes/methods.ts'
import { OBJECT_PATH, ORDERED_PATH } from '../routes/objects.ts'

const EVERY_MS = 10_000
const SAMPLES = 360

export const COLUMNS = {
  at: 'end of the ten seconds, in milliseconds since 1970',
  requests: 'gets, puts, deletes and calls over HTTP and WebSockets, per second',
  failed: 'the requests that the node could not serve: status 429, or 500 and above',
  medianMs: 'their median latency in milliseconds; `null` if there were none',
  slowMs: 'their p99 latency',
  runs: 'handler runs per second',
  handlerShare: 'share of a core that they took, 0 to 1',
  cpuShare: 'share of a core that the whole process took; above 1 if it used several',
  memoryBytes: 'memory of the process; `null` if no file descriptor was free to read it',
  databaseBytes: 'size of the database; `null` if it is in memory'
} as const

type Sample = { readonly [N in keyof typeof COLUMNS]: number | null }

/** Each latency bucket ends 25 % above the previous one, from 0.1 ms to half a minute. */
const GROWTH = 1.25
const SHORTEST_MS = 0.1
const BUCKETS = 57

/** Cumulative counters. */
interface Totals {
  readonly atMs: number
  readonly runs: number
  readonly handlerSeconds: number
  readonly cpuSeconds: number
}

export class LastHour {
  readonly #node: Pick<HalleyNode, 'status'>
  readonly #samples: Sample[] = []
  #durations = new Uint32Array(BUCKETS)
  #failed = 0
  #before: Totals

  constructor(node: Pick<HalleyNode, 'status'>, nowMs = steadyMs()) {
    this.#node = node
    this.#before = this.#totals(nowMs)
  }

  /** Takes a sample every ten seconds. @returns a function that stops the sampling */
  begin(): () => void {
    const sample = guarded(() => {
      try {
        this.take(steadyMs(), wallMs())
      } catch (error) {
        // A program may stop its node before the gateway.
        if ((error as { code?: string }).code !== 'CLOSED') throw error
        clearInterval(timer)
      }
    })
    const timer = setInterval(sample, EVERY_MS).unref()
    return () => clearInterval(timer)
  }

  /** Records an answered request. @param route its pattern */
  answered(route: string, status: number, seconds: number): void {
    if (route !== OBJECT_PATH && route !== ORDERED_PATH && route !== METHOD_PATH) return
    const bucket = Math.ceil(Math.log((seconds * 1_000) / SHORTEST_MS) / Math.log(GROWTH))
    this.#durations[Math.min(BUCKETS - 1, Math.max(0, bucket))]!++
    if (status === 429 || status >= 500) this.#failed++
  }

  /** @param nowMs of the monotonic clock */
  take(nowMs: number, at: number): void {
    const status = this.#node.status()
    const [before, now] = [this.#before, this.#totals(nowMs, status)]
    const seconds = Math.max(0.001, (now.atMs - before.atMs) / 1_000)
    const count = this.#durations.reduce((sum, one) => sum + one, 0)
    this.#samples.push({
      at,
      requests: rounded(count / seconds),
      failed: rounded(this.#failed / seconds),
      medianMs: this.#percentile(0.5, count),
      slowMs: this.#percentile(0.99, count),
      runs: rounded((now.runs - before.runs) / seconds),
      handlerShare: rounded((now.handlerSeconds - before.handlerSeconds) / seconds),
      cpuShare: rounded((now.cpuSeconds - before.cpuSeconds) / seconds),
      memoryBytes: residentBytes(),
      databaseBytes: status.disk?.databaseBytes ?? null
    })
    if (this.#samples.length > SAMPLES) this.#samples.shift()
    this.#durations = new Uint32Array(BUCKETS)
    this.#failed = 0
    this.#before = now
  }

  /** One list of samples for each metric. */
  columns(): Readonly<Record<string, readonly (number | null)[]>> {
    const names = Object.keys(COLUMNS) as (keyof Sample)[]
    return Object.fromEntries(
      names.map((name) => [name, this.#samples.map((sample) => sample[name])])
    )
  }

  /** A latency percentile, as the upper bound of its bucket. @param share 0.99 for p99 */
  #percentile(share: number, count: number): number | null {
    if (count === 0) return null
    let left = Math.ceil(share * count)
    const bucket = this.#durations.findIndex((inBucket) => {
      left -= inBucket
      return left <= 0
    })
    return rounded(SHORTEST_MS * GROWTH ** bucket)
  }

  #totals(atMs: number, { counters } = this.#node.status()): Totals {
    const { invocations = 0, shareMicros = 0 } = counters
    const { user, system } = process.cpuUsage()
    return {
      atMs,
      runs: invocations,
      handlerSeconds: shareMicros / 1_000_000,
      cpuSeconds: (user + system) / 1_000_000
    }
  }
}

function residentBytes(): number | null {
  try {
    return process.memoryUsage.rss()
  } catch (error) {
    // Linux reads it from a file. The node reports the shortage among its problems.
    const { code } = error as NodeJS.ErrnoException
    if (code === 'EMFILE' || code === 'ENFILE') return null
    throw error
  }
}

/** Three digits are enough for a plot, and halve the size of the answer. */
function rounded(value: number): number {
  return Number(value.toPrecision(3))
}
