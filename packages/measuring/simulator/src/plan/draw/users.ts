// Makes the clients of some simulation plans (../plan.ts) sign their requests. A few of the signatures are forged (check/proofs.ts).
import type { Prng } from '@halley/model'
import type { ClientPlan, Plan } from '../plan.ts'

/** The share of plans with users. */
const SIGNING = 0.3

/** Returns the plan as it is, or with about half of its clients signing. */
export function withUsers(prng: Prng, plan: Plan): Plan {
  if (!prng.chance(SIGNING)) return plan
  const signing = ({ name, steps }: ClientPlan): ClientPlan => ({
    name,
    steps: steps.map((step) => ({ ...step, proof: prng.chance(0.03) ? 'forged' : 'signed' }))
  })
  return { ...plan, clients: plan.clients.map((client) => (prng.chance(0.5) ? signing(client) : client)) }
}
