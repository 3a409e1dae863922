// Sends the time to each peer of a topic, ten times a second, and prints what the peers send.
// halley.mjs does the same.
import { hash } from 'node:crypto'
import Hyperswarm from 'hyperswarm'

const [host, port, topic] = process.argv.slice(2)
console.log('imported')
const swarm = new Hyperswarm({ bootstrap: [{ host, port: Number(port) }] })
const discovery = swarm.join(hash('sha256', topic, 'buffer'))
swarm.on('connection', (socket) => {
  const tell = () => socket.write(`${Date.now()}\n`)
  const timer = setInterval(tell, 100)
  tell()
  socket.on('data', (bytes) => process.stdout.write(bytes))
  socket.on('close', () => clearInterval(timer))
  socket.on('error', () => socket.destroy())
})
await discovery.flushed()
console.log('announced')
