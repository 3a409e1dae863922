// Generates ("draws") the random faults of a simulation's plan (../plan.ts). Each run has its own mixture, in which some kinds of fault are
// frequent and others do not occur.
import type { Millis, NodeId, Prng } from '@halley/model'
import { type FaultStep, FOUNDING_MS, type KeyPlan } from '../plan.ts'

export interface FaultsOptions {
  readonly nodes: readonly NodeId[]
  readonly keys: readonly KeyPlan[]
  /** No faults. Nodes may still join. */
  readonly calm: boolean
  /** The number of nodes that join later. They are the last ones in `nodes`. */
  readonly joins: number
  /** The number of nodes that die. */
  readonly deaths: number
  /** The longest time that a fault lasts. */
  readonly longestMs: Millis
  /** The time in which faults begin. */
  readonly spanMs: Millis
}

export function drawFaults(prng: Prng, options: FaultsOptions): FaultStep[] {
  const { nodes, joins, deaths, calm, spanMs } = options
  const founders = nodes.slice(0, nodes.length - joins)
  const steps: FaultStep[] = nodes.slice(founders.length).map((node) => {
    const atMs = Math.round(2_000 + prng.next() * 20_000)
    return { atMs, do: 'join', node, via: prng.pick(founders) }
  })
  if (calm) return steps
  for (let death = 0; death < deaths; death++)
    steps.push({ atMs: Math.round(prng.next() * spanMs), do: 'die', node: prng.pick(nodes) })
  const generator = new FaultGenerator(prng, options)
  const everyMs = 500 + prng.below(4_000)
  for (let atMs = prng.next() * everyMs; atMs < spanMs; atMs += prng.next() * everyMs)
    steps.push(...generator.strike(Math.round(atMs)))
  return steps.sort((a, b) => a.atMs - b.atMs)
}

/** Draws one fault, which may consist of several steps. */
type Strike = (atMs: Millis) => FaultStep[]

class FaultGenerator {
  readonly #prng: Prng
  readonly #options: FaultsOptions
  readonly #mixture: readonly Strike[]

  constructor(prng: Prng, options: FaultsOptions) {
    this.#prng = prng
    this.#options = options
    const common = [
      this.#crash,
      this.#stall,
      this.#break,
      this.#cut,
      this.#partition,
      this.#oneWay,
      this.#flap,
      this.#slowLinks,
      this.#slowDisk,
      this.#fullDisk,
      this.#brokenDisk,
      this.#bounce
    ]
    // Each of these affects the whole network or lasts for the whole run, so a few are enough.
    const rare = [this.#roll, this.#blackout, this.#corrupt, this.#clock]
    const often = common.flatMap((kind) => Array<Strike>(prng.pick([0, 0, 2, 6])).fill(kind))
    const seldom = rare.flatMap((kind) => Array<Strike>(prng.pick([0, 0, 1])).fill(kind))
    this.#mixture = [...often, ...seldom]
  }

  strike(atMs: Millis): FaultStep[] {
    return this.#mixture.length === 0 ? [] : this.#prng.pick(this.#mixture)(atMs)
  }

  readonly #crash: Strike = (atMs) => [{ atMs, do: 'crash', node: this.#node(), forMs: this.#lasts() }]

  readonly #stall: Strike = (atMs) => [{ atMs, do: 'stall', node: this.#node(), forMs: this.#lasts() }]

  readonly #break: Strike = (atMs) => {
    const [from, to] = this.#pair()
    return [{ atMs, do: 'break', from, to }]
  }

  readonly #cut: Strike = (atMs) => {
    const [from, to] = this.#pair()
    return [{ atMs, do: 'cut', from: [from], to: [to], forMs: this.#lasts() }]
  }

  readonly #partition: Strike = (atMs) => {
    const from = this.#some(0.4)
    return from.length === 0 ? [] : [{ atMs, do: 'partition', from, forMs: this.#lasts() }]
  }

  /** Messages pass in one direction only. */
  readonly #oneWay: Strike = (atMs) => {
    const from = this.#some(0.4)
    const to = this.#options.nodes.filter((node) => !from.includes(node))
    return from.length === 0 || to.length === 0 ? [] : [{ atMs, do: 'cut', from, to, forMs: this.#lasts() }]
  }

  readonly #flap: Strike = (atMs) => {
    const [from, to] = this.#pair()
    const times = { downMs: 5 + this.#prng.below(300), upMs: 5 + this.#prng.below(300) }
    return [{ atMs, do: 'flap', from, to, forMs: Math.min(5_000, this.#lasts()), ...times }]
  }

  readonly #slowLinks: Strike = (atMs) => [
    { atMs, do: 'slow-links', node: this.#node(), forMs: this.#lasts(), factor: 2 + this.#prng.below(30) }
  ]

  readonly #slowDisk: Strike = (atMs) => [
    { atMs, do: 'slow-disk', node: this.#node(), forMs: this.#lasts(), addMs: 10 + this.#prng.below(2_000) }
  ]

  readonly #fullDisk: Strike = (atMs) => [{ atMs, do: 'full-disk', node: this.#node(), forMs: this.#lasts() }]

  readonly #brokenDisk: Strike = (atMs) => [
    { atMs, do: 'broken-disk', node: this.#node(), forMs: this.#lasts() }
  ]

  readonly #corrupt: Strike = (atMs) => [
    { atMs, do: 'corrupt', node: this.#node(), key: this.#prng.pick(this.#options.keys).key }
  ]

  readonly #clock: Strike = (atMs) => {
    const share = this.#prng.next() * 2 - 1
    return [{ atMs, do: 'clock', node: this.#node(), byMs: Math.round(share * share * share * 60_000) }]
  }

  /** A node crashes, restarts, and crashes again while others send it what it has missed. */
  readonly #bounce: Strike = (atMs) => {
    const node = this.#node()
    const first = 200 + this.#prng.below(4_000)
    const again = atMs + first + this.#prng.below(400)
    return [
      { atMs, do: 'crash', node, forMs: first },
      { atMs: again, do: 'crash', node, forMs: this.#prng.below(1_000) }
    ]
  }

  /** All nodes restart, one at a time. */
  readonly #roll: Strike = (atMs) => {
    const forMs = 50 + this.#prng.below(2_000)
    const everyMs = forMs + this.#prng.below(1_500)
    return this.#shuffled().map((node, turn) => ({ atMs: atMs + turn * everyMs, do: 'crash', node, forMs }))
  }

  /** Most nodes crash at once, as in a power failure. */
  readonly #blackout: Strike = (atMs) => {
    const nodes = this.#shuffled()
    const min = Math.floor(nodes.length / 2) + 1
    const count = min + this.#prng.below(nodes.length - min + 1)
    return nodes.slice(0, count).map((node) => ({ atMs, do: 'crash', node, forMs: this.#lasts() }))
  }

  #node(): NodeId {
    return this.#prng.pick(this.#options.nodes)
  }

  #pair(): [NodeId, NodeId] {
    const [from, to] = this.#shuffled()
    return [from as NodeId, to as NodeId]
  }

  /** Picks each node with this probability. */
  #some(share: number): NodeId[] {
    return this.#options.nodes.filter(() => this.#prng.chance(share))
  }

  #shuffled(): NodeId[] {
    const nodes = [...this.#options.nodes]
    for (let at = nodes.length - 1; at > 0; at--) {
      const other = this.#prng.below(at + 1)
      ;[nodes[at], nodes[other]] = [nodes[other] as NodeId, nodes[at] as NodeId]
    }
    return nodes
  }

  /** Draws how long a fault lasts. Most are short. */
  #lasts(): Millis {
    const share = this.#prng.next()
    return Math.round(10 + share * share * share * this.#options.longestMs)
  }
}

/** In some runs, operators restart nodes on backups. */
export function drawRestores(
  prng: Prng,
  { nodes, longestMs, spanMs }: Pick<FaultsOptions, 'nodes' | 'longestMs' | 'spanMs'>
): FaultStep[] {
  if (!prng.chance(0.1)) return []
  return Array.from(
    { length: 1 + prng.below(4) },
    (): FaultStep => ({
      atMs: Math.round(prng.next() * spanMs),
      do: 'restore',
      node: prng.pick(nodes),
      forMs: Math.round(prng.next() * longestMs)
    })
  )
}

/** The share of plans in which disks are replaced. */
const WIPING = 0.1

/** In some runs, nodes restart on empty disks. */
export function drawWipes(
  prng: Prng,
  { nodes, spanMs }: Pick<FaultsOptions, 'nodes' | 'spanMs'>
): FaultStep[] {
  if (!prng.chance(WIPING)) return []
  return Array.from(
    { length: 1 + prng.below(2) },
    (): FaultStep => ({ atMs: Math.round(prng.next() * spanMs), do: 'wipe', node: prng.pick(nodes) })
  )
}

// ── faults of a ring ──
//
// The ring may begin as two islands that do not know each other. One node may leave. Dead nodes are removed.

export interface RingOptions {
  readonly nodes: readonly NodeId[]
  /** The nodes that start with the world. */
  readonly founders: readonly NodeId[]
  readonly faults: readonly FaultStep[]
  /** Whether one more node may leave, because enough nodes stay for the largest N. */
  readonly leaves: boolean
  /** Nothing goes wrong. */
  readonly calm: boolean
  readonly spanMs: Millis
}

export function drawRingSteps(prng: Prng, options: RingOptions): FaultStep[] {
  if (options.calm) return []
  const islands = drawIslands(prng, options)
  // On an island, fewer than N nodes may stay.
  const joinedMs = Math.max(0, ...islands.map(({ atMs, forMs }) => atMs + forMs + JOINED_MS))
  return [...islands, ...drawDepartures(prng, options, joinedMs)]
}

/** Two islands know each other within this time after their partition ends. */
const JOINED_MS = 5_000

/** Some of the first nodes start without a connection to the others. */
function drawIslands(prng: Prng, { founders }: RingOptions): (FaultStep & { do: 'partition' })[] {
  const from = founders.filter(() => prng.chance(0.5))
  const forMs = FOUNDING_MS + prng.below(15_000)
  return prng.chance(0.4) && from.length > 0 ? [{ atMs: -FOUNDING_MS, do: 'partition', from, forMs }] : []
}

function drawDepartures(
  prng: Prng,
  { nodes, faults, leaves, spanMs }: RingOptions,
  earliestMs: Millis
): FaultStep[] {
  const steps: FaultStep[] = faults.flatMap((step): FaultStep[] => {
    if (step.do !== 'die' || !prng.chance(0.7)) return []
    return [{ atMs: step.atMs + 500 + prng.below(20_000), do: 'remove', node: step.node }]
  })
  if (!leaves || !prng.chance(0.5)) return steps
  const atMs = Math.max(earliestMs, Math.round(prng.next() * spanMs))
  // Most operators tell the node itself to leave. Some remove it at another node, as if it were dead.
  return [...steps, { atMs, do: prng.chance(0.8) ? 'leave' : 'remove', node: prng.pick(nodes) }]
}
