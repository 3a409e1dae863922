// `swarm-drop.ts BOOTSTRAP send FILE` offers a file and prints a code.
// `swarm-drop.ts BOOTSTRAP receive CODE` prints the file.
import { accessSync, createReadStream } from 'node:fs'
import { pipeline } from 'node:stream/promises'
import { createNode } from 'halley-dht'

const [bootstrap = '', verb, argument = ''] = process.argv.slice(2)
const node = await createNode({ bootstrap: [bootstrap], visitor: true })

if (verb === 'send') {
  accessSync(argument)
  const code = `${node.id}-${crypto.randomUUID()}`
  const swarm = await node.topics.join(code, { dial: false })
  swarm.on('peer', (socket) => pipeline(createReadStream(argument), socket).catch(console.error))
  await swarm.ready()
  console.log(code)
} else {
  const swarm = await node.topics.join(argument, {
    accept: false,
    refuse: (id) => !argument.startsWith(id)
  })
  await swarm.ready()
  const [socket] = swarm.peers.values()
  if (socket === undefined) throw new Error('nobody offers a file under this code')
  await pipeline(socket, process.stdout)
  await node.stop()
}
