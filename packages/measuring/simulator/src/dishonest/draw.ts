// Generates ("draws") the plan of a simulated run with owned keys and dishonest nodes. These runs
// have their own seeds.
//
// Up to N - 1 nodes lie, so each key keeps an honest home. No disk is lost, because it might be
// that home's.

import { createPrng, type Prng } from '@halley/basics'
import { DEFAULT_QUORUM, type NodeId, ownedKey } from '@halley/model'
import { NODE_DEFAULTS } from '@halley/node/cores'
import { drawFaults } from '../ordered/draw-faults.ts'
import { drawWorld } from '../plan/draw/world.ts'
import { type ClientPlan, type ClientStep, type FaultStep, LIES, type Plan } from '../plan/plan.ts'
import { publicKeyOf } from '../world/users.ts'
import { OWNER } from './clients.ts'

/** The kinds of fault that lose no disk. */
const HARMLESS = new Set([
  'join',
  'crash',
  'stall',
  'partition',
  'cut',
  'flap',
  'break',
  'slow-links',
  'slow-disk',
  'full-disk'
])

const SPAN_MS = 15_000

export function drawDishonestPlan(seed: string, fair: boolean): Plan {
  const prng = createPrng(`${seed}/dishonest plan`)
  const count = 3 + prng.below(5)
  const nodes = Array.from({ length: count }, (_, at) => `n${at}`)
  const founders = prng.chance(0.6) ? count : 3 + prng.below(count - 2)
  const liars = fair ? [] : [...new Set([prng.pick(nodes), prng.pick(nodes)])]
  const honest = nodes.filter((node) => !liars.includes(node))
  const world = drawWorld(prng.fork('world'), { nodes: count, calm: fair, forgetAfterMs: 20_000 })
  const { storageBytes, ownerStorageBytes } = NODE_DEFAULTS
  const isOpen = prng.chance(0.5)
  const rules = { isClosed: !isOpen, limitsCopies: isOpen, isOpenNetwork: isOpen }
  const keys = Array.from({ length: 1 + prng.below(3) }, (_, at) => ({
    key: ownedKey(`${publicKeyOf(OWNER)}/k${at}`)
  }))
  const lies = liars.flatMap((node) => {
    const sure = prng.pick(LIES)
    return LIES.filter((how) => how === sure || prng.chance(0.3)).map(
      (how): FaultStep => ({ atMs: 0, do: 'lie', node, how })
    )
  })
  const faults = drawFaults(prng.fork('faults'), {
    nodes,
    founders,
    spanMs: SPAN_MS,
    isRing: false,
    fair
  })
  return {
    seed,
    nodes,
    founders,
    behindNat: [],
    clocks: nodes.map(() => ({ offsetMs: prng.below(1_000) - 500, drift: 0 })),
    world: {
      ...world,
      node: { ...world.node, quorum: DEFAULT_QUORUM, storageBytes, ownerStorageBytes, ...rules }
    },
    keys,
    clients: [OWNER, 'writer', 'guest', 'banned'].map((name) =>
      drawClient(prng.fork(name), name, honest, keys)
    ),
    watchers: [{ node: prng.pick(honest), key: prng.pick(keys).key }],
    faults: [...lies, ...faults.filter((fault) => HARMLESS.has(fault.do))]
  }
}

/** clients.ts says what the steps mean. */
function drawClient(
  prng: Prng,
  name: string,
  nodes: readonly NodeId[],
  keys: Plan['keys']
): ClientPlan {
  const length = 6 + prng.below(10)
  const steps = Array.from({ length }, (_, at): ClientStep => {
    const op = prng.pick(['get', 'get', 'put', 'put', 'put', 'delete'] as const)
    return {
      thinkMs: prng.below(prng.chance(0.3) ? 20 : Math.floor((2 * SPAN_MS) / length)),
      node: prng.pick(nodes),
      op,
      key: prng.pick(keys).key,
      knowing: prng.chance(0.4),
      ...(op === 'put' && {
        tag: `${prng.pick(['fine', 'fine', 'fine', 'spam', 'rude'])}-${name}.${at}`
      }),
      ...(op === 'put' && name === OWNER && prng.chance(at < 3 ? 0.9 : 0.25) && { code: true }),
      ...(op !== 'get' && prng.chance(0.05) && { proof: 'forged' })
    }
  })
  return { name, steps }
}
