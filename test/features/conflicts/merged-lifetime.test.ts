// The lifetime of an object after a partition, if the two sides of the partition have asked for
// different lifetimes.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { classCode } from '../../support/class-code.ts'
import { LATEST, send, twoSides } from '../../support/two-sides.ts'

const cart = (merge: string) => `export default {
  items: [],
  onUpdate({ items, replication }) {
    if (items) this.items = items
    if (replication) this.replication = replication
  },
  onGet() { return this.items },
  ${merge}
}`

/** An onMerge that keeps the items of all siblings, and then runs `more`. */
const union = (more: string) =>
  `onMerge(all) { this.items = [...new Set(all.flatMap(({ state }) => state.items))].sort(); ${more} }`

/** An update that sets the cart's lifetime, and its items if they are given. */
const lasting = (lifetime: unknown, items?: string[]) => ({
  replication: { lifetime },
  ...(items && { items })
})

type Sides = Awaited<ReturnType<typeof twoSides>>

const expiryOf = async ({ right }: Sides) =>
  (await right.inspect('k')).versions.map(({ expiresAt }) => expiresAt)

/**
 * The left side empties the cart, which then lasts five minutes. Later the right side fills it, and
 * leaves the lifetime as it was.
 */
async function emptiedAndFilled(merge: string) {
  const k = await twoSides(cart(merge))
  await send(k.left, lasting('30d', ['tea']))
  await k.split()
  await send(k.left, lasting('5m', []))
  await k.network.advance('5s')
  await send(k.right, { items: ['cake'] })
  return k
}

/** When a side has last written, and when it would end alone. */
async function timesOf(node: Sides['left']) {
  const { writtenAt, expiresAt } = (await node.inspect('k')).versions[0]!
  return { writtenAt, expiresAt }
}

describe('if both sides have changed the state', () => {
  const choosing = (lifetime: string) => union(`this.replication = { lifetime: ${lifetime} }`)

  for (const [how, merge, side] of [
    ['leaves the lifetime alone', union(''), 'right'],
    ['builds a state without a lifetime', `onMerge() { return { items: ['x'] } }`, 'right'],
    ['chooses an invalid duration', choosing(`'soon'`), 'right'],
    ['chooses the shorter duration', choosing(`'5m'`), 'left']
  ] as const)
    test(`an onMerge that ${how} gives the ${side === 'left' ? 'earlier' : 'later'} end`, async () => {
      await using k = await emptiedAndFilled(merge)
      const { expiresAt } = await timesOf(k[side])
      await k.heal()
      assert.deepEqual(await expiryOf(k), [expiresAt!])
    })

  test('a duration that no side has counts from the latest write', async () => {
    await using k = await emptiedAndFilled(choosing(`'1h'`))
    const { writtenAt } = await timesOf(k.right)
    await k.heal()
    assert.deepEqual(await expiryOf(k), [writtenAt + 3_600_000])
  })

  test('an onMerge that chooses null makes the object last', async () => {
    await using k = await emptiedAndFilled(choosing('null'))
    await k.heal()
    assert.deepEqual(await expiryOf(k), [undefined])
  })

  for (const [longer, shorter] of [
    ['left', 'right'],
    ['right', 'left']
  ] as const)
    for (const lifetime of ['30d', undefined])
      test(`onMerge begins with the longer lifetime: ${lifetime ?? 'none'}, on the ${longer} side`, async () => {
        await using k = await twoSides(cart('onMerge() { this.items = [this.replication] }'))
        await k.split()
        await send(k[longer], { replication: { r: 1, ...(lifetime && { lifetime }) } })
        await k.network.advance('5s')
        await send(k[shorter], { replication: { r: 1, lifetime: '5m' } })
        const { expiresAt } = await timesOf(k[longer])
        await k.heal()
        assert.deepEqual(await k.answers(), [[{ r: 1, ...(lifetime && { lifetime }) }]])
        assert.deepEqual(await expiryOf(k), [expiresAt])
      })

  for (const [how, merge, answers] of [
    ['onMerge leaves it alone', union(''), [['cake']]],
    ['onMerge chooses it', choosing(`'5m'`), []],
    ['onMerge fails', `onMerge() { throw new Error('a bug') }`, [[], ['cake']]],
    ['there is no onMerge', '', [[], ['cake']]]
  ] as const)
    test(`a lifetime that ran out during the partition ${answers.length > 0 ? 'ends nothing' : 'ends the object'} if ${how}`, async () => {
      await using k = await emptiedAndFilled(merge)
      await k.network.advance('6m')
      await k.heal()
      assert.deepEqual(await k.answers(), answers)
    })
})

describe('a shorter lifetime holds', () => {
  const TIMED = cart(`onTimer() {},
    onGet({ payload }) { if (payload) comet.setTimer('later', payload); return this.items }`)
  const setTimer = (node: Sides['left']) => node.get('k', { payload: { after: '1h' } })

  for (const [writing, other] of [
    ['left', 'right'],
    ['right', 'left']
  ] as const)
    test(`if only the ${writing} side has changed the state`, async () => {
      await using k = await twoSides(TIMED)
      await k.split()
      await send(k[writing], lasting('5m', ['tea']))
      await setTimer(k[other])
      const { expiresAt } = await timesOf(k[writing])
      await k.heal()
      assert.deepEqual([await k.answers(), await expiryOf(k)], [[['tea']], [expiresAt!]])
    })
})

describe('the ttl of a put', () => {
  const code = `export default {
    items: [],
    onUpdate({ add }) { this.items.push(add) },
    onGet() { return this.items },
    ${LATEST}
  }`

  test('holds for the merged object, although the state asks for nothing', async () => {
    await using k = await twoSides(undefined)
    await k.left.put('k', { code, ttl: '5m' })
    await k.split()
    await send(k.left, { add: 'tea' })
    await k.network.advance('5s')
    await send(k.right, { add: 'cake' })
    await k.heal()
    assert.deepEqual(await k.answers(), [['cake']])
    await k.network.advance('5m')
    assert.deepEqual(await k.answers(), [])
  })

  test('does not end an object that was created without one at the same time', async () => {
    await using k = await twoSides(undefined)
    await k.split()
    await k.left.put('k', { code, ttl: '5m' })
    await k.right.put('k', { code, value: { items: ['cake'] } })
    await k.heal()
    await k.network.advance('6m')
    assert.deepEqual(await k.answers(), [['cake']])
  })
})

describe('an absolute lifetime', () => {
  test('that onMerge sets wins, even if it is the shortest', async () => {
    await using k = await emptiedAndFilled(
      union('this.replication = { lifetime: { at: new Date(all[0].writtenAt + 120_000) } }')
    )
    await k.heal()
    const [end] = await expiryOf(k)
    await send(k.left, { items: ['milk'] })
    assert.deepEqual([await k.answers(), await expiryOf(k)], [[['milk']], [end]])
    await k.network.advance('70s')
    assert.deepEqual(await k.answers(), [])
  })

  test('that onMerge sets also holds for a third side, which has only set a timer', async () => {
    const merge = union('this.replication = { lifetime: { at: all[0].writtenAt + 300_000 } }')
    const timed = `${merge}, onTimer() {}, onGet({ payload }) { if (payload) comet.setTimer('t', payload); return this.items }`
    await using k = await twoSides(cart(timed), { nodes: 3, n: 3 })
    const third = k.network.nodes[2]!
    await k.split()
    k.network.partition([third])
    await k.network.advance('20s')
    await send(k.left, { items: ['tea'] })
    await send(k.right, { items: ['cake'] })
    await third.get('k', { payload: { after: '1h' } })
    k.network.heal()
    k.network.partition([third])
    await k.network.advance('1m')
    await k.heal()
    assert.deepEqual(await k.answers(), [['cake', 'tea']])
    await k.network.advance('5m')
    assert.deepEqual(await k.answers(), [])
  })

  test("in an outranked rival's state does not end the object, even after its next write", async () => {
    await using k = await twoSides(undefined, { open: true, nodes: 6, n: 3 })
    const code = cart(LATEST)
    const keys = Array.from({ length: 6 }, (_, at) => `key-${at}`)
    for (const key of keys) await k.right.put(key, { code })
    const stranger = k.network.nodes[5]!
    await k.network.advance('3s')
    k.network.partition([stranger])
    await k.network.advance('20s')
    const taken = []
    for (const key of keys) {
      if (k.network.replicas(key).some(({ node }) => node === stranger.id)) continue
      await stranger.put(key, { code, value: lasting({ at: k.network.time + 180_000 }, ['other']) })
      taken.push(key)
    }
    assert.ok(taken.length > 0)
    await k.heal()
    for (const key of taken) await k.right.put(key, { value: { items: ['later'] }, update: true })
    await k.network.advance('5m')
    for (const key of taken) assert.deepEqual((await k.right.get(key)).value, ['later'])
  })

  test('that is no time fails the merge', async () => {
    await using k = await emptiedAndFilled(union(`this.replication = { lifetime: { at: 'soon' } }`))
    await k.heal()
    assert.equal((await k.answers()).length, 2)
    assert.match(
      JSON.stringify(k.network.logs('k')),
      /DURATION_INVALID.*lifetime\.at must be a Date/
    )
  })

  test('can be set and cleared by any handler, within the limit of the node', async () => {
    await using k = await twoSides(cart(''))
    const at = k.network.time + 60_000
    await send(k.right, lasting({ at }))
    assert.deepEqual(await expiryOf(k), [at])
    await send(k.right, lasting(null))
    assert.deepEqual(await expiryOf(k), [undefined])
    for (const wrong of [{ at: -1 }, {}, { at: Number.MAX_SAFE_INTEGER }])
      await assert.rejects(send(k.right, lasting(wrong)), { code: 'DURATION_INVALID' })
    const before = k.network.time
    await send(k.right, lasting({ at: 1 }))
    assert.deepEqual(await k.answers(), [])
    assert.ok((await expiryOf(k))[0]! >= before, 'the grace time begins now')
  })
})

describe('if a request is the first to find that the merged object has ended', () => {
  const ENDED = 'this.replication = { lifetime: { at: 1 } }'

  test('a get finds nothing', async () => {
    await using k = await emptiedAndFilled(union(ENDED))
    await k.meet()
    const met = k.network.time
    assert.deepEqual(await k.answers(), [])
    await k.network.advance('10s')
    const [end, ...others] = await expiryOf(k)
    assert.ok(
      others.length === 0 && end! >= met,
      'the merge is stored, and its grace time begins now'
    )
  })

  for (const [lifetime, ms] of [
    ['5m', 300_000],
    ['30d', 2_592_000_000]
  ] as const)
    test(`a put creates a new object, with a lifetime of its own (${lifetime})`, async () => {
      await using k = await emptiedAndFilled(union(ENDED))
      await k.meet()
      const before = k.network.time
      await k.right.put('k', { code: cart(''), value: lasting(lifetime, ['new']) })
      assert.deepEqual(await k.answers(), [['new']])
      assert.ok((await expiryOf(k))[0]! >= before + ms)
    })

  test('a call creates a new instance', async () => {
    await using k = await twoSides(undefined, { nodes: 3, n: 3 })
    const code = await classCode(`export default class Cart {
      items = []
      add(item) { return this.items.push(item) }
      ${union(ENDED)}
    }`)
    await k.left.classes.deploy('cart', { code })
    const add = (node: Sides['left']) =>
      node.object<{ add(item: string): number }>('cart', 'k').add(node.id)
    await add(k.left)
    await k.split()
    await Promise.all([add(k.left), add(k.right)])
    await k.meet('cart/k')
    assert.equal(await add(k.right), 1)
  })
})
