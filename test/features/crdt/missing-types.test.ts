// In a declared record, a number or a collection needs a type. Only new code is refused for lacking
// one.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { classCode } from '../../support/class-code.ts'
import { twoSides } from '../../support/two-sides.ts'
import { CLASSES, importBoard } from './released.ts'
import { act, objectWith } from './sides.ts'

const REFUSED = {
  code: 'CODE_INVALID',
  message: /^cards\.get\(…\)\.votes is a number without a crdt type/
}

test('a put and a deploy name the field, and the types that suit it', async () => {
  await using sides = await twoSides('export default {}')
  for (const [type, message] of Object.entries({
    'crdt.map({ votes: 0 })':
      /^x\.get\(…\)\.votes is a number .*Write crdt\.counter\(\).*crdt\.latest\(…\)/,
    'crdt.map(0)': /^x\.get\(…\) is a number/,
    'crdt.map(crdt.map(0n))': /^x\.get\(…\)\.get\(…\) is a bigint/,
    '{ a: crdt.counter(), tags: [] }': /^x\.tags is an array .*Write crdt\.set\(\)/,
    '{ a: crdt.counter(), tags: new Set() }': /^x\.tags is a Set .*Write crdt\.set\(\)/,
    'crdt.map(new Map())': /^x\.get\(…\) is a Map .*Write crdt\.map\(…\)/,
    "crdt.map({ place: { city: '' } })": /^x\.get\(…\)\.place is a plain object/,
    "crdt.map({ votes: crdt.renamed('likes', 0) })": /^x\.get\(…\)\.votes is a number/
  })) {
    const code = `export default { x: ${type} }`
    await assert.rejects(sides.left.put('new', { code }), { code: 'CODE_INVALID', message })
    await assert.rejects(sides.left.deploy('k', { code }), { code: 'CODE_INVALID', message })
  }
})

test("other values need no type, and nor do the state's own fields", async () => {
  await using sides = await twoSides(`export default {
    n: 0, list: [], names: crdt.map(''),
    x: crdt.map({ text: '', done: false, by: null, at: new Date(0), bytes: new Uint8Array(), tags: crdt.latest([]) })
  }`)
  assert.deepEqual(await sides.answers(), [{ n: 0, list: [], names: new Map(), x: new Map() }])
})

test('a stored object keeps running, and crdt.latest keeps its history', async () => {
  const vote = 'this.cards.set(n, { votes: (this.cards.get(n)?.votes ?? 0) + 1 })'
  const code = objectWith('cards: crdt.map({ votes: 0 })', [vote])
  await using sides = await twoSides(undefined)
  const { left, right } = sides
  await left.import('k', [
    { code, handlers: ['onUpdate', 'onMerge', 'onGet', 'on(crdt)'], value: { cards: new Map() } }
  ])
  await left.put('k', { code })
  await left.deploy('k', { code })
  await assert.rejects(left.deploy('k', { code: `${code}\n` }), REFUSED)
  await act(left, vote, 1)
  await sides.split()
  await left.deploy('k', { code: objectWith('cards: crdt.map({ votes: crdt.latest(0) })', [vote]) })
  await act(left, vote, 2)
  await act(right, vote, 1)
  await sides.heal()
  assert.deepEqual(await sides.answers(), [
    { cards: new Map().set(1, { votes: 2 }).set(2, { votes: 1 }) }
  ])
})

test('a class is refused too, also as a dry run', async () => {
  await using sides = await twoSides(undefined)
  const code = await classCode(CLASSES.board.source)
  for (const dryRun of [true, false])
    await assert.rejects(sides.left.classes.deploy('board', { code, dryRun }), REFUSED)
})

test('a stored class upgrades, creates instances, rolls back and can be deployed again', async () => {
  await using sides = await twoSides(undefined)
  const { left } = sides
  await importBoard(left)
  const board = (id: string) =>
    left.object<{ vote(id: string): void; show(): unknown }>('board', id)
  const cards = (votes: number) => new Map([['a', { votes }]])
  for (const id of ['one', 'new']) await board(id).vote('a')
  assert.deepEqual(await board('one').show(), { cards: cards(2), edition: 2 })
  assert.deepEqual(await board('new').show(), { cards: cards(1), edition: 2 })
  await left.classes.deploy('board', { code: CLASSES.laterBoard.code })
  const { versions } = await left.classes.rollback('board')
  assert.equal(versions.length, 3)
})
