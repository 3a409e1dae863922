// The upgrade of a write that has crossed one deploy, or several.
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
  const RENAME = 'onUpgrade({ list }) { this.items = list }'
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
    const renaming = titled('onUpgrade({ items, name }) { this.items = items; this.title = name }')

    for (const [how, more, answers] of [
      ['is merged', [union('items')], [['Groceries', 'cake', 'tea']]],
      [
        'is merged if the last code drops the property',
        [union('items'), 'onUpgrade({ items }) { this.items = items }'],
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

    test('is kept if the merge would reset the converted property', async () => {
      await using k = await behind(named, renaming, titled(LATEST))
      assert.deepEqual(await k.answers(), [['Groceries', 'tea']])
      assert.match(String(await failuresOf(k)), /converted name\./)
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

describe('the upgrade of a write that was made after the deploy', () => {
  async function upgraded(onUpgrade: string) {
    await using k = await twoSides('export default { times: [], onUpdate() { this.times.push(Date.now()) } }')
    await k.split()
    await k.left.deploy('k', {
      code: `export default { onUpgrade({ times }) { const now = Date.now(); ${onUpgrade} } }`
    })
    const { value: deployed } = await k.left.get('k')
    await k.network.advance('20m')
    await send(k.right, {})
    await k.heal()
    return { deployed, answers: await k.answers() }
  }

  for (const [what, onUpgrade, answer] of [
    ['prunes by age', 'this.kept = times.filter((at) => at <= now).map(() => true)', { kept: [true] }],
    ['prunes a map by age', 'this.kept = times[0] <= now ? { first: true } : {}', { kept: { first: true } }],
    [
      'refills a budget',
      'this.tokens = Math.min(1, Math.trunc((now - (times[0] ?? now)) / 1_000) + 1)',
      { tokens: 1 }
    ],
    ['refuses the future', 'if (times[0] > now) return null; this.count = times.length', { count: 1 }]
  ] as const)
    test(`sees the present time if it ${what}`, async () => {
      assert.deepEqual((await upgraded(onUpgrade)).answers, [answer])
    })

  test('does not turn back a stamp that the write has advanced', async () => {
    await using k = await twoSides('export default { at: 0, onUpdate() { this.at = Date.now() } }')
    await k.split()
    await k.left.deploy('k', { code: 'export default { onUpgrade() { this.at = Date.now() } }' })
    await k.network.advance('20m')
    const before = k.network.time
    await send(k.right, {})
    await k.heal()
    const [{ at }] = (await k.answers()) as [{ at: number }]
    assert.ok(at >= before, `${before - at} ms before the write`)
  })

  test('stores the same stamps as the deploy, in any form', async () => {
    const forms =
      'now, Math.floor(now / 1_000), new Date(), new Date().toISOString(), new Map([[1, now]]), new Set([now])'
    const { deployed, answers } = await upgraded(`this.stamps = [${forms}]; this.count = times.length`)
    assert.deepEqual(answers, [{ ...(deployed as object), count: 1 }])
  })
})

describe('what a deploy has stored', () => {
  const stamped = (...more: string[]) => `export default {
    items: [],
    onUpdate({ add }) { this.items.push({ add, id: 'own' }) },
    onUpgrade({ items }, { user, claims }) {
      this.stamp = { token: crypto.randomUUID(), chance: Math.random(), at: Date.now(), user, role: claims?.role }
      this.items = items.map((add) => ({ add, id: Math.random() }))
    },
    ${more.join(',\n')}
  }`
  type Stamped = { stamp: { role?: string }; items: { add: string; id: number }[] }

  async function deployed(code: string, claims: Record<string, string> = { role: 'admin' }) {
    const k = await twoSides(cart('items'))
    await send(k.left, { add: 'tea' })
    await k.split()
    return {
      ...k,
      deploy: async () => {
        await k.left.as('ann', claims).deploy('k', { code })
        return (await k.left.get<Stamped>('k')).value!
      }
    }
  }

  for (const merge of ['', LATEST])
    test(`stays when a write crosses it, ${merge ? 'with' : 'without'} an onMerge`, async () => {
      await using k = await deployed(stamped(merge))
      const before = await k.deploy()
      assert.equal(before.stamp.role, 'admin')
      // A transfer, or a new signature, deploys the same code again.
      await k.left.deploy('k', { code: stamped(merge) })
      await send(k.right, { add: 'cake' })
      await k.heal()
      const [after, ...others] = (await k.answers()) as Stamped[]
      assert.deepEqual(
        [after!.stamp, after!.items[0], after!.items[1]!.add, others],
        [before.stamp, before.items[0], 'cake', []]
      )
    })

  test('stays if both sides have written, and the latest write wins', async () => {
    await using k = await deployed(stamped(LATEST))
    const { stamp } = await k.deploy()
    await send(k.left, { add: 'milk' })
    await k.network.advance('5s')
    await send(k.right, { add: 'cake' })
    await k.heal()
    const [after] = (await k.answers()) as [Stamped]
    assert.deepEqual([after.stamp, after.items.map(({ add }) => add)], [stamp, ['tea', 'cake']])
  })

  test('has other random ids than a write with which it is merged', async () => {
    const byId = `onMerge(all) { this.items = [...new Map(all.flatMap(({ state }) => state.items.map((item) => [item.id, item]))).values()] }`
    await using k = await deployed(stamped(byId))
    await send(k.left, { add: 'milk' })
    await k.deploy()
    await send(k.right, { add: 'cake' })
    await k.heal()
    const [{ items }] = (await k.answers()) as [Stamped]
    assert.deepEqual([...new Set(items.map(({ add }) => add))].sort(), ['cake', 'milk', 'tea'])
  })

  for (const [kind, members] of [
    ['an object', 'Object.fromEntries(entries)'],
    ['a Map', 'new Map(entries)'],
    ['a list', 'entries']
  ])
    test(`is not given to another entry of ${kind}`, async () => {
      await using k = await twoSides(
        'export default { names: [], onUpdate({ names }) { this.names = names } }'
      )
      await send(k.left, { names: ['bob', 'cat'] })
      await k.split()
      const code = `export default {
        onUpgrade({ names }) { const entries = names.map((name) => [name, Math.random()]); this.members = ${members} },
        onGet() { return Symbol.iterator in this.members ? Object.fromEntries(this.members) : this.members }
      }`
      await k.left.deploy('k', { code })
      const before = (await k.left.get<Record<string, number>>('k')).value!
      await send(k.right, { names: ['bob', 'dan', 'eve'] })
      await k.heal()
      const [after] = (await k.answers()) as [Record<string, number>]
      assert.equal(after.bob, before.bob)
      assert.equal(new Set([before.cat, ...Object.values(after)]).size, 4)
    })

  test('stays in an item that the write has edited, and as the key of an entry', async () => {
    await using k = await twoSides(
      'export default { items: [{ add: "tea" }], onUpdate() { this.items[0].done = true } }'
    )
    await k.split()
    const code = `export default { onUpgrade({ items }) {
      this.items = items.map((item) => ({ ...item, id: Math.random() }))
      this.byId = { [Math.random()]: 'tea' }
    } }`
    await k.left.deploy('k', { code })
    const { items, byId } = (await k.left.get<{ items: object[]; byId: object }>('k')).value!
    await send(k.right, {})
    await k.heal()
    assert.deepEqual(await k.answers(), [{ items: [{ ...items[0], done: true }], byId }])
  })

  test('does not fail the deploy if its claims are too large to keep', async () => {
    await using k = await deployed(stamped(), { role: 'admin', more: 'x'.repeat(3_000) })
    assert.equal((await k.deploy()).stamp.role, 'admin')
    await k.heal()
    assert.equal(((await k.answers()) as Stamped[])[0]!.stamp.role, 'admin')
  })
})
