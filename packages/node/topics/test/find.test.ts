// Tests which peers `topics.find` returns, and which buckets it reads for them.
//
// A topic is a tree of buckets, each with eight children (src/tree.ts). An entry lasts 15 minutes,
// and its peer counts as still renewing for six. world.ts has the set-up.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Entry, isAuthentic, peerOf, signEntry } from '../src/entries.ts'
import type { TopicParts } from '../src/topics.ts'
import { pathOf } from '../src/tree.ts'
import { fail, keyOf, MINUTE, place, ROOT, World } from './world.ts'

const CONTACT = '{"addresses":["/ip4/192.0.2.1/tcp/1"]}'
/** Places a peer at a round trip of `ms` from a peer at 0. */
const at = (ms: number) => ({ coordinates: () => place(ms, 0, 0) })
const ids = (peers: { id: string }[]) => peers.map(({ id }) => id)
const reads = (world: World) => world.requests.splice(0).filter(({ op }) => op === 'get').length

/** Stores an entry as a dishonest home could. */
async function plant(
  world: World,
  name: string,
  { key = ROOT, time = world.now, body = CONTACT } = {}
): Promise<Entry> {
  await world.peer(name)
  const entry = await signEntry(await keyOf(name), key, time, body)
  world.buckets.set(key, world.buckets.get(key) ?? { entries: [], spillsUntil: 0 })
  world.buckets.get(key)!.entries.push(entry)
  return entry
}

/** Marks a bucket as having overflowed, so that readers also read its children. */
function spill(world: World, key: string): void {
  world.buckets.set(key, { entries: [], ...world.buckets.get(key), spillsUntil: world.now + 1 })
}

test('peers that are still renewing come first by distance, and the others by age', async () => {
  const world = new World()
  for (const [name, parts, waitMs] of [
    ['oldest', at(1), MINUTE],
    ['overdue', at(2), 1],
    ['near', at(3), MINUTE],
    ['unplaced', {}, MINUTE],
    ['far', at(30), 4 * MINUTE],
    ['early', { ...at(20), now: () => world.now + MINUTE }, 0]
  ] as const) {
    await world.crowd(name, 1, parts)
    await world.pass(waitMs)
  }
  const peers = await (await world.peer('seeker', at(0))).find('chat')
  assert.deepEqual(
    peers.map(({ id, ageMs, estimatedRttMs }) => [id, ageMs, estimatedRttMs]),
    [
      ['near0', 6 * MINUTE, 3],
      ['early0', 0, 20],
      ['far0', 4 * MINUTE, 30],
      ['unplaced0', 5 * MINUTE, undefined],
      ['overdue0', 6 * MINUTE + 1, 2],
      ['oldest0', 7 * MINUTE + 1, 1]
    ]
  )
})

test('a quarter of the results are the latest announcements, so near peers that have just crashed cannot hide all others', async () => {
  const world = new World()
  await world.crowd('dead', 21, at(1))
  await world.pass(MINUTE)
  await world.crowd('live', 7, at(30))
  const seeker = await world.peer('seeker', at(0))
  const kinds = async (options = {}) =>
    ids(await seeker.find('chat', options)).map((id) => id.slice(0, 4))
  assert.deepEqual(await kinds(), [...Array(15).fill('dead'), ...Array(5).fill('live')])
  assert.deepEqual(await kinds({ limit: 1 }), ['dead'])
  for (const limit of [0, 1.5, Number.NaN])
    await assert.rejects(kinds({ limit }), { code: 'REQUEST_INVALID' })
})

test('among peers of about the same age, a search returns the nearest', async () => {
  const world = new World()
  const seeker = await world.peer('seeker', at(0))
  const kinds = async () =>
    ids(await seeker.find('chat', { limit: 8 })).map((id) => id.slice(0, -1))
  await world.crowd('near', 9, at(5))
  await world.pass(29_999)
  await world.crowd('far', 2, at(150))
  assert.deepEqual(await kinds(), Array(8).fill('near'))
  await world.pass(1)
  await world.crowd('farthest', 2, at(300))
  assert.deepEqual(await kinds(), [...Array(6).fill('near'), 'far', 'far'])
})

test('a node finds itself only if it asks to', async () => {
  const world = new World()
  const ann = await world.peer('ann')
  await ann.announce('chat')
  assert.deepEqual(
    [await ann.find('chat'), ids(await ann.find('chat', { includeSelf: true }))],
    [[], ['ann']]
  )
})

test('a search fails in an outage, unless the buckets that it can read have enough peers', async () => {
  const world = new World()
  await world.crowd('peer', 3)
  spill(world, ROOT)
  const peer = await world.peer('peer0')
  world.before = ({ key }) => key === `${ROOT}3` && fail('TIMEOUT')
  assert.equal((await peer.find('chat', { limit: 2 })).length, 2)
  await assert.rejects(peer.find('chat', { limit: 3 }), { code: 'TIMEOUT' })
  world.before = () => fail('NO_REPLICA')
  await assert.rejects(peer.find('chat'), { code: 'NO_REPLICA' })
})

test('a signal ends a search at once, and it reads no further', async () => {
  const world = new World()
  spill(world, ROOT)
  world.latencyMs = 100
  const controller = new AbortController()
  const search = (await world.peer('ann')).find('chat', { signal: controller.signal })
  await world.pass(1)
  controller.abort()
  assert.deepEqual(await world.outcome(search), ['AbortError', 0])
  await world.pass(MINUTE)
  assert.equal(reads(world), 1)
})

test('a reader believes only entries that are signed for the bucket, and within their lifetime', async () => {
  const world = new World()
  await plant(world, 'old', { time: world.now - 15 * MINUTE + 1 })
  await plant(world, 'expired', { time: world.now - 15 * MINUTE })
  await plant(world, 'future', { time: world.now + 15 * MINUTE })
  await plant(world, 'long', { body: CONTACT.padEnd(1_024) })
  assert.deepEqual([await world.found(), reads(world)], [['long', 'old'], 1])

  await plant(world, 'too long', { body: CONTACT.padEnd(1_025) })
  await plant(world, 'fractional', { time: world.now + 0.5 })
  const other = await plant(world, 'elsewhere', { key: 'other' })
  const entry = await signEntry(await keyOf('forged'), ROOT, world.now, CONTACT)
  const forged = [
    { ...entry, at: entry.at + 1 },
    { ...entry, body: `${CONTACT} ` },
    { ...entry, body: [CONTACT] },
    { ...entry, signature: 7 },
    ...[entry.peer.toUpperCase(), `${entry.peer}0`, [entry.peer]].map((peer) => ({
      ...entry,
      peer
    }))
  ]
  world.buckets.get(ROOT)!.entries.push(other, ...([null, ...forged] as Entry[]))
  // A bucket with forged entries counts as full, so its eight children are read too.
  assert.deepEqual([await world.found(), reads(world)], [['long', 'old'], 9])
})

test('an entry that was verified vouches for no other entry, and in no other bucket', async () => {
  const entry = await signEntry(await keyOf('honest'), ROOT, 1, CONTACT)
  assert.ok(isAuthentic(ROOT, entry))
  assert.equal(isAuthentic('other', entry), false)
  const changes = { peer: peerOf(await keyOf('liar')), at: 2, body: '', signature: 'ab'.repeat(64) }
  for (const [name, value] of Object.entries(changes))
    assert.ok(!isAuthentic(ROOT, { ...entry, [name]: value }), name)
})

test('a node signs once for its path in a topic, and has another path in each topic', async (t) => {
  const key = await keyOf('walker')
  const sign = t.mock.method(key, 'sign')
  const path = await pathOf('one/', key, undefined)
  await pathOf('one/', key, place(-50, 0, 0))
  assert.deepEqual([await pathOf('one/', key, undefined), sign.mock.callCount()], [path, 1])
  assert.notEqual((await pathOf('two/', key, undefined)).at(-1)?.slice(4), path.at(-1)?.slice(4))
  assert.notDeepEqual(await pathOf('one/', await keyOf('other'), undefined), path)
})

test('a reader verifies at most 64 entries of a bucket, and goes past one that is malformed or has other code', async () => {
  const world = new World()
  await plant(world, 'below', { key: `${ROOT}7` })
  for (let count = 0; count < 65; count++) await plant(world, `peer${count}`)
  assert.equal((await world.found()).length, 64 + 1)
  for (const [state, expected] of [
    [{ entries: [], spillsUntil: world.now }, []],
    [{ entries: 'text', spillsUntil: 0 }, ['below']],
    [{ entries: [] }, ['below']],
    [null, ['below']]
  ] as const) {
    world.buckets.set(ROOT, state as never)
    assert.deepEqual(await world.found(), expected)
  }
  world.buckets.delete(ROOT)
  assert.deepEqual(await world.found(), [])
  world.before = ({ key, pin }) => key === ROOT && pin && fail('PIN_MISMATCH')
  assert.deepEqual(await world.found(), ['below'])
})

test("a peer's latest entry counts, in whichever version or bucket it is", async () => {
  const world = new World()
  const version = async (spillsUntil: number, ...entries: [string, number, string][]) => {
    world.buckets.delete(ROOT)
    for (const [name, ms, body] of entries) await plant(world, name, { time: world.now - ms, body })
    return { value: { ...world.buckets.get(ROOT), spillsUntil } }
  }
  const siblings = [
    await version(world.now + 1, ['gone', 1, ''], ['back', 2, ''], ['first', 0, CONTACT]),
    await version(0, ['gone', 2, CONTACT], ['second', 0, CONTACT])
  ]
  await plant(world, 'back', { key: `${ROOT}4` })
  const get = async (key: string) =>
    key === ROOT
      ? { found: true, ...siblings[1], siblings }
      : { found: world.buckets.has(key), value: world.buckets.get(key) }
  const seeker = await world.peer('seeker', { client: { get } as unknown as TopicParts['client'] })
  assert.deepEqual(ids(await seeker.find('chat')).sort(), ['back', 'first', 'second'])
})

test('coordinates that are none give no estimate', async () => {
  const world = new World()
  const vector = [3, 4, 0]
  const odd = [
    { vector: [3, 4], height: 0 },
    { vector: 'abc', height: 0 },
    { vector: [3, 4, '0'], height: 0 },
    { vector, height: '0' },
    { vector, height: -1 },
    null
  ]
  for (const [name, coordinates] of [{ vector, height: 0 }, ...odd].entries())
    await plant(world, `peer${name}`, { body: JSON.stringify({ addresses: [], coordinates }) })
  const peers = await (await world.peer('seeker', at(0))).find('chat')
  assert.deepEqual(
    peers.map((peer) => peer.estimatedRttMs),
    [5, ...odd.map(() => undefined)]
  )
})

test('a search reads its own path first, and goes on until it has 100 peers that are still renewing', async () => {
  // The last number is the reads: three along the path, or the root and twice eight children.
  for (const [count, ageMs, body, limit, expected] of [
    [100, 6 * MINUTE, CONTACT, 20, 3],
    [99, 0, CONTACT, 20, 17],
    [100, 0, CONTACT, 100, 17],
    [100, 0, '', 20, 17],
    [100, 6 * MINUTE + 1, CONTACT, 20, 17]
  ] as const) {
    const world = new World()
    const [, child, grandchild] = await pathOf(ROOT, await keyOf('seeker'), place(0, 0, 0))
    for (let number = 0; number < count; number++)
      await plant(world, `peer${number}`, {
        key: number % 2 ? ROOT : child!,
        time: world.now - ageMs,
        body
      })
    for (const key of [ROOT, child!]) spill(world, key)
    await (await world.peer('seeker', at(0))).find('chat', { limit })
    assert.deepEqual(
      world.requests.slice(0, 3).map(({ key }) => key),
      [ROOT, child, grandchild]
    )
    assert.equal(reads(world), expected)
  }
})

test('a search ends in a tree without end', async () => {
  const world = new World()
  world.before = () => fail('PIN_MISMATCH')
  // The buckets of its own path, and MAX_READS further ones.
  assert.deepEqual([await world.found(), reads(world)], [[], 12 + 10_000])
})

test('odd addresses are left out, and so is a peer that has no others, or a malformed body', async () => {
  const world = new World()
  const odd = '/ip4/127.0.0.1/ipcidr/999'
  const bodies = [[odd, '/ip4/192.0.2.1/tcp/1'], [], [odd], 7].map((addresses) =>
    JSON.stringify({ addresses })
  )
  for (const [name, body] of [...bodies, '{', 'null'].entries())
    await plant(world, `peer${name}`, { body })
  const peers = await (await world.peer('seeker')).find('chat')
  assert.deepEqual(
    peers.map(({ multiaddrs }) => String(multiaddrs)),
    ['/ip4/192.0.2.1/tcp/1/p2p/peer0', '']
  )
})
