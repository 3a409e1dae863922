// A helper for checkers: finds out which nodes held a write, and which of them lost it for an excusable reason: they died, or their copy
// was damaged. A write is called an event here, as in the literature on version vectors, and its id is a dot.
import type { Dot, Key, NodeId, VersionVector } from '@halley/model'
import type { Story } from './story.ts'
import { joined, knows } from './versions.ts'

export class Holders {
  readonly #story: Story
  /** All events that a node has stored since it last dropped its copy, by key and node. */
  readonly #knew = new Map<Key, Map<NodeId, VersionVector>>()

  constructor(story: Story) {
    this.#story = story
    for (const event of story.only('stored')) {
      const { key, node, record } = event
      const nodes = this.#knew.get(key) ?? new Map<NodeId, VersionVector>()
      // A node also removes a damaged copy. That one still counts as held.
      if (event.forgotten === true && !story.damages.has(`${node} ${key}`)) nodes.delete(node)
      else if (record !== undefined)
        this.#knew.set(key, nodes.set(node, joined(nodes.get(node), record.context)))
    }
  }

  /** Whether the node has ever stored the event. */
  everHeld(node: NodeId, key: Key, dot: Dot): boolean {
    return this.#story.stores.some(
      (one) => one.node === node && one.key === key && knows(one.record.context, dot)
    )
  }

  /** Nodes that held the event, and have died or had their copy damaged. */
  lost(key: Key, dot: Dot): NodeId[] {
    const { gone, damages } = this.#story
    return [...(this.#knew.get(key) ?? [])]
      .filter(([node, vector]) => knows(vector, dot) && (gone.has(node) || damages.has(`${node} ${key}`)))
      .map(([node]) => node)
  }
}
