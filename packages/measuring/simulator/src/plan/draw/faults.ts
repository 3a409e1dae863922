// Generates ("draws") the random faults of a simulation's plan (../plan.ts). Each run has its own
// mixture, in which some kinds of fault are frequent and others do not occur.
import type { Millis, Prng } from '@halley/basics'
import type { NodeId } from '@halley/model'
import { type FaultStep, FOUNDING_MS, type KeyPlan } from '../plan.ts'

export interface FaultsOptions {
  readonly nodes: readonly NodeId[]
  /** The nodes that start with the world. The others join later. */
  readonly founders: readonly NodeId[]
  readonly keys: readonly KeyPlan[]
  /** No faults. Nodes may still join. */
  readonly calm: boolean
  /** The number of nodes that die. */
  readonly deaths: number
  /** The longest time that a fault lasts. */
  readonly longestMs: Millis
  /** The time in which faults begin. */
  readonly spanMs: Millis
}

export function drawFaults(prng: Prng, options: FaultsOptions): FaultStep[] {
  const { nodes, founders, deaths, calm, spanMs } = options
  const steps: FaultStep[] = nodes.slice(founders.length).map((node) => {
    const atMs = Math.round(2_000 + prng.next() * 20_000)
    return { atMs, do: 'join', node, via: prng.pick(founders) }
  })
  if (calm) return steps
  for (let death = 0; death < deaths; death++)
    steps.push({ atMs: Math.round(prng.next() * spanMs), do: 'die', node: prng.pick(nodes) })
  const strike = drawMixture(prng, options)
  const everyMs = 500 + prng.below(4_000)
  for (let atMs = prng.next() * everyMs; atMs < spanMs; atMs += prng.next() * everyMs)
    steps.push(...strike(Math.round(atMs)))
  return steps.sort((a, b) => a.atMs - b.atMs)
}

/** Draws one fault, which may consist of several steps. */
type Strike = (atMs: Millis) => FaultStep[]

/**
 * Draws how frequent each kind of fault is. Returns a function that draws faults from this mixture.
 */
function drawMixture(prng: Prng, { nodes, keys, longestMs }: FaultsOptions): Strike {
  const anyNode = (): NodeId => prng.pick(nodes)
  const someNodes = (): NodeId[] => nodes.filter(() => prng.chance(0.4))
  const twoNodes = () => shuffled(prng, nodes) as [NodeId, NodeId]
  /** Draws how long a fault lasts. Most are short. */
  const lasts = (): Millis => {
    const share = prng.next()
    return Math.round(10 + share * share * share * longestMs)
  }
  const common: Record<string, Strike> = {
    crash: (atMs) => [{ atMs, do: 'crash', node: anyNode(), forMs: lasts() }],
    stall: (atMs) => [{ atMs, do: 'stall', node: anyNode(), forMs: lasts() }],
    break: (atMs) => {
      const [from, to] = twoNodes()
      return [{ atMs, do: 'break', from, to }]
    },
    cut: (atMs) => {
      const [from, to] = twoNodes()
      return [{ atMs, do: 'cut', from: [from], to: [to], forMs: lasts() }]
    },
    partition: (atMs) => {
      const from = someNodes()
      return from.length === 0 ? [] : [{ atMs, do: 'partition', from, forMs: lasts() }]
    },
    // Messages pass in one direction only.
    oneWay: (atMs) => {
      const from = someNodes()
      const to = nodes.filter((node) => !from.includes(node))
      return from.length === 0 || to.length === 0
        ? []
        : [{ atMs, do: 'cut', from, to, forMs: lasts() }]
    },
    flap: (atMs) => {
      const [from, to] = twoNodes()
      const times = { downMs: 5 + prng.below(300), upMs: 5 + prng.below(300) }
      return [{ atMs, do: 'flap', from, to, forMs: Math.min(5_000, lasts()), ...times }]
    },
    slowLinks: (atMs) => [
      { atMs, do: 'slow-links', node: anyNode(), forMs: lasts(), factor: 2 + prng.below(30) }
    ],
    slowDisk: (atMs) => [
      { atMs, do: 'slow-disk', node: anyNode(), forMs: lasts(), addMs: 10 + prng.below(2_000) }
    ],
    fullDisk: (atMs) => [{ atMs, do: 'full-disk', node: anyNode(), forMs: lasts() }],
    brokenDisk: (atMs) => [{ atMs, do: 'broken-disk', node: anyNode(), forMs: lasts() }],
    // A node crashes, restarts, and crashes again while others send it what it has missed.
    bounce: (atMs) => {
      const node = anyNode()
      const first = 200 + prng.below(4_000)
      const again = atMs + first + prng.below(400)
      return [
        { atMs, do: 'crash', node, forMs: first },
        { atMs: again, do: 'crash', node, forMs: prng.below(1_000) }
      ]
    }
  }
  // Each of these affects the whole network or lasts for the whole run, so a few are enough.
  const rare: Record<string, Strike> = {
    // All nodes restart, one at a time.
    roll: (atMs) => {
      const forMs = 50 + prng.below(2_000)
      const everyMs = forMs + prng.below(1_500)
      return shuffled(prng, nodes).map((node, turn) => ({
        atMs: atMs + turn * everyMs,
        do: 'crash',
        node,
        forMs
      }))
    },
    // Most nodes crash at once, as in a power failure.
    blackout: (atMs) => {
      const inTurn = shuffled(prng, nodes)
      const min = Math.floor(nodes.length / 2) + 1
      const count = min + prng.below(nodes.length - min + 1)
      return inTurn.slice(0, count).map((node) => ({ atMs, do: 'crash', node, forMs: lasts() }))
    },
    corrupt: (atMs) => [{ atMs, do: 'corrupt', node: anyNode(), key: prng.pick(keys).key }],
    clock: (atMs) => {
      const share = prng.next() * 2 - 1
      return [
        { atMs, do: 'clock', node: anyNode(), byMs: Math.round(share * share * share * 60_000) }
      ]
    }
  }
  // Each kind is listed a random number of times, often 0, and that is its weight in this run.
  const mixture = [
    ...Object.values(common).flatMap((kind) => Array<Strike>(prng.pick([0, 0, 2, 6])).fill(kind)),
    ...Object.values(rare).flatMap((kind) => Array<Strike>(prng.pick([0, 0, 1])).fill(kind))
  ]
  return (atMs) => (mixture.length === 0 ? [] : prng.pick(mixture)(atMs))
}

function shuffled(prng: Prng, given: readonly NodeId[]): NodeId[] {
  const nodes = [...given]
  for (let at = nodes.length - 1; at > 0; at--) {
    const other = prng.below(at + 1)
    ;[nodes[at], nodes[other]] = [nodes[other] as NodeId, nodes[at] as NodeId]
  }
  return nodes
}

/** In some runs, operators restart nodes on backups. */
export function drawRestores(prng: Prng, { nodes, longestMs, spanMs }: FaultsOptions): FaultStep[] {
  if (!prng.chance(0.1)) return []
  return Array.from({ length: 1 + prng.below(4) }, () => ({
    atMs: Math.round(prng.next() * spanMs),
    do: 'restore',
    node: prng.pick(nodes),
    forMs: Math.round(prng.next() * longestMs)
  }))
}

/** In some runs, nodes restart on empty disks. */
export function drawWipes(prng: Prng, { nodes, spanMs }: FaultsOptions): FaultStep[] {
  if (!prng.chance(0.1)) return []
  return Array.from({ length: 1 + prng.below(2) }, () => ({
    atMs: Math.round(prng.next() * spanMs),
    do: 'wipe',
    node: prng.pick(nodes)
  }))
}

/**
 * The faults of a ring: it may begin as two islands that do not know each other, dead nodes are
 * removed, and one node may leave.
 */
export function drawRingSteps(
  prng: Prng,
  options: FaultsOptions,
  faults: readonly FaultStep[]
): FaultStep[] {
  const { nodes, founders, deaths, calm, spanMs } = options
  if (calm) return []
  const islands = drawIslands(prng, founders)
  const removals = faults.flatMap((step): FaultStep[] => {
    if (step.do !== 'die' || !prng.chance(0.7)) return []
    return [{ atMs: step.atMs + 500 + prng.below(20_000), do: 'remove', node: step.node }]
  })
  // A node may leave only if enough others stay for the largest N. On an island, fewer than N may
  // stay.
  const mayLeave = nodes.length > 4 && deaths === 0
  if (!mayLeave || !prng.chance(0.5)) return [...islands, ...removals]
  const joinedMs = Math.max(0, ...islands.map(({ atMs, forMs }) => atMs + forMs + JOINED_MS))
  const atMs = Math.max(joinedMs, Math.round(prng.next() * spanMs))
  // Most operators tell the node itself to leave. Some remove it at another node, as if it were
  // dead.
  return [
    ...islands,
    ...removals,
    { atMs, do: prng.chance(0.8) ? 'leave' : 'remove', node: prng.pick(nodes) }
  ]
}

/** Two islands know each other within this time after their partition ends. */
const JOINED_MS = 5_000

/** Some of the first nodes start without a connection to the others. */
function drawIslands(prng: Prng, founders: readonly NodeId[]): (FaultStep & { do: 'partition' })[] {
  const from = founders.filter(() => prng.chance(0.5))
  const forMs = FOUNDING_MS + prng.below(15_000)
  return prng.chance(0.4) && from.length > 0
    ? [{ atMs: -FOUNDING_MS, do: 'partition', from, forMs }]
    : []
}
