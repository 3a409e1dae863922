// Runs the chat and the test of docs/build/swarms.md.
import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { type TestContext, test } from 'node:test'
import { promisify } from 'node:util'
import { startMainline } from '@halley/bittorrent'
import {
  MemoryItems,
  MemorySwarms
} from '../../../packages/applications/bittorrent/test/mainline/memory.ts'
import { until } from '../../support/wait.ts'
import { pageOf, ROOT } from './blocks.ts'

const { blocks } = pageOf('docs/build/swarms.md')
const argsOf = (file: string): string[] => {
  const program = blocks.find(({ text }) => text.startsWith(`// ${file}`))!.text
  return ['--input-type=module', '--eval', program, file]
}

/** The chat gets a Mainline of its own, and no multicast, so that nothing leaves this machine. */
function chat(t: TestContext, bootstrap: readonly string[]) {
  const sources = 'mainline: true, mdns: true'
  assert.ok(argsOf('chat.mjs').join().includes(sources))
  const args = argsOf('chat.mjs').map((word) =>
    word.replace(sources, `mainline: ${JSON.stringify({ bootstrap })}`)
  )
  const child = spawn(process.execPath, [...args, 'a name'], { cwd: ROOT })
  t.after(() => child.kill())
  const peer = { child, printed: '' }
  for (const output of [child.stdout, child.stderr])
    output.on('data', (bytes) => (peer.printed += bytes))
  return peer
}

test('two peers chat, and one sees the other go', async (t) => {
  const stores = { swarms: new MemorySwarms(), items: new MemoryItems() }
  const gateway = await startMainline({ ...stores, listen: ['127.0.0.1:0'] })
  t.after(() => gateway.stop())
  const [ann, ben] = [chat(t, gateway.addresses), chat(t, gateway.addresses)]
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
