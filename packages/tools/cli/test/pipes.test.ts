// Files that are pipes, links, or standard input and output.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { lstat, readFile, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { type TestContext, test } from 'node:test'
import { isNotText, linesOf } from '@halley/cli-kit'
import { startGateway } from '@halley/gateway'
import * as fc from 'fast-check'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { LAUNCHER } from '../../../../test/support/program.ts'
import { oddTexts } from '../../../dht/model/test/odd-texts.ts'
import { FakeNode } from '../../../interfaces/gateway/test/fake-node.ts'
import { captured } from './captured.ts'

const UNIX = { skip: process.platform === 'win32' }
const LINE = '{"key": "colour", "value": "blue"}'

async function served(t: TestContext) {
  const node = new FakeNode()
  node.exporting = async () => ({
    objects: [{ key: 'k', versions: [{ value: 1 }] }],
    unread: [],
    silent: []
  })
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop())
  const folder = temporaryFolder(t)
  /** Runs a script of bash. Its standard input and output are sockets. */
  const shell = (script: string, input = '') =>
    new Promise<{ isOk: boolean; out: string; err: string }>((resolve) => {
      const words = ['-o', 'pipefail', '-c', `halley() { "$NODE" "$LAUNCHER" "$@"; }; ${script}`]
      const env = { ...process.env, NODE: process.execPath, LAUNCHER, HALLEY_NODE: gateway.url }
      const child = execFile('bash', words, { cwd: folder, env }, (error, out, err) =>
        resolve({ isOk: error === null, out, err })
      )
      child.stdin?.end(input || undefined)
    })
  return {
    node,
    folder,
    shell,
    run: (...words: string[]) => captured(...words, '--node', gateway.url)
  }
}

test('import reads pipes, and fails for one that is empty or cut off', UNIX, async (t) => {
  const { shell } = await served(t)
  assert.equal((await shell(`halley import <(echo '${LINE}')`)).out, 'imported 1 object\n')
  assert.equal((await shell('halley import /dev/stdin', LINE)).out, 'imported 1 object\n')
  assert.match((await shell('halley import <(false)')).err, /is empty \(FILE_INVALID\)/)
  const cut = await shell('halley import -', `{"halley":"export"}\n${LINE}\n{"key": "sha`)
  assert.equal(cut.isOk, false)
  assert.match(
    cut.err,
    /line 3: the export was cut off here.*at least 1 object had been imported; to resume, add --after colour/
  )
})

test('export writes to pipes, and through links', UNIX, async (t) => {
  const { shell, run, folder } = await served(t)
  const piped = await shell(
    'mkfifo pipe && { halley export pipe >/dev/null & halley import pipe; } && wait $! && test -p pipe'
  )
  assert.deepEqual([piped.isOk, piped.out], [true, 'imported 1 object\n'])
  assert.match(
    (await shell('halley export /dev/fd/1')).out,
    /^\{"halley".*\n\{"key".*\n\{"end".*\n$/
  )
  await symlink('monday', join(folder, 'latest'))
  for (const _ of ['to no file yet', 'to a file']) {
    assert.equal((await run('export', join(folder, 'latest'))).code, 0)
    assert((await lstat(join(folder, 'latest'))).isSymbolicLink())
    assert.match(await readFile(join(folder, 'monday'), 'utf8'), /"end":true/)
  }
})

test('values, code, keys and tokens come from pipes', UNIX, async (t) => {
  const { shell, node, run } = await served(t)
  const put = await shell(
    `halley put k --value-file - --code <(echo 'export default { n: 1 as number }')`,
    '{"n": 2}'
  )
  assert(put.isOk && node.last?.op === 'put', put.err)
  assert.match(
    JSON.stringify(node.last),
    /export default \{ n: 1 +\}.*"n":2|"n":2.*export default \{ n: 1 +\}/
  )
  assert.match((await shell('halley keygen - | halley sign --text x --key -')).out, /^\S{80,}\n$/)
  assert(
    (await shell('halley export --token @<(echo some-token)')).isOk,
    'each request needs the token'
  )
  assert.match((await run('put', 'k', '--value-file', '/dev/zero')).err, /too large/)
})

test('an argument that is not UTF-8 is refused', {
  skip: process.platform !== 'linux'
}, async (t) => {
  const { shell, node } = await served(t)
  assert.match((await shell(`halley set k $'caf\\xe9'`)).err, /not UTF-8/)
  assert.equal(node.asked.length, 0)
})

test('an export that is cut off at any byte is refused, unless only its last line end is missing', async (t) => {
  const { run, folder, node } = await served(t)
  const file = join(folder, 'all.jsonl')
  await run('export', file)
  const whole = await readFile(file)
  node.asked.length = 0
  for (let length = 0; length < whole.length - 1; length++) {
    await writeFile(file, whole.subarray(0, length))
    assert.match((await run('import', file)).err, /FILE_INVALID/, `${length} bytes`)
  }
  assert.equal(node.asked.length, 0)
})

test('lines are the same however their bytes arrive', async () => {
  const texts = fc.array(
    oddTexts.map((text) => JSON.stringify(text)),
    { minLength: 1 }
  )
  const ways = [fc.constantFrom('\n', '\r\n'), fc.integer({ min: 1, max: 9 })] as const
  await fc.assert(
    fc.property(texts, ...ways, async (lines, end, size) => {
      const bytes = Buffer.from(`\ufeff${lines.join(end)}`)
      const pieces = Array.from({ length: Math.ceil(bytes.length / size) }, (_, at) =>
        bytes.subarray(at * size, (at + 1) * size)
      )
      assert.deepEqual(await Readable.from(linesOf(Readable.from(pieces))).toArray(), lines)
    }),
    { seed: 32 }
  )
})

test('lines in another encoding are refused, and so is a text that ends inside a character', async () => {
  const cutOff = Buffer.from('é').subarray(0, 1)
  for (const bytes of [Buffer.from('é\n', 'latin1'), Buffer.from('a\n', 'utf16le'), cutOff])
    await assert.rejects(Array.fromAsync(linesOf(Readable.from([bytes]))), isNotText)
})
