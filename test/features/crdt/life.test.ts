// An object with crdt fields through its life: creation, readers, deploys, exports, restarts,
// rivals, and classes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestNetwork, type TestNode } from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'
import { twoSides } from '../../support/two-sides.ts'
import { act, objectWith } from './sides.ts'

const [COUNT, TAG, UNTAG] = ['this.count += n', 'this.tags.add(n)', 'this.tags.delete(n)']
const FIELDS = 'count: crdt.counter(), tags: crdt.set()'
const CODE = objectWith(FIELDS, [COUNT, TAG, UNTAG])

/** The expected state: the count, and then the tags. */
const state = (count: number, ...tags: number[]) => ({ count, tags: new Set(tags) })

test('no reader sees the bookkeeping', async () => {
  await using sides = await twoSides(CODE)
  const { left, network } = sides
  await act(left, COUNT, 2)
  await network.advance('1s')
  assert.deepEqual((await left.get('k')).value, state(2))
  assert.deepEqual(network.replicas('k')[0]!.versions[0]!.state, state(2))
  const copying = objectWith(
    FIELDS,
    [],
    'onUpgrade(previous) { Object.assign(this, previous, { names: Object.keys(previous) }) }'
  )
  const preview = await left.deploy('k', { code: copying, dryRun: true })
  assert.deepEqual(preview.value, { ...state(2), names: ['count', 'tags'] })
  assert.deepEqual(preview.warnings ?? [], [])
  await left.deploy('k', { code: 'export default {}' })
  assert.deepEqual((await left.get('k')).value, state(2))
})

test('an object without crdt types may use any name, also for what looks like bookkeeping', async () => {
  await using sides = await twoSides(CODE)
  const [exported] = (await sides.left.export()).objects
  const value = exported!.versions[0]!.value as object
  assert.ok('#halley:crdt' in value)
  const code =
    'const crdt = { counter: () => 1 }; export default { crdt: crdt.counter(), onGet() { return this } }'
  await sides.left.put('other', { code, value })
  assert.deepEqual((await sides.left.get('other')).value, { crdt: 1, ...value })
})

test("two creations share the put's value, and add up what onPut has counted", async () => {
  await using sides = await twoSides(undefined)
  const code = objectWith(`${FIELDS}, note: ''`, ['this.note = "set"'], 'onPut() { this.count++ }')
  await sides.split()
  await sides.left.put('k', { code, value: { count: 100, tags: [1, 1] } })
  await act(sides.left, 'this.note = "set"')
  await sides.network.advance('1s')
  await sides.right.put('k', { code, value: { count: 100, tags: [2] } })
  await sides.heal()
  assert.deepEqual(await sides.answers(), [{ ...state(102, 1, 2), note: 'set' }])
})

test('an update that replaces the state removes only what it has seen', async () => {
  const code = objectWith(FIELDS, [TAG]).replace(
    'onUpdate({ action, n }) {',
    'onUpdate(put) { const { action, n } = put; if (!action) return put;'
  )
  await using sides = await twoSides(code)
  await act(sides.right, TAG, 1)
  await sides.split()
  await sides.left.put('k', { value: state(7), update: true })
  await act(sides.right, TAG, 2)
  await sides.heal()
  assert.deepEqual(await sides.answers(), [state(7, 2)])
})

test('an existing object adopts the types by a deploy, and its siblings merge only with an onMerge', async () => {
  const old = objectWith('count: 0, tags: [1], prices: { tea: 3 }', [
    'this.tags.push(n); this.count += n'
  ])
  await using sides = await twoSides(old)
  await sides.split()
  await act(sides.left, 'this.tags.push(n); this.count += n', 2)
  await sides.network.advance('1s')
  await act(sides.right, 'this.tags.push(n); this.count += n', 3)
  await sides.heal()
  assert.equal((await sides.answers()).length, 2)
  const fields = `${FIELDS}, prices: crdt.map(crdt.max(0)), more: crdt.counter(5)`
  await sides.left.deploy('k', { code: objectWith(fields, []) })
  await sides.network.advance('5s')
  assert.equal((await sides.answers()).length, 2)
  await sides.left.deploy('k', { code: objectWith(fields, [], 'onMerge() {}') })
  await sides.network.advance('5s')
  assert.deepEqual(await sides.answers(), [
    { ...state(3, 1, 2, 3), prices: new Map([['tea', 3]]), more: 5 }
  ])
})

test('a deploy whose types do not fit the data is refused', async () => {
  await using sides = await twoSides('export default { count: 0.5 }')
  await assert.rejects(sides.left.deploy('k', { code: CODE }), /the state\.count is a fraction/)
})

test('counts of the old code during the adopting deploy are kept, as a conflict', async () => {
  await using sides = await twoSides(objectWith('count: 10', [COUNT]))
  await sides.split()
  await sides.left.deploy('k', { code: CODE })
  await act(sides.left, COUNT, 1)
  await act(sides.right, COUNT, 3)
  await sides.heal()
  assert.deepEqual(new Set(await sides.answers()), new Set([state(11), state(13)]))
})

test('a set that a deploy adds to the entries of a map has its initial elements', async () => {
  await using sides = await twoSides(undefined)
  await sides.left.put('k', {
    code: 'export default { x: crdt.map({ text: "" }) }',
    value: { x: { a: {} } }
  })
  await sides.left.deploy('k', {
    code: 'export default { x: crdt.map({ text: "", labels: crdt.set(["new"]) }) }'
  })
  assert.deepEqual(await sides.answers(), [
    { x: new Map([['a', { text: '', labels: new Set(['new']) }]]) }
  ])
})

test('with an onMerge, what an upgrade does on both sides counts once, and brings back no entry', async () => {
  const [add, remove] = ['this.users.set(n, { name: "u" + n, points: n })', 'this.users.delete(n)']
  await using sides = await twoSides(
    objectWith('users: crdt.map({ name: "", points: crdt.counter() })', [add, remove])
  )
  for (const n of [1, 2, 3]) await act(sides.left, add, n)
  await sides.split()
  const onUpgrade = `onUpgrade({ users }) {
    for (const [id, { name, points }] of users) this.users.set(id, { name: name.toUpperCase(), points: points + 100 })
  }`
  const fields = 'users: crdt.map({ name: "", points: crdt.counter(), level: crdt.max(1) })'
  await sides.left.deploy('k', { code: objectWith(fields, [remove], `${onUpgrade}, onMerge() {}`) })
  await act(sides.left, remove, 1)
  await act(sides.right, remove, 2)
  await sides.heal()
  assert.deepEqual(await sides.answers(), [
    { users: new Map([[3, { name: 'U3', points: 103, level: 1 }]]) }
  ])
})

test('an export that both sides import counts once, also with a name that is a number', async () => {
  const code = objectWith(`${FIELDS}, 7: crdt.latest(true)`, [COUNT, TAG, UNTAG])
  await using first = await twoSides(code)
  await act(first.left, COUNT, 5)
  await act(first.left, TAG, 1)
  const { objects } = await first.left.export()
  await using sides = await twoSides(undefined)
  await sides.split()
  for (const node of [sides.left, sides.right]) await node.import('k', objects[0]!.versions)
  await act(sides.left, COUNT, 1)
  await act(sides.left, UNTAG, 1)
  await act(sides.right, COUNT, 1)
  await sides.heal()
  // The other side's import is a write of its own, which the removal has not seen.
  assert.deepEqual(await sides.answers(), [{ ...state(7, 1), 7: true }])
})

test('a state that was edited in an export is taken as it is', async () => {
  await using sides = await twoSides(CODE)
  await act(sides.left, TAG, 1)
  const [exported] = (await sides.left.export()).objects
  const [version] = exported!.versions
  const value = { ...(version!.value as object), ...state(50, 8, 9) }
  await sides.left.import('k', [{ ...version!, value }])
  await sides.split()
  await act(sides.left, COUNT, 1)
  await act(sides.right, COUNT, 1)
  await act(sides.right, UNTAG, 8)
  await sides.heal()
  assert.deepEqual(await sides.answers(), [state(52, 9)])
})

test("a rival's state is never taken in", async () => {
  await using network = await createTestNetwork({ nodes: 6, open: true, story: false })
  await network.nodes[0]!.put('k', { code: CODE, value: state(1, 1) })
  await network.advance('1s')
  const homes = network.replicas('k').map(({ node }) => node)
  const others = network.nodes.filter(({ id }) => !homes.includes(id))
  network.partition(others)
  await network.advance('20s')
  await others[0]!.put('k', { code: CODE })
  await act(others[0]!, COUNT, 1_000)
  await act(others[0]!, TAG, 666)
  network.heal()
  await network.advance('2m')
  const { value, siblings } = await others[0]!.get('k')
  assert.deepEqual([value, siblings], [state(1, 1), undefined])
})

test('both sides restart far more often than a state remembers, and no count is lost or doubled', async () => {
  await using sides = await twoSides(CODE)
  const restartAndAct = async (node: TestNode, n: number) => {
    node.crash()
    node.restart()
    await sides.network.advance('20s')
    await act(node, COUNT, 1)
    await act(node, TAG, n)
    await act(node, UNTAG, n - 2)
  }
  for (let n = 0; n < 6; n++) await restartAndAct(n % 2 ? sides.left : sides.right, n)
  await sides.split()
  for (let n = 6; n < 30; n++) await restartAndAct(n % 2 ? sides.left : sides.right, n)
  await sides.heal()
  assert.deepEqual(await sides.answers(), [state(30, 28, 29)])
})

test('1,000 entries are updated and merged within the limits of an open network', async () => {
  const fill = `for (let id = n; id < n + 250; id++) {
    this.tags.add('tag-' + id)
    this.todos.set('todo-' + id, { text: 'something to do', done: false, likes: 1 })
  }`
  const [like, drop] = [
    "this.todos.get('todo-' + n).likes++",
    "this.tags.delete('tag-' + n); this.todos.delete('todo-' + n)"
  ]
  const fields =
    'tags: crdt.set(), todos: crdt.map({ text: "", done: false, likes: crdt.counter() })'
  const onGet =
    'onGet() { let likes = 0; for (const todo of this.todos.values()) likes += todo.likes; return [this.tags.size, likes] }'
  await using sides = await twoSides(objectWith(fields, [fill, like, drop], onGet), { open: true })
  for (const n of [0, 250, 500, 750]) await act(sides.left, fill, n)
  await sides.split()
  await act(sides.left, like, 1)
  await act(sides.right, like, 1)
  await act(sides.right, drop, 2)
  await sides.heal()
  // One of the 1,000 entries is dropped with its like, and two likes are added.
  assert.deepEqual(await sides.answers(), [[999, 1_001]])
})

const CART = `import { crdt } from 'halley-dht/object'
  class Titled { title = (crdt.latest('Cart')) }
  export default class Cart extends Titled {
    #items = crdt.map(crdt.counter())
    private stats: { calls: number } = {
      calls: crdt.counter(100)
    }
    add(item: string) { this.#items.set(item, (this.#items.get(item) ?? 0) + 1); this.stats.calls++ }
    rename(title: string) { this.title = title }
    show() { return [this.title, this.#items, this.stats.calls] }
  }`

interface Cart {
  add(item: string): void
  rename(title: string): void
  show(): unknown
}

test('a class with crdt fields is always-writable, and an instance may begin on both sides', async () => {
  await using sides = await twoSides(undefined)
  await sides.left.classes.deploy('cart', { code: await classCode(CART) })
  const [left, right] = [
    sides.left.object<Cart>('cart', 'ann'),
    sides.right.object<Cart>('cart', 'ann')
  ]
  await sides.network.advance('5s')
  await Promise.all([left.show(), right.show()])
  await sides.split()
  await left.rename('Party')
  await Promise.all(['tea', 'tea', 'cake'].map((item) => left.add(item)))
  await right.add('tea')
  await sides.heal()
  const items = new Map(Object.entries({ tea: 3, cake: 1 }))
  // `calls` begins at 100, and counts the four adds.
  assert.deepEqual(await right.show(), ['Party', items, 104])
})

test('a class may get its types from constants and functions of its file', async () => {
  await using sides = await twoSides(undefined)
  const code = await classCode(`import { crdt } from 'halley-dht/object'
    function stats() { return { calls: counter() } }
    const { counter } = crdt
    const SEEN = { tags: crdt.set() }
    export default class Tally {
      count = counter()
      stats = stats()
      seen = SEEN
      begun = { stats: Date.now() } as typeof SEEN | { stats: number }
      hasBegun = 'stats' in this.begun && this.begun.stats > 0
      add(tag: string) { this.count++; this.stats.calls++; this.seen.tags.add(tag) }
      show() { return [this.count, this.stats.calls, [...this.seen.tags].sort(), this.hasBegun] }
    }`)
  await sides.left.classes.deploy('tally', { code })
  const at = (node: TestNode) =>
    node.object<{ add(tag: string): void; show(): unknown }>('tally', 'one')
  await at(sides.right).add('a')
  await sides.split()
  await at(sides.left).add('b')
  await at(sides.right).add('c')
  await sides.heal()
  assert.deepEqual(await at(sides.right).show(), [3, 3, ['a', 'b', 'c'], true])
})

test('a class that makes a type in its constructor is refused', async () => {
  const code = classCode(`import { crdt } from 'halley-dht/object'
    export default class Tally { count: number; constructor() { this.count = crdt.counter() } }`)
  await assert.rejects(code, /class\.ts:2:\d+.*crdt declares a field/)
})

test('a class adopts the types by a deploy, and in an ordered one they are plain data', async () => {
  const tally = (head: string, count: string) =>
    classCode(`import { crdt } from 'halley-dht/object'
      export default class Tally { ${head}; count = ${count}; add() { return ++this.count } }`)
  await using sides = await twoSides(undefined)
  const add = (node: TestNode, name = 'tally') => node.object<{ add(): number }>(name, 'one').add()
  await sides.left.classes.deploy('ordered', {
    code: await tally('static ordered = true', 'crdt.counter(4)')
  })
  assert.equal(await add(sides.left, 'ordered'), 5)
  await sides.left.classes.deploy('tally', { code: await tally('static ordered = false', '10') })
  await add(sides.left)
  await sides.left.classes.deploy('tally', { code: await tally('', 'crdt.counter()') })
  await sides.network.advance('1m')
  await sides.split()
  assert.deepEqual([await add(sides.left), await add(sides.right)], [12, 12])
  await sides.heal()
  assert.equal(await add(sides.left), 14)
})

test('the bookkeeping may not outgrow four times the limit of a state', async () => {
  const fill = 'for (let key = 0; key < 23; key++) this.x.set(key, 1)'
  const count = 'for (const [key, sum] of this.x) this.x.set(key, -sum)'
  await using sides = await twoSides(objectWith('x: crdt.map(crdt.counter())', [fill, count]), {
    limits: { stateBytes: 128 }
  })
  await act(sides.left, fill)
  const restartAndCount = async (starts: number) => {
    for (let start = 0; start < starts; start++) {
      for (const node of [sides.left, sides.right]) node.crash()
      for (const node of [sides.left, sides.right]) node.restart()
      await sides.network.advance('20s')
      await act(sides.left, count)
    }
  }
  await assert.rejects(restartAndCount(5), {
    code: 'STATE_TOO_LARGE',
    message: /with the bookkeeping.* at most 512/
  })
})

test('siblings that were imported without their bookkeeping stay apart, until a deploy with an onMerge', async () => {
  await using sides = await twoSides(CODE)
  const [version] = (await sides.left.export()).objects[0]!.versions
  await sides.left.import(
    'k',
    [1, 2].map((n) => ({ ...version!, value: state(n, n) }))
  )
  await sides.network.advance('5s')
  assert.equal((await sides.answers()).length, 2)
  assert.ok(sides.network.logs('k').some(({ text }) => text.includes('Deploy changed code')))
  await sides.left.deploy('k', { code: objectWith(FIELDS, [], 'onMerge() {}') })
  await sides.network.advance('5s')
  assert.deepEqual(
    (await sides.answers()).map((one) => (one as { tags: unknown }).tags),
    [new Set([1, 2])]
  )
})

test('a value that is imported under the key of an instance gets its types, and merges', async () => {
  await using sides = await twoSides(undefined)
  await sides.left.classes.deploy('cart', { code: await classCode(CART) })
  await sides.left.import('cart/ann', [{ value: { '#items': new Map([['tea', 5]]) } }])
  const [left, right] = [
    sides.left.object<Cart>('cart', 'ann'),
    sides.right.object<Cart>('cart', 'ann')
  ]
  await sides.network.advance('5s')
  await right.show()
  await sides.split()
  for (const cart of [left, right]) await cart.add('tea')
  await sides.heal()
  assert.deepEqual(await right.show(), ['Cart', new Map([['tea', 7]]), 102])
})

test('the dry run of a class finds the instances that its types do not fit', async () => {
  const price = (initial: string) =>
    classCode(`import { crdt } from 'halley-dht/object'
      export default class Price { static ordered = false; euros = ${initial}; raise() { this.euros += 0.5 } }`)
  await using sides = await twoSides(undefined)
  await sides.left.classes.deploy('price', { code: await price('0') })
  await sides.left.object<{ raise(): void }>('price', 'tea').raise()
  await sides.network.advance('5s')
  const { failures } = await sides.left.classes.tryUpgrade('price', {
    code: await price('crdt.counter()')
  })
  assert.match(JSON.stringify(failures), /euros is a fraction/)
})

test('a small state whose entries would each get a large initial value is refused', async () => {
  await using sides = await twoSides(undefined, { open: true })
  const code = 'export default { x: crdt.map({ text: "a".repeat(20_000) }) }'
  const x = Object.fromEntries(Array.from({ length: 2_000 }, (_, key) => [key, {}]))
  await assert.rejects(
    sides.left.put('k', { code, value: { x } }),
    /lack most of their declared fields/
  )
})

test('in an ordered object, adding an element again writes nothing', async () => {
  await using sides = await twoSides(undefined)
  const { ordered } = sides.left
  await ordered.put('k', { code: CODE, value: { tags: [1] } })
  const { context } = await ordered.get('k')
  await ordered.put('k', { value: { action: TAG, n: 1 }, update: true })
  const after = await ordered.get('k')
  assert.deepEqual([after.value, after.context], [state(0, 1), context])
})
