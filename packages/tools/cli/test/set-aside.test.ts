// What an operator does with the objects that a node has set aside, by following its health.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { encodeRecord, encodeValue, keyBytes, type ObjectRecord } from '@halley/model'
import { openLmdbStorage } from '@halley/storage'
import { createNode } from 'halley'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { captured } from './captured.ts'

function recordWith(value: string): ObjectRecord {
  const dot = { actor: '1'.repeat(16), counter: 1 }
  const version = { dot, state: encodeValue(value), born: '1'.repeat(16), writtenAt: 1 }
  return { context: { [dot.actor]: 1 }, siblings: [{ kind: 'value', ...version }] }
}

test('objects that were set aside can be exported, restored and dropped', async (t) => {
  const folder = temporaryFolder(t)
  const [data, file] = [join(folder, 'data'), join(folder, 'aside.jsonl')]
  const options = { data, n: 1, r: 1, w: 1, workers: 0 }
  await (await createNode(options)).stop()
  const storage = await openLmdbStorage({ folder: data })
  // More than one page.
  const keys = Array.from({ length: 70 }, (_, at) => `k${at}`)
  await storage.write(
    keys.map((key) => ({
      space: 'meta',
      key: keyBytes(`set-aside ${key}`),
      value: encodeRecord(recordWith(`old ${key}`))
    }))
  )
  await storage.close()

  const node = await createNode(options)
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop().then(() => node.stop()))
  const halley = async (...words: string[]) => {
    const { out, err } = await captured(...words, '--node', gateway.url)
    return out + err
  }
  assert.match(
    await halley('health'),
    /has set aside.*halley export FILE --set-aside.*--drop-set-aside/s
  )
  assert.equal((await node.get('k1')).found, false)

  await node.set('k2', 'new')
  assert.equal(await halley('export', file, '--set-aside'), `exported 70 objects to ${file}`)
  assert.match(await halley('import', file, '--if-absent', 'k1', 'k2'), /imported 1 object/)
  const values = await Promise.all(
    ['k1', 'k2', 'k3'].map(async (key) => (await node.get(key)).value)
  )
  assert.deepEqual(values, ['old k1', 'new', undefined])

  assert.match(await halley('repair', 'k3', '--drop-set-aside'), /takes no key/)
  assert.equal(await halley('repair', '--drop-set-aside'), 'dropped 70 objects')
  assert.doesNotMatch(await halley('health'), /set aside/)
  assert.equal((await node.get('k1')).value, 'old k1')
  assert.match(await halley('export', file, '--set-aside'), /has set nothing aside/)
  assert.match(await halley('import', file, '--if-absent', 'k3'), /imported 1 object/)
})
