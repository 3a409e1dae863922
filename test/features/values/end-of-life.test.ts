// Expired values free their room within the hour: they "shrink" to tombstones. Homes later purge
// old tombstones without anybody noticing. A value must not shrink while a node that is out of
// reach may have renewed it, or because a clock is wrong.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { createOperatorKey } from 'halley'
import {
  createTestNetwork,
  type TestNetwork,
  type TestNetworkOptions,
  type TestNode
} from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'
import { send, twoSides } from '../../support/two-sides.ts'

const KINDS: readonly (readonly [string, TestNetworkOptions])[] = [
  ['private', {}],
  ['ring', { placement: 'ring' }],
  ['open', { open: true }]
]

const CART = `export default {
  items: [],
  onUpdate({ item, lifetime }) {
    if (item) this.items.push(item)
    if (lifetime) this.replication = { lifetime }
    local.seen = true
  },
  onGet() { return this.items },
  onDelete() { return false },
  onMerge(all) { this.items = [...new Set(all.flatMap(({ state }) => state.items))].sort() }
}`

/** What each copy has: its states, with a dagger for a tombstone. */
const held = (network: TestNetwork, key = 'k') =>
  network
    .replicas(key)
    .map(({ versions }) =>
      versions.map(({ state }) => (state === undefined ? '†' : 'whole')).join()
    )

const times = (count: number, what: string): string[] => Array(count).fill(what)

async function started(options: TestNetworkOptions = {}) {
  const network = await createTestNetwork({ nodes: 3, story: false, ...options })
  return Object.assign(network, { node: network.nodes[0] as TestNode })
}

/** An object that lasts ten minutes, and has been changed since its creation. */
async function fillCart(node: TestNode): Promise<void> {
  await node.put('k', { code: CART })
  await send(node, { item: 'tea', lifetime: '10m' })
}

for (const [kind, options] of KINDS)
  test(`expired values and objects shrink at all homes, and longer-lived ones stay: ${kind}`, async () => {
    await using network = await started(options)
    const { node } = network
    await node.put('value', { value: 'secret', ttl: '10m' })
    await node.put('lasting', { value: 'stays', ttl: '2h' })
    await fillCart(node)
    await network.advance('12m')
    assert.deepEqual(
      [held(network, 'value'), held(network)],
      [times(3, 'whole'), times(3, 'whole')]
    )

    await network.advance('20m')
    assert.deepEqual([held(network, 'value'), held(network)], [times(3, '†'), times(3, '†')])
    assert.ok(network.replicas('k').every(({ local }) => local === undefined))
    assert.deepEqual([(await node.get('value')).found, (await node.get('k')).found], [false, false])
    assert.equal((await node.get('lasting')).value, 'stays')
    await node.put('k', { code: CART })
    assert.deepEqual((await node.get('k')).value, [])
  })

test('a node that is full of expired values takes new ones within the hour', async () => {
  await using network = await started({ nodes: 1, n: 1 })
  const node = await network.join({ storageBytes: 1_000_000 })
  await network.node.stop({ leave: true })
  const put = (key: string) => node.put(key, { value: 'x'.repeat(45_000), ttl: '1m' })
  for (let at = 0; at < 22; at++) await put(`page ${at}`)
  await assert.rejects(put('one more'), { code: 'STORAGE_EXCEEDED' })
  await network.advance('25m')
  for (let at = 0; at < 21; at++) await put(`next page ${at}`)
})

test('an expired sibling shrinks beside a live one', async () => {
  await using k = await twoSides(undefined)
  await k.split()
  await k.left.put('k', { value: 'brief', ttl: '5m' })
  await k.right.put('k', { value: 'lasting' })
  await k.heal()
  await k.network.advance('30m')
  assert.deepEqual(
    held(k.network).map((copy) => copy.split(',').sort().join()),
    times(2, 'whole,†')
  )
  assert.deepEqual(await k.answers(), ['lasting'])
})

test('values and unchanged objects shrink while a home is down, which does not bring them back', async () => {
  await using network = await started({ placement: 'ring' })
  const { node } = network
  const away = network.nodes[2] as TestNode
  await node.put('value', { value: 'first' })
  await network.advance('1s')
  away.crash()
  await node.set('value', 'second', { ttl: '1m' })
  await node.put('k', { code: CART, ttl: '1m' })
  await network.advance('25m')
  assert.deepEqual([held(network, 'value'), held(network)], [['†', '†', 'whole'], times(2, '†')])
  away.restart()
  await network.advance('2m')
  assert.deepEqual(held(network, 'value'), times(3, '†'))
  assert.equal((await away.get('value')).found, false)
})

describe('a renewal brings back what the other side of a partition has written', () => {
  for (const [kind, options] of KINDS)
    test(`hours after that has expired: ${kind}`, async () => {
      await using k = await twoSides(CART, options)
      await send(k.left, { item: 'tea', lifetime: '10m' })
      await k.split()
      await send(k.left, { lifetime: '30d' })
      await send(k.right, { item: 'cake' })
      await k.network.advance('2h')
      assert.deepEqual(await k.answers(), [])
      await k.heal()
      await k.network.advance('5m')
      assert.deepEqual(await k.answers(), [['cake', 'tea']])
    })

  test('also if a node has joined that side, and has never met the other', async () => {
    await using k = await twoSides(CART)
    await send(k.left, { item: 'tea', lifetime: '10m' })
    await k.split()
    await send(k.left, { lifetime: '30d' })
    await send(k.right, { item: 'cake' })
    await k.network.join({ bootstrap: k.right })
    await k.network.advance('2h')
    assert.deepEqual(held(k.network), times(3, 'whole'))
  })

  test('also if such a node has replaced all homes of that side', async () => {
    await using k = await twoSides(CART)
    await send(k.left, { item: 'tea', lifetime: '10m' })
    await k.split()
    await send(k.left, { lifetime: '30d' })
    await send(k.right, { item: 'cake' })
    for (const _ of [1, 2]) await k.network.join({ bootstrap: k.right })
    await k.network.advance('3m')
    await k.right.stop({ leave: true })
    await k.network.advance('1h')
    assert.deepEqual(new Set(held(k.network)), new Set(['whole']))
  })

  test('but a younger home proposes once it has been there for the grace time', async () => {
    await using network = await started({ nodes: 1, n: 1 })
    await network.node.put('k', { code: CART })
    await send(network.node, { item: 'tea', lifetime: '8d' })
    await network.advance('1m')
    await network.join()
    await network.advance('3m')
    await network.node.stop({ leave: true })
    await network.advance('193h')
    assert.deepEqual(held(network), ['†'])
  })

  test('but a younger home does not keep the older ones waiting', async () => {
    await using network = await started({ nodes: 2 })
    await fillCart(network.node)
    await network.advance('10s')
    await network.join()
    await network.advance('35m')
    assert.deepEqual(held(network), times(3, '†'))
  })

  for (const open of [false, true])
    test(`but a visiting node is not waited for, with open: ${open}`, async () => {
      await using network = await started({ open })
      await fillCart(network.node)
      const visitor = await network.join({ visitor: true })
      await visitor.put('plain', { value: 1 })
      await visitor.set('plain', 2)
      await send(visitor, { item: 'cake' })
      await network.advance('5s')
      visitor.crash()
      await network.advance('35m')
      assert.deepEqual(held(network), times(3, '†'))
    })

  test('but a node that has left is not waited for', async () => {
    await using network = await started({ nodes: 4 })
    await network.advance('2m')
    await (network.nodes[3] as TestNode).stop({ leave: true })
    await fillCart(network.node)
    await network.advance('35m')
    assert.deepEqual(held(network), times(3, '†'))
  })

  for (const placement of ['xor', 'ring'] as const)
    test(`nor one that was lost before the object was created: ${placement}`, async () => {
      await using network = await started({ nodes: 4, n: 4, placement })
      await network.advance('2m')
      ;(network.nodes[3] as TestNode).crash({ forGood: true })
      await network.advance('5m')
      await fillCart(network.node)
      await send(network.node, { item: 'cake' })
      await network.advance('35m')
      assert.deepEqual(held(network), times(3, '†'))
    })

  test('an owned object waits even if it is unchanged, because it passes its code on', async () => {
    await using network = await started({ nodes: 4 })
    await network.advance('2m')
    ;(network.nodes[3] as TestNode).crash({ forGood: true })
    await network.advance('5m')
    await network.node.put('k', {
      code: CART,
      ttl: '1m',
      owned: true,
      ownerKey: createOperatorKey().privateKey
    })
    await network.advance('35m')
    assert.deepEqual(held(network), times(3, 'whole'))
  })

  test('also if the sides have been in touch for a moment', async () => {
    await using k = await twoSides(CART, { latencyMs: 50 })
    await send(k.left, { item: 'tea', lifetime: '25m' })
    await k.split()
    await send(k.left, { lifetime: '30d' })
    await send(k.right, { item: 'cake' })
    await k.network.advance('3m')
    k.network.heal()
    for (const end = k.network.now + 1_000; k.network.now < end; await k.network.advance(100))
      await k.left.set('other', k.network.now)
    k.network.partition([k.left])
    await k.network.advance('1h')
    assert.ok(!held(k.network).join().includes('†'))
  })

  test('also if an extra copy has taken the renewal, in a ring', async () => {
    await using network = await started({ nodes: 4, r: 1, w: 1, placement: 'ring' })
    await network.node.put('k', { value: 'finds the homes', ttl: '1s' })
    await network.advance('2s')
    const isHome = ({ id }: TestNode) => network.replicas('k').some(({ node }) => node === id)
    const [home, extra] = [
      network.nodes.find(isHome),
      network.nodes.find((one) => !isHome(one))
    ] as [TestNode, TestNode]
    await home.put('k', {
      code: CART.replace('onGet()', 'selectReplicas(all) { return all }, onGet()')
    })
    await send(home, { item: 'tea', lifetime: '20m' })
    await network.advance('11m')
    network.partition([extra])
    await network.advance('30s')
    await send(extra, { lifetime: '30d' })
    await send(home, { item: 'cake' })
    await network.advance('1h')
    network.heal()
    await network.advance('5m')
    assert.deepEqual((await home.get('k')).value, ['cake', 'tea'])
  })

  test('a node counts as back even if it shares no keys with the homes any more', async () => {
    await using network = await started({ nodes: 6 })
    await network.node.put('c', { code: CART, ttl: '10m' })
    await network.advance('5s')
    network.partition([network.nodes[2] as TestNode])
    await network.advance('1m')
    await network.node.put('c', { value: { item: 'tea', lifetime: '10m' }, update: true })
    await network.advance('80m')
    network.heal()
    await network.advance('1h')
    assert.deepEqual(held(network, 'c'), times(3, '†'))
  })

  test('and once a node has been back for a while, the object shrinks', async () => {
    await using network = await started()
    const away = network.nodes[2] as TestNode
    await fillCart(network.node)
    await network.advance('1m')
    away.crash()
    await network.advance('1h')
    away.restart()
    await network.advance('4m')
    assert.deepEqual(held(network), times(3, 'whole'))
    await network.advance('20m')
    assert.deepEqual(held(network), times(3, '†'))
  })
})

describe('a clock that is ahead destroys no live value', () => {
  for (const nodes of [1, 2])
    for (const what of [
      'among its peers',
      'after it is cut off',
      'after it is cut off and restarted'
    ])
      test(`${what}, of which it has ${nodes}`, async () => {
        await using network = await started({ nodes, n: nodes + 1, r: 1, w: 1 })
        await network.node.put('k', { value: 'alive', ttl: '2d' })
        const wrong = await network.join({ clockAheadMs: 3 * 24 * 3_600_000 })
        await network.advance('2m')
        if (what.includes('cut off')) network.partition([wrong])
        await network.advance('5m')
        if (what.includes('restarted')) {
          await wrong.stop()
          wrong.restart()
        }
        await network.advance('1h')
        assert.deepEqual(held(network), times(nodes + 1, 'whole'))
      })

  test('nor a value whose lifetime it has kept while it was cut off', async () => {
    await using network = await started({ nodes: 2, r: 1, w: 1 })
    await network.node.put('k', { value: 'first', ttl: '25h' })
    const wrong = await network.join({ clockAheadMs: 24 * 3_600_000 })
    await network.advance('2m')
    network.partition([wrong])
    await wrong.stop()
    wrong.restart()
    await network.advance('10s')
    await wrong.set('k', 'second', { ttl: 'keep' })
    await network.advance('90m')
    network.heal()
    await network.advance('5m')
    assert.equal((await network.node.get('k')).value, 'second')
  })

  test('quick restarts do not delay a node without peers', async () => {
    await using network = await started({ nodes: 1, n: 1 })
    await network.node.put('k', { value: 'brief', ttl: '4h' })
    for (let start = 0; start < 4; start++) {
      await network.advance('55m')
      network.node.crash()
      network.node.restart()
    }
    await network.advance('50m')
    assert.deepEqual(held(network), ['†'])
  })

  test('a node without peers that is off most of the time purges after the grace time', async () => {
    await using network = await started({ nodes: 1, n: 1 })
    const { node } = network
    const cycle = async (): Promise<void> => {
      await network.advance('30m')
      await node.stop()
      await network.advance('450m')
      node.restart()
    }
    for (let start = 0; start < 25; start++) await cycle()
    await node.put('k', { value: 'brief', ttl: '1m' })
    await cycle()
    assert.deepEqual(held(network), ['†'])
    for (let start = 0; start < 22; start++) await cycle()
    assert.deepEqual(held(network), [])
  })

  test('a node without peers does not count the time for which it was off, except for later writes', async () => {
    await using network = await started({ nodes: 1, n: 1 })
    const { node } = network
    await node.put('k', { value: 'before', ttl: '2h' })
    await node.stop()
    await network.advance('1d')
    node.restart()
    await node.put('later', { value: 'after', ttl: '1m' })
    await network.advance('1h')
    assert.deepEqual([held(network), held(network, 'later')], [['whole'], ['†']])
    await network.advance('90m')
    assert.deepEqual(held(network), ['†'])
  })
})

test('values shrink on time in a test network that skips idle time for its workflows', async () => {
  await using network = await started()
  const code = await classCode('export default async function flow() {}')
  await network.node.classes.deploy('flow', { code })
  await network.node.put('k', { value: 'brief', ttl: '1d' })
  await network.advance('24h')
  // The test network skips long idle times, but not a single minute. So the sweeps run here.
  for (let minute = 0; minute < 20; minute++) await network.advance('1m')
  assert.deepEqual(held(network), times(3, '†'))
})

test('an inspection tells an expired object from a deleted one after it has shrunk', async () => {
  await using network = await started()
  const { node } = network
  await node.put('value', { value: 1, ttl: '10m' })
  await node.put('deleted', { value: 1, ttl: '10m' })
  await node.delete('deleted')
  await fillCart(node)
  const inspected = () =>
    Promise.all(
      ['value', 'k', 'deleted'].map(async (key) =>
        (await node.inspect(key)).versions.map(({ kind, expiresAt }) => [kind, expiresAt])
      )
    )
  const before = await inspected()
  await network.advance('1h')
  assert.deepEqual([held(network, 'value'), held(network)], [times(3, '†'), times(3, '†')])
  assert.deepEqual(await inspected(), before)
  assert.deepEqual(before[2], [['tombstone', undefined]])
})
