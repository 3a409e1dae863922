// Tests that a crawl's journal is replayed in bounded memory, whatever has damaged it.
import assert from 'node:assert/strict'
import { statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'node:test'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { Journal } from '../src/crawl/journal.ts'

test('a line beyond the limit counts as damaged, and a torn one is removed', async (t) => {
  const folder = temporaryFolder(t)
  const file = join(folder, 'journal.jsonl')
  const long = { text: 'x'.repeat(200_000) }
  const whole = `{"a":1}\n{"a":2}${' '.repeat(17 * 1024 * 1024)}\n${JSON.stringify(long)}\n`
  writeFileSync(file, `${whole}{"a":`)
  const journal = await Journal.open(folder, 'journal.jsonl')
  const lines: object[] = []
  await journal.replay((line) => lines.push(line)).finally(() => journal.close())
  assert.deepEqual(
    [lines, journal.damaged, statSync(file).size],
    [[{ a: 1 }, long], 1, whole.length]
  )
})
