// A helper for checkers: finds out which nodes held a write, and which of them lost it for an
// excusable reason: they died, or their copy was damaged. A write is called an event here, as in
// the literature on version vectors, and its id is a dot.
import type { Dot, Key, NodeId, VersionVector } from '@halley/model'
import type { Story } from './story.ts'
import { joined, knows } from './versions.ts'

/** Whether the node has ever stored the event. */
export function everHeld({ stores }: Story, node: NodeId, key: Key, dot: Dot): boolean {
  return stores.some(
    (one) => one.node === node && one.key === key && knows(one.record.context, dot)
  )
}

/** Nodes that held the event, and have died or had their copy damaged. */
export function lostHolders({ only, gone, damages }: Story, key: Key, dot: Dot): NodeId[] {
  /** All events that a node has stored since it last dropped its copy. */
  const knew = new Map<NodeId, VersionVector>()
  for (const { node, record, forgotten } of only('stored').filter((event) => event.key === key)) {
    // A node also removes a damaged copy. That one still counts as held.
    if (forgotten === true && !damages.has(`${node} ${key}`)) knew.delete(node)
    else if (record !== undefined) knew.set(node, joined(knew.get(node), record.context))
  }
  return [...knew]
    .filter(
      ([node, vector]) => knows(vector, dot) && (gone.has(node) || damages.has(`${node} ${key}`))
    )
    .map(([node]) => node)
}
