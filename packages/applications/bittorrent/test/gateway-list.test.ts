// Gateways of one network find each other's Mainline nodes, on real sockets.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NODE_BYTES, readCompact, showEndpoint } from '@halley/mainline'
import { createNode } from 'halley'
import { until } from '../../../../test/support/wait.ts'
import { SharedMap } from '../src/shared-map.ts'
import { type Bittorrent, startBittorrent } from '../src/start.ts'
import { rawClient } from './mainline/clients.ts'

test('gateways name each other without being told, and ignore entries that are malformed or lead to another node', async (t) => {
  const node = await createNode({ workers: 1, n: 1, r: 1, w: 1 })
  const gateways: Bittorrent[] = []
  t.after(async () => {
    await Promise.all(gateways.map((gateway) => gateway.stop()))
    await node.stop()
  })
  // With proximity an answer has no nodes of the routing table, so it shows exactly which gateways
  // are known.
  const start = async () =>
    gateways.push(await startBittorrent(node, { mainline: ['127.0.0.1:0'], proximity: true }))
  await start()
  const port = Number(gateways[0]!.mainline[0]!.split(':')[1])
  await new SharedMap(node, 'gateways', Date.now).write({
    ['0'.repeat(40)]: { ips: ['127.0.0.1'], port },
    ['1'.repeat(40)]: { ips: ['localhost', 7, '::ffff:0:0'], port },
    ['2'.repeat(40)]: { ips: ['127.0.0.1'], port: 65_536 },
    ['3'.repeat(40)]: 'text',
    short: { ips: ['127.0.0.1'], port }
  })
  await start()
  await start()

  const addresses = gateways.map(({ mainline }) => mainline[0]!)
  for (const [at, address] of addresses.entries()) {
    const metric = (name: string) => gateways[at]!.metrics.find((one) => one.name === name)!.read()
    await until(() => metric('bittorrent_other_gateways') === 2, 'the other gateways to be known')
    const client = await rawClient(address)
    t.after(() => client.close())
    const { nodes } = (
      await client.ask('find_node', { target: Buffer.alloc(20), padding: Buffer.alloc(200) })
    ).r
    const named = Array.from({ length: nodes.length / NODE_BYTES[4] }, (_, index) =>
      showEndpoint(readCompact(nodes, index * NODE_BYTES[4] + 20, 4))
    )
    assert.deepEqual(named.sort(), addresses.toSpliced(at, 1).sort())
    assert.equal(metric('bittorrent_faults'), 0)
  }
})
