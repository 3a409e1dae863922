// Tests the LMDB engine without a log: the conformance suite, and what is particular to its file.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { openLmdbEngine } from '../src/lmdb/engine.ts'
import { openLmdbStorage } from '../src/open.ts'
import { testConformance } from './conformance.ts'
import { onDisk } from './on-disk.ts'
import { bytes, put, scanned, text, withFolder } from './words.ts'

const MAP = 1024 * 1024

testConformance(onDisk('lmdb', (folder) => openLmdbEngine(join(folder, 'test.mdb'), MAP)))

describe('lmdb: the database file', () => {
  it('a copy in flight ends when the storage is closed', () =>
    withFolder(async (folder) => {
      const storage = await openLmdbStorage({ folder })
      await storage.write([put('a', 'x')])
      const copy = storage.copy()
      copy.next()
      await storage.close()
      assert.throws(() => copy.next(), { code: 'CLOSED' })
    }))

  it('gets set no timer until the next commit, and then see it', (t) =>
    withFolder(async (folder) => {
      const engine = await openLmdbEngine(join(folder, 'test.mdb'), MAP)
      const get = () => text(engine.get('record', bytes('a')))
      await engine.commit([put('a', 'first')])
      get()
      await setTimeout(1)
      const timers = t.mock.method(globalThis, 'setTimeout').mock
      assert.deepEqual([get(), timers.callCount()], ['first', 0])
      await engine.commit([put('a', 'second')])
      assert.equal(get(), 'second')
      await engine.close()
    }))

  it('a flipped bit leads to a typed error, and the other keys can still be read', () =>
    withFolder(async (folder) => {
      const first = await openLmdbStorage({ folder })
      await first.write([
        put('a', 'left'),
        put('b', 'a value that can be found in the file'),
        put('c', 'right')
      ])
      await first.close()
      const file = join(folder, 'halley.mdb')
      const content = readFileSync(file)
      // Copy-on-write may have left older copies of the page: all are hit.
      for (
        let at = content.indexOf('can be found');
        at >= 0;
        at = content.indexOf('can be found', at + 1)
      )
        content[at]! ^= 1
      writeFileSync(file, content)
      const storage = await openLmdbStorage({ folder })
      assert.throws(() => storage.read('record', bytes('b')), { code: 'CORRUPT_VALUE' })
      assert.equal(text(storage.read('record', bytes('c'))), 'right')
      const corrupt: string[] = []
      assert.equal(
        scanned(storage, 'record', { onCorrupt: ({ key }) => corrupt.push(text(key)!) }),
        'a c'
      )
      assert.deepEqual(corrupt, ['b'])
      await storage.close()
    }))

  it('the memory map grows far beyond its initial size', () =>
    withFolder(async (folder) => {
      const storage = await openLmdbStorage({ folder, mapSizeBytes: 64 * 1024 })
      const value = new Uint8Array(512 * 1024).fill(7)
      for (let i = 0; i < 40; i++) {
        await storage.write([{ space: 'record', key: bytes(`k${i}`), value }])
        assert.equal(storage.read('record', bytes(`k${i >> 1}`))?.length, value.length)
      }
      await storage.close()
      const again = await openLmdbStorage({ folder, mapSizeBytes: 64 * 1024 })
      assert.equal(again.count('record'), 40)
      assert.deepEqual(again.read('record', bytes('k39')), value)
      await again.close()
    }))

  it('free pages are used again: the file does not grow with every overwrite', () =>
    withFolder(async (folder) => {
      const storage = await openLmdbStorage({ folder })
      for (let i = 0; i < 200; i++) {
        await storage.write([
          { space: 'record', key: bytes('k'), value: new Uint8Array(100_000).fill(i) }
        ])
        assert.deepEqual(
          Array.from(storage.scan('record'), ({ key }) => text(key)),
          ['k']
        )
      }
      await storage.close()
      assert.ok(readFileSync(join(folder, 'halley.mdb')).length < 1_500_000)
    }))
})
