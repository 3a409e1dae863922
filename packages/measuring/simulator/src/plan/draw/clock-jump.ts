// Sets one clock of some simulation plans (../plan.ts) wrong by hours, as a wrong time zone does.
// Some values of these plans live for half an hour, which is longer than any run, so only the wrong
// clock could end them.
//
// In half of these plans nothing else fails, so that the jump is tested by itself.

import type { Millis, Prng } from '@halley/basics'
import { NODE_DEFAULTS } from '@halley/node/cores'
import { steady } from '../../world/latency.ts'
import { type ClientStep, type FaultStep, type Plan, plainKeysOf } from '../plan.ts'

/** The share of plans with a jump, of those that allow one. */
const JUMPING = 0.1

const HOUR_MS = 3_600_000

/** By this time a node has measured the clocks of its peers. */
const MEASURED_MS = 15_000

/**
 * Returns the plan as it is, or with a jump.
 *
 * @param spanMs the time in which faults begin
 */
export function withClockJump(prng: Prng, drawn: Plan, spanMs: Millis): Plan {
  if (!prng.chance(JUMPING)) return drawn
  const plan = prng.chance(0.5) ? undisturbed(drawn) : drawn
  const { world, nodes, founders, faults, clients } = plan
  const node = prng.pick(nodes.slice(0, founders))
  const byMs = prng.pick([1, -1]) * (1 + prng.below(12)) * HOUR_MS
  const jump: FaultStep = {
    atMs: MEASURED_MS + prng.below(Math.ceil(spanMs / 2)),
    do: 'clock',
    node,
    byMs
  }
  const correction = prng.chance(0.5)
    ? [{ ...jump, atMs: jump.atMs + prng.below(20_000), byMs: -byMs }]
    : []
  // The other faults and the clients begin later by MEASURED_MS too, except for faults from before
  // the clients' start. Other changes of clocks are dropped.
  const others = faults.flatMap((step) => {
    if (step.do === 'clock') return []
    return [step.atMs < 0 ? step : { ...step, atMs: step.atMs + MEASURED_MS }]
  })
  const plain = plainKeysOf(plan)
  const adapt = (step: ClientStep, at: number): ClientStep => ({
    ...step,
    ...(at === 0 && { thinkMs: step.thinkMs + MEASURED_MS }),
    ...(step.op === 'put' && plain.has(step.key) && prng.chance(0.3) && { ttlMs: HOUR_MS / 2 })
  })
  // These options return to their defaults. The manual requires grace times that exceed the
  // difference between the clocks. And nodes have to measure round trips (`coordinatesEveryMs`),
  // because that is how they learn each other's clocks.
  const { graceMs, vectorKeep, vectorGraceMs, coordinatesEveryMs } = NODE_DEFAULTS
  return {
    ...plan,
    world: {
      ...world,
      node: { ...world.node, graceMs, vectorKeep, vectorGraceMs, coordinatesEveryMs }
    },
    clients: clients.map((client) => ({ ...client, steps: client.steps.map(adapt) })),
    faults: [...others, jump, ...correction].sort((a, b) => a.atMs - b.atMs)
  }
}

/** The plan without faults, losses and slow messages. All its nodes are there from the start. */
function undisturbed({ world, ...plan }: Plan): Plan {
  const links = { ...world.links, latency: steady(world.links.latency), loss: 0 }
  const disk = { ...world.disk, storeFails: 0, loadFails: 0 }
  return { ...plan, founders: plan.nodes.length, world: { ...world, links, disk }, faults: [] }
}
