// Tests the positions of real nodes, and the search for those nearest to a key.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { describe, it } from 'node:test'
import { compareDistance, nearestTo } from '@halley/membership'
import { peerIdFromString } from '@libp2p/peer-id'
import { createIdentity } from '../src/identity.ts'
import { nearest, nodePosition } from '../src/overlay/nearest.ts'

const byte = (...values: number[]) => Uint8Array.from(values)

describe('nearest', () => {
  it('is the start of the list sorted by distance, for every count', () => {
    const all = Array.from({ length: 256 }, (_, value) => value)
    for (const target of [0, 1, 0x5a, 255]) {
      const sorted = [...all].sort((a, b) => (a ^ target) - (b ^ target))
      for (const count of [0, 1, 3, 20, 256, 300]) {
        assert.deepEqual(
          nearestTo(byte(target), all, (value) => byte(value), count),
          sorted.slice(0, count)
        )
      }
    }
  })

  it('puts a node where libp2p puts it: SHA-256 of the multihash of its peer id', async () => {
    const { id } = await createIdentity()
    const multihash = peerIdFromString(id).toMultihash().bytes
    assert.deepEqual(Buffer.from(nodePosition(id)), createHash('sha256').update(multihash).digest())
  })

  it('takes keys and ids as people write them', () => {
    const ids = ['a', 'b', 'c', 'd']
    const target = createHash('sha256').update('schlüssel').digest()
    const sorted = [...ids].sort((x, y) =>
      compareDistance(target, nodePosition(x), nodePosition(y))
    )
    assert.deepEqual(nearest(ids, 'schlüssel', 2), sorted.slice(0, 2))
  })
})
