// Tests that gateways without a quorum still offer peers and take new ones, on real sockets.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createNode, type HalleyNode } from 'halley'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { eventually, until } from '../../../../test/support/wait.ts'
import { gatewayAt } from './gateway.ts'
import { HASH, KEY } from './swarm/keepers.ts'
import { browser } from './tracker/client.ts'

test('the last of three nodes offers its peers and takes new ones, and so does a gateway that starts there', async (t) => {
  const nodes: HalleyNode[] = []
  t.after(() => Promise.all(nodes.map((node) => node.stop())))
  for (let count = 0; count < 3; count++)
    nodes.push(await createNode({ workers: 1, bootstrap: nodes[0]?.addresses() ?? [] }))
  await until(() => nodes.every((node) => node.status().peers === 2), 'the nodes to meet')
  const folder = temporaryFolder(t)
  await using first = await gatewayAt(nodes[0]!, { folder })
  for (const way of first.ways) await eventually(() => way.announce(HASH, 7001))
  await eventually(() => nodes[0]!.get(KEY, { ownCopy: true }))
  await eventually(() => first.admin.addKey({ key: 'ann' }))
  await Promise.all(nodes.slice(1).map((node) => node.stop()))

  for (const way of first.ways) {
    await way.announce(HASH, 7002)
    assert.deepEqual((await way.ask(HASH)).sort(), [7001, 7002], way.name)
  }
  const { r } = await first.dht.ask('get', { target: HASH })
  assert.ok(r.token && r.nodes, 'a lookup of an item can continue')
  const [one, other] = [
    await browser(t, first.tracker, HASH, 'a'),
    await browser(t, first.tracker, HASH, 'b')
  ]
  await one.ask()
  await other.ask({ offers: [{ offer_id: 'x', offer: { type: 'offer', sdp: 'v=0' } }] })
  assert.equal((await one.next()).offer_id, 'x')

  await first.stop()
  await using second = await gatewayAt(nodes[0]!, { folder })
  for (const way of second.ways)
    await eventually(async () => assert.ok((await way.ask(HASH)).includes(7001), way.name))
})
