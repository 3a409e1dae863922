// Tests the sorted map of an ordered object's rows and other attachments: reading it with unstored
// changes on top, and the bounds of a scan.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@halley/basics'
import { ChangedAttachments, justBefore, NO_ATTACHMENTS, textKey } from '../src/index.ts'

test('layers of changes read like one sorted map, forwards and backwards', () => {
  for (let seed = 0; seed < 30; seed++) {
    const prng = createPrng(`attachments ${seed}`)
    const name = (): string => prng.pick(['r', 'm']) + prng.pick(['', 'a', '\0']) + prng.below(40)
    const expected = new Map<string, Uint8Array>()
    let attachments = new ChangedAttachments(NO_ATTACHMENTS)
    for (let step = 0; step < 400; step++) {
      if (prng.chance(0.02)) attachments = new ChangedAttachments(attachments)
      const [changed, value] = [name(), prng.chance(0.3) ? null : new Uint8Array(step % 5)]
      attachments.set(changed, value)
      if (value === null) expected.delete(changed)
      else expected.set(changed, value)
      if (!prng.chance(seed % 2 === 0 ? 0.3 : 0.01)) continue
      const [after, before] = [name(), name()]
      const within = [...expected]
        .filter(([key]) => key > after && key < before)
        .sort(([a], [b]) => (a < b ? -1 : 1))
      assert.deepEqual([...attachments.scan({ after, before })], within)
      assert.deepEqual([...attachments.scan({ after, before, reverse: true })], within.toReversed())
      const rows = [...expected].filter(([key]) => key.startsWith('r'))
      const bytes = rows.reduce((sum, [key, { length }]) => sum + key.length + length, 0)
      assert.deepEqual(attachments.totals('r'), { count: rows.length, bytes })
    }
  }
})

test('justBefore separates a name from all earlier ones', () => {
  const names = ['', '\0', '\0\0', 'a', 'a\0', 'a\u{10ffff}', 'b', 'é', '\uffff', '😀'].map(
    (text) => `r${textKey(text)}`
  )
  for (const name of names)
    for (const other of names)
      assert.equal(other > justBefore(name), other >= name, JSON.stringify([name, other]))
})
