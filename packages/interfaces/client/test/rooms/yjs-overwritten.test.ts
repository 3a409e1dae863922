// Tests that dropping the history of map keys (src/yjs/overwritten.ts) changes no content, by
// comparing with Yjs documents that keep all their history.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@halley/basics'
import * as Y from 'yjs'
import { applyStored, copyValues, reinstate, shortenHistories } from '../../src/yjs/overwritten.ts'
import { checkContent } from '../../src/yjs/stored.ts'

function docOf(...updates: Uint8Array[]): Y.Doc {
  const doc = new Y.Doc()
  doc.transact(() => {
    for (const update of updates) Y.applyUpdate(doc, update)
  })
  return doc
}

const cloneOf = (doc: Y.Doc) => docOf(Y.encodeStateAsUpdate(doc))
const contentOf = (doc: Y.Doc) => doc.getMap().toJSON()

/**
 * Overwrites these keys 5,000 times in all, which is enough history for their values to be copied.
 */
function drag(doc: Y.Doc, ...keys: string[]): void {
  doc.transact(() => {
    for (let move = 0; move < 5_000; move++)
      doc.getMap().set(keys[move % keys.length] as string, move)
  })
}

/**
 * The snapshot that the document's class would store: the values of keys with a long history are
 * replaced by copies.
 * @param shortened keys that are copied, however short their history is
 */
function snapshotOf(doc: Y.Doc, shortened = new Set<string>()): Uint8Array {
  const stored = cloneOf(doc)
  assert.ok(copyValues(stored, shortened, 1))
  return Y.encodeStateAsUpdate(stored)
}

/** Applies an update of the log as the provider does. */
function receive(doc: Y.Doc, update: Uint8Array): void {
  const displaced = doc.transact(() => applyStored(doc, update), 'remote')
  doc.transact(() => {
    for (const one of displaced) reinstate(one, assert.fail)
  }, 'again')
}

test('a page keeps what it has set or deleted meanwhile, and one that is behind catches up', () => {
  const page = new Y.Doc()
  page.getMap().set('x', 'early')
  const behind = cloneOf(page)
  drag(page, 'x', 'y', 'z', 'gone')
  page.getMap().delete('gone')
  const snapshot = snapshotOf(page)
  assert.ok(snapshot.length < 200, `${snapshot.length} bytes`)
  assert.ok(Y.decodeUpdate(snapshot).structs.every(({ id }) => id.client < 2 ** 32))
  checkContent(page, snapshot)
  assert.throws(() => checkContent(behind, snapshot), /would change/)
  page.getMap().set('x', 'late')
  page.getMap().delete('y')
  // It stands for a provider that knows nothing of copies.
  const unaware = cloneOf(page)
  Y.applyUpdate(unaware, snapshot)
  assert.deepEqual(contentOf(docOf(snapshot, Y.encodeStateAsUpdate(unaware))), contentOf(unaware))

  receive(page, snapshot)
  receive(behind, snapshot)
  // The last values that `drag` has set. The very last, 4,999, went to the deleted key.
  assert.deepEqual(contentOf(behind), { x: 4_996, y: 4_997, z: 4_998 })
  for (const doc of [page, docOf(snapshot), behind, unaware]) {
    receive(doc, Y.encodeStateAsUpdate(page))
    assert.deepEqual(contentOf(doc), { x: 'late', z: 4_998 })
  }
})

test('a user can undo moves from before two copies', () => {
  const page = new Y.Doc()
  drag(page, 'x', 'y')
  const undoing = new Y.UndoManager(page.getMap(), { captureTimeout: 0 })
  for (const x of ['first', 'second']) page.getMap().set('x', x)
  receive(page, snapshotOf(page))
  const other = cloneOf(page)
  drag(other, 'a', 'b')
  receive(page, snapshotOf(other, new Set([JSON.stringify(['', 'x'])])))
  for (const x of ['first', 4_998]) {
    undoing.undo()
    assert.equal(page.getMap().get('x'), x)
  }
})

test('undo and redo give the same values as without a copy, whenever that is made and arrives', () => {
  const steps = [
    'set',
    'delete',
    'undo',
    'redo',
    'undo',
    'undo',
    'redo',
    'set',
    'undo',
    'redo',
    'redo'
  ]
  const start = new Y.Doc()
  start.getMap().set('x', 'start')
  /**
   * The value after each step, if a snapshot is made before the step `made`, and reaches the page
   * before the step `arrives`. With -1, there is no snapshot.
   */
  const valuesWith = (made: number, arrives: number) => {
    const page = cloneOf(start)
    const [map, undoing] = [page.getMap(), new Y.UndoManager(page.getMap(), { captureTimeout: 0 })]
    let snapshot: Uint8Array
    return steps.map((step, at) => {
      if (at === made) snapshot = snapshotOf(page, new Set([JSON.stringify(['', 'x'])]))
      if (at === arrives) receive(page, snapshot)
      if (step === 'set') map.set('x', at)
      else if (step === 'delete') map.delete('x')
      else undoing[step as 'undo' | 'redo']()
      if (at >= arrives && made >= 0)
        assert.deepEqual(contentOf(docOf(snapshot, Y.encodeStateAsUpdate(page))), contentOf(page))
      return map.get('x')
    })
  }
  const expected = valuesWith(-1, -1)
  for (let made = 0; made < steps.length; made++)
    for (let arrives = made; arrives < steps.length; arrives++)
      assert.deepEqual(
        valuesWith(made, arrives),
        expected,
        `made at ${made}, arrives at ${arrives}`
      )
})

test("an undo after a copy leaves another user's value alone", () => {
  for (const hasSeen of [true, false]) {
    const page = new Y.Doc()
    page.getMap().set('x', 'start')
    const undoing = new Y.UndoManager(page.getMap())
    page.getMap().delete('x')
    const other = cloneOf(page)
    other.getMap().set('x', 'theirs')
    if (hasSeen) receive(page, Y.encodeStateAsUpdate(other))
    receive(page, snapshotOf(other, new Set([JSON.stringify(['', 'x'])])))
    undoing.undo()
    assert.deepEqual(contentOf(page), { x: 'theirs' })
  }
})

test('a shared type keeps its identity', () => {
  const page = new Y.Doc()
  for (let round = 0; round < 10; round++)
    for (const key of 'ab') page.getMap().set(key, new Y.Text(key))
  drag(page, 'x', 'y')
  const snapshot = snapshotOf(page)
  ;(page.getMap().get('a') as Y.Text).insert(1, '!')
  assert.equal(contentOf(docOf(snapshot, Y.encodeStateAsUpdate(page))).a, 'a!')
})

test('shortened histories end with the same values, whichever edits are concurrent', () => {
  for (let seed = 0; seed < 2; seed++) {
    const prng = createPrng(`histories ${seed}`)
    const log: Uint8Array[] = []
    const pages = [1, 2, 3].map((rank) => ({
      doc: Object.assign(new Y.Doc(), { clientID: rank }),
      read: 0
    }))
    for (const { doc } of pages)
      doc.on('update', (update, origin) => origin === null && log.push(update))
    // Few conflicts remain unresolved for each key, so there are many keys.
    for (let round = 0; round < 400; round++) {
      const page = prng.pick(pages)
      const upTo = page.read + prng.below(log.length - page.read + 1)
      if (prng.chance(0.3))
        for (; page.read < upTo; page.read++) Y.applyUpdate(page.doc, log[page.read]!, 'log')
      page.doc.transact(() => {
        for (let moves = round < 300 ? 24 : 2; moves > 0; moves--) {
          const key = `key ${prng.below(150)}`
          if (prng.chance(0.05)) page.doc.getMap().delete(key)
          else
            for (let again = prng.below(2); again >= 0; again--) page.doc.getMap().set(key, round)
        }
      })
    }
    const [draft, rest] = [docOf(...log.slice(0, 300)), log.slice(300)]
    const origins = rest.flatMap((update) =>
      Y.decodeUpdate(update).structs.flatMap((one) => (one as Y.Item).origin ?? [])
    )
    const known = origins.filter(({ client, clock }) => clock < Y.getState(draft.store, client))
    const { length } = Y.encodeStateAsUpdate(draft)
    shortenHistories(draft, new Set(known.map((id) => Y.getItem(draft.store, id))), [])
    const shortened = Y.encodeStateAsUpdate(draft)
    assert.ok(shortened.length < length / 3)
    assert.deepEqual(contentOf(docOf(shortened, ...rest)), contentOf(docOf(...log)), `seed ${seed}`)
  }
})

test('a late edit competes with the edit that it was concurrent with, not with the last one', () => {
  // `rival` and `last` are client ids, and the late edit has the id 2. Of two concurrent edits, the
  // one with the higher id wins. So only the id of `rival` may decide.
  for (const [rival, last, winner] of [
    [1, 3, 'late'],
    [3, 1, 'last']
  ] as const) {
    const doc = new Y.Doc()
    drag(doc, 'x', 'y')
    const late = Object.assign(cloneOf(doc), { clientID: 2 })
    const known = Y.encodeStateVector(late)
    late.getMap().set('x', 'late')
    for (const [clientID, value] of [
      [rival, 'rival'],
      [last, 'last']
    ] as const)
      Object.assign(doc, { clientID }).getMap().set('x', value)
    const update = Y.encodeStateAsUpdate(late, known)
    const { origin } = Y.decodeUpdate(update).structs[0] as Y.Item
    assert.notDeepEqual(
      shortenHistories(doc, new Set([Y.getItem(doc.store, origin as Y.ID)]), []),
      []
    )
    assert.equal(contentOf(docOf(Y.encodeStateAsUpdate(doc), update)).x, winner)
  }
})
