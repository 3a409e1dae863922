// Tests the commands that concern an object's code: `halley put` with --code, --update and --pin,
// and `halley source`.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test, { type TestContext } from 'node:test'
import { promisify } from 'node:util'
import { startGateway } from '@halley/gateway'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { LAUNCHER } from '../../../../test/support/program.ts'
import { FakeNode } from '../../../interfaces/gateway/test/fake-node.ts'
import { captured, lastRequest } from './captured.ts'

const PIN = '5e'.repeat(32)

async function served(
  t: TestContext
): Promise<{ node: FakeNode; ask: (...args: string[]) => ReturnType<typeof captured> }> {
  const node = new FakeNode()
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop())
  return { node, ask: (...args) => captured(...args, '--node', gateway.url) }
}

test('put --update reaches the node', async (t) => {
  const { node, ask } = await served(t)
  assert.equal((await ask('put', 'k', '--value', '1', '--update')).code, 0)
  const options = { address: '127.0.0.1', update: true, value: 1 }
  assert.deepEqual(lastRequest(node), { op: 'put', key: 'k', options })
})

test('put --pin reaches the node, and needs a complete hash', async (t) => {
  const { node, ask } = await served(t)
  assert.equal((await ask('get', 'k', '--pin', PIN)).code, 0)
  assert.deepEqual(lastRequest(node), {
    op: 'get',
    key: 'k',
    options: { address: '127.0.0.1', pin: PIN }
  })
  assert.equal((await ask('put', 'k', '--value', '1', '--pin', PIN)).code, 0)
  const options = { address: '127.0.0.1', pin: PIN, value: 1 }
  assert.deepEqual(lastRequest(node), { op: 'put', key: 'k', options })
  assert.equal((await ask('get', 'k', '--pin', '5e')).code, 2)
})

test('put removes the types of TypeScript', async (t) => {
  const { node, ask } = await served(t)
  const file = join(temporaryFolder(t), 'k.aso.ts')
  await writeFile(file, 'export default { n: 1 as number }')
  assert.equal((await ask('put', 'k', '--code', file)).code, 0)
  const options = { address: '127.0.0.1', code: 'export default { n: 1           }' }
  assert.deepEqual(lastRequest(node), { op: 'put', key: 'k', options })
})

test('source prints only the code of a single version, so that it can be saved', async (t) => {
  const { node, ask } = await served(t)
  const source = 'export default {\n\tsource: "public"\n}\n'
  node.sourcing = async () => [{ version: 'a:1', hash: PIN, source }]
  assert.equal((await ask('source', 'k')).out, source.trimEnd())
  assert.deepEqual(JSON.parse((await ask('source', 'k', '--json')).out).sources[0], {
    version: 'a:1',
    hash: PIN,
    source
  })
})

test('source writes the code to a pipe unchanged', async (t) => {
  const node = new FakeNode()
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop())
  const source = '// \u200f\u001b\r\nexport default {}\r\n\r\n '
  node.sourcing = async () => [{ version: 'a:1', hash: PIN, source }]
  const { stdout } = await promisify(execFile)(process.execPath, [
    LAUNCHER,
    'source',
    'k',
    '--node',
    gateway.url
  ])
  assert.equal(stdout, source)
})

test('a command that prints a key need not escape it', async (t) => {
  const { ask } = await served(t)
  assert.match((await ask('delete', 'k\u009b2J\u202e')).out, /^deleted k\\u009b2J\\u202e\n/)
})

test('source names each of several versions, and prints no control characters', async (t) => {
  const { node, ask } = await served(t)
  node.sourcing = async () => [
    { version: 'a:1', hash: PIN, source: '// \u001b[2J\u202e' },
    { version: 'b:1', hash: PIN, source: '// b' }
  ]
  const { out } = await ask('source', 'k')
  assert.equal(
    out,
    `// version a:1, sha256 ${PIN}\n// \\u001b[2J\\u202e\n// version b:1, sha256 ${PIN}\n// b`
  )
})

test('code that sends is stored with a warning, unless it is ordered', async (t) => {
  const { ask } = await served(t)
  const file = join(temporaryFolder(t), 'k.aso.js')
  await writeFile(file, `export default { onUpdate() { comet.send('shop/1').buy() } }`)
  for (const words of [
    ['put', 'k', '--code', file],
    ['deploy', 'k', file]
  ]) {
    const [plain, ordered] = [await ask(...words), await ask(...words, '--ordered')]
    assert.match(plain.err, /^warning: this code uses comet.send.*add --ordered/)
    assert.deepEqual([plain.code, ordered.code, ordered.err], [0, 0, ''])
  }
})
