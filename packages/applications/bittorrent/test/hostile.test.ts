// One address cannot exhaust any resource, and an error in serving one client does not stop the
// process or the service.
import assert from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { type AddressInfo, connect, type Socket } from 'node:net'
import { type TestContext, test } from 'node:test'
import type { HalleyNode } from 'halley'
import { BittorrentCounts } from '../src/counts.ts'
import { CHALLENGES, ITEMS_IN_FLIGHT } from '../src/mainline/limits.ts'
import { startMainline } from '../src/mainline/start.ts'
import { RateLimit } from '../src/rates.ts'
import { SwarmKeeper } from '../src/swarm/keeper.ts'
import { MAX_READS } from '../src/swarm/limits.ts'
import { httpTracker } from '../src/tracker/http-tracker.ts'
import { MAX_IN_FLIGHT } from '../src/tracker/limits.ts'
import { ObjectSwarms } from '../src/tracker/object-swarms.ts'
import { Proxies } from '../src/tracker/proxies.ts'
import { startTracker } from '../src/tracker/start.ts'
import { listenUdp } from '../src/udp.ts'
import { manyAddresses } from './loopback.ts'
import { MemoryItems } from './mainline/memory.ts'
import { HASH, query, Wired } from './mainline/wired.ts'
import { announcePath, httpGet, textOf, UdpClient } from './tracker/client.ts'
import { coreOver, recorded } from './tracker/recorded.ts'

const never = () => new Promise<never>(() => {})

function hashOf(number: number): Buffer {
  return Buffer.from(`${number}`.padStart(20))
}

/** Counters, and a promise of the first fault that they report. */
function watched() {
  const { promise: reported, resolve } = Promise.withResolvers<unknown>()
  return { counts: new BittorrentCounts(resolve), reported }
}

async function listening(t: TestContext, counts: BittorrentCounts, connections?: number) {
  const core = coreOver(recorded().swarms, { counts })
  const server = httpTracker(core, { proxies: new Proxies([]), connections })
  t.after(() => server.close().closeAllConnections())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return { server, port: (server.address() as AddressInfo).port }
}

test('one address cannot take all connections of the HTTP tracker', manyAddresses, async (t) => {
  const counts = new BittorrentCounts()
  const { server, port } = await listening(t, counts, 10)
  const accepted = async (): Promise<Socket> => {
    connect({ port, host: '127.0.0.1', localAddress: '127.0.0.2' }).on('error', () => {})
    return (await once(server, 'connection'))[0]
  }
  const first = await accepted()
  for (let count = 1; count < 20; count++) await accepted()
  // One address gets eight of the ten connections, so 12 of its 20 are refused.
  assert.equal(counts.all().trackerBusy, 12)
  await once(first.destroy(), 'close')
  assert.equal((await accepted()).destroyed, false, 'a closed connection frees its slot')
  const { answer } = await httpGet(`127.0.0.1:${port}`, announcePath(HASH, 7_001))
  assert.equal(answer.get('interval'), 1_800)
})

test('one address cannot take all requests in flight of the trackers', async () => {
  const { swarms } = recorded()
  const core = coreOver({ ...swarms, scrape: never })
  for (let count = 0; count < MAX_IN_FLIGHT; count++)
    core.scrape('10.0.0.1', [HASH]).catch(() => {})
  await assert.rejects(core.announce({ ip: '10.0.0.1', port: 1 }, { infoHash: HASH }), {
    code: 'SWARM_BUSY'
  })
  assert.deepEqual(
    (await core.announce({ ip: '10.0.0.2', port: 1 }, { infoHash: HASH })).peers,
    Buffer.alloc(0)
  )
})

test('one address cannot take all reads of swarms by asking for unknown ones', async () => {
  const get = async (key: string) =>
    key.includes(HASH.toString('hex')) ? { found: false } : never()
  const keeper = new SwarmKeeper({ get } as unknown as HalleyNode, { code: '' })
  const ask = async (ip: string, hash: Buffer) =>
    keeper.peers(hash, { ip, port: 1 }, { max: 1, family: 4 })
  for (let count = 0; count < MAX_READS; count++) ask('8.8.8.8', hashOf(count)).catch(() => {})
  await assert.rejects(ask('8.8.8.8', hashOf(-1)), { code: 'SWARM_BUSY' })
  await assert.rejects(keeper.scrape(hashOf(-2), '8.8.8.8'), { code: 'SWARM_BUSY' })
  assert.deepEqual(await ask('8.8.4.4', HASH), [])
})

test('one address cannot take all gets of items in flight', async (t) => {
  const wired = new Wired()
  const get = t.mock.method(wired.items, 'get', never)
  for (let count = 0; count < ITEMS_IN_FLIGHT; count++)
    await wired.ask('get', { target: HASH }, '10.0.0.1')
  const before = get.mock.callCount()
  await wired.ask('get', { target: HASH }, '10.0.0.2')
  assert.equal(get.mock.callCount(), before + 1)
})

test('one address with many ports cannot take all pings by which addresses are proven', async () => {
  const wired = new Wired()
  for (let port = 1; port <= CHALLENGES.all; port++)
    await wired.receive(query('ping'), '10.0.0.1', port)
  await wired.prove('10.0.0.2')
})

test('a local address leaves half of the common rate to others', () => {
  const rates = new RateLimit({ address: 1, all: 100, burst: 1 })
  for (let now = 0; now < 10_000; now += 100) {
    while (rates.take('10.0.0.1', now) === undefined);
    assert.equal(rates.take(`10.0.1.${now / 100}`, now), undefined)
  }
})

test('the addresses of a public IPv6 /64 share one rate', () => {
  const rates = new RateLimit({ address: 1, all: 100, burst: 1 })
  const taken = ['2001:db8::1', '2001:db8::2:3', '2001:db8:0:1::1'].map((ip) => rates.take(ip, 0))
  assert.deepEqual(taken, [undefined, 'address', undefined])
})

test('puts with wrong tokens from forged addresses do not use up the common rate', async () => {
  const wired = new Wired()
  const { r } = await wired.ask('get', { target: HASH })
  const forged = query('put', { token: 'made', v: 1 })
  for (let count = 0; count < 20_000; count++)
    wired.node.receive(forged, { ip: `8.8.${count >> 8}.${count & 255}`, port: 1, family: 4 })
  assert.equal((await wired.ask('put', { token: r.token, v: 1 })).e, undefined)
})

test('a packet to port 0, or from a closed socket, is lost without an error', async () => {
  const socket = await listenUdp({ ip: '127.0.0.1', port: 0 }, () => {}, assert.ifError)
  assert.doesNotThrow(() => socket.send(HASH, { ip: '127.0.0.1', port: 0 }))
  await socket.close()
  assert.doesNotThrow(() => socket.send(HASH, socket.local))
})

for (const [when, peers] of Object.entries({
  'at once': () => assert.fail('planted'),
  later: async () => [{ ip: null as unknown as string, port: 1, seed: false }]
}))
  test(`an error in answering a query ${when} is counted and reported, and the Mainline node continues`, async (t) => {
    const { counts, reported } = watched()
    const swarms = { ...recorded().swarms, peers }
    const mainline = await startMainline({
      swarms,
      items: new MemoryItems(),
      listen: ['127.0.0.1:0'],
      counts
    })
    const client = createSocket('udp4')
    t.after(() => Promise.all([mainline.stop(), client.close()]))
    const send = (packet: Buffer) =>
      client.send(packet, Number(mainline.addresses[0]?.split(':')[1]), '127.0.0.1')
    send(query('get_peers', { info_hash: HASH }, { ro: 1 }))
    assert.ok((await reported) instanceof Error)
    send(query('ping', {}, { ro: 1 }))
    assert.match(String((await once(client, 'message'))[0]), /1:y1:r/)
    assert.equal(counts.all().faults, 1)
  })

test('errors in the trackers are all counted, and one of them is reported', async (t) => {
  const reports: unknown[] = []
  const counts = new BittorrentCounts(
    (error) => reports.push(error),
    () => 0
  )
  const swarms = { ...recorded().swarms, peers: () => assert.fail('planted') }
  const tracker = await startTracker({
    swarms: new ObjectSwarms(swarms),
    listen: '127.0.0.1:0',
    counts
  })
  t.after(() => tracker.stop())
  const { answer } = await httpGet(tracker.address, announcePath(HASH, 7_001))
  assert.equal(textOf(answer, 'failure reason'), 'internal error')
  await using client = new UdpClient(tracker.address)
  assert.equal(
    String((await client.announce(await client.connect(), HASH, 7_002)).rest),
    'internal error'
  )
  assert.deepEqual([counts.all().faults, reports.length], [2, 1])
})

test('a connection that cannot be accepted is reported, and the HTTP tracker continues', async (t) => {
  const { counts, reported } = watched()
  const { server, port } = await listening(t, counts)
  const error = new Error('accept EMFILE')
  server.emit('error', error)
  assert.equal(await reported, error)
  assert.equal((await httpGet(`127.0.0.1:${port}`, announcePath(HASH, 7_001))).status, 200)
})

test('the UDP tracker caps counts that do not fit into 32 bits', async (t) => {
  const swarms = {
    ...recorded().swarms,
    counts: () => ({ seeds: 2 ** 40, leechers: 1, completed: 0 })
  }
  const tracker = await startTracker({ swarms: new ObjectSwarms(swarms), listen: '127.0.0.1:0' })
  t.after(() => tracker.stop())
  await using client = new UdpClient(tracker.address)
  const { rest } = await client.announce(await client.connect(), HASH, 7_002)
  assert.deepEqual([rest.readInt32BE(4), rest.readInt32BE(8)], [1, 2 ** 31 - 1])
})
