// `drop.ts BOOTSTRAP send FILE` offers a file and prints a code. `drop.ts BOOTSTRAP receive CODE`
// prints the file.
import { createReadStream, statSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import { createNode } from 'halley-dht'

const [bootstrap = '', verb, argument = ''] = process.argv.slice(2)
const node = await createNode({ bootstrap: [bootstrap], visitor: true })

if (verb === 'send') {
  const code = `${node.id}-${crypto.randomUUID()}.${statSync(argument).size}`
  await node.libp2p.handle('/drop/1.0.0', async (stream) => {
    const { value: asked } = await stream[Symbol.asyncIterator]().next()
    if (Buffer.from(asked.subarray()).toString() !== code) throw new Error('wrong code')
    for await (const chunk of createReadStream(argument))
      if (!stream.send(chunk)) await stream.onDrain()
    await stream.close()
  })
  await node.topics.announce(code)
  console.log(code)
} else {
  const sender = (await node.topics.find(argument)).find(({ id }) => argument.startsWith(id))
  if (sender === undefined) throw new Error('nobody offers a file under this code')
  let connection = await node.libp2p.dial(sender.multiaddrs)
  for (let tries = 0; !connection.direct && tries < 100; tries++) {
    await setTimeout(100)
    connection =
      node.libp2p.getConnections(connection.remotePeer).find((one) => one.direct) ?? connection
  }
  const stream = await connection.newStream('/drop/1.0.0')
  stream.send(Buffer.from(argument))
  let received = 0
  for await (const chunk of stream) {
    received += chunk.byteLength
    process.stdout.write(chunk.subarray())
  }
  await node.stop()
  // A broken connection makes the loop throw, but a sender that stops in good order just ends its
  // stream.
  const size = Number(argument.split('.')[1])
  if (received < size) throw new Error(`the sender has stopped after ${received} of ${size} bytes`)
}
