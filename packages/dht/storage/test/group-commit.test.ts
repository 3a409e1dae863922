import assert from 'node:assert/strict'
import { it } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import type { Engine } from '../src/engine.ts'
import { createGroupCommit } from '../src/group-commit.ts'
import type { Change } from '../src/port.ts'

for (const [name, iterationMs, sizes] of [
  ['a busy node commits the writes of several iterations together', 5, [4]],
  ['a starved node stops gathering after one long iteration', 50, [2, 2]]
] as const)
  it(name, async (t) => {
    let now = 0
    t.mock.method(performance, 'now', () => now)
    const committed: number[] = []
    const commit = async (changes: readonly Change[]) => void committed.push(changes.length)
    const commits = createGroupCommit({ commit } as Engine)
    for (let iteration = 0; iteration < 4; iteration++) {
      void commits.write([{ space: 'meta', key: `key ${iteration}`, value: null }], 1)
      await setImmediate()
      now += iterationMs
    }
    await commits.idle()
    assert.deepEqual(committed, sizes)
  })
