// Tests the crawler's queries to Mainline nodes: retries, which addresses it visits, and its pace.
import assert from 'node:assert/strict'
import { Socket } from 'node:dgram'
import test from 'node:test'
import { dictionaryOf, encode, showEndpoint } from '@halley/mainline'
import { createPacer, walkMainline } from '../../src/mainline/walk.ts'
import { listenUdp } from '../../src/udp.ts'
import { six } from '../loopback.ts'

test('a lost query is repeated, and neither a new id nor an error passes for a table or for silence', async (t) => {
  const id = Buffer.alloc(20, 1)
  let reply: object = { r: { id }, y: 'r' }
  let queries = 0
  let crawler: Uint8Array = Buffer.alloc(0)
  const socket = await listenUdp(
    { ip: '127.0.0.1', port: 0 },
    (packet, { address: ip, port }) => {
      crawler = (dictionaryOf(packet)!.get('a') as Map<string, Uint8Array>).get('id')!
      if (++queries > 1)
        socket.send(encode({ ...reply, t: dictionaryOf(packet)?.get('t') as Uint8Array }), {
          ip,
          port
        })
    },
    assert.ifError
  )
  t.after(() => socket.close())
  const address = showEndpoint(socket.local)
  await using walker = await walkMainline(address)
  const link = await walker.open(address, { requests: 0, timeouts: 0 }, t.signal)
  assert.ok('id' in link)
  assert.equal(link.id, id.toString('hex'))
  // The node lists the crawler of an earlier run, which is no stale entry.
  const entry = (id: Uint8Array) => Buffer.concat([id, Buffer.from([127, 0, 0, 1, 0, 1])])
  const earlier = Buffer.from(crawler).fill(7, 0, 8)
  reply = { r: { id, nodes: Buffer.concat([entry(earlier), entry(Buffer.alloc(20, 3))]) }, y: 'r' }
  const contacts = [{ id: '03'.repeat(20), addresses: ['127.0.0.1:1'] }]
  assert.deepEqual(await link.nearest(id), { target: id, contacts })
  reply = { r: { id: Buffer.alloc(20, 2) }, y: 'r' }
  assert.partialDeepStrictEqual(await link.nearest(id), { outcome: 'OTHER_ID' })
  reply = { e: [202, 'busy'], y: 'e' }
  assert.deepEqual(await link.nearest(id), { outcome: 'BAD_ANSWER' })
})

test('a walker stays in the IP version and the range of its first address', six, async () => {
  const skipped: string[] = []
  await using walker = await walkMainline(['[::1]:1', '127.0.0.1:1'], ({ message }) =>
    skipped.push(message)
  )
  assert.deepEqual(walker.start, [{ address: '[::1]:1' }])
  assert.match(
    skipped.join(),
    /this crawl is by IPv6, and 127.0.0.1:1 is in the separate network of IPv4/
  )
  assert.equal(walker.obstacleTo('[::1]:2'), undefined)
  for (const address of [
    '[::1]:0',
    '[fd00::1]:1',
    '[2001:db8::1]:1',
    '[::ffff:7f00:1]:1',
    '[::]:1'
  ])
    assert.equal(walker.obstacleTo(address), 'OUT_OF_RANGE', address)
})

test('a query that cannot leave the machine is no timeout', async (t) => {
  await using walker = await walkMainline('127.0.0.1:1')
  t.mock.method(Socket.prototype, 'send', () => {
    throw Object.assign(new Error('send'), { code: 'ENETUNREACH' })
  })
  assert.deepEqual(await walker.open('127.0.0.1:1', { requests: 0, timeouts: 0 }, t.signal), {
    outcome: 'NO_ROUTE',
    detail: 'this machine has no route to it by IPv4'
  })
})

test('a brief visit sends its three queries within about two seconds', async (t) => {
  const socket = await listenUdp({ ip: '127.0.0.1', port: 0 }, () => {}, assert.ifError)
  t.after(() => socket.close())
  await using walker = await walkMainline(showEndpoint(socket.local))
  t.mock.timers.enable({ apis: ['setInterval'] })
  const traffic = { requests: 0, timeouts: 0 }
  void walker.open(showEndpoint(socket.local), traffic, t.signal, true)
  t.mock.timers.tick(2_100)
  assert.deepEqual(traffic, { requests: 3, timeouts: 3 })
})

test('a node gets fewer than 50 queries in ten seconds, however often it is visited', () => {
  const reserve = createPacer()
  // How many queries the node gets in the ten seconds from `began`, if each is sent when it may be.
  const queriesFrom = (began: number) => {
    let [now, queries] = [began, 0]
    for (; now <= began + 10_000; queries++) now += Math.max(0, reserve('node', now))
    return queries - 1
  }
  assert.equal(queriesFrom(0), 45)
  assert.ok(reserve('other', 10_400) <= 0)
  assert.equal(queriesFrom(10_400), 25)
  assert.equal(queriesFrom(60_000), 45)
})
