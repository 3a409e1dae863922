// The LAN as a second source of a swarm's peers. `npm run nat -- lan` has real multicast.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SwarmWorld } from './swarm-world.ts'
import { fail, MINUTE, SECOND } from './world.ts'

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
    const ann = await world.join('ann', {}, { lan: lanOf(world, 'ben'), hasNetwork: () => hasNetwork })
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
