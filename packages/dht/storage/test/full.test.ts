// A full disk: writes are refused with DISK_FULL and leave nothing, keys can still be removed,
// which makes room, and nothing that was stored is lost. The shell's limit on the size of files
// stands in for a full disk. It has the same effect: an incomplete write, then an error. With
// HALLEY_FULL the test uses a small file system instead.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { it } from 'node:test'
import { promisify } from 'node:util'
import { withFolder } from './words.ts'

const CHILD = join(import.meta.dirname, 'full-child.ts')
const SHELL = `trap '' XFSZ; ulimit -f 4096; exec "$0" "$1" "$2"`

it(
  'a full disk refuses writes, and accepts them again when there is room',
  { skip: process.platform === 'win32' },
  () =>
    withFolder(async (temporary) => {
      const folder = process.env.HALLEY_FULL ?? join(temporary, 'limited')
      const { stdout, stderr } = await promisify(execFile)('bash', [
        '-c',
        SHELL,
        process.execPath,
        CHILD,
        folder
      ])
      // `torn`: a batch was stored in part. `group`: a large put and two removals in one commit.
      // `spilled`: a batch so large that LMDB writes pages before its commit.
      assert.deepEqual(JSON.parse(stdout), {
        refusal: 'DISK_FULL',
        torn: false,
        group: ['rejected', 'fulfilled', 'fulfilled'],
        spilled: 'DISK_FULL',
        kept: true
      })
      assert.doesNotMatch(stderr, /^ +at /m, 'only the caller is told')
    })
)

it(
  'a new database is refused if the disk has no room for it',
  { skip: process.platform === 'win32' },
  () =>
    withFolder(async (temporary) => {
      const folder = join(temporary, 'limited')
      const shell = `trap '' XFSZ; ulimit -f 64; exec "$0" "$1" "$2"`
      const words = ['-c', shell, process.execPath, CHILD, folder]
      await assert.rejects(promisify(execFile)('bash', words), ({ code, stderr }) => {
        assert.equal(code, 1)
        assert.match(stderr, /no room to create .*halley\.mdb/)
        return true
      })
    })
)
