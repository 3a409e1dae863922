// The programs of the suite `round-trips-nat`: one laptop offers an echo under a topic, and another
// calls it. Both use the default settings.
import { hash } from 'node:crypto'
import { once } from 'node:events'
import type { Duplex } from 'node:stream'
import { addressOf, type Endpoint } from './systems.ts'

/** The milliseconds from the caller's start to each step that the system shows. */
export type Steps = Partial<Record<'joined' | 'found' | 'connected' | 'echoed' | 'direct', number>>

export interface Laptop {
  /** Resolves when others can find the echo. */
  offer(topic: string): Promise<unknown>
  call(topic: string, reached: (step: keyof Steps) => void, signal: AbortSignal): Promise<unknown>
  stop(): Promise<void>
}

const PROTOCOL = '/echo/1.0.0'

/** @param from the module of Halley */
export async function halleyLaptop(first: Endpoint, from: string): Promise<Laptop> {
  const { createNode } = (await import(from)) as typeof import('halley')
  const node = await createNode({ bootstrap: [addressOf(first)], visitor: true })
  const { libp2p, topics } = node
  await libp2p.handle(PROTOCOL, async (stream) => {
    for await (const chunk of stream) stream.send(chunk)
  })
  return {
    offer: (topic) => topics.announce(topic),
    async call(topic, reached, signal) {
      reached('joined')
      const [peer] = await topics.find(topic, { signal })
      if (peer === undefined) throw new Error('the topic is empty')
      reached('found')
      const connection = await libp2p.dial(peer.multiaddrs, { signal })
      reached('connected')
      const echo = async (): Promise<void> => {
        const stream = await connection.newStream(PROTOCOL, { signal })
        stream.send(Uint8Array.of(1))
        await once(stream, 'message', { signal })
        reached('echoed')
      }
      const upgrade = async (): Promise<void> => {
        while (!libp2p.getConnections(connection.remotePeer).some(({ direct }) => direct))
          await once(libp2p, 'connection:open', { signal })
        reached('direct')
      }
      await Promise.all([echo(), upgrade()])
    },
    stop: () => node.stop()
  }
}

export async function hyperswarmLaptop(first: Endpoint): Promise<Laptop> {
  const { default: Hyperswarm } = await import('hyperswarm')
  const swarm = new Hyperswarm({ bootstrap: [first] })
  const join = (topic: string, server: boolean) =>
    swarm.join(hash('sha256', topic, 'buffer'), { server, client: !server })
  // The laptop that stops first resets the connection.
  swarm.on('connection', (socket: Duplex) => socket.on('error', () => socket.destroy()))
  return {
    offer(topic) {
      swarm.on('connection', (socket: Duplex) => socket.on('data', (bytes) => socket.write(bytes)))
      return join(topic, true).flushed()
    },
    async call(topic, reached, signal) {
      join(topic, false)
      const [socket] = (await once(swarm, 'connection', { signal })) as [Duplex]
      reached('connected')
      reached('direct')
      socket.write(Buffer.of(1))
      await once(socket, 'data', { signal })
      reached('echoed')
    },
    stop: () => swarm.destroy()
  }
}
