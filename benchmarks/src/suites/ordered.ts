// Benchmarks ordered objects: the latency of a read, and the time of a failover. Three processes of
// `halley start` are called over HTTP, and proxies between them add network delay.

import { eventually, until } from '../../../test/support/wait.ts'
import { figure, meaningOfSpread, median, table } from '../figures.ts'
import { ask, NAMES, type Proxied, startProxied } from '../nodes.ts'
import { latenciesOf } from '../requests.ts'
import { across, most, type Runs, repeated } from '../runs.ts'
import { openHttp } from '../systems/http-connection.ts'

/** Round trips between nodes. */
const RTT_MS = { near: 20, far: 40 }
/** Through each node. */
const READS = { warmUp: 1_000, measured: 50 }

const PATH = '/v1/ordered/tickets'
const TICKETS = 'export default { n: 0, onGet() { return this.n } }'

export interface OrderedResult {
  /** The longest time from the fault until a write was answered, among all groups and leaders. */
  readonly resumesMs: number
  /** The median through a node that is not the leader. */
  readonly readMs: { readonly near: number; readonly far: number }
}

export const bench = repeated(async (_input, isShort): Promise<OrderedResult> => {
  await using cluster = await startProxied('ordered')
  await eventually(() => put(cluster, 'a', PATH, { code: TICKETS }))
  if (!isShort) await timeReads(cluster, 0, READS.warmUp)
  const readMs = {
    near: await timeReads(cluster, RTT_MS.near),
    far: await timeReads(cluster, RTT_MS.far)
  }
  await cluster.proxies.weather(NAMES, NAMES, {})

  let resumesMs = 0
  for (const name of NAMES.slice(0, isShort ? 1 : undefined))
    resumesMs = Math.max(resumesMs, await timeFailover(cluster, name))
  return { resumesMs, readMs }
})

/** The median time of a read through the slowest node, which is one of the two followers. */
async function timeReads(cluster: Proxied, rttMs: number, reads = READS.measured): Promise<number> {
  await cluster.proxies.weather(NAMES, NAMES, { delayMs: rttMs / 2 })
  const readAt = async (name: string): Promise<number> => {
    using client = await openHttp(cluster.url(name))
    const read = async (): Promise<void> => {
      const { status, body } = await client.ask('GET', PATH)
      if (status !== 200) throw new Error(`GET ${PATH}: ${body}`)
    }
    return median(await latenciesOf(read, reads))
  }
  return figure(Math.max(...(await Promise.all(NAMES.map(readAt)))))
}

/**
 * Pauses a node, and returns the time until puts through another node have succeeded. There are
 * enough keys that the paused node almost surely leads the group of one.
 */
async function timeFailover(cluster: Proxied, name: string): Promise<number> {
  await cluster.healthy()
  await untilLeadersSpread(cluster)
  const other = NAMES.find((one) => one !== name) as string
  const begun = performance.now()
  cluster.pause(name)
  await Promise.all(
    Array.from({ length: 64 }, (_, at) => put(cluster, other, `${PATH}-${at}`, { value: 0 }))
  )
  const ms = performance.now() - begun
  cluster.resume(name)
  return figure(ms)
}

async function untilLeadersSpread(cluster: Proxied): Promise<void> {
  const isSpread = async (): Promise<boolean> => {
    const { groups } = await ask<{ groups: { leader?: string }[] }>(`${cluster.url('a')}/v1/groups`)
    return new Set(groups.flatMap(({ leader }) => leader ?? [])).size === NAMES.length
  }
  await until(isSpread, 'each node to lead a group')
}

function put(cluster: Proxied, name: string, path: string, body: object): Promise<void> {
  return ask(cluster.url(name) + path, 'PUT', body)
}

export function show(runs: Runs<OrderedResult>): string {
  const roundTrips = ({ readMs }: OrderedResult) =>
    (readMs.far - readMs.near) / (RTT_MS.far - RTT_MS.near)
  const measured = {
    'service resumes after a leader is paused, at worst': `${most(runs, (run) => run.resumesMs)} ms`,
    [`median read through a follower, round trip ${RTT_MS.near} ms`]: `${across(runs, (run) => run.readMs.near)} ms`,
    [`… ${RTT_MS.far} ms`]: `${across(runs, (run) => run.readMs.far)} ms`,
    'round trips of a read, from the difference': across(runs, roundTrips)
  }
  return [
    `This table shows how soon a group recovers when its leader hangs, and what distance between nodes costs. Three nodes with default flags are asked over HTTP, and proxies set the round trip between them. ${meaningOfSpread(runs.length)}`,
    table(['', 'measured'], Object.entries(measured))
  ].join('\n\n')
}
