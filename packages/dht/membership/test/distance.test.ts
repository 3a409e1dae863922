// Tests Kademlia's XOR distance.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { compareDistance, sharedPrefixBits } from '../src/overlay/distance.ts'

const byte = (...values: number[]) => Uint8Array.from(values)

describe('distance', () => {
  // target, a, b, which is nearer
  const table = [
    [0b0000, 0b0001, 0b0010, 'a'],
    [0b0110, 0b0101, 0b0111, 'b'],
    [0b1000, 0b0111, 0b1111, 'b'],
    [0b0000, 0b1000, 0b0111, 'b'],
    [0b0101, 0b0101, 0b0100, 'a'],
    [0b0101, 0b0011, 0b0011, 'same']
  ] as const
  for (const [target, a, b, nearer] of table) {
    it(`from ${target.toString(2)}: of ${a.toString(2)} and ${b.toString(2)}, nearer is ${nearer}`, () => {
      const order = Math.sign(compareDistance(byte(target), byte(a), byte(b)))
      assert.equal(order, { a: -1, b: 1, same: 0 }[nearer])
      assert.equal(order, Math.sign((target ^ a) - (target ^ b)))
    })
  }

  it('decides by the first byte that differs', () => {
    assert.ok(compareDistance(byte(0, 0), byte(0, 255), byte(1, 0)) < 0)
    assert.ok(compareDistance(byte(9, 9), byte(9, 8), byte(9, 9)) > 0)
  })

  it('counts shared leading bits', () => {
    assert.equal(sharedPrefixBits(byte(0b10110000, 0), byte(0b10100000, 0)), 3)
    assert.equal(sharedPrefixBits(byte(7, 0b10000000), byte(7, 0)), 8)
    assert.equal(sharedPrefixBits(byte(7, 1), byte(7, 0)), 15)
    assert.equal(sharedPrefixBits(byte(7, 7), byte(7, 7)), 16)
  })
})
