// Tests that LastValues finds the last value of each key in a series of log entries.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createPrng } from '@halley/basics'
import { Reader } from '@halley/model'
import type { Change } from '../src/disk/journal.ts'
import { entryBytes, entryOf, LastValues, LOG_ENTRY } from '../src/raft/entries.ts'

it('a checkpoint has the values that applying the entries in order leaves, whether they were decoded or not', () => {
  const prng = createPrng('last values')
  const keys = ['a', 'a\x00', 'a\xff', 'b', `long${'\xe9'.repeat(300)}`]
  const anyChange = (): Change => [
    prng.pick(keys),
    prng.chance(0.3) ? null : new Uint8Array(1 + prng.below(200)).fill(prng.below(256))
  ]
  for (let round = 0; round < 500; round++) {
    const changes = Array.from({ length: prng.below(6) }, () =>
      Array.from({ length: prng.below(6) }, anyChange)
    )
    const last = new LastValues()
    for (const ofEntry of changes.toReversed()) {
      const made = entryOf(1, ofEntry)
      const received = LOG_ENTRY.read(new Reader(entryBytes(made)), 'the entry')
      assert.deepEqual(received.changes, ofEntry)
      last.addEarlier(prng.chance(0.5) ? made : received)
    }
    assert.deepEqual(last.values, new Map(changes.flat().map(([key, value]) => [key, value])))
  }
})
