// Benchmarks classes: the disk space of an instance, the CPU cost of a call, and the rollout of a new version. Three processes of `halley
// start` with default flags are called through halley-dht/client.
import { setTimeout } from 'node:timers/promises'
import type { ClassStatus, Status } from 'halley'
import { type Client, createClient } from '../../../packages/interfaces/client/src/index.ts'
import { Cluster } from '../../../test/force/cluster.ts'
import { type Counter, counterCode } from '../../../test/support/class-code.ts'
import { eventually } from '../../../test/support/wait.ts'
import { count, figure, median, table } from '../figures.ts'
import { watch } from '../network/usage.ts'

const NAMES = ['a', 'b', 'c']
const INSTANCES = 100_000
/** Requests in flight while instances are created or compared, and during the rollout. */
const AT_ONCE = 96
const LOAD = 6
/** Each of the rounds that compare a call with an onUpdate has this many requests, to this many objects. */
const ROUND = { count: 7, requests: 4_000, objects: 200 }
const SPLIT_MS = 10_000

const SINGLE = 'export default { count: 0, onUpdate(by) { comet.answer(this.count += by) } }'

export interface ClassesResult {
  readonly instances: number
  /** The growth of one node's compacted database. It includes the receipts of the last minutes. */
  readonly bytesEach: number
  /** The medians of the rounds, for all nodes together. */
  readonly cpuMs: { readonly call: number; readonly update: number }
  readonly rollout: {
    readonly seconds: number
    readonly calls: number
    readonly failed: number
    readonly longestMs: number
    readonly outdated: number
  }
}

export async function bench(input = String(INSTANCES), isShort = false): Promise<ClassesResult> {
  const instances = isShort ? 1_000 : Number(input)
  const cluster = await Cluster.start({ names: NAMES, placement: 'xor', seed: 'classes' })
  const urls = NAMES.map((name) => cluster.http(name) as string)
  // Each client begins at another node, and knows all.
  const clients = urls.map((_, at) => createClient({ nodes: [...urls.slice(at), ...urls.slice(0, at)] }))
  try {
    await eventually(() => deploy(cluster, 1))
    await cluster.healthy()
    const before = await compactedBytes(cluster)
    await repeat(clients, instances, (client, at) => counterAt(client, at).add())
    const bytesEach = figure(((await compactedBytes(cluster)) - before) / instances)
    const cpuMs = await compare(cluster, clients, isShort ? 1 : ROUND.count)
    return { instances, bytesEach, cpuMs, rollout: await rollOut(cluster, clients, instances) }
  } finally {
    for (const client of clients) client.close()
    await cluster.close()
  }
}

async function compare(cluster: Cluster, clients: Client[], rounds: number): Promise<ClassesResult['cpuMs']> {
  const { requests, objects } = ROUND
  const pids = NAMES.map((name) => cluster.pid(name) as number)
  await repeat(clients, objects, (client, at) => client.ordered.put(`single/${at}`, { code: SINGLE }))
  const cost = async (request: (client: Client, at: number) => Promise<unknown>): Promise<number> =>
    (1_000 * (await watch(pids, () => repeat(clients, requests, request))).cpuSeconds) / requests
  const [calls, updates]: [number[], number[]] = [[], []]
  for (let round = 0; round < rounds; round++) {
    updates.push(await cost((client, at) => client.ordered.put(`single/${at % objects}`, { value: 1 })))
    calls.push(await cost((client, at) => counterAt(client, at % objects).add(1)))
  }
  return { call: figure(median(calls)), update: figure(median(updates)) }
}

/** The node that deploys, and so most likely sweeps, is cut off soon after. */
async function rollOut(
  cluster: Cluster,
  clients: Client[],
  instances: number
): Promise<ClassesResult['rollout']> {
  const tally = { calls: 0, failed: 0, longestMs: 0 }
  let isOver = false
  const load = async (client: Client): Promise<void> => {
    for (; !isOver; tally.calls++) {
      const begun = performance.now()
      await counterAt(client, Math.floor(Math.random() * instances))
        .add()
        .catch(() => tally.failed++)
      tally.longestMs = Math.max(tally.longestMs, Math.round(performance.now() - begun))
    }
  }
  const loads = Array.from({ length: LOAD }, (_, at) => load(clients[at % clients.length] as Client))
  const begun = performance.now()
  await deploy(cluster, 2)
  await setTimeout(2_000)
  await cluster.proxies.between(['a'], ['b', 'c'], { cut: true })
  await setTimeout(SPLIT_MS)
  await cluster.proxies.between(['a'], ['b', 'c'], {})
  const isSwept = async (): Promise<boolean> =>
    (await ask<{ classes: ClassStatus[] }>(cluster, 'b', 'GET', '/v1/classes')).classes[0]?.state ===
    'current'
  while (!(await isSwept())) await setTimeout(1_000)
  const seconds = figure((performance.now() - begun) / 1_000)
  isOver = true
  await Promise.all(loads)
  const status = await ask<ClassStatus>(cluster, 'b', 'GET', '/v1/classes/counter')
  if (status.instances !== instances)
    throw new Error(`${status.instances} of ${instances} instances are left`)
  return { seconds, ...tally, outdated: status.outdated }
}

async function deploy(cluster: Cluster, edition: number): Promise<void> {
  const code = await counterCode(edition, 'onUpgrade() { this.count++ }')
  await ask(cluster, 'a', 'PUT', '/v1/classes/counter', code)
}

async function compactedBytes(cluster: Cluster): Promise<number> {
  await ask(cluster, 'b', 'POST', '/v1/compact')
  return (await ask<Status>(cluster, 'b', 'GET', '/v1/status')).disk?.databaseBytes ?? Number.NaN
}

function counterAt(client: Client, at: number) {
  return client.object<Counter>('counter', `instance-${at}`)
}

async function repeat(
  clients: readonly Client[],
  times: number,
  request: (client: Client, at: number) => Promise<unknown>
): Promise<void> {
  let next = 0
  const work = async (client: Client): Promise<void> => {
    while (next < times) await request(client, next++)
  }
  await Promise.all(Array.from({ length: AT_ONCE }, (_, at) => work(clients[at % clients.length] as Client)))
}

async function ask<T>(
  cluster: Cluster,
  name: string,
  method: string,
  path: string,
  code?: string
): Promise<T> {
  const body = code === undefined ? {} : { body: code, headers: { 'content-type': 'text/javascript' } }
  const answer = await fetch(cluster.http(name) + path, { method, ...body })
  if (!answer.ok) throw new Error(`${method} ${path}: ${await answer.text()}`)
  return (await answer.json()) as T
}

export function show({ instances, bytesEach, cpuMs, rollout }: ClassesResult): string {
  return [
    `This table shows what an instance costs, and how a deploy reaches many. Three nodes with default flags hold ${count(instances)} ordered instances of a counter. While a new version is rolled out, ${LOAD} clients call random instances, and the node that deployed is cut off for ${SPLIT_MS / 1_000} s.`,
    table(
      ['', 'measured'],
      [
        [
          'disk of an instance at one node, with its state and the receipt of its first call',
          `${count(bytesEach)} bytes`
        ],
        [
          'CPU for a call, as a multiple of an `onUpdate` that does the same',
          figure(cpuMs.call / cpuMs.update)
        ],
        ['time to upgrade all instances', `${count(rollout.seconds)} s`],
        ['instances that were left out', rollout.outdated],
        [`failed calls meanwhile, of ${count(rollout.calls)}`, rollout.failed],
        ['the slowest of these calls', `${count(rollout.longestMs)} ms`]
      ]
    )
  ].join('\n\n')
}
