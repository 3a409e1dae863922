// A node that is paused for weeks while it writes. Its new version is then as old as objects whose
// deletion may be forgotten.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { EMPTY_RECORD } from '@halley/model'
import { actor } from '../../model/test/words.ts'
import type { ReplicationEffect } from '../src/effects.ts'
import { REPLICATION_DEFAULTS } from '../src/options.ts'
import { Replication } from '../src/replication.ts'
import { put } from './words.ts'

const NOW = 1_900_000_000_000
const WEEKS = 14 * 24 * 3_600_000

describe('a write during which the node was paused for weeks', () => {
  const begin = () => {
    const clock = { wall: NOW }
    const effects: ReplicationEffect[] = []
    const core = new Replication({
      ...{ self: 'A', actor: actor('a'), epoch: 0, uptime: undefined, boot: 0 },
      options: REPLICATION_DEFAULTS,
      wall: () => clock.wall,
      emit: (effect) => effects.push(effect)
    })
    const quorum = { n: 1, r: 1, w: 1 }
    core.write(1, { key: 'k', base: EMPTY_RECORD, edits: [put('x')], at: clock.wall, quorum }, 0)
    const storeOf = () => effects.find((effect) => effect.type === 'storage.store')
    const outcomeOf = () =>
      effects.find(({ type }) => type === 'committed' || type === 'uncommitted')
    return { clock, core, storeOf, outcomeOf }
  }

  it('stores nothing if it had not begun', () => {
    const { clock, core, storeOf, outcomeOf } = begin()
    clock.wall += WEEKS
    core.located('k', ['A'], 0)
    core.loaded('k', { record: EMPTY_RECORD, local: null }, 0)
    const outcome = outcomeOf()
    assert.equal(outcome?.type === 'uncommitted' && outcome.failure.code, 'TIMEOUT')
    assert.equal(storeOf(), undefined)
  })

  for (const [standsStill, expected] of [
    [0, 'committed'],
    [WEEKS, 'uncommitted']
  ] as const) {
    it(`is ${expected} if the disk has its copy ${standsStill} ms later`, () => {
      const { clock, core, storeOf, outcomeOf } = begin()
      core.located('k', ['A'], 0)
      core.loaded('k', { record: EMPTY_RECORD, local: null }, 0)
      clock.wall += standsStill
      const stored = storeOf()
      assert.ok(stored?.type === 'storage.store')
      core.written(stored.id, 0)
      assert.equal(outcomeOf()?.type, expected)
    })
  }
})
