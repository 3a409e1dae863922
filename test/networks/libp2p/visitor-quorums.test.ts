// A visiting node follows the quorum of its network, so nobody is warned if its own differs.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { until } from '../../support/wait.ts'
import { startNode } from './nodes.ts'

const SINGLE = { n: 1, r: 1, w: 1 }

test('a visiting node with the default quorum works with a single server, and no node reports a problem', async (t) => {
  const home = await startNode(t, SINGLE)
  const options = { visitor: true, bootstrap: home.addresses() }
  const [ann, ben] = [await startNode(t, options), await startNode(t, { ...options, ...SINGLE })]
  await ann.set('colour', 'blue')
  assert.equal((await ben.get('colour')).value, 'blue')
  const swarms = [await ann.topics.join('photos'), await ben.topics.join('photos')]
  await until(() => swarms.every(({ peers }) => peers.size === 1))
  for (const node of [home, ann, ben]) {
    const { problems, cluster } = node.status()
    assert.deepEqual(
      [node.logged('quorum-differs'), problems, cluster?.misfit],
      [[], [], undefined]
    )
  }
})

test('a visiting node that demands more copies than the network has is told so', async (t) => {
  const home = await startNode(t, SINGLE)
  const visitor = await startNode(t, { visitor: true, bootstrap: home.addresses(), n: 3 })
  await until(() => visitor.status().peers === 1)
  assert.deepEqual(
    visitor.status().problems?.map(({ message }) => message),
    ['reads and writes need 2 nodes, and 1 is up']
  )
})

test('a node that is to store is warned of its other quorum, and so is the server', async (t) => {
  const home = await startNode(t, SINGLE)
  const odd = await startNode(t, { bootstrap: home.addresses() })
  await until(() => [home, odd].every((node) => node.logged('quorum-differs').length === 1))
})

test('homes with different grace times both warn of it, and still work together', async (t) => {
  const home = await startNode(t, SINGLE)
  const joining = { ...SINGLE, bootstrap: home.addresses() }
  const short = { ...joining, tuning: { graceMs: 3_600_000 } }
  const visitor = await startNode(t, { ...short, visitor: true })
  const same = await startNode(t, joining)
  await same.set('colour', 'blue')
  assert.deepEqual(
    [home, visitor, same].flatMap((node) => node.logged('grace-differs')),
    []
  )
  const odd = await startNode(t, short)
  await until(() => [home, odd].every((node) => node.logged('grace-differs').length > 0))
  assert.match(
    JSON.stringify(home.logged('grace-differs')),
    /3600000 ms, and this node one of 604800000 ms/
  )
  await until(() => odd.status().peers >= 2)
})
