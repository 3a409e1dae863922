// Injects an error at each write and sync of a workload, before and after the bytes arrive, and
// then checks what a kill would leave (trials.ts). The costly workloads get fewer kinds of error
// here; preloaded.test.ts has all combinations.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { StorageError } from '../../src/errors.ts'
import { openLmdbEngine } from '../../src/lmdb/engine.ts'
import { createLoggedEngine } from '../../src/log/logged-engine.ts'
import { createStorage } from '../../src/storage.ts'
import { logOf, withLog } from '../logs.ts'
import { ACTOR } from '../on-disk.ts'
import { put, scanned, withFolder } from '../words.ts'
import { mockedDisk } from './mocked-disk.ts'
import { type Fault, faultsThatLast, sweep, sweepBackup, WORKLOADS } from './trials.ts'

const FULL_DISK: Fault = { error: 'ENOSPC', isShort: false, arrives: false, lasts: 'once' }
const LATE_ERROR: Fault = { error: 'EIO', isShort: false, arrives: true, lasts: 'once' }

const FAULTS: Record<keyof typeof WORKLOADS, readonly Fault[]> = {
  'the first frame of a segment': faultsThatLast('once'),
  'a later frame': [
    ...faultsThatLast('once'),
    ...faultsThatLast('file'),
    ...faultsThatLast('disk')
  ],
  'a checkpoint, and a commit that is too large for the log': [FULL_DISK, LATE_ERROR],
  'the beginning of a log': [LATE_ERROR],
  'a compaction, which ends the log': [LATE_ERROR]
}

describe('a disk error and a kill leave what was acknowledged', {
  skip: process.platform !== 'linux' && 'this machine is not Linux'
}, () => {
  for (const name of Object.keys(WORKLOADS) as (keyof typeof WORKLOADS)[])
    it(name, async () => {
      using disk = await mockedDisk()
      await sweep(disk, WORKLOADS[name], FAULTS[name])
    })

  it('a backup', async () => {
    using disk = await mockedDisk()
    await sweepBackup(disk, [LATE_ERROR])
  })

  it('if the log can neither erase a frame nor end, nothing is written until it has ended', () =>
    withFolder(async (folder) => {
      using disk = await mockedDisk()
      const base = await openLmdbEngine(join(folder, 'halley.mdb'))
      const storage = createStorage(await createLoggedEngine(base, logOf(folder)), ACTOR)
      try {
        await withLog(storage, folder)
        const { set } = base.notes
        base.notes.set = () => Promise.reject(new StorageError('DISK_FULL', 'told to fail'))
        disk.fail(0, { ...FULL_DISK, arrives: true, lasts: 'file' })
        for (const key of 'ab')
          await assert.rejects(storage.write([put(key, '1')]), { code: 'WRITE_FAILED' })
        assert.equal(disk.hit(), 'halley.log')
        await assert.rejects(storage.recover(), { code: 'WRITE_FAILED' })
        base.notes.set = set
        await storage.recover()
        await storage.write([put('c', '1')])
        assert.equal(scanned(storage, 'record'), 'c')
      } finally {
        await storage.close()
      }
    }))
})
