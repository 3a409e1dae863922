// A node whose wall clock is weeks ahead. Neither it nor the others may forget anything before its
// time.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { ObjectRecord } from '@halley/model'
import { actor, record, show } from '../../model/test/words.ts'
import type { ReplicationEffect } from '../src/effects.ts'
import { REPLICATION_DEFAULTS } from '../src/options.ts'
import { Replication } from '../src/replication.ts'
import { put } from './words.ts'

const NOW = 1_900_000_000_000
const MONTH = 30 * 24 * 3_600_000
const SECONDS = NOW / 1_000

/** The records that a node stores during `act`, if its disk holds `held`. */
function stores(held: ObjectRecord, act: (core: Replication) => void): ObjectRecord[] {
  const stored: ObjectRecord[] = []
  const core = new Replication({
    ...{ self: 'A', actor: actor('a'), epoch: 0, uptime: undefined, boot: 0 },
    options: { ...REPLICATION_DEFAULTS, vectorKeep: 1 },
    wall: () => NOW + MONTH,
    clockAhead: () => -MONTH,
    emit: (effect: ReplicationEffect) => {
      if (effect.type === 'storage.store' && effect.store.record !== undefined)
        stored.push(effect.store.record)
    }
  })
  act(core)
  core.located('k', ['A'], 0)
  core.loaded('k', { record: held, local: null }, 0)
  return stored
}

it('a write by a node whose clock is ahead does not make the other entries of the version vector look old', () => {
  const held = record(`{b1@${SECONDS - 60} c1@${SECONDS - 50}} c1=x`)
  const commit = {
    key: 'k',
    base: held,
    edits: [put('y', 'c1')],
    at: NOW + MONTH,
    quorum: { n: 1, r: 1, w: 1 }
  }
  const [made] = stores(held, (core) => core.write(1, commit, 0))
  assert.equal(made && show(made), '{a1 b1 c1} a1=y')
  assert.equal(made?.times?.[actor('a')], SECONDS)
})

it('a node whose clock is ahead keeps a fresh tombstone of a key of which it has nothing', () => {
  const { siblings, ...rest } = record('{b1} b1=†')
  const deleted = {
    ...rest,
    siblings: siblings.map((sibling) => ({ ...sibling, writtenAt: NOW - 1_000 }))
  }
  const message = { type: 'write', id: 1, key: 'k', record: deleted } as const
  const [kept] = stores(record('{} '), (core) => core.receive('B', message, 0))
  assert.equal(kept && show(kept), '{b1} b1=†')
})
