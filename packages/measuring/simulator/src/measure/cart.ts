// Repeats Dynamo's measurement of shopping carts (section 6.3 of its paper): how many reads return
// a single version? Amazon measured 99.94 %.
//
// Clients read a cart and write it back with the context that they received. Now and then nodes
// crash and links break, and two clients use the same cart.

import { createPrng, type Prng } from '@halley/basics'
import type { ClientPlan, ClientStep, FaultStep, KeyPlan, Plan } from '../plan/plan.ts'
import { runPlan } from '../run/run.ts'
import { TRUE_CLOCK } from '../world/clock.ts'
import { worldOptionsOf } from '../world/options.ts'
import type { Results } from './large-world.ts'

export const CART_DEFAULTS = {
  /** Runs, each with its own seed. */
  runs: 40,
  /** The share of sessions that use the cart of another client. */
  shared: 0.002
}

const NODES = 10
const CLIENTS = 40
const SESSIONS = 10
/** How often a session reads and writes its cart. */
const ROUNDS = 3

export function measureCart({ runs, shared }: typeof CART_DEFAULTS): Results {
  /** How many reads returned no version, one, two, three, and more. */
  const versions = [0, 0, 0, 0, 0]
  const counts = { requests: 0, failed: 0, writes: 0, lost: 0 }
  for (let run = 1; run <= runs; run++) {
    const { trace, violations } = runPlan(cartPlan(`cart ${run}`, shared))
    counts.lost += violations.filter(({ check }) => check === 'acknowledged').length
    for (const event of trace.events) {
      if (event.type === 'phase' && event.name === 'healed') break
      if (event.type === 'asked') counts.requests++
      if (event.type !== 'answered') continue
      if (!event.response.ok) counts.failed++
      else if (event.response.op === 'put') counts.writes++
      else if (event.response.op === 'get') {
        const at = Math.min(event.response.replies.length, versions.length - 1)
        versions[at] = (versions[at] ?? 0) + 1
      }
    }
  }
  const [none = 0, ...some] = versions
  const reads = some.reduce((sum, count) => sum + count, 0)
  const share = (count: number): number => (reads === 0 ? 0 : count / reads)
  return {
    nodes: NODES,
    runs,
    shared,
    ...counts,
    readsOfNothing: none,
    reads,
    oneVersion: share(some[0] ?? 0),
    twoVersions: share(some[1] ?? 0),
    threeVersions: share(some[2] ?? 0),
    moreVersions: share(some[3] ?? 0)
  }
}

function cartPlan(seed: string, shared: number): Plan {
  const prng = createPrng(`${seed}/plan`)
  const nodes = Array.from({ length: NODES }, (_, at) => `n${at}`)
  const keys = Array.from({ length: CLIENTS }, (_, at): KeyPlan => ({ key: `cart${at}` }))
  const world = worldOptionsOf({
    links: { latency: { leastMs: 0.2, spreadMs: 5, slowChance: 0.001, slowMs: 500 }, loss: 0.0005 },
    disk: { storing: { leastMs: 0.1, spreadMs: 5, slowChance: 0.001, slowMs: 200 } },
    presence: { connecting: { leastMs: 1, spreadMs: 100, slowChance: 0.1, slowMs: 1_000 } }
  })
  return {
    seed,
    nodes,
    founders: NODES,
    behindNat: [],
    clocks: nodes.map(() => TRUE_CLOCK),
    world,
    keys,
    clients: keys.map((_, at) => shopper(prng, at, nodes, shared)),
    watchers: [],
    faults: drawFaults(prng, nodes)
  }
}

/**
 * The requests of client number `at`. In each session it reads a cart and writes it back, ROUNDS
 * times.
 */
function shopper(prng: Prng, at: number, nodes: readonly string[], shared: number): ClientPlan {
  const name = `c${at}`
  const steps: ClientStep[] = []
  for (let session = 0; session < SESSIONS; session++) {
    const key = `cart${prng.chance(shared) ? prng.below(CLIENTS) : at}`
    const node = prng.pick(nodes)
    for (let round = 0; round < ROUNDS; round++) {
      const thinkMs = Math.round(prng.next() * 2_000)
      const tag = `${name}.${session}.${round}`
      steps.push({ thinkMs, node, op: 'get', key, knowing: false })
      steps.push({
        thinkMs: Math.round(prng.next() * 1_000),
        node,
        op: 'put',
        key,
        knowing: true,
        tag
      })
    }
  }
  return { name, steps }
}

/** A crash, a stall or a partition about every ten seconds. */
function drawFaults(prng: Prng, nodes: readonly string[]): FaultStep[] {
  const steps: FaultStep[] = []
  for (let atMs = 0; atMs < 90_000; atMs += Math.round(prng.next() * 20_000)) {
    const node = prng.pick(nodes)
    const forMs = 100 + Math.round(prng.next() ** 2 * 10_000)
    const dice = prng.below(3)
    if (dice === 0) steps.push({ atMs, do: 'crash', node, forMs })
    else if (dice === 1) steps.push({ atMs, do: 'stall', node, forMs: Math.round(forMs / 3) })
    else steps.push({ atMs, do: 'partition', from: [node], forMs })
  }
  return steps
}
