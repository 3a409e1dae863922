// Crawls networks in memory, whose tables and faults are known.
import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { it, type TestContext } from 'node:test'
import fc from 'fast-check'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { crawlNetwork } from '../src/crawl/study.ts'
import { readRoutingTable } from '../src/crawl/table.ts'
import type { Failure, Link, Walker } from '../src/crawl/walker.ts'

const positionOf = (id: string) => hash('sha1', id, 'buffer')

/** @param table entries such as `id@address@address`; the address of a bare id is that id */
function node(id: string, table: readonly string[] = [], k = 8): Link {
  const all = table.map((entry) => {
    const [id = '', ...addresses] = entry.split('@')
    return { id, addresses: addresses.length > 0 ? addresses : [id], place: positionOf(id).readUInt32BE() }
  })
  return {
    id,
    ms: 1,
    nearest: async (target) => {
      const key = Buffer.from(target).readUInt32BE()
      return {
        target,
        contacts: all.sort((a, b) => ((a.place ^ key) >>> 0) - ((b.place ^ key) >>> 0)).slice(0, k)
      }
    }
  }
}

const mute = (id: string): Link => ({ ...node(id), nearest: async () => ({ outcome: 'TIMEOUT' }) })

/** @param network what each visit to an address meets; after that, the address is silent */
async function crawl(t: TestContext, network: Record<string, (Link | Failure)[]>, limit = 100) {
  const stop = new AbortController()
  const walker: Walker = {
    start: [{ address: 'a' }],
    positionOf,
    obstacleTo: (address) => (({ quic: 'UNSUPPORTED_TRANSPORT', lan: 'OUT_OF_RANGE' }) as const)[address],
    open: async (address) => {
      if (address === 'ctrl-c') stop.abort()
      return network[address]?.shift() ?? { outcome: 'TIMEOUT' }
    },
    [Symbol.asyncDispose]: async () => {}
  }
  const folder = temporaryFolder(t)
  const options = { rate: 1_000, limit, stopEarly: stop.signal, folder, progress: () => {} }
  const { study, outcomes } = await crawlNetwork(walker, {}, options)
  const file = (name: string) => readFileSync(join(folder, name), 'utf8')
  return { ...study.variants[0]!.results[0]!, outcomes, file }
}

it('reads a whole table, whatever the size of its buckets and answers', async () => {
  const property = fc.asyncProperty(
    fc.nat(),
    fc.nat(200),
    fc.integer({ min: 2, max: 20 }),
    async (name, size, k) => {
      const table = Array.from({ length: size }, (_, at) => `${name} ${at}`)
      const { contacts, failure } = await readRoutingTable(node(`${name}`, table, k), positionOf)
      assert.deepEqual([contacts.map(({ id }) => id).sort(), failure], [table.sort(), undefined])
    }
  )
  await fc.assert(property, {
    seed: 1,
    numRuns: 40,
    examples: [
      [0, 0, 8],
      [0, 1, 8]
    ]
  })
})

it('gives up on a node that invents contacts next to every target', async () => {
  const nearest = async (target: Uint8Array) => ({
    target,
    contacts: ['00', '01'].map((end) => ({
      id: Buffer.from(target).toString('hex', 0, 19) + end,
      addresses: []
    }))
  })
  const { failure } = await readRoutingTable({ id: 'ab'.repeat(20), ms: 1, nearest }, (id) =>
    Buffer.from(id, 'hex')
  )
  assert.equal(failure?.outcome, 'TABLE_TOO_LARGE')
})

it('counts a node once that has restarted, moved, or missed a visit', async (t) => {
  const { outcomes, metrics, warnings } = await crawl(t, {
    a: [node('a', ['old@b', 'moved@before', 'late', 'restarting'])],
    b: [node('b')],
    late: [{ outcome: 'REFUSED' }, node('late', ['moved@after'])],
    after: [node('moved')],
    restarting: [mute('restarting'), node('restarted')]
  })
  assert.deepEqual(outcomes, { up: { READ: 5 }, unreachable: { OTHER_ID: 2 }, unknown: {} })
  assert.deepEqual([metrics.stale, warnings], [2 / 5, []])
})

it('takes what it could not read for neither empty nor dead', async (t) => {
  const { outcomes, metrics, warnings } = await crawl(t, {
    a: [node('a', ['mute', 'gone@gone@lan', 'both@tcp@quic', 'lan', 'busy'])],
    mute: [mute('mute')],
    busy: [{ outcome: 'HANDSHAKE_FAILED' }]
  })
  assert.deepEqual(outcomes, {
    up: { READ: 1, TIMEOUT: 1 },
    unreachable: { TIMEOUT: 1 },
    unknown: { UNSUPPORTED_TRANSPORT: 1, OUT_OF_RANGE: 1, HANDSHAKE_FAILED: 1 }
  })
  assert.deepEqual([metrics['entries.mean'], metrics.stale], [5, 1 / 2])
  assert.match(warnings.join(), /3 of the nodes.*1 of the routing tables.*between 20 % and 80 %/)
})

it('has no share of stale entries if it ends before it has checked any', async (t) => {
  for (const [limit, warning] of [
    [1, /its limit/],
    [9, /stopped after 1 of the 2/]
  ] as const) {
    const { metrics, warnings } = await crawl(t, { a: [node('a', ['ctrl-c'])] }, limit)
    assert.deepEqual([metrics.lookups, metrics['entries.mean'], metrics.stale], [1, 1, undefined])
    assert.match(warnings.join(), warning)
  }
})

it('saves each visit, and a graph in which a stranger’s text stays text', async (t) => {
  const { file } = await crawl(t, { a: [{ ...node('a', ['b']), agent: '<x>\0' }] })
  const visits = file('visits.jsonl')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))
  const silent = { address: 'b', expected: 'b', outcome: 'TIMEOUT' }
  assert.partialDeepStrictEqual(visits, [{ id: 'a', outcome: 'READ', neighbors: ['b'] }, silent, silent])
  const graph = file('graph.graphml')
  assert.deepEqual(graph.match(/<edge .*/g), ['<edge source="a" target="b"/>'])
  assert.match(graph, /"agent">&[^<]+\uFFFD</)
  assert.equal(JSON.parse(file('manifest.json')).results['graph.graphml'], hash('sha256', graph))
})

it('keeps whole tables in the graph of a crawl that ends at its limit', async (t) => {
  const { file } = await crawl(t, { a: [node('a', ['b', 'c'])] }, 1)
  const graph = file('graph.graphml')
  assert.deepEqual([graph.match(/<edge /g)?.length, graph.match(/"state">unknown/g)?.length], [2, 2])
})
