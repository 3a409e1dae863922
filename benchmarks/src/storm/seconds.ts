// Turns the requests of each second into the figures of the suite `storm`.
import { figure, quantile, sum } from '../figures.ts'
import { TIMELY_MS } from './plan.ts'

export interface Second {
  sent: number
  /** Of the requests that succeeded. */
  readonly latenciesMs: number[]
  /** The code of each request that failed. */
  readonly failures: string[]
}

export interface Figures {
  readonly requests: number
  readonly timelyPercent: number
  /** Of all requests. A failure counts as slower than any success. */
  readonly p99Ms: number | 'failed'
  readonly p999Ms: number | 'failed'
  readonly failures: Readonly<Record<string, number>>
}

const timelyIn = ({ latenciesMs }: Second): number =>
  latenciesMs.filter((ms) => ms <= TIMELY_MS).length

export const isHealthy = (second: Second): boolean => timelyIn(second) >= 0.99 * second.sent

export const isSettled = ({ sent, latenciesMs, failures }: Second): boolean =>
  latenciesMs.length + failures.length === sent

export const percentOf = (second: Second): number =>
  Math.floor((100 * timelyIn(second)) / second.sent)

export function figuresOf(seconds: readonly Second[]): Figures {
  const codes = seconds.flatMap((second) => second.failures)
  const failures: Record<string, number> = {}
  for (const code of codes) failures[code] = (failures[code] ?? 0) + 1
  const latencies = [
    ...seconds.flatMap((second) => second.latenciesMs),
    ...codes.map(() => Infinity)
  ]
  const latencyAt = (share: number): number | 'failed' => {
    const ms = quantile(latencies, share)
    return ms === Infinity ? 'failed' : figure(ms)
  }
  const requests = sum(seconds.map(({ sent }) => sent))
  // The share is rounded down, so that 100 means all.
  const timelyPercent = Math.floor((1_000 * sum(seconds.map(timelyIn))) / requests) / 10
  return { requests, timelyPercent, p99Ms: latencyAt(0.99), p999Ms: latencyAt(0.999), failures }
}
