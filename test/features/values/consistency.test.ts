// docs/start/consistency.md in a simulated network: tests that try to break each promise, and tests
// that show each limit.
import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import {
  createTestNetwork,
  type TestNetworkOptions,
  type TestNode
} from '../../../packages/measuring/testing/src/index.ts'

const KEY = 'k'
const STRICT = { placement: 'ring', strict: true } as const

/**
 * A network with one object. `homes` are in the order of the preference list, so the first is the
 * coordinator.
 */
async function networkWith(
  t: TestContext,
  object: { code: string } | { value: number },
  options: TestNetworkOptions
) {
  const network = await createTestNetwork({ nodes: 6, ...options })
  t.after(() => network.close())
  await network.nodes[0]!.put(KEY, object)
  await network.advance('10s')
  const { replicas, context } = await network.nodes[0]!.inspect(KEY)
  const ids = replicas.filter(({ role }) => role === 'home').map(({ node }) => node)
  const homes = ids.map((id) => network.nodes.find((node) => node.id === id)) as [
    TestNode,
    TestNode,
    TestNode
  ]
  const others = network.nodes.filter((node) => !homes.includes(node)) as [
    TestNode,
    TestNode,
    TestNode
  ]
  return { network, homes, others, context }
}

/** `done`, or the code of the error. */
function outcomeOf(asked: Promise<unknown>): Promise<string> {
  return asked.then(
    () => 'done',
    ({ code }) => code
  )
}

/** The values of all versions, as sorted JSON. */
async function versionsAt(node: TestNode): Promise<string[]> {
  const result = await node.get(KEY)
  const siblings = result.found ? (result.siblings ?? [result]) : []
  return siblings.map(({ value }) => JSON.stringify(value)).sort()
}

describe('fresh reads', () => {
  it('with strict, no split lets a get miss an acknowledged write', async (t) => {
    const { network } = await networkWith(t, { value: 0 }, { ...STRICT, nodes: 5 })
    const { nodes } = network
    let [written, acknowledged, answered, refused] = [0, 0, 0, 0]
    for (let side = 1; side < 2 ** (nodes.length - 1); side++) {
      network.heal()
      network.partition(nodes.filter((_, at) => side & (1 << at)))
      for (const writer of nodes) {
        if ((await outcomeOf(writer.set(KEY, ++written))) === 'done') acknowledged = written
        for (const read of await Promise.allSettled(nodes.map(versionsAt))) {
          if (read.status === 'rejected') refused++
          else {
            answered++
            assert.ok(
              Math.max(...read.value.map(Number)) >= acknowledged,
              `${read.value} after ${acknowledged}`
            )
          }
        }
      }
    }
    assert.ok(
      acknowledged > 0 && answered > 100 && refused > 100,
      `${acknowledged} ${answered} ${refused}`
    )
  })

  it('without strict, a side with one home reads and writes, and the other side misses that even with W = N', async (t) => {
    const { network, homes, others } = await networkWith(
      t,
      { value: 0 },
      { placement: 'ring', w: 3 }
    )
    network.partition([homes[0], ...others])
    await homes[0].set(KEY, 1)
    assert.deepEqual(await versionsAt(homes[1]), ['0'])
    network.heal()
    assert.deepEqual(await versionsAt(homes[1]), ['0'], 'just after the split')
    await network.advance('2m')
    assert.deepEqual(await versionsAt(homes[1]), ['1'])
  })

  it('with strict, a write that has failed may show up later', async (t) => {
    const { network, homes } = await networkWith(t, { value: 0 }, { ...STRICT, w: 3 })
    homes[2].crash()
    assert.equal(await outcomeOf(homes[0].set(KEY, 1)), 'WRITE_QUORUM_UNMET')
    homes[2].restart()
    await network.advance('2m')
    assert.deepEqual(await versionsAt(homes[2]), ['1'])
  })

  it('strict needs a ring', () => assert.rejects(createTestNetwork({ strict: true }), RangeError))
})

describe('one winner, with strict', () => {
  it('without faults, one of many puts with the same condition succeeds', async (t) => {
    const { network, context } = await networkWith(t, { value: 0 }, STRICT)
    const puts = network.nodes.map((node) =>
      outcomeOf(node.put(KEY, { value: node.id, ifMatch: context }))
    )
    assert.deepEqual((await Promise.all(puts)).sort(), [
      ...Array(5).fill('PRECONDITION_FAILED'),
      'done'
    ])
  })

  for (const [what, values, left] of [
    ['and a get shows both', [1, 2], ['1', '2']],
    ['also if their values are equal', [1, 1], ['1', '1']]
  ] as const)
    it(`with one link cut, two puts with the same condition succeed, ${what}`, async (t) => {
      const { network, homes, context } = await networkWith(t, { value: 0 }, STRICT)
      network.cut(homes[0], homes[1])
      await Promise.all(values.map((value, at) => homes[at]!.put(KEY, { value, ifMatch: context })))
      network.heal()
      await network.advance('1m')
      assert.deepEqual(await versionsAt(homes[2]), left)
    })

  it('with one link cut, two puts that ask for a free key succeed', async (t) => {
    const { network, homes } = await networkWith(t, { value: 0 }, STRICT)
    await homes[0].delete(KEY)
    await network.advance('1s')
    network.cut(homes[0], homes[1])
    await Promise.all([1, 2].map((value, at) => homes[at]!.put(KEY, { value, ifAbsent: true })))
    assert.deepEqual(await versionsAt(homes[2]), ['1', '2'])
  })

  it('a pause of the coordinator confirms one seat to two users', async (t) => {
    const code = `export default {
      user: null,
      onUpdate({ user }) {
        if (this.user !== null) return null
        this.user = user
      }
    }`
    const { network, homes } = await networkWith(t, { code }, STRICT)
    const first = homes[0].put(KEY, { value: { user: 'ann' }, update: true })
    await network.advance(1)
    homes[0].pause(2_000)
    await Promise.all([first, homes[1].put(KEY, { value: { user: 'ben' }, update: true })])
    assert.deepEqual(await versionsAt(homes[2]), ['{"user":"ann"}', '{"user":"ben"}'])
  })
})

describe('durability', () => {
  for (const [lost, left] of [
    [1, '1'],
    [2, '0']
  ] as const)
    it(`after the loss of ${lost} of the W = 2 disks that have a write, the value is ${left}`, async (t) => {
      const { network, homes } = await networkWith(t, { value: 0 }, { nodes: 3, r: 1 })
      network.partition([homes[2]])
      await homes[0].set(KEY, 1)
      for (const home of homes.slice(0, lost)) home.crash({ forGood: true })
      network.heal()
      await network.advance('2m')
      assert.deepEqual(await versionsAt(homes[2]), [left])
    })
})

describe('timers', () => {
  it('a tick takes effect on both sides of a split', async (t) => {
    const code = `export default {
      ranAt: '',
      onPut() { comet.setTimer('once', { after: '1m' }) },
      onTimer() { this.ranAt = comet.getNodeID() }
    }`
    const { network, homes, others } = await networkWith(t, { code }, {})
    network.partition([homes[0], ...others])
    await network.advance('3m')
    network.heal()
    await network.advance('2m')
    assert.equal((await versionsAt(homes[2])).length, 2)
  })
})
