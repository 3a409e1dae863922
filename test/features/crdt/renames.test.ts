// `crdt.renamed` moves the data and the history of a field (docs/build/objects/crdt.md).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { TestNode } from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'
import { twoSides } from '../../support/two-sides.ts'
import { act, objectWith } from './sides.ts'

const [LIKE, STAR] = ['this.likes += n', 'this.stars += n']
const LIKES = objectWith('likes: crdt.counter()', [LIKE])
const RENAMED = "stars: crdt.renamed('likes', crdt.counter())"
const STARS = objectWith(RENAMED, [STAR])

test('a write that has missed the rename merges exactly, at the top and in a nested record', async () => {
  const old =
    'this.likes += n; this.stats.hits += n; this.tags.has(n) ? this.tags.delete(n) : this.tags.add(n)'
  await using sides = await twoSides(
    objectWith('likes: crdt.counter(), tags: crdt.set(), stats: { hits: crdt.counter() }', [old])
  )
  for (const n of [1, 2]) await act(sides.left, old, n)
  await sides.split()
  const fields = `${RENAMED}, labels: crdt.renamed('tags', crdt.set()),
    usage: crdt.renamed('stats', { visits: crdt.renamed('hits', crdt.counter()) })`
  const action = 'this.stars += 100; this.usage.visits += 200; this.labels.delete(1)'
  await sides.left.deploy('k', { code: objectWith(fields, [action]) })
  await act(sides.left, action)
  for (const n of [2, 10]) await act(sides.right, old, n)
  await sides.heal()
  assert.deepEqual(await sides.answers(), [
    { stars: 115, labels: new Set([10]), usage: { visits: 215 } }
  ])
})

test('so does one in the entries of a map, where onUpgrade finds the new names', async () => {
  const [add, edit, thank] = [
    "this.all.set('taxi', { note: 'first', thanks: 1, checked: false })",
    "this.all.get('taxi').note = 'edited'",
    "this.all.get('taxi').thanks += n"
  ]
  await using sides = await twoSides(
    objectWith("all: crdt.map({ note: '', thanks: crdt.counter(), checked: false })", [
      add,
      edit,
      thank
    ])
  )
  await act(sides.left, add)
  await sides.split()
  await act(sides.right, edit)
  await act(sides.right, thank, 10)
  await act(sides.left, thank, 100)
  const check = "this.all.get('taxi').checked = true"
  const code = objectWith(
    "all: crdt.map({ memo: crdt.renamed('note', ''), likes: crdt.renamed('thanks', crdt.counter()), checked: false })",
    [check],
    "onUpgrade(previous) { this.seen = [previous, this].map(({ all }) => Object.keys(all.get('taxi')).sort()).join(' ') }"
  )
  await sides.left.deploy('k', { code })
  await act(sides.left, check)
  await sides.heal()
  const all = new Map([['taxi', { memo: 'edited', likes: 111, checked: true }]])
  assert.deepEqual(await sides.answers(), [{ all, seen: 'checked,likes,memo checked,likes,memo' }])
})

test('a write that has missed both the rename and a deletion keeps its count', async () => {
  await using sides = await twoSides(LIKES)
  await sides.split()
  await sides.left.deploy('k', { code: objectWith(RENAMED, [], 'onDelete: () => true') })
  await sides.left.delete('k')
  await act(sides.right, LIKE, 3)
  await sides.heal()
  assert.deepEqual(await sides.answers(), [{ stars: 3 }])
})

test('a new field does not get the history of one that has its type and its value', async () => {
  await using sides = await twoSides(LIKES)
  await act(sides.left, LIKE, 1)
  await sides.split()
  const onUpgrade = 'onUpgrade({ likes }) { this.stars = likes; delete this.likes }'
  await sides.left.deploy('k', { code: objectWith('stars: crdt.counter()', [STAR], onUpgrade) })
  await act(sides.left, STAR, 10)
  await act(sides.right, LIKE, 100)
  await sides.heal()
  assert.deepEqual(new Set(await sides.answers()), new Set([{ stars: 11 }, { stars: 101 }]))
})

for (const kind of ['always-writable', 'ordered'])
  test(`a rename that stays in the code of an ${kind} object is harmless`, async () => {
    await using sides = await twoSides(undefined)
    const store = kind === 'ordered' ? sides.left.ordered : sides.left
    const star = (key: string) => store.put(key, { value: { action: STAR, n: 1 }, update: true })
    await store.put('old', { code: LIKES, value: { likes: 5 } })
    await store.put('untyped', { code: 'export default { likes: 7 }' })
    for (const [key, stars] of Object.entries({ old: 7, untyped: 9, new: 2 })) {
      for (const code of [STARS, `${STARS}\n`]) {
        await store.deploy(key, { code })
        await star(key)
      }
      assert.deepEqual((await store.get(key)).value, { stars })
    }
  })

test('data that later gets the old name stays there', async () => {
  await using sides = await twoSides(undefined)
  await sides.left.put('k', { code: STARS, value: { stars: 1, likes: 2 } })
  await sides.left.deploy('k', { code: `${STARS}\n` })
  assert.deepEqual(await sides.answers(), [{ stars: 1, likes: 2 }])
})

test('the former code takes a rename back', async () => {
  await using sides = await twoSides(STARS)
  await act(sides.left, STAR, 1)
  await sides.split()
  await sides.left.deploy('k', { code: LIKES })
  await act(sides.left, LIKE, 10)
  await act(sides.right, STAR, 100)
  await sides.heal()
  assert.deepEqual(await sides.answers(), [{ likes: 111 }])
})

test('a rename that would replace a field is refused', async () => {
  await using sides = await twoSides(
    'export default { likes: crdt.counter(1), stars: crdt.counter(2) }'
  )
  await assert.rejects(sides.left.deploy('k', { code: STARS }), /has both likes and stars/)
  assert.deepEqual(await sides.answers(), [{ likes: 1, stars: 2 }])
})

test('a rename without a single meaning is refused', async () => {
  await using sides = await twoSides(undefined)
  const from = (name: string) => `crdt.renamed('${name}', crdt.counter())`
  for (const [fields, cause] of Object.entries({
    [`a: ${from('x')}, b: ${from('x')}`]: /a and b are both renamed from x/,
    [`a: ${from('b')}, b: crdt.set()`]: /a is renamed from b, which is still declared/,
    [`a: ${from('b')}, b: ''`]: /a is renamed from b, which is still declared/,
    [`m: crdt.map({ a: ${from('a')} })`]:
      /m\.get\(…\)\.a is renamed from a, which is still declared/,
    [`m: crdt.map(${from('x')})`]: /the entries of m have no name to change/,
    "a: crdt.renamed('x', '')": /a needs a type, as in crdt\.renamed\('x', crdt\.latest/,
    "a: crdt.renamed('x')": /needs the field's old name and its type/,
    'a: crdt.renamed(crdt.counter(), 1)': /needs the field's old name and its type/
  }))
    await assert.rejects(sides.left.put('k', { code: `export default { ${fields} }` }), cause)
})

const tally = (name: string, type: string, more = '') =>
  classCode(`import { crdt } from 'halley-dht/object'
    export default class Tally {
      ${name} = ${type}; ${more}
      add(n: number) { this.${name} += n }
      show() { return [this.${name}, ...Object.keys(this)] }
    }`)

const tallyAt = (node: TestNode) =>
  node.object<{ add(n: number): void; show(): unknown }>('tally', 'one')

test('an instance that has missed two renames of its class merges exactly', async () => {
  await using sides = await twoSides(undefined, { nodes: 3, n: 3 })
  const { left, right, network } = sides
  await right.classes.deploy('tally', { code: await tally('#likes', 'crdt.counter()') })
  await tallyAt(left).add(1)
  await sides.split()
  await tallyAt(left).add(10)
  const stars = "crdt.renamed('#likes', crdt.counter())"
  for (const code of [
    await tally('#stars', stars),
    await tally('points', `crdt.renamed('#stars', ${stars})`)
  ]) {
    const { warnings } = await right.classes.deploy('tally', { code })
    assert.deepEqual(warnings, [])
    await tallyAt(right).add(100)
  }
  await sides.heal()
  await network.advance('1m')
  assert.deepEqual(await tallyAt(left).show(), [211, 'points'])
})

for (const ordered of [false, true])
  test(`a class with ordered = ${ordered} renames an untyped field without a warning, and rolls back`, async () => {
    await using sides = await twoSides(undefined)
    const { classes } = sides.left
    const kind = `static ordered = ${ordered};`
    await classes.deploy('tally', { code: await tally('likes', '0', kind) })
    await tallyAt(sides.left).add(1)
    const onUpgrade =
      'onUpgrade(previous: any) { this.stars = previous.stars * 2; delete (this as any).likes }'
    const code = await tally('stars', "crdt.renamed('likes', crdt.counter())", kind + onUpgrade)
    assert.deepEqual((await classes.deploy('tally', { code })).warnings, [])
    await tallyAt(sides.left).add(10)
    assert.deepEqual(await tallyAt(sides.left).show(), [12, 'stars'])
    await classes.rollback('tally')
    assert.deepEqual(await tallyAt(sides.left).show(), [12, 'likes'])
  })

test('a class cannot rename a field that it still has, or replace one that its instances have', async () => {
  await using sides = await twoSides(undefined)
  const { classes } = sides.left
  const stars = "crdt.renamed('likes', crdt.counter())"
  await assert.rejects(
    classes.deploy('tally', { code: await tally('stars', stars, 'likes = 0') }),
    /still declared/
  )
  await classes.deploy('tally', { code: await tally('stars', 'crdt.counter()', 'likes = 0') })
  await tallyAt(sides.left).add(1)
  await sides.network.advance('5s')
  const code = await tally('stars', stars)
  assert.match(
    JSON.stringify(await classes.tryUpgrade('tally', { code })),
    /has both stars and likes/
  )
  assert.match(String((await classes.deploy('tally', { code })).warnings), /would replace a field/)
})

test('the dry run of a rename shows the field under its two names, and no bookkeeping', async () => {
  await using sides = await twoSides(undefined)
  const { classes } = sides.left
  await classes.deploy('tally', { code: await tally('likes', 'crdt.counter()') })
  await tallyAt(sides.left).add(1)
  await sides.network.advance('5s')
  const code = await tally('stars', "crdt.renamed('likes', crdt.counter())")
  const { failed, differences } = await classes.tryUpgrade('tally', { code })
  assert.deepEqual([failed, differences.map(({ path }) => path).sort()], [0, ['likes', 'stars']])
})
