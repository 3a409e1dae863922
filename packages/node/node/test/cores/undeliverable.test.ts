// Tests what replaces a message for which the network's queue has no room.

import assert from 'node:assert/strict'
import { it } from 'node:test'
import { EMPTY_RECORD, type Failure, type Message } from '@halley/model'
import { undeliverable } from '../../src/cores/index.ts'

it('tells a reader that its answer found no room, and does not take it for lost', () => {
  const failure: Failure = { code: 'BUSY', message: 'too many bytes wait' }
  const answers: Message[] = [
    { type: 'record', id: 7, record: EMPTY_RECORD },
    { type: 'same', id: 7 },
    { type: 'history', id: 7, history: { context: {}, siblings: [] } }
  ]
  for (const answer of answers)
    assert.deepEqual(undeliverable('B', answer, failure), {
      type: 'message.send',
      to: 'B',
      message: { type: 'failed', id: 7, failure }
    })
})
