// Both trackers on real sockets of loopback, over the table of swarms, or over tracker objects in a
// simulated network.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { get } from 'node:http'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { type TestContext, test } from 'node:test'
import { decode } from '@halley/mainline'
import { createTestNetwork, type TestNetwork } from '@halley/testing'
import { BittorrentError } from '../../src/errors.ts'
import { SwarmKeeper } from '../../src/swarm/keeper.ts'
import { type CountedSwarms, ObjectSwarms } from '../../src/tracker/object-swarms.ts'
import { startTracker } from '../../src/tracker/start.ts'
import { manyAddresses, six } from '../loopback.ts'
import { MemoryNetwork } from '../table/memory-network.ts'
import { announcePath, httpGet, percent, textOf, UdpClient } from './client.ts'
import { recorded } from './recorded.ts'

const code = await readFile(new URL('../../src/swarm/swarm.aso.js', import.meta.url), 'utf8')
const HASH = Buffer.from('00ff2526201234567890abcdef0011223344556a', 'hex')

/**
 * Starts the trackers, and returns their address. They store their swarms in objects of `network`,
 * or else in `swarms`, or else in a table. In the UDP protocol (BEP 15), the actions 1 to 3 are
 * announce, scrape and error, and the events 1 to 3 are completed, started and stopped.
 */
async function tracked(
  t: TestContext,
  listen = '127.0.0.1:0',
  swarms?: CountedSwarms,
  network?: TestNetwork
): Promise<string> {
  if (network !== undefined) {
    t.after(() => network.close())
    swarms = new SwarmKeeper(network.nodes[0]!, { code, now: () => network.time })
  }
  const store =
    swarms === undefined ? new MemoryNetwork(t).gateway('a').table : new ObjectSwarms(swarms)
  const tracker = await startTracker({ swarms: store, listen })
  t.after(() => tracker.stop())
  return tracker.address
}

test('trackers: a peer announced by HTTP is found by UDP, and vice versa', async (t) => {
  const at = await tracked(t)
  const first = (await httpGet(at, announcePath(HASH, 7001, '&left=0&event=started&compact=1')))
    .answer
  assert.equal(first.get('interval'), 1800)
  assert.equal(first.get('complete'), 1)
  assert.equal(first.get('incomplete'), 0)
  assert.deepEqual([...(first.get('peers') as Uint8Array)], [], 'nobody is offered itself')
  assert.deepEqual([...(first.get('external ip') as Uint8Array)], [127, 0, 0, 1])

  await using client = new UdpClient(at)
  const id = await client.connect()
  const { action, rest } = await client.announce(id, HASH, 7002, { event: 2, left: 5 })
  assert.equal(action, 1)
  assert.equal(rest.readUInt32BE(0), 1800)
  assert.deepEqual([...rest.subarray(12)], [127, 0, 0, 1, 7001 >> 8, 7001 & 255])

  const second = (await httpGet(at, announcePath(HASH, 7003, '&left=9'))).answer
  const peers = Buffer.from(second.get('peers') as Uint8Array)
  assert.deepEqual(
    [peers.readUInt16BE(4), peers.readUInt16BE(10)],
    [7001, 7002],
    'a seed comes first'
  )
  const list = (await httpGet(at, announcePath(HASH, 7003, '&left=9&compact=0&numwant=1'))).answer
  const [peer] = list.get('peers') as ReadonlyMap<string, unknown>[]
  assert.equal(peer!.get('port'), 7001)
  assert.equal(Buffer.from(peer!.get('ip') as Uint8Array).toString(), '127.0.0.1')
})

test('trackers: both scrapes count each completed and stopped client once', async (t) => {
  const network = await createTestNetwork()
  const at = await tracked(t, '127.0.0.1:0', undefined, network)
  await using client = new UdpClient(at)
  const id = await client.connect()
  await client.announce(id, HASH, 7001, { event: 2, left: 5 })
  await client.announce(id, HASH, 7002, { event: 2, left: 5 })
  for (let times = 0; times < 3; times++)
    await client.announce(id, HASH, 7001, { event: 1, left: 0 })
  await httpGet(at, announcePath(HASH, 7001, '&left=0&event=completed'))
  await client.announce(id, HASH, 7002, { event: 3, left: 5 })
  await network.advance('2s')
  // For each info-hash, the answer has the seeds, the completed downloads and the leechers.
  const { action, rest } = await client.ask(id, 2, Buffer.concat([HASH, Buffer.alloc(20, 9)]))
  assert.equal(action, 2)
  assert.deepEqual(
    [0, 4, 8].map((byte) => rest.readUInt32BE(byte)),
    [1, 1, 0]
  )
  assert.deepEqual(
    [12, 16, 20].map((byte) => rest.readUInt32BE(byte)),
    [0, 0, 0]
  )
  const { answer } = await httpGet(at, `/scrape?info_hash=${percent(HASH)}`)
  const files = answer.get('files') as ReadonlyMap<string, ReadonlyMap<string, unknown>>
  assert.deepEqual([...files.keys()], [HASH.toString('latin1')])
  assert.deepEqual(Object.fromEntries(files.get(HASH.toString('latin1'))!), {
    complete: 1,
    downloaded: 1,
    incomplete: 0
  })
})

test('trackers: IPv6 peers, by HTTP and UDP', six, async (t) => {
  const at = await tracked(t, '[::1]:0')
  await using client = new UdpClient(at)
  const id = await client.connect()
  await client.announce(id, HASH, 7001, { left: 0 })
  const { answer } = await httpGet(at, announcePath(HASH, 7002, '&left=1'))
  const peers = Buffer.from(answer.get('peers6') as Uint8Array)
  assert.equal(peers.toString('hex'), `${'00'.repeat(15)}01${(7001).toString(16)}`)
  const { rest } = await client.announce(id, HASH, 7001, { left: 0 })
  assert.equal(rest.subarray(12).length, 18)
})

test('trackers: an invalid HTTP request is refused with a reason', async (t) => {
  const at = await tracked(t)
  const good = announcePath(HASH, 7001)
  const odd: [string, RegExp][] = [
    ['/announce', /info_hash is not 20 bytes/],
    [good.replace('%00', ''), /info_hash is not 20 bytes/],
    [good.replace('%00', '%0g'), /info_hash is not 20 bytes/],
    [`${good}&info_hash=${percent(Buffer.alloc(20, 9))}`, /one info_hash at a time/],
    [good.replace('port=7001', 'port=-1'), /port is not/],
    [good.replace('port=7001', ''), /port is not/],
    [good.replace('port=7001', 'port=65536'), /port is not/],
    [good.replace('port=7001', 'port=7e1'), /port is not a number/],
    [`${good}&left=1e9`, /left is not a number/],
    [good.replace(/&peer_id=[^&]*/, ''), /peer_id is not 20 bytes/],
    ['/scrape', /info_hash is missing/],
    [
      `/scrape?${Array.from({ length: 75 }, () => `info_hash=${percent(HASH)}`).join('&')}`,
      /at most 74/
    ]
  ]
  for (const [path, reason] of odd) {
    const { status, answer } = await httpGet(at, path)
    assert.equal(status, 200)
    assert.match(textOf(answer, 'failure reason'), reason)
  }
  assert.equal((await httpGet(at, '/')).status, 404)
  const offering = get(`http://${at}${good}`, {
    headers: { connection: 'Upgrade', upgrade: 'h2c' },
    agent: false
  })
  assert.equal(
    (await once(offering, 'response'))[0].resume().statusCode,
    200,
    'an offer of HTTP/2 is ignored'
  )
  const posted = await fetch(`http://${at}${good}`, { method: 'POST', body: 'x' })
  assert.equal(posted.status, 405)
  assert.ok(decode(Buffer.from(await posted.arrayBuffer())) instanceof Map)
  assert.equal((await fetch(`http://${at}/announce?${'x'.repeat(9_000)}`)).status, 431)
})

test('trackers: requests are understood in all the ways in which clients write them', async (t) => {
  const at = await tracked(t)
  const hash = Buffer.from('00ff2b26202f4567890abcdef0011223344556aa', 'hex')
  await httpGet(at, announcePath(hash, 7001, '&left=0'))
  const good = announcePath(hash, 7002)
  const written = percent(hash)
  const odd = [
    // What clients send as `left` if they do not know yet how much they lack.
    ...['16384', '9223372036854775807', '18446744073709551615', '-1', '', `1${'0'.repeat(40)}`].map(
      (left) => `${good}&left=${left}`
    ),
    good.replace(written, written.toUpperCase().replaceAll('%20', '+')),
    good.replace('info_hash', 'info%5Fhash'),
    good.replace('?', `?passkey=a%2Bb&port=1&info_hash=${written}&`),
    `${good}&numwant=-1&event=&compact=1&supportcrypto=1&corrupt=0&key=0A1B2C3D&no_peer_id=1&flag`,
    `${good}&event=empty&ip=2001%3Adb8%3A%3A1&ipv6=%5B2001%3Adb8%3A%3A1%5D%3A7002&ipv4=10.0.0.1&ipv4=10.0.0.2`,
    `${good}&event=paused&numwant=99999999999`,
    good.replace('?', '?comment=100%&'),
    ...['/', '/a', '/announce/', '//announce'].map((path) => good.replace('/announce', path))
  ]
  for (const path of odd) {
    const { answer } = await httpGet(at, path)
    assert.deepEqual(answer.get('peers'), Buffer.from([127, 0, 0, 1, 7001 >> 8, 7001 & 255]), path)
    assert.equal(answer.get('complete'), 1, path)
  }
  const both = await httpGet(
    at,
    `/scrape?info_hash=${written}&info_hash=${percent(HASH)}&info_hash=${written}`
  )
  assert.equal((both.answer.get('files') as Map<string, unknown>).size, 2)
})

test('trackers: a client with port 0 gets peers, but is not offered to them', async (t) => {
  const at = await tracked(t)
  await httpGet(at, announcePath(HASH, 7001, '&left=0'))
  const { answer } = await httpGet(at, announcePath(HASH, 0, '&left=5&event=started'))
  assert.equal((answer.get('peers') as Uint8Array).length, 6)
  await using client = new UdpClient(at)
  const { action, rest } = await client.announce(await client.connect(), HASH, 0)
  assert.deepEqual([action, rest.length], [1, 12 + 6])
})

test('trackers: with objects, peers are a list only if the ids of all of them are known (BEP 3, 23)', async (t) => {
  const network = await createTestNetwork()
  const at = await tracked(t, '127.0.0.1:0', undefined, network)
  await httpGet(at, announcePath(HASH, 7001, '&left=0'))
  const ask = async (more = '') =>
    (await httpGet(at, announcePath(HASH, 7003, `&left=9&compact=0${more}`))).answer.get('peers')
  const peer = { ip: Buffer.from('127.0.0.1'), port: 7001 }
  const known = (await ask()) as ReadonlyMap<string, unknown>[]
  assert.deepEqual(
    known.map((one) => Object.fromEntries(one)),
    [{ 'peer id': Buffer.from('-XX0001-123456789012'), ...peer }]
  )
  // Another gateway does not know it.
  const other = await tracked(t, '127.0.0.1:0', undefined, network)
  const elsewhere = async (more = '') =>
    (
      await httpGet(other, announcePath(HASH, 7003, `&left=9&compact=0&numwant=1${more}`))
    ).answer.get('peers')
  assert.deepEqual(await elsewhere(), Buffer.from([127, 0, 0, 1, 7001 >> 8, 7001 & 255]))
  const short = (await elsewhere('&no_peer_id=1')) as ReadonlyMap<string, unknown>[]
  assert.deepEqual(
    short.map((one) => Object.fromEntries(one)),
    [peer]
  )
})

test(
  'trackers: one wildcard address serves IPv4 and IPv6, by HTTP and UDP, with the answer of each',
  six,
  async (t) => {
    const at = await tracked(t, '[::]:0')
    const port = at.split(':').at(-1)
    for (const [host, name, mine] of [
      ['127.0.0.1', 'peers', 6],
      ['[::1]', 'peers6', 18]
    ] as const) {
      const first = (await httpGet(`${host}:${port}`, announcePath(HASH, 7001, '&left=0'))).answer
      assert.equal(
        first.get('complete'),
        mine === 6 ? 1 : 3,
        'the counts are those of both families, as in a scrape'
      )
      await using client = new UdpClient(`${host}:${port}`)
      const { action, rest } = await client.announce(await client.connect(), HASH, 7002)
      assert.deepEqual([action, rest.length - 12], [1, mine])
      const { answer } = await httpGet(`${host}:${port}`, announcePath(HASH, 7003, '&left=0'))
      assert.equal((answer.get(name) as Uint8Array).length, 2 * mine)
    }
  }
)

test(
  'trackers: several addresses are one tracker; one that cannot be had closes the others',
  six,
  async (t) => {
    const { swarms } = recorded()
    const tracker = await startTracker({
      swarms: new ObjectSwarms(swarms),
      listen: ['127.0.0.1:0', '[::1]:0']
    })
    t.after(() => tracker.stop())
    assert.equal(tracker.addresses.length, 2)
    assert.equal(tracker.address, tracker.addresses[0])
    for (const address of tracker.addresses)
      assert.equal((await httpGet(address, announcePath(HASH, 7001))).answer.get('interval'), 1800)
    const free = await startTracker({ swarms: new ObjectSwarms(swarms), listen: '127.0.0.1:0' })
    await free.stop()
    await assert.rejects(
      startTracker({ swarms: new ObjectSwarms(swarms), listen: [free.address, tracker.address] }),
      {
        code: 'PORT_IN_USE'
      }
    )
    await (await startTracker({ swarms: new ObjectSwarms(swarms), listen: free.address })).stop()
    // `[::]` leaves IPv4 to a listener on an IPv4 address with the same port.
    const port = free.address.split(':')[1]
    const both = await startTracker({
      swarms: new ObjectSwarms(swarms),
      listen: [`[::]:${port}`, `127.0.0.1:${port}`]
    })
    await both.stop()
  }
)

test('trackers: a client behind a trusted proxy has its own address', async (t) => {
  const { swarms, announced } = recorded()
  const tracker = await startTracker({
    swarms: new ObjectSwarms(swarms),
    listen: '127.0.0.1:0',
    proxies: ['127.0.0.1', '10.0.0.0/8']
  })
  t.after(() => tracker.stop())
  const ask = async (forwarded: string, header = 'x-forwarded-for') => {
    const headers = { 'x-real-ip': '192.0.2.66', [header]: forwarded }
    const reply = await fetch(`http://${tracker.address}${announcePath(HASH, 7001)}`, { headers })
    return decode(Buffer.from(await reply.arrayBuffer())) as ReadonlyMap<string, unknown>
  }
  assert.deepEqual((await ask('203.0.113.9')).get('external ip'), Buffer.from([203, 0, 113, 9]))
  await ask('198.51.100.1, 2001:DB8::7, 10.9.9.9')
  assert.match(
    textOf(await ask('198.51.100.1, FD00::7'), 'failure reason'),
    /fd00::7.*--tracker-proxy/
  )
  await ask('203.0.113.10', 'x-real-ip')
  assert.match(textOf(await ask('203.0.113.9, unknown'), 'failure reason'), /proxy/)
  assert.deepEqual(
    announced.map(({ ip }) => ip),
    ['203.0.113.9', '2001:db8::7', '203.0.113.10']
  )
})

test('trackers: a client that sends no Host, and closes its side after the request, gets its answer', async (t) => {
  const at = await tracked(t)
  // The next round then has to wait, so that the end of the request arrives before the answer is
  // ready.
  await httpGet(at, announcePath(HASH, 7002))
  const socket = connect(Number(at.split(':')[1]), '127.0.0.1')
  socket.end(`GET ${announcePath(HASH, 7001)} HTTP/1.1\r\n\r\n`)
  assert.match(await text(socket), /8:intervali1800e/)
})

test('trackers: bytes that are not HTTP end only their connection', async (t) => {
  const at = await tracked(t)
  const socket = connect(Number(at.split(':')[1]), '127.0.0.1', () =>
    socket.end(Buffer.alloc(200, 7))
  )
  socket.resume()
  await new Promise((resolve) => socket.on('close', resolve))
  assert.equal((await httpGet(at, announcePath(HASH, 7001))).status, 200)
})

test(
  'trackers: a connection id works only for the address that asked for it',
  manyAddresses,
  async (t) => {
    const at = await tracked(t)
    await using client = new UdpClient(at)
    await using other = new UdpClient(at, '127.0.0.2')
    const id = await client.connect()
    const stolen = await other.announce(id, HASH, 7001)
    assert.equal(stolen.action, 3)
    assert.equal(stolen.rest.toString(), 'bad connection id')
    const guessed = await client.ask(Buffer.alloc(8, 1), 2, HASH)
    assert.equal(guessed.action, 3)
    assert.ok(guessed.rest.length + 8 <= guessed.sent, 'no longer than what was asked')
    assert.equal((await client.announce(id, HASH, 7001)).action, 1)
  }
)

test('trackers: a failure of the network is answered with a reason for clients', async (t) => {
  const failing = (error: unknown): CountedSwarms => ({
    announce: () => Promise.reject(error),
    peers: () => [],
    scrape: () => Promise.reject(error),
    allPeers: async () => [],
    sample: () => [],
    counts: () => ({ seeds: 0, leechers: 0, completed: 0 })
  })
  const cases: [unknown, string, string | undefined][] = [
    [new BittorrentError('SWARM_BUSY', 'secret'), 'busy, try again later', '1'],
    [new BittorrentError('SWARM_REFUSED', 'secret'), 'refused', undefined],
    [new Error('secret'), 'internal error', undefined]
  ]
  for (const [error, reason, retry] of cases) {
    const at = await tracked(t, '127.0.0.1:0', failing(error))
    const { answer } = await httpGet(at, announcePath(HASH, 7001))
    assert.equal(textOf(answer, 'failure reason'), reason)
    assert.equal(retry === undefined ? answer.get('retry in') : textOf(answer, 'retry in'), retry)
    await using client = new UdpClient(at)
    const id = await client.connect()
    assert.equal((await client.announce(id, HASH, 7001)).rest.toString(), reason)
  }
})
