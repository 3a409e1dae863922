// A silent home of a key is replaced by a stand-in only after `standInAfterMs`, but at once if the
// overlay forgets it. So a cluster has to remember a silent node for at least that long.
import assert from 'node:assert/strict'
import { createServer } from 'node:net'
import test from 'node:test'
import { createNode } from '../../../packages/interfaces/library/src/index.ts'
import { freePorts } from '../../support/program.ts'
import { until } from '../../support/wait.ts'

test('a cluster with a secret forgets a silent node only after the wait for a stand-in', async (t) => {
  const now = performance.now.bind(performance)
  let skippedMs = 0
  t.mock.method(performance, 'now', () => now() + skippedMs)
  const options = { secrets: ['s'.repeat(32)], tuning: { standInAfterMs: 240_000 } }
  const port = await freePorts(1)
  const address = `/ip4/127.0.0.1/tcp/${port}`
  const leaving = await createNode({ ...options, listen: [address] })
  t.after(() => leaving.stop())
  const node = await createNode({ ...options, bootstrap: [`${address}/p2p/${leaving.id}`] })
  t.after(() => node.stop())
  const isKnown = () => node.peers().some(({ id }) => id === leaving.id)
  await until(isKnown)
  await leaving.stop()

  let dials = 0
  const refusing = createServer((socket) => {
    dials++
    socket.destroy()
  }).listen(port, '127.0.0.1')
  t.after(() => refusing.close())
  await until(() => dials >= 2)
  skippedMs = 90_000
  dials = 0
  await until(() => dials >= 2)
  assert.ok(isKnown())
  skippedMs = 300_000
  await until(() => !isKnown())
})
