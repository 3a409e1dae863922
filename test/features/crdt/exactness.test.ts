// A merge of an object with crdt fields is exact, or does not happen: if the fields' types cannot
// combine two concurrent versions without losing a change, the versions stay as a conflict. That
// concerns undeclared state (fields without a crdt type), and some upgrades. A restore (an import
// of an earlier export) counts as a new write.
//
// The "sides" are two nodes that both write during a partition (sides.ts). The tests check the list
// of answers after the partition has healed: one answer is a merge, and two are a conflict.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { TestNode } from '../../../packages/measuring/testing/src/index.ts'
import { twoSides } from '../../support/two-sides.ts'
import { act, cross, objectWith } from './sides.ts'

describe('undeclared state', () => {
  const fields = 'count: crdt.counter(), a: 0, b: 0'
  const [COUNT, A, B, DROP] = ['this.count++', 'this.a++', 'this.b++', 'delete this.b']
  const state = (count: number, a: number, b: number) => ({ count, a, b })

  // Each row: the test's name, the statements that each side runs, and the expected answers.
  for (const [name, left, right, expected] of [
    ["keeps the left side's change", `${COUNT}; ${A}`, COUNT, [state(2, 1, 0)]],
    ["keeps the right side's change", COUNT, `${COUNT}; ${A}`, [state(2, 1, 0)]],
    ["keeps one side's removal", DROP, COUNT, [{ count: 1, a: 0 }]],
    ['conflicts in different fields', A, `${COUNT}; ${B}`, [state(0, 1, 0), state(1, 0, 1)]],
    ['conflicts with equal results', A, A, [state(0, 1, 0), state(0, 1, 0)]],
    ['conflicts with a removal on the left', DROP, A, [{ count: 0, a: 0 }, state(0, 1, 0)]],
    ['conflicts with a removal on the right', A, DROP, [state(0, 1, 0), { count: 0, a: 0 }]]
  ] as const)
    test(name, async () => assert.deepEqual(await cross({ fields, left, right }), expected))

  test('is no conflict for what both sides have seen', async () =>
    assert.deepEqual(await cross({ fields, before: B, left: A, right: COUNT }), [state(1, 1, 1)]))

  test('is left to an onMerge', async () =>
    assert.deepEqual(await cross({ fields, left: A, right: B, more: 'onMerge() {}' }), [
      state(0, 1, 1)
    ]))

  test('conflicts if equal requests are made in the same millisecond', async () => {
    await using sides = await twoSides(objectWith(fields, [A]))
    await sides.split()
    await Promise.all([act(sides.left, A), act(sides.right, A)])
    await sides.heal()
    assert.equal((await sides.answers()).length, 2)
  })

  test("keeps one side's change of what both have created alike", async () => {
    await using sides = await twoSides(undefined)
    await sides.split()
    for (const node of [sides.left, sides.right])
      await node.put('k', { code: objectWith(fields, [A, COUNT]) })
    await act(sides.left, A)
    await act(sides.right, COUNT)
    await sides.heal()
    assert.deepEqual(await sides.answers(), [state(1, 1, 0)])
  })

  // The history is the record of which side has changed what. Without it, the merge after the
  // export and import could not add up both counts, and keep both `a` and `b`.
  test('keeps its history through the restore of a conflict', async () => {
    const [left, right] = [`${COUNT}; ${A}`, `${COUNT}; ${B}`]
    await using sides = await twoSides(objectWith(fields, [left, right]))
    await sides.split()
    await act(sides.left, left)
    await act(sides.right, right)
    await sides.heal()
    await sides.left.import('k', (await sides.left.exportOne('k')).objects[0]!.versions)
    await sides.left.deploy('k', { code: objectWith(fields, [], 'onMerge() {}') })
    assert.deepEqual(await sides.answers(), [state(2, 1, 1)])
  })

  test('conflicts if the sides were created with different values', async () => {
    await using sides = await twoSides(undefined)
    await sides.split()
    await sides.left.put('k', { code: objectWith(fields, []), value: { a: 1 } })
    await sides.right.put('k', { code: objectWith(fields, []), value: { a: 2 } })
    await sides.heal()
    assert.equal((await sides.answers()).length, 2)
  })

  // Each row: the test's name, the statement that both sides run, the body of a timer that then
  // fires on both sides, and the expected answers.
  for (const [name, action, tick, expected] of [
    ['is no conflict if the same tick has changed it alike', COUNT, A, [state(2, 1, 0)]],
    [
      'conflicts if requests have changed it before that tick',
      A,
      A,
      [state(0, 2, 0), state(0, 2, 0)]
    ],
    [
      'conflicts if the ticks have different results',
      'this.count += n',
      'this.a = this.count',
      [state(1, 1, 0), state(2, 2, 0)]
    ]
  ] as const)
    test(name, async () => {
      const more = `onPut() { comet.setTimer('once', { after: '1m' }) }, onTimer() { ${tick} }`
      await using sides = await twoSides(objectWith(fields, [action], more))
      await sides.split()
      await act(sides.left, action, 1)
      await sides.network.advance('1s')
      await act(sides.right, action, 2)
      await sides.network.advance('2m')
      await sides.heal()
      assert.deepEqual(await sides.answers(), expected)
    })

  test('is no conflict if both sides have run one request', async () => {
    await using sides = await twoSides(objectWith(fields, [A]))
    await sides.split()
    for (const node of [sides.left, sides.right])
      await node.put('k', {
        value: { action: A },
        update: true,
        idempotencyKey: 'the-same-request'
      })
    await sides.heal()
    assert.deepEqual(await sides.answers(), [state(0, 1, 0)])
  })

  test('merges once a deploy declares it as latest', async () => {
    await using sides = await twoSides(objectWith(fields, [A, B]))
    await sides.split()
    await act(sides.left, A)
    await act(sides.right, B)
    await sides.heal()
    await sides.left.deploy('k', {
      code: objectWith('count: crdt.counter(), a: crdt.latest(0), b: crdt.latest(0)', [])
    })
    assert.deepEqual(await sides.answers(), [state(0, 1, 1)])
  })

  test('is reported, and resolved by an update with the context, which keeps all declared writes', async () => {
    const [left, right] = [`${COUNT}; ${A}`, `${COUNT}; ${B}`]
    await using sides = await twoSides(objectWith(fields, [left, right, COUNT]))
    await sides.split()
    await act(sides.left, left)
    await sides.network.advance('1s')
    await act(sides.right, right)
    await sides.heal()
    await sides.network.advance('1m')
    assert.equal((await sides.left.inspect('k')).stuck?.[0]?.code, 'CONFLICT')
    const { context } = await sides.left.get('k')
    await sides.left.put('k', { value: { action: COUNT }, update: true, context })
    assert.deepEqual((await sides.left.get('k')).value, state(3, 0, 1))
  })
})

describe('if both sides have written, and one has deployed', () => {
  const [FIELDS, COUNT] = ["count: crdt.counter(), title: 'a'", 'this.count++']

  /**
   * Both sides count, and then the left one deploys new code. Returns the answers after the
   * healing. By default each side counts once, so their values are equal.
   * @param fields the fields of the new code
   * @param upgrade the body of its onUpgrade, if it has one
   * @param options `before`: the fields of the old code. `right`: what the right side does
   */
  async function deployed(
    fields: string,
    upgrade?: string,
    { before = FIELDS, right = COUNT } = {}
  ) {
    await using sides = await twoSides(objectWith(before, [COUNT, `${COUNT}; ${COUNT}`]))
    await sides.split()
    await act(sides.left, COUNT)
    await sides.network.advance('1s')
    await act(sides.right, right)
    await sides.left.deploy('k', {
      code: objectWith(fields, [], upgrade && `onUpgrade(old) { ${upgrade} }`)
    })
    await sides.heal()
    return await sides.answers()
  }

  test('a new field merges', async () =>
    assert.deepEqual(await deployed(`${FIELDS}, plan: 1`), [{ count: 2, title: 'a', plan: 1 }]))

  test('a moved field that neither side has written merges', async () =>
    assert.deepEqual(
      await deployed('count: crdt.counter()', 'this.name = old.title; delete this.title'),
      [{ count: 2, name: 'a' }]
    ))

  // Each row has a name for what the deploy introduces, and then the arguments of `deployed`. In
  // the last row, the old code has no crdt field, so the deploy gives the object its first types.
  for (const [name, ...terms] of [
    ['a total', FIELDS, 'this.total = old.count', { right: `${COUNT}; ${COUNT}` }],
    [
      'a declared total',
      `${FIELDS}, total: crdt.latest(0)`,
      'this.total = old.count',
      { right: `${COUNT}; ${COUNT}` }
    ],
    [
      'a value that only one side gets',
      FIELDS,
      'if (old.count > 1) this.big = true',
      { right: `${COUNT}; ${COUNT}` }
    ],
    ['an undeclared rename', 'likes: crdt.counter()', 'this.likes = old.count; delete this.count'],
    ['a rescaled counter', FIELDS, 'this.count *= 100'],
    ['another type', 'count: crdt.max()'],
    ['the first types', FIELDS, undefined, { before: "count: 0, title: 'a'" }]
  ] as [string, string, string?, object?][])
    test(`${name} is a conflict`, async () => assert.equal((await deployed(...terms)).length, 2))
})

describe('a restore', () => {
  const [FILL, EMPTY] = [
    "this.tags.add(1); this.items.set('a', 3); this.title = 'x'",
    'this.tags.clear(); this.items.clear(); this.tags.add(9)'
  ]
  const [MORE, TITLE] = [
    "this.tags.add(2); this.items.set('a', (this.items.get('a') ?? 0) + 10)",
    "this.title = 'y'"
  ]
  const code = objectWith("tags: crdt.set(), items: crdt.map(crdt.counter()), title: ''", [
    FILL,
    EMPTY,
    MORE,
    TITLE
  ])

  /**
   * Exports the filled object, and empties it. During a partition, the left side restores the
   * export, and the right side runs `onRight`. Returns the answers after the healing.
   */
  async function restored(
    onRight: (node: TestNode, restore: () => Promise<unknown>) => Promise<unknown>
  ) {
    await using sides = await twoSides(code)
    await act(sides.left, FILL)
    const { versions } = (await sides.left.exportOne('k')).objects[0]!
    await act(sides.left, EMPTY)
    await sides.split()
    await onRight(sides.right, () => sides.right.import('k', versions))
    await sides.left.import('k', versions)
    await sides.heal()
    return await sides.answers()
  }

  const state = (a: number, ...tags: number[]) => ({
    tags: new Set(tags),
    items: new Map([['a', a]]),
    title: 'x'
  })

  test('undoes earlier writes and removals, and keeps concurrent ones', async () =>
    assert.deepEqual(await restored((node) => act(node, MORE)), [state(13, 1, 2)]))

  test('counts once if both sides make it', async () =>
    assert.deepEqual(await restored((_, restore) => restore()), [state(3, 1)]))

  test('conflicts with a change of undeclared state', async () =>
    assert.equal((await restored((node) => act(node, TITLE))).length, 2))
})
