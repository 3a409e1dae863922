// How long a message of `halley serve topics` takes from publisher to subscriber in a simulated
// network. As in the paper on Scribe, the mean is compared with that of direct messages.
import { createTestNetwork } from 'halley-dht/testing'
import { Topics } from '../../../packages/applications/servers/src/topics/topics.ts'
import { figure, mean } from '../figures.ts'

const NODES = 20
const TOPICS = 5

export interface TopicsResult {
  readonly meanMs: number
  readonly directMs: number
}

export async function bench(_input?: string, isShort = false): Promise<TopicsResult> {
  const numberOf = (id: string) => Number(id.slice(1))
  const latencyMs = (from: string, to: string) => 1 + ((7 * numberOf(from) + 7 * numberOf(to)) % 10)
  await using network = await createTestNetwork({ nodes: NODES, latencyMs, story: false })
  const machines = network.nodes.map((node) => ({ id: node.id, topics: new Topics(node) }))
  const [delays, direct] = [[] as number[], [] as number[]]
  for (const [at, publisher] of machines.slice(0, isShort ? 1 : TOPICS).entries()) {
    const [topic, stop] = [`topic-${at}`, new AbortController()]
    const others = machines.filter((machine) => machine !== publisher)
    await publisher.topics.publish(topic, 'first')
    const readers = others.map(({ topics }) => topics.read(topic, 'none', stop.signal))
    for (const reader of readers) await reader.next()
    const arrivals = readers.map((reader) => reader.next().then(() => network.now))
    await network.advance('1s')
    const began = network.now
    await publisher.topics.publish(topic, 'second')
    for (let ms = 0; ms < 150; ms++) await network.advance(1)
    for (const time of await Promise.all(arrivals)) delays.push(time - began)
    direct.push(...others.map(({ id }) => latencyMs(publisher.id, id)))
    stop.abort()
  }
  return { meanMs: figure(mean(delays)), directMs: figure(mean(direct)) }
}

export function show({ meanMs, directMs }: TopicsResult): string {
  return `Among ${NODES} simulated nodes a message takes ${meanMs} ms, ${figure(meanMs / directMs)} times as long as a direct one.`
}
