// In some simulation plans, makes nodes announce an earlier version, so that the others adapt what they send to them
// (packages/node/src/older-peers.ts). They still run today's code; `npm run upgrade` tests the earlier versions themselves.
import { FIRST_RELEASE, FORMS, type Prng } from '@halley/model'
import type { Plan } from '../plan.ts'

/**
 * The protocol levels (forms) that a peer may lack. Simulated clients use no later one, and a longer list would change the plan of every
 * seed.
 */
const DRAWN_FORMS = Object.values(FORMS).filter((form) => form <= FORMS.ordered)

/** The share of suitable plans with such nodes. */
const MIXED = 0.3

/** The share of such nodes that announce version 0.1, the only one that takes the way `old-hedge`. */
const OLDEST = 0.3

/** Returns the plan as it is, or with older peers. Plans that rely on what such peers lack stay as they are. */
export function withOlderPeers(prng: Prng, plan: Plan): Plan {
  const { nodes, world, watchers, clients } = plan
  const needsNewForms = clients.some(({ steps }) =>
    steps.some((step) => 'retries' in step || 'padding' in step)
  )
  if (needsNewForms || watchers.length > 0 || !prng.chance(MIXED)) return plan
  const older = nodes
    .filter(() => prng.chance(0.5))
    .map((node) => [node, prng.chance(OLDEST) ? FIRST_RELEASE.forms : prng.pick(DRAWN_FORMS) - 1])
  return { ...plan, world: { ...world, presence: { ...world.presence, forms: Object.fromEntries(older) } } }
}
