// Writes and parses the plan of a simulated run (plan.ts) as text. People can read and change it,
// and a failure can be kept in a file and run again. Parsing the text gives the same plan.
//
//   seed 3782
//   nodes n0 n1 n2 n3, the last 1 joining
//   behind-nat n1 n3                           nodes that nobody can dial
//   node {"replicaTimeoutMs":434}              options that differ from the defaults
//   links {"latency":{…},"farthest":1,…}
//   key k2 quorum=1,1,1
//   client c1
//     +120 n2 put k2 tag=c1.15 knowing          120 ms after the previous answer
//   watcher n1 k2                              a client that watches k2
//   faults
//     @19473 die node=n2                        milliseconds since the clients began
//
// Keys are percent-encoded. Empty lines are ignored, and so is everything after a #.

import type { Mutable } from '@halley/basics'
import type { NodeOptions } from '@halley/node/cores'
import { type ClockOptions, TRUE_CLOCK } from '../world/clock.ts'
import { SIMULATED_DEFAULTS, type WorldOptions } from '../world/options.ts'
import type { ClientStep, FaultStep, KeyPlan, Plan, WatcherPlan } from './plan.ts'

export function planText(plan: Plan): string {
  const { seed, nodes, founders, behindNat, clocks, world, keys, clients, watchers, faults } = plan
  const { node, ...parts } = world
  const joining = nodes.length > founders ? `, the last ${nodes.length - founders} joining` : ''
  const lines = [
    `seed ${seed}`,
    `nodes ${nodes.join(' ')}${joining}`,
    ...(behindNat.length > 0 ? [`behind-nat ${behindNat.join(' ')}`] : []),
    `node ${JSON.stringify(changedOptions(node))}`,
    ...Object.entries(parts).map(([name, value]) => `${name} ${JSON.stringify(value)}`),
    ...nodes.map((id, at) => `clock ${id} ${JSON.stringify(clocks[at])}`)
  ]
  for (const { key, program, quorum } of keys) {
    const values = { program, quorum: quorum && `${quorum.n},${quorum.r},${quorum.w}` }
    lines.push(`key ${encodeURIComponent(key)}${formatValues(values)}`)
  }
  for (const { name, steps, ...settings } of clients) {
    lines.push(`client ${name}${formatValues(settings)}`)
    for (const { thinkMs, node: at, op, key, ...rest } of steps)
      lines.push(`  +${thinkMs} ${at} ${op} ${encodeURIComponent(key)}${formatValues(rest)}`)
  }
  for (const { node, key } of watchers) lines.push(`watcher ${node} ${encodeURIComponent(key)}`)
  lines.push('faults')
  for (const { atMs, do: what, ...rest } of faults)
    lines.push(`  @${atMs} ${what}${formatValues(rest)}`)
  return `${lines.join('\n')}\n`
}

/** @throws Error that names the line that cannot be read */
export function readPlan(text: string): Plan {
  const draft: Draft = {
    seed: '',
    nodes: [],
    founders: 0,
    behindNat: [],
    clocks: new Map(),
    world: {},
    keys: [],
    clients: [],
    watchers: [],
    faults: []
  }
  text.split('\n').forEach((line, at) => {
    const bare = line.replace(/(^|\s)#.*$/, '').trim()
    if (bare === '') return
    try {
      readLine(bare, draft)
    } catch (error) {
      throw new Error(`line ${at + 1}, "${bare.slice(0, 80)}": ${(error as Error).message}`)
    }
  })
  const { node, ...parts } = draft.world
  const missing = PARTS.filter((part) => !(part in draft.world))
  if (missing.length > 0) throw new Error(`the plan does not say: ${missing.join(', ')}`)
  return {
    ...draft,
    clocks: draft.nodes.map((id) => draft.clocks.get(id) ?? TRUE_CLOCK),
    world: {
      ...parts,
      node: { ...SIMULATED_DEFAULTS, ...(node as Partial<NodeOptions>) }
    } as WorldOptions
  }
}

/** A plan while it is read. */
interface Draft extends Mutable<Pick<Plan, 'seed' | 'nodes' | 'founders' | 'behindNat'>> {
  readonly clocks: Map<string, ClockOptions>
  readonly world: Record<string, unknown>
  readonly keys: KeyPlan[]
  readonly clients: { name: string; steps: ClientStep[] }[]
  readonly watchers: WatcherPlan[]
  readonly faults: FaultStep[]
}

function readLine(line: string, draft: Draft): void {
  const [head = '', ...words] = line.split(/\s+/)
  const [first = '', ...more] = words
  const rest = line.slice(head.length).trim()
  if (head.startsWith('+')) {
    const client = draft.clients.at(-1)
    if (client === undefined) throw new Error('no client takes this step')
    client.steps.push(readStep(Number(head.slice(1)), words))
  } else if (head === 'nodes') {
    const [names = '', joining = '0'] = rest.split(', the last ')
    draft.nodes = names.split(' ')
    draft.founders = draft.nodes.length - Number.parseInt(joining, 10)
  } else if (head === 'behind-nat') {
    const unknown = words.find((node) => !draft.nodes.includes(node))
    if (unknown !== undefined)
      throw new Error(`the nodes are ${draft.nodes.join(' ')}, not ${unknown}`)
    draft.behindNat = words
  } else if (head.startsWith('@')) draft.faults.push(readFault(Number(head.slice(1)), words))
  else if (head === 'seed') draft.seed = rest
  else if (head === 'clock') draft.clocks.set(first, JSON.parse(more.join(' ')))
  else if (head === 'key') draft.keys.push(readKey(words))
  else if (head === 'watcher')
    draft.watchers.push({ node: first, key: decodeURIComponent(more[0] ?? '') })
  else if (head === 'client') draft.clients.push({ name: first, steps: [], ...parseValues(more) })
  else if (PARTS.includes(head)) draft.world[head] = JSON.parse(rest)
  else if (head !== 'faults') throw new Error(`"${head}" begins no line of a plan`)
}

function readKey([key = '', ...words]: string[]): KeyPlan {
  const { program, quorum } = parseValues(words)
  const [n = 0, r = 0, w = 0] = String(quorum).split(',').map(Number)
  return {
    key: decodeURIComponent(key),
    ...(program === undefined ? {} : { program: String(program) }),
    ...(quorum === undefined ? {} : { quorum: { n, r, w } })
  }
}

function readStep(thinkMs: number, [node = '', op = '', key = '', ...words]: string[]): ClientStep {
  const values = { knowing: false, ...parseValues(words) }
  return { thinkMs, node, op: op as ClientStep['op'], key: decodeURIComponent(key), ...values }
}

function readFault(atMs: number, [what = '', ...words]: string[]): FaultStep {
  const values = parseValues(words)
  if (what === 'cut' || what === 'partition')
    for (const side of ['from', 'to'])
      if (side in values) values[side] = String(values[side]).split(',')
  // The names and values are those of a FaultStep, as `planText` writes them.
  return { atMs, do: what, ...values } as unknown as FaultStep
}

/** The lines that describe the world. The type keeps the list complete. */
const PARTS = Object.keys({
  node: 0,
  links: 0,
  disk: 0,
  overlay: 0,
  presence: 0,
  handling: 0,
  bytes: 0
} satisfies Record<Exclude<keyof WorldOptions, 'areAlike'>, 0>)

/** The options that differ from the defaults. */
function changedOptions(node: NodeOptions): Partial<NodeOptions> {
  const defaults: Readonly<Record<string, unknown>> = { ...SIMULATED_DEFAULTS }
  return Object.fromEntries(
    Object.entries(node).filter(
      ([name, value]) => JSON.stringify(value) !== JSON.stringify(defaults[name])
    )
  )
}

/**
 * The values as ` name=value`. A value that is true is written as its name alone, and one that is
 * false or absent not at all.
 */
function formatValues(values: Readonly<Record<string, unknown>>): string {
  return Object.entries(values)
    .filter(([, value]) => value !== undefined && value !== false)
    .map(([name, value]) => [name, name === 'key' ? encodeURIComponent(String(value)) : value])
    .map(([name, value]) => (value === true ? ` ${name}` : ` ${name}=${String(value)}`))
    .join('')
}

function parseValues(words: readonly string[]): Record<string, unknown> {
  return Object.fromEntries(
    words.map((word): [string, unknown] => {
      const [name = '', value] = word.split('=')
      if (value === undefined) return [name, true]
      if (name === 'key') return [name, decodeURIComponent(value)]
      return [name, name !== 'tag' && /^-?\d+(\.\d+)?$/.test(value) ? Number(value) : value]
    })
  )
}
