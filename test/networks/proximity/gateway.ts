// A node with a BitTorrent gateway, for main.ts. Each line of input is a set of options as JSON,
// with which the gateway restarts. It prints a line once it knows the other two gateways.
import { createInterface } from 'node:readline'
import { type Bittorrent, startBittorrent } from '@halley/bittorrent'
import { createNode } from 'halley'
import { eventually, until } from '../../support/wait.ts'

const [listen, ...bootstrap] = process.argv.slice(2)
const node = await createNode({ workers: 1, listen: [listen!], bootstrap })
await until(() => node.status().peers === 2, 'the nodes to meet')
// This loads the sandbox, which would otherwise delay the first pings.
await eventually(() => node.put(node.id, { code: 'export default { onPut() {} }' }))
let gateway: Bittorrent | undefined
for await (const line of createInterface(process.stdin)) {
  await gateway?.stop()
  gateway = await startBittorrent(node, JSON.parse(line))
  const others = gateway.metrics.find(({ name }) => name.includes('other_gateways'))!
  await until(() => others.read() >= 2, 'the gateways to meet')
  console.log('ready')
}
