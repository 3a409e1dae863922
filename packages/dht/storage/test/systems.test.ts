// How other systems differ, imitated on this one: larger pages, drives that keep a commit in their
// cache, other numbers of errors.
import assert from 'node:assert/strict'
import { existsSync, readFileSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { renameFile } from '../src/folder/files.ts'
import { type LmdbEngineOptions, openLmdbEngine } from '../src/lmdb/engine.ts'
import { isDiskFull } from '../src/lmdb/room.ts'
import { createLoggedEngine } from '../src/log/logged-engine.ts'
import { openLmdbStorage } from '../src/open.ts'
import { createStorage } from '../src/storage.ts'
import { logOf, withLog } from './logs.ts'
import { bytes, put, withFolder } from './words.ts'

const MAP = 1024 * 1024

describe('pages of another size', () => {
  it('a database with pages of 16 KiB works, with and without a log', () =>
    withFolder(async (folder) => {
      const file = join(folder, 'halley.mdb')
      const made = await openLmdbEngine(file, MAP, { pageSize: 16_384 })
      assert.equal(made.pageBytes, 16_384)
      await made.notes.set('actor', '00112233445566aa')
      await made.notes.set('format', '4')
      await made.close()
      const lengths = [0, 100, 2_100, 7_900, 9_000, 70_000]
      const keys = Array.from({ length: 120 }, (_, i) => `k${i}`)
      const valueAt = (i: number) => new Uint8Array(lengths[i % lengths.length]!).fill(i)
      const storage = await openLmdbStorage({ folder, walk: true })
      const write = (i: number) =>
        storage.write([{ space: 'record', key: bytes(keys[i]!), value: valueAt(i) }])
      for (let i = 0; i < 10; i++) await write(i)
      await withLog(storage, folder)
      await Promise.all(keys.map((_, i) => write(i)))
      await storage.close()
      const again = await openLmdbStorage({ folder, walk: true })
      for (const [i, key] of keys.entries())
        assert.deepEqual(again.read('record', bytes(key)), valueAt(i), key)
      await again.close()
      // LMDB's first page has the page size at byte 48.
      assert.equal(readFileSync(file).readUInt32LE(48), 16_384)
    }))

  it('a new database has pages of 4 KiB on every system', () =>
    withFolder(async (folder) => {
      await (await openLmdbStorage({ folder })).close()
      assert.equal(readFileSync(join(folder, 'halley.mdb')).readUInt32LE(48), 4_096)
    }))
})

describe('a drive that keeps a commit in its cache', () => {
  const opened = (folder: string, flush: LmdbEngineOptions['flush']) =>
    openLmdbEngine(join(folder, 'test.mdb'), MAP, { flush })

  it('a commit is acknowledged when the file is synced after it', () =>
    withFolder(async (folder) => {
      const { promise, resolve } = Promise.withResolvers<void>()
      let [syncs, acknowledged] = [0, false]
      const engine = await opened(folder, () => {
        syncs++
        return promise
      })
      const written = engine.commit([put('a', '1')]).then(() => (acknowledged = true))
      while (syncs === 0) await turn()
      await turn()
      assert.equal(acknowledged, false)
      resolve()
      await written
      // Only a commit with a note has to be durable: until then the log still has the changes.
      await engine.commitReserved([put('b', '2')])
      assert.equal(syncs, 1)
      await engine.commitReserved([put('c', '3')], ['log', 'note'])
      await engine.notes.set('name', 'text')
      assert.equal(syncs, 3)
      await engine.close()
    }))

  it('a failed sync is a failed write', () =>
    withFolder(async (folder) => {
      const engine = await opened(folder, () => Promise.reject(new Error('EIO: told to fail')))
      await assert.rejects(engine.commit([put('a', '1')]), { code: 'WRITE_FAILED', message: /EIO/ })
      await engine.close()
    }))
})

it('a full disk is recognised by the name of the error, and a used-up quota by its number', () => {
  const errorWith = (code: string, errno: number) => Object.assign(new Error(code), { code, errno })
  assert.ok(isDiskFull(errorWith('ENOSPC', -4055)), 'Windows')
  assert.ok(isDiskFull(errorWith('EFBIG', -4036)), 'Windows')
  assert.ok(isDiskFull(errorWith('ENOSPC', -28)), 'Linux')
  if (process.platform === 'linux')
    assert.ok(isDiskFull(errorWith('Unknown system error -122', -122)))
  assert.ok(!isDiskFull(errorWith('EIO', -5)))
  assert.ok(!isDiskFull(new Error('other')))
})

describe('a file that a virus scanner has open', () => {
  const blocked = (code: string) => Object.assign(new Error(`${code}: told to fail`), { code })

  it('is renamed as soon as the scanner has closed it, and writes wait for that', () =>
    withFolder(async (folder) => {
      const base = await openLmdbEngine(join(folder, 'halley.mdb'), MAP)
      const refusals = ['EPERM', 'EACCES', 'EBUSY']
      const rename = (from: string, to: string) => {
        const code = refusals.shift()
        if (code !== undefined) throw blocked(code)
        renameSync(from, to)
      }
      const engine = await createLoggedEngine(base, logOf(folder), rename)
      const storage = await withLog(createStorage(engine, '00112233445566aa'), folder)
      assert.deepEqual(refusals, [])
      await storage.write([put('a', '1')])
      await storage.close()
      assert.equal(existsSync(logOf(folder)), false)
    }))

  it('is not waited for after any other error', () =>
    withFolder(async (folder) => {
      let attempts = 0
      const rename = () => {
        attempts++
        throw blocked('EIO')
      }
      await assert.rejects(renameFile(join(folder, 'a'), join(folder, 'b'), rename), {
        code: 'EIO'
      })
      assert.equal(attempts, 1)
    }))
})
