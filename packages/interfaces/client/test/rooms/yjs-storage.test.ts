// Tests the timers of a Yjs document, in the test network: one removes abandoned uploads, and the
// one that makes snapshots gives up on a snapshot that keeps failing.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { readObject } from '@halley/aso'
import { createTestNetwork } from '@halley/testing'
import * as Y from 'yjs'
import { classCode } from '../../../../../test/support/class-code.ts'
import { PART_BYTES } from '../../src/yjs/protocol.ts'
import { HalleyProvider } from '../../src/yjs/provider.ts'
import type Notes from './notes.ts'

test('an abandoned upload is removed, and a finished one cannot be changed', async () => {
  await using network = await createTestNetwork({ nodes: 1, n: 1 })
  const node = network.nodes[0]!
  await node.classes.deploy('notes', {
    code: await readObject(new URL('notes.ts', import.meta.url))
  })
  const doc = new Y.Doc()
  doc.getText().insert(0, 'kept')
  const [finished, abandoned] = ['a'.repeat(32), 'b'.repeat(32)]
  const room = node.room<Notes>('notes', '1')
  await room.call.yjsUpload(finished, 0, Y.encodeStateAsUpdate(doc))
  await room.call.yjsFinish(finished)
  await assert.rejects(room.call.yjsUpload(finished, 0, new Uint8Array(1)), {
    code: 'UPLOAD_UNKNOWN'
  })
  const count = async () => (await node.ordered.rows('notes/1')).count
  const before = await count()
  await room.call.yjsUpload(abandoned, 0, new Uint8Array(PART_BYTES))
  await room.leave()
  // The sweep runs every ten minutes. The first one only marks the upload as idle, so its row and
  // its part remain. The second one removes them.
  await network.advance('11m')
  assert.equal(await count(), before + 2)
  await network.advance('11m')
  assert.equal(await count(), before)

  const reader = new HalleyProvider(node, 'notes', '1', new Y.Doc())
  await network.advance('1s')
  reader.destroy()
  assert.equal(reader.doc.getText().toString(), 'kept')
})

test('a snapshot that exceeds a limit is not repeated forever', async () => {
  await using network = await createTestNetwork({ nodes: 1, n: 1 })
  const node = network.nodes[0]!
  const code = await classCode(`import { limits } from 'halley-dht/object'
    import { YDocument } from ${JSON.stringify(join(import.meta.dirname, '../../src/yjs/document.ts'))}
    export default class extends YDocument { static limits = limits({ instructions: 3_000_000 }) }`)
  await node.classes.deploy('notes', { code })
  const [doc, room] = [new Y.Doc(), node.room<Notes>('notes', '1')]
  const updates: Uint8Array[] = []
  doc.on('update', (update: Uint8Array) => updates.push(update))
  for (let edits = 0; edits < 10; edits++)
    doc.transact(() => {
      // The filling keeps any two updates from fitting into one part. So none are merged, which
      // would exceed the class's low limit too.
      doc.getText('filling').insert(0, 'y'.repeat(PART_BYTES / 2))
      for (let at = 0; at < 400; at++) doc.getText().insert(0, 'x')
    })
  for (const update of updates) await room.call.yjsWrite(update)
  await room.leave()
  const timers = async () => (await node.ordered.inspect('notes/1')).versions[0]?.timers ?? []
  await network.advance('3s')
  assert.ok((await timers()).some(({ failures }) => failures !== undefined))
  await network.advance('2m')
  assert.deepEqual(await timers(), [])
  const reader = new HalleyProvider(node, 'notes', '1', new Y.Doc())
  await network.advance('1s')
  reader.destroy()
  // All 10 edits of 400 characters are still there.
  assert.equal(reader.doc.getText().length, 4_000)
})
