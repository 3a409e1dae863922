// A variation of a plan: the nodes have no secret, and so give a peer only what its role needs, and refuse copies beyond their quotas.
import type { Prng } from '@halley/model'
import { hasSmallQuotas, type Plan } from '../plan.ts'

export function withPeerRules(prng: Prng, plan: Plan): Plan {
  if (!prng.chance(0.3)) return plan
  // Nodes on loopback let each other read, so gets take more ways around full homes.
  const isOpenNetwork = !hasSmallQuotas(plan) || prng.chance(0.5)
  return {
    ...plan,
    world: { ...plan.world, node: { ...plan.world.node, limitsCopies: true, isOpenNetwork } }
  }
}
