// Tests what the Mainline node answers to each query, without sockets.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { compactOf, type Encodable, encode, PACKET_BYTES, readCompact } from '@halley/mainline'
import * as fc from 'fast-check'
import { targetOf } from '../../src/items/item.ts'
import { filterOf } from '../../src/mainline/filters.ts'
import {
  ANNOUNCEMENTS,
  FILTER_MS,
  PROOF_MS,
  SHORT_BYTES,
  UNPROVEN
} from '../../src/mainline/limits.ts'
import type { SwarmPeer } from '../../src/swarms.ts'
import { HASH, OTHER, query, SELF, Wired } from './wired.ts'

test('a ping is answered with our id and the client’s address (BEP 42)', async () => {
  const answer = await new Wired().ask('ping', {}, '127.0.0.9', 4_660)
  assert.deepEqual(answer, {
    ip: compactOf({ ip: '127.0.0.9', port: 4_660 }),
    r: { id: SELF },
    t: Buffer.from('aa'),
    y: Buffer.from('r')
  })
})

test('a node that sends a query is pinged, and enters the routing table when it answers', async () => {
  const wired = new Wired()
  await wired.prove('127.0.0.2', 5_002)
  const { r } = await wired.ask('find_node', { target: HASH }, '127.0.0.2')
  assert.deepEqual(r.nodes.subarray(0, 20), OTHER)
  assert.deepEqual(readCompact(r.nodes, 20, 4), { ip: '127.0.0.2', port: 5_002 })
})

test('a read-only node does not enter the routing table (BEP 43)', async () => {
  const wired = new Wired()
  const sent = await wired.receive(query('ping', {}, { ro: 1 }))
  assert.deepEqual(
    sent.map(({ message }) => message.y.toString()),
    ['r']
  )
  assert.equal(wired.table.size, 0)
})

test('a peer that announces itself with its token is found by others', async () => {
  const wired = new Wired()
  await wired.prove('127.0.0.3')
  const { r } = await wired.ask('get_peers', { info_hash: HASH }, '127.0.0.3')
  assert.equal(r.values, undefined)
  const announced = await wired.ask(
    'announce_peer',
    { info_hash: HASH, port: 6_881, token: r.token },
    '127.0.0.3'
  )
  assert.deepEqual(announced.r, { id: SELF })
  const found = await wired.ask('get_peers', { info_hash: HASH }, '127.0.0.3')
  assert.deepEqual(found.r.values, [compactOf({ ip: '127.0.0.3', port: 6_881 })])
})

test('a non-zero implied_port replaces port by the port that the packet came from', async () => {
  const wired = new Wired()
  const { r } = await wired.ask('get_peers', { info_hash: HASH }, '127.0.0.4', 7_000)
  for (const [implied, port] of [
    [1, 7_000],
    [2, 7_001],
    [0, 7_002]
  ] as const) {
    const args = {
      implied_port: implied,
      info_hash: HASH,
      port: implied === 0 ? 8_000 : 0,
      token: r.token
    }
    await wired.ask('announce_peer', args, '127.0.0.4', port)
  }
  const peers = wired.swarms.peers(
    HASH,
    { ip: '', port: 0 },
    { max: 9, family: 4 }
  ) as readonly SwarmPeer[]
  assert.deepEqual(
    peers.map(({ port }) => port),
    [7_000, 7_001, 8_000]
  )
})

test('an announcement without a valid token for its address is refused with 203', async () => {
  const wired = new Wired()
  const { r } = await wired.ask('get_peers', { info_hash: HASH }, '127.0.0.5')
  for (const token of [r.token, Buffer.from('made'), Buffer.alloc(0), 5]) {
    const { e } = await wired.ask('announce_peer', { info_hash: HASH, port: 1, token }, '127.0.0.6')
    assert.deepEqual(e, [203, Buffer.from('bad token')])
  }
  assert.deepEqual(wired.swarms.sample(5), [])
})

test('an invalid port is refused with 203', async () => {
  const wired = new Wired()
  const { r } = await wired.ask('get_peers', { info_hash: HASH })
  for (const port of [0, -1, 65_536, 2 ** 40, Buffer.from('1')])
    assert.equal(
      (await wired.ask('announce_peer', { info_hash: HASH, port, token: r.token })).e[0],
      203
    )
})

test('a gateway on a public address refuses peers at local addresses', async () => {
  const wired = new Wired({ localPeers: false })
  const { r } = await wired.ask('get_peers', { info_hash: HASH }, '192.168.0.7')
  const args = { info_hash: HASH, port: 1, token: r.token }
  assert.deepEqual((await wired.ask('announce_peer', args, '192.168.0.7')).e, [
    203,
    Buffer.from('address is private')
  ])
})

test('an announcement that fails in the network is answered with error 202', async () => {
  const wired = new Wired()
  const { r } = await wired.ask('get_peers', { info_hash: HASH })
  wired.swarms.failing = new Error('no quorum')
  assert.deepEqual(
    (await wired.ask('announce_peer', { info_hash: HASH, port: 1, token: r.token })).e,
    [202, Buffer.from('unavailable')]
  )
})

test('too many announcements from one address are refused with 201', async () => {
  const wired = new Wired({ localPeers: false })
  const { r } = await wired.ask('get_peers', { info_hash: HASH }, '8.8.8.8')
  const announce = async (ip: string) =>
    wired.ask('announce_peer', { info_hash: HASH, port: 1, token: r.token }, ip)
  for (let count = 0; count < ANNOUNCEMENTS.start; count++)
    assert.equal((await announce('8.8.8.8')).e, undefined)
  assert.equal((await announce('8.8.8.8')).e[0], 201)
  assert.equal((await announce('8.8.4.4')).e[0], 203)
  wired.now += 1_000
  assert.equal((await announce('8.8.8.8')).e, undefined)
})

test('an unproven address gets no more bytes than it sent, but some peers', async () => {
  const wired = new Wired()
  for (let peer = 0; peer < 50; peer++)
    await wired.swarms.announce(HASH, { ip: `127.0.1.${peer}`, port: 1 }, {})
  const packet = query('get_peers', { info_hash: HASH })
  const first = await wired.receive(packet, '8.8.8.8')
  assert.deepEqual(
    first.map(({ message }) => message.q.toString()),
    ['ping']
  )
  assert.ok(first[0]!.bytes <= packet.length)
  wired.wait(PROOF_MS)
  const answer = wired.sent.at(-1)!
  assert.ok(answer.bytes <= packet.length, `${answer.bytes} bytes`)
  assert.equal(answer.message.r.values.length, 1)
  assert.ok(answer.message.r.token)
  // From then on, the address is answered at once, and is not pinged again.
  const [again, ...more] = await wired.receive(packet, '8.8.8.8')
  assert.ok(again!.bytes <= packet.length && again!.message.r.values.length === 1)
  assert.deepEqual(more, [])
})

test('a proven address gets the whole answer', async () => {
  const wired = new Wired()
  for (let peer = 0; peer < 150; peer++)
    await wired.swarms.announce(HASH, { ip: `127.0.1.${peer}`, port: 1 }, {})
  await wired.prove('8.8.8.8')
  const { r } = await wired.ask('get_peers', { info_hash: HASH }, '8.8.8.8')
  assert.equal(r.values.length, 109, 'as many as fit beside the one node')
})

test('a read-only client gets a shortened answer at once', async () => {
  const wired = new Wired()
  for (let node = 0; node < 8; node++) {
    const id = Buffer.alloc(20, node)
    wired.table.heard(id, { ip: `127.0.2.${node}`, port: 1 }, wired.now)
  }
  const packet = query('find_node', { target: HASH, want: ['n4', 'n6'] }, { ro: 1, v: 'LT01' })
  const [answer] = await wired.receive(packet, '8.8.8.8')
  assert.ok(answer!.bytes <= packet.length)
  // Two of the eight nodes fit, with 26 bytes each.
  assert.equal(answer!.message.r.nodes.length, 52)
})

test('an answer that needs the network is sent when it is ready', async () => {
  const wired = new Wired()
  wired.swarms.late = true
  await wired.swarms.announce(HASH, { ip: '127.0.0.9', port: 9 }, {})
  const { r } = await wired.ask('get_peers', { info_hash: HASH })
  assert.equal(r.values.length, 1)
})

test('a scrape gets filters of seeds and leechers (BEP 33), and noseed omits seeds', async () => {
  const wired = new Wired()
  await wired.prove('127.0.0.1')
  for (let peer = 0; peer < 30; peer++)
    await wired.swarms.announce(HASH, { ip: `127.0.3.${peer}`, port: 1 }, { seed: peer < 10 })
  const { r } = await wired.ask('get_peers', { info_hash: HASH, noseed: 1, scrape: 1 })
  const ips = Array.from({ length: 30 }, (_, peer) => `127.0.3.${peer}`)
  assert.deepEqual(r.BFsd, filterOf(ips.slice(0, 10)))
  assert.deepEqual(r.BFpe, filterOf(ips.slice(10)))
  assert.equal(r.values.length, 20)
  assert.ok(r.values.every((value: Buffer) => value[3]! >= 10))
})

test('the filters of a swarm are cached for ten seconds', async () => {
  const wired = new Wired()
  await wired.prove('127.0.0.1')
  const scrape = async () =>
    (await wired.ask('get_peers', { info_hash: HASH, scrape: 1 })).r.BFpe as Buffer
  assert.equal(await scrape(), undefined, 'none of a swarm that nobody is in')
  await wired.swarms.announce(HASH, { ip: '127.0.0.9', port: 1 }, {})
  wired.now += FILTER_MS
  assert.deepEqual(await scrape(), filterOf(['127.0.0.9']))
  await wired.swarms.announce(HASH, { ip: '127.0.0.10', port: 1 }, {})
  assert.deepEqual(await scrape(), filterOf(['127.0.0.9']))
  wired.now += FILTER_MS
  assert.deepEqual(await scrape(), filterOf(['127.0.0.9', '127.0.0.10']))
})

test('a read-only client gets items, samples and filters in full, but at a low rate', async () => {
  const wired = new Wired()
  const v = encode('x'.repeat(900))
  const target = targetOf({ v })
  await wired.items.put(target, { v })
  await wired.swarms.announce(HASH, { ip: '127.0.0.1', port: 1 }, {})
  const whole = async (method: string, args: Readonly<Record<string, Encodable>>, of: string) => {
    const [answer, ...more] = await wired.receive(query(method, args, { ro: 1 }), '8.8.8.8')
    assert.deepEqual(more, [])
    return answer!.message.r[of] !== undefined
  }
  assert.ok(await whole('get', { target }, 'v'))
  assert.ok(await whole('sample_infohashes', { target }, 'samples'))
  assert.ok(await whole('get_peers', { info_hash: HASH, scrape: 1 }, 'BFpe'))
  let sent = 3
  while (await whole('get', { target }, 'v')) sent++
  assert.equal(sent, UNPROVEN.address * UNPROVEN.burst)
  wired.now += 1_000
  assert.ok(await whole('get', { target }, 'v'))
  assert.ok(!(await whole('get', { target }, 'v')))
})

test('sample_infohashes gets the number of known swarms and a random sample, which changes each minute (BEP 51)', async () => {
  const wired = new Wired()
  await wired.prove('127.0.0.1')
  for (let at = 0; at < 30; at++)
    await wired.swarms.announce(Buffer.alloc(20, at), { ip: '127.0.0.1', port: 1 }, {})
  const ask = async () => (await wired.ask('sample_infohashes', { target: HASH })).r
  const first = await ask()
  // Twenty info-hashes of 20 bytes.
  assert.equal(first.samples.length, 400)
  assert.deepEqual([first.interval, first.num], [60, 30])
  assert.ok(first.nodes)
  const hashes = new Set(Array.from({ length: 20 }, (_, at) => first.samples[at * 20]))
  assert.equal(hashes.size, 20)
  assert.deepEqual((await ask()).samples, first.samples)
  wired.now += 60_000
  assert.notDeepEqual((await ask()).samples, first.samples)
  assert.deepEqual(
    (await new Wired().ask('sample_infohashes', { target: HASH })).r.samples,
    Buffer.alloc(0)
  )
})

test('unknown methods are refused with 204, and malformed queries with 203', async () => {
  const wired = new Wired()
  assert.deepEqual((await wired.ask('vote', { target: HASH })).e, [
    204,
    Buffer.from('method unknown')
  ])
  const broken = [
    query('find_node'),
    query('find_node', { target: 'short' }),
    query('get_peers', { info_hash: 5 }),
    query('announce_peer'),
    query('sample_infohashes'),
    query('get'),
    encode({ q: 'ping', t: 'aa', y: 'q' }),
    encode({ a: {}, q: 'ping', t: 'aa', y: 'q' }),
    encode({ a: { id: 'short' }, q: 'ping', t: 'aa', y: 'q' }),
    encode({ a: { id: OTHER }, q: 5, t: 'aa', y: 'q' }),
    encode({ a: { id: OTHER }, t: 'aa', y: 'q' }),
    Buffer.from('d1:ad2:id20:abcdefghij0123456789e1:q4:ping1:t2:aa1:y1:q1:zi01ee')
  ]
  for (const packet of broken) {
    const [answer] = await wired.receive(packet)
    assert.equal(answer?.message.e?.[0], 203, packet.toString('latin1'))
    assert.ok(answer!.bytes <= SHORT_BYTES)
  }
})

test('packets that are no messages are dropped without an answer', async () => {
  const wired = new Wired()
  const packets = [
    Buffer.alloc(0),
    Buffer.from('hello'),
    encode([]),
    encode({ a: { id: OTHER }, q: 'ping', y: 'q' }),
    encode({ t: 'aa' }),
    encode({ t: 'aa', y: 'x' }),
    encode({ t: 'a'.repeat(33), y: 'q' }),
    query('ping', { more: Buffer.alloc(PACKET_BYTES) }),
    encode({ r: { id: OTHER }, t: 'aa', y: 'r' }),
    encode({ e: [201, 'x'], t: 'aa', y: 'e' })
  ]
  for (const packet of packets) assert.deepEqual(await wired.receive(packet), [])
  assert.deepEqual(await wired.receive(query('ping'), '1.2.3.4', 0), [])
})

test('an answer from another address than the queried one proves nothing', async () => {
  const wired = new Wired()
  const [ping] = await wired
    .receive(query('find_node', { target: HASH, want: ['n4', 'n6'] }), '127.0.0.2')
    .then((sent) => sent.filter(({ message }) => message.q))
  const forged = encode({ r: { id: OTHER }, t: ping!.message.t, y: 'r' })
  await wired.receive(forged, '127.0.0.66')
  await wired.receive(forged, '127.0.0.2', 66)
  assert.equal(wired.table.size, 0)
  await wired.receive(forged, '127.0.0.2')
  assert.equal(wired.table.size, 1)
})

test('any packet is answered with valid bencode of an allowed size, or not at all', async () => {
  const wired = new Wired()
  const bases = [
    'ping',
    'find_node',
    'get_peers',
    'announce_peer',
    'get',
    'put',
    'sample_infohashes'
  ].map((method) =>
    query(method, {
      cas: 1,
      info_hash: HASH,
      k: Buffer.alloc(32),
      port: 1,
      seq: 1,
      sig: Buffer.alloc(64),
      target: HASH,
      token: 'abcd',
      v: ['x']
    })
  )
  await fc.assert(
    fc.property(
      fc.constantFrom(...bases),
      fc.array(fc.tuple(fc.nat(), fc.integer({ min: 0, max: 255 })), { maxLength: 6 }),
      async (base, changes) => {
        const packet = Buffer.from(base)
        for (const [at, byte] of changes) packet[at % packet.length] = byte
        for (const { bytes } of await wired.receive(packet)) assert.ok(bytes <= PACKET_BYTES)
        wired.sent.length = 0
      }
    ),
    { seed: 3, numRuns: 3_000 }
  )
})
