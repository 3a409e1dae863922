// Three Halley nodes run gossipsub and a protocol of their own beside the store. A plain libp2p
// node hears by gossip which keys have changed, and asks for their values with that protocol.
//
//   node examples/gossip/run.ts
import { noise } from '@chainsafe/libp2p-noise'
import { gossipsub } from '@libp2p/gossipsub'
import { identify } from '@libp2p/identify'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { createLibp2p } from 'libp2p'
import { type Print, until, withNodes } from '../support/local-network.ts'
import { lookUp, serveLookups } from './lookup.ts'

const TOPIC = 'changed-keys'

export async function runExample(print: Print): Promise<void> {
  // Halley nodes have identify already. The plain node has to add it.
  const options = { services: { pubsub: gossipsub() } }
  const plain = await createLibp2p({
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    services: { identify: identify(), pubsub: gossipsub() }
  })
  try {
    await withNodes(
      3,
      async (nodes) => {
        const [writer, neighbour] = [nodes[0]!, nodes[2]!]
        // A node forwards messages to the peers in its mesh, which it builds within a second or
        // two.
        const mesh = new Set<string>()
        neighbour.libp2p.services.pubsub.addEventListener('gossipsub:graft', ({ detail }) => {
          mesh.add(detail.peerId)
        })
        for (const node of nodes) {
          await serveLookups(node)
          node.libp2p.services.pubsub.subscribe(TOPIC)
        }

        const heard: string[] = []
        plain.services.pubsub.addEventListener('message', ({ detail }) => {
          heard.push(new TextDecoder().decode(detail.data))
        })
        plain.services.pubsub.subscribe(TOPIC)
        await plain.dial(neighbour.libp2p.getMultiaddrs())
        const { pubsub } = writer.libp2p.services
        await until(() => mesh.size === 3 && pubsub.getSubscribers(TOPIC).length === 2, 'the mesh')
        print('a plain libp2p node is connected to the third of three Halley nodes')

        for (const [key, value] of Object.entries({ perihelion: '2061-07-28', period: 76 })) {
          await writer.set(key, value)
          await pubsub.publish(TOPIC, new TextEncoder().encode(key))
          print(`the first node stores ${key}, and publishes the key`)
          await until(() => heard.includes(key), 'the gossip')
        }
        print(`the plain node has heard: ${heard.join(', ')}`)
        for (const line of await lookUp(plain, neighbour.libp2p.peerId, [...heard, 'mass']))
          print(`it looks up ${line}`)

        const { libp2p } = neighbour
        print(
          `the third node has ${libp2p.getPeers().length} peers, and ${neighbour.peers().length} of them store`
        )
      },
      options
    )
  } finally {
    await plain.stop()
  }
}

if (import.meta.main) await runExample(console.log)
