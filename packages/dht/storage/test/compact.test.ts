// Compaction, when a folder is opened and while it is used: the file shrinks, and nothing else
// changes.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { cpSync, existsSync, readdirSync, renameSync, statSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { promisify } from 'node:util'
import { openLmdbEngine } from '../src/lmdb/engine.ts'
import { createLoggedEngine } from '../src/log/logged-engine.ts'
import { openLmdbStorage } from '../src/open.ts'
import type { Storage } from '../src/port.ts'
import { createStorage } from '../src/storage.ts'
import { asKilled, logOf, withLog } from './logs.ts'
import { bytes, put, remove, scanned, text, withFolder } from './words.ts'

const KEYS = Array.from({ length: 400 }, (_, at) => `k${1_000 + at}`)
const KEPT = KEYS.filter((_, at) => at % 8 === 0)

/** Writes 2 MB, and then removes all but an eighth of it: the keys in KEPT. */
async function writeAndRemove(storage: Storage): Promise<void> {
  await storage.write(KEYS.map((key) => put(key, key.repeat(1_000))))
  await storage.write(KEYS.filter((key) => !KEPT.includes(key)).map((key) => remove(key)))
}

function sizeOf(folder: string): number {
  return statSync(join(folder, 'halley.mdb')).size
}

describe('compaction at the start', () => {
  it('gives the space of removed entries back, and keeps all others, the actor and the owner', () =>
    withFolder(async (folder) => {
      const storage = await openLmdbStorage({ folder, nodeId: 'us' })
      await writeAndRemove(storage)
      await storage.close()
      const before = sizeOf(folder)
      const compacted = await openLmdbStorage({ folder, nodeId: 'us', compact: true })
      assert.equal(compacted.actor, storage.actor)
      assert.equal(scanned(compacted, 'record'), KEPT.join(' '))
      await compacted.write([put('new', 'value')])
      await compacted.close()
      assert.ok(sizeOf(folder) < before / 3, `${before} bytes became ${sizeOf(folder)}`)
      await assert.rejects(openLmdbStorage({ folder, nodeId: 'them' }), {
        code: 'FOLDER_OF_ANOTHER_NODE'
      })
      const again = await openLmdbStorage({ folder, walk: true })
      assert.equal(text(again.read('record', bytes('new'))), 'value')
      assert.equal(text(again.read('record', bytes(KEPT[0] as string))), KEPT[0]?.repeat(1_000))
      await again.close()
    }))

  it('keeps what only the log has after a crash', () =>
    withFolder(async (temporary) => {
      const folder = join(temporary, 'running')
      const storage = await withLog(await openLmdbStorage({ folder }), folder)
      await storage.write([put('late', 'value')])
      const killed = asKilled(folder, 'killed')
      await storage.close()
      const compacted = await openLmdbStorage({ folder: killed, compact: true })
      assert.equal(text(compacted.read('record', bytes('late'))), 'value')
      await compacted.close()
    }))

  it(
    'is refused without room for the copy, and leaves everything as it was',
    {
      skip: process.platform === 'win32'
    },
    () =>
      withFolder(async (folder) => {
        const storage = await openLmdbStorage({ folder })
        await storage.write(KEYS.map((key) => put(key, key.repeat(1_000))))
        await storage.close()
        const before = readdirSync(folder)
        const open = `
        import { openLmdbStorage } from ${JSON.stringify(join(import.meta.dirname, '../src/open.ts'))}
        await openLmdbStorage({ folder: process.argv[1], compact: true }).catch(({ code, message }) => console.log(code, message))`
        const shell = `trap '' XFSZ; ulimit -f 512; exec "$0" --input-type=module -e "$1" "$2"`
        const { stdout } = await promisify(execFile)('bash', [
          '-c',
          shell,
          process.execPath,
          open,
          folder
        ])
        assert.match(stdout, /^OPEN_FAILED cannot compact .*without --compact/)
        assert.deepEqual(readdirSync(folder), before)
        const again = await openLmdbStorage({ folder })
        assert.equal(scanned(again, 'record'), KEYS.join(' '))
        await again.close()
      })
  )
})

describe('compaction of a storage in use', { skip: process.platform === 'win32' }, () => {
  it('gives space back while writes continue, and whenever the process is killed, all that was acknowledged is there', () =>
    withFolder(async (temporary) => {
      const folder = join(temporary, 'running')
      const first = await openLmdbStorage({ folder })
      await writeAndRemove(first)
      await first.close()
      const before = sizeOf(folder)

      const acknowledged = new Map<string, string>()
      /** What was written last, whether it was acknowledged or not. */
      const written = new Map<string, string>()
      const killed: { left: string; had: typeof acknowledged; maybe: typeof written }[] = []
      // Copies the folder as a kill would leave it now. The copies are checked at the end.
      const kill = (): void => {
        killed.push({
          left: asKilled(folder, 'killed'),
          had: new Map(acknowledged),
          maybe: new Map(written)
        })
      }
      const base = await openLmdbEngine(join(folder, 'halley.mdb'))
      const copyTo = async (file: string): Promise<void> => {
        kill()
        await base.copyTo(file)
        kill()
        // Less than all of these are written while commits wait.
        for (let at = 0; at < 1_500; at += 300)
          await write(Array.from({ length: 300 }, (_, more) => `late${at + more}`))
        kill()
      }
      const rename = (from: string, to: string): void => {
        kill()
        renameSync(from, to)
        kill()
      }
      const storage = createStorage(
        await createLoggedEngine({ ...base, copyTo }, logOf(folder), rename),
        first.actor
      )
      const write = async (keys: readonly string[]): Promise<void> => {
        const value = `value ${acknowledged.size}`
        for (const key of keys) written.set(key, value)
        await storage.write(keys.map((key) => put(key, value)))
        for (const key of keys) acknowledged.set(key, value)
      }
      await withLog(storage, folder)
      await write(['pending'])
      let isOver = false
      const compacting = storage.compact().finally(() => {
        isOver = true
      })
      for (let turn = 0; !isOver; turn++)
        await write([`beside${turn % 50}`, KEPT[turn % 20] as string])
      await compacting
      await withLog(storage, folder)
      await write(['after', 'pending'])
      kill()
      check(storage, acknowledged)
      await storage.close()
      assert.ok(sizeOf(folder) < before / 2, `${before} bytes became ${sizeOf(folder)}`)
      assert.deepEqual(readdirSync(folder).sort(), [
        'halley.mdb',
        'halley.mdb-lock',
        'in-use.mdb',
        'in-use.mdb-lock'
      ])

      assert.ok(killed.length >= 8)
      for (const { left, had, maybe } of killed) {
        const again = await openLmdbStorage({ folder: left, walk: true })
        check(again, had, maybe)
        assert.ok(!existsSync(join(left, 'halley.mdb.new')))
        await again.close()
      }
    }))

  it('is refused without room for the copy', () =>
    withFolder(async (folder) => {
      const base = await openLmdbEngine(join(folder, 'halley.mdb'))
      const engine = await createLoggedEngine({ ...base, usedBytes: () => 1e18 }, logOf(folder))
      const storage = createStorage(engine, '00112233445566aa')
      const message = /needs 1,000,000,000,\d+ MB of the disk for a while, and [\d,]+ MB are free/
      await assert.rejects(storage.compact(), { code: 'COMPACTION_REFUSED', message })
      await storage.write([put('a', '1')])
      await storage.close()
    }))

  it('is refused while a backup is made, and given up when the storage is closed', () =>
    withFolder(async (folder) => {
      const storage = await openLmdbStorage({ folder })
      await writeAndRemove(storage)
      const backup = storage.copy()
      backup.next()
      await assert.rejects(storage.compact(), { code: 'COMPACTION_REFUSED', message: /backup/ })
      backup.return()
      const compacting = assert.rejects(storage.compact(), { code: 'CLOSED' })
      await storage.close()
      await compacting
      const again = await openLmdbStorage({ folder })
      assert.equal(scanned(again, 'record'), KEPT.join(' '))
      await again.compact()
      assert.equal(scanned(again, 'record'), KEPT.join(' '))
      await again.close()
    }))
})

describe('the first commit to a compacted copy may free many pages', () => {
  const MANY = Array.from({ length: 6_000 }, (_, at) => `m${10_000 + at}`)
  const SOME = MANY.filter((_, at) => at % 20 === 0)
  const putAll = (keys: readonly string[], letter: string) =>
    keys.map((key) => put(key, letter.repeat(500)))

  /** Its last write is only in the log, and changes 300 pages. */
  async function changed(folder: string): Promise<Storage> {
    const storage = await openLmdbStorage({ folder, nodeId: 'us' })
    await storage.write(putAll(MANY, 'a'))
    await withLog(storage, folder)
    await storage.write(putAll(SOME, 'b'))
    return storage
  }

  async function checkAndClose(storage: Storage): Promise<void> {
    const letters = MANY.map((key) => text(storage.read('record', bytes(key)))?.[0]).join('')
    await storage.close()
    assert.equal(letters, `b${'a'.repeat(19)}`.repeat(SOME.length))
  }

  it('in use', { skip: process.platform === 'win32' }, () =>
    withFolder(async (folder) => {
      const storage = await changed(folder)
      await storage.compact()
      await checkAndClose(storage)
    })
  )

  it('at the start, in a copy of the folder of a node that has crashed', () =>
    withFolder(async (temporary) => {
      const storage = await changed(join(temporary, 'running'))
      const folder = asKilled(join(temporary, 'running'), 'killed')
      await storage.close()
      await checkAndClose(await openLmdbStorage({ folder, nodeId: 'us', compact: true }))
      await checkAndClose(await openLmdbStorage({ folder, nodeId: 'us' }))
    }))

  it('in a folder that was compacted without a commit', () =>
    withFolder(async (temporary) => {
      const storage = await changed(join(temporary, 'running'))
      const folder = asKilled(join(temporary, 'running'), 'killed')
      await storage.close()
      const [file, copy] = [join(folder, 'halley.mdb'), join(temporary, 'copy.mdb')]
      const engine = await openLmdbEngine(file)
      await engine.copyTo(copy)
      await engine.close()
      renameSync(copy, file)
      await checkAndClose(await openLmdbStorage({ folder, nodeId: 'us' }))
    }))
})

describe('a bad copy does not replace the database', { skip: process.platform === 'win32' }, () => {
  // Each way to spoil the copy is named by a part of the message that refuses it.
  const spoilers = {
    'the copy is damaged': (file: string) => truncateSync(file, 16 * 1024),
    'entries in': (file: string, older: string) => cpSync(older, file)
  }
  for (const [reason, spoil] of Object.entries(spoilers))
    it(reason, () =>
      withFolder(async (folder) => {
        const older = join(folder, 'older.mdb')
        const base = await openLmdbEngine(join(folder, 'halley.mdb'))
        await base.copyTo(older)
        const copyTo = (file: string) => base.copyTo(file).then(() => spoil(file, older))
        const engine = await createLoggedEngine({ ...base, copyTo }, logOf(folder))
        const storage = createStorage(engine, '00112233445566aa')
        try {
          await writeAndRemove(storage)
          await assert.rejects(storage.compact(), {
            code: 'COMPACTION_REFUSED',
            message: new RegExp(reason)
          })
          assert.equal(scanned(storage, 'record'), KEPT.join(' '))
          assert.ok(!existsSync(join(folder, 'halley.mdb.new')))
          await storage.write([put('a', '1')])
        } finally {
          await storage.close()
        }
      })
    )
})

/**
 * All keys that are never overwritten are as before, and all others as they were acknowledged last,
 * or as they were written last, which may have been durable just before its acknowledgement.
 */
function check(
  storage: Storage,
  acknowledged: ReadonlyMap<string, string>,
  written: ReadonlyMap<string, string> = acknowledged
): void {
  for (const [key, value] of acknowledged) {
    const found = text(storage.read('record', bytes(key)))
    if (found !== written.get(key)) assert.equal(found, value, key)
  }
  for (const key of KEPT)
    if (!acknowledged.has(key)) assert.ok(storage.read('record', bytes(key)) !== undefined, key)
}
