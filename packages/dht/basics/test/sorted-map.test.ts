// Tests `SortedMap`. It sorts its keys only now and then, which must not affect the result of a
// scan.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SortedMap } from '../src/collections/sorted-map.ts'
import { createPrng } from '../src/prng.ts'

test('scans between writes and removals find the same keys as in a sorted list', () => {
  for (let seed = 1; seed <= 10; seed++) {
    const prng = createPrng(`sorted map ${seed}`)
    const below = (limit: number): number => Math.floor(prng.next() * limit)
    const anyKey = (): string => String.fromCharCode(below(8 * seed), 250 + below(6))
    const anyBound = (): string | undefined => (below(5) === 0 ? undefined : anyKey())
    const [map, model] = [new SortedMap<true>(), new Set<string>()]
    for (let step = 0; step < 1_000; step++) {
      const key = anyKey()
      // The map grows and shrinks in turn.
      if (below(10) < (step % 500 < 300 ? 8 : 1)) {
        map.set(key, true)
        model.add(key)
      } else {
        map.delete(key)
        model.delete(key)
      }
      if (below(3) > 0) continue
      const [after, before, reverse] = [anyBound(), anyBound(), below(2) === 0]
      const max = below(3) === 0 ? undefined : 1 + below(8)
      const expected = [...model]
        .filter((one) => one > (after ?? '') && one < (before ?? '\xff'))
        .sort()
      assert.deepEqual(
        map.keys({ after, before, reverse }, max),
        (reverse ? expected.reverse() : expected).slice(0, max),
        `seed ${seed}, step ${step}`
      )
    }
  }
})
