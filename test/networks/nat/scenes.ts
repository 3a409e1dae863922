// Helpers for the parts of `npm run nat`: they start nodes and laptops, connect two nodes, and send
// bytes over a stream.
import type { Connection, Stream } from '@libp2p/interface'
import type { CreateNodeOptions } from 'halley'
import {
  type Internet,
  type IpVersion,
  type Machine,
  publicIp,
  type Router
} from '../../support/internet.ts'
import { eventually } from '../../support/wait.ts'
import type { Scope } from './node.ts'
import { TestNode } from './test-node.ts'

export const ANY = { 4: '/ip4/0.0.0.0/tcp/4001', 6: '/ip6/::/tcp/4001' } as const
export const addressOf = (version: IpVersion, host: number): string =>
  `/ip${version}/${publicIp(version, host)}/tcp/4001`

/** The options of a network with one server, and of a laptop as the manual starts it. */
export const SINGLE = { n: 1, r: 1, w: 1 }
export const VISITOR = { visitor: true, listen: undefined! }

export function startAt(
  internet: Internet,
  machine: Machine,
  options: CreateNodeOptions,
  from?: string
): Promise<TestNode> {
  return new TestNode(internet, machine, options, from).started()
}

/** A laptop behind a router of its own. */
export async function homeOf(
  internet: Internet,
  host: number,
  kind: Router = 'port-restricted',
  versions: readonly IpVersion[] = [4]
) {
  const router = await internet.router(`router ${host}`, kind, host, { versions })
  return { router, laptop: await internet.home(`laptop ${host}`, router, host) }
}

/** A machine with a private address, to which its provider maps a public one. */
export async function cloudMachine(internet: Internet, host: number): Promise<Machine> {
  const provider = await internet.router('provider', 'port-restricted', host)
  internet.run(provider, 'nft add rule ip router in iifname wan dnat to 192.168.1.10')
  return internet.home('cloud', provider, 10)
}

/** What a reader has got so far. */
interface Reading {
  bytes: number
  end?: string
}

export interface Kept {
  connection: Connection
  stream: Stream
  readings: Reading[]
}

/**
 * One node announces itself, and the other finds and dials it, as docs/start/dht.md shows. Resolves
 * to the address of the connection.
 */
export async function meet(
  from: TestNode,
  to: TestNode,
  route: 'first' | 'direct' = 'first'
): Promise<string> {
  await eventually(() => to.ask('announce', { key: to.id }))
  const dial = async ({ node, kept, until }: Scope<Kept>, topic: string, needsDirect: boolean) => {
    const [peer] = await node.topics.find(topic)
    const first = await node.libp2p.dial(peer!.multiaddrs)
    const direct = () => node.libp2p.getConnections(first.remotePeer).find((one) => one.direct)
    // A punch that a busy machine has spoiled is repeated after a minute.
    kept.connection = needsDirect ? await until(direct, 'a direct connection', 150_000) : first
    return String(kept.connection.remoteAddr)
  }
  return eventually(() => from.run(dial, to.id, route === 'direct'))
}

/** Lets the node read each stream of the tests' protocol to its end. */
export function serve(reader: TestNode): Promise<void> {
  return reader.run(({ node, kept }: Scope<Kept>) => {
    kept.readings = []
    return node.libp2p.handle('/bytes/1.0.0', async (stream) => {
      const reading: Reading = { bytes: 0 }
      kept.readings.push(reading)
      try {
        for await (const chunk of stream) reading.bytes += chunk.byteLength
        reading.end = 'complete'
      } catch (error) {
        reading.end = (error as Error).name
      }
    })
  })
}

export function readingsOf(reader: TestNode): Promise<Reading[]> {
  return reader.run(({ kept }: Scope<Kept>) => kept.readings)
}

/** Opens a stream on the connection that `meet` has made, or else on the node's first. */
export function openStream(writer: TestNode): Promise<void> {
  return writer.run(async ({ node, kept, until }: Scope<Kept>) => {
    kept.connection ??= await until(() => node.libp2p.getConnections()[0])
    kept.stream = await kept.connection.newStream('/bytes/1.0.0')
  })
}

export async function write(writer: TestNode, bytes: number): Promise<void> {
  await writer.run(({ kept }: Scope<Kept>, bytes) => kept.stream.send(new Uint8Array(bytes)), bytes)
}
