// Damages the bookkeeping of a state, as a hostile peer could. The test and the fuzzer
// (test/generated/fuzz/crdt.ts) share it.
import assert from 'node:assert/strict'
import { createPrng } from '@halley/basics'
import { withBookkeeping } from '../../src/crdt/stored.ts'
import {
  declarationOfState,
  mergedState,
  splitState,
  unlessInvalid,
  upgradedState,
  writtenState
} from '../../src/index.ts'
import { created, merge, plainOf, Replica } from './replica.ts'
import { TYPES } from './types.ts'

const START = Date.UTC(2030, 0, 1)

/** Every operation on a damaged state has to give a state, or a ModelError. */
export function tryDamagedStates(seed: string, count: number): void {
  const prng = createPrng(seed)
  const type = prng.pick(Object.values(TYPES))
  const replicas = [1, 2].map((database) => new Replica(type, database, created(type, START)))
  for (let step = 1; step < 30; step++) {
    const replica = prng.pick(replicas)
    replica.starts += prng.below(2)
    if (step % 10 === 0)
      replica.version = merge(
        type,
        replicas.map(({ version }) => version)
      )
    replica.writeAtRandom(START + 1_000 * step, prng)
  }
  const [good, other] = replicas.map(({ version }) => ({ state: version.state, writtenAt: START }))
  const { plain, bookkeeping } = splitState(good!.state)
  for (let round = 0; round < count; round++) {
    const bytes = [...bookkeeping!]
    for (let changes = 1 + prng.below(3); changes > 0; changes--) {
      const inserted = prng.pick([
        [],
        [prng.below(4)],
        [prng.below(256)],
        [255, 255, 255, 255, 255, 255, 255, 15]
      ])
      bytes.splice(3 + prng.below(bytes.length - 3), prng.chance(0.8) ? 1 : 0, ...inserted)
    }
    const damaged = { state: withBookkeeping(plain, Uint8Array.from(bytes)), writtenAt: START }
    const declaration = declarationOfState(damaged.state) ?? type
    const results = [
      () => mergedState(declaration, [other!, damaged, good!]).state,
      () => writtenState(damaged, splitState(other!.state).plain, [], START),
      () => upgradedState(type, damaged, true, plain)
    ].map(unlessInvalid)
    for (const state of results)
      if (state !== undefined) assert.ok(plainOf(state), `${seed}, round ${round}`)
  }
}
