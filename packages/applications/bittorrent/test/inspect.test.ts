// What an operator sees of swarms, peers and announcements.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { test } from 'node:test'
import type { ExportPage, HalleyNode } from 'halley'
import { Announcements } from '../src/inspect/announcements.ts'
import { Inspector } from '../src/inspect/inspector.ts'
import { listSwarms } from '../src/inspect/listing.ts'
import { OPEN } from '../src/policy/rules.ts'
import { SwarmKeeper } from '../src/swarm/keeper.ts'
import { gatewayAt } from './gateway.ts'
import { loneNode } from './proxied.ts'
import { MemoryNetwork } from './table/memory-network.ts'
import { browser } from './tracker/client.ts'

const code = await readFile(new URL('../src/swarm/swarm.aso.js', import.meta.url), 'utf8')
const hex = (hash: Buffer) => hash.toString('hex')

/** Reads a listing page by page, to its end. */
async function pagesOf<Page extends { next?: string }>(
  read: (after?: string) => Promise<Page>
): Promise<Page[]> {
  const pages = [await read()]
  while (pages.at(-1)!.next !== undefined) pages.push(await read(pages.at(-1)!.next))
  return pages
}

test('announcements: are counted in intervals, for an hour', () => {
  let now = 500
  const history = new Announcements(() => now)
  history.add('udp', '192.0.2.1', 'aria2')
  now += 25_000
  for (const ip of ['192.0.2.1', '2001:db8::1']) history.add('dht', ip)
  const { at, clients, ...view } = history.view()
  assert.deepEqual(view, {
    intervalMs: 10_000,
    protocols: { http: [0, 0, 0], udp: [1, 0, 0], websocket: [0, 0, 0], dht: [0, 0, 2] },
    ipVersions: { IPv4: [1, 0, 1], IPv6: [0, 0, 1] }
  })
  assert.deepEqual([Object.keys(clients), at[2]! - at[0]!], [['unknown', 'aria2'], 20_000])
  now += 3_590_000
  history.add('dht', '192.0.2.1')
  assert.deepEqual(history.view().clients, { unknown: [2, ...Array(358).fill(0), 1] })
})

test('listing: a table’s pages have each lasting swarm once, while the counts change', async (t) => {
  const { table } = new MemoryNetwork(t).gateway('a')
  // Half of them begin alike.
  const hashes = Array.from({ length: 300 }, (_, at) =>
    randomBytes(20).fill(7, 0, at % 2 === 0 ? 0 : 9)
  )
  let port = 0
  const join = (hash: Buffer) => table.announceBehind(hash, { ip: '192.0.2.1', port: ++port }, {})
  hashes.forEach(join)
  const pages = await pagesOf((after) => {
    join(hashes[port % 300]!)
    return listSwarms({} as HalleyNode, [{ name: 'tracker', table }], after, 20)
  })
  assert.equal(pages.length, 15)
  assert.deepEqual(
    pages.flatMap(({ swarms }) => swarms.map(({ infoHash }) => infoHash)),
    hashes.map(hex).sort()
  )
  for (const at of [299, 299, 299, 150, 150]) join(hashes[at]!)
  assert.deepEqual(table.index.busiest(2), [hashes[299], hashes[150]])
})

test('swarms in objects', async (t) => {
  const node = await loneNode(t)
  const keeper = new SwarmKeeper(node, { code })
  const { table } = new MemoryNetwork(t).gateway('a')
  const sources = [{ name: 'dht', table, keeper }] as const
  const hashes = Array.from({ length: 7 }, (_, at) => Buffer.alloc(20, at))
  const [four, six] = [
    { ip: '192.0.2.1', port: 1 },
    { ip: '2001:db8::1', port: 1 }
  ]
  // Swarm 0 has both IP versions, 1 has lost its IPv4 peer, 2 is in both stores, 3 only in the
  // table, and 4 is split.
  for (const at of [0, 1, 2]) await keeper.announce(hashes[at]!, four, { seed: true })
  for (const at of [0, 1]) await keeper.announce(hashes[at]!, six, {})
  await keeper.announce(hashes[1]!, four, { event: 'stopped' })
  for (const at of [2, 3])
    for (const peer of [four, six]) table.announceBehind(hashes[at]!, peer, {})
  const answer = (key: string, port: number, branches: number) =>
    node.put(`bittorrent/4/${key}`, {
      value: { seeds: Uint8Array.of(192, 0, 2, 1, 0, port), leechers: new Uint8Array(), branches }
    })
  await answer(hex(hashes[4]!), 1, 2)
  await answer(`${hex(hashes[4]!)}/1`, 2, 0)
  await node.put(`bittorrent/4/${hex(hashes[5]!)}`, { value: 'a squatter' })
  await node.put(`elsewhere/4/${hex(hashes[0]!)}`, { value: 'no swarm' })
  // The seeds and leechers of swarms 0 to 4.
  const expected = [
    [1, 1],
    [0, 1],
    [1, 1],
    [0, 2],
    [2, 0]
  ].map(([seeds, leechers], at) => {
    return { infoHash: hex(hashes[at]!), seeds, leechers, completed: 0, source: 'dht' }
  })
  const sorted = <T extends { infoHash: string }>(swarms: readonly T[]) =>
    swarms.toSorted((a, b) => a.infoHash.localeCompare(b.infoHash))

  await t.test('are listed once, wherever the pages of the export end', async () => {
    const { objects } = await node.export()
    let calls = 0
    const inPieces = async (next = '0'): Promise<ExportPage> => {
      const end = Number(next) + [4, 1, 2][calls++ % 3]!
      const more = end < objects.length && { next: String(end) }
      return { objects: objects.slice(Number(next), end), silent: [], unread: [], ...more }
    }
    for (const from of [node, { export: inPieces }])
      for (const limit of [1, 2, 100]) {
        const pages = await pagesOf((after) => listSwarms(from, sources, after, limit))
        assert.deepEqual(sorted(pages.flatMap(({ swarms }) => swarms)), expected)
        assert.ok(pages.every(({ swarms, partial }) => swarms.length <= limit && !partial))
      }
  })

  await t.test('are said to be partial, and a request ends even if it finds none', async () => {
    for (const doubt of [{ silent: ['a node'] }, { unread: [`bittorrent/6/${hex(hashes[6]!)}`] }]) {
      const endless = async () => ({ objects: [], silent: [], unread: [], next: 'more', ...doubt })
      const { swarms, next, partial } = await listSwarms(
        { export: endless },
        sources,
        undefined,
        10
      )
      assert.deepEqual([swarms, typeof next, partial], [[], 'string', true])
    }
  })

  await t.test(
    'are ranked from the node’s copies, and also from the cache if it has none',
    async () => {
      const cold = [{ name: 'dht', table, keeper: new SwarmKeeper(node, { code }) }] as const
      const { swarms, partial } = await new Inspector(node, OPEN, () => cold).busiest(20)
      assert.deepEqual([sorted(swarms), swarms.at(-1), partial], [expected, expected[1], undefined])
      assert.deepEqual(cold[0].keeper.remembered, { swarms: 0, peers: 0 })
      const oneOfMany = {
        keys: async () => ({ keys: [] }),
        status: () => node.status(),
        peers: () => [{}]
      }
      const ranked = await new Inspector(oneOfMany as never, OPEN, () => sources).busiest(20)
      assert.deepEqual([sorted(ranked.swarms), ranked.partial], [expected.slice(0, 4), true])
    }
  )

  await t.test('are hidden if the policy refuses them', async () => {
    const inspector = new Inspector(
      node,
      { ...OPEN, admits: (hash) => hash[0] !== 0 },
      () => sources
    )
    for (const { swarms } of [await inspector.busiest(20), await inspector.all(undefined, 20)])
      assert.deepEqual(sorted(swarms), expected.slice(1))
    assert.deepEqual(await inspector.peers(hashes[0]!, undefined, 20), { peers: [] })
    assert.equal((await inspector.count([hashes[0]!])).swarms[0]!.seeds, 0)
  })
})

test('announcements: a DHT client has the name that its peer id would give', async (t) => {
  await using gateway = await gatewayAt(await loneNode(t))
  const info_hash = randomBytes(20)
  const { token } = (await gateway.dht.ask('get_peers', { info_hash })).r
  for (const v of [
    'LT\x02\x00',
    'LT\x01\x02',
    'lt\x0d',
    'UT',
    'A2\x00\x03',
    'ZZ01',
    'L',
    '',
    7,
    undefined
  ])
    assert.ok((await gateway.dht.ask('announce_peer', { info_hash, port: 1, token }, { v })).r)
  const { clients } = gateway.admin.announcements()
  const totals = Object.entries(clients).map(([name, counts]) => [
    name,
    counts.reduce((a, b) => a + b)
  ])
  const expected = { libtorrent: 2, rtorrent: 1, µTorrent: 1, aria2: 1, other: 3, unknown: 2 }
  assert.deepEqual(Object.fromEntries(totals), expected)
})

test('a gateway shows the peers and announcements of all protocols', async (t) => {
  await using gateway = await gatewayAt(await loneNode(t))
  const { admin, ways, metrics } = gateway
  const [dht, udp, http] = ways
  const hash = randomBytes(20)
  for (const port of [6, 5, 4, 3, 2, 1, 1]) await dht.announce(hash, port)
  assert.equal(metrics.find(({ name }) => name === 'bittorrent_peers')!.read(), 6)
  await udp.announce(hash, 8, true)
  await http.announce(hash, 7)
  await (await browser(t, gateway.tracker, hash, 'a')).ask({
    left: 0,
    peer_id: '-WW0300-123456789012'
  })
  const shown = async () => {
    const pages = await pagesOf((after) =>
      admin.listPeers(hex(hash).toUpperCase(), { after, limit: 2 })
    )
    return pages
      .flatMap(({ peers }) => peers.map((peer) => `${peer.source} ${peer.port ?? peer.client}`))
      .join()
  }
  const ofTrackers = 'tracker 7,tracker 8,tracker WebTorrent'
  assert.equal(await shown(), `${ofTrackers},dht 1,dht 2,dht 3,dht 4,dht 5,dht 6`)
  await assert.rejects(admin.listPeers(hex(hash), { after: '2-', limit: 1 }), {
    code: 'REQUEST_INVALID'
  })
  const counted = async () =>
    (await admin.countSwarms([hex(hash), hex(hash) + '0'.repeat(24)])).swarms.map(
      ({ source, seeds, leechers }) => `${source} ${seeds} ${leechers}`
    )
  assert.deepEqual(await counted(), ['tracker 2 1', 'dht 0 6'])
  const { protocols, clients } = admin.announcements()
  const totals = Object.entries({ ...protocols, ...clients }).map(([name, counts]) => [
    name,
    counts.reduce((a, b) => a + b)
  ])
  assert.deepEqual(Object.fromEntries(totals), {
    http: 1,
    udp: 1,
    websocket: 1,
    dht: 7,
    unknown: 7,
    other: 2,
    WebTorrent: 1
  })

  await admin.configure({ joinDht: true })
  assert.equal(await shown(), ofTrackers)
  await admin.deploy(code)
  const other = randomBytes(20)
  await http.announce(other, 9)
  const { swarms } = await admin.listSwarms({ limit: 10 })
  assert.deepEqual(swarms[0], {
    infoHash: hex(other),
    seeds: 0,
    leechers: 1,
    completed: 0,
    source: 'tracker'
  })
})
