// A node lints the code of strangers, so the work has to stay within its limits.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Linter } from '../src/api/linter.ts'

const write = async () => ({ versions: ['a:1'] }) as never

/** Each call makes the linter search the whole method. So the work is quadratic. */
const slow = (name: string) =>
  `const s = { m() { ${'a;'.repeat(15_000)} } }; export default { ${name}: 1, onget() { ${'s.m();'.repeat(5_000)} } }`

test('code that is slow to lint is stored, and its names are still checked when the time is used up', async (t) => {
  const { put } = new Linter().around({ put: write, deploy: write })
  const begun = process.threadCpuUsage()
  for (let at = 0; at < 100; at++) {
    const { versions, warnings = [] } = await put('key', { code: slow(`v${at}`), address: '192.0.2.1' })
    assert.deepEqual(versions, ['a:1'])
    assert.match(
      warnings.map(({ message }) => message).join(),
      /^onget is not a handler.*had time to check only the names/
    )
  }
  const seconds = process.threadCpuUsage(begun).user / 1e6
  t.diagnostic(`${seconds} s of CPU`)
  assert.ok(seconds < 5, 'a hundred checks would take 15 s')
})

test('a long list of warnings says how many it omits', async () => {
  const { put } = new Linter().around({ put: write, deploy: write })
  const code = `export default { ${Array.from({ length: 23 }, (_, at) => `onEvent${at}() {}`)} }`
  const { warnings = [] } = await put('key', { code, address: '192.0.2.1' })
  assert.deepEqual(warnings.slice(20), [{ message: '"halley try" shows 3 more of these warnings' }])
})

test('a write that fails keeps its error', async () => {
  const refuse = () => Promise.reject(new Error('refused'))
  const { deploy } = new Linter().around({ put: refuse, deploy: refuse })
  await assert.rejects(deploy('key', { code: slow('v') }), /^Error: refused$/)
})
