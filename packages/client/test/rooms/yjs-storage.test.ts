// What the timers of a Yjs document do to its rows, in the test network.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readObject } from '@halley/aso'
import { createTestNetwork } from '@halley/testing'
import * as Y from 'yjs'
import { PART_BYTES } from '../../src/yjs/protocol.ts'
import { HalleyProvider } from '../../src/yjs/provider.ts'
import type Notes from './notes.ts'

test('an abandoned upload is removed, and a finished one cannot be changed', async () => {
  await using network = await createTestNetwork({ nodes: 1, n: 1 })
  const node = network.nodes[0]!
  await node.classes.deploy('notes', { code: await readObject(new URL('notes.ts', import.meta.url)) })
  const doc = new Y.Doc()
  doc.getText().insert(0, 'kept')
  const [finished, abandoned] = ['a'.repeat(32), 'b'.repeat(32)]
  const room = node.room<Notes>('notes', '1')
  await room.call.yjsUpload(finished, 0, Y.encodeStateAsUpdate(doc))
  await room.call.yjsFinish(finished)
  await assert.rejects(room.call.yjsUpload(finished, 0, new Uint8Array(1)), { code: 'UPLOAD_UNKNOWN' })
  const count = async () => (await node.ordered.rows('notes/1')).count
  const before = await count()
  await room.call.yjsUpload(abandoned, 0, new Uint8Array(PART_BYTES))
  await room.leave()
  await network.advance('11m')
  assert.equal(await count(), before + 2)
  await network.advance('11m')
  assert.equal(await count(), before)

  const reader = new HalleyProvider(node, 'notes', '1', new Y.Doc())
  await network.advance('1s')
  reader.destroy()
  assert.equal(reader.doc.getText().toString(), 'kept')
})
