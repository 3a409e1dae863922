// Tests the read-only client's lookups and rate limits, in a Mainline in memory (world.ts).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { compareDistance } from '@halley/membership'
import { type Endpoint, showEndpoint } from '../src/addresses.ts'
import { Announcement } from '../src/client/announcement.ts'
import { isIdOf, makeNodeId } from '../src/node-id.ts'
import { HASH, MINUTE, SECOND, sha1, World } from './world.ts'

const ignore = () => {}
const nearestOf = (world: World) =>
  world.nodes
    .filter(({ isDead }) => !isDead)
    .toSorted((a, b) => compareDistance(HASH, a.id, b.id))
    .slice(0, 8)

test('a lookup finds the eight nearest, as a read-only node whose id belongs to its address', async () => {
  const world = new World(200)
  const keepers = await world.until(world.client().lookUp(HASH, ignore))
  assert.deepEqual(keepers.map(showEndpoint), nearestOf(world).map(showEndpoint))
  assert.ok(world.sent.every(({ query }) => query?.readOnly))
  assert.ok(world.sent.slice(1).every(({ query }) => isIdOf(query!.id, '30.0.0.1')))
})

test('a node that refuses a free id names the address for the next try', async () => {
  const world = new World()
  world.enforcesIds = true
  assert.equal((await world.until(world.client().lookUp(HASH, ignore))).length, 8)
})

test('dead nodes hold up no lookup for their timeout, and a slow line loses no live one', async () => {
  const world = new World(200)
  for (const [at, node] of world.nodes.entries()) node.isDead = at % 3 === 1
  const begun = world.now
  const [nearest] = await world.until(world.client().lookUp(HASH, ignore))
  assert.deepEqual([nearest!.ip, world.now - begun < 2 * SECOND], [nearestOf(world)[0]!.ip, true])
  const slow = new World(200)
  slow.latencyMs = 700
  const keepers = await slow.until(slow.client().lookUp(HASH, ignore))
  assert.deepEqual(keepers.map(showEndpoint), nearestOf(slow).map(showEndpoint))
})

test('nodes that have chosen their ids come last, and one address has one place', async () => {
  const world = new World()
  const near = (last: number) => Buffer.concat([HASH.subarray(0, 19), Buffer.of(last)])
  for (let at = 0; at < 3; at++) world.addNode(`40.0.0.${at + 1}`, near(at))
  const { ip, id } = nearestOf(world)[3]!
  for (let at = 1; at < 3; at++)
    world.addNode(ip, makeNodeId(ip, Buffer.from(id).fill(at, 10, 11)), 7_000 + at)
  const ips = (await world.until(world.client().lookUp(HASH, ignore))).map(({ ip }) => ip)
  assert.deepEqual(
    [new Set(ips).size, ips.slice(0, 7).filter((one) => one.startsWith('40.'))],
    [8, []]
  )
})

test('a public node leads into no private network', async () => {
  const world = new World()
  const hidden = ['127.0.0.1', '192.168.1.1', '224.0.0.1']
  for (const [at, ip] of hidden.entries()) {
    world.addNode(ip, Buffer.from(HASH).fill(at, 19))
    world.forge({ ip, port: 5_000 })
  }
  world.forge({ ip: '50.0.0.1', port: 5_000 })
  const found: Endpoint[] = []
  await world.until(world.client().lookUp(HASH, (peers) => found.push(...peers)))
  assert.deepEqual(new Set(found.map(({ ip }) => ip)), new Set(['50.0.0.1']))
  assert.ok(world.sent.every(({ to }) => !hidden.includes(to.ip)))
})

test('many lookups keep to 20 queries a second after 50, and to 2 for one node after 10', async () => {
  const world = new World(200)
  const client = world.client()
  await world.until(
    Promise.all(Array.from({ length: 60 }, (_, at) => client.lookUp(sha1(`${at}`), ignore)))
  )
  const isWithin = (sent: typeof world.sent, burst: number, rate: number) =>
    sent.every((first, from) =>
      sent.every(
        ({ at }, to) => to - from < burst + ((at - first.at) * rate) / SECOND + 1e-6 || to < from
      )
    )
  assert.ok(world.sent.length > 500 && isWithin(world.sent, 50, 20))
  for (const sent of Map.groupBy(world.sent, ({ to }) => to.ip).values())
    assert.ok(isWithin(sent, 10, 2))
})

test('an announcement is renewed before it expires, moves to new nodes, and spares the bootstrap node', async () => {
  const world = new World(200)
  const stopping = new AbortController()
  const options = {
    client: world.client(),
    clock: world.clock,
    infoHash: HASH,
    port: 6_000,
    onRound() {}
  }
  const running = new Announcement({ ...options, signal: stopping.signal }).run()
  await world.pass(10 * MINUTE)
  for (const node of nearestOf(world).slice(0, 3)) node.isDead = true
  await world.pass(110 * MINUTE)
  const ages = nearestOf(world).map(
    ({ stored }) => world.now - (stored.get(HASH.toString('hex'))?.get('30.0.0.1:6000')?.at ?? 0)
  )
  assert.ok(ages.filter((ms) => ms < 21 * MINUTE).length >= 5, `${ages}`)
  assert.ok(world.sent.filter(({ query }) => query?.method === 'announce_peer').length <= 8 * 10)
  assert.ok(world.sent.filter(({ to }) => to.ip === world.nodes[0]!.ip).length <= 2)
  stopping.abort()
  await world.until(running)
})

test('a node need not say what it sees, but needs a short token to be a keeper', async () => {
  for (const [token, count] of [
    [Buffer.alloc(64), 8],
    [Buffer.alloc(65), 0],
    [7, 0],
    [undefined, 0]
  ] as const) {
    const world = new World()
    world.tamper = (answer) => ({ ...answer, ip: undefined, r: { ...answer.r, token } })
    assert.equal((await world.until(world.client().lookUp(HASH, ignore))).length, count)
  }
})
