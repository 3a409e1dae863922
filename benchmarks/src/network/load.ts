// The load generator: sends requests to one system, and records their latencies.
//
// A load is either closed-loop, with a fixed number of requests in flight, or open-loop, with a
// fixed rate. A closed loop measures throughput, and a latency is the caller's wait. In an open
// loop, each request has a scheduled time from which its latency counts, so a system that stalls is
// not rewarded with fewer requests (no coordinated omission).
import { setImmediate, setTimeout } from 'node:timers/promises'
import { createPrng, type Prng } from '../../../packages/dht/basics/src/prng.ts'
import { repeat } from '../requests.ts'
import type { System } from '../systems/system.ts'

/** Objects under the keys PREFIX-0 to PREFIX-(count - 1). */
export interface Objects {
  readonly prefix: string
  readonly count: number
  readonly valueBytes: number
  /** Makes the objects active: gets are answered by this code. */
  readonly code?: string | undefined
}

export interface Load {
  /** The objects that are asked for. They exist already. */
  readonly objects: Objects
  /** Share of gets among the requests, from 0 to 1. */
  readonly gets: number
  /** Puts create objects under this prefix. Without it, they replace existing objects. */
  readonly fresh?: string
  readonly popularity?: Popularity
  readonly pace: Pace
  readonly seed: string
}

/**
 * All keys are asked for equally often (the default), or the key of rank i has a share in
 * proportion to 1 / i^0.99.
 */
export type Popularity = 'uniform' | 'zipfian'

export type Pace =
  | { readonly inFlight: number; readonly seconds: number; readonly atLeast?: SampleSize }
  | { readonly perSecond: number; readonly seconds: number }

/**
 * A load continues beyond its `seconds` until this many requests have succeeded, but for no longer
 * than `maxSeconds` in all.
 */
export interface SampleSize {
  readonly requests: number
  readonly maxSeconds: number
}

export interface Loaded {
  /** The latency of each successful request, in milliseconds. */
  readonly latencies: Float64Array
  /** From the first request to the last answer. */
  readonly seconds: number
  /** How many requests failed, by error code. */
  readonly failures: Readonly<Record<string, number>>
}

/** Values consist of this byte. It is a letter, so that a value can also be a text. */
export const FILL = 120

/**
 * The pause after a refused request. Refusals are quick, so without it the generator would flood
 * the system.
 */
const REFUSED_PAUSE_MS = 10

export async function load(system: System, what: Load): Promise<Loaded> {
  const { pace } = what
  const latencies: number[] = []
  const failures: Record<string, number> = {}
  const next = requests(system, what)
  const once = async (due: number): Promise<boolean> => {
    try {
      await next()
      latencies.push(performance.now() - due)
      return true
    } catch (error) {
      const code = (error as { code?: string }).code ?? (error as Error).message
      failures[code] = (failures[code] ?? 0) + 1
      return false
    }
  }
  const begun = performance.now()
  if ('perSecond' in pace) await atRate(pace.perSecond, pace.seconds, once)
  else {
    const { seconds, atLeast } = pace
    const isOver = (now: number): boolean => {
      const hasTooFew = atLeast !== undefined && latencies.length < atLeast.requests
      return now >= begun + 1_000 * (hasTooFew ? atLeast.maxSeconds : seconds)
    }
    const client = async (): Promise<void> => {
      for (let now = begun; !isOver(now); now = performance.now())
        if (!(await once(now))) await setTimeout(REFUSED_PAUSE_MS)
    }
    await Promise.all(Array.from({ length: pace.inFlight }, client))
  }
  const seconds = (performance.now() - begun) / 1_000
  return { latencies: Float64Array.from(latencies), seconds, failures }
}

async function atRate(
  perSecond: number,
  seconds: number,
  begin: (due: number) => Promise<unknown>
): Promise<void> {
  const open: Promise<unknown>[] = []
  const start = performance.now()
  for (let at = 0; at < perSecond * seconds; at++) {
    const due = start + (at * 1_000) / perSecond
    while (performance.now() < due) await setTimeout(1)
    open.push(begin(due))
    // A generator that falls behind must still yield, so that responses are processed.
    if (at % 64 === 0) await setImmediate()
  }
  await Promise.all(open)
}

function requests(
  system: System,
  { objects, gets, fresh, popularity = 'uniform', seed }: Load
): () => Promise<void> {
  const prng = createPrng(seed)
  const draw = keySampler(popularity, objects.count, prng.fork('keys'))
  let made = 0
  return async () => {
    const isPut = !prng.chance(gets)
    const key = isPut && fresh !== undefined ? `${fresh}-${made++}` : `${objects.prefix}-${draw()}`
    if (isPut) return put(system, key, objects)
    const found = await system.get(key)
    if (objects.code !== undefined) return
    if (!(found instanceof Uint8Array)) throw new Error('NO_BYTES')
    if (found.length !== objects.valueBytes) throw new Error('OTHER_BYTES')
  }
}

type Writable = Pick<System, 'put' | 'putActive'>

function put(system: Writable, key: string, { valueBytes, code }: Objects): Promise<void> {
  if (code === undefined) return system.put(key, new Uint8Array(valueBytes).fill(FILL))
  if (system.putActive === undefined) throw new Error('this system has no active objects')
  return system.putActive(key, code)
}

const SKEW = 0.99

/**
 * Draws integers from 0 to count - 1. The zipfian draw is the one of YCSB, after Gray and others
 * (SIGMOD 1994). Systems hash their keys, so popular ones need not be scattered.
 */
export function keySampler(popularity: Popularity, count: number, prng: Prng): () => number {
  if (popularity === 'uniform') return () => prng.below(count)
  const shareOfFirst = (ranks: number): number => {
    let sum = 0
    for (let rank = 1; rank <= ranks; rank++) sum += rank ** -SKEW
    return sum
  }
  const [two, all] = [shareOfFirst(2), shareOfFirst(count)]
  const eta = (1 - (2 / count) ** (1 - SKEW)) / (1 - two / all)
  return () => {
    const drawn = prng.next()
    if (drawn * all < 1) return 0
    if (drawn * all < two) return Math.min(1, count - 1)
    return Math.min(count - 1, Math.floor(count * (eta * drawn - eta + 1) ** (1 / (1 - SKEW))))
  }
}

const FIRST_PAUSE_MS = 100
const LONGEST_PAUSE_MS = 10_000

/**
 * Creates objects before something is measured. A put that a busy machine refuses is tried again,
 * with pauses that double.
 * @throws the last error of a put, after about twenty seconds
 */
export async function fill(system: Writable, objects: Objects, inFlight = 16): Promise<void> {
  await repeat(objects.count, inFlight, async (at) => {
    for (let pauseMs = FIRST_PAUSE_MS; ; pauseMs *= 2) {
      try {
        return await put(system, `${objects.prefix}-${at}`, objects)
      } catch (error) {
        if (pauseMs > LONGEST_PAUSE_MS) throw error
        await setTimeout(pauseMs)
      }
    }
  })
}
