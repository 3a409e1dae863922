// Gateways on real sockets when things are not as usual: without a quorum, beside an earlier version, and on a machine with two addresses.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { test } from 'node:test'
import { createNode, type HalleyNode } from 'halley'
import { eventually, until } from '../../../../test/support/wait.ts'
import { SharedMap } from '../src/shared-map.ts'
import { SwarmKeeper } from '../src/swarm/keeper.ts'
import { listenUdp } from '../src/udp.ts'
import { gatewayAt } from './gateway.ts'
import { manyAddresses } from './loopback.ts'
import { code, HASH, REQUESTER } from './swarm/keepers.ts'
import { browser } from './tracker/client.ts'

test('the last of three nodes offers its peers and takes new ones, and so does a gateway that starts there', async (t) => {
  const nodes: HalleyNode[] = []
  t.after(() => Promise.all(nodes.map((node) => node.stop())))
  for (let count = 0; count < 3; count++)
    nodes.push(await createNode({ workers: 1, bootstrap: nodes[0]?.addresses() ?? [] }))
  await until(() => nodes.every((node) => node.status().peers === 2), 'the nodes to meet')
  await using first = await gatewayAt(nodes[0]!)
  for (const way of first.ways) await eventually(() => way.announce(HASH, 7001))
  await eventually(() => first.admin.configure({ interval: 900 }))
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

  await using second = await gatewayAt(nodes[0]!)
  for (const way of second.ways)
    await eventually(async () => assert.ok((await way.ask(HASH)).includes(7001), way.name))
})

test('the DHT shares its swarms with a gateway that keeps them in objects', async (t) => {
  const node = await createNode({ workers: 1, n: 1, r: 1, w: 1 })
  t.after(() => node.stop())
  await new SharedMap(node, 'gateways', Date.now).write({ ['0'.repeat(40)]: { ips: [], port: 1 } })
  await using gateway = await gatewayAt(node)
  const earlier = new SwarmKeeper(node, { code })
  await earlier.announce(HASH, { ip: '127.0.0.1', port: 7001 }, {})
  const [dht] = gateway.ways
  await eventually(async () => assert.deepEqual(await dht.ask(HASH), [7001]))
  await dht.announce(HASH, 7002)
  assert.deepEqual((await dht.ask(HASH)).sort(), [7001, 7002])
  await until(async () => (await earlier.peers(HASH, REQUESTER, { max: 9, family: 4 })).length === 2)
})

test(
  'a wildcard socket answers from the address that was asked, even a new one, and shares its port with nobody',
  manyAddresses,
  async (t) => {
    const addresses = [{ address: '127.0.0.2' }]
    const { mock } = t.mock.method(os, 'networkInterfaces', () => ({ lo: addresses }))
    syncBuiltinESMExports()
    t.after(() => {
      mock.restore()
      syncBuiltinESMExports()
    })
    const echo = await listenUdp(
      { ip: '0.0.0.0', port: 0 },
      (packet, { address, port }, via): void => echo.send(packet, { ip: address, port, via }),
      assert.ifError
    )
    t.after(() => echo.close())
    await using client = createSocket('udp4').bind(0, '127.0.0.1')
    const answersFrom = async (ip: string) => {
      client.send('x', echo.local.port, ip)
      return (await once(client, 'message'))[1].address === ip
    }
    assert.ok(await answersFrom('127.0.0.2'))
    addresses.push({ address: '127.0.0.3' })
    await until(() => answersFrom('127.0.0.3'), 'the new address to answer')
    await assert.rejects(
      listenUdp(echo.local, () => {}, assert.ifError),
      { code: 'PORT_IN_USE' }
    )
  }
)
