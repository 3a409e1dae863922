// The schema of an experiment file: a table of the fields that describe the network and its
// workload. The parser's error messages and the list in docs/reference/lab.md come from this table.
// A run's settings are its values, with defaults filled in and sweeps resolved.
//
// A field's `read` returns `{ value }`, or `{ wrong }` with a hint, which is empty if `allowed`
// says enough. In `per`, `Peer` stands for a user's protocol that extends no built-in one. A layer
// is the set of fields that one place of the file sets (layers.ts).
import {
  joinWithOr,
  type Outcome,
  readCount,
  readNumber,
  readRate,
  readShare,
  readSize,
  readSpeed,
  readTime,
  showTime
} from './quantities.ts'

export interface Field<T> {
  /** One sentence for the manual. */
  readonly text: string
  /** The allowed values, for error messages: `an integer from 1 to 1000`. */
  readonly allowed: string
  read(written: string): Outcome<T>
  /** A value as it is written in a file. */
  show(value: T): string
  readonly fallback: Fallback<T>
  /** The field applies only if the field at `path` has one of these values. */
  readonly only?: readonly [path: string, ...values: string[]]
}

interface Fallback<T> {
  readonly value: T
  /** Protocol-specific defaults. */
  readonly per?: Readonly<Record<string, T>>
  /** The default is the value of this field, if the protocol has no default of its own. */
  readonly like?: string
}

type More<T> = Partial<Pick<Fallback<T>, 'per' | 'like'>> & Partial<Pick<Field<T>, 'only'>>

function field<T>(
  text: string,
  allowed: string,
  read: (written: string) => Outcome<T>,
  value: T,
  { only, ...more }: More<T> = {},
  show: (value: T) => string = String
): Field<T> {
  return { text, allowed, read, show, fallback: { value, ...more }, ...(only && { only }) }
}

/**
 * Returns a function that defines fields for one kind of quantity, such as times. That function
 * takes the field's default (undefined if it is optional), its bounds, and its sentence for the
 * manual.
 */
function quantity(
  read: (written: string) => Outcome<number>,
  what: string,
  show: (value: number) => string = String
) {
  return <T extends number | undefined>(
    value: T,
    [low, high, allowed = '']: readonly [low: number, high: number, allowed?: string],
    text: string,
    more: More<number | T> = {}
  ): Field<number | T> =>
    field<number | T>(
      text,
      `${what}${allowed && (allowed.startsWith('from') ? ` ${allowed}` : `, ${allowed}`)}`,
      (written) => {
        const outcome = read(written)
        const isOut = 'value' in outcome && (outcome.value < low || outcome.value > high)
        return isOut ? { wrong: '' } : outcome
      },
      value,
      more,
      (shown) => (shown === undefined ? '' : show(shown))
    )
}

const DAYS = 86_400_000
const time = quantity(readTime, 'a time such as 500 ms, 1000 s, 30 min or 2 h', showTime)
const share = quantity(readShare, 'a share such as 5 %', (value) => `${100 * value} %`)
const size = quantity(readSize, 'a size such as 20 bytes or 1 kB', (value) => `${value} bytes`)
const rate = quantity(readRate, 'a rate such as 10 /s or 5 /min')
const speed = quantity(readSpeed, 'a speed such as 512 kbit/s or 10 Mbit/s')
const real = quantity(readNumber, 'a number')

function count<T extends number | undefined>(
  value: T,
  [low, high]: readonly [low: number, high: number],
  text: string,
  more?: More<number | T>
): Field<number | T> {
  return quantity(readCount, 'a whole number')(
    value,
    [low, high, `from ${low} to ${high}`],
    text,
    more
  )
}

/** Several integers. */
function counts(text: string, more?: More<readonly number[]>): Field<readonly number[]> {
  const read = (written: string): Outcome<readonly number[]> => {
    const value = written.split('/').map(Number)
    return value.every((one) => Number.isInteger(one) && one > 0 && one <= 1_000)
      ? { value }
      : { wrong: '' }
  }
  return field<readonly number[]>(
    text,
    'whole numbers up to 1000, such as 128/64',
    read,
    [],
    more,
    (value) => value.join('/')
  )
}

/** How often something is done. */
function interval(value: number, text: string, more?: More<number>): Field<number> {
  const read = (written: string): Outcome<number> =>
    normalizeWord(written) === 'never' ? { value: 0 } : readTime(written)
  const show = (ms: number): string => (ms === 0 ? 'never' : showTime(ms))
  const bounds = [0, 365 * DAYS, 'or never'] as const
  return quantity(read, 'a time such as 30 min', show)(value, bounds, text, more) as Field<number>
}

function choice<const T extends string>(
  values: readonly T[],
  value: T,
  text: string,
  more?: More<T>
): Field<T> {
  const read = (written: string): Outcome<T> => {
    const found = values.find((one) => normalizeWord(one) === normalizeWord(written))
    return found === undefined ? { wrong: '' } : { value: found }
  }
  return field<T>(text, joinWithOr(values), read, value, more)
}

function yesNo(value: boolean, text: string, more?: More<boolean>): Field<boolean> {
  const words: Readonly<Record<string, boolean>> = {
    yes: true,
    no: false,
    true: true,
    false: false
  }
  const read = (written: string): Outcome<boolean> => {
    const word = written.toLowerCase()
    return Object.hasOwn(words, word) ? { value: words[word] as boolean } : { wrong: '' }
  }
  return field(text, 'yes or no', read, value, more, (one) => (one ? 'yes' : 'no'))
}

const anyText = (value: string): Outcome<string> => ({ value })

/**
 * The `allowed` text of a field that names a file. The path is relative to the experiment file.
 * layers.ts recognises such a field by this text, and makes the path absolute.
 */
export const FILE = 'the path of a file'

function file(text: string, more?: More<string | undefined>): Field<string | undefined> {
  return field<string | undefined>(text, FILE, anyText, undefined, more, () => '')
}

export function isProtocolFile(name: string): boolean {
  return /\.m?[jt]s$/.test(name)
}

/** The name of a built-in protocol, or the file of a user's. The reader makes its path absolute. */
function orFile(names: Field<string>): Field<string> {
  const read = (written: string) =>
    isProtocolFile(written) ? { value: written } : names.read(written)
  return { ...names, allowed: `${names.allowed}; or a .ts or .js file`, read }
}

/** A request timeout: a fixed time, or a multiple of the round-trip time to the peer. */
export type Timeout = { readonly ms: number } | { readonly roundTrips: number }

function timeout(value: Timeout, text: string): Field<Timeout> {
  const read = (written: string): Outcome<Timeout> => {
    const trips = /^(.*\d)\s*(?:rtts?|round trips?)$/i.exec(written)
    const outcome = trips === null ? readTime(written) : readNumber(trips[1] as string)
    if ('wrong' in outcome) return outcome
    if (outcome.value <= 0) return { wrong: '' }
    return { value: trips === null ? { ms: outcome.value } : { roundTrips: outcome.value } }
  }
  return field(
    text,
    'a time such as 1500 ms, or 3 rtt for three round trips',
    read,
    value,
    {},
    (one) => ('ms' in one ? showTime(one.ms) : `${one.roundTrips} rtt`)
  )
}

function readCollect(written: string): Outcome<number | 'end'> {
  if (normalizeWord(written) === 'end') return { value: 'end' }
  const outcome = readTime(written.replace(/^every /i, ''))
  return 'value' in outcome && outcome.value < 1_000 ? { wrong: '' } : outcome
}

const DISTRIBUTIONS = ['none', 'constant', 'exponential', 'weibull', 'pareto', 'lognormal'] as const

/**
 * The fields of a distribution of times or sizes. Exactly one of mean, median and scale sets its
 * magnitude.
 */
function random(
  path: string,
  what: string,
  none: string,
  quantity: typeof time = time,
  bounds: readonly [low: number, high: number, allowed?: string] = [1, 36_500 * DAYS],
  more?: Pick<Field<'none'>, 'only'>
) {
  const only = [`${path}.distribution`, ...DISTRIBUTIONS.slice(1)] as const
  return {
    distribution: choice(
      DISTRIBUTIONS,
      'none',
      `The distribution of ${what}; \`none\`: ${none}. With a mean alone: exponential.`,
      more
    ),
    mean: quantity(undefined, bounds, `Their mean.`, { only }),
    median: quantity(undefined, bounds, `Their median, in place of the mean.`, { only }),
    scale: quantity(
      undefined,
      bounds,
      `The scale of the distribution (of Pareto: the minimum), in place of the mean.`,
      { only }
    ),
    shape: real(undefined, [0.05, 50, 'from 0.05 to 50'], 'The shape (of the log-normal: sigma).', {
      only: [`${path}.distribution`, 'weibull', 'pareto', 'lognormal']
    })
  }
}

/** The largest object in bytes: a plain value, and the state of one with handlers (a `program`). */
export const MAX_BYTES = 1_048_576
export const MAX_STATE_BYTES = 100_000

const OBJECT_BYTES = [1, MAX_BYTES, 'up to 1 MiB'] as const

// Conditions for `only`. Each has the path of a field, followed by the values of that field with
// which the dependent field applies.
const NODES = ['depth', 'nodes'] as const
const XOR = ['overlay.protocol', 'kademlia', 'kad-dht', 'pastry'] as const
const TABLES = [...XOR, 'chord'] as const
const OBSERVED = ['observe.from', 'inside', 'outside'] as const
const OUTSIDE = ['observe.from', 'outside'] as const
const CHORD = ['overlay.protocol', 'chord'] as const
const ITERATIVE = ['overlay.routing', 'iterative'] as const

/** A default of 1, for the protocols that use one node where Kademlia uses several. */
const SINGLE = { chord: 1, pastry: 1, ring: 1, Peer: 1 }

export const FIELDS = {
  /** Whether only the routing is simulated, or whole nodes. */
  depth: choice(
    ['overlay', 'nodes'],
    'overlay',
    '`overlay`: a model of routing alone, for up to 100,000 nodes. `nodes`: whole nodes with their objects, up to 1,000.'
  ),
  /** How many nodes are online, on average. */
  nodes: count(
    1_000,
    [2, 1_000_000],
    'Nodes online, on average. More than 100,000 need `overlay.halley`. A `churn.trace` replaces it.'
  ),
  /** The milliseconds before the measurement begins. */
  warmup: time(0, [0, 365 * DAYS], 'Time before the measurement.'),
  /** The length of the measurement, in milliseconds. */
  duration: time(3_600_000, [1, 365 * DAYS], 'Length of the measurement.'),
  /** The share of the nodes that fail together when the measurement begins. */
  failures: share(
    0,
    [0, 0.99],
    'Share of the nodes that fail together when the measurement begins.'
  ),
  /** The round trips between nodes. */
  latency: {
    model: choice(
      ['world', 'plane', 'constant', 'uniform', 'matrix'],
      'world',
      '`world`: sites in four regions; `plane`: nodes anywhere in a square; `constant`: the same everywhere; `uniform`: from 0 to twice the mean; `matrix`: measured ones.'
    ),
    roundTrip: time(
      undefined,
      [0, 600_000, 'up to 10 min'],
      'The mean round trip, to which the model is scaled. Without it, the mean is 100 ms, and a matrix is not scaled.'
    ),
    file: file(
      'Measured round trips in milliseconds: [a matrix, or a list of pairs](#measured-round-trips).',
      {
        only: ['latency.model', 'matrix']
      }
    ),
    format: choice(
      ['table', 'king', 'mking', 'uking'],
      'table',
      'The format of `file`: the lab’s own, or [one of the King data set](#published-round-trips).',
      { only: ['latency.model', 'matrix'] }
    ),
    jitter: share(0, [0, 1, 'up to 100 %'], 'How much a round trip varies, up and down.')
  },
  /** The share of the requests that are lost. */
  loss: share(
    0,
    [0, 0.99, 'below 100 %'],
    'Share of the requests that are lost. With whole or real nodes, TCP retransmits them.'
  ),
  /** The upload rate of a node. Undefined if it is unlimited. */
  bandwidth: speed(
    undefined,
    [1, 1e12],
    'Upload rate of a node, behind which messages queue. Unlimited by default.',
    { only: NODES }
  ),
  /** The nodes that are behind NAT. */
  nat: {
    share: share(
      0,
      [0, 0.95, 'up to 95 %'],
      'Share of the nodes behind NAT, which cannot be dialled.'
    ),
    listed: yesNo(false, 'Whether other nodes add them to their routing tables anyway.')
  },
  /** The nodes that mislead lookups. */
  adversaries: {
    share: share(0, [0, 0.95, 'up to 95 %'], 'Share of the nodes that mislead lookups.'),
    beside: count(
      0,
      [0, 1_000],
      'Extra adversaries that are placed right beside the key of each object, before it is stored: a Sybil or eclipse attack.'
    ),
    ranges: count(
      1,
      [1, 100_000],
      'Address ranges that the adversaries share. Each honest node has its own.'
    ),
    answer: choice(
      ['adversaries', 'forged', 'nothing'],
      'adversaries',
      '`adversaries`: they name the adversaries nearest to the key. `forged`: they invent nodes beside the key, which derails the path. `nothing`: they are silent.'
    )
  },
  odd: {
    share: share(
      0,
      [0, 0.95, 'up to 95 %'],
      'Share of the nodes that differ from the others. Their own requests are not measured.',
      { only: NODES }
    ),
    kind: choice(
      [
        'fewer-copies',
        'more-copies',
        'low-limits',
        'little-storage',
        'clock-ahead',
        'clock-behind',
        'slow-link',
        'one-address'
      ],
      'fewer-copies',
      'How they differ. `fewer-copies`, `more-copies`: N is 1 or 5. `low-limits`: states and code may have 8 bytes. `little-storage`: they store 500 bytes. `clock-ahead`, `clock-behind`: by a day. `slow-link`: a round trip takes 1.8 s more. `one-address`: they share a machine, which fails halfway through the run.',
      { only: NODES }
    )
  },
  /** The file with the code of the objects. Undefined for plain values. */
  program: file(
    'The code of the objects, as for `halley deploy`. Without it, they are plain values.',
    {
      only: NODES
    }
  ),
  collect: field<number | 'end' | undefined>(
    'How often the rows of [measuring objects](../more/lab.md#measuring-with-objects) are collected. With it, `depth` is `nodes`, and there are no other requests unless `workload` asks for them.',
    'end, or a time of at least 1 s',
    readCollect,
    undefined,
    { only: NODES }
  ),
  upkeep: time(
    undefined,
    [1_000, DAYS, 'from 1 s to 1 d'],
    'How often a simulated node pings its neighbours and compares its copies. Without it: every few seconds, as real nodes do. Minutes make long runs faster, but repairs slower.',
    { only: NODES }
  ),
  /** The N, R and W of the objects. */
  quorum: {
    n: count(undefined, [1, 20], 'Copies of an object. Without it: 3.', { only: NODES }),
    r: count(
      undefined,
      [1, 20],
      'Copies that a get waits for. Without it: 2, or `n` if that is less.',
      {
        only: NODES
      }
    ),
    w: count(
      undefined,
      [1, 20],
      'Copies that a put waits for. Without it: 2, or `n` if that is less.',
      {
        only: NODES
      }
    )
  },
  overlay: {
    protocol: orFile(
      choice(
        ['kademlia', 'kad-dht', 'pastry', 'chord', 'ring'],
        'kademlia',
        '`kad-dht`: with the tables and paths of js-libp2p. `pastry`: prefixes of b bits and a leaf set. `ring`: all nodes know each other. A file has [your own protocol](../more/lab-protocols.md), with the defaults of the class that it extends.'
      )
    ),
    k: count(20, [1, 1_000], 'Contacts in a bucket.', { per: { pastry: 1 }, only: XOR }),
    firstBuckets: counts(
      'Contacts in the first buckets, which cover half of the nodes, a quarter, and so on, if they hold more than the others: `128/64/32/16`.',
      { only: ['overlay.protocol', 'kademlia'] }
    ),
    b: count(
      1,
      [1, 8],
      'Bits that a step of the routing table resolves: 2^b - 1 buckets for each digit of b bits.',
      {
        per: { pastry: 4 },
        only: ['overlay.protocol', 'kademlia', 'pastry']
      }
    ),
    prefix: count(
      6,
      [1, 20],
      'Bits of their ids that the nodes in a bucket of kad-dht have in common: its `prefixLength`.',
      { only: ['overlay.protocol', 'kad-dht'] }
    ),
    replicas: count(
      20,
      [1, 1_000],
      'Nodes responsible for a key: those nearest to it. Hops are counted to the first of them.',
      { like: 'overlay.k', per: SINGLE }
    ),
    siblings: count(
      0,
      [0, 1_000],
      'The nearest nodes that each node knows besides its buckets: S/Kademlia’s siblings, Pastry’s leaf set.',
      {
        per: { pastry: 16 },
        only: XOR
      }
    ),
    routing: choice(
      ['iterative', 'recursive'],
      'iterative',
      '`iterative`: the asking node contacts each node itself. `recursive`: each node passes the request on.',
      { per: { pastry: 'recursive', Peer: 'recursive' } }
    ),
    detours: yesNo(true, 'Whether a node tries other contacts if the best one is silent.', {
      only: ['overlay.routing', 'recursive']
    }),
    alpha: count(3, [1, 100], 'Requests of a lookup in flight (α).', {
      per: { 'kad-dht': 10, ...SINGLE },
      only: ITERATIVE
    }),
    parallel: choice(
      ['bounded', 'loose', 'rounds', 'first'],
      'bounded',
      '`bounded`: a new request when one ends. `loose`: α new ones when an answer names nearer nodes, however many are in flight. `rounds`: α new ones when all have ended. `first`: α new ones when the first has answered, and what the others name is ignored (OverSim).',
      { only: ITERATIVE }
    ),
    paths: count(1, [1, 32], 'Disjoint paths of a lookup, each with α requests.', {
      per: { 'kad-dht': 10 },
      only: ['overlay.protocol', 'kademlia', 'kad-dht']
    }),
    halley: yesNo(
      false,
      'Whether nodes run the lookup of Halley itself, which decides how many nodes to ask and when to stop. A table is then filled when it is first used, and the results count only the tables that were used.',
      { only: ['overlay.protocol', 'kademlia'] }
    ),
    perRange: count(
      0,
      [0, 1_000],
      'Contacts from one address range among those that share equally many bits with the node. 0: any number.',
      { only: XOR }
    ),
    end: choice(
      ['reached', 'settled', 'together'],
      'settled',
      '`settled`: a path ends when the nearest nodes that it knows have answered. `together`: the same, for all paths at once. `reached`: the lookup ends when a node responsible for the key has answered.',
      { per: { chord: 'reached', pastry: 'reached', ring: 'reached', Peer: 'reached' }, only: XOR }
    ),
    answers: count(
      20,
      [1, 1_000],
      'For `settled`: how many of the nearest nodes have to answer. A lookup asks no others, or α nodes if that is more.',
      { like: 'overlay.k', per: SINGLE }
    ),
    returned: count(20, [1, 1_000], 'Contacts in an answer.', {
      like: 'overlay.k',
      per: { pastry: 16 },
      only: XOR
    }),
    returnedToPuts: count(
      20,
      [1, 1_000],
      'Contacts in an answer to a node that stores an object.',
      {
        like: 'overlay.returned',
        only: XOR
      }
    ),
    timeout: timeout(
      { ms: 1_000 },
      'How long a node waits for an answer. `3 rtt` are three round trips to the node that it has asked.'
    ),
    handshake: count(
      0,
      [0, 10],
      'Extra round trips to connect to a node that is not a contact: 3 for TCP with encryption. Halley’s lookups of keys need none.'
    ),
    attempts: count(1, [1, 100], 'Unanswered requests after which a contact leaves the table.'),
    replacement: choice(
      ['keep', 'ping', 'newest'],
      'keep',
      'For a full bucket that meets a new node. `keep`: the old contacts stay. `ping`: the least recently seen stays if it answers a ping. `newest`: it is evicted.',
      { only: XOR }
    ),
    learn: choice(
      ['contacts', 'heard'],
      'contacts',
      'Which nodes enter a table: nodes that asked or answered, or also nodes that an answer named.',
      { only: XOR }
    ),
    refresh: interval(
      3_600_000,
      'After this time without a lookup in it, a bucket is refreshed by one.',
      {
        only: XOR
      }
    ),
    tables: choice(
      ['random', 'balanced', 'joined', 'hypercube'],
      'random',
      'The tables at the start. `random`: buckets filled from all nodes; `balanced`: evenly spread in each bucket; `joined`: nodes join one at a time; `hypercube`: contacts that differ from the node in one digit alone, or nearly.',
      { only: XOR }
    ),
    proximity: choice(
      ['none', 'neighbours', 'routes', 'both'],
      'none',
      '`neighbours`: buckets and fingers prefer near nodes (PNS). `routes`: lookups ask the nearest of equally good nodes first (PR).',
      { only: TABLES }
    ),
    ids: choice(
      ['random', 'even'],
      'random',
      'The initial ids. `even`: equally spaced, as in a full id space.'
    ),
    static: yesNo(
      false,
      'Tables never change, even when nodes fail. Papers measure static resilience this way.',
      {
        only: TABLES
      }
    ),
    coordinates: yesNo(
      false,
      'Whether nodes learn network coordinates (Vivaldi), which `overlay.proximity` then uses instead of true round trips.'
    ),
    successors: count(16, [1, 1_000], 'Length of a node’s successor list.', { only: CHORD }),
    base: count(
      2,
      [2, 256],
      'Fingers divide the circle by this number: 2 for the fingers of the paper.',
      {
        only: CHORD
      }
    ),
    stabilize: interval(
      0,
      'How often a node asks its successor (Chord), or a sibling, for its neighbours.',
      {
        per: { chord: 30_000, pastry: 30_000 },
        only: ['overlay.protocol', 'chord', 'pastry', 'kademlia', 'kad-dht']
      }
    ),
    fixFingers: interval(600_000, 'How often a node looks up all its fingers again.', {
      only: CHORD
    }),
    spread: time(5_000, [0, 365 * DAYS], 'Time until all nodes know of a join or departure.', {
      only: ['overlay.protocol', 'ring']
    })
  },
  churn: {
    sessions: random('churn.sessions', 'session lengths', 'nobody leaves'),
    absences: random('churn.absences', 'absences', 'a new node replaces them at once'),
    rate: rate(
      undefined,
      [1e-6, 1e4],
      'Nodes that leave, and as many that join, in place of `sessions`. Stays are exponential.'
    ),
    identity: choice(
      ['new', 'same'],
      'new',
      'Whether nodes come back with a new id, or with their id and table.'
    ),
    start: choice(
      ['steady', 'fresh'],
      'steady',
      '`steady`: the first sessions are [already in progress](#a-steady-start). `fresh`: all begin at the start.'
    ),
    graceful: share(
      0,
      [0, 1, 'up to 100 %'],
      'Share of the leaving nodes that tell their contacts, and hand their objects over where the protocol does that. `failures` never do.'
    ),
    trace: file(
      'Sessions from a file, in place of `nodes` and the distributions: [a table](../more/lab-live.md#traces) of nodes, and when they come and leave.'
    ),
    format: choice(
      ['table', 'avt', 'evt', 'fta'],
      'table',
      'The format of `trace`: the lab’s own, or [a published one](../more/lab-live.md#published-traces).'
    ),
    skip: time(
      0,
      [0, 36_500 * DAYS],
      'The beginning of `trace` that is [left out](../more/lab-live.md#traces-that-begin-with-few-nodes). Unlike `warmup`, it is not simulated.'
    ),
    fill: yesNo(
      true,
      'Whether a `trace` that begins with few nodes, as a crawler’s does, is [filled up](../more/lab-live.md#traces) before objects are stored. `no` keeps it as it is.'
    )
  },
  /** The requests that the nodes make. */
  workload: {
    every: time(60_000, [1, 365 * DAYS], 'Mean time between two requests of a node (exponential).'),
    rate: rate(undefined, [1e-6, 1e6], 'Requests of all nodes together, in place of `every`.'),
    lookups: count(
      undefined,
      [1, 100_000_000],
      'Requests in each phase, evenly spaced, in place of `every`.'
    ),
    targets: choice(
      ['keys', 'nodes'],
      'keys',
      'Look up random keys, or the ids of nodes that are online.'
    ),
    success: choice(
      ['any', 'nearest', 'all'],
      'any',
      'A lookup succeeds if it finds any of the nodes responsible for the key, the nearest one, or all.'
    ),
    until: choice(
      ['answer', 'arrival', 'reply'],
      'answer',
      'When the clock stops. `answer`: the asking node has found the node. `arrival`: a message to that node has arrived there. `reply`: its reply is back.'
    ),
    timeout: time(60_000, [1, 1 * DAYS], 'A lookup that takes longer has failed.'),
    failed: time(
      undefined,
      [1, 1 * DAYS],
      'The latency recorded for a failed lookup. Without it: how long it took.'
    ),
    objects: count(
      0,
      [0, 1_000_000],
      'Objects stored before the run, at the nodes that a lookup finds. Requests are then gets, which succeed if they reach a holder.'
    ),
    popularity: real(
      0,
      [0, 5, 'from 0 to 5'],
      'The Zipf exponent of the objects’ popularity; 0: uniform.'
    ),
    republish: interval(
      0,
      'How often each object is stored again, at the nodes that a lookup then finds.'
    ),
    puts: share(
      0,
      [0, 1, 'up to 100 %'],
      'Share of the requests that are puts. With a program, they go to its onUpdate.',
      {
        only: NODES
      }
    ),
    payload: field<string | undefined>(
      'The argument of each get, as text or JSON. The handler reads it as `caller.payload`.',
      'a text that does not begin with /',
      (value) => (value.startsWith('/') ? { wrong: '' } : { value }),
      undefined,
      { only: NODES }
    ),
    size: size(100, OBJECT_BYTES, 'Size of an object.', { only: NODES }),
    sizes: random(
      'workload.sizes',
      'the sizes of objects, up to 1 MiB',
      'all have `size`',
      size,
      OBJECT_BYTES,
      { only: NODES }
    )
  },
  /** Which nodes cache an object after a get. */
  cache: {
    at: choice(
      ['none', 'asker', 'nearest', 'path'],
      'none',
      'Who caches an object after a get. `asker`: the asking node. `nearest`: the nearest node that did not have it (Kademlia). `path`: the asking node, and all that were asked (PAST, CFS).'
    ),
    lifetime: time(3_600_000, [1, 365 * DAYS], 'How long they keep it.', {
      only: ['cache.at', 'asker', 'nearest', 'path']
    })
  },
  observe: {
    from: choice(
      ['nobody', 'inside', 'outside'],
      'nobody',
      'Who measures how long nodes stay: their neighbours, or a program that dials them from outside.'
    ),
    every: time(600_000, [1_000, 365 * DAYS], 'How often.', { only: OBSERVED }),
    lost: share(
      0.02,
      [0, 0.99, 'below 100 %'],
      'Share of the dials from outside that fail although the node is there.',
      { only: OUTSIDE }
    ),
    again: yesNo(
      true,
      'Whether a node that is seen again after a missed probe begins another lifetime.',
      {
        only: OUTSIDE
      }
    ),
    contact: time(
      7_200_000,
      [1_000, 365 * DAYS],
      'The outside observer cannot dial a node behind NAT. This is how often such a node contacts the observer, on average.',
      { only: OUTSIDE }
    )
  },
  /** The sizes of messages. */
  messages: {
    header: size(60, [0, 65_536, 'up to 64 KiB'], 'Size of a request, or of an empty answer.'),
    contact: size(26, [0, 65_536, 'up to 64 KiB'], 'What each contact adds to an answer.')
  },
  parameters: {
    NAME: field<string | undefined>(
      'A [parameter of your own protocol](../more/lab-protocols.md#parameters).',
      'a number, quantity, yes, no or text',
      anyText,
      undefined
    )
  }
}

/** What a phase can change. */
export const PHASE_FIELDS = {
  duration: time(600_000, [1, 365 * DAYS], 'How long the phase lasts.'),
  measured: yesNo(true, 'Whether its lookups are reported.'),
  failures: share(0, [0, 0.99], 'Share of the nodes that fail together when it begins.'),
  joins: share(0, [0, 100], 'Nodes that join together when it begins, as a share of the network.'),
  churn: FIELDS.churn,
  workload: FIELDS.workload
}

export const PUBLISHED = yesNo(true, 'Whether an expectation is from the experiment’s source.')
export const BASIS = choice(
  ['stated', 'figure', 'derived', 'unchecked'],
  'unchecked',
  'How a number was taken from its source.'
)

type ValuesOf<T> = { readonly [K in keyof T]: T[K] extends Field<infer V> ? V : ValuesOf<T[K]> }

/** Makes fields optional that the settings in older result folders may lack. */
type Lacking<T, Key extends keyof T> = Omit<T, Key> & Partial<Pick<T, Key>>

export interface Phase extends Omit<ValuesOf<typeof PHASE_FIELDS>, 'churn'> {
  readonly name: string
  readonly churn: Settings['churn']
}

export interface Settings
  extends Omit<
    ValuesOf<typeof FIELDS>,
    'parameters' | 'odd' | 'overlay' | 'collect' | 'upkeep' | 'observe' | 'churn' | 'latency'
  > {
  /** Stored settings may lack `fill` and `format`. */
  readonly churn: Lacking<ValuesOf<typeof FIELDS.churn>, 'fill' | 'format'>
  /** The round trips between nodes. Stored settings may lack `format`. */
  readonly latency: Lacking<ValuesOf<typeof FIELDS.latency>, 'format'>
  /**
   * The milliseconds between two collections of the rows of measuring objects, or `end` for a
   * single one.
   */
  readonly collect?: number | 'end' | undefined
  /**
   * The milliseconds between two rounds in which a simulated node pings its neighbours and compares
   * its copies.
   */
  readonly upkeep?: number | undefined
  /** Stored settings may lack `again`. */
  readonly observe: Omit<ValuesOf<typeof FIELDS.observe>, 'again'> & { readonly again?: boolean }
  /** Stored settings may lack `halley`. */
  readonly overlay: Omit<ValuesOf<typeof FIELDS.overlay>, 'halley'> & { readonly halley?: boolean }
  /** Stored settings may lack it. */
  readonly odd?: ValuesOf<typeof FIELDS.odd>
  /** The parameters of a user's protocol that the experiment sets. */
  readonly parameters: Readonly<Record<string, number | boolean | string>>
  /** The phases, in order. If the file has none, they are the warm-up and the measured time. */
  readonly phases: readonly Phase[]
}

/**
 * Mutually exclusive fields. A layer sets at most one of each group, and overrides the choice of
 * earlier layers.
 */
export const EXCLUSIVE_FIELDS: readonly (readonly string[])[] = [
  ['workload.every', 'workload.rate', 'workload.lookups'],
  ['churn.sessions.mean', 'churn.sessions.median', 'churn.sessions.scale', 'churn.rate'],
  ['churn.absences.mean', 'churn.absences.median', 'churn.absences.scale'],
  ['workload.size', 'workload.sizes.mean', 'workload.sizes.median', 'workload.sizes.scale']
]

/** The fields by their paths: `overlay.k`. */
export function fieldsByPath(fields: object, prefix = ''): Map<string, Field<unknown>> {
  const found = new Map<string, Field<unknown>>()
  for (const [name, one] of Object.entries(fields))
    if (isField(one)) found.set(prefix + name, one)
    else for (const [path, inner] of fieldsByPath(one, `${prefix}${name}.`)) found.set(path, inner)
  return found
}

function isField(one: object): one is Field<unknown> {
  return 'allowed' in one && typeof one.allowed === 'string'
}

/** `log-normal`, `Log normal` and `lognormal` are one word. */
function normalizeWord(word: string): string {
  return word.toLowerCase().replace(/[-_ ]/g, '')
}
