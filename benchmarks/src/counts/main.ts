// The program behind the suite `counts`. It runs the nodes of one case in this process, and prints the counts for one call as JSON.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startGateway } from '@halley/gateway'
import { createNode, type HalleyNode } from 'halley'
import { eventually, until } from '../../../test/support/wait.ts'
import { CLASSES } from '../counters/classes.ts'
import { CASES, type Case } from '../counters/loads.ts'
import { figure } from '../figures.ts'
import type { Counts } from '../suites/counts.ts'
import { Clients } from './clients.ts'
import { buffers, bytes, functionCalls, type Probe, promises } from './probes.ts'

/** After this many calls, V8 has compiled nearly all of the path. */
const WARM_CALLS = 30_000

const { nodes: size, load } = CASES[process.argv[2] as string] as Case
const folder = await mkdtemp(join(tmpdir(), 'halley-counts-'))
const nodes: HalleyNode[] = []
try {
  while (nodes.length < size) {
    const data = join(folder, `${nodes.length}`)
    const bootstrap = nodes.flatMap((node) => node.addresses())
    nodes.push(await createNode({ data, bootstrap, ...(size === 1 && { n: 1, r: 1, w: 1 }) }))
  }
  await until(() => nodes.every((node) => node.status().peers === size - 1), 'the nodes to meet')
  const code = await CLASSES.counter.code()
  await eventually(() => (nodes[0] as HalleyNode).classes.deploy('counter', { code }))
  for (const node of nodes) await eventually(() => node.classes.call('counter', '0000', 'add'))
  const gateways = await Promise.all(nodes.map((node) => startGateway(node, { host: '127.0.0.1', port: 0 })))
  const urls = gateways.map(({ url }) => url)
  const clients = new Clients(urls, load)
  await clients.call(WARM_CALLS)
  const perCall = async (probe: Probe, least: number): Promise<Record<string, number>> => {
    let calls = 0
    const tally = await probe(async () => {
      calls = await clients.call(least)
    })
    return Object.fromEntries([...tally].map(([layer, total]) => [layer, figure(total / calls)]))
  }
  const counts: Counts = {
    // Long enough to include its share of what a node does every ten seconds.
    bytes: await perCall(bytes, 30_000),
    buffers: await perCall(buffers, 1_000),
    promises: await perCall(promises, 1_000),
    functionCalls: await perCall(functionCalls, 2_000)
  }
  process.stdout.write(`${JSON.stringify(counts)}\n`)
  await clients.stop()
  await Promise.all(gateways.map((gateway) => gateway.stop()))
} finally {
  await Promise.all(nodes.map((node) => node.stop()))
  await rm(folder, { recursive: true, force: true, maxRetries: 5 })
}
