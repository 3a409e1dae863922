// Tests that the journal of a run in a live network is read in pieces, however long it is.
import assert from 'node:assert/strict'
import { appendFileSync, mkdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import test from 'node:test'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { Journal, OBSERVATIONS } from '../src/objects/journal.ts'

test('a journal gives its entries one by one, and loses only a torn last line', (t) => {
  const folder = temporaryFolder(t)
  mkdirSync(join(folder, OBSERVATIONS))
  const file = join(folder, OBSERVATIONS, 'a.open.jsonl')
  const journal = new Journal(folder, 'a')
  const entries = [1, 300_000, 300_000, 900_000, 1].map((length) => ({
    began: '',
    prefix: '€'.repeat(length)
  }))
  for (const entry of entries) journal.add(entry)
  const { size } = statSync(file)
  appendFileSync(file, '{"torn')
  assert.deepEqual([...journal.recover()], entries)
  assert.equal(statSync(file).size, size)

  appendFileSync(file, 'damage\n')
  assert.throws(() => [...journal.recover()], /line 6 of .* is damaged/)
})
