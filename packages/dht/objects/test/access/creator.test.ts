// Tests who counts as the creator of a stored version that names no node.
// test/features/objects/creator.test.ts has the rule as a whole.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Sibling, sha256, UNSTORED } from '@halley/model'
import { type Asking, isCreator, notCreator } from '../../src/access/creator.ts'

const source = 'export default {}'
const version: Sibling = {
  dot: UNSTORED,
  kind: 'value',
  code: { source, hash: sha256(source), handlers: [] },
  state: new Uint8Array(0),
  born: '0',
  writtenAt: 0
}

const asking = (options: Asking['options']): Asking => ({
  request: { op: 'delete', key: 'k' },
  caller: { id: 'A' },
  options
})

test('a version without an owning node belongs to every node, unless the network is open', () => {
  const verdicts = [{ isClosed: true }, {}, { isOpenNetwork: true }].map((options) =>
    isCreator(asking(options), version, [version])
  )
  assert.deepEqual(verdicts, [true, true, false])
  const { message } = notCreator(asking({ isOpenNetwork: true }), version, [version], 'delete')
  assert.match(message, /creator is unknown.*--force/)
})
