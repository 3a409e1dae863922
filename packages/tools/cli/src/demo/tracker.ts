// The proximity tracker of `halley demo`. On one machine all peers are equally near, so this part
// runs in the simulated network of `halley-dht/testing`, whose links have delays. The nodes measure
// those themselves, as real ones do.
import type { Narrator } from './narrator.ts'

/** A map on which the distance between two cities is their round-trip time in milliseconds. */
const CITIES = [
  { name: 'Frankfurt', x: 0, y: 0 },
  { name: 'Tokyo', x: 230, y: 60 },
  { name: 'New York', x: 85, y: -15 },
  { name: 'London', x: 15, y: 0 },
  { name: 'Seoul', x: 240, y: 90 },
  { name: 'Chicago', x: 105, y: -5 }
] as const

type City = (typeof CITIES)[number]

interface Answer {
  readonly peer: string
  readonly offered: readonly { readonly peer: string; readonly ms: number }[]
}

/** Announces one peer in each city, and returns what the tracker then offers to some of them. */
export async function askTracker(code: string): Promise<readonly Answer[]> {
  const { createTestNetwork } = await import('@halley/testing')
  // The nodes are called n0, n1 and so on. The latency of one way is half the distance.
  const cityOf = (node: string) => CITIES[Number(node.slice(1))] as City
  const latencyMs = (from: string, to: string) =>
    Math.hypot(cityOf(from).x - cityOf(to).x, cityOf(from).y - cityOf(to).y) / 2
  const network = await createTestNetwork({ nodes: CITIES.length, latencyMs, story: false })
  try {
    // The nodes need time to measure their coordinates.
    await network.advance('5m')
    await network.nodes[0]?.put('swarm', { code })
    const announce = async (nodes: typeof network.nodes) => {
      const answers: Answer[] = []
      for (const node of nodes) {
        const peer = cityOf(node.id).name
        const { value } = await node.get('swarm', { payload: { name: peer } })
        answers.push({ peer, offered: value as unknown as Answer['offered'] })
      }
      return answers
    }
    await announce(network.nodes)
    return await announce(network.nodes.slice(0, 3))
  } finally {
    await network.close()
  }
}

export function showTracker(answers: readonly Answer[], narrator: Narrator): void {
  narrator.chapter(
    'A tracker that prefers near peers: examples/tracker, on simulated nodes in six cities'
  )
  narrator.say(
    'A get announces its caller. onGet ranks the other peers by the coordinates that their nodes have measured.'
  )
  for (const answer of answers) narrator.event('offers', answer)
  narrator.rows(
    answers.map(({ peer, offered }) => [
      `${peer} is offered`,
      ...offered.map(({ peer, ms }) => `${peer} ${ms} ms`)
    ])
  )
}
