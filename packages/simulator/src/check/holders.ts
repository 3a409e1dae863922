// A helper for checkers: finds out which nodes held a write, and which of them lost it for an excusable reason: they died, their copy was
// damaged, or they were away for longer than tombstones are kept (the grace time). A write is called an event here, as in the literature on
// version vectors, and its id is a dot.
import type { Dot, Key, NodeId, VersionVector } from '@halley/model'
import type { Plan } from '../plan/plan.ts'
import { Absences } from './sleepers.ts'
import type { Story } from './story.ts'
import { joined, knows } from './versions.ts'

export class Holders {
  readonly #story: Story
  /** All events that a node has stored since it last dropped its copy, by key and node. */
  readonly #knew = new Map<Key, Map<NodeId, VersionVector>>()
  readonly #absences: Absences

  constructor(story: Story, plan: Plan) {
    this.#story = story
    this.#absences = new Absences(story, plan)
    for (const event of story.only('stored')) {
      const { key, node, record } = event
      const nodes = this.#knew.get(key) ?? new Map<NodeId, VersionVector>()
      // A node also removes a damaged copy. That one still counts as held.
      if (event.forgotten === true && !story.damages.has(`${node} ${key}`)) nodes.delete(node)
      else if (record !== undefined)
        this.#knew.set(key, nodes.set(node, joined(nodes.get(node), record.context)))
    }
  }

  /** Nodes that held the event, and have died or had their copy damaged. */
  lost(key: Key, dot: Dot): NodeId[] {
    const { gone, damages } = this.#story
    return [...(this.#knew.get(key) ?? [])]
      .filter(([node, vector]) => knows(vector, dot) && (gone.has(node) || damages.has(`${node} ${key}`)))
      .map(([node]) => node)
  }

  /**
   * The only node that ever held the event, if it gave up the copy after a sleep. With W = 1, a write is acknowledged before a second node
   * has it. If the coordinator then sleeps past the grace time, it cannot tell later whether the others have never received the write, or
   * have purged its tombstone. It assumes the second, as docs/replication.md says.
   */
  sleptAlone(key: Key, dot: Dot): NodeId[] {
    const stores = this.#story.stores.filter((event) => event.key === key && knows(event.record.context, dot))
    const [first] = stores
    if (first === undefined || stores.some(({ node }) => node !== first.node)) return []
    const gaveUp = this.#story
      .only('stored')
      .some(
        (event) =>
          event.forgotten === true &&
          event.key === key &&
          event.node === first.node &&
          !this.#absences.cutOff.has(event.node) &&
          this.#absences.isFromBefore(first.record, event.node, event.at)
      )
    return gaveUp ? [first.node] : []
  }
}
