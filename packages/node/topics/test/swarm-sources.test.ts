// The LAN and Mainline as further sources of a swarm's peers. `npm run nat -- lan` has real
// multicast.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SwarmWorld } from './swarm-world.ts'
import { fail, MINUTE, SECOND } from './world.ts'

/** A LAN on which these nodes are seen. A test adds to `ids`, and then calls `onPeer`. */
function lanOf(world: SwarmWorld, ...ids: string[]) {
  const since = world.now
  const peers = () => ids.map((id) => ({ id, multiaddrs: [], ageMs: world.now - since }))
  return { ids, peers, onPeer() {} }
}

test('a network that hangs delays no peer of the LAN, even one that appears later', async () => {
  const world = new SwarmWorld()
  world.before = () => world.sleep(10 * MINUTE)
  const lan = lanOf(world, 'ben')
  for (const id of ['ben', 'eve']) await world.join(id, { dial: false })
  const ann = await world.join('ann', {}, { lan })
  await world.pass(100)
  assert.deepEqual([...ann.peers.keys()], ['ben'])
  await world.pass(5 * SECOND)
  lan.ids.push('eve')
  lan.onPeer()
  await world.pass(100)
  assert.deepEqual([...ann.peers.keys()], ['ben', 'eve'])
})

for (const hasNetwork of [false, true])
  test(`a network that fails keeps no swarm of the LAN from being ready (warnings: ${hasNetwork})`, async () => {
    const world = new SwarmWorld()
    const ben = await world.join('ben', { dial: false })
    await world.outcome(ben.ready())
    world.before = () => fail('REFUSED')
    const ann = await world.join(
      'ann',
      {},
      { lan: lanOf(world, 'ben'), hasNetwork: () => hasNetwork }
    )
    assert.equal((await world.outcome(ann.ready()))[0], 'done')
    assert.deepEqual([[...ann.peers.keys()], world.warnings.length > 0], [['ben'], hasNetwork])
  })

test('a search does not drop the peers of the LAN, nor the LAN those of a search', async () => {
  const world = new SwarmWorld()
  await world.join('far', { dial: false })
  const ann = await world.join('ann', { accept: false }, { lan: lanOf(world, 'ben') })
  await world.pass(MINUTE)
  await world.join('ben', { dial: false }, { topics: { announce: async () => {} } as never })
  await world.pass(MINUTE)
  assert.deepEqual([...ann.peers.keys()], ['far', 'ben'])
})

test('a node of the LAN that has not joined is asked ever more rarely, and never with dial: false', async () => {
  const world = new SwarmWorld()
  await world.node('bystander')
  await world.join('ann', {}, { lan: lanOf(world, 'bystander') })
  await world.join('ben', { dial: false }, { lan: lanOf(world, 'bystander') })
  await world.pass(10 * MINUTE)
  const dials = world.dials.filter(({ to }) => to === 'bystander')
  assert.ok(dials.length > 10 && dials.length < 45, `${dials.length} dials`)
  assert.ok(dials.every(({ from }) => from === 'ann'))
})

/** A Mainline that has searched, and opens a path to each id that a test adds. */
function mainlineOf(world: SwarmWorld, self: string, state: unknown = 'searched') {
  const ids: string[] = []
  let onChange = () => {}
  const meeting = {
    state,
    peers: () => ids.map((id) => ({ id, multiaddrs: [], ageMs: 0 })),
    reaches: (id: string) => ids.includes(id),
    open: async (id: string) => (ids.includes(id) ? world.open(self, id) : fail('NO_PATH')),
    close: async () => {}
  }
  const meet = async (options: { onChange: () => void }) => {
    onChange = options.onChange
    setImmediate(onChange)
    return meeting as never
  }
  return { meet, add: (id: string) => ids.push(id) && onChange() }
}

test('a path from Mainline overtakes a dial through the network that hangs', async () => {
  const world = new SwarmWorld()
  world.isDirect = false
  world.dialMs = () => 10 * MINUTE
  await world.join('ben', { dial: false })
  const { meet, add } = mainlineOf(world, 'ann')
  const ann = await world.join('ann', { accept: false }, { meet })
  await world.pass(3 * SECOND)
  assert.deepEqual([world.dials.length, ann.peers.size], [1, 0])
  world.routeMs = () => {
    world.isDirect = true
    return 10
  }
  add('ben')
  await world.pass(100)
  assert.equal(ann.peers.size, 1)
})

test('ready follows the first source that succeeds, and rejects only when all have failed', async () => {
  const [works, hangs, fails] = [() => {}, () => new Promise(() => {}), () => fail('REFUSED')]
  for (const [network, state, outcome] of [
    [hangs, 'searched', 'done'],
    [fails, 'searched', 'done'],
    [works, 'searching', 'done'],
    [works, new RangeError(), 'done'],
    [fails, 'searching', 'hangs'],
    [fails, new RangeError(), 'REFUSED'],
    [undefined, 'searching', 'hangs'],
    [undefined, new RangeError(), 'RangeError']
  ] as const) {
    const world = new SwarmWorld()
    world.before = network ?? works
    const { meet } = mainlineOf(world, 'ann', state)
    const ann = await world.join('ann', {}, { meet, hasNetwork: () => network !== undefined })
    assert.equal((await world.outcome(ann.ready()))[0], outcome, `${network} and ${state}`)
  }
})

test('a leave does not wait for a network that has never answered', async () => {
  const world = new SwarmWorld()
  world.before = () => world.sleep(MINUTE)
  const ann = await world.join('ann', {}, { meet: mainlineOf(world, 'ann').meet })
  await world.pass(SECOND)
  assert.deepEqual(await world.outcome(ann.leave()), ['done', 0])
})

test('a path from Mainline is preferred to a relay, and a socket that cannot be opened is a warning', async () => {
  const world = new SwarmWorld()
  world.isDirect = false
  await world.join('ben', { dial: false })
  const { meet, add } = mainlineOf(world, 'ann')
  world.before = () => world.sleep(SECOND)
  const ann = await world.join('ann', { accept: false }, { meet })
  await world.pass(10)
  add('ben')
  await world.pass(100)
  assert.deepEqual([ann.peers.size, world.dials], [1, []])
  const eve = await world.join(
    'eve',
    {},
    { meet: async () => fail('NO_UDP'), hasNetwork: () => false }
  )
  assert.deepEqual(
    [(await world.outcome(eve.ready()))[0], world.warnings],
    ['NO_UDP', ['failed with NO_UDP']]
  )
})
