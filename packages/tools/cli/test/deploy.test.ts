// Tests halley deploy and halley set, and the notices of halley put when its result may be
// unexpected.
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test, { type TestContext } from 'node:test'
import { startGateway } from '@halley/gateway'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import {
  conflictOf,
  FakeNode,
  GOT,
  INSPECTED,
  WRITTEN
} from '../../../interfaces/gateway/test/fake-node.ts'
import { type Captured, captured, GREETING } from './captured.ts'

async function served(
  t: TestContext
): Promise<{ node: FakeNode; ask: (...args: string[]) => Promise<Captured> }> {
  const node = new FakeNode()
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop())
  return { node, ask: (...args) => captured(...args, '--node', gateway.url) }
}

test('deploy sends the code without its types, and shows a dry run', async (t) => {
  const { node, ask } = await served(t)
  const file = join(temporaryFolder(t), 'k.aso.ts')
  await writeFile(file, 'export default { n: 1 as number }')
  const options = { code: 'export default { n: 1           }', address: '127.0.0.1' }
  assert.match((await ask('deploy', 'k', file)).out, /^k runs /)
  assert.partialDeepStrictEqual(node.last, { op: 'deploy', key: 'k', options })
  assert.ok(!JSON.stringify(node.last).includes('dryRun'))
  node.putting = async () => ({ ...WRITTEN, versions: [], value: { n: 2 } })
  assert.match(
    (await ask('deploy', 'k', file, '--dry-run')).out,
    /"n": 2\n\}\n.*Nothing was changed\.$/
  )
  assert.partialDeepStrictEqual(node.last, {
    op: 'deploy',
    key: 'k',
    options: { ...options, dryRun: true }
  })
  node.putting = async () => ({ ...WRITTEN, versions: [] })
  assert.match((await ask('deploy', 'k', file)).out, /runs this code already/)
})

test('deploy gives the warnings of try, and deploys all the same', async (t) => {
  const { node, ask } = await served(t)
  const file = join(temporaryFolder(t), 'k.aso.js')
  await writeFile(
    file,
    'const more = { onUpdate() {} }\nexport default { ...more, onPut() { globalThis.n = 1 },\n onGet: () => this.codes }'
  )
  const { code, err } = await ask('deploy', 'k', file)
  assert.deepEqual([code, node.last?.op], [0, 'deploy'])
  const notes = err
    .trim()
    .split('\n')
    .map((line) => line.replace(`note: ${file}`, ''))
  assert.deepEqual(
    notes.map((note) => note.split(' ').slice(0, 4).join(' ')),
    [':2:37: a handler changes', ':3:15: onGet is an']
  )
  const tried = await captured('try', file, '--event', 'put')
  for (const note of notes) assert.ok(tried.out.includes(note), note)
  assert.equal(JSON.parse((await ask('deploy', 'k', file, '--json')).out).warnings.length, 2)
})

test('set takes JSON, or else text', async (t) => {
  const { node, ask } = await served(t)
  const table: [words: string[], value: unknown][] = [
    [['blue'], 'blue'],
    [['two words'], 'two words'],
    [['42'], 42],
    [['-5'], -5],
    [['0123'], '0123'],
    [['{"a": [1]}'], { a: [1] }],
    [['"42"'], '42'],
    // As the shell of Windows passes them on.
    [["'two words'"], 'two words'],
    [['{a: 1}'], { a: 1 }],
    [['12345678901234567890'], '12345678901234567890'],
    [['42', '--text'], '42'],
    [['', '--ttl', '1s'], ''],
    [['null', '--json-value'], null]
  ]
  for (const [words, value] of table) {
    const { code, err } = await ask('set', 'k', ...words)
    assert.equal(code, 0, err)
    assert(node.last?.op === 'set')
    assert.deepEqual(node.last.value, value)
  }
  const asked = node.asked.length
  for (const words of [
    ['{colour: blue}'],
    ['[blue]'],
    ['blue', '--json-value'],
    ['{a: 1}', '--json-value']
  ]) {
    const { code, err } = await ask('set', 'k', ...words)
    assert.equal(code, 2, words.join(' '))
    assert.match(err, /not JSON.*--text/)
  }
  assert.equal(node.asked.length, asked)
})

test('put says where nothing has changed, and where there are several versions', async (t) => {
  const { node, ask } = await served(t)
  node.putting = async () => ({ ...WRITTEN, versions: [], code: 'ab' })
  assert.match(
    (await ask('put', 'k', '--code', GREETING)).out,
    /^k is unchanged, because it has this code/
  )
  node.putting = async () => ({ ...WRITTEN, versions: [], code: 'ab', value: [1] })
  const kept = await ask('put', 'k', '--value', '1', '--update')
  assert.match(kept.out, /^k is unchanged, because its onUpdate kept it\n {2}answer +\[1\]/)
  node.putting = async () => ({ ...WRITTEN, concurrent: ['a:1', 'b:1'] })
  assert.match(
    (await ask('put', 'k', '--value', '1')).out,
    /2 concurrent versions.*\n {2}halley get k$/
  )
  node.putting = async () => ({ ...WRITTEN, code: 'ab', concurrent: ['a:1', 'b:1'] })
  const updated = await ask('put', 'k', '--value', '1', '--update')
  assert.match(updated.out, /2 concurrent versions.*\n {2}halley get k$/)
})

test('the advice for concurrent versions never removes code', async (t) => {
  const { node, ask } = await served(t)
  node.getting = async () => conflictOf([1, 2].map((value) => ({ value, version: `a:${value}` })))
  const active = { ...INSPECTED.versions[0]!, handlers: ['onUpdate'] }
  const { codeHash: _, ...plain } = active
  const advice = async (...versions: typeof INSPECTED.versions) => {
    node.inspecting = async () => ({ ...INSPECTED, versions })
    return (await ask('get', 'k')).out
  }
  assert.match(await advice(plain, plain), /halley put k --value … --context ctx\.1$/)
  assert.match(
    await advice(active, active),
    /halley deploy k FILE\n.*\n {2}halley put k --value … --update --context ctx\.1$/
  )
  assert.match(await advice(active, { ...active, handlers: [] }), /halley deploy k FILE$/)
  assert.match(
    (await ask('inspect', 'note/a')).out,
    /halley deploy FILE .*instance of the class note/
  )
  const upgradeFailure = { codeHash: 'ab', code: 'HANDLER_THREW' }
  assert.match(
    await advice(active, { ...active, upgradeFailure }),
    /onUpgrade.*\n {2}halley deploy k FILE$/
  )
  assert.match(await advice(active, plain), /halley set k VALUE --update$/)
})

test('get shows the value and the siblings of versions that do not conflict', async (t) => {
  const { node, ask } = await served(t)
  const siblings = [1, 2].map((value) => ({ value, version: `a:${value}` }))
  node.getting = async () => ({ ...GOT, value: 2, version: 'a:2', siblings })
  const { code, out } = await ask('get', 'k')
  assert.equal(code, 0)
  assert.match(out, /^2\n {2}version +a:2\n {2}sibling +a:1 1\n/)
})
