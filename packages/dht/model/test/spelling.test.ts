// Near misses of names, and the warnings for unknown options.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { conditionWarnings, isNearMiss, nearestName, optionWarnings, warnOnce } from '../src/spelling.ts'

test('a name with one letter dropped, doubled or swapped is a near miss, and is nearest to the original', async () => {
  const names = ['secrets', 'bootstrap', 'placement', 'tokens', 'revokedKeys', 'listen']
  const slips = fc.property(fc.constantFrom(...names), fc.nat(), fc.nat(2), (name, place, kind) => {
    const at = place % (name.length - 1)
    const [first = '', second = ''] = name.slice(at)
    const typed =
      name.slice(0, at) + [second, first + first + second, second + first][kind] + name.slice(at + 2)
    assert.ok(isNearMiss(typed, name) && isNearMiss(typed.toUpperCase(), name))
    assert.equal(nearestName(typed, names), name)
  })
  await fc.assert(slips, { seed: 1 })
})

test('a misspelt condition of a write gets one warning, and an ordinary word none', () => {
  const lines: string[] = []
  const warn = warnOnce((line) => lines.push(line))
  for (const name of ['ifMach', 'dryRn', 'ifMach', 'ifMatch', 'id', 'drain', 'draft', 'identity', 'iframe'])
    warn(conditionWarnings(name))
  assert.deepEqual(
    lines.map((line) => /write "(\w+)"/.exec(line)?.[1]),
    ['ifMatch', 'dryRun']
  )
})

test('an option that is undefined gets no warning, and a huge name a short one', () => {
  const warnings = optionWarnings('f', { absent: undefined, ['x'.repeat(1e6)]: 1 }, { known: true })
  assert.equal(warnings.length, 1)
  assert.ok(warnings[0]!.length < 200)
})
