// Tests that a database's format number rises from 4 while it has a "mark", an entry that says that
// its records may name their code by its hash (5), or have tagged fields (6).
import assert from 'node:assert/strict'
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { FIELDS_MARK, openLmdbStorage, SHARED_CODE_MARK, saveCopy } from '../src/index.ts'
import { openLmdbEngine } from '../src/lmdb/engine.ts'
import { put, withFolder } from './words.ts'

async function formatOf(folder: string): Promise<string | undefined> {
  const engine = await openLmdbEngine(join(folder, 'halley.mdb'), 1_000_000)
  const format = engine.notes.get('format')
  await engine.close()
  return format
}

for (const [mark, format, title] of [
  [SHARED_CODE_MARK, '5', 'halley copy 1'],
  [FIELDS_MARK, '6', 'halley copy 2']
] as const)
  test(`a database has format ${format} while it has its mark, also after a crash, a compaction and a backup`, () =>
    withFolder(async (root) => {
      const [folder, killed, backup] = [
        join(root, 'data'),
        join(root, 'killed'),
        join(root, 'backup')
      ]
      const storage = await openLmdbStorage({ folder })
      try {
        for (let at = 0; at < 50; at++)
          await storage.write([put(`k${at}`, 'enough commits for a log')])
        const compacting = storage.compact()
        await storage.write([{ space: 'meta', key: mark, value: new Uint8Array(0) }])
        await compacting
        cpSync(join(folder, 'halley.mdb'), join(killed, 'halley.mdb'))
        const copy = [...storage.copy()]
        assert.ok(String(copy[0]).startsWith(title))
        await saveCopy(backup, Readable.from(copy))
      } finally {
        await storage.close()
      }
      for (const one of [folder, killed, backup]) assert.equal(await formatOf(one), format)

      const again = await openLmdbStorage({ folder })
      await again.write([{ space: 'meta', key: mark, value: null }]).finally(() => again.close())
      assert.equal(await formatOf(folder), '4')
    }))
