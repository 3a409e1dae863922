// Tests dates, maps and sets on their way through the interpreter's heap, where the host reads what
// the interpreter cannot serialise.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { createSandbox, type Value } from '../src/index.ts'
import { comparable, event, get, object, reply } from './support.ts'

const sandbox = await createSandbox({ workers: 1 })
after(() => sandbox.close())

test('beside a Map, every other value leaves the heap as it does without one', async () => {
  for (const expression of [
    '[0, -1, 2 ** 31, -(2 ** 31), 0.5, -0, 1e300, true, false, null, "", "é", "😀".repeat(40)]',
    '[0n, 1n, -1n, 127n, 128n, -128n, -129n, 2n ** 31n, -(2n ** 31n), 2n ** 63n, -(2n ** 200n)]',
    '((a, b) => [a + b + a, a + a])("x".repeat(9000), "ü😀".repeat(300))',
    '((bytes) => [bytes.subarray(1, 3), bytes, bytes, new Uint8Array(99)])(Uint8Array.of(1, 2, 3, 4))',
    '((part) => [Uint8Array.of(1), new Date(5), part, { part }])({ a: [1] })',
    '((it) => (delete it.b, it))({ z: 1, b: 2, 7: 3, [2 ** 31 - 1]: 4, "😀": 5, [Symbol()]: 6, u: undefined })',
    'Object.defineProperty({ a: 1 }, "hidden", { get () { throw 1 } })',
    '[Object.freeze([1, 2]), Object.assign([1], { extra: 2 }), Object.assign(Array(2), { 1: 1, 0: 0 })]',
    'new (class Point { x = 1; #y = 2 })'
  ]) {
    const [alone, beside] = [
      await reply(sandbox, `return ${expression}`),
      await reply(sandbox, `return [new Map(), ${expression}]`)
    ]
    assert.deepEqual(beside, [new Map(), alone], expression)
  }
})

test('each change of a cached state is noticed, and a read is none', async () => {
  const fresh = () => ({
    at: new Date(5),
    map: new Map([
      ['a', 1],
      ['b', 2]
    ]),
    set: new Set([1, 2])
  })
  const changes = [
    'this.at.setUTCFullYear(2000)',
    'this.map.set("a", 3)',
    'this.map.set("c", 3)',
    'this.map.delete("b")',
    'this.map.delete("a"); this.map.set("a", 1)',
    'const keys = local.keys = this.set.keys(); keys.next(); this.set.delete(1); globalThis.kept = keys; delete local.keys',
    'this.set.clear()',
    'this.set = [1, 2]'
  ]
  const code = object(
    'onGet ({ payload })',
    changes.map((change, at) => `if (payload === ${at}) { ${change} }`).join('\n')
  )
  for (const [payload, change] of [[-1, ''] as const, ...changes.entries()]) {
    const expected = fresh()
    new Function('local', change.replace('globalThis.kept = keys;', '')).call(expected, {})
    for (let run = 0; run < 3; run++) {
      const outcome = await get(sandbox, '', {
        code,
        state: fresh(),
        event: event('get', { caller: { id: 'a', payload } })
      })
      assert.ok(outcome.ok && outcome.chain === undefined, comparable(outcome))
      assert.deepEqual([outcome.stateChanged, outcome.state], [change !== '', expected], change)
      assert.deepEqual([...(outcome.state as typeof expected).map], [...expected.map])
    }
  }
})

test('a module that replaces what belongs to Map and Set does not run on their way', async () => {
  const head = `for (const { prototype } of [Map, Set, Array]) for (const name of ['set', 'add', 'forEach', 'entries', Symbol.iterator])
    prototype[name] = () => { throw new Error('ran') }
    Function.prototype.call = globalThis.Map = globalThis.Set = undefined`
  const state = { map: new Map([[new Set([1]), new Set([2])]]) }
  assert.deepEqual(
    await reply(sandbox, '', { code: object('onGet ()', 'return this', head), state }),
    state
  )
})

test('reading a large Map costs the handler no instructions, and any stored collection can be read again', async () => {
  const numbers = (length: number) => Array.from({ length }, (_, at) => at)
  const instructions = new Set<number>()
  for (const it of [
    new Set(),
    new Set(numbers(30_000)),
    new Map(numbers(15_000).map((at) => [at, 0])),
    new Set(numbers(50_000).map(() => [])),
    new Set(numbers(20_000).map(() => new Map())),
    new Set(numbers(4_000).map(() => new Set([null, true, false, '', ...numbers(12)])))
  ] as ReadonlySet<Value>[]) {
    const outcome = await get(sandbox, 'this.size = this.it.size', { state: { it } })
    assert.ok(outcome.ok && outcome.chain === undefined, comparable(outcome))
    assert.equal((outcome.state as { size: number }).size, it.size)
    instructions.add(outcome.usage.instructions)
  }
  assert.equal(instructions.size, 1)
})

test('what only sharing makes too large is too large in a Map, too', async () => {
  for (const body of [
    'let a = 1; for (let i = 0; i < 40; i++) a = new Map([[1, a], [2, a]]); return a',
    'const text = "x".repeat(30_000); return [new Map(), Array(2_000).fill(text)]',
    'let text = "x".repeat(9_000); for (let i = 0; i < 16; i++) text += text; return [new Map(), text]'
  ]) {
    const outcome = await get(sandbox, body)
    assert.equal(!outcome.ok && outcome.error.code, 'STATE_TOO_LARGE', body)
  }
})
