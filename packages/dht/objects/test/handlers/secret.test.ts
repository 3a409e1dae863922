// Tests that the seed of a handler's randomness cannot be derived from what others know of its
// event.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { record } from '../../../model/test/words.ts'
import type { ObjectsEffect } from '../../src/effects.ts'
import { Seeds } from '../../src/handlers/seeds.ts'
import { Objects } from '../../src/objects.ts'
import { OBJECTS_DEFAULTS } from '../../src/options.ts'

/** The seed of the first get that a node with this secret runs, at the time 1,000. */
function seedOf(secret: string): string {
  const effects: ObjectsEffect[] = []
  const core = new Objects({
    ...{ self: 'A', secret, options: OBJECTS_DEFAULTS },
    wall: () => 1_000,
    emit: (effect) => effects.push(effect)
  })
  core.arrive(1, { op: 'get', key: 'k' }, { id: 'client' }, 1_000)
  const object = { record: record('{a1} a1=x!get'), local: null, quorum: { n: 3, r: 1, w: 1 } }
  core.reconciled(1, { ...object, list: ['A'], answers: new Map() }, 1_000)
  const asked = effects.at(-1)
  assert.ok(asked?.type === 'sandbox.invoke')
  return asked.invocation.seed()
}

it('the seed of an event follows the secret of the node, and is the same for the same one', () => {
  assert.notEqual(seedOf('one'), seedOf('another'))
  assert.equal(seedOf('one'), seedOf('one'))
})

it('each turn has a seed of its own, in whatever order the turns ask', () => {
  const turns = Array.from({ length: 200 }, (_, turn) => turn)
  const [forwards, jumping] = [new Seeds('one'), new Seeds('one')]
  const seeds = turns.map((turn) => forwards.of(turn))
  assert.equal(new Set(seeds).size, turns.length)
  for (const turn of turns.map((at) => (at * 67) % 200)) assert.equal(jumping.of(turn), seeds[turn])
  for (const seed of seeds) assert.match(seed, /^[0-9a-f]{64}$/)
})
