// A client that has stopped reading costs a node bounded disk and memory.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { get, type IncomingMessage } from 'node:http'
import { join } from 'node:path'
import { test } from 'node:test'
import { createNode } from 'halley'
import { saveCopy } from 'halley/internal'
import { WebSocket } from 'ws'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { assertSkipsPongs } from '../../../../test/support/pings.ts'
import { startGateway } from '../src/start.ts'
import { served } from './served.ts'

const MiB = 1024 * 1024
const ALONE = { n: 1, r: 1, w: 1, workers: 0 }

test('the database stops growing under a copy that is not read, and the copy is whole when it is', async (t) => {
  const running: { stop(): Promise<unknown> }[] = []
  // Hooks run in order, so this one stops everything before `temporaryFolder` removes the folder.
  t.after(async () => {
    for (const one of running.toReversed()) await one.stop()
  })
  const folder = temporaryFolder(t)
  const node = await createNode({ ...ALONE, data: join(folder, 'node') })
  running.push(node)
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  running.push(gateway)
  const keys = Array.from({ length: 32 }, (_, at) => `k${at}`)
  const writeAll = async (value: Uint8Array): Promise<void> => {
    for (const key of keys) await node.set(key, value)
  }
  const before = new Uint8Array(randomBytes(MiB / 2))
  await writeAll(before)
  const [response] = (await once(get(`${gateway.url}/v1/copy`), 'response')) as [IncomingMessage]
  try {
    // Each round overwrites 16 MiB. With the snapshot open, all of that would be added to the file.
    const sizeAfter = async (rounds: number): Promise<number> => {
      for (let round = 0; round < rounds; round++)
        await writeAll(new Uint8Array(randomBytes(MiB / 2)))
      return node.status().disk?.databaseBytes ?? Number.NaN
    }
    let size = await sizeAfter(0)
    for (let grown = Infinity; grown > 8 * MiB;) {
      grown = (await sizeAfter(4)) - size
      size += grown
      assert.ok(size < 600 * MiB, `the database has grown to ${size} bytes`)
    }
    await saveCopy(join(folder, 'copy'), response)
  } finally {
    response.destroy()
  }
  const restored = await createNode({ ...ALONE, data: join(folder, 'copy') })
  running.push(restored)
  for (const key of keys) assert.deepEqual((await restored.get(key)).value, before)
})

test('a WebSocket queues no pong for each ping', async (t) => {
  const { gateway } = await served(t)
  const socket = new WebSocket(`${gateway.url.replace('http', 'ws')}/v1/socket`)
  try {
    await once(socket, 'open')
    await assertSkipsPongs(socket)
  } finally {
    socket.terminate()
  }
})
