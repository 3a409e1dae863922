// Tests which inputs wake the health checks of an idle node.
// packages/node/node/test/driver/at-rest.test.ts tests that they pause while it is idle.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createNode } from '../../../packages/interfaces/library/src/index.ts'
import { Driver } from '../../../packages/node/node/src/driver/driver.ts'
import { Health } from '../../../packages/node/node/src/health/health.ts'

test('a request counts as activity, and upkeep does not', async (t) => {
  const [begins, starts] = [
    t.mock.method(Health.prototype, 'begin'),
    t.mock.method(Driver.prototype, 'start')
  ]
  const node = await createNode({ n: 1, r: 1, w: 1 })
  t.after(() => node.stop())
  let wakes = 0
  // Subscribes to the node's activity as the health checks do.
  begins.mock.calls[0]!.arguments[0].watch!(() => wakes++)
  const driver = starts.mock.calls[0]!.this as Driver
  const wakesAt = (input: Parameters<Driver['feed']>[0]): boolean => {
    const before = wakes
    driver.feed(input)
    return wakes > before
  }
  assert.equal(wakesAt({ type: 'time.reached' }), false)
  assert.equal(
    wakesAt({ type: 'message.received', from: node.id, message: { type: 'pong', id: 0 } }),
    false
  )
  wakes = 0
  await node.put('k', { value: 1 })
  assert.ok(wakes > 0)
})
