// Gives the clients of some simulation plans (../plan.ts) idempotency keys, so that they retry, and breaks some of their connections. It
// also adds clients of a ledger: an object that counts how often each call has changed it (check/once.ts).
import type { Prng } from '@halley/model'
import type { ClientPlan, ClientStep, Plan } from '../plan.ts'

/** The share of plans with retries. */
const RETRYING = 0.4

/** The key of the ledger. */
export const LEDGER = 'ledger'

/** Returns the plan as it is, or with clients that retry. */
export function withRetries(prng: Prng, plan: Plan): Plan {
  if (!prng.chance(RETRYING)) return plan
  const losses = prng.pick([0.05, 0.2, 0.5])
  const retrying = ({ name, steps }: ClientPlan): ClientPlan => ({
    name,
    steps: steps.map((step) => ({ ...step, retries: 1 + prng.below(4), ...drawLoss(prng, losses) }))
  })
  const others = plan.clients.map((client) => (prng.chance(0.5) ? retrying(client) : client))
  const added = Array.from({ length: 1 + prng.below(3) }, (_, at) => drawLedgerClient(prng, plan, `l${at}`))
  return {
    ...plan,
    keys: [...plan.keys, { key: LEDGER, program: 'ledger' }],
    clients: [...others, ...added.map(retrying)]
  }
}

/** Most connections break within a few round trips, while the request is in flight. */
function drawLoss(prng: Prng, share: number): Pick<ClientStep, 'lostMs' | 'unnoticed'> {
  if (!prng.chance(share)) return {}
  return { lostMs: Math.round(prng.next() ** 4 * 2_000), ...(prng.chance(0.5) ? { unnoticed: true } : {}) }
}

function drawLedgerClient(prng: Prng, { nodes }: Plan, name: string): ClientPlan {
  const thinkMs = 50 + prng.below(1_500)
  const steps = Array.from({ length: 10 + prng.below(20) }, (_, at): ClientStep => {
    const node = prng.pick(nodes)
    const step = { thinkMs: prng.below(thinkMs), node, key: LEDGER, knowing: false, tag: `${name}.${at + 1}` }
    return at === 0 || prng.chance(0.4) ? { ...step, op: 'put', code: true } : { ...step, op: 'get' }
  })
  return { name, steps }
}
