// What a node reports while disks hang or a sandbox does not answer. test/force/stalls.test.ts has a real disk that hangs.
import assert from 'node:assert/strict'
import { syncBuiltinESMExports } from 'node:module'
import { test } from 'node:test'
import threads from 'node:worker_threads'
import { until } from '../../../../test/support/wait.ts'
import { remedyOf } from '../src/health/diagnosis.ts'
import { effectsOf } from '../src/health/findings.ts'
import { lastingFindings } from '../src/health/lasting-problems.ts'
import type { Snapshot } from '../src/health/snapshot.ts'
import { createNode } from '../src/index.ts'

const THREE_NODES: Snapshot = {
  self: 'a',
  peers: ['b', 'c'].map((id) => ({ id, up: true, connected: true })),
  isRing: true,
  isLeaving: false,
  quorum: { n: 3, r: 2, w: 2 },
  disk: undefined,
  clockAheadMs: 0,
  counters: {},
  copies: undefined
}

for (const [symptoms, effects] of [
  [{ disk: ['a'] }, ['unready', 'stop-unsafe']],
  [{ disk: ['b'] }, ['stop-unsafe']],
  [{ disk: ['b', 'c'] }, ['failing', 'stop-unsafe']],
  [{ disk: ['a', 'b', 'c'] }, ['failing', 'stop-unsafe']],
  [{ sandbox: ['a', 'b'] }, ['unready']]
] as const)
  test(`${JSON.stringify(symptoms)} has the effects ${effects} at a`, () => {
    assert.deepEqual(lastingFindings({ ...THREE_NODES, symptoms }, new Set()).map(effectsOf), [effects])
  })

test('the advice for a disk that hangs is not to wait', () => {
  assert.match(remedyOf({ ...THREE_NODES, symptoms: { disk: ['b'] } }) ?? '', /disk that hangs/)
})

test('a lone node whose workers do not start says so, stays ready, and recovers by itself', async (t) => {
  const { Worker } = threads
  const use = (replacement: unknown): void => {
    Object.assign(threads, { Worker: replacement })
    syncBuiltinESMExports()
  }
  t.after(() => use(Worker))
  const node = await createNode({ n: 1, r: 1, w: 1, workers: 1 })
  t.after(() => node.stop())
  const isReported = () => node.status().problems?.some(({ kind }) => kind === 'sandbox-silent')
  use(
    class extends Worker {
      constructor() {
        super("throw new Error('no memory')", { eval: true })
      }
    }
  )
  // Only a worker runs a handler this long.
  const code = 'export default { onPut() { for (;;); } }'
  await assert.rejects(node.put('long', { code }), { code: 'SANDBOX_FAULT' })
  await until(isReported)
  assert.ok(node.readiness().ready)
  await node.set('plain', 1)
  use(Worker)
  await until(() => !isReported())
})
