// Every state that was accepted can be loaded, returned, changed, merged and upgraded, also in the
// shapes that take the most heap.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { createSandbox, type Invocation, type Value } from '../src/index.ts'
import { DEFAULT_LIMITS } from '../src/limits.ts'
import { encodedSize } from '../src/values/size.ts'
import { comparable, event, get } from './support.ts'

const sandbox = await createSandbox({ workers: 0 })
after(() => sandbox.close())

const { stateBytes, memoryBytes } = DEFAULT_LIMITS

/** A state of exactly the limit. */
function full(item: (at: number) => Value): { items: Value[]; rest: string } {
  const items: Value[] = []
  for (
    let size = 30;
    size + encodedSize(item(items.length)) < stateBytes;
    size += encodedSize(items.at(-1)!)
  )
    items.push(item(items.length))
  let rest = ''
  for (
    let left = stateBytes - encodedSize({ items, rest });
    left > 0;
    left = stateBytes - encodedSize({ items, rest })
  )
    rest += '.'.repeat(Math.max(1, left - 1))
  assert.equal(encodedSize({ items, rest }), stateBytes)
  return { items, rest }
}

const CODE = `export default {
  onGet () { return { items: this.items, count: this.items.length, rest: this.rest } },
  onUpdate ({ grow }) { if (grow) this.rest += '.'; else this.items = this.items.slice(1) },
  onTimer () { this.items = []; local.items = [] },
  onMerge (siblings) { return siblings[0].state },
  onUpgrade (previous) { return { items: previous.items.slice(-5) } }
}`

async function finish(invocation: Omit<Invocation, 'code'>) {
  const outcome = await sandbox.invoke({ code: CODE, ...invocation })
  if (!outcome.ok || outcome.chain !== undefined) assert.fail(comparable(outcome))
  return outcome
}

const SHAPES: Record<string, (at: number) => Value> = {
  'empty objects': () => ({}),
  'tiny arrays': (at) => [at % 9],
  'short texts': () => 'é',
  'objects that differ in their names': (at) => ({ [at]: 1 }),
  records: (id) => ({ id, title: `part ${id}`, at: 1e12 + id, key: new Uint8Array(2) })
}

for (const [name, item] of Object.entries(SHAPES)) {
  test(`a full state of ${name}`, async () => {
    const state = full(item)
    const { length } = state.items
    const lengthOf = (value: Value | undefined) => (value as typeof state).items.length
    assert.equal(lengthOf((await finish({ state, event: event('get') })).reply), length)
    const shrunk = await finish({
      state,
      local: state,
      event: event('update', { incoming: state })
    })
    assert.equal(lengthOf(shrunk.state), length - 1)
    assert.equal(lengthOf((await finish({ state, local: state, event: event('timer') })).state), 0)
    const siblings = Array(4).fill({ state })
    assert.equal(
      lengthOf((await finish({ state: {}, event: event('merge', { siblings }) })).state),
      length
    )
    assert.equal(
      lengthOf((await finish({ event: event('upgrade', { incoming: state }) })).state),
      5
    )

    const grown = await sandbox.invoke({
      code: CODE,
      state,
      event: event('update', { incoming: { grow: true } })
    })
    assert.ok(!grown.ok)
    const { code, used = 0, allowed, handler } = grown.error
    assert.deepEqual([code, allowed, handler], ['STATE_TOO_LARGE', stateBytes, 'onUpdate'])
    assert.ok(used === stateBytes + 1 || used === stateBytes + 2, `${used}`)
  })
}

test('the limits of a handler with a large state are exact, and the same whether the state is built or found in the cache', async () => {
  const state = full(SHAPES.records!)
  const runs = []
  for (let round = 0; round < 3; round++) runs.push(await get(sandbox, 'return 1', { state }))
  assert.equal(new Set(runs.map(comparable)).size, 1)
  const { instructions, memory, extra = 0 } = runs[0]!.usage
  assert.ok(instructions < 10 && memory < 1_000 && extra > 0)

  // The heap that an input takes depends a little on the code: the interpreter's tables may grow
  // while either is read.
  const { usage } = await get(sandbox, 'new ArrayBuffer(1000000)', { state })
  const allowed = memoryBytes + (usage.extra ?? 0)
  assert.ok((await get(sandbox, `new ArrayBuffer(${allowed - 1_000})`, { state })).ok)
  for (const [body, expected] of [
    [`new ArrayBuffer(${allowed + 1_000})`, 'MEMORY_EXCEEDED'],
    ['for (;;);', 'INSTRUCTIONS_EXCEEDED'],
    ['/(a+)+b/.test("a".repeat(50))', 'STEPS_EXCEEDED']
  ]) {
    const outcome = await get(sandbox, body!, { state })
    assert.equal(outcome.ok || outcome.error.code, expected)
  }
})

test('a handler with a large state can wait, and can receive a large result', async () => {
  const state = full(SHAPES['empty objects']!)
  const code =
    'export default { async onGet () { return this.items.length + (await comet.get("other")).items.length } }'
  const waiting = await sandbox.invoke({ code, state, event: event('get') })
  assert.ok(waiting.ok && waiting.chain !== undefined)
  assert.ok((await get(sandbox, 'return 1')).ok)
  const outcome = await sandbox.resume(waiting.chain, [{ id: 1, ok: true, value: state }])
  assert.equal(outcome.ok && outcome.reply, 2 * state.items.length)
})

test('a state above a lowered limit can be read and shrunk, but not grown', async () => {
  const given = { state: full(SHAPES.records!), limits: { stateBytes: 1_000 } }
  await finish({ ...given, event: event('get') })
  await finish({ ...given, event: event('load') })
  assert.ok((await finish({ ...given, event: event('update', { incoming: {} }) })).stateChanged)
  for (const refused of [event('update', { incoming: { grow: true } }), event('put')]) {
    const outcome = await sandbox.invoke({ code: CODE, ...given, event: refused })
    assert.equal(outcome.ok || outcome.error.code, 'STATE_TOO_LARGE')
  }
})

test('initial data that expand far beyond the limit are refused without being written out', async () => {
  const code = 'export default { items: Array(300).fill(Array(300).fill({})) }'
  const outcome = await sandbox.invoke({
    code,
    event: event('load'),
    limits: { stateBytes: 1_000 }
  })
  assert.ok(
    !outcome.ok && outcome.error.code === 'STATE_TOO_LARGE' && (outcome.error.used ?? 0) < 1_010
  )
})

test('names that collide are refused before the state can no longer be loaded', async () => {
  const code = `export default { onUpdate ({ from, drop }) {
    if (drop) delete this[65536]
    else for (let at = from; at < from + 100; at++) this[at * 65536] = 1
  } }`
  let state: Value = {}
  for (let from = 0; ; from += 100) {
    const outcome = await sandbox.invoke({
      code,
      state,
      event: event('update', { incoming: { from } })
    })
    if (!outcome.ok) {
      assert.match(
        `${outcome.error.code}: ${outcome.error.message}`,
        /^STATE_TOO_LARGE: .* collide/
      )
      break
    }
    state = outcome.state!
  }
  const shrunk = await sandbox.invoke({
    code,
    state,
    event: event('update', { incoming: { drop: true } })
  })
  assert.ok(shrunk.ok && shrunk.stateChanged, comparable(shrunk))
})
