// A program's own streams share a relayed connection with the messages of its node.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  type CreateNodeOptions,
  createNode
} from '../../../packages/interfaces/library/src/index.ts'
import { until } from '../../support/wait.ts'

const FILE = new Uint8Array(2 ** 20)

test('writes that need a peer succeed while downloads from it fill the relay', {
  timeout: 120_000
}, async (t) => {
  const start = async (options: CreateNodeOptions) => {
    const node = await createNode({ secrets: ['a'.repeat(64)], workers: 1, ...options })
    t.after(() => node.stop())
    return node
  }
  const relay = await start({ listen: ['/ip4/127.0.0.1/tcp/0'] })
  const behind = { listen: [], bootstrap: relay.addresses() }
  const [near, far] = [await start(behind), await start(behind)]
  await far.libp2p.handle('/file/1.0.0', async (stream) => {
    stream.send(FILE)
    await stream.close()
  })
  const write = () => near.set('k', 1, { w: 3 })
  await until(() => write().then(Boolean, () => false), 'all three nodes')
  const download = async () => {
    let bytes = 0
    for await (const chunk of await near.libp2p.dialProtocol(far.libp2p.peerId, '/file/1.0.0'))
      bytes += chunk.byteLength
    return bytes
  }
  let isOver = false
  const downloads = Promise.all(Array.from({ length: 6 }, download)).finally(() => {
    isOver = true
  })
  while (!isOver) await write()
  assert.deepEqual(await downloads, Array(6).fill(FILE.length))
})
