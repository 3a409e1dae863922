// Generates ("draws") the random keys and client requests of a simulation's plan (../plan.ts). Most
// requests go to a few hot keys, so that writes are concurrent. Most writes carry the context that
// the client last received, and so supersede the versions that it has seen.

import type { Prng } from '@halley/basics'
import type { NodeId } from '@halley/model'
import { COLLECTING, PROGRAM_NAMES } from '../../world/programs.ts'
import type { ClientPlan, ClientStep, KeyPlan, Plan, WatcherPlan } from '../plan.ts'
import { drawQuorum } from './world.ts'

export function drawKeys(prng: Prng, nodes: number): KeyPlan[] {
  const count = 4 + prng.below(10)
  // `clock` and `spreader` are test objects (../../world/programs.ts) with probabilities of their
  // own. Only three runs in ten have spreaders.
  const clocks = prng.fork('clocks')
  const spreaders = prng.fork('spreaders')
  const spread = spreaders.chance(0.3) ? 0.3 : 0
  return Array.from({ length: count }, (_, at): KeyPlan => {
    const chosen = prng.chance(0.35) ? { program: prng.pick(PROGRAM_NAMES) } : {}
    const special = clocks.chance(0.15)
      ? 'clock'
      : spreaders.chance(spread)
        ? 'spreader'
        : undefined
    const program = special === undefined ? chosen : { program: special }
    const quorum = prng.chance(0.25) ? { quorum: drawQuorum(prng, nodes) } : {}
    return { key: `k${at}`, ...program, ...quorum }
  })
}

/** @param slowness multiplies the pauses of the clients */
export function drawClients(
  prng: Prng,
  { nodes, keys }: Pick<Plan, 'nodes' | 'keys'>,
  slowness: number
): ClientPlan[] {
  const count = 2 + prng.below(6)
  const requests = Math.floor((100 + prng.below(150)) / count)
  const habits: Habits = {
    thinkMs: slowness * (20 + prng.below(400) + 10 * nodes.length),
    keys,
    hot: keys.slice(0, 1 + prng.below(3)),
    gets: 0.2 + prng.next() * 0.5,
    deletes: prng.chance(0.3) ? 0 : prng.next() * 0.15,
    contexts: prng.pick([0.3, 0.8, 1]),
    expiring: prng.chance(0.6) ? 0 : prng.next() * 0.5
  }
  const conditions = prng.fork('conditions')
  const absent = conditions.chance(0.5) ? 0.3 : 0
  return Array.from({ length: count }, (_, at) => {
    const name = `c${at}`
    const near = [prng.pick(nodes), prng.pick(nodes)]
    const steps = Array.from({ length: requests }, (_, step) => {
      const drawn = drawStep(prng, habits, near, `${name}.${step + 1}`)
      return drawn.op === 'put' && conditions.chance(absent) ? { ...drawn, absent: true } : drawn
    })
    return { name, steps }
  })
}

/**
 * Draws clients that watch objects, most of them hot ones. Two thirds of the runs have none,
 * because watchers make long traces.
 */
export function drawWatchers(
  prng: Prng,
  nodes: readonly NodeId[],
  keys: readonly KeyPlan[]
): WatcherPlan[] {
  const count = prng.chance(2 / 3) ? 0 : 1 + prng.below(4)
  return Array.from({ length: count }, () => {
    const { key } = prng.pick(prng.chance(0.7) ? keys.slice(0, 3) : keys)
    return { node: prng.pick(nodes), key }
  })
}

/**
 * Draws slow clients of these keys, so that many ticks of the objects' timers come between their
 * requests. A few of their puts are dry runs.
 */
export function drawSlowClients(
  prng: Prng,
  nodes: readonly NodeId[],
  keys: readonly KeyPlan[]
): ClientPlan[] {
  const habits: Habits = {
    thinkMs: 1_500,
    keys,
    hot: keys,
    gets: 0.45,
    deletes: 0.15,
    contexts: 0.9,
    expiring: 0
  }
  return Array.from({ length: 3 }, (_, at) => {
    const [name, near] = [`b${at}`, [prng.pick(nodes)]]
    const steps = Array.from({ length: 20 }, (_, step): ClientStep => {
      const drawn = drawStep(prng, habits, near, `${name}.${step + 1}`)
      const { thinkMs, node, op, key } = drawn
      return op === 'put' && prng.chance(0.1)
        ? { thinkMs, node, op, key, knowing: false, dry: true }
        : drawn
    })
    return { name, steps }
  })
}

/** How the clients of one run behave. */
interface Habits {
  /** The longest pause between an answer and the next request. */
  readonly thinkMs: number
  readonly keys: readonly KeyPlan[]
  readonly hot: readonly KeyPlan[]
  /** Probability of a get. Requests that are neither gets nor deletes are puts. */
  readonly gets: number
  /** Probability of a delete. */
  readonly deletes: number
  /** Probability that a write carries the context that the client last received. */
  readonly contexts: number
  /** Probability that the value of a put expires. */
  readonly expiring: number
}

/**
 * @param near the nodes that this client asks
 * @param tag the unique text that a put writes
 */
function drawStep(prng: Prng, habits: Habits, near: readonly NodeId[], tag: string): ClientStep {
  const { thinkMs, keys, hot, gets, deletes, contexts, expiring } = habits
  const { key, program } = prng.pick(prng.chance(0.7) ? hot : keys)
  const step = { thinkMs: Math.round(prng.next() * thinkMs), node: prng.pick(near), key }
  const dice = prng.next()
  if (dice < gets) return { ...step, op: 'get', knowing: false }
  const knowing = prng.chance(contexts)
  if (dice < gets + deletes) return { ...step, op: 'delete', knowing }
  // A put without code may create a plain value, which the next put replaces. Objects that
  // accumulate their puts must not lose any, so their clients always have the code.
  const collects = program !== undefined && COLLECTING.has(program)
  const code = program !== undefined && (collects || prng.chance(0.7))
  // Objects that accumulate their puts do not expire, because everything in them would expire at
  // once.
  const ttl =
    !collects && prng.chance(expiring) ? { ttlMs: 100 + Math.round(prng.next() ** 2 * 30_000) } : {}
  return { ...step, op: 'put', knowing, tag, ...(code ? { code } : {}), ...ttl }
}
