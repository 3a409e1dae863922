// Tests that the database file grows page by page. After larger writes, Linux would charge a commit
// for the whole cached piece around each page that it changes (../src/lmdb/room.ts).
import assert from 'node:assert/strict'
import { statSync } from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { join } from 'node:path'
import { it } from 'node:test'
import { PAGE_BYTES } from '../src/limits.ts'
import { openLmdbStorage } from '../src/open.ts'
import { put, withFolder } from './words.ts'

it('a database is extended by writes of one page', (t) =>
  withFolder(async (folder) => {
    await using file = await open(import.meta.filename)
    const { mock } = t.mock.method(Object.getPrototypeOf(file) as FileHandle, 'write')
    const storage = await openLmdbStorage({ folder })
    try {
      await storage.write([put('key', 'x'.repeat(1_000_000))])
    } finally {
      await storage.close()
    }
    assert.ok(statSync(join(folder, 'halley.mdb')).size > 64 * PAGE_BYTES)
    const largest = Math.max(...mock.calls.map((call) => call.arguments[0]?.length ?? 0))
    assert.ok(largest >= PAGE_BYTES && largest <= 16 * PAGE_BYTES, `${largest} bytes`)
  }))
