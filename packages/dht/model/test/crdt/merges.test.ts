// Compares each crdt type with the model (model.ts), in random histories of writes, merges,
// restarts and restores. For a longer search: CRDT_SEEDS=5000 node --test FILE
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng, type Prng } from '@halley/basics'
import type { RecordDeclaration } from '../../src/crdt/declaration.ts'
import { modelValue } from './model.ts'
import { created, merge, plainOf, Replica, type Version } from './replica.ts'
import { TYPES } from './types.ts'

const SEEDS = Number(process.env.CRDT_SEEDS ?? 12)
const START = Date.UTC(2030, 0, 1)
const DAY = 86_400_000

function assertAsModel(
  type: RecordDeclaration,
  { state, operations }: Version,
  when: string
): void {
  assert.deepEqual(plainOf(state), modelValue(type, operations), when)
}

/** Merges the versions in a random order and grouping, some of them twice. */
function mergeAtRandom(type: RecordDeclaration, versions: readonly Version[], prng: Prng): Version {
  const left = [...versions, prng.pick(versions)]
  const take = () => left.splice(prng.below(left.length), 1)
  while (left.length > 1)
    left.push(merge(type, [...take(), ...take(), ...(prng.chance(0.3) ? take() : [])]))
  return left[0]!
}

for (const [name, type] of Object.entries(TYPES)) {
  test(`${name}: any history with restarts gives the model's value, in any order and grouping of merges`, () => {
    for (let seed = 0; seed < SEEDS; seed++) {
      const prng = createPrng(`${name} ${seed}`)
      const first = created(type, START)
      const replicas = [1, 2, 3].map((database) => new Replica(type, database, first))
      const [restarting, merging] = [prng.pick([0, 0.2, 0.8]), prng.pick([0.05, 0.4])]
      const history = [first]
      for (let step = 1; step <= 60; step++) {
        const replica = prng.pick(replicas)
        if (prng.chance(merging)) {
          // The other version may be an old one, from a node that was down.
          const other = prng.chance(0.7) ? prng.pick(replicas).version : prng.pick(history)
          replica.version = merge(type, [replica.version, other])
        } else {
          if (prng.chance(restarting)) replica.starts++
          replica.writeAtRandom(START + 1_000 * step, prng)
        }
        history.push(replica.version)
        assertAsModel(type, replica.version, `seed ${seed}, step ${step}`)
      }
      const versions = [...replicas.map(({ version }) => version), prng.pick(history)]
      for (let order = 0; order < 3; order++)
        assertAsModel(type, mergeAtRandom(type, versions, prng), `seed ${seed}`)
    }
  })

  test(`${name}: a node that is restored from an old copy, and restarts thrice while cut off, loses nothing`, () => {
    for (let seed = 0; seed < SEEDS; seed++) {
      const prng = createPrng(`${name} ${seed}`)
      const replica = new Replica(type, 1, created(type, START))
      let now = START
      const run = (writes: number, isRestarting: (write: number) => boolean): Version => {
        for (let write = 0; write < writes; write++) {
          if (isRestarting(write)) replica.starts++
          now += 1_000
          replica.writeAtRandom(now, prng)
        }
        return replica.version
      }
      const copy = run(15, () => prng.chance(0.5))
      const real = run(15, () => prng.chance(0.5))
      replica.version = copy
      const restored = run(9, (write) => write % 3 === 0)
      assertAsModel(type, mergeAtRandom(type, [real, restored], prng), `seed ${seed}`)
    }
  })

  test(`${name}: a year with ever new nodes, short partitions, and copies that are months old`, () => {
    for (let seed = 0; seed < SEEDS / 6; seed++) {
      const prng = createPrng(`${name} ${seed}`)
      const history = [created(type, START)]
      for (let round = 1; round <= 45; round++) {
        const now = START + 8 * DAY * round
        // The first side always has the same node.
        const sides = [1, 100 + round].map(
          (database) => new Replica(type, database, history.at(-1)!)
        )
        for (const [index, side] of sides.entries()) side.writeAtRandom(now + index * DAY, prng)
        history.push(
          mergeAtRandom(type, [...sides.map(({ version }) => version), prng.pick(history)], prng)
        )
        if (round > 30) assertAsModel(type, history.at(-1)!, `seed ${seed}, round ${round}`)
      }
    }
  })
}

test('an assignment beats what it has seen, even if its clock is behind', () => {
  const type = TYPES['latest, max and min']!
  const [ahead, behind] = [1, 2].map(
    (database) => new Replica(type, database, created(type, START))
  ) as [Replica, Replica]
  ahead.write(START + DAY, (state) => Object.assign(state, { x: 1 }))
  behind.version = ahead.version
  behind.write(START + 1_000, (state) => Object.assign(state, { x: 2 }))
  assert.deepEqual(plainOf(merge(type, [behind.version, ahead.version]).state), {
    x: 2,
    y: -9,
    z: 9
  })
})
