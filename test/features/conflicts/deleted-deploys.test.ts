// Tests a write on one side of a partition, while the other side deploys and then deletes the
// object, or creates it again.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { createOperatorKey } from 'halley'
import { createTestNetwork, type TestNode } from '../../../packages/measuring/testing/src/index.ts'

const [ann, ben] = [createOperatorKey(), createOperatorKey()]
const asAnn = { owned: true, ownerKey: ann.privateKey }
const asBen = { owned: true, ownerKey: ben.privateKey }

const MERGE = `onMerge(all) { this.marks = [...new Set(all.flatMap(({ state }) => state.marks))].sort() }`
const UPGRADE = `onUpgrade({ marks }) { this.marks = marks.map((mark) => mark + '+') }`
const FAULTY = `onUpgrade({ marks }) { if (marks.length > 0) return null }`

/** A get answers with the release and the marks, such as `v2 b+`. UPGRADE has added the "+". */
const code = (release: number, ...more: string[]) => `export default {
  marks: [],
  onGet() { return ['v${release}', ...this.marks].join(' ') },
  onUpdate({ mark, endAfter, end }) {
    if (mark) this.marks.push(mark)
    if (endAfter) comet.setTimer('end', { after: endAfter })
    if (end) comet.deleteSelf()
  },
  onTimer() { comet.deleteSelf() },
  ${more.join(',\n')}
}`

/**
 * `left` has created the object, and is cut off. The other two homes have since accepted the mark
 * `b`.
 */
async function split(open: boolean, options: object) {
  const network = await createTestNetwork({ open, nodes: 3, r: 1, w: 1, story: false })
  const [left, right, third] = network.nodes as [TestNode, TestNode, TestNode]
  const { code: pin } = await left.put('k', { code: code(1), ...options })
  await network.advance('1s')
  network.partition([left])
  await network.advance('20s')
  await right.put('k', { value: { mark: 'b' }, update: true })
  return {
    network,
    left,
    right,
    third,
    pin: pin!,
    deploy: (source: string) => left.deploy('k', { code: source, ...options }),
    remove: () => left.delete('k', options),
    async heal() {
      network.heal()
      await network.advance('3m')
    },
    /** Heals the partition, and returns before a home has upgraded the write in the background. */
    async meet() {
      network.heal()
      const hasMet = () => network.replicas('k').every(({ versions }) => versions.length > 1)
      for (let tries = 0; tries < 1_000 && !hasMet(); tries++) {
        await network.advance(50)
        for (const node of network.nodes) await node.inspect('k')
      }
      assert.ok(
        hasMet() &&
          network
            .replicas('k')
            .every(({ versions }) => versions.some(({ codeHash }) => codeHash === pin))
      )
    },
    /** The last answer is the get's `value`. */
    async answers(demands = {}) {
      const result = await right.get('k', demands)
      return result.found ? (result.siblings ?? [result]).map(({ value }) => value) : []
    },
    async failures() {
      return (await right.inspect('k')).versions.flatMap(
        ({ upgradeFailure }) => upgradeFailure?.code ?? []
      )
    },
    [Symbol.asyncDispose]: () => network.close()
  }
}

const DELETIONS: Record<string, (node: TestNode, options: object) => Promise<unknown>> = {
  'a delete': (node, options) => node.delete('k', options),
  'an update': (node) => node.put('k', { value: { end: true }, update: true }),
  'a tick': (node) => node.put('k', { value: { endAfter: '5s' }, update: true }),
  'a delete and the retry of another': async (node, options) => {
    await node.delete('k', options)
    await node.delete('k', { idempotencyKey: 'again', elapsedMs: 100 })
  }
}

for (const [title, open, options] of [
  ['with an owner, on an open network', true, asAnn],
  ['without an owner, on an open network', true, {}],
  ['without an owner, in a private cluster', false, {}]
] as const)
  describe(`a write during a deploy and a deletion, ${title},`, () => {
    for (const [name, remove] of Object.entries(DELETIONS))
      test(`survives ${name}, with the new code and its own deadline`, async () => {
        await using k = await split(open, options)
        await k.right.put('k', { value: { endAfter: '10m' }, update: true })
        await k.deploy(code(2, UPGRADE))
        await remove(k.left, options)
        await k.network.advance('1m')
        const { versions } = await k.left.inspect('k')
        assert.deepEqual(
          versions.map(({ kind, codeHash }) => [kind, codeHash]),
          [['tombstone', undefined]]
        )
        await k.heal()
        assert.deepEqual(await k.answers(), ['v2 b+'])
        await k.deploy(code(1))
        await k.network.advance('1m')
        assert.deepEqual(await k.answers(), ['v1 b+'])
        await k.network.advance('6m')
        assert.deepEqual(await k.answers(), [])
      })

    test('passes the later of two deploys on to a third side', async () => {
      await using k = await split(open, options)
      k.network.partition([k.third])
      await k.network.advance('20s')
      await k.third.put('k', { value: { mark: 'c' }, update: true })
      await k.deploy(code(2, MERGE))
      await k.remove()
      k.network.heal()
      k.network.partition([k.third])
      await k.network.advance('3m')
      await k.deploy(code(3, MERGE))
      await k.heal()
      assert.deepEqual(await k.answers(), ['v3 b c'])
    })

    /** The object is deleted, and the surviving write cannot be upgraded. */
    async function stranded() {
      const k = await split(open, options)
      await k.deploy(code(2, FAULTY))
      await k.remove()
      await k.heal()
      return k
    }

    test('is kept if its upgrade fails, until a deploy recovers it', async () => {
      await using k = await stranded()
      await assert.rejects(k.answers(), { code: 'CONFLICT' })
      assert.deepEqual(await k.failures(), ['REFUSED'])
      if (open)
        await assert.rejects(k.right.deploy('k', { code: code(3), update: true }), {
          code: 'NOT_FOUND'
        })
      await k.deploy(code(3))
      await k.network.advance('1s')
      assert.deepEqual([await k.answers(), await k.failures()], [['v3 b'], []])
    })

    test('can be deleted if its upgrade fails', async () => {
      await using k = await stranded()
      await k.right.delete('k')
      assert.deepEqual(
        (await k.right.inspect('k')).versions.map(({ kind }) => kind),
        ['tombstone']
      )
    })
  })

describe('before the surviving write is upgraded', () => {
  test("a stranger's deploy does not find the key free", async () => {
    await using k = await split(true, asAnn)
    await k.deploy(code(2))
    await k.remove()
    await k.meet()
    await assert.rejects(k.right.deploy('k', { code: code(3) }), { code: 'NOT_OWNER' })
    assert.deepEqual(await k.answers(), ['v2 b'])
  })

  test('an update does not bring the old code back', async () => {
    await using k = await split(false, {})
    await k.deploy(code(2))
    await k.remove()
    await k.meet()
    await k.right.put('k', { value: { mark: 'c' }, update: true })
    assert.deepEqual(await k.answers(), ['v2 b c'])
  })
})

test("a tombstone's code upgrades within the limits of deployed code", async () => {
  await using k = await split(false, {})
  await k.deploy(
    code(2, `onUpgrade({ marks }) { this.marks = marks; this.large = 'x'.repeat(150_000) }`)
  )
  await k.remove()
  await k.heal()
  assert.deepEqual(await k.answers(), ['v2 b'])
})

test('a tombstone with code does not outrank the object that the other side has created since', async () => {
  await using k = await split(true, asAnn)
  await k.right.deploy('k', { code: code(2), ...asAnn })
  await k.right.delete('k', asAnn)
  await k.remove()
  await k.left.put('k', { code: code(3) })
  await k.heal()
  assert.deepEqual(await k.answers(), ['v3'])
})

for (const open of [true, false])
  describe(`a write while the object is created again, ${open ? 'on an open network' : 'in a private cluster'},`, () => {
    /**
     * The left side deploys, and then twice deletes the object and creates it again with `source`.
     * The last one has the mark `a`.
     */
    async function recreated(source: string, creator = asAnn) {
      const k = await split(open, asAnn)
      await k.deploy(code(2))
      for (const mark of ['first', 'a']) {
        await k.left.delete('k', mark === 'first' ? asAnn : creator)
        await k.left.put('k', { code: source, value: { marks: [mark] }, ...creator })
      }
      return k
    }

    test('is upgraded to the code of the new object, and merged with it', async () => {
      await using k = await recreated(code(3, UPGRADE, MERGE))
      await k.heal()
      assert.deepEqual(await k.answers(), ['v3 a b+'])
    })

    test('stays a sibling without onMerge, and follows later deploys', async () => {
      await using k = await recreated(code(3))
      await k.heal()
      assert.deepEqual((await k.answers()).sort(), ['v3 a', 'v3 b'])
      await k.deploy(code(4))
      await k.network.advance('1m')
      assert.deepEqual((await k.answers()).sort(), ['v4 a', 'v4 b'])
    })

    test('survives if the new object was deleted too', async () => {
      await using k = await recreated(code(3))
      await k.remove()
      await k.heal()
      assert.deepEqual(await k.answers(), ['v3 b'])
    })

    test('is kept if its upgrade fails, and no pin reaches it', async () => {
      await using k = await recreated(code(3, FAULTY))
      await k.heal()
      await assert.rejects(k.right.delete('k', { pin: k.pin }), { code: 'PIN_MISMATCH' })
      assert.deepEqual([await k.answers(), await k.failures()], [['v3 a'], ['REFUSED']])
      await k.deploy(code(4, MERGE))
      await k.network.advance('1m')
      assert.deepEqual(await k.answers(), ['v4 a b'])
    })

    test("is not given to a stranger's object", async () => {
      await using k = await recreated(code(3, MERGE), asBen)
      await k.heal()
      assert.deepEqual(await k.answers({ ownedBy: ben.publicKey }), ['v3 a'])
      if (open) assert.equal((await k.right.get('k')).ownedBy, ann.publicKey)
    })

    test('keeps the code of a later deploy', async () => {
      await using k = await recreated(code(3))
      await k.network.advance('1s')
      await k.right.deploy('k', { code: code(4), ...asAnn })
      await k.heal()
      assert.deepEqual((await k.answers()).sort(), ['v3 a', 'v4 b'])
    })

    test('keeps code that was given up', async () => {
      await using k = await split(open, asAnn)
      await k.right.deploy('k', { code: code(1), ...asAnn, handTo: 'nobody' })
      await k.network.advance('1s')
      await k.remove()
      await k.deploy(code(3))
      await k.heal()
      assert.deepEqual((await k.answers()).sort(), ['v1 b', 'v3'])
    })
  })
