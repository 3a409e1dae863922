// A watcher is sent a patch in place of a whole new value. Tests that the client rebuilds the value
// exactly from the gateway's patch, that patches are small, and that a hostile one does no harm.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng, type Prng } from '@halley/basics'
import { differences } from '@halley/gateway'
import { applyPatch } from '../src/patch.ts'

/**
 * Property names, with awkward ones: integers, which objects list first, characters that a path has
 * to escape, and inherited names.
 */
const NAMES = [
  'a',
  'b',
  'key',
  'id',
  '',
  '0',
  '7',
  '10',
  '4294967290',
  'a/b',
  '~1',
  'length',
  'toString'
]

/** A random JSON value, nested up to `depth`. */
function drawn(prng: Prng, depth: number): unknown {
  const parts = () => Array.from({ length: prng.below(7) }, () => drawn(prng, depth - 1))
  if (depth === 0 || prng.chance(0.2))
    return prng.pick([null, 0, 1, 'long '.repeat(60), 'longer '.repeat(60)])
  return prng.chance(0.5)
    ? parts()
    : Object.fromEntries(parts().map((part) => [prng.pick(NAMES), part]))
}

/** A copy of `json` in which random parts are replaced, added, removed or moved. */
function changed(prng: Prng, json: unknown): unknown {
  if (typeof json !== 'object' || json === null || prng.chance(0.03))
    return prng.chance(0.1) ? drawn(prng, 1) : json
  const entries = Object.entries(json).map(([name, part]) => [name, changed(prng, part)] as const)
  while (prng.chance(0.3)) {
    const taken = prng.chance(0.6)
      ? entries.splice(prng.below(entries.length), 1)
      : [[prng.pick(NAMES), drawn(prng, 1)] as const]
    if (prng.chance(0.7)) entries.splice(prng.below(entries.length + 1), 0, ...taken)
  }
  return Array.isArray(json) ? entries.map(([, part]) => part) : Object.fromEntries(entries)
}

test('a patch gives exactly the new value, with its properties in order', () => {
  const used = new Set<string>()
  for (let seed = 0; seed < 1_500; seed++) {
    const prng = createPrng(`patches ${seed}`)
    const before = drawn(prng, 3)
    const after = changed(prng, before)
    const patch = differences(before, after, '/value')
    const state = JSON.parse(JSON.stringify({ value: before }))
    applyPatch(state, JSON.parse(JSON.stringify(patch)))
    assert.equal(JSON.stringify(state.value), JSON.stringify(after), `seed ${seed}`)
    for (const { op } of patch) used.add(op)
  }
  assert.deepEqual([...used].sort(), ['add', 'move', 'remove', 'replace'])
})

test('the patch for a page of rows has only the rows that have changed', () => {
  const row = (key: number, title = `card ${key}`) => ({
    key: `${key}`,
    value: { title, note: 'n'.repeat(100) }
  })
  const page = Array.from({ length: 100 }, (_, at) => row(at))
  const operations = (after: readonly unknown[]) =>
    differences(page, after).map(({ op, path }) => `${op} ${path}`)
  assert.deepEqual(operations([...page.slice(1), row(100)]), ['remove /0', 'add /99'])
  assert.deepEqual(operations([row(-1), ...page.slice(0, -1)]), ['add /0', 'remove /100'])
  assert.deepEqual(operations(page.with(50, row(50, 'renamed'))), ['replace /50/value/title'])
  assert.deepEqual(operations([...page.slice(1), page[0]]), ['remove /0', 'add /99'])
  assert.deepEqual(operations([page[99], ...page.slice(0, -1)]), ['add /0', 'remove /100'])
})

test('a patch cannot reach a prototype', () => {
  for (const path of ['/__proto__/polluted', '/constructor/prototype/polluted', '/__proto__'])
    assert.throws(() => applyPatch({}, [{ op: 'add', path, value: true }]), {
      code: 'ANSWER_INVALID'
    })
  const move = { op: 'move', from: '/constructor', path: '/constructor' }
  const add = { op: 'add', path: '/constructor/prototype/polluted', value: true }
  assert.throws(() => applyPatch({}, [move, add]), { code: 'ANSWER_INVALID' })
  assert.equal('polluted' in {}, false)
})

test('the work of a comparison is bounded, however long the paths are and however deep the values', (t) => {
  const rows = (n: number) => Array.from({ length: 10_000 }, (_, id) => ({ id, n }))
  const nested = (inner: unknown) => Array.from({ length: 60 }).reduce((item) => [item], inner)
  const stringify = JSON.stringify
  let written = 0
  // A mock would record each call, which takes seconds.
  t.after(() => Object.assign(JSON, { stringify }))
  JSON.stringify = (json: unknown) => {
    const text = stringify(json)
    written += text.length
    assert.ok(written < 12e6, 'the comparison has written too much')
    return text
  }
  for (const make of [
    (n: number) => ({ ['name'.repeat(100_000)]: rows(n) }),
    (n: number) => nested(['text'.repeat(200_000), n])
  ]) {
    written = 0
    assert.deepEqual(
      differences(make(0), make(1)).map(({ op, path }) => [op, path]),
      [['replace', '']]
    )
  }
})

test('a megabyte of rows still gets a small patch', () => {
  const rows = Array.from({ length: 2_000 }, (_, id) => ({ id, note: 'n'.repeat(500) }))
  assert.deepEqual(differences({ rows }, { rows: rows.slice(1) }), [
    { op: 'remove', path: '/rows/0' }
  ])
})
