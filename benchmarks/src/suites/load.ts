// Measures Halley alone under different loads: more requests in flight, larger values, more puts,
// hot keys, and fixed rates.
import { count, failed, percent, showMedian, table } from '../figures.ts'
import type { Load, Pace, Popularity } from '../network/load.ts'
import {
  combined,
  failuresOf,
  type Measured,
  measure,
  Network,
  settle
} from '../network/network.ts'

const NODES = 5
const IN_FLIGHT = 32
const VARIED_IN_FLIGHT = [1, 8, 128, 512]
const SIZES = [
  { valueBytes: 128, count: 10_000 },
  { valueBytes: 1_000, count: 10_000 },
  { valueBytes: 10_000, count: 2_000 },
  { valueBytes: 100_000, count: 400 }
] as const
const GETS = [0.95, 0.5] as const
/** The fixed rates, as shares of the rate with IN_FLIGHT requests in flight. */
const SHARES = [0.1, 0.25, 0.5, 0.75, 0.9] as const
/**
 * A round at a low rate lasts until it has sent this many requests, so that 20 of them lie beyond
 * its p99.
 */
const PACED_REQUESTS = 2_000

export interface LoadResult {
  readonly rounds: number
  readonly inFlight: readonly ({ readonly inFlight: number } & Measured)[]
  readonly cases: readonly ({
    readonly valueBytes: number
    readonly gets: number
    readonly popularity: Popularity
  } & Measured)[]
  readonly paced: readonly ({ readonly share: number } & Measured)[]
}

export async function bench(_input?: string, isShort = false): Promise<LoadResult> {
  const [rounds, seconds, fewer] = isShort ? [1, 0.3, 20] : [3, 3, 1]
  await using network = await Network.start('halley', NODES)
  const objectsOf = ({ valueBytes, count }: (typeof SIZES)[number]) => {
    return { prefix: `v${valueBytes}`, count: count / fewer, valueBytes }
  }
  const [smallest] = SIZES
  for (const size of SIZES) await network.call(0, 'fill', objectsOf(size), IN_FLIGHT)
  if (!isShort) await settle(network)
  // Always through the same node, because its client holds the contexts.
  const ask = async (load: Omit<Load, 'seed'>): Promise<Measured> => {
    const all = []
    for (let round = 0; round < rounds; round++)
      all.push(await measure(network, { ...load, seed: `round ${round}` }))
    return combined(all)
  }
  const plain = (pace: Pace) => ask({ objects: objectsOf(smallest), gets: GETS[0], pace })
  await plain({ inFlight: IN_FLIGHT, seconds }) // warms up
  const inFlight = []
  for (const each of VARIED_IN_FLIGHT)
    inFlight.push({ inFlight: each, ...(await plain({ inFlight: each, seconds })) })
  const cases = []
  for (const size of SIZES)
    for (const gets of GETS)
      for (const popularity of ['uniform', 'zipfian'] as const) {
        const pace = { inFlight: IN_FLIGHT, seconds }
        const found = await ask({ objects: objectsOf(size), gets, popularity, pace })
        cases.push({ valueBytes: size.valueBytes, gets, popularity, ...found })
      }
  const paced = []
  for (const share of SHARES) {
    const perSecond = Math.max(1, Math.round(share * cases[0]!.perSecond))
    const pace = {
      perSecond,
      seconds: isShort ? seconds : Math.max(seconds, PACED_REQUESTS / perSecond)
    }
    paced.push({ share, ...(await plain(pace)) })
  }
  return { rounds, inFlight, cases, paced }
}

export function show({ rounds, inFlight, cases, paced }: LoadResult): string {
  const heads = ['a second', 'p50 ms', 'p99 ms', 'failed']
  const cells = (one: Measured) =>
    (['perSecond', 'p50Ms', 'p99Ms'] as const).map((name) => showMedian(one, name))
  const sizes = cases
    .filter(({ gets }) => gets === GETS[0])
    .map(({ valueBytes, popularity }) => {
      const same = cases.filter(
        (one) => one.valueBytes === valueBytes && one.popularity === popularity
      )
      return [
        `${count(valueBytes)} B${popularity === 'zipfian' ? ', popular keys' : ''}`,
        ...same.map(cells).flatMap(([perSecond, ...ms]) => [perSecond, ms.join(' / ')]),
        failed(failuresOf(same))
      ]
    })
  const fixedRates = [
    `In the last table, the same requests arrive at a fixed rate, which is a share of the rate with ${IN_FLIGHT} in flight. A latency counts from the time at which its request was due.`,
    table(
      ['share', 'requests a round', ...heads],
      paced.map((one) => [percent(one.share), one.requests, ...cells(one), failed(one.failures)])
    )
  ]
  return [
    `A client asks one of ${NODES} nodes for plain values, and each figure is the median of ${rounds} rounds. The first table has ${IN_FLIGHT} requests in flight, and varies the size of the values, the share of puts, and whether some keys are popular (the key of rank i then has a share of 1 / i^0.99). Milliseconds are p50 / p99. With \`BUSY\`, an overloaded node refuses a request.`,
    table(
      ['', ...GETS.flatMap((gets) => [`${percent(gets)} gets, a second`, 'ms']), 'failed'],
      sizes
    ),
    `With fewer or more requests in flight; ${percent(GETS[0])} of them are gets, of 128 bytes:`,
    table(
      ['in flight', ...heads],
      inFlight.map((one) => [count(one.inFlight), ...cells(one), failed(one.failures)])
    ),
    ...fixedRates
  ].join('\n\n')
}
