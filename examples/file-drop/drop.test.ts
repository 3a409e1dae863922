// Tests drop.ts. Each test runs one side of it, and plays the other side of its protocol.
import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { createNode } from 'halley-dht'

test('the sender gives the file only to a peer that knows the code', async (t) => {
  const node = await createNode({ n: 1, r: 1, w: 1, workers: 1 })
  t.after(() => node.stop())
  const args = [
    `${import.meta.dirname}/drop.ts`,
    node.addresses()[0]!,
    'send',
    import.meta.filename
  ]
  const sender = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  t.after(() => sender.kill())
  const { value: code = '' } = await createInterface({ input: sender.stdout })
    [Symbol.asyncIterator]()
    .next()
  const [peer] = await node.topics.find(code)
  const ask = async (text: string) => {
    const stream = await node.libp2p.dialProtocol(peer!.multiaddrs, '/drop/1.0.0')
    stream.send(Buffer.from(text))
    return Buffer.concat(await Array.fromAsync(stream, (chunk) => chunk.subarray()))
  }
  await assert.rejects(ask(peer!.id), { name: 'StreamResetError' })
  assert.deepEqual(await ask(code), readFileSync(import.meta.filename))
  assert.ok(code.endsWith(`.${readFileSync(import.meta.filename).length}`))
})

test('the receiver fails if the stream ends before the file does', async (t) => {
  const node = await createNode({ n: 1, r: 1, w: 1, workers: 1 })
  t.after(() => node.stop())
  await node.libp2p.handle('/drop/1.0.0', async (stream) => {
    stream.send(Buffer.from('abc'))
    await stream.close()
  })
  const code = `${node.id}-secret.4`
  await node.topics.announce(code)
  const args = [`${import.meta.dirname}/drop.ts`, node.addresses()[0]!, 'receive', code]
  await assert.rejects(promisify(execFile)(process.execPath, args), {
    code: 1,
    stderr: /after 3 of 4 bytes/
  })
})
