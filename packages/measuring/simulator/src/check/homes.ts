// A helper for checkers: finds a key's homes, the N nodes that should store it at the end of a
// simulated run. They are the nodes nearest to the key in the Kademlia overlay or, with ring
// placement, those that the ring assigns.

import type { Key, NodeId } from '@halley/model'
import { Ring } from '@halley/node/cores'
import { type Plan, quorumOf } from '../plan/plan.ts'
import { nearestToKey } from '../world/network/overlay.ts'
import type { Story } from './story.ts'

export function homesOf(story: Story, plan: Plan, key: Key): readonly NodeId[] {
  // The retry of a delete that finds no object cannot know its quorum, and writes its tombstone
  // with the default one.
  const last = story.stores.findLast((stored) => stored.key === key)?.record.siblings.at(-1)
  const isDefault = last?.kind === 'tombstone' && last.quorum === undefined
  const { n } = isDefault ? plan.world.node.quorum : quorumOf(plan, key)
  if (plan.world.node.placement === 'xor') return nearestToKey(key, story.live, n)
  return ringOf(story, plan).list(key).slice(0, n)
}

/** Whether too few nodes are left for the key's R or W, or in a strict ring too few homes. */
export function lacksQuorum({ nodes, live }: Story, plan: Plan, key: Key): boolean {
  const { n, r, w } = quorumOf(plan, key)
  const gone = nodes.size - live.length
  return live.length < Math.max(r, w) || (plan.world.node.strict && n - gone < Math.max(r, w))
}

const rings = new WeakMap<Story, Ring>()

/**
 * The ring as the first live node knows it. The check `ring` makes sure that all live nodes know
 * the same one.
 */
function ringOf(story: Story, plan: Plan): Ring {
  return rings.getOrInsertComputed(story, () => {
    const [first = ''] = story.live
    const ring = new Ring(first, plan.world.node.partitions)
    ring.make((story.members.get(first) ?? []).filter(({ status }) => status === 'joined'))
    return ring
  })
}
