// The clock and the random values of an onUpgrade that runs again, for a write that has crossed its deploy.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { TestNetwork, TestNode } from '../src/index.ts'
import { LATEST, send, twoSides } from './two-sides.ts'

const CART = 'export default { items: [], onUpdate({ add }) { this.items.push(add) } }'

describe('the upgrade of a write that was made after the deploy', () => {
  async function upgraded(onUpgrade: string, more = '') {
    await using k = await twoSides('export default { times: [], onUpdate() { this.times.push(Date.now()) } }')
    await k.split()
    await k.left.deploy('k', {
      code: `export default { onUpgrade({ times }) { delete this.times; const now = Date.now(); ${onUpgrade} }, ${more} }`
    })
    const { value: deployed } = await k.left.get('k')
    await k.network.advance('20m')
    const writtenAfter = k.network.time
    await send(k.right, {})
    await k.heal()
    const lines = k.network.logs('k').map(({ text }) => text)
    return { deployed, writtenAfter, lines, answers: await k.answers() }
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

  test('sees the present time if that changes a small number by the seconds that have passed', async () => {
    const { answers } = await upgraded(
      'this.waited = times.length === 0 || times[0] > now ? 0 : Math.round((now - times[0]) / 1_000) + 1_200'
    )
    assert.notDeepEqual(answers, [{ waited: 0 }])
  })

  test('sees the present time if the old one would select what the deploy has stored', async () => {
    const { deployed, answers } = await upgraded('this.price = times.some((at) => at <= now) ? 12 : 10')
    assert.deepEqual([deployed, answers], [{ price: 10 }, [{ price: 12 }]])
  })

  for (const [when, check] of [
    ['has work only by the present time', ''],
    ['refuses the future', 'if (times[0] > now) throw new Error("a wrong clock")']
  ])
    test(`sets its timer if it ${when}`, async () => {
      const onUpgrade = `${check}
        this.since = now
        if (times.some((at) => at <= now)) comet.setTimer('work', { after: '1s' })`
      const { answers } = await upgraded(
        onUpgrade,
        'onTimer({ name }) { if (name === "work") this.isDone = true }'
      )
      assert.deepEqual(
        answers.map((one) => (one as { isDone?: true }).isDone),
        [true]
      )
    })

  test('sees the present time if it stores none', async () => {
    const { lines, writtenAfter } = await upgraded('comet.log(now)')
    assert.ok(Number(lines.at(-1)) >= writtenAfter, String(lines))
  })

  test('gives an entry of the write a stamp of its own', async () => {
    const { answers, writtenAfter } = await upgraded('this.seen = times.map(() => now)')
    assert.ok((answers as [{ seen: [number] }])[0].seen[0] >= writtenAfter)
  })

  test('gets a new deadline if that of the deploy has passed', async () => {
    const passed = await upgraded('this.until = now + 150_000')
    assert.ok((passed.answers as [{ until: number }])[0].until > passed.writtenAfter)
    const ahead = await upgraded('this.until = now + 86_400_000')
    assert.deepEqual(ahead.answers, [ahead.deployed])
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

  test('stores the same stamp as the deploy beside a Map and a Set of many numbers', async () => {
    const { deployed, answers } = await upgraded(`const numbers = Array.from({ length: 200 }, (_, at) => at)
      Object.assign(this, { now, set: new Set(numbers), map: new Map(numbers.entries()), count: times.length })`)
    assert.deepEqual(answers, [{ ...(deployed as object), count: 1 }])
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
    const k = await twoSides(CART)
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
      // With an onMerge, the write's item could not get a random id of its own (see the last tests).
      const code = merge ? stamped(merge).replace('id: Math.random()', 'id: add') : stamped()
      await using k = await deployed(code)
      const before = await k.deploy()
      assert.equal(before.stamp.role, 'admin')
      // A transfer, or a new signature, deploys the same code again.
      await k.left.deploy('k', { code })
      await send(k.right, { add: 'cake' })
      await k.heal()
      const [after, ...others] = (await k.answers()) as Stamped[]
      assert.deepEqual(
        [after!.stamp, after!.items[0], after!.items[1]!.add, others],
        [before.stamp, before.items[0], 'cake', []]
      )
    })

  test('stays if both sides have written, and the latest write wins', async () => {
    await using k = await deployed(stamped(LATEST).replace('id: Math.random()', 'id: add'))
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
      assert.equal(new Set([before.cat, ...Object.values(after)]).size, 4)
    })

  test('is not given to another entry if it is bytes', async () => {
    await using k = await twoSides('export default { name: "cat", onUpdate({ name }) { this.name = name } }')
    await k.split()
    const onUpgrade = 'this.keys = { [name]: crypto.getRandomValues(new Uint8Array(8)) }'
    await k.left.deploy('k', { code: `export default { onUpgrade({ name }) { ${onUpgrade} } }` })
    const before = (await k.left.get<{ keys: { cat: Uint8Array } }>('k')).value!
    await send(k.right, { name: 'dan' })
    await k.heal()
    const [{ keys }] = (await k.answers()) as [{ keys: { dan: Uint8Array } }]
    assert.equal(keys.dan.length, 8)
    assert.notDeepEqual(keys.dan, before.keys.cat)
  })

  test('stays in an item that the write has edited, and as the key of an entry', async () => {
    await using k = await twoSides(
      'export default { items: [{ add: "tea", done: false }], onUpdate() { this.items[0].done = true } }'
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

describe('values of an upgrade that depend on each other', () => {
  async function crossed(code: string, write: object, leftWrite?: object) {
    const k = await twoSides(CART)
    await send(k.left, { add: 'tea' })
    await k.split()
    await k.left.deploy('k', { code: `export default { ${code} }` })
    if (leftWrite) await send(k.left, leftWrite)
    await k.network.advance('1m')
    await send(k.right, write)
    await k.heal()
    return k
  }

  test('a hash fits its salt', async () => {
    const code = `
      onUpgrade({ items }) { this.salt = String(Math.random()); this.hash = comet.hash(this.salt + items) },
      onGet() { return this.hash === comet.hash(this.salt + 'tea,cake') }`
    await using k = await crossed(code, { add: 'cake' })
    assert.deepEqual(await k.answers(), [true])
  })

  const BY_ID = `byId: {}, order: [],
    onUpgrade({ items }) { for (const text of items) { const id = crypto.randomUUID(); this.byId[id] = text; this.order.push(id) } },
    onUpdate({ add }) { this.byId[add] = add; this.order.push(add) },
    onGet() { return this.order.map((id) => this.byId[id]) }`

  test('a list of ids fits the entries', async () => {
    await using sole = await crossed(BY_ID, { add: 'cake' })
    assert.deepEqual(await sole.answers(), [['tea', 'cake']])
    await using both = await crossed(BY_ID, { add: 'cake' }, { add: 'milk' })
    assert.deepEqual((await both.answers()).sort(), [
      ['tea', 'cake'],
      ['tea', 'milk']
    ])
  })

  test('all items name the same new list', async () => {
    const code = `
      onUpgrade({ items }) { this.list = crypto.randomUUID(); this.items = items.map((text) => ({ text, list: this.list })) },
      onGet() { return this.items.filter(({ list }) => list === this.list).map(({ text }) => text) }`
    await using k = await crossed(code, { add: 'cake' })
    assert.deepEqual(await k.answers(), [['tea', 'cake']])
  })
})

test('a random key is not given to another item', async () => {
  const code = `export default {
    byId: {},
    onUpgrade({ items }) { for (const text of items) this.byId[crypto.randomUUID()] = text },
    onGet() { return this.byId }
  }`
  await using k = await twoSides(CART.replace('this.items.push(add)', 'this.items = [add]'))
  await send(k.left, { add: 'milk' })
  await k.split()
  await k.left.deploy('k', { code })
  const { value: before } = await k.left.get<object>('k')
  await send(k.right, { add: 'cake' })
  await k.heal()
  const [after] = (await k.answers()) as [object]
  assert.deepEqual([Object.values(after), Object.keys(after)[0]! in before!], [['cake'], false])
})

describe('a deploy that has upgraded a write of its own side', () => {
  for (const id of ['Math.random()', 'Date.now() + at'])
    test(`does not share the id ${id} with an equal item of the other side`, async () => {
      await using k = await twoSides(CART)
      await k.split()
      await send(k.left, { add: 'coffee' })
      const code = `export default {
        onUpgrade({ items }) { this.items = items.map((text, at) => ({ text, id: ${id} })) },
        onMerge(all) { this.items = [...new Map(all.flatMap(({ state }) => state.items).map((item) => [item.id, item])).values()] },
        onGet() { return this.items.map(({ text }) => text) }
      }`
      await k.left.deploy('k', { code })
      await send(k.right, { add: 'coffee' })
      await k.heal()
      assert.deepEqual(await k.answers(), [['coffee', 'coffee']])
    })
})

test('a token that was revoked after the deploy goes to no other member', async () => {
  await using k = await twoSides('export default { name: "ann", onUpdate({ name }) { this.name = name } }')
  await k.split()
  const code = `export default {
    onUpgrade({ name }) { this.tokens = { [name]: crypto.randomUUID() } },
    onUpdate() { this.tokens = {} },
    onGet() { return Object.values(this.tokens) }
  }`
  await k.left.deploy('k', { code })
  const [revoked] = (await k.left.get<string[]>('k')).value!
  await send(k.left, {})
  await send(k.right, { name: 'bob' })
  await k.heal()
  const [token] = (await k.answers()).flat()
  assert.deepEqual([typeof token, token === revoked], ['string', false])
})

test('a write that survives the deletion of the deployed object is upgraded', async () => {
  await using k = await twoSides(CART)
  await k.split()
  const code =
    'export default { onUpgrade({ items }) { this.items = items; this.at = Date.now(); this.id = Math.random() }, onGet() { return this.items } }'
  await k.left.deploy('k', { code })
  await k.left.delete('k')
  await send(k.right, { add: 'cake' })
  await k.heal()
  assert.deepEqual(await k.answers(), [['cake']])
})

for (const [where, use] of [
  ['`local`', 'local.secret ??= Math.random()'],
  ['the name of a timer', 'comet.setTimer("t" + Math.random(), { after: "1d" })']
])
  test(`random values are not repeated if one goes to ${where}`, async () => {
    await using k = await twoSides(CART)
    await k.split()
    const code = `export default { onUpgrade() { this.id = Math.random(); ${use} }, onTimer() {}, onGet() { return this.id } }`
    await k.left.deploy('k', { code })
    const { value: deployed } = await k.left.get('k')
    await send(k.right, { add: 'cake' })
    await k.heal()
    const [id] = await k.answers()
    assert.deepEqual([typeof id, id === deployed], ['number', false])
  })

test('a random value that the deploy has stored does not become a secret in `local`', async () => {
  await using k = await twoSides('export default { n: 0, onUpdate() { this.n++ } }')
  await k.split()
  const code = `export default {
    onUpgrade({ n }) { if (n > 0) local.secret = Math.random(); this.id = n > 0 ? 0 : Math.random() },
    onGet() { return local.secret ?? this.id }
  }`
  await k.left.deploy('k', { code })
  const { value: id } = await k.left.get('k')
  await send(k.right, {})
  await k.heal()
  await k.split()
  const secrets = [(await k.left.get('k')).value, (await k.right.get('k')).value].filter(Boolean)
  assert.ok(secrets.length > 0 && !secrets.includes(id), String(secrets))
})

/** Replaces the partitions of four nodes, which are named `a` to `d`, and lets a minute pass. */
async function partition(network: TestNetwork, sides: readonly string[]): Promise<void> {
  network.heal()
  for (const side of sides) network.partition([...side].map((name) => network.nodes['abcd'.indexOf(name)]!))
  await network.advance('1m')
}

describe('two writes that each add an item get different ids for them', () => {
  /** The deploy reaches a and d. Then the sides meet in the given steps, and at last all together. */
  async function idsAfter(merge: string, ...steps: string[][]) {
    await using k = await twoSides(CART, { nodes: 4, n: 4 })
    const [a, b, c] = k.network.nodes as [TestNode, TestNode, TestNode]
    await send(a, { add: 'tea' })
    await partition(k.network, [])
    await partition(k.network, ['ad', 'b', 'c'])
    const code = `export default {
      onUpgrade({ items }) { this.items = items.map((text) => ({ text, id: crypto.randomUUID() })) },
      onGet() { return this.items },
      ${merge}
    }`
    await a.deploy('k', { code })
    await send(b, { add: 'milk' })
    await send(c, { add: 'cake' })
    for (const sides of [['ad', 'b', 'c'], ...steps, []]) await partition(k.network, sides)
    const items = (await k.answers()).flat() as { text: string; id: string }[]
    return new Set(items.filter(({ text }) => text !== 'tea').map(({ id }) => id)).size
  }

  test('if two nodes upgrade them at the same time, and an onMerge unites them', async () => {
    const byId = `onMerge(all) { this.items = [...new Map(all.flatMap(({ state }) => state.items).map((item) => [item.id, item])).values()] }`
    assert.equal(await idsAfter(byId, ['ab', 'cd']), 2)
  })

  test('if they are upgraded one after the other', async () => {
    assert.equal(await idsAfter('', ['abd', 'c']), 2)
  })

  test('if they are upgraded together', async () => {
    assert.equal(await idsAfter('', ['ad', 'bc']), 2)
  })
})

describe('a merge by id keeps both of two writes that two nodes upgrade at the same time', () => {
  /** The merged items, without their ids. The list has tea, and each write changes it by `change`. */
  async function merged(change: string, upgrade: string) {
    const first = `export default { items: [{ text: 'tea', has: { milk: false, cake: false } }], onUpdate({ word }) { ${change} } }`
    await using k = await twoSides(first, { nodes: 4, n: 4 })
    const [a, b, c] = k.network.nodes as [TestNode, TestNode, TestNode]
    await partition(k.network, ['ad', 'b', 'c'])
    const code = `export default {
      onUpgrade({ items }) { ${upgrade} },
      onGet() { return this.items.map(({ id, ...item }) => item) },
      onMerge(all) { this.items = [...new Map(all.flatMap(({ state }) => state.items).map((item) => [String(item.id), item])).values()] }
    }`
    await a.deploy('k', { code })
    await send(b, { word: 'milk' })
    await send(c, { word: 'cake' })
    for (const sides of [['ad', 'b', 'c'], ['ab', 'cd'], []]) await partition(k.network, sides)
    return JSON.stringify(await k.answers())
  }

  const OWN_IDS = 'this.items = items.map((item) => ({ ...item, id: crypto.randomUUID() }))'
  const NUMBERED =
    'const batch = crypto.randomUUID(); this.items = items.map((item, at) => ({ ...item, id: [batch, at] }))'
  for (const [what, change, upgrade] of [
    [
      'each adds an item, and ids are one random value and a number',
      'this.items.push({ text: word })',
      NUMBERED
    ],
    ['each adds a note to the same item', 'this.items[0].note = word', OWN_IDS],
    ['each sets a flag of the same item', 'this.items[0].has[word] = true', OWN_IDS]
  ] as const)
    test(`if ${what}`, async () => {
      const items = await merged(change, upgrade)
      for (const word of ['milk', 'cake']) assert.match(items, new RegExp(`"${word}"(?!:false)`))
    })
})

describe('two writes that are upgraded together', () => {
  async function crossed(onUpgrade: string) {
    await using k = await twoSides(CART, { nodes: 3, n: 3 })
    const third = k.network.nodes[2]!
    k.network.cut(k.right, third)
    await k.split()
    await k.left.deploy('k', {
      code: `export default {
        byId: {},
        onUpgrade({ items }) { ${onUpgrade} },
        onMerge(all) { this.byId = Object.assign({}, ...all.map(({ state }) => state.byId)) },
        onGet() { return this.byId }
      }`
    })
    const { value: deployed } = await k.left.get<object>('k')
    await send(k.right, { add: 'cake' })
    await send(third, { add: 'milk' })
    await k.heal()
    const [merged] = (await k.answers()) as [object]
    return { deployed, merged }
  }

  test('draw different ids', async () => {
    const { merged } = await crossed('for (const text of items) this.byId[crypto.randomUUID()] = text')
    assert.deepEqual(Object.values(merged).sort(), ['cake', 'milk'])
  })

  test("both keep the deploy's id", async () => {
    const { deployed, merged } = await crossed('this.byId[crypto.randomUUID()] = "first"')
    assert.deepEqual(merged, deployed)
  })
})
