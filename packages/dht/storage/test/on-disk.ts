// An engine with real files, as the conformance suite needs it: in a folder of its own, and with
// commits that fail on request.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Engine } from '../src/engine.ts'
import { StorageError } from '../src/errors.ts'
import type { Change, Storage } from '../src/port.ts'
import { createStorage } from '../src/storage.ts'
import type { Implementation, Subject } from './conformance.ts'

export const ACTOR = '00112233445566aa'

/** @param prepare is applied to the first storage in each folder */
export function onDisk(
  name: string,
  openEngine: (folder: string) => Promise<Engine>,
  prepare = async (storage: Storage, _folder: string) => storage
): Implementation {
  return {
    name,
    supports: { flipBit: false },
    async open() {
      const folder = mkdtempSync(join(tmpdir(), 'halley-storage-'))
      const failures = new Set<number>()
      const storages: Storage[] = []
      let commits = 0
      const open = async () => {
        const engine = await openEngine(folder)
        const commit = engine.commit.bind(engine)
        engine.commit = async (changes: readonly Change[]) => {
          if (failures.has(++commits)) throw new StorageError('DISK_FULL', 'told to fail')
          await commit(changes)
        }
        const storage = createStorage(engine, ACTOR)
        storages.push(storage)
        return storage
      }
      const subject: Subject = {
        storage: await prepare(await open(), folder),
        failCommit: (n) => failures.add(commits + n),
        async reopen() {
          await subject.storage.close()
          return open()
        },
        async cleanUp() {
          for (const storage of storages) await storage.close()
          rmSync(folder, { recursive: true })
        }
      }
      return subject
    }
  }
}
