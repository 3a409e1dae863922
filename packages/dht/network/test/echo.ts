// A node in its own process, for tests that kill it. It sends every frame back. Arguments: a
// bootstrap address, or none. It prints its id and its addresses as one line of JSON.
import { createIdentity } from '../src/identity.ts'
import { createLibp2pNetwork } from '../src/network.ts'
import type { Network } from '../src/port.ts'

const { privateKey } = await createIdentity()
let network: Network | undefined
network = await createLibp2pNetwork({
  privateKey,
  listen: ['/ip4/127.0.0.1/tcp/0'],
  bootstrap: process.argv.slice(2),
  events: {
    onFrame: (from, frame) => network?.send(from, frame),
    onConnected: () => {},
    onDisconnected: () => {},
    onUndeliverable: () => {}
  }
})
console.log(JSON.stringify({ id: network.self, addresses: network.addresses() }))
// If the parent dies, this process must end, too.
process.stdin.resume()
process.stdin.on('end', () => process.exit(0))
