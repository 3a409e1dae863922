// The clients of the suite `size`. Requests begin at a fixed rate, and their latency counts from
// when they were due. So a node that freezes is charged for every request that it delays.
import { setTimeout } from 'node:timers/promises'
import { createPrng } from '@halley/basics'
import { type HttpConnection, openHttp } from '../systems/http-connection.ts'
import { isPlain, keyOf, VALUE } from './fill.ts'

/** Further requests wait for one of these connections to each node. */
const CONNECTIONS = 16

/** An ordered class, whose timers keep the Raft groups at work. */
export const SESSION = `export default class Session {
  calls = 0
  touch() { comet.setTimer('idle', { after: '5s' }); return ++this.calls }
  onTimer() { this.calls = 0 }
}`

export interface Traffic {
  readonly latencies: readonly number[]
  /** By HTTP status. */
  readonly failures: Readonly<Record<string, number>>
}

export interface Load {
  readonly urls: readonly string[]
  /** How many keys the nodes were filled with. */
  readonly keys: number
  readonly perSecond: number
}

type Request = Parameters<HttpConnection['ask']>

const prng = createPrng('size')
let written = 0

/**
 * 70 % gets of random keys, 20 % puts of new keys, of which half have a lifetime, and 10 % calls.
 */
function nextRequest(keys: number): Request {
  const kind = prng.next()
  if (kind < 0.1) return ['POST', `/v1/classes/session/${prng.below(keys)}/touch`, []]
  if (kind < 0.3)
    return ['PUT', pathOf(-++written), { value: VALUE, ...(kind < 0.2 && { ttl: '10s' }) }]
  let number = prng.below(keys)
  while (!isPlain(number)) number = prng.below(keys)
  return ['GET', pathOf(number)]
}

function pathOf(number: number): string {
  return `/v1/objects/${encodeURIComponent(keyOf(number))}`
}

/** Sends requests until `duty` ends. */
export async function trafficDuring(
  duty: Promise<unknown>,
  { urls, keys, perSecond }: Load
): Promise<Traffic> {
  const latencies: number[] = []
  const failures: Record<string, number> = {}
  const begun = performance.now()
  let endedAt = Number.POSITIVE_INFINITY
  let next = 0
  const work = async (url: string): Promise<void> => {
    using connection = await openHttp(url)
    for (;;) {
      const due = begun + (1_000 * next++) / perSecond
      if (due > performance.now()) await setTimeout(due - performance.now())
      if (due > endedAt) return
      const { status } = await connection.ask(...nextRequest(keys))
      if (status < 300) latencies.push(Math.max(0, performance.now() - due))
      else failures[status] = (failures[status] ?? 0) + 1
    }
  }
  const workers = Array.from({ length: CONNECTIONS }, () => urls.map(work)).flat()
  await Promise.all([duty.finally(() => (endedAt = performance.now())), ...workers])
  return { latencies, failures }
}
