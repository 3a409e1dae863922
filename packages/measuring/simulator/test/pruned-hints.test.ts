// Tests the checker of hints on hand-written traces, because few runs prune an entry of a vector
// and then get it back from an outdated copy.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId, Sibling, VersionVector } from '@halley/model'
import { hints } from '../src/check/hints.ts'
import { readStory } from '../src/check/story.ts'
import { planOf } from '../src/run/run.ts'
import { EPOCH_MS } from '../src/world/clock.ts'
import type { EventOf } from '../src/world/trace.ts'

const VERSION: Sibling = {
  dot: { actor: 'b', counter: 1 },
  kind: 'value',
  born: '',
  state: new Uint8Array(),
  writtenAt: EPOCH_MS
}

function stored(node: NodeId, context: VersionVector): EventOf<'stored'> {
  const record = { context, siblings: [VERSION] }
  return { type: 'stored', at: 0, askedAt: 0, node, key: 'k', record, hints: [], unhints: [] }
}

/**
 * How many violations there are if the stand-in drops its hint while it and the home have these
 * version vectors.
 */
function violationsWith(standIn: VersionVector, home: VersionVector): number {
  const plan = planOf('1', { fair: true })
  const node = { ...plan.world.node, vectorGraceMs: 100_000 }
  const story = readStory([
    { ...stored('n0', { a: 2, b: 2 }), hints: ['n1'] },
    stored('n0', standIn),
    stored('n1', home),
    { ...stored('n0', standIn), unhints: ['n1'] }
  ])
  return [...hints(story, { ...plan, world: { ...plan.world, node } })].length
}

test('a home may be behind a delivered copy only in an entry that has been pruned', () => {
  assert.equal(violationsWith({ b: 2 }, { a: 1, b: 2 }), 0)
  assert.equal(violationsWith({ b: 2 }, { a: 1, b: 1 }), 1)
  assert.equal(violationsWith({ a: 2, b: 2 }, { a: 1, b: 2 }), 1)
})
