// The storage in memory: the conformance suite, and the faults that a test can cause.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createMemoryDisk, createMemoryStorage } from '../src/memory.ts'
import { type Subject, testConformance } from './conformance.ts'
import { bytes, put, scanned } from './words.ts'

testConformance({
  name: 'memory',
  supports: { flipBit: true },
  async open(): Promise<Subject> {
    const disk = createMemoryDisk()
    const storage = createMemoryStorage({ disk })
    return {
      storage,
      failCommit: (n) => storage.faults.failCommit(n),
      flipBit: (space, key) => assert.ok(storage.faults.flipBit(space, key)),
      async reopen() {
        await storage.close()
        return createMemoryStorage({ disk })
      }
    }
  }
})

describe('memory: crashes', () => {
  it('loses only what was not acknowledged', async () => {
    const storage = createMemoryStorage()
    await storage.write([put('a', '1')])
    storage.faults.holdSyncs()
    let acknowledged = false
    storage.write([put('b', '2')]).then(() => {
      acknowledged = true
    })
    await settle()
    assert.equal(storage.read('record', bytes('b')), undefined, 'not durable, so not readable')
    const disk = storage.crash()
    storage.faults.releaseSyncs()
    await settle()
    assert.equal(acknowledged, false)
    assert.throws(() => storage.read('record', bytes('a')), { code: 'CLOSED' })
    await assert.rejects(storage.write([put('c', '3')]), { code: 'CLOSED' })
    const again = createMemoryStorage({ disk })
    assert.equal(scanned(again, 'record'), 'a')
    assert.equal(again.actor, storage.actor)
  })

  it('acknowledges the writes that waited when syncs are released', async () => {
    const storage = createMemoryStorage()
    storage.faults.holdSyncs()
    const written = storage.write([put('a', '1')])
    await settle()
    storage.faults.releaseSyncs()
    await written
    assert.equal(scanned(storage, 'record'), 'a')
  })

  it('writes nothing more after a disk failure that is not a full disk, until it recovers', async () => {
    const storage = createMemoryStorage()
    storage.faults.failCommit(1, 'WRITE_FAILED')
    await assert.rejects(storage.write([put('a', '1')]), { code: 'WRITE_FAILED' })
    await assert.rejects(storage.write([put('b', '2')]), { code: 'WRITE_FAILED' })
    assert.equal(storage.faults.commits, 1)
    await storage.recover()
    await storage.write([put('c', '3')])
    assert.equal(scanned(storage, 'record'), 'c')
    await storage.close()
  })

  it('makes one commit for all writes of one turn, and the next one for those that came during its sync', async () => {
    const storage = createMemoryStorage()
    storage.faults.holdSyncs()
    const first = [storage.write([put('a', '1')]), storage.write([put('b', '1')])]
    await settle()
    const second = [storage.write([put('c', '1')]), storage.write([put('d', '1')])]
    storage.faults.releaseSyncs()
    await Promise.all([...first, ...second])
    assert.equal(storage.faults.commits, 2)
  })

  it('gives a new disk a new actor unless one is given', () => {
    assert.notEqual(createMemoryStorage().actor, createMemoryStorage().actor)
    const storage = createMemoryStorage({ actor: '0123456789abcdef' })
    assert.equal(storage.actor, '0123456789abcdef')
  })
})

/** Lets a commit begin, and all promises that can settle do so. */
async function settle(): Promise<void> {
  for (let turns = 0; turns < 10; turns++) await new Promise((resolve) => setImmediate(resolve))
}
