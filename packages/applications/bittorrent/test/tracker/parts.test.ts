// Tests the parts of the trackers without sockets: connection ids, parsers, the UDP tracker and the
// core.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { HashList } from '../../src/policy/hash-list.ts'
import { OPEN } from '../../src/policy/rules.ts'
import { privatePeers } from '../../src/private-peers.ts'
import { ConnectionIds } from '../../src/tracker/connection-ids.ts'
import { UdpTracker } from '../../src/tracker/udp-tracker.ts'
import { parseUrl } from '../../src/tracker/url.ts'
import { parseJson, parseRequest } from '../../src/tracker/web-messages.ts'
import { MemoryNetwork } from '../table/memory-network.ts'
import { coreOver, recorded } from './recorded.ts'

const NONE = () => false
const STILL = () => 0

const FROM = { ip: '192.0.2.7', port: 6881 }
const HASH = new Uint8Array(20).fill(3)

function answerOf(tracker: UdpTracker, packet: Buffer, now: number): Promise<Buffer> {
  return new Promise((send) => tracker.receive(packet, { ...FROM, send }, now))
}

/** An announcement by UDP (BEP 15). The events 1 to 3 are completed, started and stopped. */
function announcement(id: Uint8Array, { event = 0, max = -1, port = 7001 } = {}): Buffer {
  const packet = Buffer.alloc(98)
  packet.set(id)
  packet.writeUInt32BE(1, 8)
  packet.set(HASH, 16)
  packet.writeUInt32BE(event, 80)
  packet.writeInt32BE(max, 92)
  packet.writeUInt16BE(port, 96)
  return packet
}

test('connection ids: are valid for one address and two hours, and show their age', () => {
  const ids = new ConnectionIds(() => ['one'])
  for (const now of [67_108_860, 1_800_000_000_003]) {
    const id = ids.make(FROM, now)
    assert.equal(id.length, 8)
    assert.ok(ids.age(id, FROM, now + 100)! <= 104)
    assert.ok(ids.age(id, FROM, now + 7_199_000) !== undefined)
    assert.equal(ids.age(id, FROM, now + 7_205_000), undefined)
    assert.equal(
      ids.age(id, FROM, now + 2 ** 24 * 4),
      undefined,
      'nor when its time comes round again'
    )
    assert.equal(ids.age(id, FROM, now - 30_000), 0, 'another gateway’s clock may be behind')
    assert.equal(ids.age(id, { ...FROM, port: 6882 }, now), 0, 'a router may choose another port')
    assert.equal(ids.age(id, { ...FROM, ip: '192.0.2.8' }, now), undefined)
    assert.equal(ids.age(id, { ip: '::c000:207', port: FROM.port }, now), undefined)
    assert.equal(new ConnectionIds(() => ['two']).age(id, FROM, now), undefined)
    assert.equal(new ConnectionIds(() => ['two', 'one']).age(id, FROM, now), 0)
  }
})

test('urls: the key is found in the spellings of other trackers', () => {
  for (const url of [
    '/KEY/announce?info_hash=x&key=1',
    '/KEY/announce/',
    '//KEY/announce.php',
    '/announce/KEY?info_hash=x',
    '/announce.php/KEY',
    '/tracker.php/KEY/announce',
    '/announce.php?passkey=KEY&info_hash=x',
    '/announce.php?passkey=KEY?info_hash=x',
    '/announce?authkey=OTHER&torrent_pass=KEY',
    '/forum/announce?info_hash=x&authkey=KEY',
    'http://tracker.example/KEY/announce'
  ]) {
    const { action, passkey } = parseUrl(url)
    assert.deepEqual([action, passkey], ['announce', 'KEY'], url)
  }
  assert.deepEqual(parseUrl('/KEY'), { action: undefined, passkey: 'KEY', query: '' })
  assert.deepEqual(parseUrl('/scrape.php?key=1?info_hash=x'), {
    action: 'scrape',
    passkey: undefined,
    query: 'key=1&info_hash=x'
  })
})

test('udp tracker: the key is read from the options of BEP 41, however they are split, and other bytes get a refusal', async () => {
  const rules = {
    ...OPEN,
    settings: { ...OPEN.settings, private: true },
    stateOf: (key: string) => (key === 'KEY' ? 'valid' : 'unknown')
  } as const
  const ids = new ConnectionIds(() => ['secret'])
  const tracker = new UdpTracker(
    coreOver(recorded().swarms, { rules, rates: { address: 1_000 } }),
    ids
  )
  const ask = async (options: Uint8Array) =>
    answerOf(tracker, Buffer.concat([announcement(ids.make(FROM, 0)), options]), 0)
  const url = (text: string) => `\x02${String.fromCharCode(text.length)}${text}`
  for (const options of [
    url('/KEY/announce'),
    `\x01${url('/K')}\x07\x02ab${url('')}${url('EY/announce')}\x00${url('/other')}`,
    `${url('/KEY')}\x02\x09cut`
  ])
    assert.equal((await ask(Buffer.from(options, 'latin1'))).readUInt32BE(), 1, options)
  const isRefused = async (bytes: Uint8Array) =>
    /passkey is (missing|unknown)$/.test(String(await ask(bytes)))
  await fc.assert(fc.property(fc.uint8Array({ max: 5, maxLength: 30 }), isRefused), {
    seed: 41,
    numRuns: 500
  })
})

test('web messages: any JSON is a request, or is refused with a reason', async () => {
  const field = fc.oneof(
    fc.jsonValue({ maxDepth: 2 }),
    fc.constant('h'.repeat(20)),
    fc.constant({ sdp: 'v=0' })
  )
  const id = fc.oneof(field, { arbitrary: fc.constant('h'.repeat(20)), weight: 5 })
  const offers = fc.oneof(
    field,
    fc.array(fc.oneof(field, fc.record({ offer: field, offer_id: field })))
  )
  const fields = {
    info_hash: id,
    peer_id: id,
    to_peer_id: id,
    offers,
    answer: field,
    offer_id: field,
    left: field,
    event: field
  }
  const message = fc.record(
    { action: fc.constantFrom('announce', 'scrape'), ...fields },
    { requiredKeys: ['action', 'info_hash', 'peer_id'] }
  )
  const outcomes = new Set<unknown>()
  for (const json of await fc.sample(message, { seed: 1, numRuns: 1_000 })) {
    try {
      outcomes.add(parseRequest(parseJson(JSON.stringify(json))).type)
    } catch (error) {
      outcomes.add((error as { code?: string }).code ?? error)
    }
  }
  assert.deepEqual(outcomes, new Set(['announce', 'answer', 'scrape', 'TRACKER_REFUSED']))
})

test('lists: a line is an info-hash with a comment, or a magnet link; any other is reported', async () => {
  const hex = '08ada5a7a6183aae1e09d831df6748d566095a10'
  const parse = (...lines: string[]) => {
    const list = new HashList()
    for (const line of lines) list.add(line)
    return list.bytes.toString('hex')
  }
  for (const line of [
    hex,
    `\ufeff ${hex.toUpperCase()}\t`,
    `${hex} - Sintel`,
    `${hex}#c`,
    `"${hex}";Sintel`,
    `${hex}.torrent`,
    hex + 'ab'.repeat(12),
    `magnet:?dn=a&amp;xt=urn:btih:${hex}&tr=x # replaces magnet:?xt=urn:btih:${'b'.repeat(40)}`,
    'magnet:?xt=urn:btih:BCW2LJ5GDA5K4HQJ3AY56Z2I2VTASWQQ',
    `magnet:?xt=urn:btmh:1220${hex}${'ab'.repeat(12)}`
  ])
    assert.equal(parse('# a comment', '', line), hex, line)
  for (const line of [hex.slice(1), `${hex}0`, `x${hex}`, 'magnet:?dn=a', '<html>'])
    assert.throws(
      () => parse(hex, '', line),
      { code: 'REQUEST_INVALID', message: /^line 3 / },
      line
    )
  assert.throws(() => parse(`${hex} ${'x'.repeat(1024 * 1024)}`), /line 1 is longer than 1 MiB/)
  const skipping = new HashList({ skipsInvalid: true })
  await fc.assert(
    fc.property(fc.string(), (line) => skipping.add(`magnet:?xt=urn:btih:${line}`)),
    { seed: 1 }
  )
  assert.deepEqual([skipping.skipped, skipping.bytes.length], [100, 0])
})

test('udp tracker: no bytes make it fail, and no answer without a connection id is longer than its request', () => {
  const tracker = new UdpTracker(coreOver(recorded().swarms), new ConnectionIds(() => ['secret']))
  // The constant with which a request for a connection id begins (BEP 15).
  const protocol = Buffer.from('0000041727101980', 'hex')
  for (let round = 0; round < 20_000; round++) {
    const packet = randomBytes(round % 130)
    if (round % 3 === 0 && packet.length >= 12) packet.writeUInt32BE(round % 5, 8)
    if (round % 7 === 0 && packet.length >= 8) packet.set(protocol)
    tracker.receive(
      packet,
      { ...FROM, send: (answer) => assert.ok(answer.length <= packet.length) },
      round
    )
  }
})

test('udp tracker: a client with a connection id is told that its request is malformed', async () => {
  const ids = new ConnectionIds(() => ['secret'])
  const tracker = new UdpTracker(coreOver(recorded().swarms), ids)
  const good = announcement(ids.make(FROM, 1_000), {})
  for (const packet of [good.subarray(0, 97), Buffer.from(good).fill(9, 11, 12)])
    assert.match(
      String(await answerOf(tracker, packet, 1_000)),
      /unknown action, or the request is too short$/
    )
})

test('udp tracker: passes on the event, the wanted number of peers, and the round-trip time', async () => {
  const { swarms, announced, wanted } = recorded()
  const ids = new ConnectionIds(() => ['secret'])
  const tracker = new UdpTracker(coreOver(swarms), ids)
  const id = ids.make(FROM, 1_000_000)
  const ask = (more: object, at = 1_000_080) => answerOf(tracker, announcement(id, more), at)
  await ask({ event: 2 })
  await ask({ event: 2, max: 1_000 }, 1_030_000)
  await ask({ event: 1, max: 0 })
  await ask({ event: 3 })
  await ask({ event: 77, max: 5 })
  assert.deepEqual(
    announced.map(({ event, seed, rttMs, port }) => [event, seed, rttMs, port]),
    [
      ['started', true, 80, 7001],
      ['started', true, undefined, 7001],
      ['completed', true, undefined, 7001],
      ['stopped', true, undefined, 7001],
      [undefined, true, undefined, 7001]
    ]
  )
  assert.deepEqual(
    wanted.map(({ max, seedsFirst }) => [max, seedsFirst]),
    [
      [50, false],
      [200, false],
      [0, false],
      [0, false],
      [5, false]
    ]
  )
})

test('udp tracker: the announcements of a round are answered each by itself, with a short interval unless it is durable', async (t) => {
  const network = new MemoryNetwork(t)
  const { table, ledger } = network.gateway('a')
  const rules = { ...OPEN, admits: (infoHash: Uint8Array) => infoHash[0] === HASH[0] }
  const ids = new ConnectionIds(() => ['secret'])
  const tracker = new UdpTracker(coreOver(recorded().swarms, { swarms: table, rules }), ids, ledger)
  const round = () =>
    Promise.all(
      [7001, 7002, 7003].map(async (port) => {
        const packet = announcement(ids.make(FROM, 0), { port })
        packet.writeUInt32BE(port, 12)
        if (port === 7002) packet[16] = 0
        const answer = await answerOf(tracker, packet, 0)
        assert.equal(answer.readUInt32BE(4), port)
        // An answer has its action at byte 0 (1 is an announcement), the interval at 8, and the
        // seeds at 16. An error has its text from byte 8.
        return answer.readUInt32BE() === 1
          ? `${answer.readUInt32BE(16)} seeds, ${answer.readUInt32BE(8)} s`
          : answer.toString('latin1', 8)
      })
    )
  for (const isOnlyWrite of [false, true]) {
    network.fails = (_, isWrite) => isWrite || !isOnlyWrite
    assert.deepEqual(await round(), ['2 seeds, 60 s', 'unregistered torrent', '2 seeds, 60 s'])
  }
  network.fails = () => false
  assert.deepEqual(await round(), ['2 seeds, 1800 s', 'unregistered torrent', '2 seeds, 1800 s'])
})

test('tracker core: enforces the rules for private addresses and the rate limits', async () => {
  let now = 0
  const { swarms, announced } = recorded()
  const abroad = coreOver(swarms, { acceptsLocal: NONE, now: () => now })
  const local = { ip: '192.168.1.5', port: 7001 }
  await assert.rejects(abroad.announce(local, { infoHash: HASH }), { code: 'TRACKER_REFUSED' })
  await coreOver(swarms).announce(local, { infoHash: HASH })
  assert.equal(announced.length, 1)
  for (let count = 0; count < 10_000; count++) await abroad.announce(FROM, { infoHash: HASH })
  await assert.rejects(
    abroad.announce(FROM, { infoHash: HASH }),
    /too many requests from your address/
  )
  await abroad.announce({ ...FROM, ip: '192.0.2.8' }, { infoHash: HASH })
  now = 1_000
  await abroad.announce(FROM, { infoHash: HASH })
  const strict = coreOver(swarms, { rates: { address: 2 } })
  for (let count = 0; count < 20; count++) await strict.announce(FROM, { infoHash: HASH })
  await assert.rejects(
    strict.announce(FROM, { infoHash: HASH }),
    /too many requests from your address/
  )
})

test('private peers: are accepted at a private address, and at a wildcard address from networks of this machine', () => {
  const at = (ip: string) => privatePeers([{ ip, port: 1 }], STILL)
  assert.deepEqual(['127.0.0.1', '10.99.99.99'].map(at('192.168.1.1')), [true, true])
  assert.deepEqual(['127.0.0.1', '169.254.254.254'].map(at('0.0.0.0')), [true, false])
  assert.deepEqual(['127.0.0.1', '10.99.99.99'].map(at('192.0.2.1')), [false, false])
})
