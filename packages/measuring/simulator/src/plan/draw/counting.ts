// A variation of some simulation plans (../plan.ts): adds clients that repeatedly get an object which counts its gets, so that it is
// written many times a second. It is drawn last and from its own random stream, so the rest of the plan does not change.
import type { Prng } from '@halley/model'
import type { ClientPlan, ClientStep, Plan } from '../plan.ts'

/** The share of plans with such clients. */
const COUNTING = 0.3

/** The object that is counted. */
export const VISITS = 'visits'

/** Returns the plan as it is, or with clients that count. */
export function withCounting(prng: Prng, plan: Plan): Plan {
  if (!prng.chance(COUNTING)) return plan
  const key = { key: VISITS, program: 'counter' } as const
  const thinkMs = prng.below(100)
  const step = (): ClientStep => {
    const node = prng.pick(plan.nodes.slice(0, plan.founders))
    return { thinkMs: prng.below(1 + thinkMs), node, op: 'get', key: VISITS, knowing: false }
  }
  const clients = Array.from({ length: 2 + prng.below(3) }, (_, at): ClientPlan => {
    const name = `v${at}`
    const gets = Array.from({ length: 20 + prng.below(40) }, step)
    const [first = step()] = gets
    const put: ClientStep = { ...first, op: 'put', tag: `${name}.1`, code: true }
    return { name, steps: at === 0 ? [put, ...gets] : gets }
  })
  return { ...plan, keys: [...plan.keys, key], clients: [...plan.clients, ...clients] }
}
