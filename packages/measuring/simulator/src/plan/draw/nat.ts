// Puts up to 80 % of the nodes of some simulation plans (../plan.ts) behind NAT. This variation is drawn last and from its own random
// stream, so the rest of the plan stays as it was.
import type { Prng } from '@halley/model'
import type { Latency } from '../../world/latency.ts'
import { isCalm, type Plan } from '../plan.ts'

/** The share of plans with nodes behind NAT. */
const WITH_NAT = 0.2
const MAX_SHARE = 0.8

/** Returns the plan as it is, or with nodes behind NAT. */
export function withNat(prng: Prng, plan: Plan): Plan {
  if (!prng.chance(WITH_NAT)) return plan
  const { nodes, founders, faults, world } = plan
  const leaving = new Set(
    faults.flatMap((step) =>
      step.do === 'die' || step.do === 'leave' || step.do === 'remove' ? [step.node] : []
    )
  )
  // Without a node that can be dialled, the others could not reach each other.
  const staying = nodes.slice(0, founders).filter((node) => !leaving.has(node))
  if (staying.length === 0) return plan
  const relay = prng.pick(staying)
  const others = nodes.filter((node) => node !== relay)
  const count = prng.below(1 + Math.floor(MAX_SHARE * nodes.length))
  if (count === 0) return plan
  while (others.length > count) others.splice(prng.below(others.length), 1)
  const relays = { connects: isCalm(plan) ? 1 : 0.5 + prng.next() / 2, punches: prng.next() }
  // Half the latency, because the timeouts were drawn for messages that are not relayed.
  const links = { ...world.links, latency: half(world.links.latency), relays }
  return { ...plan, behindNat: others, world: { ...world, links } }
}

function half(latency: Latency): Latency {
  return { ...latency, leastMs: latency.leastMs / 2, spreadMs: latency.spreadMs / 2 }
}
