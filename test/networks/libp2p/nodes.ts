// Halley nodes and plain libp2p nodes on loopback, each running until the end of its test, and a
// small protocol between them.
import type { TestContext } from 'node:test'
import { noise } from '@chainsafe/libp2p-noise'
import type { DialTarget, Libp2p, ServiceMap, Stream } from '@libp2p/interface'
import { tcp } from '@libp2p/tcp'
import { lpStream } from '@libp2p/utils'
import { yamux } from '@libp2p/yamux'
import { type CreateNodeOptions, createNode, type LogEvent } from 'halley'
import { createLibp2p, type Libp2pOptions } from 'libp2p'

export const ECHO = '/echo/1.0.0'

/** On a busy machine the nodes would otherwise consider each other down. */
const tuning = { replicaTimeoutMs: 10_000, coordinatorTimeoutMs: 30_000, requestTimeoutMs: 60_000 }

export async function startNode<Services extends ServiceMap>(
  t: TestContext,
  options: CreateNodeOptions<Services> = {}
) {
  const events: LogEvent[] = []
  const node = await createNode({
    workers: 1,
    tuning,
    log: (event) => events.push(event),
    ...options
  })
  t.after(() => node.stop())
  return Object.assign(node, {
    logged: (name: string) => events.filter(({ event }) => event === name)
  })
}

export async function startPlain<Services extends ServiceMap>(
  t: TestContext,
  options: Libp2pOptions<Services> = {}
): Promise<Libp2p<Services>> {
  const plain = await createLibp2p({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    ...options
  })
  t.after(() => plain.stop())
  return plain
}

export async function echo(stream: Stream): Promise<void> {
  const messages = lpStream(stream)
  await messages.write(await messages.read())
  await stream.close()
}

/** Sends a text on a new stream, and resolves to the answer. */
export async function say(
  from: Libp2p,
  to: DialTarget,
  text: string,
  protocol = ECHO
): Promise<string> {
  const stream = await from.dialProtocol(to, protocol)
  const messages = lpStream(stream)
  await messages.write(Buffer.from(text))
  const answer = await messages.read()
  await stream.close()
  return Buffer.from(answer.subarray()).toString()
}
