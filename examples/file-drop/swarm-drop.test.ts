// Tests swarm-drop.ts: the receiver needs the code, and notices a sender that leaves.
// test/networks/nat/file-drop.ts also runs both sides between two routers.
import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { type TestContext, test } from 'node:test'
import { promisify } from 'node:util'
import { createNode } from 'halley-dht'

async function start(t: TestContext) {
  const node = await createNode({ n: 1, r: 1, w: 1, workers: 1 })
  t.after(() => node.stop())
  const args = [`${import.meta.dirname}/swarm-drop.ts`, node.addresses()[0]!]
  return {
    node,
    args,
    receive: (code: string) =>
      promisify(execFile)(process.execPath, [...args, 'receive', code], { maxBuffer: 2 ** 23 })
  }
}

test('the receiver gets the file only with the code', async (t) => {
  const { args, receive } = await start(t)
  const sender = spawn(process.execPath, [...args, 'send', import.meta.filename], {
    stdio: ['ignore', 'pipe', 'inherit']
  })
  t.after(() => sender.kill())
  const { value: code = '' } = await createInterface({ input: sender.stdout })
    [Symbol.asyncIterator]()
    .next()
  assert.equal((await receive(code)).stdout, readFileSync(import.meta.filename, 'utf8'))
  await assert.rejects(receive(code.slice(0, -1)), { code: 1, stderr: /nobody offers a file/ })
})

test('the receiver fails if the sender leaves in the middle', async (t) => {
  const { node, receive } = await start(t)
  const code = `${node.id}-secret`
  const swarm = await node.topics.join(code)
  // This write is done only when the receiver has read a part of it.
  swarm.on('peer', (socket) => socket.write(Buffer.alloc(2 ** 22), () => swarm.leave()))
  await swarm.ready()
  await assert.rejects(receive(code), { code: 1, stderr: /the peer has left the topic/ })
})
