// A gateway may ask a visitor to stay away for half a minute. That is no reason to stay away from
// the other gateways.
import '../../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readObject } from '@halley/aso'
import { startGateway } from '@halley/gateway'
import { createNode, HalleyError } from 'halley'
import { LIMIT_MS } from '../../../../../test/support/wait.ts'
import { createClient } from '../../src/index.ts'

/** The pause that the busy gateway asks for. The odd value makes its timer recognizable. */
const ASKED_MS = 23_456

test('a room joins at another node while one has asked for a pause', async (t) => {
  const node = await createNode({ n: 1, r: 1, w: 1, workers: 0, tuning: { orderedGroups: 1 } })
  let refusals = 0
  const join = (): never => {
    refusals++
    throw new HalleyError('BUSY', 'this visitor has used up its share', { retryAfterMs: ASKED_MS })
  }
  const refusing = new Proxy(node, {
    get: (_, name: keyof typeof node) => {
      const member = name === 'classes' ? { ...node.classes, join } : node[name]
      return typeof member === 'function' ? member.bind(node) : member
    }
  })
  const gateways = await Promise.all(
    [refusing, node].map((one) => startGateway(one, { host: '127.0.0.1', port: 0 }))
  )
  t.after(() => Promise.all(gateways.map((one) => one.stop())).then(() => node.stop()))
  await node.classes.deploy('board', {
    code: await readObject(new URL('board.ts', import.meta.url))
  })

  // The client begins at the first node, and waits exactly as long as it is asked to.
  const random = t.mock.method(Math, 'random', () => 0)
  const timers = t.mock.method(globalThis, 'setTimeout')
  const client = createClient({ nodes: gateways.map(({ url }) => url), timeoutMs: LIMIT_MS })
  t.after(() => client.close())
  await client.room('board', 'one', { args: ['Ann'] }).ready
  random.mock.restore()
  const pauses = timers.mock.calls.filter(
    ({ arguments: [, ms = 0] }) => ms > ASKED_MS - 500 && ms <= ASKED_MS
  )
  assert.deepEqual([refusals, pauses], [1, []])
})
