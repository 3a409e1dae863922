// Tests that a gateway counts each event under the right metric.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect } from 'node:net'
import { test } from 'node:test'
import { encode } from '@halley/mainline'
import { BittorrentCounts, metricsOf } from '../src/counts.ts'
import { ANNOUNCEMENTS, PROOF_MS } from '../src/mainline/limits.ts'
import { httpTracker } from '../src/tracker/http-tracker.ts'
import { Proxies } from '../src/tracker/proxies.ts'
import { MemorySwarms } from './mainline/memory.ts'
import { HASH, OTHER, Wired } from './mainline/wired.ts'
import { coreOver } from './tracker/recorded.ts'

test('counts: packets, queries and answers of the Mainline node are counted', async () => {
  const wired = new Wired()
  await wired.ask('ping')
  await wired.receive(Buffer.from('nonsense'))
  await wired.receive(encode({ r: { id: OTHER }, t: 'zz', y: 'r' }))
  await wired.ask('announce_peer', { info_hash: HASH, port: 1, token: 'wrong' })
  await wired.ask('nothing_known')
  const { packetsIn, packetsOut, packetsDropped, answersUnasked, pings, refusedWrong } =
    wired.counts.all()
  assert.deepEqual(
    // The wrong token and the unknown method both count as wrong queries.
    [packetsIn, packetsDropped, answersUnasked, pings, refusedWrong],
    [5, 1, 1, 1, 2]
  )
  assert.equal(packetsOut, wired.sent.length)
})

test('counts: refused announcements and shortened answers are counted', async () => {
  const wired = new Wired()
  const max = ANNOUNCEMENTS.start
  for (let time = 0; time < max + 3; time++)
    await wired.ask('announce_peer', { info_hash: HASH, port: 1, token: 'wrong' }, '8.8.4.4')
  const { refusedOften, refusedWrong } = wired.counts.all()
  assert.deepEqual([refusedOften, refusedWrong], [3, max])
  await wired.swarms.announce(HASH, { ip: '8.8.4.4', port: 1 }, {})
  for (let port = 1; port < 50; port++)
    await wired.swarms.announce(HASH, { ip: '8.8.8.8', port }, {})
  await wired.ask('get_peers', { info_hash: HASH }, '1.1.1.1')
  wired.wait(PROOF_MS)
  assert.equal(wired.counts.all().answersCut, 1)
})

test('counts: durable and refused announcements of the trackers are counted', async () => {
  const counts = new BittorrentCounts()
  const swarms = Object.assign(new MemorySwarms(), {
    counts: () => ({ seeds: 0, leechers: 0, completed: 0 })
  })
  const core = coreOver(swarms, { acceptsLocal: () => false, counts })
  await core.announce({ ip: '8.8.4.4', port: 7 }, { infoHash: HASH })
  const refused = await core
    .announce({ ip: '10.0.0.4', port: 7 }, { infoHash: HASH })
    .catch((error) => error)
  assert.equal(core.reasonOf(refused), 'address is private')
  const { trackerAnnouncements, trackerRefused } = counts.all()
  assert.deepEqual([trackerAnnouncements, trackerRefused], [1, 1])
})

test('counts: connections beyond the limit of the tracker are counted', async (t) => {
  const counts = new BittorrentCounts()
  const swarms = Object.assign(new MemorySwarms(), {
    counts: () => ({ seeds: 0, leechers: 0, completed: 0 })
  })
  const server = httpTracker(coreOver(swarms, { acceptsLocal: () => false, counts }), {
    proxies: new Proxies([]),
    connections: 0
  })
  t.after(() => server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1').on('error', () => {})
  await once(socket, 'close')
  assert.equal(counts.all().trackerBusy, 1)
})

test('counts: each counter is a metric', async () => {
  const counts = new BittorrentCounts()
  counts.add('getPeers', 5)
  const metrics = metricsOf(counts, () => ({ swarms: 1, peers: 2, mainlineNodes: 3 }))
  const read = Object.fromEntries(metrics.map(({ name, read }) => [name, read()]))
  assert.equal(read.bittorrent_get_peers, 5)
  assert.deepEqual(
    [read.bittorrent_swarms, read.bittorrent_peers, read.bittorrent_mainline_nodes],
    [1, 2, 3]
  )
})
