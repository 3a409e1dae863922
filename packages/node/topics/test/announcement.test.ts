// Tests what a node announces under a topic, in which bucket, and when it renews that.
//
// A topic is a tree of buckets, and each peer has its own path of 12 buckets from the root down
// (src/tree.ts). An entry lasts 15 minutes, and is renewed every five. world.ts has the set-up.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { pathOf, rootOf } from '../src/tree.ts'
import { fail, keyOf, MINUTE, place, type Request, ROOT, SECOND, World } from './world.ts'

const PATH = await pathOf(ROOT, await keyOf('ann'), undefined)
const RELAY = 'p2p/12D3KooWLoSG7mFMvkiUuRQDPaTWQCUmQG6bkzuXXLTwV4yyFr99/p2p-circuit'
/** The depth of the bucket that each put went to. The root has depth 0. */
const depths = (puts: Request[]) => puts.map(({ key }) => key.length - ROOT.length)

async function addressesOf(world: World): Promise<string[]> {
  const [peer] = await (await world.peer('seeker')).find('chat')
  return peer!.multiaddrs.map((address) => String(address).replace('/p2p/ann', ''))
}

test('keys are those of 0.6.0', async () => {
  assert.equal(
    ROOT,
    'halley:topic/f8d405b5bfedc1406abdc7049b4c98deac21dc9d5a80de549b75655d17676e8e/f9535f499f47145959565f54b3e8b904b9e6498b8405b13ffbe8071188190922/'
  )
  const key = await keyOf('ann')
  const ends = [undefined, place(-41, 40, 0), place(1, -1, -50), place(0, 41, -40)].map(
    async (there) => (await pathOf(ROOT, key, there)).at(-1)!.slice(ROOT.length)
  )
  assert.deepEqual(await Promise.all(ends), [
    '04034761066',
    '44034761066',
    '31034761066',
    '12034761066'
  ])
  assert.equal(PATH[0], ROOT)
  assert.notEqual(rootOf(Uint8Array.of(0xff)), rootOf(Uint8Array.of(0xfe)))
  for (const topic of ['', new Uint8Array(), 7, ['chat'], undefined])
    assert.throws(() => rootOf(topic as never), { code: 'REQUEST_INVALID' })
})

test('a new topic takes one put, and a renewal leaves the code out', async () => {
  const world = new World()
  await (await world.peer('ann')).announce('chat')
  await world.pass(10 * MINUTE)
  const sent = world.requests.map(({ at, code, pin }) => [
    (world.now - at) / MINUTE,
    code !== undefined,
    pin !== undefined
  ])
  assert.deepEqual(sent, [
    [10, true, true],
    [5, false, true],
    [0, false, true]
  ])
})

test('a renewal replaces a bucket that was lost', async () => {
  const world = new World()
  await (await world.peer('ann')).announce('chat')
  assert.deepEqual(await world.found(), ['ann'])
  world.buckets.clear()
  await world.pass(5 * MINUTE)
  assert.deepEqual(await world.found(), ['ann'])
})

test('a renewal that fails is reported, and repeated after a pause, even if the addresses have changed', async () => {
  const world = new World()
  let port = 1
  await (await world.peer('ann', { addresses: () => [`/ip4/192.0.2.1/tcp/${port}`] })).announce(
    'chat'
  )
  world.takePuts('ann')
  world.before = ({ op }) => op === 'put' && fail('STORAGE_EXCEEDED')
  port = 2
  await world.pass(21 * SECOND)
  assert.deepEqual(world.warnings, [
    "1 of this node's announcements could not be renewed: failed with STORAGE_EXCEEDED"
  ])
  world.before = () => {}
  await world.pass(SECOND)
  assert.deepEqual(await addressesOf(world), ['/ip4/192.0.2.1/tcp/2'])
  await world.pass(MINUTE)
  assert.equal(world.takePuts('ann').length, 2)
})

test('renewals resume after a time without topics', async () => {
  const world = new World()
  const ann = await world.peer('ann')
  await Promise.all([ann.announce('chat'), ann.withdraw('chat')])
  await world.pass(MINUTE)
  await ann.announce('chat')
  await world.pass(16 * MINUTE)
  assert.deepEqual([await world.found(), world.warnings], [['ann'], []])
})

test('coordinates are announced early if they are new, or have moved far', async () => {
  const world = new World()
  let here: ReturnType<typeof place> | undefined
  await (await world.peer('ann', { coordinates: () => here })).announce('chat')
  world.takePuts('ann')
  for (const [there, ms, puts] of [
    [place(10.123456, 10, 10), 19 * SECOND, 0],
    [place(10.123456, 10, 10), 2 * SECOND, 1],
    [place(30, 20, 10), MINUTE, 0],
    [place(30, 30, 10), MINUTE, 1]
  ] as const) {
    here = there
    await world.pass(ms)
    const sent = world.takePuts('ann')
    assert.equal(sent.length, puts, String(there.vector))
    assert.doesNotMatch(sent[0]?.value?.body ?? '', /123456/)
  }
})

test('an announcement waits for an address that others can dial, and so does a renewal', async () => {
  const world = new World()
  let [address, readyAt] = [`/ip4/192.0.2.1/tcp/1/${RELAY}`, world.now + SECOND]
  const awaitsAddress = () => world.now < readyAt
  const ann = await world.peer('ann', {
    awaitsAddress,
    addresses: () => [awaitsAddress() ? '/ip4/10.0.0.1/tcp/1' : address]
  })
  assert.deepEqual(await world.outcome(ann.announce('chat')), ['done', SECOND])
  assert.deepEqual(await addressesOf(world), [address])
  readyAt = world.now + 10 * SECOND
  await world.pass(9 * SECOND)
  assert.deepEqual(await addressesOf(world), [address])
  address = '/ip4/192.0.2.2/tcp/1'
  await world.pass(SECOND)
  assert.deepEqual(await addressesOf(world), [address])
})

test('a node that gets no such address waits once, and not beyond its stop', async () => {
  const world = new World()
  const [ann, ben] = [
    await world.peer('ann', { awaitsAddress: () => true }),
    await world.peer('ben', { awaitsAddress: () => true })
  ]
  assert.deepEqual(await world.outcome(ann.announce('chat')), ['done', 15 * SECOND])
  assert.deepEqual(await world.outcome(ann.announce('other')), ['done', 0])
  const announcing = ben.announce('chat')
  await world.pass(1)
  assert.deepEqual(await world.outcome(Promise.all([announcing, ben.stop()])), ['STOPPING', 24])
})

test('a node that only its own machine can dial is announced, with one warning', async (t) => {
  const warn = t.mock.method(console, 'warn', () => {})
  const world = new World()
  await (await world.peer('ben')).announce('chat')
  assert.equal(warn.mock.callCount(), 0)
  const ann = await world.peer('ann', { isLocalOnly: () => true })
  await ann.announce('chat')
  await ann.announce('news')
  assert.equal(warn.mock.callCount(), 1)
  assert.match(warn.mock.calls[0]?.arguments[0], /other machines cannot dial this node/)
})

test('if not all addresses fit, relayed and public ones go first, and loopback last', async () => {
  const world = new World()
  const many = (prefix: string) =>
    Array.from({ length: 45 }, (_, at) => `/ip4/${prefix}.${at}/tcp/1`)
  const best = [`/ip4/10.1.1.1/tcp/1/${RELAY}`, '/dns4/bücher.example/tcp/1']
  const all = [...many('127.0.0'), ...many('10.0.0'), ...best].map(
    (address) => `${address}/p2p/ann`
  )
  await (await world.peer('ann', { addresses: () => all })).announce('chat')
  assert.deepEqual(await addressesOf(world), [...best, ...many('10.0.0').slice(0, 38)])
  assert.doesNotMatch(world.takePuts('ann')[0]!.value!.body, /ann/)
})

for (const aheadMs of [60 * MINUTE, -60 * MINUTE])
  test(`a clock that is off by ${aheadMs} ms is refused until the node has corrected it`, async () => {
    const world = new World()
    const correctedAt = world.now + 30 * SECOND
    const ann = await world.peer('ann', {
      now: () => world.now + (world.now < correctedAt ? aheadMs : 0)
    })
    // Readers go past this root. That must not lead the announcement to each bucket below.
    world.fill(ROOT)
    const refused = ann.announce('chat')
    assert.equal((await world.outcome(refused))[0], 'REFUSED')
    await assert.rejects(refused, /check the clocks of this node and of home/)
    assert.deepEqual(new Set(depths(world.takePuts('ann'))), new Set([0]))
    assert.equal((await world.outcome(ann.announce('chat')))[0], 'done')
    assert.deepEqual(await world.found(), ['ann'])
  })

test('a clock that is set back delays no renewal', async () => {
  const world = new World()
  let aheadMs = 0
  await (await world.peer('ann', { now: () => world.now + aheadMs })).announce('chat')
  world.takePuts('ann')
  aheadMs = -6 * MINUTE
  await world.pass(2 * SECOND)
  assert.equal(world.takePuts('ann').length, 1)
})

for (const [call, expected] of [
  ['announce', ['ann', 'ben']],
  ['withdraw', ['ben']]
] as const)
  test(`a node can ${call} after a restart, although its clock was fast before`, async () => {
    const world = new World()
    const before = await world.peer('ann', { now: () => world.now + 4 * MINUTE })
    await before.announce('chat')
    before.abandon()
    await (await world.peer('ben', { now: () => world.now + 5 * MINUTE })).announce('chat')
    assert.deepEqual(await world.outcome((await world.peer('ann'))[call]('chat')), ['done', 250])
    assert.equal(world.takePuts('ann').at(-1)!.value!.at, world.now - 250 + 4 * MINUTE + 1)
    assert.deepEqual(await world.found(), expected)
  })

test('a withdrawal finds an announcement from before a restart in another region, and makes none without one', async () => {
  const world = new World()
  const there = place(-50, 50, -50)
  for (const key of (await pathOf(ROOT, await keyOf('ann'), there)).slice(0, 3)) world.fill(key)
  const before = await world.peer('ann', { coordinates: () => there })
  await before.announce('chat')
  before.abandon()
  await world.pass(SECOND)
  await (await world.peer('ben')).announce('chat')
  const ann = await world.peer('ann', { coordinates: () => place(1, 1, 1) })
  await ann.announce('chat')
  world.takePuts('ann')
  await ann.withdraw('chat')
  // It reads the root, all its children, those of one child, and one bucket below these.
  assert.equal(world.requests.filter(({ op }) => op === 'get').length, 1 + 8 + 8 + 1)
  assert.deepEqual(depths(world.takePuts('ann')), [1, 3])
  await ann.withdraw('chat')
  assert.deepEqual([world.takePuts('ann'), await world.found()], [[], ['ben']])
  world.before = () => fail('TIMEOUT')
  assert.equal((await world.outcome(ann.withdraw('chat')))[0], 'TIMEOUT')
})

test('a renewal starts at the parent of its bucket, and every half hour at the root', async () => {
  const world = new World()
  for (const key of PATH.slice(0, 3)) world.fill(key)
  await (await world.peer('ann')).announce('chat')
  assert.deepEqual(depths(world.takePuts('ann')), [0, 1, 2, 3])
  for (let minutes = 5; minutes <= 35; minutes += 5) {
    await world.pass(5 * MINUTE)
    assert.deepEqual(depths(world.takePuts('ann')), minutes === 30 ? [0, 1, 2, 3] : [2, 3])
  }
})

test('a peer below a root that was lost is found after its next renewal, and withdraws from both buckets', async () => {
  const world = new World()
  world.fill(ROOT)
  const ann = await world.peer('ann')
  await ann.announce('chat')
  world.buckets.delete(ROOT)
  await world.pass(5 * MINUTE)
  assert.deepEqual(await world.found(), ['ann'])
  world.takePuts('ann')
  await ann.withdraw('chat')
  assert.deepEqual(
    world.requests.map(({ op }) => op),
    ['put', 'put']
  )
})

test('an entry that has expired is not withdrawn', async () => {
  const world = new World()
  world.fill(ROOT)
  const ann = await world.peer('ann')
  await ann.announce('chat')
  world.buckets.delete(ROOT)
  await world.pass(20 * MINUTE)
  world.takePuts('ann')
  await ann.stop()
  assert.deepEqual(depths(world.takePuts('ann')), [0])
})

test('a bucket that fails is skipped if readers go past it, and tried again by the next renewal', async () => {
  const world = new World()
  for (const key of PATH.slice(0, 2)) world.fill(key)
  world.before = ({ op, key }) => op === 'put' && key === ROOT && fail('BUSY')
  assert.deepEqual(await world.outcome((await world.peer('ann')).announce('chat')), ['done', 0])
  await world.pass(5 * MINUTE)
  assert.deepEqual(depths(world.takePuts('ann')), [0, 1, 2, 0, 1, 2])
})

test('an announcement fails if its whole path is full', async () => {
  const world = new World()
  for (const key of PATH) world.fill(key)
  const ann = await world.peer('ann')
  await assert.rejects(ann.announce('chat'), { code: 'REFUSED', message: /no room/ })
  await ann.withdraw('chat')
  assert.equal(world.takePuts('ann').length, 12)
})

test('the renewals end even if a withdrawal cannot search the topic', async () => {
  const world = new World()
  world.fill(ROOT)
  const ann = await world.peer('ann')
  await ann.announce('chat')
  world.before = ({ op }) => op === 'get' && fail('TIMEOUT')
  assert.equal((await world.outcome(ann.withdraw('chat')))[0], 'TIMEOUT')
  world.takePuts('ann')
  await world.pass(6 * MINUTE)
  assert.deepEqual(world.takePuts('ann'), [])
})
