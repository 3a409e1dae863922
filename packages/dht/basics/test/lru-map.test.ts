// The map with a limited size, compared with a list in the order of use.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import * as fc from 'fast-check'
import { LruMap } from '../src/collections/lru-map.ts'

const uses = fc.array(
  fc.record({
    does: fc.constantFrom('set' as const, 'set' as const, 'get' as const, 'delete' as const),
    key: fc.nat(9)
  }),
  { maxLength: 100 }
)

it('keeps the entries that were used last, and never more than its size allows', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 6 }), uses, (max, list) => {
      const map = new LruMap<number, string>(max)
      // The one unused for longest comes first.
      let model: [number, string][] = []
      for (const [turn, { does, key }] of list.entries()) {
        const known = model.find(([name]) => name === key)
        if (does === 'get') assert.equal(map.get(key), known?.[1])
        if (does === 'set') map.set(key, `${turn}`)
        if (does === 'delete') map.delete(key)
        const used: [number, string][] =
          does === 'set' ? [[key, `${turn}`]] : does === 'get' && known ? [known] : []
        model = [...model.filter(([name]) => name !== key), ...used].slice(-max)
        assert.deepEqual(
          [...map.values()],
          model.map(([, value]) => value)
        )
        assert.equal(map.size, model.length)
      }
    }),
    { seed: 72, numRuns: 300 }
  )
})

it('removes the entry that was not used for longest, and nothing if it is empty', () => {
  const map = new LruMap<number, string>(100)
  for (let key = 0; key < 5; key++) map.set(key, `${key}`)
  map.delete(0)
  for (let round = 0; round < 20; round++) map.get(1)
  const out = Array.from({ length: 5 }, () => map.shift()?.[0])
  assert.deepEqual(out, [2, 3, 4, 1, undefined])
  map.set(7, 'again')
  assert.deepEqual(map.shift(), [7, 'again'])
  assert.equal(map.size, 0)
})

it('counts an entry that is set again only once', () => {
  const map = new LruMap<string, number>(2)
  map.set('a', 1)
  map.set('b', 2)
  map.set('a', 3)
  map.set('c', 4)
  assert.deepEqual([...map.values()], [3, 4])
})

it('getOrInsertComputed computes a value once, and counts as a use', () => {
  const map = new LruMap<string, string>(2)
  for (const key of ['a', 'b']) map.getOrInsertComputed(key, (name) => name.toUpperCase())
  assert.equal(map.getOrInsertComputed('a', assert.fail), 'A')
  map.getOrInsertComputed('c', () => 'C')
  assert.deepEqual(map.values(), ['A', 'C'])
})
