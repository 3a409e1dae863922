// Tests the cache of a node's copies: it returns what the storage would, and its size is bounded.
// `load(storage, key, true)` reads the disk although the copy is cached.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { bytesByOwner, digestOf, type IndexMark, keyBytes, type ObjectRecord } from '@halley/model'
import { createMemoryStorage } from '@halley/storage'
import { record } from '../../../../dht/model/test/words.ts'
import { RecentCopies, recentCopies } from '../../src/driver/caches/recent-copies.ts'
import { load, store } from '../../src/driver/disk/disk.ts'

const X = record('{a1} a1=x')
const Y = record('{a2} a2=y')
const REST = { hints: [], unhints: [] }

function markOf(key: string, of: ObjectRecord): IndexMark {
  return { n: 3, digest: digestOf(key, of), epoch: 2, goneAt: 0, held: bytesByOwner(of, null) }
}

function stored(
  key: string,
  of: ObjectRecord
): { key: string; record: ObjectRecord; index: IndexMark } {
  return { key, record: of, index: markOf(key, of) }
}

describe('copies read or written lately', () => {
  it('are what the disk has, after each kind of store', async () => {
    const storage = createMemoryStorage()
    load(storage, 'k')
    const changes = [
      stored('k', X),
      { key: 'k', local: new Uint8Array([1]) },
      { ...stored('k', Y), local: new Uint8Array([2]) },
      { key: 'k', hints: ['home'] },
      { key: 'k', local: null },
      { key: 'k', unindex: 3, forgotten: true as const, epoch: 4 },
      stored('k', X)
    ]
    for (const [id, change] of changes.entries()) {
      assert.equal((await store(storage, id, { ...REST, ...change })).type, 'storage.written')
      assert.deepEqual(load(storage, 'k'), load(storage, 'k', true), `after store ${id}`)
    }
  })

  it('have the local state that an earlier run left, and the first one of a database', async () => {
    const name = keyBytes('k')
    const [left, begun] = [createMemoryStorage(), createMemoryStorage()]
    await left.write([{ space: 'local', key: name, value: new Uint8Array([1]) }])
    load(begun, 'other')
    await store(begun, 0, { ...REST, ...stored('k', X), local: new Uint8Array([1]) })
    for (const storage of [left, begun]) {
      const input = load(storage, 'k', true)
      assert.ok(input.type === 'storage.loaded')
      assert.deepEqual(input.copy.local, new Uint8Array([1]))
    }
  })

  it('are not read again', async () => {
    const storage = createMemoryStorage()
    await store(storage, 0, { ...REST, ...stored('k', X), local: null })
    storage.faults.flipBit('record', keyBytes('k'))
    assert.equal(load(storage, 'k').type, 'storage.loaded')
    assert.equal(load(storage, 'k', true).type, 'storage.unloaded')
    // A copy that was found damaged has left the cache.
    assert.equal(load(storage, 'k').type, 'storage.unloaded')
  })

  it('lack a new object until it is used again, and what bulk work has read', async () => {
    const storage = createMemoryStorage()
    const isCached = () => recentCopies(storage).get('k') !== undefined
    load(storage, 'k')
    await store(storage, 0, { ...REST, ...stored('k', X) })
    assert.equal(isCached(), false)
    load(storage, 'k', false, true)
    assert.equal(isCached(), false)
    load(storage, 'k')
    await store(storage, 1, { ...REST, ...stored('k', Y) })
    assert.equal(isCached(), true)
  })

  it('are as before where a store was refused', async () => {
    const storage = createMemoryStorage()
    await store(storage, 0, { ...REST, ...stored('k', X), local: null })
    storage.faults.failCommit(1)
    const answer = await store(storage, 1, { ...REST, ...stored('k', Y) })
    assert.equal(answer.type, 'storage.unwritten')
    const input = load(storage, 'k')
    assert.ok(input.type === 'storage.loaded')
    assert.deepEqual(input.copy.record, X)
  })

  it('do not keep the larger buffer that their local state is part of', () => {
    const recent = new RecentCopies()
    recent.set('k', { record: X, local: new Uint8Array(8_192).subarray(10, 30) }, 100)
    assert.equal(recent.get('k')?.local?.buffer.byteLength, 20)
  })

  it('make room for each other', () => {
    const recent = new RecentCopies()
    const copy = { record: X, local: null }
    // The cache has 16 MiB, and each copy counts a little more than its bytes. So three of these
    // fit.
    const large = 4 * 1024 * 1024
    for (const key of ['a', 'b', 'c']) recent.set(key, copy, large)
    assert.equal(recent.get('a'), copy)
    recent.set('d', copy, large)
    assert.deepEqual(
      ['a', 'b', 'c', 'd'].filter((key) => recent.get(key) === undefined),
      ['b']
    )
    recent.set('e', copy, 5 * large)
    for (const key of ['a', 'b', 'c', 'd', 'e']) assert.equal(recent.get(key), undefined)
    recent.set('f', copy, large)
    assert.equal(recent.take('f'), copy)
    assert.equal(recent.get('f'), undefined)
  })
})
