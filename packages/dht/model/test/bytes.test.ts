// The loops for short runs of bytes, compared with the native functions on both sides of the length
// at which those take over.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import * as fc from 'fast-check'
import { areSameBytes, copyOf, includesBytes } from '../src/wire/bytes.ts'

const bytes = (maxLength: number) => fc.uint8Array({ max: 1, maxLength, size: 'max' })

it('copies, compares and searches as Buffer does', async () => {
  await fc.assert(
    fc.property(bytes(140), bytes(8), fc.nat(140), fc.nat(140), (whole, part, a, b) => {
      const [start, end] = [Math.min(a, b, whole.length), Math.min(Math.max(a, b), whole.length)]
      const copy = copyOf(whole, start, end)
      assert.deepEqual(copy, whole.slice(start, end))
      assert.ok(areSameBytes(copy, whole.subarray(start, end)))
      assert.equal(
        areSameBytes(copy, whole.subarray(0, copy.length)),
        Buffer.from(copy).equals(whole.subarray(0, copy.length))
      )
      assert.equal(
        includesBytes(whole, Buffer.from(part)),
        Buffer.from(whole).includes(Buffer.from(part))
      )
    }),
    { seed: 71, numRuns: 500 }
  )
})
