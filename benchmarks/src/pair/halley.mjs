// Sends the time to each peer of a topic, ten times a second, and prints what the peers send.
// hyperswarm.mjs does the same.
import { createNode } from 'halley-dht'

const [host, port, topic] = process.argv.slice(2)
console.log('imported')
const node = await createNode({ bootstrap: [`/ip4/${host}/tcp/${port}`], visitor: true })
const swarm = await node.topics.join(topic)
swarm.on('peer', (socket) => {
  const tell = () => socket.write(`${Date.now()}\n`)
  const timer = setInterval(tell, 100)
  tell()
  socket.on('data', (bytes) => process.stdout.write(bytes))
  socket.on('close', () => clearInterval(timer))
})
await swarm.ready()
console.log('announced')
