// Benchmarks ordered objects: latency, throughput, failover time and idle cost. Three processes of `halley start` are called over HTTP, and
// proxies between them add network delay.

import { setTimeout } from 'node:timers/promises'
import { eventually, until } from '../../../test/support/wait.ts'
import { count, figure, median, percent, table } from '../figures.ts'
import { usageOf, watch } from '../network/usage.ts'
import { ask, NAMES, type Proxied, startProxied } from '../nodes.ts'
import { latenciesOf, repeatFor } from '../requests.ts'
import { type HttpConnection, openHttp } from '../systems/http-connection.ts'

const CLIENTS = 64
/** Round trips between nodes. With the longer one, 64 clients that wait for their answers cannot make more than 1,067 changes a second. */
const RTT_MS = { near: 20, far: 40 }
const READS = 50

/** By default, the budgets of one object allow some hundred changes a second. */
const BUDGETS = ['--object-cpu', '60000', '--owner-cpu', '60000', '--handler-percent', '100']

const PATH = '/v1/ordered/tickets'
const TICKETS = 'export default { n: 0, onGet() { return this.n }, onUpdate() { comet.answer(++this.n) } }'

interface Served {
  readonly perSecond: number
  readonly cpuMs: number
  /** The median through a node that is not the leader. */
  readonly readMs: number
}

export interface OrderedResult {
  /** The longest time from the fault until a write was answered, among all groups and rounds. */
  readonly resumesMs: { readonly paused: number }
  readonly near: Served
  readonly far: Served
  /** What one node uses beyond a node without groups. */
  readonly idle: { readonly core: number; readonly residentMb: number }
}

export async function bench(_input?: string, isShort = false): Promise<OrderedResult> {
  const shorter = isShort ? 0.1 : 1
  await using cluster = await startProxied('with groups', BUDGETS)
  const idle = await watchIdle(cluster, shorter)

  await put(cluster, 'a', PATH, { code: TICKETS })
  // The cost of a change keeps falling for some 20,000 of them, while V8 optimises.
  await change(cluster, 30 * shorter)
  const serve = async (rttMs: number): Promise<Served> => {
    await cluster.proxies.weather(NAMES, NAMES, { delayMs: rttMs / 2 })
    return { ...(await change(cluster, 20 * shorter)), readMs: await timeReads(cluster) }
  }
  const [near, far] = [await serve(RTT_MS.near), await serve(RTT_MS.far)]
  await cluster.proxies.weather(NAMES, NAMES, {})

  const resumesMs = { paused: 0 }
  for (const name of NAMES.slice(0, isShort ? 1 : undefined))
    resumesMs.paused = Math.max(resumesMs.paused, await timeFailover(cluster, name))
  return { resumesMs, near, far, idle }
}

async function watchIdle(cluster: Proxied, shorter: number): Promise<OrderedResult['idle']> {
  await using plain = await startProxied('without', BUDGETS)
  // Neither has loaded its sandbox, and both have served a write.
  await eventually(() => put(cluster, 'a', '/v1/ordered/first', { value: 0 }))
  await eventually(() => put(plain, 'a', '/v1/objects/first', { value: 0 }))
  // V8 first optimises an idle node's code, and gives memory back.
  await setTimeout(60_000 * shorter)
  const [used, base] = await Promise.all([atRest(cluster, shorter), atRest(plain, shorter)])
  return { core: figure(used.core - base.core), residentMb: figure(used.residentMb - base.residentMb) }
}

async function atRest(cluster: Proxied, shorter: number): Promise<OrderedResult['idle']> {
  const pids = cluster.pids()
  const { cpuSeconds, seconds } = await watch(pids, () => setTimeout(60_000 * shorter))
  return {
    core: cpuSeconds / seconds / pids.length,
    residentMb: usageOf(pids).residentBytes / pids.length / 1e6
  }
}

/** Two nodes are not the leader, and take equally long. */
async function timeReads(cluster: Proxied): Promise<number> {
  const readAt = async (name: string): Promise<number> => {
    using client = await openHttp(cluster.url(name))
    return median(await latenciesOf(() => send(client, 'GET'), READS))
  }
  return figure(Math.max(...(await Promise.all(NAMES.map(readAt)))))
}

/** The clients are spread over all nodes, and each has one request in flight. */
async function change(cluster: Proxied, forSeconds: number): Promise<Omit<Served, 'readMs'>> {
  using opened = new DisposableStack()
  const open = async (at: number) => opened.use(await openHttp(cluster.url(NAMES[at % NAMES.length]!)))
  const clients = await Promise.all(Array.from({ length: CLIENTS }, (_, at) => open(at)))
  const load = () => repeatFor(1_000 * forSeconds, CLIENTS, (at) => send(clients[at]!, 'PUT', { value: 0 }))
  const { result: changes, cpuSeconds, seconds } = await watch(cluster.pids(), load)
  return { perSecond: figure(changes / seconds), cpuMs: figure((1_000 * cpuSeconds) / changes) }
}

/** Writes to so many keys that the node almost surely leads the group of one. */
async function timeFailover(cluster: Proxied, name: string): Promise<number> {
  await cluster.healthy()
  await untilLeadersSpread(cluster)
  const other = NAMES.find((one) => one !== name) as string
  const begun = performance.now()
  cluster.pause(name)
  await Promise.all(Array.from({ length: 64 }, (_, at) => put(cluster, other, `${PATH}-${at}`, { value: 0 })))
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

async function send(client: HttpConnection, method: 'GET' | 'PUT', body?: object): Promise<void> {
  const answer = await client.ask(method, PATH, body)
  if (answer.status !== 200) throw new Error(`${method} ${PATH}: ${answer.body}`)
}

export function show({ resumesMs, near, far, idle }: OrderedResult): string {
  const roundTrips = (far.readMs - near.readMs) / (RTT_MS.far - RTT_MS.near)
  const measured = {
    'service resumes after a leader is paused, at worst': `${count(resumesMs.paused)} ms`,
    [`changes a second of one object at a round trip of ${RTT_MS.far} ms, as a share of those at ${RTT_MS.near} ms`]:
      percent(far.perSecond / near.perSecond),
    [`median read through a follower, round trip ${RTT_MS.near} ms`]: `${count(near.readMs)} ms`,
    [`… ${RTT_MS.far} ms`]: `${count(far.readMs)} ms`,
    'round trips of a read, from the difference': figure(roundTrips),
    'idle groups: CPU of a node': `${percent(idle.core)} of a core`,
    'idle groups: memory of a node': `${count(idle.residentMb)} MB`
  }
  return [
    `This table shows how soon a group recovers from the loss of its leader, and what distance between nodes costs. Three nodes are asked over HTTP, and proxies set the round trip between them. For changes, ${CLIENTS} clients use all nodes, and the budgets are raised with \`${BUDGETS.join(' ')}\`. The last two rows are what idle groups add to a node.`,
    table(['', 'measured'], Object.entries(measured))
  ].join('\n\n')
}
