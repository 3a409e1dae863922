// The part of `halley demo` about a network partition: what always-writable and ordered objects do
// on each side. Processes on one machine cannot be partitioned without privileges, so this part
// runs in the simulated network of `halley-dht/testing`, with the same node logic and sandbox.
import type { TestNetwork, TestNode } from '@halley/testing'
import type { HalleyError } from 'halley'
import type { Narrator } from './narrator.ts'

const SEAT = `export default {
  owners: [],
  onUpdate(name) {
    if (this.owners.length === 0) this.owners.push(name)
    comet.answer(this.owners.includes(name) ? 'booked' : 'taken')
  },
  onMerge(siblings) {
    this.owners = [...new Set(siblings.flatMap(({ state }) => state.owners))].sort()
  }
}`

const MORALS = {
  'always-writable':
    'Both sides accept, and onMerge combines them: right for a cart, wrong for a seat.',
  ordered: 'Only the side with a majority of the copies decides, so the seat has one owner.'
} as const

export async function showSplit(narrator: Narrator): Promise<void> {
  const { createTestNetwork } = await import('@halley/testing')
  for (const kind of ['always-writable', 'ordered'] as const) {
    const network = await createTestNetwork({ nodes: 5, story: false })
    await bookOnBothSides(network, kind, narrator).finally(network.close)
  }
}

async function bookOnBothSides(
  network: TestNetwork,
  kind: keyof typeof MORALS,
  narrator: Narrator
) {
  const objectsOf = (node: TestNode) => (kind === 'ordered' ? node.ordered : node)
  const first = objectsOf(network.nodes[0] as TestNode)
  await first.put('seat', { code: SEAT })
  await network.advance('5s')
  const { replicas } = await first.inspect('seat')
  const isHolder = ({ id }: TestNode) => replicas.some(({ node }) => node === id)
  // Two of the three nodes with a copy. `few` is cut off, together with a node that has none, and
  // `many` stays with the majority.
  const [few, many] = network.nodes.filter(isHolder) as [TestNode, TestNode]
  narrator.chapter(`Split five simulated nodes, and book an ${kind} seat on both sides`)
  network.partition([few, network.nodes.find((node) => !isHolder(node)) as TestNode])
  for (const [nodes, node, name] of [
    [2, few, 'Ann'],
    [3, many, 'Ben']
  ] as const) {
    const { answer, why } = await objectsOf(node)
      .put('seat', { value: name, update: true })
      .then(
        ({ value }) => ({ answer: String(value), why: undefined }),
        ({ code, message }: HalleyError) => ({ answer: code, why: message })
      )
    narrator.event('booking', { kind, nodes, name, answer, why })
    narrator.say(`${name}, on the side with ${nodes} nodes: ${answer}`)
    if (why !== undefined) narrator.say(`  ${why}`)
  }
  network.heal()
  await network.advance(kind === 'ordered' ? '5s' : '2m')
  const { value } = await first.get('seat')
  narrator.event('healed', { kind, value })
  narrator.say(`After the split: ${JSON.stringify(value)}`)
  narrator.say(MORALS[kind])
}
