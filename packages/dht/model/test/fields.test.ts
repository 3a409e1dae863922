// Tagged fields between a reader that declares them and one that does not.
// src/wire/fields.ts describes their bytes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { siblingBytes } from '../src/record/capacity.ts'
import type { Sibling } from '../src/record/record.ts'
import { decodeRecord, encodeRecord } from '../src/wire/codec.ts'
import { PRESENCE, utf8 } from '../src/wire/codecs.ts'
import { type Extensible, TaggedFields } from '../src/wire/fields.ts'
import { Reader, WireError } from '../src/wire/reader.ts'
import { Writer } from '../src/wire/writer.ts'
import { record } from './words.ts'

interface Parcel extends Extensible {
  readonly label?: string
  readonly isFragile?: true
  readonly note?: string
  readonly lock?: string
}

const TEXT = utf8(1e6)

const EARLIER = new TaggedFields<Parcel>({ note: { tag: 3, codec: TEXT } })

const LATER = new TaggedFields<Parcel>({
  label: { tag: 1, codec: TEXT },
  isFragile: { tag: 200, codec: PRESENCE },
  note: { tag: 3, codec: TEXT },
  lock: { tag: 4, codec: TEXT, isRequired: true }
})

const text = fc.string({ unit: 'binary', maxLength: 200 })

test('a release passes on the optional fields that it does not know, also when it changes others', async () => {
  const parcels = fc.record(
    { label: text, isFragile: fc.constant(true as const) },
    { requiredKeys: [] }
  )
  await fc.assert(
    fc.property(parcels, text, (parcel, note) => {
      const read = EARLIER.fromHex(LATER.toHex({ ...parcel, note: '' }) ?? '')
      assert.equal(read.label ?? read.isFragile, undefined)
      assert.deepEqual(LATER.fromHex(EARLIER.toHex({ ...read, note }) ?? ''), { ...parcel, note })
    }),
    { seed: 1 }
  )
})

test('a required field is refused only by a release that does not know it', () => {
  const hex = LATER.toHex({ lock: 'k' }) as string
  // The header is twice the tag 4, plus 1 for "required". Then come a value of 2 bytes, and the
  // end.
  assert.equal(hex, '0902016b00')
  assert.deepEqual(LATER.fromHex(hex), { lock: 'k' })
  assert.throws(() => EARLIER.fromHex(hex), /required field 4 is unknown/)
})

test('malformed fields are refused', () => {
  const long = LATER.toHex({ label: 'x'.repeat(4_096) }) as string
  for (const [hex, why] of [
    ['0200020000', /occurs twice/],
    ['010000', /tag 0/],
    ['060200ff00', /left over/],
    ['060100', /ends too early/],
    [long, /more than 4096 bytes/]
  ] as const)
    assert.throws(() => EARLIER.fromHex(hex), why)
})

test('any bytes are refused, or mean the same when they are written again', async () => {
  let accepted = 0
  await fc.assert(
    fc.property(fc.uint8Array({ max: 9, maxLength: 8 }), (bytes) => {
      let read: Parcel
      try {
        read = EARLIER.fromHex(`${Buffer.from(bytes).toString('hex')}00`)
      } catch (error) {
        return assert.ok(error instanceof WireError)
      }
      accepted++
      assert.deepEqual(EARLIER.fromHex(EARLIER.toHex(read) ?? '00'), read)
    }),
    { seed: 2, numRuns: 2_000 }
  )
  assert.ok(accepted > 100)
})

test("a field has its length wherever it lies in the writer's buffer", () => {
  const to = new Writer()
  for (const length of [0, 126, 127, 20_000, 45_000, 70_000, 1]) {
    const [parcel, read] = [{ note: 'x'.repeat(length), lock: 'k' }, {}]
    to.begin().text('in front')
    LATER.write(to, parcel)
    const from = new Reader(to.shared())
    assert.equal(from.text('', 8), 'in front')
    LATER.read(from, read)
    assert.deepEqual(read, parcel)
  }
})

test("a later release's fields of a version count as storage", () => {
  const plain = record('{a1} a1=x')
  const before = plain.siblings[0] as Sibling
  const later = { ...before, unknownFields: '0203616263' }
  assert.equal(siblingBytes(later), siblingBytes(before) + 6)
  assert.deepEqual(decodeRecord(encodeRecord({ ...plain, siblings: [later] })).siblings, [later])
})
