// The variations that some simulation plans (../plan.ts) get when all else is drawn, such as NAT or
// clients that retry. Each has its own random stream, so it leaves the rest of the plan as it was.

import type { Prng } from '@halley/basics'
import { KEY_BYTES, type Key, PLAIN_VALUE_BYTES, VALUE_BYTES } from '@halley/model'
import { DIARY_QUORUM } from '../../world/diary.ts'
import { DIARY, FIXED_DIARY } from '../../world/programs.ts'
import {
  type ClientPlan,
  type ClientStep,
  type FaultStep,
  hasSmallQuotas,
  isCalm,
  isScarce,
  LEDGER,
  leaversOf,
  type Plan,
  plainKeysOf,
  VISITS
} from '../plan.ts'
import { drawSlowClients } from './clients.ts'

/**
 * In the order in which they are applied, by the name of their random stream. `share` is the share
 * of plans that get the variation.
 */
const VARIATIONS = {
  crowds: { share: 0.12, add: withCrowds },
  open: { share: 0.3, add: withPeerRules },
  nat: { share: 0.2, add: withNat },
  counting: { share: 0.3, add: withCounting },
  'large values': { share: 0.05, add: withLargeValues },
  'odd keys': { share: 0.1, add: withOddKeys },
  retries: { share: 0.4, add: withRetries },
  users: { share: 0.3, add: withUsers },
  'shared code': { share: 0.5, add: withSharedCode },
  'synchronous loads': { share: 0.4, add: withSynchronousLoads },
  bystanders: { share: 0.2, add: withBystanders },
  diaries: { share: 0.6, add: withDiaries },
  hangs: { share: 0.15, add: withHangs },
  replacing: { share: 0.4, add: withReplacingPuts }
}

type Variation = keyof typeof VARIATIONS

/** Gives the plan each of these variations with its probability. */
export function vary(prng: Prng, plan: Plan, names = Object.keys(VARIATIONS) as Variation[]): Plan {
  for (const name of names) {
    const own = prng.fork(name)
    if (own.chance(VARIATIONS[name].share)) plan = VARIATIONS[name].add(own, plan)
  }
  return plan
}

/** The plan with other keys, wherever it names one. */
export function withRenamedKeys(plan: Plan, newName: (key: Key) => Key): Plan {
  const rename = <T extends { readonly key: Key }>(part: T): T => ({
    ...part,
    key: newName(part.key)
  })
  return {
    ...plan,
    keys: plan.keys.map(rename),
    clients: plan.clients.map((client) => ({ ...client, steps: client.steps.map(rename) })),
    watchers: plan.watchers.map(rename),
    faults: plan.faults.map((step) => (step.do === 'corrupt' ? rename(step) : step))
  }
}

/** Each client is split into this many. */
const SPLIT = 4

/** Requests that a client sends without a pause. */
const BURST = 4

/**
 * Many clients send their requests in bursts, so that events queue up at the hot keys and share
 * commits.
 */
function withCrowds(_: Prng, plan: Plan): Plan {
  const thinking = plan.clients[0]?.steps.map(({ thinkMs }) => thinkMs) ?? []
  // The pauses between bursts keep the clients busy as long as before, so their requests still
  // coincide with the faults.
  const pauseMs = Math.ceil(
    (SPLIT * BURST * thinking.reduce((sum, ms) => sum + ms, 0)) / thinking.length
  )
  const clients = plan.clients.flatMap(({ name, steps }) =>
    Array.from({ length: SPLIT }, (_, part) => ({
      name: `${name}${'abcd'[part]}`,
      steps: steps
        .filter((_, at) => at % SPLIT === part)
        .map((step, at) => ({ ...step, thinkMs: at % BURST === 0 ? pauseMs : 0 }))
    }))
  )
  return { ...plan, clients }
}

/**
 * The nodes have no secret, as on an open network. They let a peer do only what its role needs, and
 * refuse copies beyond their quotas.
 */
function withPeerRules(prng: Prng, plan: Plan): Plan {
  // Half of the plans with small quotas get the rules of nodes on loopback instead. Those also
  // refuse copies, but let any peer read, so their gets have more ways to get around full homes.
  const isOpenNetwork = !hasSmallQuotas(plan) || prng.chance(0.5)
  const node = { ...plan.world.node, isClosed: false, limitsCopies: true, isOpenNetwork }
  return { ...plan, world: { ...plan.world, node } }
}

/** The largest share of nodes that are behind NAT. */
const MAX_BEHIND_NAT = 0.8

function withNat(prng: Prng, plan: Plan): Plan {
  const { nodes, founders, world } = plan
  const leaving = leaversOf(plan)
  // Without a node that can be dialled, the others could not reach each other.
  const staying = nodes.slice(0, founders).filter((node) => !leaving.includes(node))
  if (staying.length === 0) return plan
  const relay = prng.pick(staying)
  const others = nodes.filter((node) => node !== relay)
  const count = prng.below(1 + Math.floor(MAX_BEHIND_NAT * nodes.length))
  if (count === 0) return plan
  while (others.length > count) others.splice(prng.below(others.length), 1)
  const relays = { connects: isCalm(plan) ? 1 : 0.5 + prng.next() / 2, punches: prng.next() }
  // Half the latency, because the timeouts were drawn for messages that are not relayed.
  const usual = world.links.latency
  const latency = { ...usual, leastMs: usual.leastMs / 2, spreadMs: usual.spreadMs / 2 }
  return {
    ...plan,
    behindNat: others,
    world: { ...world, links: { ...world.links, latency, relays } }
  }
}

/**
 * Adds clients that repeatedly get an object which counts its gets, so that it is written many
 * times a second.
 */
function withCounting(prng: Prng, plan: Plan): Plan {
  const key = { key: VISITS, program: 'counter' } as const
  const thinkMs = prng.below(100)
  const step = (): ClientStep => {
    const node = prng.pick(plan.nodes.slice(0, plan.founders))
    return { thinkMs: prng.below(1 + thinkMs), node, op: 'get', key: VISITS, knowing: false }
  }
  const clients = Array.from({ length: 2 + prng.below(3) }, (_, at): ClientPlan => {
    const name = `v${at}`
    const gets = Array.from({ length: 20 + prng.below(40) }, step)
    const [first = step()] = gets
    const put: ClientStep = { ...first, op: 'put', tag: `${name}.1`, code: true }
    return { name, steps: at === 0 ? [put, ...gets] : gets }
  })
  return { ...plan, keys: [...plan.keys, key], clients: [...plan.clients, ...clients] }
}

/** The most padding that leaves room for the tag. */
const PADDING_BYTES = PLAIN_VALUE_BYTES - 64

/** Some of the puts to keys without code get values above the size limit of objects with code. */
function withLargeValues(prng: Prng, plan: Plan): Plan {
  const plain = plainKeysOf(plan)
  const share = prng.next() / 2
  const pad = (step: ClientStep): ClientStep => {
    if (step.op !== 'put' || !plain.has(step.key) || !prng.chance(share)) return step
    const between = VALUE_BYTES + prng.below(PADDING_BYTES - VALUE_BYTES)
    return { ...step, padding: prng.pick([VALUE_BYTES, between, PADDING_BYTES]) }
  }
  return {
    ...plan,
    clients: plan.clients.map((client) => ({ ...client, steps: client.steps.map(pad) }))
  }
}

/** Some or all of the puts to keys without code have no context (check/replacing.ts). */
function withReplacingPuts(prng: Prng, plan: Plan): Plan {
  const plain = plainKeysOf(plan)
  const share = prng.pick([0.2, 0.5, 1])
  const vary = (step: ClientStep): ClientStep =>
    step.op === 'put' && plain.has(step.key) && prng.chance(share)
      ? { ...step, knowing: false, replaces: true }
      : step
  return {
    ...plan,
    clients: plan.clients.map((client) => ({ ...client, steps: client.steps.map(vary) }))
  }
}

/** Each turns a plain key into an unusual one. Different plain keys stay different. */
const ODDITIES: readonly ((key: Key) => Key)[] = [
  // A byte order mark, which decoders strip.
  (key) => `\ufeff${key}`,
  // Characters that end lines, separate fields or begin escapes.
  (key) => `${key}\u2028\u2029\u0085`,
  (key) => ` ${key} /\\%20#"=,:`,
  // In UTF-16 a surrogate pair sorts before U+FFFF, and in UTF-8 after it.
  (key) => `\u{10ffff}${key}`,
  (key) => `\uffff\ufffd${key}`,
  // Normalization would change it.
  (key) => `e\u0301${key}`,
  // The longest keys, which differ only at their ends.
  (key) => key.padStart(KEY_BYTES, '_')
]

/** Gives the keys unusual characters, in a world that encodes its messages. */
function withOddKeys(prng: Prng, plan: Plan): Plan {
  const odd = new Map(plan.keys.map(({ key }) => [key, prng.pick(ODDITIES)(key)]))
  // The checkers of counting find their object by this key.
  odd.delete(VISITS as Key)
  const renamed = withRenamedKeys(plan, (key) => odd.get(key) ?? key)
  return { ...renamed, world: { ...plan.world, bytes: true } }
}

/**
 * Gives clients idempotency keys, so that they retry, and breaks some of their connections. It also
 * adds clients of the ledger (check/once.ts).
 */
function withRetries(prng: Prng, plan: Plan): Plan {
  const losses = prng.pick([0.05, 0.2, 0.5])
  const retrying = ({ name, steps }: ClientPlan): ClientPlan => ({
    name,
    steps: steps.map((step) => ({ ...step, retries: 1 + prng.below(4), ...drawLoss(prng, losses) }))
  })
  const others = plan.clients.map((client) => (prng.chance(0.5) ? retrying(client) : client))
  const added = Array.from({ length: 1 + prng.below(3) }, (_, at) =>
    drawLedgerClient(prng, plan, `l${at}`)
  )
  return {
    ...plan,
    keys: [...plan.keys, { key: LEDGER, program: 'ledger' }],
    clients: [...others, ...added.map(retrying)]
  }
}

/** Most connections break within a few round trips, while the request is in flight. */
function drawLoss(prng: Prng, share: number): Pick<ClientStep, 'lostMs' | 'unnoticed'> {
  if (!prng.chance(share)) return {}
  return {
    lostMs: Math.round(prng.next() ** 4 * 2_000),
    ...(prng.chance(0.5) ? { unnoticed: true } : {})
  }
}

function drawLedgerClient(prng: Prng, { nodes }: Plan, name: string): ClientPlan {
  const thinkMs = 50 + prng.below(1_500)
  const steps = Array.from({ length: 10 + prng.below(20) }, (_, at): ClientStep => {
    const node = prng.pick(nodes)
    const step = {
      thinkMs: prng.below(thinkMs),
      node,
      key: LEDGER,
      knowing: false,
      tag: `${name}.${at + 1}`
    }
    return at === 0 || prng.chance(0.4)
      ? { ...step, op: 'put', code: true }
      : { ...step, op: 'get' }
  })
  return { name, steps }
}

/**
 * About half of the clients sign their requests. A few of the signatures are forged
 * (check/proofs.ts).
 */
function withUsers(prng: Prng, plan: Plan): Plan {
  const signing = ({ name, steps }: ClientPlan): ClientPlan => ({
    name,
    steps: steps.map((step) => ({ ...step, proof: prng.chance(0.03) ? 'forged' : 'signed' }))
  })
  return {
    ...plan,
    clients: plan.clients.map((client) => (prng.chance(0.5) ? signing(client) : client))
  }
}

/**
 * Adds objects whose timers tick, that merge, or that refuse puts, with slow clients and perhaps a
 * watcher (check/bystanders.ts).
 */
function withBystanders(prng: Prng, plan: Plan): Plan {
  const { nodes, world } = plan
  const programs = [
    prng.pick(['idle', 'busy']),
    prng.pick(['busy', 'merging']),
    prng.pick(['lease', 'stubborn'])
  ]
  const keys = programs.map((program, at) => ({ key: `by${at}`, program }))
  const watchers = prng.chance(0.3) ? [{ node: prng.pick(nodes), key: prng.pick(keys).key }] : []
  // Short intervals, so that the homes on both sides of a short partition run the timers.
  const timers = {
    timerEveryMs: 2_000 + prng.below(2_000),
    timerPatienceMs: prng.pick([1_500, world.node.timerPatienceMs])
  }
  return {
    ...plan,
    world: { ...world, node: { ...world.node, ...timers } },
    keys: [...plan.keys, ...keys],
    clients: [...plan.clients, ...drawSlowClients(prng, nodes, keys)],
    watchers: [...plan.watchers, ...watchers]
  }
}

/**
 * Adds objects that are changed before a partition of the plan, and then on both of its sides. The
 * last one gets new code too (check/parts.ts).
 */
function withDiaries(prng: Prng, plan: Plan): Plan {
  const partition = plan.faults
    .filter((step) => step.do === 'partition')
    .find(({ atMs, forMs }) => atMs >= 2_000 && forMs >= 2_000)
  // The merges and upgrades of a diary must not fail for lack of a budget.
  if (partition === undefined || isScarce(plan)) return plan
  const { atMs, forMs, from } = partition
  const founders = plan.nodes.slice(0, plan.founders)
  const sides = [...Map.groupBy(founders, (node) => from.includes(node)).values()]
  const keys = ['diary0', 'diary1', 'diary2', 'fixed'].map((key) => ({
    key,
    program: DIARY,
    quorum: DIARY_QUORUM
  }))
  const clients = keys.flatMap(({ key }) =>
    sides.map((side, at): ClientPlan => {
      const name = `${key}${'ab'[at]}`
      const step = { thinkMs: 0, node: prng.pick(side), key, knowing: false }
      const change = (thinkMs: number): ClientStep => ({ ...step, thinkMs, op: 'get', tag: name })
      // A get with a tag changes a diary. Each side makes five changes until the partition begins,
      // and three during it. The client of the first side also creates the object, and deploys to
      // it.
      const before = Array.from({ length: 5 }, () => change(Math.round(atMs / 5)))
      const during = Array.from({ length: 3 }, () => change(prng.below(Math.round(forMs / 3))))
      if (at > 0) return { name, steps: [...before, ...during] }
      const creation: ClientStep = { ...step, op: 'put', tag: `${name}.1`, code: true }
      const deploys: ClientStep[] =
        key === 'fixed' ? [{ ...step, op: 'put', deploys: FIXED_DIARY }] : []
      return { name, steps: [creation, ...before, ...deploys, ...during] }
    })
  )
  return { ...plan, keys: [...plan.keys, ...keys], clients: [...plan.clients, ...clients] }
}

/**
 * Messages name long code by its hash. Simulated programs are too short for that, so this lowers
 * the threshold to 0.
 */
function withSharedCode(_: Prng, plan: Plan): Plan {
  return { ...plan, world: { ...plan.world, disk: { ...plan.world.disk, sharedCode: 0 } } }
}

function withSynchronousLoads(_: Prng, plan: Plan): Plan {
  return { ...plan, world: { ...plan.world, disk: { ...plan.world.disk, loadsAtOnce: true } } }
}

/**
 * A disk or a sandbox hangs in place of each slow disk, mostly for long enough that its node
 * notices the hang (../../world/hang.ts).
 */
function withHangs(prng: Prng, plan: Plan): Plan {
  const faults = plan.faults.map((step): FaultStep => {
    if (step.do !== 'slow-disk') return step
    const part = prng.pick(['disk', 'disk', 'sandbox'] as const)
    return { atMs: step.atMs, do: 'hang', node: step.node, part, forMs: 3_000 + prng.below(9_000) }
  })
  return { ...plan, faults }
}
