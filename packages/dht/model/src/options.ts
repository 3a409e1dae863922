// The options of a node, each in one row. The flags of `halley start` and their help, the checks of createNode, its declarations and
// docs/reference/options.md all come from these tables. To add an option, add a row and run `npm run interfaces`.
//
// The tables are in the model because the command line reads them without loading the network or the disk.
import { MEMBER_WEIGHT, REPLICAS, TTL_MS } from './limits.ts'
import { OUTAGE_MS, STAND_IN_MS } from './neighbour-times.ts'
import { HIGHEST_OBJECT_LIMITS, OBJECT_LIMITS, type ObjectLimits } from './object-limits.ts'
import { DEFAULT_QUORUM } from './quorum.ts'

export type Bounds = readonly [min: number, max: number]

type OptionType =
  /** A `name` has no spaces. */
  | { readonly type: 'switch' | 'text' | 'name' | 'list' }
  /** In milliseconds. Its flag takes text such as `90s`. */
  | { readonly type: 'duration'; readonly mayBeZero?: true }
  | { readonly type: 'choice'; readonly choices: readonly string[] }
  /** An integer. If it may be 0, the flag spells that `off`. */
  | { readonly type: 'number'; readonly range: Bounds }

export type OptionRow = OptionType & {
  readonly flag: string
  /** A value, or a description if the default depends on something else. */
  readonly default?: number | string
  /** The name of another option in backticks becomes its flag in `--help`. */
  readonly text: string
  /** The option is refused unless the placement is `ring`. */
  readonly ringOnly?: true
}

export type OptionTable = Readonly<Record<string, OptionRow>>

const { n, r, w } = DEFAULT_QUORUM

/** Options of createNode, and flags of `halley put` and `set` as well. */
export const QUORUM_OPTIONS = {
  n: {
    flag: '--n <count>',
    type: 'number',
    range: [1, REPLICAS],
    default: n,
    text: 'replicas of an object'
  },
  r: {
    flag: '--r <count>',
    type: 'number',
    range: [1, REPLICAS],
    default: `${r}, or \`n\` if that is less`,
    text: 'replicas that a read waits for, not more than `n`'
  },
  w: {
    flag: '--w <count>',
    type: 'number',
    range: [1, REPLICAS],
    default: `${w}, or \`n\` if that is less`,
    text: 'replicas that a write waits for, not more than `n`'
  }
} as const satisfies OptionTable

/** Options of createNode. */
export const NODE_OPTIONS = {
  listen: {
    flag: '--listen <multiaddr>',
    type: 'list',
    default: 'port 0 on loopback',
    text: 'address for other nodes, such as `/ip4/0.0.0.0/tcp/4001`, or with `/ws` at the end for WebSocket; port 0 reuses the port of the last start, or takes a free one'
  },
  announce: {
    flag: '--announce <multiaddr>',
    type: 'list',
    default: 'the addresses of `listen`',
    text: 'address at which other nodes reach this one, if it is behind NAT or a proxy, or in a container'
  },
  bootstrap: {
    flag: '--bootstrap <multiaddr>',
    type: 'list',
    default: 'none, a new network',
    text: 'address of a node to join'
  },
  mdns: { flag: '--mdns', type: 'switch', text: 'find other nodes on the local network by multicast' },
  upnp: {
    flag: '--upnp',
    type: 'switch',
    text: 'ask the router to forward the port of `listen` to this machine, so that others can dial the node'
  },
  relay: {
    flag: '--relay <connections>',
    type: 'number',
    range: [0, 65_535],
    default: 128,
    text: 'connections to relay at a time between nodes that cannot dial each other; only a node that can be dialled relays'
  },
  relayBytes: {
    flag: '--relay-bytes <bytes>',
    type: 'number',
    range: [1_000, 10_000_000_000],
    default: 1_000_000,
    text: 'bytes to relay per second, for all these connections together'
  },
  cluster: {
    flag: '--cluster <name>',
    type: 'name',
    default: 'none',
    text: 'name of the cluster; nodes with another name are refused'
  },
  secretOptional: {
    flag: '--secret-optional',
    type: 'switch',
    text: 'accept nodes without the secret as well, while it is introduced'
  },
  allowExport: {
    flag: '--allow-export <id>',
    type: 'list',
    default: 'none; with a secret or on loopback all nodes may, whatever is listed',
    text: 'id of a trusted node, which may list, read and replace all copies of this one, as exports, imports and counts of instances need; * trusts every stranger'
  },
  allowQuery: {
    flag: '--allow-query <id>',
    type: 'list',
    default: 'the nodes that may export',
    text: 'id of a node that may read the entries of all indexes, as queries and unique keys need; * for all'
  },
  placement: {
    flag: '--placement <name>',
    type: 'choice',
    choices: ['xor', 'ring'],
    default: 'xor',
    text: 'how keys are assigned to nodes: by distance in an open overlay, or in a ring of known members; the same at all nodes'
  },
  visitor: {
    flag: '--visitor',
    type: 'switch',
    text: 'take part without storing: serve requests, but be the home of no object; not in a ring'
  },
  leaveOnStop: {
    flag: '--leave-on-stop',
    type: 'switch',
    text: 'leave for good when stopped: first hand over all copies and places in groups, also with a data folder; not in a ring'
  },
  weight: {
    flag: '--weight <number>',
    type: 'number',
    range: [1, MEMBER_WEIGHT],
    default: 1,
    ringOnly: true,
    text: 'ring: share of the keys, relative to the weights of other members'
  },
  zone: {
    flag: '--zone <name>',
    type: 'text',
    ringOnly: true,
    text: 'ring: name of a group that fails together, such as a rack; copies go to distinct zones'
  },
  strict: {
    flag: '--strict',
    type: 'switch',
    ringOnly: true,
    text: "ring: fresh reads; refuse requests that reach fewer than R or W of an object's own nodes; the same at all nodes. Two conflicting writes can still both succeed"
  },
  rejoin: { flag: '--rejoin', type: 'switch', ringOnly: true, text: 'ring: join again after having left' },
  ...QUORUM_OPTIONS,
  compact: {
    flag: '--compact',
    type: 'switch',
    text: 'before the start, give the disk space of deleted objects back; that needs room for a copy of the others'
  },
  moved: {
    flag: '--moved',
    type: 'switch',
    text: 'the data folder was copied from a stopped node that has not run since: objects keep their local state'
  },
  refill: {
    flag: '--refill',
    type: 'switch',
    text: 'if the data file is damaged, rename it and fetch the objects from the other nodes; the node keeps its identity'
  },
  operatorKeys: {
    flag: '--operator-key <public>',
    type: 'list',
    default: 'none',
    text: 'public key of an operator, as keygen prints it; objects with code that it signed may address other keys'
  },
  revokedKeys: {
    flag: '--revoke <public>',
    type: 'list',
    default: 'none',
    text: 'public key of an operator whose signatures are no longer accepted'
  },
  jwtKeys: {
    flag: '--jwt-keys <url-or-file>',
    type: 'name',
    default: 'none',
    text: 'public keys (JWKS) of the identity provider with whose JWTs users sign in'
  },
  jwtIssuer: {
    flag: '--jwt-issuer <issuer>',
    type: 'name',
    text: 'with `jwtKeys`: the exact issuer (iss) of these JWTs'
  },
  jwtAudience: {
    flag: '--jwt-audience <audience>',
    type: 'list',
    text: 'with `jwtKeys`: the name of your application or API at the provider, which these JWTs have as their audience (aud)'
  },
  workers: {
    flag: '--workers <count>',
    type: 'number',
    range: [1, 64],
    default: 'one fewer than the cores, at least 1',
    text: 'number of threads that run handlers'
  }
} as const satisfies OptionTable

/** Flags whose defaults the gateway needs. */
export const HTTP_OPTIONS = {
  connections: {
    flag: '--http-connections <count>',
    type: 'number',
    range: [1, 1_000_000],
    default: 1_024,
    text: 'HTTP clients that may be connected at once'
  }
} as const satisfies OptionTable

function limit(name: keyof ObjectLimits, flag: string, text: string) {
  const range: Bounds = [1, HIGHEST_OBJECT_LIMITS[name]]
  const deployed = name === 'codeBytes' ? '' : '; deployed code has the maximum unless this is set'
  return { flag, type: 'number', range, default: OBJECT_LIMITS[name], text: text + deployed } as const
}

/** The `limits` of createNode, and flags of `halley try` and `dev` as well. */
export const LIMIT_OPTIONS = {
  instructions: limit('instructions', '--max-instructions <count>', 'instructions of a handler in one event'),
  memoryBytes: limit(
    'memoryBytes',
    '--max-memory <bytes>',
    'memory that a handler may allocate in one event'
  ),
  stateBytes: limit(
    'stateBytes',
    '--max-state <bytes>',
    'size of the state of an object with code, and of its `local`'
  ),
  codeBytes: limit('codeBytes', '--max-code <bytes>', 'size of the code of an object')
} satisfies Record<keyof ObjectLimits, OptionRow>

/** Milliseconds: at most the time of 64 cores. */
const CPU_PER_MINUTE: Bounds = [1, 64 * 60_000]
const DISK_BYTES: Bounds = [1, 999_999_999_999_999]

/** The part of createNode's `tuning` that has flags. The ranges apply to the flags; the library takes any integer from 1, or from 0 with `mayBeZero`. */
export const TUNING_OPTIONS = {
  orderedGroups: {
    flag: '--groups <number>',
    type: 'number',
    range: [1, 1_024],
    default: 16,
    text: 'Raft groups for ordered objects, about five for each node that the cluster may grow to; fixed by its first class or ordered object'
  },
  handlerPercent: {
    flag: '--handler-percent <percent>',
    type: 'number',
    range: [1, 6_400],
    // The other half is for the node's own work on requests.
    default: 50,
    text: 'CPU that handlers may use, in percent of one core; 200 is two cores'
  },
  repairPercent: {
    flag: '--repair-percent <percent>',
    type: 'number',
    range: [1, 100],
    default: 25,
    text: 'time for repair, in percent, while requests keep the node busy; otherwise repair takes what they leave'
  },
  checkEveryMs: {
    flag: '--check-every <duration>',
    type: 'duration',
    default: 7 * 24 * 3_600_000,
    text: 'time in which each stored copy is read once, to find and replace damaged ones'
  },
  standInAfterMs: {
    flag: '--stand-in-after <duration>',
    type: 'duration',
    default: STAND_IN_MS,
    text: 'time for which a node may be down before all its objects are copied to others; without a secret, a minute at most; not in a ring; the same at all nodes'
  },
  outageMs: {
    flag: '--outage-wait <duration>',
    type: 'duration',
    mayBeZero: true,
    default: OUTAGE_MS,
    text: 'time for which a key whose homes have all stopped is refused, and not reported as free; the same at all nodes'
  },
  objectCpuMs: {
    flag: '--object-cpu <ms>',
    type: 'number',
    range: CPU_PER_MINUTE,
    // A sixtieth of a core: 50 of the most expensive gets a minute, or 38,000 trivial ones.
    default: 1_000,
    text: 'CPU time per minute for the handlers of one object'
  },
  objectBytes: {
    flag: '--object-bytes <bytes>',
    type: 'number',
    range: [1, 999_999_999],
    // A hundred of the largest replies.
    default: 10_000_000,
    text: 'bytes per minute that the handlers of one object may send'
  },
  ownerCpuMs: {
    flag: '--owner-cpu <ms>',
    type: 'number',
    range: CPU_PER_MINUTE,
    default: 10_000,
    text: 'CPU time per minute for the handlers of all objects that were put through the same node'
  },
  ownerBytes: {
    flag: '--owner-bytes <bytes>',
    type: 'number',
    range: [1, 9_999_999_999],
    default: 100_000_000,
    text: 'bytes per minute that the handlers of all objects that were put through the same node may send'
  },
  ownerStorageBytes: {
    flag: '--owner-storage <bytes>',
    type: 'number',
    range: DISK_BYTES,
    // Ten million small objects.
    default: 10_000_000_000,
    text: 'storage at this node for all objects that were put through the same node'
  },
  storageBytes: {
    flag: '--storage <bytes>',
    type: 'number',
    range: DISK_BYTES,
    default: 100_000_000_000,
    text: 'storage at this node for all objects'
  },
  replicasAtMost: {
    flag: '--max-n <copies>',
    type: 'number',
    range: [1, REPLICAS],
    default: REPLICAS,
    text: 'largest number of replicas that an object may choose'
  },
  lifetimeMostMs: {
    flag: '--max-lifetime <duration>',
    type: 'duration',
    default: TTL_MS,
    text: 'longest lifetime that an object may choose'
  },
  selectLeastMs: {
    flag: '--min-interval <duration>',
    type: 'duration',
    default: 60_000,
    text: 'shortest interval at which an object may choose the nodes for its copies again'
  }
} as const satisfies OptionTable

/** Checks a value against a numeric or choice option. Returns a description of the allowed values if it is invalid. */
export function optionFault(name: string, row: OptionRow, value: unknown): string | undefined {
  if (row.type === 'choice' && !row.choices.includes(value as string))
    return `${name} is "${String(value)}"; it must be ${row.choices.join(' or ')}`
  if (row.type !== 'number') return undefined
  const [min, max] = row.range
  if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max) return undefined
  return `${name} is ${String(value)}; a whole number from ${min} to ${max} is allowed`
}
