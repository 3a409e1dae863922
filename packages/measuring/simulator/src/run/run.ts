// Runs one simulation from its plan (../plan/plan.ts), and has the checkers read the trace.
//
//   safety ──► healed ──► reading ──► last look ──► end
//
// - safety: the clients work while faults happen.
// - healed: all faults are over, and the nodes repair their copies.
// - full, full look, room: only if homes may refuse copies. Full homes cannot converge, so `full`
//   and `full look` first read every key as the next two phases do. Then `room` raises the quotas.
// - reading: every key is read three times through several nodes, so that the nodes refresh their
//   cached lists of replicas.
// - last look: every key is read once more. These answers have to be right.
// - end: all copies, hints and open work go into the trace.
//
// Three kinds of plan have phases and checks of their own: those with ordered objects (../ordered),
// with owned keys and lying nodes (../dishonest), and with nodes that have unusual flags, a poor
// machine or a poor link (../odd). A seed's first letter chooses the kind.

import { createPrng, type Millis } from '@halley/basics'
import { isOrdered, isOwned, type NodeId } from '@halley/model'
import type { Way } from '@halley/node/cores'
import { violations } from '../check/check.ts'
import type { Violation } from '../check/story.ts'
import { progress, unbroken } from '../check/unbroken.ts'
import { drawDishonestPlan } from '../dishonest/draw.ts'
import { withLiars } from '../dishonest/liar.ts'
import { runDishonest } from '../dishonest/run.ts'
import { drawOddPlan } from '../odd/draw.ts'
import { runOdd } from '../odd/run.ts'
import { drawOrderedPlan } from '../ordered/draw.ts'
import { runOrdered } from '../ordered/run.ts'
import type { OrderedWay } from '../ordered/ways.ts'
import { type DrawOptions, drawPlan } from '../plan/draw/plan.ts'
import {
  DISHONEST_SEED,
  FOUNDING_MS,
  isRoomy,
  ODD_SEED,
  ORDERED_SEED,
  PLENTY,
  type Plan,
  refusesCopies
} from '../plan/plan.ts'
import type { ClockOptions } from '../world/clock.ts'
import type { Build, Host } from '../world/host.ts'
import type { Phase, Trace } from '../world/trace.ts'
import { World } from '../world/world.ts'
import { beginWatching, Client } from './clients.ts'
import { Faults } from './faults.ts'

export interface RunResult {
  readonly plan: Plan
  readonly trace: Trace
  readonly violations: readonly Violation[]
  /**
   * The routes that requests have taken (dht/request-path/src/request/plan.ts), or the Raft
   * mechanisms used (../ordered/ways.ts).
   */
  readonly ways: readonly (Way | OrderedWay)[]
  /** Virtual milliseconds that passed. */
  readonly tookMs: Millis
}

/** The longest time that the safety phase may take. */
const SAFETY_MS = 180_000
/**
 * The time after which all hints are delivered. It is longer than the longest pause between two
 * probes of a node.
 */
const HANDOFF_MS = 90_000
/** Within this time there is a moment when no node has open work. */
const REST_MS = 10_000

/**
 * Runs the plan that `seed` draws. Tests pass a faulty node as `build`, to see whether the checkers
 * notice.
 */
export function runSeed(seed: string, wishes: DrawOptions = {}, build?: Build): RunResult {
  return runPlan(planOf(seed, wishes), build)
}

export function planOf(seed: string, wishes: DrawOptions): Plan {
  if (seed.startsWith(ODD_SEED)) return drawOddPlan(seed, wishes.fair === true)
  if (seed.startsWith(DISHONEST_SEED)) return drawDishonestPlan(seed, wishes.fair === true)
  return seed.startsWith(ORDERED_SEED)
    ? drawOrderedPlan(seed, wishes.fair === true)
    : drawPlan(seed, wishes)
}

/** Runs a plan. Equal plans give equal traces. */
export function runPlan(plan: Plan, build?: Build): RunResult {
  // The nodes keep referring to these options, so a change takes effect at once.
  const options = { ...plan.world.node }
  const roomy = { ...options, storageBytes: PLENTY, ownerStorageBytes: PLENTY }
  const buildNode = withLiars(plan, build)
  const world = new World(plan.seed, { ...plan.world, node: options }, (init) =>
    buildNode(isRoomy(plan, init.self) ? { ...init, options: roomy } : init)
  )
  startInitialNodes(plan, world)
  const faults = new Faults(plan, world)
  faults.begin()
  const { trace, agenda } = world
  const resultOf = (violations: Violation[], ways: RunResult['ways']): RunResult => {
    return { plan, violations, ways, trace, tookMs: agenda.now }
  }
  /** Adds the two checks that hold for every kind of run. */
  const withBasicChecks = (own: Violation[], ways: RunResult['ways'] = []): RunResult =>
    resultOf([...unbroken(trace), ...progress(trace), ...own], ways)
  if (plan.seed.startsWith(ODD_SEED)) return withBasicChecks(runOdd(plan, world))
  if (plan.keys.some(({ key }) => isOrdered(key)))
    return withBasicChecks(...runOrdered(plan, world, faults))
  if (plan.keys.some(({ key }) => isOwned(key)))
    return withBasicChecks(runDishonest(plan, world, faults))
  const prng = createPrng(`${plan.seed}/run`)
  const phase = (name: Phase): void => trace.add('', { type: 'phase', name })
  agenda.run(FOUNDING_MS)

  phase('safety')
  const clients = plan.clients.map((client) => new Client(client, plan.keys, world))
  for (const client of clients) client.begin()
  beginWatching(plan, world)
  agenda.pass(SAFETY_MS, () => clients.every(({ isDone }) => isDone))
  agenda.run(Number.POSITIVE_INFINITY, () => faults.isAwake)
  for (const client of clients) client.stop()

  phase('healed')
  faults.end()
  // Copies that are kept for a dead node can only move once the overlay has forgotten that node.
  const hasDead = [...world.hosts.values()].some(({ gone }) => gone)
  agenda.pass(HANDOFF_MS + (hasDead ? plan.world.overlay.forgetAfterMs : 0))

  const look = (reading: Phase, last: Phase): void => {
    phase(reading)
    for (let round = 0; round < 3; round++) {
      readAll(plan, world, prng.pick)
      agenda.pass(plan.world.node.preferenceAgeMs + 5_000)
    }
    phase(last)
    readAll(plan, world, prng.pick)
    agenda.pass(plan.world.node.requestTimeoutMs + 5_000)
  }
  if (refusesCopies(plan)) {
    look('full', 'full look')
    phase('room')
    Object.assign(options, roomy)
    // Anti-entropy has backed off from the full homes, for about as long as they were full.
    agenda.pass(agenda.now + HANDOFF_MS)
  }
  look('reading', 'last look')
  // Objects with timers are never finished. So the run ends at a moment when no node has open work.
  agenda.pass(REST_MS, () => [...world.hosts.values()].every(isAtRest))
  phase('end')
  takeStock(world.hosts, trace)

  const ways = [...new Set([...world.hosts.values()].flatMap((host) => host.ways))]
  return resultOf(violations(trace.events, plan), ways)
}

/** Starts the first nodes. Each knows the first one, and most of the others before it. */
function startInitialNodes(plan: Plan, world: World): void {
  const prng = createPrng(`${plan.seed}/found`)
  const founders = plan.nodes.slice(0, plan.founders)
  founders.forEach((id, at) => {
    const contacts = founders.slice(0, at).filter((_, index) => index === 0 || prng.chance(0.7))
    world.add(id, contacts, plan.clocks[at] as ClockOptions, plan.behindNat.includes(id))
  })
}

/** Reads every key through three nodes, with a second between them. */
function readAll(plan: Plan, world: World, pick: <T>(items: readonly T[]) => T): void {
  const live = plan.nodes.filter((id) => world.hosts.get(id)?.isUp === true)
  for (const { key } of plan.keys)
    for (const [at, node] of [pick(live), pick(live), pick(live)].entries())
      world.agenda.after(at * 1_000, () => world.ask(node, 'reader', { op: 'get', key }))
}

/**
 * Writes into the trace what is there at the end: all copies, all hints, and what each node has in
 * progress.
 */
function takeStock(hosts: ReadonlyMap<NodeId, Host>, trace: Trace): void {
  for (const { id, disk, load, gone, left } of hosts.values()) {
    if (gone || left) continue
    for (const key of disk.keys()) {
      if (!disk.isDamaged(key)) trace.add(id, { type: 'holds', key, record: disk.copy(key).record })
    }
    for (const [home, keys] of disk.hints()) trace.add(id, { type: 'keeps', home, keys: [...keys] })
    if (load !== undefined) trace.add(id, { type: 'load', load })
  }
}

function isAtRest({ load }: Host): boolean {
  if (load === undefined) return true
  const { hints: _, ...underWay } = load
  return Object.values(underWay).every((count) => count === 0)
}
