// A variation of some simulation plans (../plan.ts): the nodes have no secret, as on an open network. They let a peer do only what its role needs, and
// refuse copies beyond their quotas.
import type { Prng } from '@halley/model'
import { hasSmallQuotas, type Plan } from '../plan.ts'

export function withPeerRules(prng: Prng, plan: Plan): Plan {
  if (!prng.chance(0.3)) return plan
  // Nodes on loopback also refuse copies, but let any peer read. Their gets therefore have more ways to get around full homes.
  const isOpenNetwork = !hasSmallQuotas(plan) || prng.chance(0.5)
  return {
    ...plan,
    world: { ...plan.world, node: { ...plan.world.node, limitsCopies: true, isOpenNetwork } }
  }
}
