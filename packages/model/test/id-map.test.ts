// The map from ids, compared with a Map.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import fc from 'fast-check'
import { IdMap } from '../src/collections/id-map.ts'

/** Some collide in every table, and some are beyond 32 bits. */
const id = fc.tuple(fc.nat(40), fc.constantFrom(0, 64, 2 ** 31, 2 ** 40)).map(([low, high]) => low + high)

it('behaves like a Map, and lists its values in the order of their ids', () => {
  const uses = fc.array(fc.tuple(fc.nat(2), id), { maxLength: 400, size: 'max' })
  fc.assert(
    fc.property(uses, (list) => {
      const [map, model] = [new IdMap<number>(), new Map<number, number>()]
      for (const [turn, [does, key]] of list.entries()) {
        assert.deepEqual([map.has(key), map.get(key), map.size], [model.has(key), model.get(key), model.size])
        if (does === 0) assert.equal(map.delete(key), model.delete(key))
        else for (const one of [map, model]) one.set(key, turn)
      }
      const sorted = [...model].sort(([a], [b]) => a - b).map(([, value]) => value)
      assert.deepEqual(map.values(), sorted)
      map.clear()
      assert.deepEqual([map.size, map.values()], [0, []])
    }),
    { seed: 71, numRuns: 200 }
  )
})
