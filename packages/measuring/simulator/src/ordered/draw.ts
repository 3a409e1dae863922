// Generates ("draws") the plan of a simulated run with ordered objects from a seed: nodes, keys,
// clients and faults. These runs have their own seeds. They are short, with few Raft groups, and
// with limits so small that snapshots and membership changes happen within seconds. ../plan/plan.ts
// explains the fields of a plan, such as `founders`, `knowing` and `markEvery`. In a `fair` run
// nothing goes wrong.

import { createPrng, type Millis, type Prng } from '@halley/basics'
import { type NodeId, orderedKey, VALUE_BYTES } from '@halley/model'
import type { NodeOptions } from '@halley/node/cores'
import { vary, withRenamedKeys } from '../plan/draw/variations.ts'
import { drawWorld } from '../plan/draw/world.ts'
import type { ClientPlan, ClientStep, KeyPlan, Plan } from '../plan/plan.ts'
import { SIMULATED_DEFAULTS, type WorldOptions } from '../world/options.ts'
import { CLASS } from '../world/programs.ts'
import { DESTINATION } from './account.ts'
import { drawFaults, drawLeave, drawRollback, drawSingleFault } from './draw-faults.ts'
import { LEAGUE_KEY } from './league.ts'
import { SIGNUPS_KEY } from './signups.ts'

export function drawOrderedPlan(seed: string, fair: boolean): Plan {
  const prng = createPrng(`${seed}/ordered plan`)
  const { hasCrowd, hasOperator, hasBank, hasLeague, hasSignups } = extrasOf(seed)
  // A single fault leaves every majority intact, so requests have to be served while it lasts.
  const isSingle = !fair && (prng.chance(0.12) || hasOperator)
  const count = isSingle ? 3 + prng.below(3) : prng.pick([1, 2, 3, 3, 3, 4, 4, 4, 5, 5, 5, 6, 7])
  // A node on its own founds the groups only with N = 1.
  const n = isSingle ? 3 : count === 1 ? 1 : prng.pick([1, 2, 3, 3, 3, 3, 3, 3, 5, 5])
  const nodes = Array.from({ length: count }, (_, at) => `n${at}`)
  const founders = isSingle || prng.chance(0.55) ? count : 1 + prng.below(count)
  const spanMs = (isSingle ? 10_000 : 4_000) + prng.below(10_000)
  const world = drawOrderedWorld(prng.fork('world'), count, n, fair || isSingle)
  const keys = drawKeys(prng.fork('keys'))
  const isRing = world.node.placement === 'ring'
  const drawOperation = isRing && prng.fork('operation').chance(0.6) ? drawLeave : drawRollback
  const faultsPrng = prng.fork('faults')
  let faults: Plan['faults']
  if (!fair && hasOperator) faults = drawOperation(faultsPrng, nodes)
  else if (isSingle) faults = [drawSingleFault(faultsPrng, nodes)]
  else faults = drawFaults(faultsPrng, { nodes, founders, spanMs, isRing, fair })
  const basic: Plan = {
    seed,
    nodes,
    founders,
    behindNat: [],
    clocks: nodes.map(() => ({
      offsetMs: prng.below(1_000) - 500,
      drift: (prng.next() - 0.5) * 0.002
    })),
    world: hasBank ? { ...world, node: { ...world.node, ...BANK } } : world,
    keys,
    clients: drawClients(prng.fork('clients'), { nodes, keys }, spanMs),
    watchers: prng.chance(0.3) ? [{ node: prng.pick(nodes), key: prng.pick(keys).key }] : [],
    faults
  }
  const drawn = vary(prng, basic, ['odd keys', 'hangs'])
  let plan = hasSignups ? withSignups(drawn) : drawn
  const alwaysWritable = prng.chance(0.15) ? plan.keys[1]?.key : undefined
  if (hasLeague) plan = { ...plan, keys: [...plan.keys, { key: LEAGUE_KEY, program: CLASS }] }
  if (hasCrowd) plan = withCrowd(prng.fork('crowd'), plan, spanMs)
  if (prng.fork('open').chance(OPEN_SHARE)) plan = withOpenNetwork(plan)
  // The plan was drawn with bare keys.
  return withRenamedKeys(plan, (key) => (key === alwaysWritable ? key : orderedKey(key)))
}

const OPEN_SHARE = 0.2

/**
 * Turns the cluster into an open network, in which no node trusts another's word about a group. All
 * nodes may query indexes, because league.ts asks any of them.
 */
function withOpenNetwork({ world, ...plan }: Plan): Plan {
  const node = {
    ...world.node,
    isClosed: false,
    limitsCopies: true,
    isOpenNetwork: true,
    queriers: ['*']
  }
  return { ...plan, world: { ...world, node } }
}

/** The last digit of a seed decides what else its world has. */
function extrasOf(seed: string) {
  return {
    /** An instance of a class, whose calls come in batches. */
    hasCrowd: /[234]$/.test(seed),
    /**
     * The only fault is an operator's step at a bad moment: a rollback of a disk, or a node that
     * leaves.
     */
    hasOperator: seed.endsWith('7'),
    /** Messages and webhooks (bank.ts). */
    hasBank: /[05]$/.test(seed),
    /** Indexes (league.ts). */
    hasLeague: seed.endsWith('6'),
    /** A unique index (signups.ts). */
    hasSignups: /\d1$/.test(seed)
  }
}

/**
 * Adds a "crowd": clients that call one instance. All pause equally long, so those that are
 * answered together call together again, in a batch.
 */
function withCrowd(prng: Prng, plan: Plan, spanMs: Millis): Plan {
  const key = 'class/instance'
  const pauses = Array.from({ length: 4 + prng.below(4) }, () =>
    prng.below(prng.pick([1, Math.floor(spanMs / 2)]))
  )
  const gateways = [prng.pick(plan.nodes), prng.pick(plan.nodes)]
  const crowd = Array.from({ length: 3 + prng.below(4) }, (_, at): ClientPlan => {
    const [name, node] = [`b${at}`, gateways[Number(prng.chance(0.2))] as NodeId]
    const steps = pauses.map((thinkMs, number): ClientStep => {
      const flaw = prng.chance(0.25) ? { flaw: prng.pick(['throws', 'refused'] as const) } : {}
      const action: Action = prng.chance(0.1)
        ? { op: prng.pick(['get', 'get', 'delete'] as const) }
        : { op: 'put', tag: `${name}.${number}`, ...flaw }
      const lost = prng.chance(0.1) ? { lostMs: prng.below(30) } : {}
      return {
        thinkMs,
        node,
        key,
        knowing: false,
        ...action,
        retries: prng.pick([0, 6, 6]),
        ...lost
      }
    })
    return { name, steps, ...(prng.chance(0.7) && { markEvery: 1 }) }
  })
  return {
    ...plan,
    keys: [...plan.keys, { key, program: CLASS }],
    clients: [...plan.clients, ...crowd]
  }
}

/** Uses three groups, so that the instances that compete for a name are in different ones. */
function withSignups({ world, keys, ...plan }: Plan): Plan {
  const node = { ...world.node, orderedGroups: 3 }
  return {
    ...plan,
    world: { ...world, node },
    keys: [...keys, { key: SIGNUPS_KEY, program: CLASS }]
  }
}

const BANK = { destinations: { [DESTINATION]: ['*'] }, webhookTimeoutMs: 1_000 }

function drawOrderedWorld(prng: Prng, nodes: number, n: number, calm: boolean): WorldOptions {
  const world = drawWorld(prng, { nodes, calm, forgetAfterMs: 20_000 })
  const { placement, partitions, gossipEveryMs, preferenceAgeMs } = world.node
  const majority = (n >> 1) + 1
  const replaceAfterMs = prng.pick([1_600, 2_500, 4_000])
  const node: NodeOptions = {
    ...SIMULATED_DEFAULTS,
    isClosed: true,
    placement,
    partitions,
    gossipEveryMs,
    preferenceAgeMs: Math.min(preferenceAgeMs, 5_000),
    quorum: { n, r: majority, w: majority },
    requestTimeoutMs: calm ? 5_000 : 2_000 + prng.below(3_000),
    orderedGroups: prng.pick([1, 1, 1, 2, 2, 3]),
    replaceAfterMs,
    ringReplaceAfterMs: replaceAfterMs,
    // Longer than any message can be delayed. A request that arrives after its receipt (the record
    // that it ran) has expired would run again.
    receiptMs: prng.chance(0.1) ? 20_000 : SIMULATED_DEFAULTS.receiptMs,
    logEntries: prng.pick([0, 3, 20, 1_000]),
    pieceBytes: prng.pick([1, 300, 2_000, SIMULATED_DEFAULTS.pieceBytes]),
    restMs: prng.pick([500, 1_000, 3_000, SIMULATED_DEFAULTS.restMs])
  }
  // Round trips have to stay well below the election timeout.
  const latency = { ...world.links.latency, spreadMs: Math.min(world.links.latency.spreadMs, 30) }
  return {
    ...world,
    node,
    links: { ...world.links, latency, farthest: Math.min(world.links.farthest, 3) }
  }
}

function drawKeys(prng: Prng): KeyPlan[] {
  return Array.from({ length: 1 + prng.below(4) }, (_, at) => {
    const program = prng.pick([undefined, undefined, 'list', 'row-list', 'ticking-list'])
    return { key: `k${at}`, ...(program === undefined ? {} : { program }) }
  })
}

function drawClients(
  prng: Prng,
  { nodes, keys }: Pick<Plan, 'nodes' | 'keys'>,
  spanMs: Millis
): ClientPlan[] {
  const hasLargeValues = prng.chance(0.03)
  return Array.from({ length: 2 + prng.below(4) }, (_, at) => {
    const name = `c${at}`
    // A client that stays with its node keeps asking it after the node was cut off.
    const home = prng.chance(0.5) ? prng.pick(nodes) : undefined
    const isUser = prng.chance(0.1)
    const length = 6 + prng.below(12)
    const steps = Array.from({ length }, (_, number): ClientStep => {
      const { key, program } = prng.pick(keys)
      const tag = `${name}.${number}`
      return {
        thinkMs: prng.below(prng.chance(0.3) ? 20 : Math.floor((2.5 * spanMs) / length)),
        node: home ?? prng.pick(nodes),
        key,
        knowing: false,
        ...(program === undefined
          ? drawPlainStep(prng, tag, hasLargeValues)
          : drawListStep(prng, tag)),
        ...(isUser ? { proof: prng.chance(0.9) ? 'signed' : 'forged' } : {}),
        retries: prng.pick([0, 2, 6, 6]),
        ...(prng.chance(0.2) ? { lostMs: prng.below(prng.pick([30, 300, 1_500])) } : {})
      }
    })
    const markEvery = prng.fork(`session ${name}`).pick([undefined, 1, 1, 3])
    return { name, steps, ...(markEvery === undefined ? {} : { markEvery }) }
  })
}

type Action = Pick<ClientStep, 'op'> & Partial<ClientStep>

function drawPlainStep(prng: Prng, tag: string, hasLargeValues: boolean): Action {
  if (prng.chance(0.4))
    return { op: 'get', ...(prng.chance(0.2) ? { listed: 1 + prng.below(4) } : {}) }
  const condition = prng.pick([{}, {}, { knowing: true }, { matching: true }])
  if (prng.chance(0.2)) return { op: 'delete', ...condition }
  return {
    op: 'put',
    tag,
    ...(prng.chance(0.15) ? { absent: true } : condition),
    ...(prng.chance(0.2) ? { ttlMs: 100 + prng.below(3_000) } : {}),
    ...(hasLargeValues && prng.chance(0.3) ? { padding: prng.pick([2, 10]) * VALUE_BYTES } : {})
  }
}

function drawListStep(prng: Prng, tag: string): Action {
  if (prng.chance(0.3)) return { op: 'get' }
  if (prng.chance(0.06)) return { op: 'delete' }
  if (prng.chance(0.6)) return { op: 'put', tag }
  return { op: 'get', tag, ...(prng.chance(0.2) ? { waitMs: 200 + prng.below(1_500) } : {}) }
}
