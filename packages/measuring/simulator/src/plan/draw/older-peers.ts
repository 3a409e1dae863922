// In some simulation plans, makes nodes announce the protocol level of the release before, so that the others use only the forms that it
// reads. They still run today's code; `npm run upgrade` tests that release itself.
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
