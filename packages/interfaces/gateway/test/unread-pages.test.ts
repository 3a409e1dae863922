// Clients that do not read a page's files share them with the node's cache, and are charged for
// those that have left it.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { get, type IncomingMessage } from 'node:http'
import { test } from 'node:test'
import { PAGE_LIMITS } from '@halley/class-model'
import { sha256 } from '@halley/model'
import { createNode } from 'halley'
import { startGateway } from '../src/start.ts'

const LOOPBACK = { host: '127.0.0.1', port: 0 }

test('unread files of earlier releases cannot pile up', async (t) => {
  const node = await createNode({ workers: 0, n: 1, r: 1, w: 1 })
  const notices: string[] = []
  const gateway = await startGateway(node, {
    ...LOOPBACK,
    page: LOOPBACK,
    onNotice: (line) => notices.push(line)
  })
  const responses: IncomingMessage[] = []
  t.after(async () => {
    for (const response of responses) response.destroy()
    await gateway.stop()
    await node.stop()
  })
  /** Publishes a file of the largest size, whose pieces are all the same. */
  const publish = async (version: number) => {
    const piece = Buffer.alloc(PAGE_LIMITS.pieceBytes, version)
    const pieces = Array(PAGE_LIMITS.fileBytes / piece.length).fill(sha256(piece))
    await node.releases.upload(piece)
    await node.releases.add({ page: [{ path: 'film.mp4', bytes: PAGE_LIMITS.fileBytes, pieces }] })
  }
  const stall = async () => {
    const [response] = await once(get(`${gateway.pageUrl}/film.mp4`, { agent: false }), 'response')
    assert.equal(response.statusCode, 200)
    responses.push(response.on('error', () => {}))
  }
  // Twelve times 25 MiB is more than the gateway's memory for clients.
  await publish(0)
  for (let client = 0; client < 12; client++) await stall()
  assert.deepEqual(notices, [])
  // The cache has room for seven such files.
  for (let version = 1; version <= 7; version++) {
    await publish(version)
    await stall()
  }
  assert.match(notices.join(), /share of the memory/)
})
