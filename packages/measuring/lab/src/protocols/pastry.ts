// Pastry for the overlay simulation: Kademlia's buckets with digits of b bits, and a leaf set, the
// nodes with the nearest ids. A key belongs to the node whose id is numerically nearest.
import type { Ids } from '../overlay/ids.ts'
import { clockwise, type Space, sharedBits } from '../overlay/space.ts'
import { Kademlia } from './kademlia.ts'
import { ALTERNATIVES, greedyHop, type Lookup } from './peer.ts'

export class Pastry extends Kademlia {
  static override readonly family: string = 'pastry'
  /** Pastry's space: the shorter way around the circle. */
  static override space: Space = 'circle'

  /** Half of the leaf set lies on each side. */
  override siblingsIn(all: Ids): readonly number[] {
    const rank = all.rankOf(this.id)
    const each = Math.min(Math.ceil(this.settings.overlay.siblings / 2), all.size - 1)
    const leaves: number[] = []
    for (let steps = 1; steps <= each; steps++)
      leaves.push(all.at(rank + steps) as number, all.at(rank - steps) as number)
    return leaves
  }

  /**
   * Whether a node belongs in the leaf set: counts the contacts between it and this node, on the
   * shorter way around the circle.
   */
  override isSibling(id: number): boolean {
    const { contacts } = this
    const [from, to] =
      clockwise(this.id, id) <= clockwise(id, this.id) ? [this.id, id] : [id, this.id]
    const between = contacts.rankOf(to) - contacts.rankOf(from + 1)
    // The count is negative if the way passes the id 0.
    return (between < 0 ? between + contacts.size : between) < this.settings.overlay.siblings / 2
  }

  /** Repairs the table: asks a node with the same prefix for a replacement. */
  override onTimeout(id: number): void {
    const wasContact = this.contacts.has(id)
    super.onTimeout(id)
    if (wasContact && !this.contacts.has(id)) this.#repair(id)
  }

  override onGoodbye(id: number): void {
    if (this.contacts.delete(id)) this.#repair(id)
  }

  #repair(gone: number): void {
    for (const id of this.contacts.nearest(gone, 1)) this.learnFrom(id, gone, ALTERNATIVES)
  }

  override onLookupStart(lookup: Lookup): void {
    super.onLookupStart(lookup)
    // The nearest node that the lookup reaches may not have the key in its leaf set, so several
    // nodes are asked.
    if (lookup.isRequest && this.settings.overlay.end === 'reached')
      lookup.width = Math.max(lookup.width, ALTERNATIVES)
  }

  /**
   * Once the key is within a node's leaf set, routing goes by number. Until then, a longer shared
   * prefix takes precedence.
   */
  override nextHop(lookup: Lookup, silent: readonly number[]): number | undefined {
    const { siblings, b } = this.settings.overlay
    const state = lookup.state as { isInLeafSet?: boolean }
    state.isInLeafSet ||= this.isSibling(lookup.key)
    const digits = (id: number) => Math.floor(sharedBits(id, lookup.key) / b)
    return greedyHop(this, lookup, silent, siblings, state.isInLeafSet ? undefined : digits)
  }
}
