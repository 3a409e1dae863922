// halley lab crawl, in networks of other programs on loopback.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import dns from 'node:dns/promises'
import { readFile, writeFile } from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import test from 'node:test'
import { startMainline } from '@halley/bittorrent'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { until } from '../../../../test/support/wait.ts'
import { manyAddresses, six } from '../../../applications/bittorrent/test/loopback.ts'
import {
  destroy,
  type ForeignNode,
  foreignNode,
  rawClient
} from '../../../applications/bittorrent/test/mainline/clients.ts'
import { MemoryItems, MemorySwarms } from '../../../applications/bittorrent/test/mainline/memory.ts'
import { captured } from './captured.ts'

const NODES = 12

test('a Mainline network is crawled from one of its nodes', async (t) => {
  const nodes: ForeignNode[] = []
  t.after(() => Promise.all(nodes.map(destroy)))
  const address = (at: number) => `127.0.0.1:${nodes[at]?.address().port}`
  for (let at = 0; at < NODES; at++)
    // The nodes join as a binary tree, so the crawl has to find most of them through others.
    nodes.push(await foreignNode(at === 0 ? [] : [address(at >> 1)]))
  const out = join(temporaryFolder(t), 'crawl')
  const crawled = await captured(
    'lab',
    'crawl',
    '--mainline',
    address(3),
    '--rate',
    '1000',
    '--out',
    out
  )
  assert.equal(crawled.code, 0, crawled.err)
  assert.match(crawled.out, new RegExp(`^${NODES} nodes found, ${NODES} of them answered\n`))
  const lines = (await readFile(join(out, 'nodes.jsonl'), 'utf8')).trimEnd().split('\n')
  const found = lines.map((line) => JSON.parse(line))
  const ports = nodes.map((_, at) => address(at))
  assert.deepEqual(found.flatMap(({ addresses }) => addresses).sort(), ports.sort())
  assert.ok(found.every(({ entries }) => entries.length > 0))
  assert.doesNotMatch(crawled.out, /Warnings/)
  assert.match(crawled.out, /^ +software +nodes$/m)
  const limited = ['--rate', '1000', '--limit', '2', '--out', `${out}-part`, '--json']
  const part = JSON.parse(
    (await captured('lab', 'crawl', '--mainline', address(3), ...limited)).out
  )
  assert.partialDeepStrictEqual(part.settings, { protocol: 'mainline', rate: 1_000, limit: 2 })
  assert.match(part.warnings[0].text, /ended at its limit of 2 nodes/)
  const manifest = JSON.parse(await readFile(join(part.folder, 'manifest.json'), 'utf8'))
  assert.deepEqual(manifest.variants[0].settings, part.settings)
  assert.match((await captured('lab', 'compare', out, part.folder)).out, /^ {2}limit: 100000 → 2$/m)
})

test(
  'the whole table of a gateway is read, although it shortens its answers to a read-only node',
  manyAddresses,
  async (t) => {
    const stores = { swarms: new MemorySwarms(), items: new MemoryItems() }
    const gateway = await startMainline({ ...stores, listen: ['127.0.0.1:0'] })
    t.after(() => gateway.stop())
    // Seven clients for each of five buckets.
    const [own] = gateway.contacts()
    for (let at = 0; at < 35; at++) {
      const id = randomBytes(20)
      const bit = 0x80 >> (at % 5)
      // The id shares exactly its first `at % 5` bits with the gateway's, which spreads the clients
      // over five buckets.
      id[0] = ((own!.id[0]! ^ bit) & -bit) | (id[0]! & (bit - 1))
      const client = await rawClient(gateway.addresses[0]!, { id, from: `127.0.0.${2 + at}` })
      t.after(() => client.close())
      await client.ask('ping')
    }
    await until(() => gateway.nodes() === 35, 'the gateway to know its clients')
    const out = join(temporaryFolder(t), 'crawl')
    await captured(
      'lab',
      'crawl',
      '--mainline',
      gateway.addresses[0]!,
      '--rate',
      '1000',
      '--out',
      out
    )
    const lines = (await readFile(join(out, 'nodes.jsonl'), 'utf8')).trimEnd().split('\n')
    assert.equal(lines.length, 1 + 35)
  }
)

test(
  'Mainline is crawled by IPv6, and a gateway that names nobody has no empty table',
  six,
  async (t) => {
    const crawl = async (more: object) => {
      const stores = { swarms: new MemorySwarms(), items: new MemoryItems() }
      const gateway = await startMainline({ ...stores, listen: ['[::1]:0'], ...more })
      t.after(() => gateway.stop())
      const other = await startMainline({
        ...stores,
        listen: ['[::1]:0'],
        bootstrap: gateway.addresses
      })
      t.after(() => other.stop())
      await until(
        () => gateway.nodes() === 1 && other.nodes() === 1,
        'the nodes to know each other'
      )
      const out = join(temporaryFolder(t), 'crawl')
      return captured(
        'lab',
        'crawl',
        '--mainline',
        gateway.addresses[0]!,
        '--rate',
        '1000',
        '--out',
        out
      )
    }
    assert.match((await crawl({})).out, /^2 nodes found, 2 of them answered\n +up +READ +2\n/)
    const { out } = await crawl({ proximity: { now: Date.now, secret: () => '' } })
    assert.match(out, /up +NO_ENTRIES +1\n.*gateway with proximity/s)
    assert.doesNotMatch(out, /empty|entries\.mean +0/)
  }
)

test('a crawl begins at each --mainline, and names one that is invalid', async (t) => {
  const strangers = [await foreignNode([]), await foreignNode([])]
  t.after(() => Promise.all(strangers.map(destroy)))
  const addresses = [
    '127.0.0.1:port',
    ...strangers.map((node) => `127.0.0.1:${node.address().port}`)
  ]
  const crawl = (some: string[]) =>
    captured(
      'lab',
      'crawl',
      ...some.flatMap((one) => ['--mainline', one]),
      '--out',
      join(temporaryFolder(t), 'crawl')
    )
  const { out, err } = await crawl(addresses)
  assert.match(out, /^2 nodes found, 2 of them answered/)
  assert.match(err, /an address is left out: .*127\.0\.0\.1:port/)
  assert.match((await crawl(addresses.slice(0, 1))).err, /ADDRESS_INVALID/)
})

test('crawls at intervals give sessions, and the same command keeps their schedule', async (t) => {
  const first = await foreignNode([])
  t.after(() => destroy(first))
  const address = `127.0.0.1:${first.address().port}`
  const second = await foreignNode([address])
  t.after(() => destroy(second))
  const out = join(temporaryFolder(t), 'crawls')
  const words = [
    'lab',
    'crawl',
    '--mainline',
    address,
    '--every',
    '1d',
    '--for',
    '1h',
    '--out',
    out
  ]
  const crawled = await captured(...words)
  assert.equal(crawled.code, 0, crawled.err)
  assert.match(crawled.out, /crawl 1: 2 up/)
  const report = JSON.parse((await captured('lab', 'crawl', '--report', out, '--json')).out)
  assert.partialDeepStrictEqual(report, {
    protocol: 'mainline',
    crawls: { complete: 1 },
    sessions: { open: 2 }
  })
  const early = await captured(...words)
  assert.match(early.err, /No crawl was due.*The study is finished.*A longer --for extends it/s)
  assert.match(early.out, /sessions +2 open/)
})

test('a series restarts from the nodes that it knows, once the name of its first node is gone', async (t) => {
  const node = await foreignNode([])
  t.after(() => destroy(node))
  const { mock } = t.mock.method(dns, 'lookup', async () => ({ address: '127.0.0.1', family: 4 }))
  syncBuiltinESMExports()
  t.after(() => {
    mock.restore()
    syncBuiltinESMExports()
  })
  const out = join(temporaryFolder(t), 'crawls')
  const words = [
    'lab',
    'crawl',
    '--mainline',
    `localhost:${node.address().port}`,
    '--every',
    '1d',
    '--for',
    '1h'
  ]
  await captured(...words, '--out', out)
  // A crawl that a kill has cut short is repeated at once.
  const journal = join(out, 'journal.jsonl')
  await writeFile(journal, (await readFile(journal)).subarray(0, -5))
  mock.mockImplementation(() => Promise.reject(new Error('ENOTFOUND')))
  const restarted = await captured(...words, '--out', out)
  assert.match(restarted.out, /crawl 2: 1 up/, restarted.err)
  assert.match(restarted.err, /an address is left out: .*ENOTFOUND/)
  assert.match((await captured(...words, '--out', `${out}-new`)).err, /ADDRESS_INVALID/)
})

test('a crawl needs an address, and says if nobody is there', async (t) => {
  const nowhere = await captured('lab', 'crawl')
  assert.equal(nowhere.code, 2)
  assert.match(nowhere.err, /name where to begin: either --bootstrap or --mainline/)
  assert.match(
    (await captured('lab', 'crawl', '--bootstrap', '127.0.0.1:4001')).err,
    /BAD_MULTIADDR/
  )
  const contact = await captured(
    'lab',
    'crawl',
    '--bootstrap',
    'nonsense',
    '--contact',
    'two\nlines'
  )
  assert.match(contact.err, /--contact takes up to 100 printable/)
  const refusals = [
    [['--for', '1h'], /--for needs --every/],
    [['--every', '10ms'], /from 1s to 7d/],
    [['--every', '8d'], /from 1s to 7d/],
    [['--report', temporaryFolder(t)], /has no crawl/]
  ] as const
  for (const [words, message] of refusals)
    assert.match((await captured('lab', 'crawl', '--bootstrap', 'nonsense', ...words)).err, message)
  const unasked = ['--mainline', '127.0.0.1:0', '--out', join(temporaryFolder(t), 'crawl')]
  assert.match(
    (await captured('lab', 'crawl', ...unasked)).err,
    /cannot reach 127.0.0.1:0: OUT_OF_RANGE/
  )
  const gone = await foreignNode([])
  const { port } = gone.address()
  await destroy(gone)
  const out = join(temporaryFolder(t), 'crawl')
  const silent = await captured('lab', 'crawl', '--mainline', `127.0.0.1:${port}`, '--out', out)
  assert.equal(silent.code, 1)
  assert.match(silent.err, /nobody answers at 127\.0\.0\.1:\d+.*NETWORK_SILENT/)
})
