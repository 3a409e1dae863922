// Tests that a caller's data cannot reach a private field, replace a method, or add a property that
// a type lacks.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { Value } from '@halley/sandbox'
import { bundled, failed, instanceOf, run, succeeded } from './support.ts'

const USER = `export default class User {
  #password = 'sesame'
  name = ''
  #role = 'guest'
  #later
  #promote() { this.#role = 'admin' }
  views() {
    const names = []
    for (const name in this) names.push(name)
    return [{ ...this }, Object.entries(this), names, JSON.stringify(this), structuredClone(this), Object.assign({}, this), this]
  }
  rename(name) { this.name = name; this.#later = 1; return { user: this } }
  read(name) { return typeof this[name] }
  edit(changes) { Object.assign(this, changes) }
  role() { return [this.#role, #role in this, #role in {}] }
  promote() { this.#promote() }
  onUpdate(incoming) { return { ...this, ...incoming } }
}`
const STORED = { '#password': 'sesame', name: 'Ann', '#role': 'guest' }

async function userIn(t: TestContext, file = 'user.js') {
  const code = await bundled(t, { [file]: USER })
  return Object.assign(await instanceOf(code), { code, state: STORED as Value })
}

for (const file of ['user.js', 'user.ts'])
  test(`no copy or listing of this shows a private field, in ${file}`, async (t) => {
    const user = await userIn(t, file)
    const shown = { name: 'Ann' }
    const views = [shown, [['name', 'Ann']], ['name'], '{"name":"Ann"}', shown, shown, shown]
    assert.deepEqual(await user.call('views'), views)
    for (const name of ['#role', '#promote'])
      assert.equal(await user.call('read', name), 'undefined')
    assert.deepEqual(await user.call('rename', 'Bo'), { user: { name: 'Bo' } })
    assert.deepEqual(
      Object.entries(user.state as object),
      Object.entries({ ...STORED, name: 'Bo', '#later': 1 })
    )
  })

test('a private field is stored under its name, and a read leaves the state unchanged', async (t) => {
  const user = await userIn(t)
  assert.deepEqual((await instanceOf(user.code)).state, { ...STORED, name: '' })
  // From its second use on, a state has an image, and is compared in the heap.
  for (let times = 0; times < 5; times++)
    assert.equal(succeeded(await user.attempt('role')).stateChanged, false)
  await user.call('promote')
  assert.deepEqual(await user.call('role'), ['admin', true, false])
})

test('a private field that the class no longer declares stays stored and hidden', async (t) => {
  const user = await userIn(t)
  user.state = { ...STORED, '#old': 'secret' }
  assert.deepEqual(await user.call('rename', 'Bo'), { user: { name: 'Bo' } })
  assert.deepEqual(user.state, { ...STORED, '#old': 'secret', name: 'Bo', '#later': 1 })
})

test('onUpgrade drops a former private field by returning a state without it', async (t) => {
  const incoming = { '#password': 'sesame', '#role': 'admin', name: 'Ann' }
  const { '#password': _, ...dropped } = incoming
  for (const [handler, expected] of [
    [`onUpgrade({ '#password': _, ...rest }) { return rest }`, dropped],
    ['onUpgrade() { return { ...this } }', incoming]
  ] as const) {
    const code = await bundled(t, {
      'user.js': `export default class User { #role = 'guest'; name = ''; ${handler} }`
    })
    assert.deepEqual(succeeded(await run(code, { type: 'upgrade', incoming })).state, expected)
  }
})

test('data cannot set a private field, a method or the prototype', async (t) => {
  const user = await userIn(t)
  for (const name of [
    '#role',
    '#later',
    '#future',
    '#promote',
    'role',
    'onUpdate',
    'constructor',
    '__proto__'
  ]) {
    const { message } = failed(
      await user.attempt('edit', Object.fromEntries([[name, { is: 'admin' }]]))
    )
    assert.ok(message.includes(name), message)
  }
})

test('a class without private fields hides and refuses their names too', async (t) => {
  const source =
    'export default class { edit(changes) { return { ...Object.assign(this, changes) } } }'
  const plain = await instanceOf(await bundled(t, { 'plain.js': source }))
  assert.match(
    failed(await plain.attempt('edit', { '#role': 1 })).message,
    /"#role" cannot be stored/
  )
  plain.state = { '#old': 1 }
  assert.deepEqual(await plain.call('edit', { tags: { '#a': 1 } }), { tags: { '#a': 1 } })
  assert.deepEqual(plain.state, { '#old': 1, tags: { '#a': 1 } })
})

test('an object that onUpdate returns keeps the private fields, and cannot set them', async (t) => {
  const { code } = await userIn(t)
  const update = (incoming: Value) => run(code, { type: 'update', incoming }, STORED)
  assert.deepEqual(succeeded(await update({ name: 'Bo' })).state, { ...STORED, name: 'Bo' })
  assert.match(failed(await update({ '#role': 'admin' })).message, /"#role" cannot be stored/)
})

test('data cannot replace a method of a single object', async () => {
  const code = 'export default { check() {}, onUpdate(incoming) { Object.assign(this, incoming) } }'
  assert.match(failed(await run(code, { type: 'update', incoming: { check: 1 } })).message, /check/)
})

test('onPut, onUpgrade and onMerge reach private fields, and their copies of this lack them', async (t) => {
  const code = await bundled(t, {
    'best.js': `export default class Best {
      #score = 0; #pin = 7; seen = []
      onPut() { this.#score = 1; return { ...this, seen: Object.keys(this) } }
      onUpgrade(previous) { this.#score = previous.#score + previous['#pin']; return { ...this, seen: Object.keys(this) } }
      onMerge(siblings) {
        Object.assign(this, siblings[0].state)
        this.#score = Math.max(...siblings.map(({ state }) => state.#score))
        return { ...this, seen: Object.keys(this) }
      }
    }`
  })
  const stateOf = (score: number, pin: number) => ({ '#score': score, '#pin': pin, seen: ['seen'] })
  assert.deepEqual((await instanceOf(code)).state, stateOf(1, 7))
  assert.deepEqual(
    succeeded(await run(code, { type: 'upgrade', incoming: stateOf(2, 3) })).state,
    stateOf(5, 3)
  )
  const siblings = [stateOf(1, 1), stateOf(9, 2)].map((state, at) => ({
    state,
    version: `${at}`,
    writtenAt: at
  }))
  assert.deepEqual(
    succeeded(await run(code, { type: 'merge', siblings }, stateOf(9, 2))).state,
    stateOf(9, 1)
  )
})

test('a new instance in onUpgrade does not reset the private fields that are copied over it', async (t) => {
  const incoming = { name: 'Ann', '#score': 5 }
  for (const [body, score] of Object.entries({
    'return { ...new Best(), ...previous }': 5,
    'return { ...new Best(), ...this }': 5,
    'return Object.assign(new Best(), this)': 5,
    'Object.assign(this, { ...new Best(), ...previous })': 5,
    'const next = Object.assign(new Best(), previous); next.#score++; return next': 6,
    'Object.assign(this, new Best(), { name: previous.name })': 0
  })) {
    const code = await bundled(t, {
      'best.js': `export default class Best { name = ''; #score = 0; onUpgrade(previous) { ${body} } }`
    })
    const { state } = succeeded(await run(code, { type: 'upgrade', incoming }))
    assert.deepEqual(state, { name: 'Ann', '#score': score }, body)
  }
})

test('a copy of a stored state has its private fields', async (t) => {
  const incoming = { '#score': 5 }
  const edit = 'next.#score = (next.#score ?? 0) + 1; return next'
  const code = await bundled(t, {
    'best.js': `export default class Best {
      #score = 0
      onUpgrade(previous) { const next = structuredClone(previous); ${edit} }
      onMerge([{ state }]) { const next = { ...state }; ${edit} }
    }`
  })
  const siblings = [{ state: incoming, version: '1', writtenAt: 1 }]
  for (const event of [
    { type: 'upgrade', incoming },
    { type: 'merge', siblings }
  ] as const)
    assert.deepEqual(succeeded(await run(code, event, incoming)).state, { '#score': 6 }, event.type)
})

test('a sibling that lacks a private field erases it only if onMerge picks that sibling', async (t) => {
  const states = [{ n: 1, '#token': 'a' }, { n: 2 }]
  const siblings = states.map((state, at) => ({ state, version: `${at}`, writtenAt: at }))
  for (const [body, expected] of Object.entries({
    'return { ...a.state, ...b.state }': { n: 2, '#token': 'a' },
    'Object.assign(this, a.state, b.state)': { n: 2, '#token': 'a' },
    'return { ...b.state }': { n: 2 },
    'return b.state': { n: 2 }
  })) {
    const code = await bundled(t, {
      'a.js': `export default class { n = 0; #token; onMerge([a, b]) { ${body} } }`
    })
    const { state } = succeeded(await run(code, { type: 'merge', siblings }, states[0]))
    assert.deepEqual(state, expected, body)
  }
})

test('a class as a type has all its public members, and `this` is the deployed class', async (t) => {
  const code = await bundled(t, {
    'user.ts': `import { Entity } from './entity.ts'
      import type { Point } from './point.js'
      type Day = Date
      class Bag { size = 0; [key: string]: unknown }
      export default class User extends Entity {
        born?: Day
        #name = ''
        get name() { return this.#name }
        set name(name: string) { this.#name = name.trim() }
        private set role(role: string) {}
        take(bag: Bag, point: Point) { return [bag, point] }
      }`,
    'entity.ts': `export class Entity {
      patch(changes: Partial<this>) { Object.assign(this, changes) }
      read<K extends keyof this>(key: K) { return this[key] }
    }`,
    'point.js': `export class Point { kind = 'point'; constructor(x) { this.x = x } }`
  })
  const user = await instanceOf(code)
  await user.call('patch', { name: ' Ann ', born: 0 })
  assert.equal(await user.call('read', 'name'), 'Ann')
  assert.deepEqual(await user.call('read', 'born'), new Date(0))
  assert.deepEqual(await user.call('take', { any: 1 }, { x: 1 }), [{ any: 1 }, { x: 1 }])
  for (const changes of [{ name: 1 }, { role: 'admin' }, { extra: 1 }])
    assert.equal(failed(await user.attempt('patch', changes)).thrown, 'ARGUMENTS_INVALID')
})

test('an argument with a property that its type lacks is refused, by that name', async (t) => {
  // Unless a case names a wrong value, that is the fitting one with the property `extra`.
  const cases: [type: string, fitting: Value, wrong?: Value][] = [
    ['{ name?: string }', { name: 'a' }],
    ['{ inner: Named }', { inner: { name: 'a' } }, { inner: { name: 'a', extra: 1 } }],
    ['Named[]', [{ name: 'a' }], [{ name: 'a' }, { name: 'a', extra: 1 }]],
    ['Aged', { name: 'a', age: 1 }],
    ['Named & { age: number }', { name: 'a', age: 1 }],
    ["Named & ({ kind: 'a' } | { kind: 'b'; extra: number })", { name: 'a', kind: 'a' }],
    ['{ at: { x: number } } & { at: { y: number } }', { at: { x: 1, y: 2 } }],
    ['{ at: Named | null } & { at: { y: number } | null }', { at: { name: 'a', y: 2 } }],
    ['Named | { id: number } | null', { name: 'a', id: 1 }],
    ["{ kind: 'a' } | { kind: 'b'; extra: number }", { kind: 'a' }],
    ['Named | { extra: string }', { name: 'a' }],
    [
      '{ all: Named[] } & { all: ReadonlyArray<{ y: number }> }',
      { all: [{ name: 'a', y: 2 }] },
      { all: [{ name: 'a', y: 2, extra: 1 }] }
    ],
    ['Partial<Aged>', { age: 1 }],
    ["Partial<Omit<Aged & { extra: number }, 'extra'>>", { age: 1 }],
    ["Pick<Unknown, 'name'>", { name: 'a' }],
    ['Nameless', { age: 1 }],
    ["Record<'a' | 'b', number>", { a: 1, b: 2 }],
    ['Record<string, Named>', { any: { name: 'a' } }, { any: { name: 'a', extra: 1 } }],
    ['Partial<Typed>', { title: 'a', due: '2026-01-31' }],
    ['Partial<this>', { title: 'a' }],
    ['Tree', { children: [{ children: [] }] }, { children: [{ children: [], extra: 1 }] }]
  ]
  // These types admit any property.
  const open = [
    'Record<string, number>',
    '{ [key: string]: number }',
    'Partial<Named> & Unknown',
    'object'
  ]
  const methods = [...cases.map(([type]) => type), ...open].map(
    (type, at) => `m${at}(value: ${type}) {}`
  )
  const code = await bundled(t, {
    'typed.ts': `import type { Named } from './named.ts'
      interface Aged extends Named { age: number }
      interface Nameless extends Omit<Aged, 'name'> {}
      type Tree = { children: Tree[] }
      export default class Typed { title = ''; due?: Date; private extra = 0; ${methods.join('\n')} }`,
    'named.ts': 'export interface Named { name: string }'
  })
  const typed = await instanceOf(code)
  for (const [
    at,
    [type, fitting, wrong = { ...(fitting as object), extra: 1 }]
  ] of cases.entries()) {
    await typed.call(`m${at}`, fitting)
    const error = failed(await typed.attempt(`m${at}`, wrong))
    assert.match(error.message, /ARGUMENTS_INVALID.*the property "extra"/, type)
  }
  for (const at of open.keys()) await typed.call(`m${cases.length + at}`, { extra: 1 })
})

test('an argument that is a key of a type names only its properties', async (t) => {
  const code = await bundled(t, {
    'user.ts': `interface Profile { name: string; bio?: string }
      interface Commands { undo(): void }
      export default class User {
        name = ''
        role = 'guest'
        private pin = ''
        set(key: keyof Profile, value: string) { Object.assign(this, { [key]: value }) }
        typed<K extends keyof Profile>(key: K, value: Profile[K]) { Object.assign(this, { [key]: value }) }
        command(name: keyof Commands) { return name }
        own(key: keyof User) { return this[key] }
        open(key: keyof Record<string, number>) { return key }
      }`
  })
  const user = await instanceOf(code)
  for (const method of ['set', 'typed']) {
    for (const key of ['name', 'bio']) await user.call(method, key, 'Ann')
    for (const key of ['role', ['name']])
      assert.equal(failed(await user.attempt(method, key, 'admin')).thrown, 'ARGUMENTS_INVALID')
  }
  assert.equal(await user.call('command', 'undo'), 'undo')
  assert.equal(failed(await user.attempt('command', 'redo')).thrown, 'ARGUMENTS_INVALID')
  assert.equal(await user.call('own', 'role'), 'guest')
  assert.equal(failed(await user.attempt('own', 'pin')).thrown, 'ARGUMENTS_INVALID')
  assert.equal(await user.call('open', 'any'), 'any')
})
