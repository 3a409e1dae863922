// Checks that an experiment uses only settings that its runner supports (../runners.ts). The
// overlay model can vary almost anything. Whole simulated nodes and real nodes run production code,
// in which most settings are fixed. An unsupported setting is refused, not ignored. The runner
// follows from the file's `depth` and the option `--on`:
//
//   depth      on: sim                            on: local
//   overlay    the model of routing alone         real kad-dht nodes (REAL_KAD_DHT)
//   nodes      whole simulated nodes (HALLEY)     real Halley nodes (REAL_HALLEY)
//
// With `on: network`, the lab controls nothing but its objects (IN_A_NETWORK).
import { FIELDS, fieldsByPath, MAX_STATE_BYTES, type Settings } from './settings.ts'

/**
 * Where runs take place: in virtual time, by real nodes on this machine, or in a running network.
 */
export type Place = 'sim' | 'local' | 'network'

export interface Unsupported {
  /** The offending field. */
  readonly path: string
  readonly text: string
}

interface RunnerSupport {
  /** Why it supports no other fields. */
  readonly why: string
  /** The fields, or groups of fields, that can have any value. */
  readonly free: readonly string[]
  /** The fields that can have only these values. */
  readonly restricted: Readonly<Record<string, readonly string[]>>
}

/** Hints for some fields that whole nodes do not support. */
const ALTERNATIVES: Readonly<Record<string, string>> = {
  bandwidth: 'connections on this machine have no limit',
  'odd.': 'only simulated nodes can be odd',
  'overlay.replicas': 'quorum.n says how many copies an object has',
  'observe.': 'an object whose program looks around can observe (examples/lifetimes)',
  'cache.': 'an object whose program asks for more copies has them (docs/build/objects/copies.md)'
}

/** The most routing tables that fit in memory. */
const MAX_TABLES = 100_000
const DEFAULT_COPIES = 3
export const MAX_NODES = { sim: 1_000, local: 300 } as const

const inGroup = (group: string, names: readonly string[]) => names.map((name) => `${group}.${name}`)

/** The fields that every runner supports. */
const ALWAYS = [
  'depth',
  'nodes',
  'warmup',
  'duration',
  'measured',
  'failures',
  'latency',
  'loss',
  'churn',
  'nat.share',
  ...inGroup('workload', [
    'every',
    'rate',
    'lookups',
    'timeout',
    'failed',
    'objects',
    'popularity'
  ]),
  // Real nodes make their own handshake, which this field describes.
  'overlay.handshake'
]

const REAL_HALLEY: RunnerSupport = {
  why: 'real nodes run Halley, which decides this itself',
  free: [
    ...ALWAYS,
    'program',
    'collect',
    'quorum',
    ...inGroup('workload', ['puts', 'payload', 'size', 'sizes'])
  ],
  restricted: { 'overlay.protocol': ['kademlia', 'kad-dht', 'ring'] }
}

const HALLEY: RunnerSupport = {
  why: 'whole nodes run Halley, which decides this itself',
  free: [
    ...REAL_HALLEY.free,
    'bandwidth',
    'odd',
    'upkeep',
    ...inGroup('overlay', ['k', 'alpha', 'timeout'])
  ],
  restricted: REAL_HALLEY.restricted
}

const REAL_KAD_DHT: RunnerSupport = {
  why: 'the real nodes run the kad-dht of js-libp2p',
  free: [
    ...ALWAYS,
    'nat',
    ...inGroup('workload', ['targets', 'success']),
    ...inGroup('overlay', ['k', 'replicas', 'alpha', 'paths', 'prefix', 'timeout', 'refresh'])
  ],
  restricted: {
    'overlay.protocol': ['kademlia', 'kad-dht'],
    'overlay.end': ['settled', 'reached'],
    'overlay.routing': ['iterative'],
    'overlay.parallel': ['bounded'],
    'overlay.tables': ['joined'],
    'overlay.proximity': ['none'],
    'overlay.replacement': ['ping']
  }
}

const IN_A_NETWORK =
  /^(?:depth|program|collect|warmup|duration|measured|quorum\..|workload\.(?:objects|payload))$/

/**
 * Whether a field has no effect in a running network. A file may set such a field, so that it also
 * runs with `sim` or `local`, but must not vary it.
 */
export function isIgnoredInNetwork(path: string): boolean {
  return !IN_A_NETWORK.test(path)
}

/**
 * Finds the settings that the runner does not support, each with its error message.
 * @param written the fields that the file sets
 */
export function findUnsupported(
  settings: Settings,
  on: Place,
  written: ReadonlySet<string>
): Unsupported[] {
  const { depth, collect, program, workload } = settings
  if (collect !== undefined && depth === 'nodes' && program === undefined)
    return [{ path: 'collect', text: 'collect needs a program, whose onGet returns the rows' }]
  if (on === 'network') {
    const text = '--on network runs measuring objects: write program, collect and workload.objects'
    const isComplete = collect !== undefined && program !== undefined && workload.objects !== 0
    return isComplete ? [] : [{ path: 'collect', text }]
  }
  if (depth === 'overlay' && on === 'sim') return unsupportedByModel(settings, written)
  return [...unsupportedFields(settings, on, written), ...unsupportedValues(settings, on, written)]
}

function unsupportedByModel(settings: Settings, written: ReadonlySet<string>): Unsupported[] {
  const { overlay } = settings
  const nodes = nodesToCheck(settings)
  const keepsAllTables = !overlay.halley || overlay.tables === 'joined'
  if (nodes > MAX_TABLES && keepsAllTables) {
    const text = `nodes is ${nodes}; more than ${MAX_TABLES} need overlay.halley, and tables that are not joined`
    return [{ path: 'nodes', text }]
  }
  if (!hasPhaseWithoutObjects(settings)) return []
  return ['workload.popularity', 'cache.at']
    .filter((path) => written.has(path))
    .map((path) => ({ path, text: `${path} is about objects: write workload.objects as well` }))
}

/** The size of a trace is checked when it is read, so it counts as 0 here. */
function nodesToCheck(settings: Settings): number {
  return hasTrace(settings) ? 0 : settings.nodes
}

function hasPhaseWithoutObjects({ phases }: Settings): boolean {
  return phases.some(({ workload }) => workload.objects === 0)
}

/** How messages name the runner. */
function runnerName({ depth }: Settings, on: Place): string {
  return on === 'sim' ? `depth: ${depth}` : `--on ${on}`
}

/** The written fields that the runner's production code decides by itself. */
function unsupportedFields(
  settings: Settings,
  on: 'sim' | 'local',
  written: ReadonlySet<string>
): Unsupported[] {
  const { depth } = settings
  const real = depth === 'nodes' ? REAL_HALLEY : REAL_KAD_DHT
  const { why, free, restricted } = on === 'sim' ? HALLEY : real
  const hints = Object.entries(depth === 'nodes' ? ALTERNATIVES : {})
  const where = runnerName(settings, on)
  return [...written].flatMap((path): Unsupported[] => {
    if (free.some((one) => path === one || path.startsWith(`${one}.`))) return []
    const value = valueAt(settings, path)
    const possible = restricted[path]
    if (possible?.includes(String(value))) return []
    const instead = possible === undefined ? '' : `; possible: ${possible.join(', ')}`
    const what = possible === undefined ? path : `${path}: ${value}`
    const reason = hints.find(([prefix]) => path.startsWith(prefix))?.[1] ?? why
    return [{ path, text: `${what} is not possible with ${where}: ${reason}${instead}` }]
  })
}

/** Values that are beyond the limits of production code, or that do not fit together. */
function unsupportedValues(
  settings: Settings,
  on: 'sim' | 'local',
  written: ReadonlySet<string>
): Unsupported[] {
  const { depth, overlay, quorum, phases, program } = settings
  const nodes = nodesToCheck(settings)
  const where = runnerName(settings, on)
  const found: Unsupported[] = []
  const refuse = (path: string, text: string): unknown => found.push({ path, text })
  if (nodes > MAX_NODES[on])
    refuse('nodes', `nodes is ${nodes}; with ${where} at most ${MAX_NODES[on]} are possible`)
  if ('roundTrips' in overlay.timeout && written.has('overlay.timeout'))
    refuse('overlay.timeout', `with ${where}, overlay.timeout needs a time such as 1500 ms`)
  const { n = DEFAULT_COPIES, r = 1, w = 1 } = quorum
  if (Math.max(r, w) > n)
    refuse(
      r > n ? 'quorum.r' : 'quorum.w',
      `an object has n = ${n} copies, so nobody can wait for ${Math.max(r, w)}; a sweep can list what fits: quorum: [3/2/2, 3/1/1]`
    )
  if (program !== undefined && phases.some(({ workload }) => workload.size > MAX_STATE_BYTES))
    refuse('workload.size', 'workload.size: an object with a program has at most 100 kB')
  if (depth === 'nodes' && hasPhaseWithoutObjects(settings))
    refuse(
      written.has('workload.objects') ? 'workload.objects' : 'depth',
      'whole nodes are asked for objects: write how many there are, such as workload.objects: 100'
    )
  return found
}

/** The fields, and groups of fields, that only whole nodes have. */
const OF_WHOLE_NODES = [...fieldsByPath(FIELDS)].flatMap(([path, { only }]) =>
  only?.[0] === 'depth' ? path.replace(/distribution$/, '') : []
)

/**
 * The written fields that have no effect at a simulated variant's `depth`. They occur in a file
 * that compares the overlay model with whole nodes.
 */
export function findIgnored(settings: Settings, written: ReadonlySet<string>): string[] {
  const { depth, overlay } = settings
  const paths =
    depth === 'nodes'
      ? findUnsupported(settings, 'sim', written).map(({ path }) => path)
      : [...written].filter((path) => OF_WHOLE_NODES.some((one) => path.startsWith(one)))
  // Each depth has its own field for the number of copies. Nothing is lost if both say the same.
  const haveSameCopies = overlay.replicas === copiesOf({ ...settings, depth: 'nodes' })
  return paths.filter(
    (path) => !(haveSameCopies && ['overlay.replicas', 'quorum.n'].includes(path))
  )
}

/** Whether a trace decides how many nodes there are, and when they come and leave. */
export function hasTrace({ phases }: Settings): boolean {
  return phases[0]?.churn.trace !== undefined
}

/**
 * The written fields that have no effect because of a churn trace. If a phase has `joins`, the
 * distributions of sessions still apply, to the nodes that join.
 */
export function findReplaced(settings: Settings, written: readonly string[]): string[] {
  if (!hasTrace(settings)) return []
  const hasJoins = settings.phases.some(({ joins }) => joins > 0)
  const isDrawn = (path: string) => /^churn\.(?:sessions|absences|rate|start)\b/.test(path)
  return written.filter((path) => path === 'nodes' || (isDrawn(path) && !hasJoins))
}

/** How many nodes store an object. */
export function copiesOf({ depth, overlay, quorum }: Settings): number {
  return depth === 'nodes' ? (quorum.n ?? DEFAULT_COPIES) : overlay.replicas
}

function valueAt(settings: object, path: string): unknown {
  return path
    .split('.')
    .reduce((part: unknown, name) => (part as Record<string, unknown>)[name], settings)
}
