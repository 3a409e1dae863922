// Near misses of names, and the message about unknown options.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { isNearMiss, nearestName, unknownOption, warnOnce } from '../src/spelling.ts'

test('a name with one letter dropped, doubled or swapped is a near miss, and is nearest to the original', async () => {
  const names = ['secrets', 'bootstrap', 'placement', 'tokens', 'revokedKeys', 'listen']
  const slips = fc.property(fc.constantFrom(...names), fc.nat(), fc.nat(2), (name, place, kind) => {
    const at = place % (name.length - 1)
    const [first = '', second = ''] = name.slice(at)
    const typed =
      name.slice(0, at) +
      [second, first + first + second, second + first][kind] +
      name.slice(at + 2)
    assert.ok(isNearMiss(typed, name) && isNearMiss(typed.toUpperCase(), name))
    assert.equal(nearestName(typed, names), name)
  })
  await fc.assert(slips, { seed: 1 })
})

test('a warning is printed once', () => {
  const lines: string[] = []
  const warn = warnOnce((line) => lines.push(line))
  for (const warning of ['one', 'two', 'one']) warn([warning])
  assert.deepEqual(lines, ['halley: one', 'halley: two'])
})

test('an option that is undefined is absent, and a huge name gets a short message', () => {
  const known = { known: true }
  assert.equal(unknownOption('f', { absent: undefined, known: 1 }, known), undefined)
  assert.match(
    unknownOption('f', { ['x'.repeat(1e6)]: 1 }, known) ?? '',
    /^f has no option "x{64}"; .*"known"$/
  )
  assert.equal(
    unknownOption('f', 'text' as never, known),
    'f takes an object with options, not a string'
  )
})
