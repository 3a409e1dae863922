// Versions that nothing merges: when they conflict, what requests do meanwhile, and what resolves
// them.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { showDot } from '@halley/model'
import { createOperatorKey } from 'halley'
import type { TestNode } from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'
import { twoSides } from '../../support/two-sides.ts'

const CONFLICT = { code: 'CONFLICT' }

/**
 * A counter without an onMerge. An update answers if it has `answers`, and is refused unless the
 * count is below `below`. After an hour, a timer adds 100.
 */
const counter = (more = '') => `export default {
  n: 0,
  onPut() { comet.setTimer('once', { after: '1h' }) },
  onUpdate({ add, answers, below = 999 }) { if (this.n >= below) return null; this.n += add; if (answers) comet.answer(this.n) },
  onTimer() { this.n += 100 },
  onGet() { return this.n },
  ${more}
}`

const add = (node: TestNode, value: number | object, options = {}) =>
  node.put('k', {
    value: typeof value === 'number' ? { add: value } : value,
    update: true,
    ...options
  })

/**
 * Splits two nodes, runs `write` on each, and heals the partition. The left side writes first, with
 * `at` = 1, and the right one after `pause`, with 2. So `crossed(code, add)` leaves the counts 1
 * and 2.
 */
async function crossed(
  code: string | undefined,
  write: (node: TestNode, at: number) => Promise<unknown>,
  pause = '1s',
  options = {}
) {
  const sides = await twoSides(code, options)
  await sides.split()
  await write(sides.left, 1)
  await sides.network.advance(pause)
  await write(sides.right, 2)
  await sides.network.advance(pause)
  await sides.heal()
  return sides
}

/** Checks that a get shows a conflict of these values. Returns the context that covers them. */
async function assertConflict({ right }: { right: TestNode }, values: unknown[]) {
  const result = await right.get('k')
  assert.deepEqual(
    result.siblings?.map(({ value }) => value),
    values
  )
  assert.throws(() => result.value, CONFLICT)
  return result.context
}

describe('equal results', () => {
  test('of different requests conflict, also after a further update', async () => {
    await using sides = await crossed(counter(), (node) => add(node, 1))
    await assertConflict(sides, [1, 1])
    await add(sides.left, 1)
    await assertConflict(sides, [1, 2])
  })

  test('of different requests both reach onMerge', async () => {
    const code = counter('onMerge(all) { this.n = 10 * all.length }')
    await using sides = await crossed(code, (node) => add(node, 1))
    assert.deepEqual(await sides.answers(), [20])
  })

  test('of one request that both sides have run count as one', async () => {
    await using sides = await crossed(counter(), (node) =>
      add(node, 1, { idempotencyKey: 'the-same-request' })
    )
    assert.equal((await sides.right.get('k')).value, 1)
  })

  test('conflict if only the last request was the same', async () => {
    await using sides = await crossed(counter(), async (node) => {
      await add(node, 1)
      await add(node, 1, { idempotencyKey: 'the-same-request' })
    })
    await assertConflict(sides, [2, 2])
  })

  test('of the same creation and the same tick count as one', async () => {
    await using sides = await crossed(undefined, (node) => node.put('k', { code: counter() }))
    await sides.split()
    await sides.network.advance('2h')
    await sides.heal()
    assert.equal((await sides.right.get('k')).value, 100)
  })

  test('of different ticks conflict', async () => {
    const code = `export default { n: 0, onUpdate() { comet.setTimer('own', { after: '5s' }) }, onTimer() { this.n++ } }`
    await using sides = await crossed(code, (node) => add(node, 0), '10s')
    await assertConflict(sides, [{ n: 1 }, { n: 1 }])
  })

  test('still conflict after an export and an import', async () => {
    await using sides = await crossed(counter(), (node) => add(node, 1))
    const { versions } = (await sides.left.exportOne('k')).objects[0]!
    await sides.left.import('k', versions)
    await assertConflict(sides, [1, 1])
  })
})

describe('plain values', () => {
  for (const order of ['left first', 'right first'])
    test(`without a context, the latest is the value (${order})`, async () => {
      await using sides = await twoSides(undefined)
      const [first, second] =
        order === 'left first' ? [sides.left, sides.right] : [sides.right, sides.left]
      await sides.split()
      await first.put('k', { value: 'early' })
      await sides.network.advance('1s')
      await second.set('k', 'late')
      await sides.heal()
      await sides.network.advance('2m')
      assert.equal((await first.get('k')).value, 'late')
      assert.deepEqual(await sides.answers(), ['early', 'late'])
      assert.equal((await first.inspect('k')).stuck, undefined)
    })

  for (const order of ['left first', 'right first'])
    test(`that are equal have the same version in a get and an inspection (${order})`, async () => {
      await using sides = await twoSides(undefined)
      await sides.split()
      const nodes = [sides.left, sides.right]
      for (const node of order === 'left first' ? nodes : nodes.toReversed()) {
        await node.set('k', 'same')
        await sides.network.advance('1s')
      }
      await sides.heal()
      const { versions } = await sides.left.inspect('k')
      assert.deepEqual(
        versions.map(({ dot }) => showDot(dot)),
        [(await sides.left.get('k')).version]
      )
    })

  test('conflict if one has a context, until a put has the context of both', async () => {
    await using sides = await crossed(undefined, async (node, at) =>
      node.put('k', { value: 'same', ...(at === 1 && { context: (await node.get('k')).context }) })
    )
    const context = await assertConflict(sides, ['same', 'same'])
    await sides.right.put('k', { value: 'both', context })
    assert.equal((await sides.right.get('k')).value, 'both')
  })

  test('conflict if they were put on a condition', async () => {
    await using sides = await crossed(undefined, (node, at) =>
      node.put('k', { value: at, ifAbsent: true })
    )
    await assertConflict(sides, [1, 2])
  })

  test('conflict if they were set on the condition of a context', async () => {
    await using sides = await twoSides(undefined)
    const { context } = await sides.left.set('k', 0)
    await sides.split()
    for (const node of [sides.left, sides.right]) await node.set('k', 1, { ifMatch: context })
    await sides.heal()
    await assertConflict(sides, [1, 1])
  })

  test('a restore counts as written without a context', async () => {
    await using sides = await crossed(undefined, (node, at) =>
      at === 1 ? node.set('k', 'set') : node.import('k', [{ value: 'restored' }])
    )
    assert.equal((await sides.left.get('k')).value, 'restored')
  })

  test('that one node puts with the same context are two', async () => {
    await using sides = await twoSides(undefined)
    const { context } = await sides.right.get('k')
    for (const _ of [1, 2]) await sides.right.put('k', { value: 1, context })
    await assertConflict(sides, [1, 1])
  })
})

for (const setter of [1, 2])
  test(`a merge keeps the \`replication\` of side ${setter} if the other's lifetime is no longer`, async () => {
    const code = `export default {
      n: crdt.counter(),
      onUpdate({ add }) { if (add === ${setter}) this.replication = { lifetime: null }; else this.n++ }
    }`
    await using sides = await crossed(code, add)
    assert.deepEqual(await sides.answers(), [{ n: 1, replication: { lifetime: null } }])
  })

for (const remedy of ['an update', 'a deploy'])
  test(`${remedy} that resolves a conflict keeps the longer lifetime, and the state says so`, async () => {
    const codeWith = (more = '') => `export default {
      n: 0,
      onUpdate({ add, at }) { this.n += add; if (at) this.replication = { lifetime: { at } } },
      ${more}
    }`
    await using sides = await twoSides(codeWith())
    const [long, short] = [3_600_000, 600_000].map((ms) => sides.network.time + ms)
    await sides.split()
    await add(sides.left, { add: 1, at: long })
    await sides.network.advance('1s')
    await add(sides.right, { add: 2, at: short })
    await sides.heal()
    await add(sides.right, 10)
    const { context } = await sides.right.get('k')
    if (remedy === 'an update') await add(sides.right, 0.5, { context })
    else await sides.left.deploy('k', { code: codeWith('onMerge() { this.n = 12.5 }') })
    await sides.network.advance('30m')
    assert.deepEqual(await sides.answers(), [{ n: 12.5, replication: { lifetime: { at: long } } }])
  })

describe('during a conflict', () => {
  for (const setter of [1, 2])
    test(`a one-shot timer that side ${setter} has set runs once in each sibling`, async () => {
      const code = `export default {
        n: 0,
        onUpdate({ add }) { this.n += add; if (add === ${setter}) comet.setTimer('own', { after: '5m' }) },
        onTimer() { this.n += 100 },
        onGet() { return this.n }
      }`
      await using sides = await crossed(code, add)
      await sides.network.advance('10m')
      await assertConflict(sides, [101, 102])
    })

  test('updates go to the latest sibling, unless they answer or are refused', async () => {
    await using sides = await crossed(counter(), add)
    for (const node of [sides.left, sides.right, sides.left]) {
      await add(node, 10)
      await sides.network.advance('1s')
    }
    await assert.rejects(add(sides.right, { add: 5, answers: true }), CONFLICT)
    await assert.rejects(add(sides.right, { add: 5, below: 10 }), CONFLICT)
    await assertConflict(sides, [1, 32])
  })

  test('an update with the context resolves it, and may answer', async () => {
    await using sides = await twoSides(counter())
    const { context: early } = await sides.right.get('k')
    await sides.split()
    await add(sides.left, 1)
    await sides.network.advance('1s')
    await add(sides.right, 2)
    await sides.heal()
    await add(sides.right, 10, { context: early })
    const context = await assertConflict(sides, [1, 12])
    assert.equal((await add(sides.right, { add: 1, answers: true }, { context })).value, 13)
    assert.equal((await sides.right.get('k')).value, 13)
  })

  test('the contexts that updates return do not resolve a conflict that no get has shown', async () => {
    await using sides = await twoSides(counter())
    let { context } = await sides.right.get('k')
    await sides.split()
    ;({ context } = await add(sides.right, 2, { context }))
    await sides.network.advance('1s')
    await add(sides.left, 1)
    await sides.heal()
    for (const amount of [10, 100]) ({ context } = await add(sides.right, amount, { context }))
    await assertConflict(sides, [2, 111])
  })

  test("on an open network, only the creator's update resolves it", async () => {
    await using sides = await crossed(counter(), add, '1s', { open: true })
    await add(sides.right, 10, { context: await assertConflict(sides, [1, 2]) })
    await add(sides.left, 10, { context: await assertConflict(sides, [1, 12]) })
    assert.equal((await sides.left.get('k')).value, 22)
  })

  test("with an owner, another's update with the context discards nothing", async () => {
    await using sides = await twoSides(undefined)
    await sides.left.put('k', { code: counter(), ownerKey: createOperatorKey().privateKey })
    await sides.split()
    await add(sides.left, 1)
    await sides.network.advance('1s')
    await add(sides.right, 2)
    await sides.heal()
    await add(sides.left, 10, { context: await assertConflict(sides, [1, 2]) })
    await assertConflict(sides, [1, 12])
  })

  test('an update with the context discards no version with other code', async () => {
    const deploy = (node: TestNode, at: number) =>
      node.deploy('k', { code: counter(`side: ${at}`) })
    await using sides = await crossed(counter(), deploy, '1s', {
      secrets: ['a secret of both sides, long enough']
    })
    const context = await assertConflict(sides, [0, 0])
    await add(sides.left, 1, { context })
    await assertConflict(sides, [0, 1])
  })

  test('a method may only write, until a deploy brings an onMerge', async () => {
    const source = (more = '') => `export default class List {
      static ordered = false
      items: number[] = []
      add(item: number) { this.items.push(item) }
      take() { return this.items.pop() }
      find(item: number) { if (this.items.includes(item)) return true }
      need(item: number) { if (!this.items.includes(item)) throw new Refusal('MISSING') }
      all() { return this.items.toSorted() }
      ${more}
    }`
    await using sides = await twoSides(undefined)
    type List = Record<
      'add' | 'take' | 'find' | 'need' | 'all',
      (item?: number) => Promise<unknown>
    >
    const listAt = (node: TestNode) => node.object('list', 'a') as unknown as List
    const [left, right] = [listAt(sides.left), listAt(sides.right)]
    await sides.left.classes.deploy('list', { code: await classCode(source()) })
    await left.add(0)
    await sides.network.advance('10s')
    await sides.split()
    await left.add(1)
    await right.add(2)
    await sides.heal()
    await right.add(3)
    for (const call of [right.all, right.take, () => right.find(9), () => right.need(1)])
      await assert.rejects(async () => call(), CONFLICT)
    assert.equal((await sides.right.inspect('list/a')).stuck?.[0]?.code, 'NO_MERGE')

    const union =
      'onMerge(all: any[]) { this.items = [...new Set<number>(all.flatMap(({ state }) => state.items))] }'
    await sides.left.classes.deploy('list', { code: await classCode(source(union)) })
    assert.deepEqual(await left.all(), [0, 1, 2, 3])
  })
})

describe('a write whose upgrade has failed', () => {
  const strict = counter('onUpgrade({ n }) { if (n === 2) throw new Error("even") }')
  const lenient = counter('onUpgrade() {}')

  test('is a conflict until a deploy upgrades it', async () => {
    await using sides = await crossed(counter(), (node, at) =>
      at === 1 ? node.deploy('k', { code: strict }) : add(node, 2)
    )
    await assertConflict(sides, [0])
    await assert.rejects(add(sides.right, { add: 1, answers: true }), CONFLICT)
    await sides.left.deploy('k', { code: lenient })
    await sides.network.advance('5s')
    assert.equal((await sides.right.get('k')).value, 2)
  })

  for (const remedy of ['a deploy', 'a delete'])
    test(`keeps its key after a deletion, until ${remedy}`, async () => {
      await using sides = await crossed(counter(), async (node, at) => {
        if (at === 2) return void (await add(node, 2))
        await node.deploy('k', { code: strict })
        await node.delete('k')
      })
      await assert.rejects(sides.left.get('k'), CONFLICT)
      await assert.rejects(sides.left.put('k', { code: counter() }), CONFLICT)
      await (remedy === 'a deploy'
        ? sides.left.deploy('k', { code: lenient })
        : sides.left.delete('k'))
      await sides.network.advance('5s')
      assert.deepEqual(await sides.answers(), remedy === 'a deploy' ? [2] : [])
    })
})
