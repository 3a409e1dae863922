// Other users of the machine cannot read what a node stores.
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import test from 'node:test'
import { createNode } from '../../../packages/interfaces/library/src/index.ts'
import { saveCopy } from '../../../packages/interfaces/library/src/internal.ts'

const skip = process.platform === 'win32' && 'Windows has no file modes'

test('new data folders, compacted databases and backups are private to their user', {
  skip
}, async (t) => {
  const room = mkdtempSync(join(tmpdir(), 'halley-private-'))
  const umask = process.umask(0)
  t.after(() => {
    process.umask(umask)
    rmSync(room, { recursive: true })
  })
  const [made, existing, backup] = [
    join(room, 'made'),
    join(room, 'existing'),
    join(room, 'backup')
  ]
  /**
   * The names in a folder to which the group or others have any access. "." is the folder itself.
   */
  const openIn = (folder: string) =>
    ['.', ...readdirSync(folder)].filter((name) => statSync(join(folder, name)).mode & 0o077)
  mkdirSync(existing)
  // A folder that the operator has made keeps its mode.
  for (const [data, open] of [
    [made, []],
    [existing, ['.']]
  ] as const) {
    const node = await createNode({ data, n: 1, r: 1, w: 1, workers: 0 })
    try {
      await node.set('k', 'for nobody else')
      assert.deepEqual(openIn(data), open)
      await node.compact()
      assert.deepEqual(openIn(data), open)
      if (data === made) await saveCopy(backup, Readable.from(node.copy()))
    } finally {
      await node.stop()
    }
    assert.deepEqual(openIn(data), open)
  }
  assert.deepEqual(openIn(backup), [])
})
