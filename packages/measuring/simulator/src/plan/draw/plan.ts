// Generates ("draws") the whole plan of a simulated run (../plan.ts) from a seed: the nodes, the
// world, the clients and the faults. Each part draws from a random stream of its own, so that a
// change to one part leaves the others as they were.

import { createPrng, type Millis } from '@halley/basics'
import type { ClientPlan, FaultStep, Plan } from '../plan.ts'
import { drawClients, drawKeys, drawWatchers } from './clients.ts'
import { withClockJump } from './clock-jump.ts'
import { drawFaults, drawRestores, drawRingSteps, drawWipes } from './faults.ts'
import { withSleep } from './sleep.ts'
import { vary } from './variations.ts'
import { drawWorld } from './world.ts'

/** What the caller decides. The seed draws the rest. */
export interface DrawOptions {
  /** Nothing goes wrong. */
  readonly fair?: boolean
}

export function drawPlan(seed: string, { fair = false }: DrawOptions = {}): Plan {
  const prng = createPrng(`${seed}/plan`)
  const count = 3 + prng.below(7)
  const nodes = Array.from({ length: count }, (_, at) => `n${at}`)
  const calm = fair || prng.chance(0.1)
  // Some runs are long, so that faults can last for minutes.
  const long = prng.chance(0.15)
  const forgetAfterMs = long ? 110_000 + prng.below(60_000) : 20_000 + prng.below(20_000)
  const keys = drawKeys(prng.fork('keys'), count)
  const world = drawWorld(prng.fork('world'), { nodes: count, calm, forgetAfterMs })
  // Nodes join and die, but enough of them stay for the largest N.
  const joins = count > 3 && prng.chance(0.4) ? 1 + prng.below(Math.min(3, count - 3)) : 0
  const largestN = Math.max(world.node.quorum.n, ...keys.map(({ quorum }) => quorum?.n ?? 0))
  const deaths =
    calm || prng.chance(0.5) ? 0 : Math.min(1 + prng.below(2), Math.max(0, count - largestN))
  const clients = drawClients(prng.fork('clients'), { nodes, keys }, long ? 4 : 1)
  const spanMs = spanOf(clients)
  // Shorter than the time after which the overlay forgets a node, so that a home that is down for a
  // while stays a home.
  const longestMs = 0.6 * forgetAfterMs
  const options = {
    nodes,
    founders: nodes.slice(0, count - joins),
    keys,
    calm,
    deaths,
    longestMs,
    spanMs
  }
  const faults = drawFaults(prng.fork('faults'), options)
  const ringSteps = drawRingSteps(prng.fork('ring'), options, faults)
  const isRing = world.node.placement === 'ring'
  const apart = apartMs(faults)
  const graceMs = world.node.graceMs + apart
  const vectorGraceMs = world.node.vectorGraceMs + apart
  const plan: Plan = {
    seed,
    nodes,
    founders: count - joins,
    behindNat: [],
    clocks: nodes.map(() => ({
      offsetMs: Math.floor((prng.next() - 0.5) * 4_000),
      drift: (prng.next() - 0.5) * 0.002
    })),
    world: { ...world, node: { ...world.node, graceMs, vectorGraceMs } },
    keys,
    clients,
    watchers: drawWatchers(prng.fork('watchers'), nodes, keys),
    faults: isRing ? [...faults, ...ringSteps].sort((a, b) => a.atMs - b.atMs) : faults
  }
  // Long absences (sleep.ts) go only into short runs that have faults but no deaths. Runs with
  // faults and no sleeper may get restores, wipes and a wrong clock.
  const allowsNoSleep = calm || long || deaths > 0
  const sleepers = allowsNoSleep
    ? 0
    : Math.min(prng.fork('sleepers').pick([1, 1, 2, 3]), count - joins - largestN)
  const withSleepers = withSleep(prng.fork('sleep'), plan, sleepers, spanMs)
  const hasSleepers = withSleepers !== plan
  if (calm || hasSleepers) return vary(prng, withSleepers)
  const restores = drawRestores(prng.fork('restores'), options)
  const wipes = drawWipes(prng.fork('wipes'), options)
  const harmed = {
    ...plan,
    faults: [...plan.faults, ...restores, ...wipes].sort((a, b) => a.atMs - b.atMs)
  }
  return withClockJump(prng.fork('clock jump'), vary(prng, harmed), spanMs)
}

/**
 * How far apart the faults set the clocks. Both grace times, that of tombstones and that of the
 * entries of version vectors, are made longer by this. Otherwise a node whose clock is ahead would
 * purge a new tombstone at once, or drop new entries of a vector.
 */
function apartMs(faults: readonly FaultStep[]): Millis {
  const furthest = (way: 1 | -1): Millis => {
    const set = new Map<string, Millis>()
    for (const step of faults)
      if (step.do === 'clock')
        set.set(step.node, (set.get(step.node) ?? 0) + Math.max(0, way * step.byMs))
    return Math.max(0, ...set.values())
  }
  return furthest(1) + furthest(-1)
}

/** The longest time for which faults are drawn. */
const SPAN_MS = 120_000

/**
 * About how long the clients will be busy: their pauses, and half as much again for the answers.
 */
function spanOf(clients: readonly ClientPlan[]): Millis {
  const thinking = clients.map(({ steps }) => steps.reduce((sum, { thinkMs }) => sum + thinkMs, 0))
  return Math.min(SPAN_MS, 5_000 + 1.5 * Math.max(0, ...thinking))
}
