// Runs the chat and the test of docs/build/swarms.md.
import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { type TestContext, test } from 'node:test'
import { promisify } from 'node:util'
import { createNode } from 'halley-dht'
import { until } from '../support/wait.ts'
import { pageOf, ROOT } from './blocks.ts'

const { blocks } = pageOf('docs/build/swarms.md')
const argsOf = (file: string): string[] => {
  const program = blocks.find(({ text }) => text.startsWith(`// ${file}`))!.text
  return ['--input-type=module', '--eval', program, file]
}

function chat(t: TestContext, bootstrap: string) {
  const child = spawn(process.execPath, [...argsOf('chat.mjs'), bootstrap, 'a name'], { cwd: ROOT })
  t.after(() => child.kill())
  const peer = { child, printed: '' }
  for (const output of [child.stdout, child.stderr]) output.on('data', (bytes) => (peer.printed += bytes))
  return peer
}

test('two peers chat, and one sees the other go', async (t) => {
  const node = await createNode({ n: 1, r: 1, w: 1, workers: 1 })
  t.after(() => node.stop())
  const [ann, ben] = [chat(t, node.addresses()[0]!), chat(t, node.addresses()[0]!)]
  await until(
    () => ann.child.stdin.write('hello\n') && ben.printed.includes('hello\n'),
    () => ann.printed + ben.printed
  )
  ann.child.stdin.end('bye\n')
  assert.deepEqual(await once(ann.child, 'exit'), [0, null])
  await until(
    () => /bye\nthe peer has left the topic\n\w+ has gone\n$/.test(ben.printed),
    () => ben.printed
  )
})

test('the test passes', async () => {
  const { stdout } = await promisify(execFile)(process.execPath, argsOf('swarm.test.mjs'), {
    cwd: ROOT,
    env: { ...process.env, NODE_TEST_CONTEXT: undefined }
  })
  assert.match(stdout, /pass 1/)
})
