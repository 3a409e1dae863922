// What each crdt type does when both sides of a partition act (docs/build/objects/crdt.md).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { twoSides } from '../../support/two-sides.ts'
import { act, type Crossing, cross, objectWith } from './sides.ts'

const COUNTER = 'x: crdt.counter(10)'
const SET = 'x: crdt.set(["a"])'
const CART = 'x: crdt.map(crdt.counter())'
const TODOS = 'x: crdt.map({ text: "", done: false, likes: crdt.counter(), tags: crdt.set() })'
const TODO = 'this.x.set(1, { text: "buy", done: false, likes: 2, tags: new Set(["old"]) })'
const todo = (changes: object) =>
  new Map([[1, { text: 'buy', done: false, likes: 2, tags: new Set(['old']), ...changes }]])

/**
 * Each case has the object's fields, a statement that runs before the partition, one for each side,
 * and the merged value of `x`. The right side acts a second after the left one.
 */
const CASES: Record<
  string,
  [fields: string, before: string, left: string, right: string, merged: unknown]
> = {
  'equal increments both count': [COUNTER, '', 'this.x++', 'this.x++', 12],
  'a counter goes up and down': [COUNTER, 'this.x += 5', 'this.x -= 20', 'this.x += 1', -4],
  'assigning to a counter adds the difference': [COUNTER, '', 'this.x = 0', 'this.x += 3', 3],
  'a sum that is too large stops at the limit': [
    COUNTER,
    '',
    'this.x = 2 ** 52 + 9',
    'this.x = 2 ** 52 + 9',
    Number.MAX_SAFE_INTEGER
  ],
  'a removed element does not return': [
    SET,
    '',
    'this.x.delete("a")',
    'this.x.add("b")',
    new Set(['b'])
  ],
  'adding an element again beats its removal': [
    SET,
    '',
    'this.x.add("a")',
    'this.x.clear()',
    new Set(['a'])
  ],
  'a new Set counts by its difference': [
    SET,
    '',
    'this.x = new Set(["a", 1])',
    'this.x.clear()',
    new Set([1])
  ],
  'the latest assignment wins': ['x: crdt.latest([])', '', 'this.x.push(2)', 'this.x = [1]', [1]],
  'it wins with the value that the field had': [
    'x: crdt.latest("a")',
    '',
    'this.x = "b"',
    'this.x = "a"',
    'a'
  ],
  'it wins after comet.answer(this)': [
    'x: crdt.latest(1)',
    '',
    'this.x = 2',
    'comet.answer(this); this.x = 1',
    1
  ],
  'deleting a field is an assignment': [
    'x: crdt.latest(1)',
    '',
    'this.x = 2',
    'delete this.x',
    undefined
  ],
  'a field without a type ignores the assignment of its own value': [
    'x: 0, y: crdt.set()',
    '',
    'this.x = 2',
    'this.x = 0; this.y.add(1)',
    2
  ],
  'a large value without a type keeps its place in time': [
    'x: "a".repeat(300), y: crdt.counter()',
    '',
    'this.x = "b".repeat(300)',
    'this.y++',
    'b'.repeat(300)
  ],
  'the maximum': ['x: crdt.max(0)', '', 'this.x = 9', 'this.x = 3', 9],
  'the minimum, where null loses': [
    'x: crdt.min()',
    'this.x = 7',
    'this.x = 3',
    'this.x = null',
    3
  ],
  'the minimum of dates': [
    'x: crdt.min()',
    '',
    'this.x = new Date(5)',
    'this.x = new Date(6)',
    new Date(5)
  ],
  'a maximum can be reset': ['x: crdt.max(0), y: 0', 'this.x = 9', 'this.x = 1', 'this.y = 1', 1],
  'the fields of a plain object merge one by one': [
    'x: { colour: crdt.latest(""), size: "" }',
    '',
    'this.x.colour = "blue"',
    'this.x.size = "L"',
    { colour: 'blue', size: 'L' }
  ],
  'a removed entry does not return': [
    CART,
    'this.x.set("a", 3)',
    'this.x.clear()',
    'this.x.set("b", 0)',
    new Map([['b', 0]])
  ],
  'a counter is reset by removing its entry': [
    CART,
    'this.x.set("a", 10)',
    'this.x.delete("a")',
    'this.x.delete("a")',
    new Map()
  ],
  'removing an entry and setting it again in one event is an assignment': [
    CART,
    'this.x.set("a", 10)',
    'this.x.delete("a"); this.x.set("a", 11)',
    'this.x.clear(); this.x.set("a", 10)',
    new Map([['a', 11]])
  ],
  // The left side has made the first count, of 3. In Riak, the result would be 5 or 2, depending on
  // which node takes the later increment. Here both cases give 2.
  'a removal undoes only the counts that it has seen': [
    CART,
    'this.x.set("a", 3)',
    'this.x.clear()',
    'this.x.set("a", 5)',
    new Map([['a', 2]])
  ],
  'also if the same node has continued to count': [
    CART,
    'this.x.set("a", 3)',
    'this.x.set("a", 5)',
    'this.x.clear()',
    new Map([['a', 2]])
  ],
  'setting an entry to its own value is a write': [
    'x: crdt.map(crdt.latest(""))',
    'this.x.set("a", "old")',
    'this.x.set("a", "new")',
    'this.x.set("a", "old")',
    new Map([['a', 'old']])
  ],
  'the fields of an entry merge one by one': [
    TODOS,
    TODO,
    'this.x.set(1, { ...this.x.get(1), text: "sell", likes: 3 })',
    'const one = this.x.get(1); one.done = true; one.likes++; one.tags.add("new")',
    todo({ text: 'sell', done: true, likes: 4, tags: new Set(['old', 'new']) })
  ],
  'assigning its own value to the field of an entry is a write': [
    TODOS,
    TODO,
    'this.x.get(1).done = true',
    'this.x.get(1).done = false',
    todo({})
  ],
  'a write keeps a removed entry, with its latest fields': [
    TODOS,
    TODO,
    'for (const one of this.x.values()) one.done = true',
    'this.x.delete(1)',
    todo({ done: true, likes: 0, tags: new Set() })
  ],
  'a removal inside an entry does not keep it': [
    TODOS,
    TODO,
    'this.x.get(1).tags.clear()',
    'this.x.delete(1)',
    new Map()
  ],
  'the initial values of a new entry beat no assignment': [
    'x: crdt.map({ colour: "", size: "" })',
    '',
    'this.x.set("ann", { colour: "blue", size: "" })',
    'this.x.set("ann", { colour: "", size: "L" })',
    new Map([['ann', { colour: 'blue', size: 'L' }]])
  ],
  'maps nest': [
    'x: crdt.map(crdt.map(crdt.set()))',
    'this.x.set("a", new Map([["b", new Set([1, 2])]]))',
    'this.x.get("a").get("b").add(1)',
    'this.x.delete("a")',
    new Map([['a', new Map([['b', new Set([1])]])]])
  ]
}

for (const [name, [fields, before, left, right, merged]] of Object.entries(CASES))
  test(name, async () => {
    const answers = await cross({ fields, before, left, right }, { open: true })
    assert.deepEqual(
      answers.map((state) => (state as { x: unknown }).x),
      [merged]
    )
  })

test('fields without a type conflict, and an empty onMerge takes the later change of each', async () => {
  const crossing = {
    fields: 'x: 0, y: 0, n: crdt.counter()',
    left: 'this.x = this.y = 2',
    right: 'this.x = 1'
  }
  assert.equal((await cross(crossing)).length, 2)
  assert.deepEqual(await cross({ ...crossing, more: 'onMerge() {}' }), [{ x: 1, y: 2, n: 0 }])
})

test('an onMerge begins with the merged state, sees plain siblings, and its change counts once', async () => {
  const crossing: Crossing = {
    fields: 'stock: crdt.counter(3), oversold: crdt.counter(), sides: []',
    left: 'this.stock -= 2',
    right: 'this.stock -= 3',
    more: `onMerge(siblings) {
      if (this.stock >= 0) return
      this.sides = siblings.map(({ state }) => state).sort((a, b) => a.stock - b.stock)
      this.oversold -= this.stock
      this.stock = 0
    }`
  }
  const side = (stock: number) => ({ stock, oversold: 0, sides: [] })
  assert.deepEqual(await cross(crossing), [{ stock: 0, oversold: 2, sides: [side(0), side(1)] }])
})

test('an async handler and a timer write like any other', async () => {
  await using sides = await twoSides(`export default {
    tags: crdt.set(['a', 'b']),
    onPut() { comet.clearTimer('tick') },
    async onUpdate(clears) {
      await comet.lookup()
      if (clears) return void this.tags.clear()
      this.tags.add('a')
      comet.setTimer('again', { after: '5s' })
    },
    onTimer() { this.tags.add('b') }
  }`)
  await sides.split()
  await sides.left.put('k', { value: false, update: true })
  await sides.right.put('k', { value: true, update: true })
  await sides.network.advance('30s')
  await sides.heal()
  assert.deepEqual(await sides.answers(), [{ tags: new Set(['a', 'b']) }])
})

test('a value that does not fit its type fails the event, and changes nothing', async () => {
  const WRONG = {
    'this.count = 0.5': 'the state.count is a fraction, but a crdt.counter() holds a safe integer',
    'this.count = 2 ** 53': 'the state.count is a number beyond 53 bits',
    'delete this.count': 'the state.count is missing',
    'this.count = Number.MAX_SAFE_INTEGER': 'add up to more than a safe integer',
    'this.tags = []': 'the state.tags is an array, but a crdt.set() holds a Set',
    'this.tags.add({})': 'the state.tags has an element that is an object',
    'this.users = {}': 'the state.users is a plain object, but a crdt.map() holds a Map',
    'this.users.set([], { best: 1 })': 'the state.users has a key that is an object',
    'this.users.set("secret", 1)':
      'the state.users has an entry that is a whole number, but it is declared as a plain object',
    'this.users.set("secret", { best: "1" })':
      'the state.users has an entry whose field best is a string, but a crdt.max() holds',
    'this["#halley:crdt"] = 1': 'is reserved'
  }
  const fields = 'count: crdt.counter(), tags: crdt.set(), users: crdt.map({ best: crdt.max(0) })'
  await using sides = await twoSides(
    objectWith(fields, [...Object.keys(WRONG), 'this.count--', 'crdt.counter()'])
  )
  await act(sides.left, 'this.count--')
  for (const [action, part] of Object.entries(WRONG))
    await assert.rejects(act(sides.left, action), ({ code, message }: Error & { code: string }) => {
      assert.ok(code === 'VALUE_INVALID' && message.includes(part), `${action}: ${code} ${message}`)
      return true
    })
  await assert.rejects(act(sides.left, 'crdt.counter()'), /declares a field/)
  assert.deepEqual((await sides.left.get('k')).value, {
    count: -1,
    tags: new Set(),
    users: new Map()
  })
})

test('a wrong declaration is refused with its cause', async () => {
  await using sides = await twoSides(undefined)
  for (const [field, cause] of Object.entries({
    'crdt.counter(0.5)': /begins with an integer/,
    'crdt.max(-Infinity)': /null for no value yet/,
    'crdt.set("ab")': /an array of its first elements/,
    'crdt.set([{}])': /an array of its first elements, such as strings/,
    'crdt.map(0, [["a", 1]])': /begins empty/,
    'crdt.map()': /needs the type of its values/,
    'crdt.map(crdt.counter)': /needs the type of its values/,
    '[crdt.counter()]': /can stand only in a field/,
    'crdt.latest({ inner: crdt.counter() })': /can stand only in a field/,
    'new Map([[1, crdt.counter()]])': /can stand only in a field/,
    [`${'crdt.map('.repeat(20)}0${')'.repeat(20)}`]: /nested too deeply/
  }))
    await assert.rejects(sides.left.put('k', { code: `export default { x: ${field} }` }), cause)
})

test('after a merge has overflowed a counter, the object takes writes, and the counter can be set', async () => {
  const [add, tag, set] = ['this.count += n', 'this.tags.add(n)', 'this.count = n']
  await using sides = await twoSides(
    objectWith('count: crdt.counter(), tags: crdt.set()', [add, tag, set])
  )
  await sides.split()
  for (const node of [sides.left, sides.right]) await act(node, add, Number.MIN_SAFE_INTEGER)
  await sides.heal()
  await act(sides.right, tag, 1)
  assert.deepEqual(await sides.answers(), [{ count: Number.MIN_SAFE_INTEGER, tags: new Set([1]) }])
  await act(sides.right, set, 7)
  await sides.split()
  for (const node of [sides.left, sides.right]) await act(node, add, 1)
  await sides.heal()
  assert.deepEqual(await sides.answers(), [{ count: 9, tags: new Set([1]) }])
})

test('a handler fails if it gives a Map or a Set a property, which would not be stored', async () => {
  const fields = 'cart: crdt.map(crdt.counter()), lists: crdt.map(crdt.set())'
  const [inMap, inEntry] = ['this.cart.tea = 1', 'this.lists.get("a")[0] = 1']
  const ofCart = /a Map in the field cart was given a property.*Use set\(key, value\)/
  await using sides = await twoSides(undefined)
  const { left } = sides
  await left.put('k', { code: objectWith(fields, [inMap, inEntry]), value: { lists: { a: [] } } })
  await assert.rejects(act(left, inMap), ofCart)
  await assert.rejects(act(left, inEntry), /a Set in the field lists .*Use add\(element\)/)
  const upgrading = objectWith(fields, [], `async onUpgrade() { await null; ${inMap} }`)
  await assert.rejects(left.deploy('k', { code: upgrading }), ofCart)
  const more = `onMerge() { ${inMap} }`
  const siblings = await cross({
    fields,
    left: 'this.cart.set(1, 1)',
    right: 'this.cart.set(2, 2)',
    more
  })
  assert.equal(siblings.length, 2)
})
