// An operator who has lowered `transfersAtOnce` for a slow line gets no more copies in flight than
// that.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { record } from '../../../packages/dht/model/test/words.ts'
import { Homes } from '../../../packages/dht/replication/test/homes.ts'
import {
  type CreateNodeOptions,
  nodeOptions
} from '../../../packages/node/node/src/start/options.ts'

const KEYS = 2_000

/** The most pieces of work that an empty node has in flight while it is filled. */
function mostInFlight(tuning: NonNullable<CreateNodeOptions['tuning']>): number {
  const homes = new Homes('AB', nodeOptions({ n: 2, r: 1, w: 1, tuning }))
  for (let at = 0; at < KEYS; at++) homes.hold('A', `key ${at}`, record('{a1} a1=x'))
  homes.start()
  let most = 0
  homes.pass(60_000, () => {
    most = Math.max(most, homes.core('B').background(homes.now).state.inFlight)
    return homes.disk('B').index.entries().length === KEYS
  })
  assert.equal(homes.keys('B').length, KEYS)
  return most
}

test('a lowered transfersAtOnce bounds all copies in flight, and the default has a window besides', () => {
  assert.ok(mostInFlight({ transfersAtOnce: 2 }) <= 2)
  assert.ok(mostInFlight({}) > 100)
})
