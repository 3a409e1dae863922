// Benchmarks classes: the disk space of an instance, and the rollout of a new version. Three
// processes of `halley start` with default flags are called through halley-dht/client.

import { setTimeout } from 'node:timers/promises'
import type { ClassStatus, Status } from 'halley'
import { type Client, createClient } from '../../../packages/interfaces/client/src/index.ts'
import { type Counter, counterCode } from '../../../test/support/class-code.ts'
import { count, figure, meaningOfSpread, table } from '../figures.ts'
import { ask, deploy, NAMES, type Proxied, startProxied } from '../nodes.ts'
import { repeat } from '../requests.ts'
import { across, most, type Runs, repeated, total } from '../runs.ts'

const INSTANCES = 100_000
/** Requests in flight while instances are created, and during the rollout. */
const AT_ONCE = 96
const LOAD = 6
const SPLIT_MS = 10_000

export interface ClassesResult {
  readonly instances: number
  /** The growth of one node's compacted database. It includes the receipts of the last minutes. */
  readonly bytesEach: number
  readonly rollout: {
    readonly seconds: number
    readonly calls: number
    readonly failed: number
    readonly longestMs: number
    readonly outdated: number
  }
}

export const bench = repeated(async (input, isShort): Promise<ClassesResult> => {
  const instances = isShort ? 1_000 : Number(input ?? INSTANCES)
  await using cluster = await startProxied('classes')
  using opened = new DisposableStack()
  const urls = NAMES.map(cluster.url)
  // Each client begins at another node, and knows all.
  const clients = urls.map((_, at) =>
    createClient({ nodes: [...urls.slice(at), ...urls.slice(0, at)] })
  )
  for (const client of clients) opened.defer(() => client.close())
  await deployEdition(cluster, 1)
  await cluster.healthy()
  const before = await compactedBytes(cluster)
  await spread(clients, instances, (client, at) => counterAt(client, at).add())
  const bytesEach = figure(((await compactedBytes(cluster)) - before) / instances)
  return { instances, bytesEach, rollout: await rollOut(cluster, clients, instances) }
})

/**
 * Deploys a new version under load, and waits until the sweep has upgraded all instances. The node
 * that deploys most likely runs that sweep, and is cut off soon after the deploy.
 */
async function rollOut(
  cluster: Proxied,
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
  const loads = Array.from({ length: LOAD }, (_, at) =>
    load(clients[at % clients.length] as Client)
  )
  const begun = performance.now()
  await deployEdition(cluster, 2)
  await setTimeout(2_000)
  await cluster.proxies.between(['a'], ['b', 'c'], { cut: true })
  await setTimeout(SPLIT_MS)
  await cluster.proxies.between(['a'], ['b', 'c'], {})
  const isSwept = async (): Promise<boolean> =>
    (await ask<{ classes: ClassStatus[] }>(`${cluster.url('b')}/v1/classes`)).classes[0]?.state ===
    'current'
  while (!(await isSwept())) await setTimeout(1_000)
  const seconds = figure((performance.now() - begun) / 1_000)
  isOver = true
  await Promise.all(loads)
  const status = await ask<ClassStatus>(`${cluster.url('b')}/v1/classes/counter`)
  if (status.instances !== instances)
    throw new Error(`${status.instances} of ${instances} instances are left`)
  return { seconds, ...tally, outdated: status.outdated }
}

async function deployEdition(cluster: Proxied, edition: number): Promise<void> {
  const code = await counterCode(edition, 'onUpgrade() { this.count++ }')
  await deploy(cluster.url('a'), 'counter', code)
}

async function compactedBytes(cluster: Proxied): Promise<number> {
  await ask(`${cluster.url('b')}/v1/compact`, 'POST')
  return (await ask<Status>(`${cluster.url('b')}/v1/status`)).disk?.databaseBytes ?? Number.NaN
}

function counterAt(client: Client, at: number) {
  return client.object<Counter>('counter', `instance-${at}`)
}

type Request = (client: Client, at: number) => Promise<unknown>

function spread(clients: readonly Client[], times: number, request: Request): Promise<void> {
  return repeat(times, AT_ONCE, (at) => request(clients[at % clients.length] as Client, at))
}

export function show(runs: Runs<ClassesResult>): string {
  const measured = {
    'disk of an instance at one node, with its state and the receipt of its first call': `${across(runs, (run) => run.bytesEach)} bytes`,
    'time to upgrade all instances': `${across(runs, (run) => run.rollout.seconds)} s`,
    'instances that were left out': total(runs, (run) => run.rollout.outdated),
    [`failed calls meanwhile, of ${count(total(runs, (run) => run.rollout.calls))}`]: total(
      runs,
      (run) => run.rollout.failed
    ),
    'the slowest of these calls': `${most(runs, (run) => run.rollout.longestMs)} ms`
  }
  return [
    `This table shows what an instance costs, and how a deploy reaches many. Three nodes with default flags hold ${count(runs[0].instances)} ordered instances of a counter. While a new version is rolled out, ${LOAD} clients call random instances, and the node that deployed is cut off for ${SPLIT_MS / 1_000} s. ${meaningOfSpread(runs.length)}`,
    table(['', 'measured'], Object.entries(measured))
  ].join('\n\n')
}
