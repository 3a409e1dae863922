// The reader that cuts a Yjs update into smaller ones, against Yjs's own decoder.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@halley/basics'
import * as Y from 'yjs'
import { cut, PART_BYTES } from '../../src/yjs/protocol.ts'
import { type Cursor, UpdateReader, UpdateWriter } from '../../src/yjs/structs.ts'

type Prng = ReturnType<typeof createPrng>

const VALUES = [
  null,
  undefined,
  true,
  false,
  -70_000,
  0.5,
  0.1,
  2n ** 40n,
  'é',
  Uint8Array.of(1, 2)
]

/** Makes one random edit. The choices cover text, formats, maps, arrays, XML and subdocuments. */
function edit(doc: Y.Doc, prng: Prng): void {
  const [text, map, xml] = [doc.getText('text'), doc.getMap('map'), doc.getXmlFragment('xml')]
  const value = { list: [prng.pick(VALUES), prng.pick(VALUES)] }
  const key = `key ${prng.below(4)}`
  const at = prng.chance(0.5) ? 0 : text.length
  prng.pick([
    () =>
      text.insert(at, '\ufeffaé€😀'.repeat(prng.pick([1, 2, 4_000])), { bold: prng.chance(0.5) }),
    () => text.insertEmbed(at, { picture: 'cat' }),
    () => map.set(key, prng.pick([value, new Uint8Array(40_000), new Y.Doc({ guid: 'sub' })])),
    () => map.set(key, new Y.Map([['inner', value]])),
    () => map.delete(key),
    () => doc.getArray('list').insert(0, [value, 7, 'x']),
    () =>
      xml.insert(0, [
        prng.pick([new Y.XmlElement('p'), new Y.XmlText('a'), new Y.XmlHook('hook') as never])
      ])
  ])()
}

/** A reader of the update's parts, which continues at `cursor`. */
function readerOf(update: Uint8Array, cursor: Cursor | null = null): UpdateReader {
  const parts = cut(update)
  return new UpdateReader(update.length, (index) => parts[index] as Uint8Array, cursor)
}

function stateOf(updates: readonly Uint8Array[]) {
  const doc = new Y.Doc()
  doc.transact(() => {
    for (const update of updates) Y.applyUpdate(doc, update)
  })
  return Y.encodeStateAsUpdate(doc)
}

test('an update that is cut anywhere gives the same document', () => {
  for (let seed = 0; seed < 10; seed++) {
    const prng = createPrng(`structs ${seed}`)
    const doc = new Y.Doc()
    for (let edits = 0; edits < 30; edits++) {
      if (edits % 10 === 0) doc.clientID = prng.below(2 ** 31)
      edit(doc, prng)
    }
    const whole = Y.encodeStateAsUpdate(doc)
    const [updates, writer] = [[] as Uint8Array[], new UpdateWriter()]
    let reader = readerOf(whole)
    for (let struct = reader.next(); struct !== undefined; struct = reader.next()) {
      writer.add(struct, reader.encode(struct))
      if (!prng.chance(0.2)) continue
      updates.push(writer.take())
      reader = readerOf(whole, structuredClone(reader.cursor))
    }
    assert.deepEqual(
      stateOf([...updates, writer.take(), reader.deletions()]),
      stateOf([whole]),
      `seed ${seed}`
    )
  }
})

test('a large value is passed and deleted without being read', () => {
  const doc = new Y.Doc()
  doc.getMap().set('picture', { data: 'x'.repeat(10 * PART_BYTES) })
  doc.getMap().set('title', 'Cat')
  const whole = Y.encodeStateAsUpdate(doc)
  const [parts, read, writer] = [cut(whole), [] as number[], new UpdateWriter()]
  const reader = new UpdateReader(
    whole.length,
    (index) => parts[read[read.push(index) - 1]!]!,
    null
  )
  for (let struct = reader.next(); struct !== undefined; struct = reader.next())
    writer.add(struct, struct.clock === 0 ? reader.encodeDeleted(struct) : reader.encode(struct))
  const copy = new Y.Doc()
  Y.applyUpdate(copy, writer.take())
  // Only the first and the last of the 11 parts were read. The picture fills those in between.
  assert.deepEqual([copy.getMap().toJSON(), read], [{ title: 'Cat' }, [0, 10]])
})

test('random bytes end the reading, or are refused', () => {
  const prng = createPrng('garbage')
  for (let round = 0; round < 500; round++) {
    const bytes = Uint8Array.from({ length: 1 + prng.below(30) }, () =>
      prng.below(prng.pick([4, 11, 256]))
    )
    try {
      const reader = readerOf(bytes)
      for (let count = 0; reader.next() !== undefined;) assert.ok(++count < bytes.length)
    } catch (error) {
      assert.match((error as Error).message, /^an update of Yjs/)
    }
  }
})
