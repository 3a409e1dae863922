import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { assertNoTraces } from './traces.ts'

assertNoTraces()

test('sees nothing of an earlier file, and may wait for what keeps no process alive', async () => {
  await setTimeout(50, undefined, { ref: false })
  assertNoTraces()
})
