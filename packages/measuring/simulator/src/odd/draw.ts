// Generates ("draws") the plan of a simulated run with odd participants: nodes with unusual flags,
// clocks or links (oddities.ts). These runs have their own seeds.
//
// Nothing else goes wrong, so every request through an ordinary node has to succeed. Only the nodes
// that share one address die, all at once.

import { createPrng, type Prng } from '@halley/basics'
import { type NodeId, orderedKey } from '@halley/model'
import { NODE_DEFAULTS } from '@halley/node/cores'
import { drawWorld } from '../plan/draw/world.ts'
import type { ClientPlan, ClientStep, FaultStep, KeyPlan, Plan } from '../plan/plan.ts'
import { exactly } from '../world/latency.ts'
import { OVERLAY_DEFAULTS } from '../world/network/overlay.ts'
import { SIMULATED_DEFAULTS } from '../world/options.ts'
import { ODDITIES, type Oddity } from './oddities.ts'

const SPAN_MS = 60_000
/** Nodes compare their clocks and repair the copies of newcomers within this time. */
const SETTLING_MS = 30_000

export function drawOddPlan(seed: string, fair: boolean): Plan {
  const prng = createPrng(`${seed}/odd plan`)
  const oddities = Object.keys(ODDITIES) as Oddity[]
  const [main, isMixed] = [prng.pick(oddities), prng.chance(0.3)]
  const isOpen = prng.chance(0.8)
  const ordinary = 4 + prng.below(6)
  // In a "crowd", the odd nodes are the majority. That is drawn only for nodes with another quorum,
  // on an open network. Nothing protects from a majority with wrong clocks, or from an odd majority
  // within a private cluster.
  const isCrowd = isOpen && !isMixed && main.endsWith('-copies') && prng.chance(0.5)
  const odd = fair ? 0 : isCrowd ? ordinary + 1 : 1 + prng.below(Math.floor(ordinary / 2))
  const nodes = Array.from({ length: ordinary + odd }, (_, at) => `n${at}`)
  const [usual, unusual] = [nodes.slice(0, ordinary), nodes.slice(ordinary)]
  const traits = unusual.map((node) => ({ node, how: isMixed ? prng.pick(oddities) : main }))
  const diesAtMs = SETTLING_MS + prng.below(SPAN_MS)
  const faults = traits.flatMap(({ node, how }, at): FaultStep[] => [
    {
      atMs: prng.below(1_000) + 1_000 * at,
      do: 'join',
      node,
      via: prng.pick(nodes.slice(0, ordinary + at))
    },
    { atMs: 0, do: 'odd', node, how },
    ...(how === 'one-address' ? [{ atMs: diesAtMs, do: 'die', node } as const] : [])
  ])
  // Plans with deaths have no ordered keys, because a Raft group cannot survive the loss of two of
  // its three members.
  const hasOrdered = !faults.some((fault) => fault.do === 'die')
  const keys = Array.from({ length: 18 }, (_, at): KeyPlan => {
    const key = hasOrdered && at % 6 === 5 ? orderedKey(`k${at}`) : `k${at}`
    return at % 2 === 0 ? { key } : { key, program: prng.pick(['register', 'set']) }
  })
  const calm = drawWorld(prng.fork('world'), {
    nodes: nodes.length,
    calm: true,
    forgetAfterMs: 30_000
  })
  return {
    seed,
    nodes,
    founders: ordinary,
    behindNat: [],
    clocks: nodes.map(() => ({ offsetMs: prng.below(1_000) - 500, drift: 0 })),
    world: {
      ...calm,
      node: {
        ...SIMULATED_DEFAULTS,
        probationMs: NODE_DEFAULTS.probationMs,
        coordinatesEveryMs: NODE_DEFAULTS.coordinatesEveryMs,
        orderedGroups: 4,
        ...{ isPrivate: !isOpen, limitsCopies: isOpen, isOpenNetwork: isOpen }
      },
      links: {
        ...calm.links,
        latency: { ...exactly(1), spreadMs: 50 },
        farthest: 2,
        duplication: 0
      },
      overlay: { ...OVERLAY_DEFAULTS, timeoutMs: 5_000, refreshMs: 60_000 },
      presence: { ...calm.presence, told: 1 }
    },
    keys,
    clients: keys.map((key, at) => drawClient(prng.fork(`c${at}`), `c${at}`, usual, key)),
    watchers: [],
    faults: faults.sort((a, b) => a.atMs - b.atMs)
  }
}

/**
 * Each key has one client, so the order of its writes is known. The first put creates the object.
 */
function drawClient(
  prng: Prng,
  name: string,
  nodes: readonly NodeId[],
  { key, program }: KeyPlan
): ClientPlan {
  const length = 6
  const steps = Array.from({ length }, (_, at): ClientStep => {
    const op = at === 0 ? 'put' : prng.pick(['get', 'put'] as const)
    return {
      thinkMs: (at === 0 ? SETTLING_MS : 0) + prng.below((2 * SPAN_MS) / length),
      node: prng.pick(nodes),
      op,
      key,
      knowing: true,
      ...(op === 'put' && {
        tag: `${name}.${at}`,
        ...(program === undefined ? { padding: 300 } : {})
      }),
      ...(at === 0 && { code: true, absent: prng.chance(0.5) })
    }
  })
  return { name, steps }
}
