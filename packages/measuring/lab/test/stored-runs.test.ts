// Tests that the stored result of a run is refused if its file is too large.
import assert from 'node:assert/strict'
import { truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'node:test'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { findFinished, type Task } from '../src/results/runs.ts'

test('a result that no run can have written is refused by its name', async (t) => {
  const task = { folder: temporaryFolder(t), id: 'a' } as Task
  assert.equal(await findFinished(task), undefined)
  const file = join(task.folder, 'a.json')
  writeFileSync(file, '')
  truncateSync(file, 2 ** 29)
  await assert.rejects(findFinished(task), {
    code: 'RESULTS_INVALID',
    message: /a.json is too large/
  })
})
