// What `halley keys` prints of the pages of a node.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { type TestContext, test } from 'node:test'
import { startGateway } from '@halley/gateway'
import type { KeysPage } from 'halley'
import { FakeNode } from '../../../interfaces/gateway/test/fake-node.ts'
import { captured } from './captured.ts'

/** A node with these objects, whose pages are only half full, as if the others had been deleted. */
async function served(t: TestContext, keys: readonly string[], unread: readonly string[] = []) {
  const node = new FakeNode()
  node.listing = async ({ prefix = '', after = '', limit = 100 } = {}): Promise<KeysPage> => {
    const all = keys.filter((key) => key.startsWith(prefix) && key > after)
    const page = all.slice(0, Math.ceil(limit / 2))
    return {
      keys: page.map((key) => ({
        key,
        versions: 1,
        stateBytes: 1_234,
        codeHash: 'abcdef0123',
        writtenAt: 0
      })),
      unread,
      ...(page.length === all.length ? {} : { next: page.at(-1)! })
    }
  }
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop())
  return (...words: string[]) => captured('keys', ...words, '--node', gateway.url)
}

test('keys lists the first hundred, or all', async (t) => {
  const keys = Array.from({ length: 1_500 }, (_, at) => `k${String(at).padStart(4, '0')}`)
  const run = await served(t, keys)
  const first = (await run()).out.split('\n')
  assert.equal(first[0], '    bytes  code      key')
  assert.equal(first[100], '    1,234  abcdef01  k0099')
  assert.equal(first[101], 'this node has copies of more objects: --all lists them')
  const all = (await run('--all')).out.split('\n')
  assert.equal(all[1_500], '    1,234  abcdef01  k1499')
  assert.equal(all[1_501], 'this node has copies of 1,500 objects')
  const json = (await run('--json', '--all')).out.split('\n').map((line) => JSON.parse(line).key)
  assert.deepEqual(json, keys)
})

test('keys sends the prefix as it was typed, and prints no control characters', async (t) => {
  const run = await served(t, ['100% & a+b=\u202e1', '100% & a b=2', 'é?#/..'])
  assert.match(
    (await run('100% & a+b')).out,
    / {2}\$'100% & a\+b=\\342\\200\\2561'\n.* 1 object whose keys begin with "100% & a\+b"$/
  )
  assert.match((await run('é?#/..')).out, / {2}é\?#\/\.\.\n/)
  assert.equal(
    (await run('none')).out,
    'this node has no copies of objects whose keys begin with "none"'
  )
  assert.equal((await run('none', '--json')).out, '')
})

test('a shell turns a key with hidden characters back into that key', async (t) => {
  const keys = ["it's\u200b7", 'a\\n $HOME\u009b', 'é\u{e0041}']
  const lines = (await (await served(t, keys))()).out.split('\n').slice(1, -1)
  const words = lines.map((line) => line.split('abcdef01  ')[1]).join(' ')
  assert.doesNotMatch(words, /\p{C}/u)
  const pasted = execFileSync('bash', ['-c', `printf '%s\\n' ${words}`], { encoding: 'utf8' })
  assert.deepEqual(pasted.trimEnd().split('\n'), keys)
})

test('keys names damaged copies on standard error', async (t) => {
  const { out, err, code } = await (await served(t, ['a'], ['b']))()
  assert.match(out, / {2}a\n/)
  assert.equal(err, 'halley: not listed, because their copies at this node are damaged: b')
  assert.equal(code, 0)
})
