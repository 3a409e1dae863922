// Tests the size limit with which the lists of a save for `halley undo` are read.
import assert from 'node:assert/strict'
import { truncateSync } from 'node:fs'
import { join } from 'node:path'
import test from 'node:test'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { type About, Save } from '../src/undo/saves.ts'

test('a list that no command can have written is refused by its name', async (t) => {
  const save = new Save(temporaryFolder(t), '', {} as About)
  assert.equal((await save.noted('spared')).size, 0)
  await save.note('spared', ['a'])
  assert.deepEqual([...(await save.noted('spared'))], ['a'])
  // This extends the file to 512 MiB without writing that much.
  truncateSync(join(save.folder, 'spared.json'), 2 ** 29)
  await assert.rejects(save.noted('spared'), {
    code: 'FILE_UNREADABLE',
    message: /spared.json is too large/
  })
})
