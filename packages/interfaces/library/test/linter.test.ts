// A node lints the code of strangers, so the work has to stay within its limits.
// aso/test/lint.test.ts shows that it is linear.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { Linter } from '../src/api/linter.ts'

const write = async () => ({ versions: ['a:1'] }) as never

const address = '192.0.2.1'

/** A program of this many characters, whose only pitfall is in its last line. */
function program(name: string, characters: number): string {
  const method = (at: number) =>
    `  add${at}(item) { const all = this.lists[item.kind] ?? []; if (all.length < ${at}) all.push({ ...item }); return all },\n`
  const end = `  onPut() { comet.${name}() } }`
  let code = 'export default { lists: {},\n'
  for (let at = 0; code.length + method(at).length + end.length <= characters; at++)
    code += method(at)
  return code.padEnd(characters - end.length) + end
}

const messagesOf = ({ warnings = [] }: { warnings?: readonly { message: string }[] }) =>
  warnings.map(({ message }) => message.split(/[,:]/)[0])

test('a program of 64 KiB is checked whole, whatever the node has checked before', async () => {
  const { put } = new Linter().around({ put: write, deploy: write })
  const names = Array.from({ length: 12 }, (_, at) => `v${at}`)
  const results = await Promise.all(
    names.map((name) => put('key', { code: program(name, 65_536), address }))
  )
  assert.deepEqual(
    results.map(messagesOf),
    names.map((name) => [`comet.${name} does not exist`])
  )
})

test('larger code is stored, and its result says that it was not checked. A source map counts only above 512 KiB', async () => {
  const { put } = new Linter().around({ put: write, deploy: write })
  const mapped = (length: number) =>
    `${program('v', 1_000)}\n//# sourceMappingURL=${'a'.repeat(length)}\n`
  for (const code of [program('v', 65_537), mapped(524_288)]) {
    const result = await put('key', { code, address })
    assert.deepEqual(result.versions, ['a:1'])
    assert.match(messagesOf(result).join(), /^a node does not check code above 64 KiB/)
  }
  assert.deepEqual(messagesOf(await put('key', { code: mapped(70_000), address })), [
    'comet.v does not exist'
  ])
})

/** Counts the turns of the event loop. */
function turnCounter(t: TestContext) {
  const counter = { turns: 0 }
  const count = () => {
    counter.turns++
    next = setImmediate(count)
  }
  let next = setImmediate(count)
  t.after(() => clearImmediate(next))
  return counter
}

test('during a flood, the event loop turns between any two checks, and the clients take turns', async (t) => {
  const { put } = new Linter().around({ put: write, deploy: write })
  const counter = turnCounter(t)
  const ended = new Map<number, string>()
  const start = (name: string, from: string) =>
    put('key', { code: program(name, 2_000), address: from }).then(() =>
      ended.set(counter.turns, name)
    )
  await Promise.all([
    ...['a', 'b', 'c'].map((name) => start(name, address)),
    start('other', '198.51.100.1')
  ])
  assert.deepEqual([...ended.values()], ['a', 'other', 'b', 'c'])
})

test('while a large program is checked, the node is free to answer others', async (t) => {
  const { put } = new Linter().around({ put: write, deploy: write })
  await put('key', { code: program('small', 1_000), address })
  const counter = turnCounter(t)
  await put('key', { code: program('large', 50_000), address })
  assert.ok(counter.turns > 10, `${counter.turns} turns of the event loop`)
})

test('the code of a client that has hung up is not checked', async () => {
  const { put } = new Linter().around({ put: write, deploy: write })
  const code = program('v', 1_000)
  assert.deepEqual(messagesOf(await put('key', { code, address, signal: AbortSignal.abort() })), [])
  assert.deepEqual(messagesOf(await put('key', { code, address })), ['comet.v does not exist'])
})

test('a long list of warnings says how many it omits', async () => {
  const { put } = new Linter().around({ put: write, deploy: write })
  const code = `export default { ${Array.from({ length: 23 }, (_, at) => `get${at}: () => this.n`)} }`
  const { warnings = [] } = await put('key', { code, address: '192.0.2.1' })
  assert.deepEqual(warnings.slice(20), [{ message: '"halley try" shows 3 more of these warnings' }])
})

test('a write that fails keeps its error', async () => {
  const refuse = () => Promise.reject(new Error('refused'))
  const { deploy } = new Linter().around({ put: refuse, deploy: refuse })
  await assert.rejects(deploy('key', { code: program('v', 1_000) }), /^Error: refused$/)
})

test('a deploy warns of a counter of gets', async (t) => {
  t.mock.method(console, 'warn', () => {})
  const { deploy } = new Linter().around({ put: write, deploy: write })
  const { warnings } = await deploy('k', {
    code: 'export default { n: 0, onGet() { return ++this.n } }'
  })
  assert.match(JSON.stringify(warnings), /CONFLICT/)
})
