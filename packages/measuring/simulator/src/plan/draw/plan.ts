// Generates ("draws") the whole plan of a simulated run (../plan.ts) from a seed: the nodes, the world, the clients and the faults. Each part draws from a
// random stream of its own, so that a change to one part leaves the others as they were.
import { createPrng, type Millis, type Prng } from '@halley/model'
import type { ClientPlan, FaultStep, Plan } from '../plan.ts'
import { drawClients, drawKeys, drawWatchers } from './clients.ts'
import { withClockJump } from './clock-jump.ts'
import { withCounting } from './counting.ts'
import { withCrowds } from './crowds.ts'
import { withLargeValues, withOddKeys } from './extremes.ts'
import { drawFaults, drawRestores, drawRingSteps, drawWipes } from './faults.ts'
import { withNat } from './nat.ts'
import { withOlderPeers } from './older-peers.ts'
import { withPeerRules } from './open.ts'
import { withRetries } from './retries.ts'
import { withSleep } from './sleep.ts'
import { withUsers } from './users.ts'
import { drawWorld } from './world.ts'

/** What the caller decides. The seed draws the rest. */
export interface DrawOptions {
  /** Nothing goes wrong. */
  readonly fair?: boolean
}

/** The variations that some plans get at the end, in this order, by the name of their random stream. */
const VARIATIONS = {
  crowds: withCrowds,
  open: withPeerRules,
  nat: withNat,
  counting: withCounting,
  'large values': withLargeValues,
  'odd keys': withOddKeys,
  retries: withRetries,
  users: withUsers,
  'older peers': withOlderPeers,
  'shared code': withSharedCode
}

/** Messages name long code by its hash. Simulated programs are too short for that, so half of the plans lower the threshold to 0. */
function withSharedCode(prng: Prng, plan: Plan): Plan {
  const { world } = plan
  return prng.chance(0.5) ? { ...plan, world: { ...world, disk: { ...world.disk, sharedCode: 0 } } } : plan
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
  const deaths = calm || prng.chance(0.5) ? 0 : Math.min(1 + prng.below(2), Math.max(0, count - largestN))
  const clients = drawClients(prng.fork('clients'), { nodes, keys, slowness: long ? 4 : 1 })
  const times = {
    // Shorter than the time after which the overlay forgets a node, so that a home that is down for a while stays a home.
    longestMs: 0.6 * forgetAfterMs,
    spanMs: spanOf(clients)
  }
  const faults = drawFaults(prng.fork('faults'), { nodes, keys, calm, joins, deaths, ...times })
  const ringSteps = drawRingSteps(prng.fork('ring'), {
    nodes,
    founders: nodes.slice(0, count - joins),
    faults,
    calm,
    leaves: count > 4 && deaths === 0,
    spanMs: spanOf(clients)
  })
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
  // Long absences (sleep.ts) go only into short runs that have faults but no deaths. Runs with faults and no sleeper may get restores, wipes and a wrong
  // clock.
  const allowsNoSleep = calm || long || deaths > 0
  const sleepers = allowsNoSleep
    ? 0
    : Math.min(prng.fork('sleepers').pick([1, 1, 2, 3]), count - joins - largestN)
  const withSleepers = withSleep(prng.fork('sleep'), plan, { max: sleepers, spanMs: spanOf(clients) })
  const vary = (whole: Plan): Plan =>
    Object.entries(VARIATIONS).reduce((varied, [name, add]) => add(prng.fork(name), varied), whole)
  const hasSleepers = withSleepers !== plan
  if (calm || hasSleepers) return vary(withSleepers)
  const restores = drawRestores(prng.fork('restores'), { nodes, ...times })
  const wipes = drawWipes(prng.fork('wipes'), { nodes, ...times })
  const harmed = { ...plan, faults: [...plan.faults, ...restores, ...wipes].sort((a, b) => a.atMs - b.atMs) }
  return withClockJump(prng.fork('clock jump'), vary(harmed), times.spanMs)
}

/**
 * How far apart the faults set the clocks. Both grace times are made longer by this. Otherwise a node whose clock is ahead would purge a
 * new tombstone at once, or drop new entries of a vector.
 */
function apartMs(faults: readonly FaultStep[]): Millis {
  const furthest = (way: 1 | -1): Millis => {
    const set = new Map<string, Millis>()
    for (const step of faults)
      if (step.do === 'clock') set.set(step.node, (set.get(step.node) ?? 0) + Math.max(0, way * step.byMs))
    return Math.max(0, ...set.values())
  }
  return furthest(1) + furthest(-1)
}

/** The longest time for which faults are drawn. */
const SPAN_MS = 120_000

/** About how long the clients will be busy: their pauses, and half as much again for the answers. */
function spanOf(clients: readonly ClientPlan[]): Millis {
  const thinking = clients.map(({ steps }) => steps.reduce((sum, { thinkMs }) => sum + thinkMs, 0))
  return Math.min(SPAN_MS, 5_000 + 1.5 * Math.max(0, ...thinking))
}
