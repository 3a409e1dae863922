// A variation of some simulation plans (../plan.ts): many clients send their requests in bursts, so that events queue up at the hot keys and share commits.
import type { Prng } from '@halley/model'
import type { Plan } from '../plan.ts'

/** Each client is split into this many. */
const SPLIT = 4

/** Requests that a client sends without a pause. */
const BURST = 4

export function withCrowds(prng: Prng, plan: Plan): Plan {
  if (!prng.chance(0.12)) return plan
  const thinking = plan.clients[0]?.steps.map(({ thinkMs }) => thinkMs) ?? []
  // The pauses between bursts keep the clients busy as long as before, so their requests still coincide with the faults.
  const pauseMs = Math.ceil((SPLIT * BURST * thinking.reduce((sum, ms) => sum + ms, 0)) / thinking.length)
  const clients = plan.clients.flatMap(({ name, steps }) =>
    Array.from({ length: SPLIT }, (_, part) => ({
      name: `${name}${'abcd'[part]}`,
      steps: steps
        .filter((_, at) => at % SPLIT === part)
        .map((step, at) => ({ ...step, thinkMs: at % BURST === 0 ? pauseMs : 0 }))
    }))
  )
  return { ...plan, clients }
}
