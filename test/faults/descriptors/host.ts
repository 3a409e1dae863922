// The program of descriptors.test.ts. It hosts a node and its gateway, and runs out of file
// descriptors. It listens on all addresses and uses mDNS, so it needs a network namespace. Its
// first argument is the data folder.
import assert from 'node:assert/strict'
import { closeSync, openSync } from 'node:fs'
import { connect } from 'node:net'
import { networkInterfaces } from 'node:os'
import { startGateway } from '@halley/gateway'
import { createNode } from 'halley'
import { machineAddresses } from 'halley/internal'

assert.deepEqual(Object.keys(networkInterfaces()), ['lo'])

const node = await createNode({
  data: process.argv[2] as string,
  n: 1,
  listen: ['/ip4/0.0.0.0/tcp/4001', '/ip4/0.0.0.0/tcp/4002/ws'],
  mdns: true,
  onObjectLog: () => assert.fail('a faulty listener')
})
const gateway = await startGateway(node, { host: '127.0.0.1', port: 7070 })
const addresses = () => [machineAddresses(), node.libp2p.getMultiaddrs().map(String)]
const before = addresses()

const files: number[] = []
assert.throws(
  () => {
    for (;;) files.push(openSync(import.meta.filename, 'r'))
  },
  { code: 'EMFILE' }
)
const release = (count: number): void => {
  for (const file of files.splice(-count)) closeSync(file)
}

/** Whether the server replies to the text before it closes the connection. */
async function replies(port: number, text: string): Promise<boolean> {
  const socket = connect(port, '127.0.0.1')
  const reply = Promise.withResolvers<boolean>()
  socket.on('data', () => reply.resolve(true))
  for (const event of ['error', 'close']) socket.on(event, () => reply.resolve(false))
  socket.write(text)
  return reply.promise.finally(() => socket.destroy())
}

const HTTP = 'GET /healthz HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n'
const served = async () => ({
  client: await replies(7070, HTTP),
  peer: await replies(4001, '\x13/multistream/1.0.0\n\x07/noise\n'),
  webSocketPeer: await replies(4002, HTTP)
})

const code = 'export default { onGet() { console.log("asked"); return 7 } }'
assert.deepEqual(addresses(), before)
await node.put('colour', { value: 'blue' })
await assert.rejects(node.put('seven', { code }), { code: 'SANDBOX_FAULT' })
// The gateway samples the memory every ten seconds. By then, the timers that read the interfaces
// have fired too.
await new Promise<void>((resolve) => {
  const { rss } = process.memoryUsage
  process.memoryUsage.rss = () => {
    resolve()
    return rss()
  }
})
const remedyOf = (kind: string) =>
  node.status().problems?.find((one) => one.kind === kind)?.remedy ?? ''
assert.match(remedyOf('sandbox-silent'), /ulimit/)

release(10)
assert.deepEqual(await served(), { client: false, peer: false, webSocketPeer: false })
release(40)
assert.deepEqual(await served(), { client: false, peer: true, webSocketPeer: true })
assert.match(remedyOf('descriptors-short'), /ulimit/)
// A process that uses nine tenths of its limit serves everybody.
release(50)
assert.equal(remedyOf('descriptors-short'), '')
const metrics = await (await fetch('http://127.0.0.1:7070/metrics')).text()
assert.match(metrics, /^halley_http_connections_refused_total 0$/m)
assert.match(metrics, /^halley_http_connections_dropped_total 2$/m)
assert.deepEqual(await served(), { client: true, peer: true, webSocketPeer: true })

release(files.length)
assert.equal((await node.get('colour')).value, 'blue')
await node.put('seven', { code })
assert.equal((await node.get('seven')).value, 7)
await gateway.stop()
await node.stop()
