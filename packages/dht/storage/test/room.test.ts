// A disk that is full or read-only for a while, again and again. The process must survive, write
// again when the disk does, and keep everything that it has acknowledged.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { it } from 'node:test'
import { promisify } from 'node:util'
import { withFolder } from './words.ts'

const CHILD = join(import.meta.dirname, 'room-child.ts')

it(
  'a disk that is full again and again loses nothing that was acknowledged',
  { skip: process.platform !== 'linux' },
  () =>
    withFolder(async (folder) => {
      const { stdout, stderr } = await promisify(execFile)(process.execPath, [CHILD, folder])
      const { refusals, lost, wentOn } = JSON.parse(stdout) as {
        refusals: string[]
        lost: string[]
        wentOn: boolean
      }
      assert.deepEqual(refusals, ['DISK_FULL'])
      assert.deepEqual(lost, [])
      assert.ok(wentOn, 'writes succeed when there is room')
      assert.equal(stderr, '')
    })
)

it(
  'a disk that is full during a checkpoint loses nothing that was acknowledged',
  { skip: process.platform !== 'linux' },
  () =>
    withFolder(async (folder) => {
      const { stdout, stderr } = await promisify(execFile)(process.execPath, [
        join(import.meta.dirname, 'pending-child.ts'),
        folder
      ])
      // `left` would list the rounds whose checkpoint has failed, and so has left the log behind.
      assert.deepEqual(JSON.parse(stdout), { left: [], lost: [] })
      assert.equal(stderr, '')
    })
)

it(
  'a disk that is read-only again and again loses nothing that was acknowledged, and keeps nothing that was refused',
  { skip: process.platform !== 'linux' },
  () =>
    withFolder(async (folder) => {
      const { stdout } = await promisify(execFile)(process.execPath, [
        join(import.meta.dirname, 'broken-child.ts'),
        folder
      ])
      assert.deepEqual(JSON.parse(stdout), {
        // `wrote` and `tooSoon`: a write or a recovery has succeeded while the disk was read-only.
        // `same`: a restart has found the same keys.
        refusals: ['WRITE_FAILED'],
        wrote: false,
        tooSoon: false,
        wentOn: true,
        lost: 0,
        same: true
      })
    })
)
