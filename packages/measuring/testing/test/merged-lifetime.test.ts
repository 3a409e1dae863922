// The lifetime that an object's state asks for, when that state is merged.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { classCode } from '../../../../test/support/class-code.ts'
import { LATEST, send, twoSides } from './two-sides.ts'

const cart = (merge: string) => `export default {
  items: [],
  onUpdate({ items, replication }) {
    if (items) this.items = items
    if (replication) this.replication = replication
  },
  onGet() { return this.items },
  ${merge}
}`

const union = (more: string) =>
  `onMerge(all) { this.items = [...new Set(all.flatMap(({ state }) => state.items))].sort(); ${more} }`

const lasting = (lifetime: unknown, items?: string[]) => ({
  replication: { lifetime },
  ...(items && { items })
})

type Sides = Awaited<ReturnType<typeof twoSides>>

const expiryOf = async ({ right }: Sides) =>
  (await right.inspect('k')).versions.map(({ expiresAt }) => expiresAt)

/** The left side empties the cart, which then lasts five minutes. Later the right side fills it, and leaves the lifetime as it was. */
async function emptiedAndFilled(merge: string, first: object = lasting('30d', ['tea'])) {
  const k = await twoSides(cart(merge))
  await send(k.left, first)
  await k.split()
  await send(k.left, lasting('5m', []))
  await k.network.advance('5s')
  await send(k.right, { items: ['cake'] })
  return k
}

for (const [when, apart] of [
  ['before', '1s'],
  ['after', '6m']
] as const)
  describe(`if the sides meet ${when} the shorter lifetime has ended`, () => {
    for (const [how, merge, first, answers] of [
      ['the latest write has the longer one', LATEST, undefined, [['cake']]],
      ['the latest write has none', LATEST, { items: ['tea'] }, []],
      [
        'onMerge chooses the longer one',
        union(`this.replication = { lifetime: '30d' }`),
        undefined,
        [['cake']]
      ],
      [
        'onMerge chooses it in other units',
        union('this.replication = { lifetime: 30 * 864e5 }'),
        undefined,
        [['cake']]
      ],
      [
        'onMerge chooses a new, longer one',
        union(`this.replication = { lifetime: '1h' }`),
        undefined,
        [['cake']]
      ],
      [
        'onMerge looks for the longer one',
        union(
          `this.replication = all.find(({ state }) => state.replication.lifetime !== '5m').state.replication`
        ),
        undefined,
        [['cake']]
      ],
      ['onMerge clears it', union('this.replication = { lifetime: null }'), undefined, [['cake']]],
      ['onMerge chooses the shorter one', union(`this.replication = { lifetime: '5m' }`), undefined, []],
      ['onMerge builds a state without one', `onMerge() { return { items: ['x'] } }`, { items: ['tea'] }, []],
      ['there is no onMerge', '', undefined, []]
    ] as const) {
      test(`the object ${answers.length > 0 ? 'lasts' : 'ends'} if ${how}`, async () => {
        await using k = await emptiedAndFilled(merge, first)
        await k.network.advance(apart)
        await k.heal()
        await k.network.advance('6m')
        assert.deepEqual(await k.answers(), answers)
        if (merge !== '') assert.equal((await expiryOf(k)).length, 1, 'the merge is stored')
      })
    }
  })

describe('a session that one side has revoked, and the other has used', () => {
  const REVOKED = 'all.some(({ state }) => state.isRevoked)'
  const SEEN = 'Math.max(...all.map(({ state }) => state.seen))'

  for (const [how, merge, revoke = 'this.isRevoked = true'] of [
    ['changes `this`', `this.isRevoked = ${REVOKED}`],
    ['changes `this`, and only the lifetime was changed', `this.seen = ${SEEN}`, ''],
    ['starts from the first state', `return { ...all[0].state, seen: ${SEEN} }`, ''],
    [
      'starts from the latest state',
      `return { ...all.toSorted((a, b) => b.writtenAt - a.writtenAt)[0].state, isRevoked: ${REVOKED} }`
    ],
    ['fails', `throw new Error('a bug')`]
  ])
    for (const apart of ['1s', '6m'])
      test(`ends if onMerge ${how}, after ${apart} apart`, async () => {
        const code = `export default {
          seen: 0,
          isRevoked: false,
          replication: { lifetime: '30d' },
          onUpdate({ revoke }) {
            if (!revoke) return void this.seen++
            ${revoke}
            this.replication = { lifetime: '5m' }
          },
          onMerge(all) { ${merge} }
        }`
        for (const [revoking, using] of [
          ['left', 'right'],
          ['right', 'left']
        ] as const) {
          await using k = await twoSides(code)
          await k.split()
          await send(k[revoking], { revoke: true })
          await k.network.advance('5s')
          await send(k[using], {})
          await k.network.advance(apart)
          await k.heal()
          await k.network.advance('5m')
          const stored = k.network.replicas('k').flatMap(({ versions }) => versions)
          assert.ok(stored.every(({ expiresAt = Infinity }) => expiresAt < k.network.time))
          assert.deepEqual(await k.answers(), [])
        }
      })
})

test('a get that is the first to see onMerge fail finds nothing after the shorter lifetime', async () => {
  await using k = await emptiedAndFilled(`onMerge() { throw new Error('a bug') }`)
  await k.network.advance('6m')
  await k.meet()
  assert.deepEqual(await k.answers(), [])
})

test('a longer lifetime that one side has chosen holds even if onMerge keeps the shorter one', async () => {
  await using k = await twoSides(cart(LATEST))
  await send(k.left, lasting('5m'))
  await k.split()
  await send(k.left, lasting('30d'))
  await k.network.advance('5s')
  await send(k.right, { items: ['cake'] })
  await k.heal()
  await k.network.advance('6m')
  assert.deepEqual(await k.answers(), [['cake']])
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
    assert.match(JSON.stringify(k.network.logs('k')), /DURATION_INVALID.*lifetime\.at must be a Date/)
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
    assert.ok(others.length === 0 && end! >= met, 'the merge is stored, and its grace time begins now')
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
    const add = (node: Sides['left']) => node.object<{ add(item: string): number }>('cart', 'k').add(node.id)
    await add(k.left)
    await k.split()
    await Promise.all([add(k.left), add(k.right)])
    await k.meet('cart/k')
    assert.equal(await add(k.right), 1)
  })
})
