// Tests the fallback for versions that exceed a limit if onMerge gets them all at once: they are
// merged two at a time, from the last one backwards.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { clientTimeOf, type Failure, type Sibling } from '@halley/model'
import { type Merge, mergeAll } from '../../src/events/merge-in-pairs.ts'
import type { EventFacts, Step } from '../../src/steps/step.ts'

/** A marker for the step that follows the merges. */
const DONE = { do: 'fail' } as Step

/**
 * Each version has a letter as its `born`, and capitals are outranked rivals.
 * @returns the groups that onMerge has got
 */
function runsOf(
  letters: string,
  failureOf: (names: string) => Failure['code'] | undefined
): string[] {
  const live = [...letters].map((born) => ({ born }) as Sibling)
  const outranked = new Set(letters.match(/[A-Z]/g))
  const facts = { live, made: new Map(), rivalry: { outranked } } as unknown as EventFacts
  const runs: string[] = []
  const merge: Merge<EventFacts> = (current, [group = []], next) => {
    const born = group.map((version) => version.born).join('')
    const code = failureOf(born)
    runs.push(born)
    const result =
      code === undefined ? { merged: { born } as Sibling } : { failure: { code, message: '' } }
    return next({ facts: current, results: [{ group, ...result }] })
  }
  assert.equal(
    mergeAll(facts, [live], merge, () => DONE),
    DONE
  )
  return runs
}

test('an error runs once, and an endless loop twice', () => {
  assert.deepEqual(
    runsOf('abcde', () => 'HANDLER_THREW'),
    ['abcde']
  )
  assert.deepEqual(
    runsOf('ab', () => 'STEPS_EXCEEDED'),
    ['ab']
  )
  assert.deepEqual(
    runsOf('abcde', () => 'STEPS_EXCEEDED'),
    ['abcde', 'de']
  )
})

for (const code of ['INSTRUCTIONS_EXCEEDED', 'MEMORY_EXCEEDED', 'STATE_TOO_LARGE'] as const)
  test(`after ${code}, the other versions continue without the one that has grown`, () => {
    // At most three versions fit into one. So `cde` stays a sibling, and a and b are merged.
    const runs = runsOf('abcde', (names) => (names.length > 3 ? code : undefined))
    assert.deepEqual(runs, ['abcde', 'de', 'cde', 'bcde', 'ab'])
  })

test('two outranked rivals are not merged with each other', () => {
  const runs = runsOf('ABc', (names) => (names.includes('c') ? 'STATE_TOO_LARGE' : undefined))
  assert.deepEqual(runs, ['ABc', 'Bc'])
})

test('the next pair sees the latest write of the pair before, also if a tick has written one of them', () => {
  const dot = { actor: 'a', counter: 2 }
  const lineage = { of: dot, derived: { writes: [dot], writtenAt: 1 } }
  const merged = { dot, writtenAt: 5, lineage } as unknown as Sibling
  const live = [merged, merged, merged]
  const times: number[] = []
  const merge: Merge<EventFacts> = (facts, [group = []], next) => {
    times.push(clientTimeOf(group.at(-1) as Sibling))
    return next({ facts, results: [group.length > 2 ? { group } : { group, merged }] })
  }
  mergeAll({ live, made: new Map() } as unknown as EventFacts, [live], merge, () => DONE)
  assert.deepEqual(times, [1, 1, 5])
})
