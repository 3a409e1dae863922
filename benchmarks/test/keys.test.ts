// The load generator's random keys are within bounds, repeatable, and have the right distribution.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { createPrng } from '../../packages/dht/basics/src/prng.ts'
import { keySampler, type Popularity } from '../src/network/load.ts'

const DRAWS = 100_000

/** How often each key was drawn, as shares. */
function shares(shape: Popularity, count: number): number[] {
  const draw = keySampler(shape, count, createPrng('shares'))
  const drawn = new Array<number>(count).fill(0)
  for (let at = 0; at < DRAWS; at++) drawn[draw()]!++
  return drawn.map((times) => times / DRAWS)
}

test('draws are integers from 0 and below the count', async () => {
  await fc.assert(
    fc.property(
      fc.constantFrom<Popularity>('uniform', 'zipfian'),
      fc.integer({ min: 1, max: 2_000 }),
      fc.string(),
      (shape, count, seed) => {
        const draw = keySampler(shape, count, createPrng(seed))
        for (let at = 0; at < 50; at++) {
          const key = draw()
          assert.ok(Number.isInteger(key) && key >= 0 && key < count, `${key} of ${count}`)
        }
      }
    ),
    { seed: 1 }
  )
})

test('equal seeds draw equal keys', () => {
  const draws = () => {
    const draw = keySampler('zipfian', 1_000, createPrng('same'))
    return Array.from({ length: 100 }, draw)
  }
  assert.deepEqual(draws(), draws())
})

test('evenly drawn keys have equal shares', () => {
  for (const share of shares('uniform', 10)) assert.ok(Math.abs(share - 0.1) < 0.01, `${share}`)
})

test('the shares of zipfian keys fall as one over their rank', () => {
  const [first = 0, second = 0, ...others] = shares('zipfian', 1_000)
  const proportions = Array.from({ length: 1_000 }, (_, at) => (at + 1) ** -0.99)
  const all = proportions.reduce((sum, one) => sum + one, 0)
  assert.ok(Math.abs(first - 1 / all) < 0.005, `${first}`)
  assert.ok(Math.abs(second - 2 ** -0.99 / all) < 0.005, `${second}`)
  // The draw approximates the shares beyond the second rank: the popular tenth is near what the
  // formula says.
  const tenth = first + second + others.slice(0, 98).reduce((sum, one) => sum + one, 0)
  const right = proportions.slice(0, 100).reduce((sum, one) => sum + one, 0) / all
  assert.ok(Math.abs(tenth - right) < 0.02, `${tenth} instead of ${right}`)
})
