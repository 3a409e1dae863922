// In some simulation plans (../plan.ts), makes nodes announce the protocol level of Halley's previous release, so that the others send them only the
// formats ("forms") of that level. They still run the current code; `npm run upgrade` tests the previous release itself.
import { OLDEST_PEER, type Prng } from '@halley/model'
import type { Plan } from '../plan.ts'

/** The share of plans with such nodes. */
const MIXED = 0.3

/** Returns the plan as it is, or with older peers. */
export function withOlderPeers(prng: Prng, plan: Plan): Plan {
  if (!prng.chance(MIXED)) return plan
  const { nodes, world } = plan
  const older = nodes.filter(() => prng.chance(0.5)).map((node) => [node, OLDEST_PEER.forms])
  return { ...plan, world: { ...world, presence: { ...world.presence, forms: Object.fromEntries(older) } } }
}
