// One end of a socket for bytes.ts. It answers each line [role, writes, size] with the CPU time of
// that transfer.
import { hash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { setTimeout } from 'node:timers/promises'

const [system, host, port, topic] = process.argv.slice(2)
const socket = await (system === 'hyperswarm' ? hyperswarm() : halley())
console.log('0')
for await (const line of createInterface({ input: process.stdin })) {
  const [role, writes, size] = JSON.parse(line)
  const chunk = randomBytes(size)
  const before = process.cpuUsage()
  await (role === 'send' ? send(writes, chunk) : receive(writes * size))
  const { user, system } = process.cpuUsage(before)
  console.log((user + system) / 1e6)
}

async function halley() {
  const { createNode } = await import('halley-dht')
  const source =
    system === 'mainline'
      ? { mainline: { bootstrap: [`${host}:${port}`] } }
      : { bootstrap: [`/ip4/${host}/tcp/${port}`] }
  const node = await createNode({ visitor: true, ...source })
  const [socket] = await once(await node.topics.join(topic), 'peer')
  while (!socket.isDirect) await setTimeout(50)
  return socket
}

async function hyperswarm() {
  const { default: Hyperswarm } = await import('hyperswarm')
  const swarm = new Hyperswarm({ bootstrap: [{ host, port: Number(port) }] })
  const discovery = swarm.join(hash('sha256', topic, 'buffer'))
  // Of two that join at once, neither may find the other.
  const searching = setInterval(() => discovery.refresh(), 3_000)
  const [socket] = await once(swarm, 'connection')
  clearInterval(searching)
  return socket
}

async function send(writes, chunk) {
  for (let count = 0; count < writes; count++) if (!socket.write(chunk)) await once(socket, 'drain')
  await once(socket, 'data')
}

async function receive(bytes) {
  const { promise, resolve } = Promise.withResolvers()
  const count = ({ length }) => {
    bytes -= length
    if (bytes === 0) resolve()
  }
  socket.on('data', count).resume()
  await promise
  socket.off('data', count).pause()
  socket.write('.')
}
