// The journals that releases have written for races.ts must replay with today's engine: the same
// steps, log lines and results. The log lines have the winner of each race, the clock, and a random
// number.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { readObject } from '@halley/aso'
import { createSandbox } from '@halley/sandbox'
import { replayJournal, TRIAL_SANDBOX } from '@halley/testing/trial'
import { LATEST, type Recording, readRecording, recordings } from './plays.ts'

for (const [name, { code, runs }] of recordings())
  test(`the journals of ${name} replay with the code that it has compiled`, () =>
    replay(code, runs))

// A run that is resumed gets such code.
test(`the journals of ${LATEST} replay with the same source, compiled today`, async () =>
  replay(
    await readObject(join(import.meta.dirname, 'races.ts')),
    readRecording<Recording>(LATEST).runs
  ))

async function replay(code: string, runs: Recording['runs']): Promise<void> {
  assert.notEqual(runs.length, 0)
  const sandbox = await createSandbox(TRIAL_SANDBOX)
  try {
    for (const { id, entries, logs, end } of runs) {
      const replayed = await Array.fromAsync(replayJournal(sandbox, code, `races/${id}`, entries))
      const last = replayed.at(-1)
      assert.deepEqual(
        { id, failed: last?.failed, logs: replayed.flatMap(({ logs }) => logs), end: last?.end },
        { id, failed: undefined, logs, end }
      )
    }
  } finally {
    await sandbox.close()
  }
}
