// A variation of a plan: the nodes have no secret, and so give a peer only what its role needs. Networks with small quotas are left as they
// are, because a full home then refuses copies, and the homes differ until it has room (docs/security.md).
import type { Prng } from '@halley/model'
import type { Plan } from '../plan.ts'

/** A quota that no run reaches. */
export const PLENTY = 100_000_000

export function withPeerRules(prng: Prng, plan: Plan): Plan {
  const { node } = plan.world
  if (Math.min(node.storageBytes, node.ownerStorageBytes) <= PLENTY || !prng.chance(0.3)) return plan
  return { ...plan, world: { ...plan.world, node: { ...node, limitsCopies: true, guardsCopies: true } } }
}
