// Shrinks the plan of a failing simulation: it removes faults, clients, requests, keys and sources
// of trouble, as long as the plan still fails. What is left explains the failure.
//
// It tries to remove halves first, then quarters, and so on, which is Zeller's delta debugging.

import { TRUE_CLOCK } from '../world/clock.ts'
import type { WorldOptions } from '../world/options.ts'
import type { Plan } from './plan.ts'

/** Runs a plan, and returns whether it still fails in the same way. */
export type StillFails = (plan: Plan) => boolean

/**
 * @param mayRun is called before each run. If it returns false, the smallest plan so far is
 *   returned.
 */
export function shrink(plan: Plan, isBad: StillFails, mayRun: () => boolean): Plan {
  let smallest = plan
  const attempt = (smaller: Plan): boolean => {
    if (!mayRun() || !isBad(smaller)) return false
    smallest = smaller
    return true
  }
  for (let before = ''; before !== sizeOf(smallest) && mayRun();) {
    before = sizeOf(smallest)
    fewer(smallest.faults, (faults) => attempt({ ...smallest, faults }))
    fewer(smallest.clients, (clients) => attempt({ ...smallest, clients }))
    fewer(smallest.behindNat, (behindNat) => attempt({ ...smallest, behindNat }))
    fewer(smallest.watchers, (watchers) => attempt({ ...smallest, watchers }))
    for (const [at, client] of smallest.clients.entries())
      fewer(client.steps, (steps) =>
        attempt({ ...smallest, clients: smallest.clients.with(at, { ...client, steps }) })
      )
    for (const calmer of CALMER) {
      const world = calmer(smallest.world)
      if (JSON.stringify(world) !== JSON.stringify(smallest.world)) attempt({ ...smallest, world })
    }
    const clocks = smallest.clocks.map(() => TRUE_CLOCK)
    if (smallest.clocks.some(({ offsetMs }) => offsetMs !== 0)) attempt({ ...smallest, clocks })
    const asked = smallest.clients.flatMap(({ steps }) => steps.map(({ key }) => key))
    const used = new Set([...asked, ...smallest.watchers.map(({ key }) => key)])
    const keys = smallest.keys.filter(({ key }) => used.has(key))
    if (keys.length < smallest.keys.length) attempt({ ...smallest, keys })
  }
  return smallest
}

/** Tries to remove items, in ever smaller pieces. */
function fewer<T>(items: readonly T[], attempt: (fewer: readonly T[]) => boolean): void {
  let kept = items
  for (
    let size = Math.ceil(kept.length / 2);
    size >= 1;
    size = size === 1 ? 0 : Math.ceil(size / 2)
  ) {
    for (let at = 0; at < kept.length;) {
      const without = [...kept.slice(0, at), ...kept.slice(at + size)]
      if (attempt(without)) kept = without
      else at += size
    }
  }
}

/** Each function removes one source of trouble, such as message loss, from a world. */
const CALMER: readonly ((world: WorldOptions) => WorldOptions)[] = [
  (world) => ({ ...world, links: { ...world.links, loss: 0 } }),
  (world) => ({ ...world, links: { ...world.links, duplication: 0 } }),
  (world) => ({ ...world, links: { ...world.links, ordered: true } }),
  (world) => ({ ...world, links: { ...world.links, farthest: 1 } }),
  (world) => ({
    ...world,
    links: { ...world.links, latency: { ...world.links.latency, slowChance: 0 } }
  }),
  (world) => ({ ...world, disk: { ...world.disk, storeFails: 0, loadFails: 0 } }),
  (world) => ({ ...world, disk: { ...world.disk, commits: 'alone' } }),
  (world) => ({
    ...world,
    disk: { ...world.disk, storing: { ...world.disk.storing, slowChance: 0 } }
  }),
  (world) => ({ ...world, presence: { ...world.presence, told: 1 } }),
  (world) => ({ ...world, bytes: false })
]

/** A text that changes when the plan becomes smaller. */
function sizeOf({ faults, behindNat, clients, watchers, keys, world }: Plan): string {
  const steps = clients.reduce((sum, client) => sum + client.steps.length, 0)
  return `${faults.length} ${behindNat.length} ${clients.length} ${watchers.length} ${steps} ${keys.length} ${JSON.stringify(world)}`
}
