// A request reads its node's copy without the effect `storage.load`, unless the copy needs more
// than a read.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { EMPTY_RECORD, type ObjectRecord } from '@halley/model'
import { actor, record } from '../../model/test/words.ts'
import { REPLICATION_DEFAULTS } from '../src/options.ts'
import { Replication } from '../src/replication.ts'

const NOW = 1_900_000_000_000
const WEEKS = 14 * 24 * 3_600_000
const STORED = record('{a1} a1=x')

/** What the core does for a peer's read: it answers, or has the copy loaded. */
function effectsOfRead(
  atHand: ObjectRecord | undefined,
  { awayMs = 0, isBackground = false, isWritten = false } = {}
): string[] {
  const effects: string[] = []
  const core = new Replication({
    ...{ self: 'A', actor: actor('a'), epoch: 0, boot: 0 },
    uptime: { since: NOW - 2 * WEEKS, seenAt: NOW - awayMs },
    options: REPLICATION_DEFAULTS,
    wall: () => NOW,
    loadAtOnce: () => atHand && { record: atHand, local: null },
    emit: (effect) =>
      effects.push(effect.type === 'message.send' ? effect.message.type : effect.type)
  })
  if (isWritten) core.receive('B', { type: 'write', id: 2, key: 'k', record: STORED }, 0)
  core.receive('B', { type: 'read', id: 1, key: 'k', ...(isBackground && { background: true }) }, 0)
  return effects.filter((type) => type === 'record' || type === 'storage.load')
}

it('answers from a copy at hand', () => {
  assert.deepEqual(effectsOfRead(STORED), ['record'])
})

it('loads a copy that the disk cannot read at once, or that is absent', () => {
  assert.deepEqual(effectsOfRead(undefined), ['storage.load'])
  assert.deepEqual(effectsOfRead(EMPTY_RECORD), ['storage.load'])
})

it('loads a copy that is in doubt after a long absence', () => {
  assert.deepEqual(effectsOfRead(STORED, { awayMs: WEEKS }), ['storage.load'])
})

it('does not read past a write of the key', () => {
  assert.deepEqual(effectsOfRead(STORED, { isWritten: true }), ['storage.load'])
})

it('loads the copy for background work, which the driver may have to defer', () => {
  assert.deepEqual(effectsOfRead(STORED, { isBackground: true }), ['storage.load'])
})
