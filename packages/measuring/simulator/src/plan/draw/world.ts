// Generates ("draws") the random environment of a simulation's plan (../plan.ts), called its world,
// and the options of its nodes: latencies, losses, disks, timeouts, budgets, and how long
// tombstones are kept (the grace time). A key's homes are the N nodes that store it.

import type { Millis, Prng } from '@halley/basics'
import type { Quorum } from '@halley/model'
import { NODE_DEFAULTS, type NodeOptions } from '@halley/node/cores'
import type { DiskOptions } from '../../world/disk.ts'
import type { Latency } from '../../world/latency.ts'
import type { LinksOptions } from '../../world/network/links.ts'
import { SIMULATED_DEFAULTS, type WorldOptions } from '../../world/options.ts'

export interface DrawWorldOptions {
  readonly nodes: number
  /** Nothing goes wrong: no message is lost, and no disk fails. */
  readonly calm: boolean
  readonly forgetAfterMs: Millis
}

export function drawWorld(
  prng: Prng,
  { nodes, calm, forgetAfterMs }: DrawWorldOptions
): WorldOptions {
  const links: LinksOptions = {
    latency: drawLatency(prng, 0.05, 1 + prng.below(60), calm ? 0 : 0.02, 1_500),
    farthest: 1 + prng.below(5),
    loss: calm || prng.chance(0.4) ? 0 : prng.next() * 0.05,
    duplication: calm || prng.chance(0.5) ? 0 : prng.next() * 0.05,
    ordered: prng.chance(0.5)
  }
  const roundTripMs = slowestRoundTrip(links)
  return {
    node: drawNodeOptions(prng, nodes, roundTripMs, forgetAfterMs),
    links,
    disk: drawDisk(prng, calm),
    overlay: { k: 20, alpha: 3, timeoutMs: 200 + prng.below(800) + roundTripMs, forgetAfterMs },
    presence: {
      told: calm ? 1 : prng.pick([0, 0.5, 0.9, 1]),
      noticing: drawLatency(prng, 1, 50, 0.2, 3_000),
      connecting: drawLatency(prng, 1, 100, 0.1, 1_000),
      forgetAfterMs: forgetAfterMs + 3_100
    },
    handling: drawLatency(prng, 0.02, prng.pick([1, 1, 30]), 0.02, 30),
    bytes: prng.chance(0.1)
  }
}

/** Draws an (N, R, W) that can be reached although one node has died. */
export function drawQuorum(prng: Prng, nodes: number): Quorum {
  const n = 1 + prng.below(Math.min(5, nodes - 1))
  return { n, r: 1 + prng.below(n), w: 1 + prng.below(n) }
}

function drawDisk(prng: Prng, calm: boolean): DiskOptions {
  return {
    storing: drawLatency(prng, 0.1, 1 + prng.below(10), calm ? 0 : 0.01, 500),
    loading: drawLatency(prng, 0, prng.below(3), 0, 0),
    storeFails: calm || prng.chance(0.6) ? 0 : prng.next() * 0.02,
    loadFails: calm || prng.chance(0.6) ? 0 : prng.next() * 0.01,
    commits: prng.pick(['alone', 'batches', 'torn'])
  }
}

/** The longest round trip if nothing is wrong. */
function slowestRoundTrip({ latency, farthest }: LinksOptions): Millis {
  return Math.ceil(2 * (latency.leastMs + latency.spreadMs) * farthest)
}

function drawNodeOptions(
  prng: Prng,
  nodes: number,
  roundTripMs: Millis,
  forgetAfterMs: Millis
): NodeOptions {
  const replicaTimeoutMs = 100 + prng.below(1_000) + roundTripMs
  // A coordinator may have to look up the key, read, run handlers, ask for permission, and write.
  const coordinatorTimeoutMs = 500 + 2 * replicaTimeoutMs + 6 * roundTripMs + prng.below(1_500)
  return {
    ...SIMULATED_DEFAULTS,
    isClosed: true,
    quorum: prng.chance(0.7) ? NODE_DEFAULTS.quorum : drawQuorum(prng, nodes),
    replicaTimeoutMs,
    coordinatorTimeoutMs,
    requestTimeoutMs: 2 * coordinatorTimeoutMs + prng.below(4_000),
    preferenceAgeMs: 2_000 + prng.below(20_000),
    preferenceLists: prng.chance(0.1) ? 2 : NODE_DEFAULTS.preferenceLists,
    handoffsAtOnce: 1 + prng.below(16),
    standInAfterMs: 500 + prng.fork('standing in').below(15_000),
    exchangeEveryMs: 2_000 + prng.below(8_000),
    transfersAtOnce: 1 + prng.below(16),
    sweepEveryMs: 4_000 + prng.below(12_000),
    reclaimEveryMs: 3_000 + prng.below(20_000),
    // Half of the runs have a grace time that ends within the run. It has to be longer than every
    // fault. It also has to be longer than a copy is kept for a dead home, which lasts until the
    // overlay has forgotten the home, and for two retries.
    graceMs: prng.chance(0.5) ? NODE_DEFAULTS.graceMs : forgetAfterMs + 30_000 + prng.below(30_000),
    mailboxEvents: prng.chance(0.1) ? 2 : NODE_DEFAULTS.mailboxEvents,
    turns: prng.chance(0.05) ? 4 : NODE_DEFAULTS.turns,
    ...(prng.chance(0.1)
      ? { requestsAtMost: 4 + prng.below(12), requestsAtLeast: 1 + prng.below(4) }
      : {}),
    ...drawHints(prng.fork('hints')),
    ...drawVectors(prng.fork('vectors'), forgetAfterMs),
    ...drawCoordinates(prng.fork('coordinates')),
    ...drawLeases(prng.fork('leases')),
    ...drawBudgets(prng.fork('budgets')),
    ...drawRoom(prng.fork('room')),
    ...(prng.chance(0.35) ? drawRing(prng) : {})
  }
}

/** In some runs, there is room for so few hints that most are refused. */
function drawHints(prng: Prng): Partial<NodeOptions> {
  return prng.chance(0.2)
    ? { hintsAtMost: 2 + prng.below(6), hintsOfOneHomeAtMost: 1 + prng.below(3) }
    : {}
}

/**
 * How long it takes to move the copies that were kept for a dead home, after the overlay has
 * forgotten the home: two slow sweeps.
 */
const REHOMED_MS = 50_000

/**
 * In some runs, vectors drop old entries: either so soon that faults still last, or once the copies
 * for a dead home have moved.
 */
function drawVectors(prng: Prng, forgetAfterMs: Millis): Partial<NodeOptions> {
  if (prng.chance(0.75)) return {}
  return {
    vectorKeep: 1 + prng.below(3),
    vectorGraceMs: prng.pick([1_000, 5_000, forgetAfterMs + REHOMED_MS])
  }
}

/** In some runs, nodes measure round trips and have network coordinates. */
function drawCoordinates(prng: Prng): Partial<NodeOptions> {
  return prng.chance(0.1) ? { coordinatesEveryMs: 2_000 + prng.below(20_000) } : {}
}

/**
 * Leases end within the run, and objects choose their nodes several times. In half of the runs,
 * objects may call others often.
 */
function drawLeases(prng: Prng): Partial<NodeOptions> {
  const leases = { leaseMs: 4_000 + prng.below(16_000), selectEveryMs: 1_500 + prng.below(6_000) }
  return prng.chance(0.5) ? { ...leases, operationsMs: 20_000 } : leases
}

/**
 * In some runs, the CPU budget of an object, of an account (`owner`) or of a node is so small that
 * most handlers are refused.
 */
function drawBudgets(prng: Prng): Partial<NodeOptions> {
  if (prng.chance(0.9)) return {}
  return prng.pick([
    { objectCpuMs: prng.pick([0.1, 0.3, 0.9]) },
    { ownerCpuMs: prng.pick([0.3, 0.9]) },
    { handlerPercent: prng.pick([0.001, 0.003]) }
  ])
}

/**
 * In some runs, there is room for a few objects only: of each account (`owner`), or of all
 * together.
 */
function drawRoom(prng: Prng): Partial<NodeOptions> {
  if (prng.chance(0.9)) return {}
  return prng.pick([
    { ownerStorageBytes: prng.pick([600, 1_200, 2_000]) },
    { storageBytes: prng.pick([1_500, 2_500]) }
  ])
}

/** Options for ring placement, in which nodes know all members instead of asking the overlay. */
function drawRing(
  prng: Prng
): Pick<NodeOptions, 'placement' | 'partitions' | 'gossipEveryMs' | 'strict'> {
  return {
    placement: 'ring',
    partitions: prng.pick([1, 16, 256]),
    gossipEveryMs: 500 + prng.below(2_500),
    strict: prng.fork('strict').chance(0.25)
  }
}

function drawLatency(
  prng: Prng,
  leastMs: number,
  spreadMs: number,
  slowChance: number,
  slowMs: number
): Latency {
  return { leastMs, spreadMs, slowChance: slowChance * prng.next(), slowMs }
}
