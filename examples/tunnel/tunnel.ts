// A TCP tunnel between two machines behind NAT, without a server. See README.md.
import { connect, createServer } from 'node:net'
import type { Duplex } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { createNode } from 'halley-dht'

const [role, name = '', port] = process.argv.slice(2)
const node = await createNode({ visitor: true, mainline: true, mdns: true })
const swarm = await node.topics.join(name, role === 'share' ? { dial: false } : { accept: false })
const report = ({ message }: Error) => console.error(message)
const splice = (a: Duplex, b: Duplex) => Promise.all([pipeline(a, b), pipeline(b, a)]).catch(report)
swarm.on('warning', report)
swarm.on('peer', (_, { id }) => console.log(`connected to ${id}`))

if (role === 'share')
  swarm.on('socket', (remote) =>
    splice(remote, connect({ port: Number(port), allowHalfOpen: true }))
  )
else
  createServer({ allowHalfOpen: true }, async (local) => {
    local.on('error', report)
    // The last peer is the newest, if the other side has restarted.
    const remote = await swarm.open([...swarm.peers.keys()].at(-1) ?? '').catch(report)
    if (remote) await splice(local, remote)
    else local.destroy()
  }).listen(Number(port), 'localhost')
