// The upgrade of a write that has crossed several deploys.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { LATEST, send, twoSides } from './two-sides.ts'

const union = (field: string) =>
  `onMerge(all) { this.${field} = [...new Set(all.flatMap(({ state }) => state.${field}))].sort() }`

const cart = (field: string, ...more: string[]) => `export default {
  ${field}: [],
  onUpdate({ add }) { this.${field}.push(add) },
  onGet() { return this.${field} },
  ${more.join(',\n')}
}`

type Sides = Awaited<ReturnType<typeof twoSides>>

/** The cart has tea. The left side deploys each code in turn, while the right side adds cake. */
async function behind(first: string, ...deploys: string[]) {
  const k = await twoSides(first)
  await send(k.left, { add: 'tea' })
  await k.split()
  for (const code of deploys) await k.left.deploy('k', { code })
  await k.network.advance('1s')
  await send(k.right, { add: 'cake' })
  await k.heal()
  return k
}

const failuresOf = async ({ left }: Sides) =>
  (await left.inspect('k')).versions.flatMap(({ upgradeFailure }) => upgradeFailure?.message ?? [])

describe('a write that has missed a conversion', () => {
  const RENAME = 'onUpgrade({ list }) { this.items = list; delete this.list }'
  const ANY_SHAPE = 'onUpgrade({ list, items }) { this.items = list ?? items }'

  for (const [merging, merge] of [
    ['by a union', union],
    ['by the latest write', () => LATEST]
  ] as const)
    for (const [fixing, fix] of [
      ['has no onUpgrade', 'fixed: true'],
      ['upgrades only the last shape', 'onUpgrade({ items = [] }) { this.items = items }'],
      ['copies the old state', 'onUpgrade(previous) { Object.assign(this, previous) }']
    ] as const)
      test(`is kept until a deploy converts it, if the last code ${fixing}, and merges ${merging}`, async () => {
        const later = (...more: string[]) => cart('items', merge('items'), ...more)
        await using k = await behind(cart('list', merge('list')), later(RENAME), later(fix))
        const kept = [
          [['tea']],
          [
            'this write has missed the deploy that converted list. Deploy code whose onUpgrade converts that too'
          ]
        ]
        assert.deepEqual([await k.answers(), await failuresOf(k)], kept)

        await k.left.deploy('k', { code: later(fix, 'again: 1') })
        await k.network.advance('1m')
        assert.deepEqual([await k.answers(), await failuresOf(k)], kept)

        await k.left.deploy('k', { code: cart('items', union('items'), ANY_SHAPE) })
        await k.network.advance('1m')
        assert.deepEqual([await k.answers(), await failuresOf(k)], [[['cake', 'tea']], []])
      })

  test('is merged if the last onUpgrade accepts every shape', async () => {
    const later = (upgrade: string) => cart('items', union('items'), upgrade)
    await using k = await behind(cart('list'), later(RENAME), later(ANY_SHAPE))
    assert.deepEqual([await k.answers(), await failuresOf(k)], [[['cake', 'tea']], []])
  })

  const BOTH = 'onGet() { return this.list ?? this.items }'
  const normalised = LATEST.replace('return', 'const { list, items } =').replace(
    / }$/,
    '; return { items: list ?? items } }'
  )

  for (const [how, more, answers] of [
    [
      'onMerge reads both shapes',
      [union('items').replace('state.items', 'state.list ?? state.items')],
      [['cake', 'tea']]
    ],
    ['onMerge converts the latest write', [normalised], [['tea', 'cake']]],
    ['the latest write wins, and onGet reads both shapes', [LATEST, BOTH], [['tea', 'cake']]],
    ['it stays a sibling, and onGet reads both shapes', [BOTH], [['tea'], ['tea', 'cake']]]
  ] as const)
    test(`needs no onUpgrade if ${how}`, async () => {
      await using k = await behind(cart('list'), cart('items', RENAME), cart('items', ...more))
      assert.deepEqual([(await k.answers()).sort(), await failuresOf(k)], [answers, []])
    })

  test('needs no onUpgrade if onMerge reads both types, or if readers get its whole state', async () => {
    const named = cart('items', 'onUpgrade({ items }) { this.items = items.map((name) => ({ name })) }')
    const merge = `onMerge(all) {
      const names = all.flatMap(({ state }) => state.items.map((item) => item.name ?? item))
      this.items = [...new Set(names)].sort().map((name) => ({ name }))
    }`
    await using typed = await behind(cart('items'), named, cart('items', merge))
    assert.deepEqual(await typed.answers(), [[{ name: 'cake' }, { name: 'tea' }]])
    await using whole = await behind(cart('list'), cart('items', RENAME), 'export default { items: [] }')
    assert.match(JSON.stringify(await whole.answers()), /cake/)
  })

  test('is kept if onGet reads both shapes, but onMerge drops the old one', async () => {
    await using k = await behind(cart('list'), cart('items', RENAME), cart('items', union('items'), BOTH))
    assert.match(String(await failuresOf(k)), /converted list\./)
  })

  test('is merged if the last onUpgrade only compares the old value, or gives it its default', async () => {
    const later = (upgrade: string) => cart('items', 'isOpen: true', union('items'), upgrade)
    const convert = 'this.items = old.items; if (old.status) this.isOpen = old.status === "open"'
    await using compared = await behind(
      cart('items', 'status: "closed"'),
      later(`onUpgrade(old) { ${convert} }`),
      later(`onUpgrade(old) { ${convert}; return this }`)
    )
    await using usual = await behind(
      cart('items', 'status: "open"'),
      later(`onUpgrade(old) { ${convert} }`),
      later(`onUpgrade(old) { ${convert}; return this }`)
    )
    for (const k of [compared, usual]) assert.deepEqual(await k.answers(), [['cake', 'tea']])
  })

  test('is merged if a rollback has brought its shape back', async () => {
    const back = cart('list', union('list'), 'onUpgrade({ items, list }) { this.list = items ?? list }')
    await using k = await behind(cart('list'), cart('items', RENAME), back, cart('list', union('list')))
    assert.deepEqual(await k.answers(), [['cake', 'tea']])
  })

  test('is recovered by a deploy of code that has its shape', async () => {
    await using k = await behind(cart('list'), cart('items', RENAME), cart('items'))
    await k.left.deploy('k', { code: cart('list', union('list')) })
    assert.deepEqual(await k.answers(), [['cake', 'tea']])
  })

  test('is kept if the type of a value has changed, even in an array', async () => {
    const named = 'onUpgrade({ items }) { this.items = items.map((name) => ({ name })) }'
    await using k = await behind(cart('items'), cart('items', named), cart('items', LATEST))
    assert.deepEqual(await k.answers(), [[{ name: 'tea' }]])
    assert.match(String(await failuresOf(k)), /converted items\[\]\./)
  })

  for (const [how, first, upgrade] of [
    ['has kept the old property too', cart('list'), 'onUpgrade(old) { return { ...old, items: old.list } }'],
    [
      'has filled a property that existed',
      cart('list', 'items: []'),
      'onUpgrade({ list, items }) { this.items = [...items, ...list] }'
    ]
  ] as const)
    test(`is kept if the conversion ${how}`, async () => {
      await using k = await behind(first, cart('items', upgrade), cart('items', LATEST))
      assert.deepEqual(await k.answers(), [['tea']])
      assert.match(String(await failuresOf(k)), /converted list\./)
    })

  test('is not one that was made after the conversion, although it has the old property too', async () => {
    await using k = await twoSides(cart('list'))
    await k.left.deploy('k', { code: cart('items', 'onUpgrade(old) { return { ...old, items: old.list } }') })
    await k.split()
    await k.left.deploy('k', { code: cart('items', union('items')) })
    await send(k.right, { add: 'cake' })
    await k.heal()
    assert.deepEqual(await k.answers(), [['cake']])
  })

  test('is kept if the last onUpgrade converts only one of two properties', async () => {
    const both = 'onUpgrade({ list, title }) { this.items = list; this.name = title }'
    const one = 'onUpgrade({ items = [], name, title }) { this.items = items; this.name = name ?? title }'
    await using k = await behind(cart('list', 'title: "x"'), cart('items', both), cart('items', one))
    assert.match(String(await failuresOf(k)), /converted list\./)
  })

  test('is kept if a property has moved into another', async () => {
    const moved = 'onUpgrade({ items, title }) { this.items = items; this.about.title = title }'
    await using k = await behind(
      cart('items', 'title: "x"', 'about: {}'),
      cart('items', 'about: {}', moved),
      cart('items', 'about: {}', LATEST)
    )
    assert.match(String(await failuresOf(k)), /converted title\./)
  })

  describe('of a property that it has left alone', () => {
    const named = cart(
      'items',
      'name: "Groceries"',
      'onUpdate({ add, name }) { if (name) this.name = name; else this.items.push(add) }'
    )
    const titled = (...more: string[]) =>
      cart('items', 'title: ""', 'onGet() { return [this.title, ...this.items] }', ...more)
    const renaming = titled('onUpgrade({ name }) { this.title = name; delete this.name }')

    for (const [how, more, answers] of [
      ['is merged', [union('items')], [['Groceries', 'cake', 'tea']]],
      [
        'is merged if the last code drops the property',
        [union('items'), 'onUpgrade() { this.title = ""; delete this.name }'],
        [['', 'cake', 'tea']]
      ],
      [
        'is a sibling without an onMerge',
        [],
        [
          ['', 'tea', 'cake'],
          ['Groceries', 'tea']
        ]
      ]
    ] as const)
      test(how, async () => {
        await using k = await behind(named, renaming, titled(...more))
        assert.deepEqual([(await k.answers()).sort(), await failuresOf(k)], [answers, []])
      })

    for (const [how, more] of [
      ['reset', [LATEST]],
      ['remove', ['onMerge(all) { this.items = all.flatMap(({ state }) => state.items); delete this.title }']]
    ] as const)
      test(`is kept if the merge would ${how} the converted property`, async () => {
        await using k = await behind(named, renaming, titled(...more))
        assert.deepEqual(await k.answers(), [['Groceries', 'tea']])
        assert.match(String(await failuresOf(k)), /converted name\./)
      })

    test('is merged if the merge only empties a property that the write has too', async () => {
      const merge =
        'onMerge(all) { this.title = all.map(({ state }) => state.title).find(Boolean); this.items = [] }'
      await using k = await behind(named, renaming, titled(merge))
      assert.deepEqual([await k.answers(), await failuresOf(k)], [[['Groceries']], []])
    })

    test('is merged if the last code derives a new property from its items', async () => {
      const counting = titled(
        'count: 0',
        'onUpgrade({ title = "", items }) { Object.assign(this, { title, items, count: items.length }) }',
        `onMerge(all) {
          this.title = all.map(({ state }) => state.title).find(Boolean)
          this.items = [...new Set(all.flatMap(({ state }) => state.items))].sort()
          this.count = this.items.length
        }`
      )
      await using k = await behind(named, renaming, counting)
      assert.deepEqual([await k.answers(), await failuresOf(k)], [[['Groceries', 'cake', 'tea']], []])
    })
  })

  test('leaves nothing of its trials in `local`', async () => {
    const counting = 'onUpgrade(old) { Object.assign(this, old); local.runs = (local.runs ?? 0) + 1 }'
    const merge = union('items').replace('state.items', 'state.list ?? state.items')
    await using k = await behind(cart('list'), cart('items', RENAME), cart('items', merge, counting))
    const runs = k.network.replicas('k').map(({ local }) => (local as { runs?: number } | null)?.runs ?? 0)
    assert.deepEqual(runs, [2, 0])
  })

  test('leaves nothing of its trials in the log', async () => {
    const logging = 'onUpgrade({ list, items }) { this.items = list ?? items; comet.log(this.items) }'
    await using k = await behind(cart('list'), cart('items', RENAME), cart('items', union('items'), logging))
    const lines = new Set(k.network.logs('k').map(({ text }) => text))
    assert.deepEqual([...lines], ['tea', 'tea,cake'])
  })

  test('is merged untested if the last onUpgrade calls the network, which a trial must not', async () => {
    const calling = 'async onUpgrade({ items = ["none"] }) { this.items = items; await comet.lookup() }'
    await using k = await behind(cart('list'), cart('items', RENAME), cart('items', union('items'), calling))
    assert.deepEqual(await k.answers(), [['none', 'tea']])
  })

  test('is merged if a later deploy has converted its type back', async () => {
    const named = cart('items', 'onUpgrade({ items }) { this.items = items.map((name) => ({ name })) }')
    const plain = cart('items', 'onUpgrade({ items }) { this.items = items.map(({ name }) => name) }')
    await using k = await behind(cart('items'), named, plain, cart('items', union('items')))
    assert.deepEqual(await k.answers(), [['cake', 'tea']])
  })

  test('fails the deploy that cannot convert it, if its object was deleted', async () => {
    await using k = await twoSides(cart('list'))
    await k.split()
    for (const code of [cart('items', RENAME), cart('items')]) await k.left.deploy('k', { code })
    await k.left.delete('k')
    await send(k.right, { add: 'cake' })
    await k.heal()
    await assert.rejects(k.left.deploy('k', { code: cart('items', 'again: 1') }), /converted list/)
    await k.left.deploy('k', { code: cart('items', ANY_SHAPE) })
    assert.deepEqual(await k.answers(), [['cake']])
  })
})

test("a deploy's trials do not make an onUpgrade loop that steps by an old value", async () => {
  await using k = await twoSides('export default { step: 5 }')
  const code = `export default {
    slots: [],
    onUpgrade({ step }) { let last; for (let at = 0; at < 20; at += step) last = at; this.slots = [last] }
  }`
  const { usage } = await k.left.deploy('k', { code })
  assert.ok(usage!.instructions < 10_000, `${usage!.instructions} instructions`)
})

test('a write that has missed only the last deploy is upgraded, whatever that uses of its state', async () => {
  const upgrade =
    'onUpgrade({ items, title }) { this.items = items; if (items.length === 1) this.name = title }'
  await using k = await behind(cart('items', 'title: "x"'), cart('items', upgrade))
  assert.deepEqual(await k.answers(), [['tea', 'cake']])
})

test('a write is merged if the deploys that it has missed have only added, emptied or removed properties', async () => {
  const later = (...more: string[]) => cart('items', union('items'), ...more)
  await using k = await behind(
    cart('items', 'old: 1', 'log: ["x"]', 'owner: null'),
    later('old: 1', 'added: 1', 'log: []', 'onUpgrade({ items }) { this.items = items; this.owner = "ann" }'),
    later('onUpgrade({ old, ...rest }) { return { ...rest, added: "two", more: true } }'),
    later()
  )
  assert.deepEqual([await k.answers(), await failuresOf(k)], [[['cake', 'tea']], []])
})
