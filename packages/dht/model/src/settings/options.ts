// The options of a node, each in one row. The flags of `halley start` and their help, the checks of
// createNode, its declarations and the site's page of options all come from these tables. To add an
// option, add a row and run `npm run interfaces`.
//
// The tables are in the model because the command line reads them without loading the network or
// the disk.

import { OUTAGE_MS, STAND_IN_MS } from '../peers/neighbour-times.ts'
import { DEFAULT_QUORUM } from '../record/quorum.ts'
import { MEMBER_WEIGHT, REPLICAS, TTL_MS } from './limits.ts'
import { HIGHEST_OBJECT_LIMITS, OBJECT_LIMITS, type ObjectLimits } from './object-limits.ts'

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
    text: 'number of replicas of each object'
  },
  r: {
    flag: '--r <count>',
    type: 'number',
    range: [1, REPLICAS],
    default: `${r}, or \`n\` if that is less`,
    text: 'number of replicas that must respond to a read; at most `n`'
  },
  w: {
    flag: '--w <count>',
    type: 'number',
    range: [1, REPLICAS],
    default: `${w}, or \`n\` if that is less`,
    text: 'number of replicas that must acknowledge a write; at most `n`'
  }
} as const satisfies OptionTable

/** Options of createNode. */
export const NODE_OPTIONS = {
  listen: {
    flag: '--listen <multiaddr>',
    type: 'list',
    default: 'port 0 on loopback, or with `mdns` on all IPv4 interfaces',
    text: 'address on which to listen for other nodes, such as `/ip4/0.0.0.0/tcp/4001`; append `/ws` for WebSocket; port 0 reuses the previous port, or picks a free one'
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
    default: 'none, which starts a new network',
    text: 'address of a node to join'
  },
  mdns: {
    flag: '--mdns',
    type: 'switch',
    text: 'find other nodes on the local network by multicast'
  },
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
    text: 'maximum number of simultaneous connections to relay between nodes that cannot dial each other; a node relays only if others can dial it'
  },
  relayBytes: {
    flag: '--relay-bytes <bytes>',
    type: 'number',
    range: [1_000, 10_000_000_000],
    default: 1_000_000,
    text: 'maximum bytes per second for all relayed connections together'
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
    text: 'also accept nodes that do not have the secret, while you introduce it to a running cluster'
  },
  insecure: {
    flag: '--insecure',
    type: 'switch',
    text: 'start even if that exposes the node: with HTTP beyond loopback but no tokens, or with tokens, logins or a ring at a reachable address but no secret'
  },
  allowExport: {
    flag: '--allow-export <id>',
    type: 'list',
    default: 'none, but with a secret or on loopback, every node is trusted regardless',
    text: 'id of a trusted node that may list, read and replace all objects on this node, which is required for exports, imports and counting instances; * trusts every node, including strangers'
  },
  allowQuery: {
    flag: '--allow-query <id>',
    type: 'list',
    default: 'the nodes that may export',
    text: 'id of a node that may read all indexes, which is required for queries and unique keys; * allows every node'
  },
  placement: {
    flag: '--placement <name>',
    type: 'choice',
    choices: ['xor', 'ring'],
    default: 'xor',
    text: 'how keys are assigned to nodes: by XOR distance in an open overlay, or by a ring of known members; must be the same on all nodes'
  },
  visitor: {
    flag: '--visitor',
    type: 'switch',
    text: 'serve requests, but store no objects; not available in a ring'
  },
  leaveOnStop: {
    flag: '--leave-on-stop',
    type: 'switch',
    text: 'leave the network permanently on shutdown, after handing all copies and Raft group memberships to other nodes, even if this node has a data folder; not available in a ring'
  },
  weight: {
    flag: '--weight <number>',
    type: 'number',
    range: [1, MEMBER_WEIGHT],
    default: 1,
    ringOnly: true,
    text: 'in a ring: this node’s share of the keys, relative to the weights of the other members'
  },
  zone: {
    flag: '--zone <name>',
    type: 'text',
    ringOnly: true,
    text: 'in a ring: this node’s failure zone, such as a rack; an object’s copies are placed in different zones'
  },
  strict: {
    flag: '--strict',
    type: 'switch',
    ringOnly: true,
    text: 'in a ring: keep reads up to date by refusing requests that reach fewer than R or W of an object’s own nodes; must be the same on all nodes. Two conflicting writes can still both succeed'
  },
  rejoin: {
    flag: '--rejoin',
    type: 'switch',
    ringOnly: true,
    text: 'in a ring: let a node that has left join again'
  },
  ...QUORUM_OPTIONS,
  compact: {
    flag: '--compact',
    type: 'switch',
    text: 'reclaim the disk space of deleted objects before starting; this needs enough free space for a copy of the remaining objects'
  },
  moved: {
    flag: '--moved',
    type: 'switch',
    text: 'declare that the data folder was copied from a stopped node that has not run since, so that objects keep their local state'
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
    text: 'public key of a trusted operator, from halley keygen; code that is signed with this key may call other objects'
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
    text: 'public keys (JWKS) of the identity provider that issues your users’ JWTs'
  },
  jwtIssuer: {
    flag: '--jwt-issuer <issuer>',
    type: 'name',
    text: 'with `jwtKeys`: the exact issuer (iss) that a JWT must have'
  },
  jwtAudience: {
    flag: '--jwt-audience <audience>',
    type: 'list',
    text: 'with `jwtKeys`: the audience (aud) that a JWT must have, which is the provider’s name for your application or API'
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
    text: 'maximum number of simultaneous HTTP connections'
  }
} as const satisfies OptionTable

function limit(name: keyof ObjectLimits, flag: string, text: string) {
  const range: Bounds = [1, HIGHEST_OBJECT_LIMITS[name]]
  const deployed =
    name === 'codeBytes' ? '' : '; if this is not set, deployed code gets the highest allowed value'
  return {
    flag,
    type: 'number',
    range,
    default: OBJECT_LIMITS[name],
    text: text + deployed
  } as const
}

/** The `limits` of createNode, and flags of `halley try` and `dev` as well. */
export const LIMIT_OPTIONS = {
  instructions: limit(
    'instructions',
    '--max-instructions <count>',
    'maximum number of instructions that a handler may run per event'
  ),
  memoryBytes: limit(
    'memoryBytes',
    '--max-memory <bytes>',
    'maximum memory that a handler may allocate per event'
  ),
  stateBytes: limit(
    'stateBytes',
    '--max-state <bytes>',
    'maximum size of an active object’s state, and of its `local`'
  ),
  codeBytes: limit('codeBytes', '--max-code <bytes>', 'maximum size of an object’s code')
} satisfies Record<keyof ObjectLimits, OptionRow>

/** Milliseconds: at most the time of 64 cores. */
const CPU_PER_MINUTE: Bounds = [1, 64 * 60_000]
const DISK_BYTES: Bounds = [1, 999_999_999_999_999]

/**
 * The part of createNode's `tuning` that has flags. The ranges apply to the flags; the library
 * takes any integer from 1, or from 0 with `mayBeZero`.
 */
export const TUNING_OPTIONS = {
  orderedGroups: {
    flag: '--groups <number>',
    type: 'number',
    range: [1, 1_024],
    default: 16,
    text: 'number of Raft groups for ordered objects; allow about five per node at the cluster’s largest size, because the number is fixed once the first class or ordered object is created'
  },
  handlerPercent: {
    flag: '--handler-percent <percent>',
    type: 'number',
    range: [1, 6_400],
    // The other half is for the node's own work on requests.
    default: 50,
    text: 'CPU time that handlers may use, as a percentage of one core; 200 means two cores'
  },
  repairPercent: {
    flag: '--repair-percent <percent>',
    type: 'number',
    range: [1, 100],
    default: 25,
    text: 'percentage of time spent on repair while the node serves requests; without requests, repair does not pause'
  },
  checkEveryMs: {
    flag: '--check-every <duration>',
    type: 'duration',
    default: 7 * 24 * 3_600_000,
    text: 'interval at which every stored copy is checked, and replaced if it is damaged'
  },
  standInAfterMs: {
    flag: '--stand-in-after <duration>',
    type: 'duration',
    default: STAND_IN_MS,
    text: 'how long a node may be down before its objects are copied to other nodes; capped at one minute without a secret, and not used in a ring; must be the same on all nodes'
  },
  outageMs: {
    flag: '--outage-wait <duration>',
    type: 'duration',
    mayBeZero: true,
    default: OUTAGE_MS,
    text: 'how long requests for a key fail after all nodes that store it have stopped, before the key is treated as unused; must be the same on all nodes'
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
    text: 'storage limit on this node for all objects that were put through the same node'
  },
  storageBytes: {
    flag: '--storage <bytes>',
    type: 'number',
    range: DISK_BYTES,
    default: 100_000_000_000,
    text: 'storage limit on this node for all objects together'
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

/**
 * Checks a value against a numeric or choice option. Returns a description of the allowed values if
 * it is invalid.
 */
export function optionFault(name: string, row: OptionRow, value: unknown): string | undefined {
  if (row.type === 'choice' && !row.choices.includes(value as string))
    return `${name} is "${String(value)}"; it must be ${row.choices.join(' or ')}`
  if (row.type !== 'number') return undefined
  const [min, max] = row.range
  if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max)
    return undefined
  return `${name} is ${String(value)}; a whole number from ${min} to ${max} is allowed`
}
