// Adds long absences to some simulation plans (../plan.ts): nodes that sleep for longer than
// tombstones are kept (the grace time).
//
// Meanwhile objects are deleted, and the other nodes purge the tombstones. When the sleeper is
// back, its old copies must not bring the objects back. The dangerous objects are those written
// just before it fell asleep and deleted soon after, so a dedicated client creates some.

import type { Millis, Prng } from '@halley/basics'
import type { NodeId } from '@halley/model'
import { NODE_DEFAULTS } from '@halley/node/cores'
import type { ClientPlan, ClientStep, FaultStep, KeyPlan, Plan } from '../plan.ts'

/** The share of plans that get sleepers, of those that allow them. */
const SLEEPING = 0.3

/**
 * Returns the plan as it is, or with up to `max` nodes that sleep. `spanMs` is the time in which
 * faults begin.
 */
export function withSleep(prng: Prng, plan: Plan, max: number, spanMs: Millis): Plan {
  if (max <= 0 || !prng.chance(SLEEPING)) return plan
  const { world, nodes, founders, faults } = plan
  // Longer than any other fault, so that no other node is away past the grace time.
  const graceMs = world.overlay.forgetAfterMs + 10_000 + prng.below(20_000)
  const sleepers = new Set(Array.from({ length: max }, () => prng.pick(nodes.slice(0, founders))))
  // Vectors must not drop entries within minutes, because superseded versions would then come back.
  const { vectorKeep, vectorGraceMs } = NODE_DEFAULTS
  // All sleepers fall asleep at about the same time, so that they may hold copies of the same
  // objects.
  const fromMs = Math.round(prng.next() * 0.6 * spanMs)
  const sleeps = [...sleepers].map((node): FaultStep => {
    const atMs = fromMs + prng.below(5_000)
    // By then the last tombstone is older than the grace time, and the other nodes have purged it.
    const untilMs = spanMs + graceMs + 3 * world.node.reclaimEveryMs + prng.below(30_000)
    const off = prng.chance(0.5) ? ({ off: true } as const) : {}
    const how = prng.fork('unplugged').chance(1 / 3) ? ({ unplugged: true } as const) : off
    return { atMs, do: 'sleep', node, forMs: Math.round(untilMs - atMs), ...how }
  })
  const awake = nodes.slice(0, founders).filter((node) => !sleepers.has(node))
  const atMs = Math.min(...sleeps.map((sleep) => sleep.atMs))
  const client = drawPutsThenDeletes(prng.fork('last words'), awake, atMs)
  return {
    ...plan,
    keys: [...plan.keys, ...LAST_KEYS],
    clients: [...plan.clients, client],
    world: { ...world, node: { ...world.node, graceMs, vectorKeep, vectorGraceMs } },
    // No clock is set, because that could make a copy look older than the grace time.
    faults: [...faults.filter((step) => step.do !== 'clock'), ...sleeps].sort(
      (a, b) => a.atMs - b.atMs
    )
  }
}

/** Only this client uses these keys, so a deleted object stays deleted. */
const LAST_KEYS: readonly KeyPlan[] = ['last0', 'last1', 'last2', 'last3'].map((key) => ({ key }))

/**
 * The client writes each key just before the first node falls asleep, and deletes it soon after.
 */
function drawPutsThenDeletes(prng: Prng, awake: readonly NodeId[], atMs: Millis): ClientPlan {
  const name = 'last'
  const everyMs = 50 + prng.below(300)
  const puts = LAST_KEYS.map(({ key }, at): ClientStep => {
    const thinkMs = at === 0 ? Math.max(0, atMs - LAST_KEYS.length * everyMs) : everyMs
    return { thinkMs, node: prng.pick(awake), op: 'put', key, knowing: false, tag: `${name}.${at}` }
  })
  const deletes = LAST_KEYS.map(({ key }, at): ClientStep => {
    const thinkMs = at === 0 ? 1_000 + prng.below(9_000) : 50
    return { thinkMs, node: prng.pick(awake), op: 'delete', key, knowing: true }
  })
  return { name, steps: [...puts, ...deletes] }
}
