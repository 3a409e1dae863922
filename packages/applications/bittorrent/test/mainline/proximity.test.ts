// How a node with proximity times its clients, and which peers it offers them. There are no
// sockets, and the test sets the clock.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encode, readCompact } from '@halley/mainline'
import {
  FIRST_PINGS,
  MAX_PINGS,
  PROOF_MS,
  PROVEN_MS,
  PROXIMITY
} from '../../src/mainline/limits.ts'
import { type MeasuredClient, Proximity } from '../../src/mainline/proximity.ts'
import { SILENT_MS } from '../../src/swarm/limits.ts'
import type { SwarmPeer } from '../../src/swarms.ts'
import { HASH, OTHER, query, type Sent, Wired } from './wired.ts'

const GET_PEERS = query('get_peers', { info_hash: HASH })
const isPing = ({ message }: Sent) => message.q?.toString() === 'ping'
const placeOf = ({ ip }: { readonly ip: string }) => Number(ip.split('.')[2])

/** Sends a query, and replies to each ping after the next of these delays; the last one repeats. */
async function exchange(
  wired: Wired,
  packet: Buffer,
  ip: string,
  delaysMs: readonly number[],
  port = 5_000
) {
  const sent = await wired.receive(packet, ip, port)
  let pings = 0
  for (const ping of sent) {
    if (!isPing(ping)) continue
    const before = wired.sent.length
    wired.wait(delaysMs[pings++] ?? delaysMs.at(-1)!)
    await wired.receive(encode({ r: { id: OTHER }, t: ping.message.t, y: 'r' }), ip, port)
    sent.push(...wired.sent.slice(before))
  }
  const { r } = sent.find((one) => !isPing(one))!.message
  const peers = ((r.values ?? []) as Buffer[]).map((value) => readCompact(value, 0, 4))
  return { pings, token: r.token as Buffer, peers }
}

/**
 * A node at which 20 peers of each of three places have announced themselves: 10.0.0.x from 5 ms
 * away, 10.0.1.x from 80 and 10.0.2.x from 160.
 */
async function withSwarm(): Promise<Wired> {
  const wired = new Wired({ withProximity: true })
  for (const [place, ms] of [5, 80, 160].entries())
    for (let host = 1; host <= 20; host++) {
      const ip = `10.0.${place}.${host}`
      const { token } = await exchange(wired, GET_PEERS, ip, [ms])
      await exchange(wired, query('announce_peer', { info_hash: HASH, port: 6_881, token }), ip, [
        ms
      ])
    }
  return wired
}

/** How many of the peers have `place` as the third number of their address. */
const countIn = (place: number, peers: readonly { readonly ip: string }[]) =>
  peers.filter((peer) => placeOf(peer) === place).length

test('the first answer to a near client has all near peers and few others, even if some pings are slow', async () => {
  const { peers, pings } = await exchange(await withSwarm(), GET_PEERS, '10.9.0.1', [120, 8, 90])
  assert.equal(pings, FIRST_PINGS)
  assert.equal(countIn(0, peers), 20)
  assert.ok(peers.length > 20 && peers.length <= 27, `${peers.length} peers`)
})

test('a far client gets few peers, among them some as far away as itself', async () => {
  const { peers } = await exchange(await withSwarm(), GET_PEERS, '10.9.0.1', [158])
  assert.ok(countIn(2, peers) >= 2 && peers.length <= 4, JSON.stringify(peers))
})

test('later requests correct a slow measurement, with a limited number of pings, and an old one is repeated', async () => {
  const wired = await withSwarm()
  const ask = (ms: number) => exchange(wired, GET_PEERS, '10.9.0.1', [ms])
  let { pings } = await ask(80)
  for (let times = 0; times < 2 * MAX_PINGS; times++) pings += (await ask(5)).pings
  assert.equal(pings, MAX_PINGS)
  assert.equal(countIn(0, (await ask(5)).peers), 20)
  wired.wait(PROVEN_MS)
  assert.ok((await ask(80)).peers.length <= 4)
})

test('a client cannot appear nearer by replying before it has the ping, or through a near host at its address', async () => {
  const wired = await withSwarm()
  await exchange(wired, GET_PEERS, '10.9.0.1', [1], 5_001)
  const [ping] = await wired.receive(GET_PEERS, '10.9.0.1')
  await wired.receive(encode({ r: { id: OTHER }, t: 'aa', y: 'r' }), '10.9.0.1')
  const reply = encode({ r: { id: OTHER }, t: ping!.message.t, y: 'r' })
  await wired.receive(reply, '10.9.0.1', 5_001)
  wired.wait(160)
  await wired.receive(reply, '10.9.0.1')
  wired.wait(PROOF_MS)
  assert.ok(wired.sent.at(-1)!.message.r.values.length <= 4)
})

test('a forged address gets one ping and a shortened answer', async () => {
  const wired = await withSwarm()
  const before = wired.sent.length
  await wired.receive(GET_PEERS, '8.8.8.8')
  for (let times = 0; times < 10; times++) wired.wait(PROOF_MS)
  const sent = wired.sent.slice(before)
  assert.deepEqual(sent.map(isPing), [true, false])
  assert.ok(sent.every(({ bytes }) => bytes <= GET_PEERS.length))
})

test('a read-only client is not pinged, and gets full answers once it has announced itself (BEP 43)', async () => {
  const wired = await withSwarm()
  const ask = (method: string, args = {}) =>
    exchange(wired, query(method, { info_hash: HASH, ...args }, { ro: 1 }), '10.9.0.1', [])
  const { token, pings } = await ask('get_peers')
  assert.equal(pings + (await ask('announce_peer', { port: 6_881, token })).pings, 0)
  assert.equal((await ask('get_peers')).peers.length, 61)
})

const WANT = { max: 80, family: 4 } as const
const clientAt = (ip: string, ms: number, port = 5_000): MeasuredClient => ({
  ip,
  port,
  family: 4,
  roundTrip: { ms }
})
const peerAt = (ip: string, port = 6_881, seed = false): SwarmPeer => ({ ip, port, seed })
const CLIENT = clientAt('10.9.0.1', 5)
const FAR = Array.from({ length: 100 }, (_, at) => peerAt(`10.0.1.${at}`))

/**
 * `add` notes a peer with its measured round trip. `choose` gives the peers that a client is
 * offered, if the store has the peers `stored`.
 */
function gateway() {
  const time = { now: 0 }
  const proximity = new Proximity({ now: () => time.now, secret: () => 'secret' })
  const add = (peer: SwarmPeer, ms: number, port?: number) =>
    proximity.add(HASH, peer, clientAt(peer.ip, ms, port))
  return {
    time,
    proximity,
    add,
    choose: (stored = FAR, client = CLIENT) => proximity.choose(HASH, client, stored, WANT)
  }
}

test('a client is offered no measured peer that is out of its reach', () => {
  const { add, choose } = gateway()
  const peers = ['10.0.0.1', '127.0.0.1', '192.0.2.1'].map((ip) => peerAt(ip))
  for (const peer of peers) add(peer, 5)
  const offered = (ip: string) => new Set(choose([peers[2]!], clientAt(ip, 5)))
  assert.deepEqual(offered('192.0.2.9'), new Set([peers[2]]))
  assert.deepEqual(offered('10.0.0.9'), new Set([peers[0], peers[2]]))
  assert.deepEqual(offered('127.0.0.9'), new Set(peers))
})

test('gateways offer a client the same random peers, and others after some minutes', () => {
  const [here, there] = [gateway(), gateway()]
  for (const peer of FAR) here.add(peer, 100)
  for (const peer of FAR.slice(0, 50).reverse()) there.add(peer, 200)
  const first = here.choose(FAR.slice(0, 9))
  assert.equal(first.length, 2)
  assert.deepEqual(there.choose(), first)
  assert.notDeepEqual(here.choose(FAR, clientAt('10.9.0.2', 5)), first)
  here.time.now += PROXIMITY.orderMs
  assert.notDeepEqual(here.choose(), first)
})

test('a swarm that was stored before the gateway started gets full answers, and so does a small one', () => {
  const [restarted, small] = [gateway(), gateway()]
  restarted.add(peerAt('10.0.7.1'), 1)
  assert.deepEqual([restarted.choose().length, countIn(7, restarted.choose())], [WANT.max, 1])
  const few = FAR.slice(0, PROXIMITY.smallSwarm)
  for (const peer of few) small.add(peer, 200)
  assert.equal(small.choose(few).length, few.length)
})

test('a far seed is offered, unless the client wants no seeds', () => {
  const { proximity, add, choose } = gateway()
  for (const peer of FAR) add(peer, 200)
  add(peerAt('10.0.2.1', 6_881, true), 200)
  assert.ok(choose().some(({ seed }) => seed))
  assert.ok(
    !proximity.choose(HASH, CLIENT, FAR, { ...WANT, seedsFirst: false }).some(({ seed }) => seed)
  )
})

test('a host cannot turn proximity off by announcing ports', () => {
  const { add, choose } = gateway()
  for (const peer of FAR.slice(0, 10)) add(peer, 200)
  assert.equal(
    choose(Array.from({ length: 80 }, (_, at) => peerAt('203.0.113.1', 1 + at))).length,
    2
  )
})

test('a near host cannot fill the answers with ports', () => {
  const { add, choose } = gateway()
  for (let port = 1; port <= 100; port++) {
    add(peerAt('10.0.7.1', port), 1)
    add(peerAt('203.0.113.1', port), 1, port)
  }
  assert.deepEqual([countIn(7, choose()), countIn(113, choose())], [1, PROXIMITY.peersPerAddress])
})

test('nobody is offered the client itself, expired peers, those of the other family, or those of a refused torrent', () => {
  const { time, add, choose } = gateway()
  add(peerAt('10.0.7.1'), 1)
  time.now += SILENT_MS
  add(peerAt('10.0.7.2'), 1)
  add(peerAt(CLIENT.ip), 1)
  add(peerAt('fd00::1'), 1)
  time.now++
  assert.deepEqual(choose([peerAt(CLIENT.ip)]), [peerAt('10.0.7.2')])
  assert.deepEqual(choose([]), [])
})

test('a swarm keeps the peers that were announced last, and an answer has room for random ones', () => {
  const { add, choose } = gateway()
  for (let at = 0; at < 100; at++) add(peerAt(`10.0.7.${at}`), 1)
  const offered = choose()
  assert.ok(countIn(7, offered) >= 60 && countIn(1, offered) > 0 && offered.length <= WANT.max)
  for (let port = 1; port <= PROXIMITY.peersPerSwarm; port++)
    add(peerAt('10.0.8.1', port), 200, port)
  assert.equal(countIn(7, choose()), 0)
})
