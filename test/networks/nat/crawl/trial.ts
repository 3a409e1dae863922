// Checks `halley lab crawl` against a network whose routing tables are known. A tenth of a
// network's nodes restart under new ids, a tenth move, and a twentieth are replaced by nodes
// elsewhere. Then 5 % of the packets between machines are lost, in each direction, and the crawl
// begins. NetworkX reads its graph, which is compared with what the nodes' own programs report.
// Most nodes of libtorrent also take a new id when they learn their address (BEP 42), so half of
// their entries are stale.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { mean, sum } from '../../../../packages/measuring/lab/src/results/statistics.ts'
import type { Internet } from '../../../support/internet.ts'
import { requireInstalled } from '../../../support/parts.ts'
import { LAUNCHER } from '../../../support/program.ts'
import { until } from '../../../support/wait.ts'
import { LIBTORRENT_MODULE, PYTHON } from '../../interop/clients.ts'
import { type Kind, MACHINES, PORT, PROGRAMS, startMachines } from './machines.ts'

/** Each node meets `meets` others, so that its table is larger than one answer. */
const NETWORKS = { libtorrent: { size: 150, meets: 70 }, 'kad-dht': { size: 40, meets: 12 } }
const READ_GRAPH = `
import json, sys, networkx
graph = networkx.read_graphml(sys.argv[1])
print(json.dumps([[id, list(graph.successors(id))] for id, state in graph.nodes(data='state') if state == 'up']))`

type Tables = ReadonlyMap<string, readonly string[]>

export async function runCrawl(internet: Internet, kind: Kind): Promise<void> {
  requireInstalled([
    LIBTORRENT_MODULE,
    { probe: [PYTHON, '-c', 'import networkx'], install: 'apt install python3-networkx' }
  ])
  const { first, readTruth } = await buildNetwork(internet, kind)
  const crawler = await internet.server('crawler', 9)
  internet.filter('numgen random mod 100 < 5 drop')
  const out = mkdtempSync(join(tmpdir(), 'halley-crawl-'))
  process.once('exit', () => rmSync(out, { recursive: true }))
  const words = [LAUNCHER, 'lab', 'crawl', PROGRAMS[kind].flag, first, '--out', out, '--json']
  const { answered, metrics, outcomes } = JSON.parse(
    await text(internet.start(crawler, words).stdout!)
  )
  const truth = await readTruth()
  const graph = execFileSync(PYTHON, ['-c', READ_GRAPH, join(out, 'graph.graphml')], {
    encoding: 'utf8',
    maxBuffer: 1e8
  })
  const found: Tables = new Map(JSON.parse(graph))

  const differing = (one: Iterable<string>, other: Iterable<string> = []) =>
    new Set(one).symmetricDifference(new Set(other)).size
  const entries = [...truth.values()].flat()
  const size = entries.length / truth.size
  const stale = mean(entries.map((id) => Number(!truth.has(id))))
  const wrongNodes = differing(truth.keys(), found.keys())
  const wrongEdges = sum([...truth].map(([id, table]) => differing(table, found.get(id))))
  console.log(
    `${kind}: ${JSON.stringify(outcomes)}; ${wrongNodes} nodes and ${wrongEdges} of ${entries.length} edges differ`
  )
  console.table({
    truth: { nodes: truth.size, entries: size, stale },
    crawl: { nodes: answered, entries: metrics['entries.mean'], stale: metrics.stale }
  })
  assert.ok(stale > 0, 'the tables still list nodes that are gone')
  assert.equal(answered, found.size)
  assert.ok(wrongNodes <= 0.02 * truth.size, 'the census is within 2 %')
  assert.ok(
    Math.abs(metrics['entries.mean'] - size) <= 0.1 * size,
    'the sizes of tables are within 10 %'
  )
  assert.ok(wrongEdges <= 0.1 * entries.length, 'the edges are within 10 %')
}

async function buildNetwork(internet: Internet, kind: Kind) {
  const { size, meets } = NETWORKS[kind]
  const { call, start } = await startMachines(internet, kind)
  const nodes: Awaited<ReturnType<typeof start>>[] = []
  const meet = (at: number, count: number) => {
    const others = Array.from(
      { length: count },
      (_, step) => nodes[(at + 1 + step) % size]!.address
    )
    return call('meet', nodes[at]!.name, others)
  }
  const readTruth = async (): Promise<Tables> =>
    new Map(await Array.fromAsync(nodes, ({ name }) => call('tell', name)))
  const settle = () =>
    until(
      async () => (await readTruth()).values().every(({ length }) => length >= meets / 2),
      'filled tables'
    )

  for (let at = 0; at < size; at++) nodes.push(await start(at))
  for (const at of nodes.keys()) await meet(at, meets)
  await settle()
  const changed = [...nodes.keys()].filter((at) => at % 4 === 1)
  for (const [turn, at] of changed.entries()) {
    const { name, ip } = nodes[at]!
    const fresh = name + MACHINES * size
    await call('stop', name)
    const ways: Parameters<typeof start>[] = [
      [fresh, ip],
      [name],
      [fresh, ip],
      [name, ip, PORT + 1],
      [fresh]
    ]
    nodes[at] = await start(...ways[turn % ways.length]!)
  }
  for (const at of changed) await meet(at, meets)
  // libtorrent names a node only once that has answered it, and no crawler can find a node that
  // nobody names.
  for (const at of changed) await call('meet', nodes[(at + 4) % size]!.name, [nodes[at]!.address])
  await settle()
  return { first: nodes[0]!.address, readTruth }
}
