// Each faulty node in plants.ts is caught by the checker that is meant for it, within a few seeds.
// The same seed must pass that checker with a good node, which proves that the fault was the
// reason.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runSeed } from '../src/run/run.ts'
import type { Build } from '../src/world/host.ts'
import {
  acknowledgesEarly,
  answersTwice,
  dropsSiblings,
  forgets,
  hidesCopies,
  ignoresContexts,
  invents,
  leaksWrites,
  neverAnswersGets,
  neverRepairs,
  pretendsToStore,
  reusesDots,
  sitsOnHints,
  spins,
  throws,
  turnsAway
} from './plants.ts'

const SEEDS = 12

const CAUGHT: readonly [what: string, plant: Build, checker: string][] = [
  ['acknowledges a copy before it is durable', acknowledgesEarly, 'durability'],
  ['acknowledges copies that it never stores', pretendsToStore, 'durability'],
  ['drops a concurrent version', dropsSiblings, 'acknowledged'],
  ['overwrites a copy with an older one', forgets, 'growth'],
  ['hides its copies from readers', hidesCopies, 'fresh'],
  ['ignores the context of a put', ignoresContexts, 'causality'],
  ['answers a client twice', answersTwice, 'answers'],
  ['never answers a get', neverAnswersGets, 'answers'],
  ['refuses to coordinate for others', turnsAway, 'available'],
  ['stores a value that no client wrote', invents, 'genuine'],
  ['uses a dot twice', reusesDots, 'dots'],
  ['never drops a hint', sitsOnHints, 'residue'],
  ['never ends some operations', leaksWrites, 'residue'],
  ['never repairs another node', neverRepairs, 'convergence'],
  ['names a deadline again that has passed', spins, 'progress'],
  ['throws', throws, 'unbroken']
]

for (const [what, plant, checker] of CAUGHT) {
  test(`a node that ${what} is caught by the check "${checker}"`, () => {
    for (let seed = 1; seed <= SEEDS; seed++) {
      if (violated(seed, plant).includes(checker) && !violatedByGoodNodes(seed).includes(checker))
        return
    }
    assert.fail(`${SEEDS} seeds passed, or failed with a good node too`)
  })
}

/** The checks that fail with good nodes, by seed. */
const withGoodNodes = new Map<number, readonly string[]>()

function violatedByGoodNodes(seed: number): readonly string[] {
  const known = withGoodNodes.get(seed) ?? violated(seed)
  withGoodNodes.set(seed, known)
  return known
}

/** The checks that fail. */
function violated(seed: number, plant?: Build): readonly string[] {
  return runSeed(String(seed), {}, plant).violations.map(({ check }) => check)
}
