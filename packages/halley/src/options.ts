// What the creator of a node may choose.
import {
  HIGHEST_OBJECT_LIMITS,
  MEMBER_WEIGHT,
  MEMBER_ZONE_CHARACTERS,
  ModelError,
  OBJECT_LIMITS,
  type ObjectLimits,
  parseQuorum,
  type Quorum,
  RING_PARTITIONS
} from '@halley/model'
import { NODE_DEFAULTS, type NodeOptions, type Placement } from '@halley/node'
import { HalleyError } from './errors.ts'
import type { LogEvent } from './health/watch.ts'

export interface CreateNodeOptions {
  /** Data folder: identity and storage. Without it the node lives in memory and forgets. */
  readonly data?: string
  /**
   * Where the data file is damaged as a whole: put it aside and begin with an empty one, which the other nodes fill. The node
   * stays who it is; until it is filled it answers as one that has nothing. Default: false, such a file is refused.
   */
  readonly refill?: boolean
  /** Before the start, give the disk space of deleted objects back. That needs room for a copy of the others. Default: false. */
  readonly compact?: boolean
  /**
   * The data folder was copied here from a stopped node, which has not run since. Its objects keep their `local`. Default: false, a node on
   * a copy begins without `local`.
   */
  readonly moved?: boolean
  /** TCP multiaddrs to listen on. Port 0 is that of the last start, or a free one. Default: port 0 of loopback. */
  readonly listen?: readonly string[]
  /** Multiaddrs under which others reach this node, told to them instead of those listened on: behind NAT, in a container. Default: none. */
  readonly announce?: readonly string[]
  /** Multiaddrs of nodes to join. Default: none, a network of one. */
  readonly bootstrap?: readonly string[]
  /** Ask the router to forward the port of `listen` to this machine (UPnP). Default: false. */
  readonly upnp?: boolean
  /**
   * Most connections to relay at a time, between nodes that cannot dial each other. 0: none. A node that cannot be dialled itself relays
   * nothing. Default: 128.
   */
  readonly relay?: number
  /** Bytes to relay in a second, for all these connections together. Default: 1,000,000. */
  readonly relayBytes?: number
  /** Find nodes on the local network by multicast. Default: false. */
  readonly mdns?: boolean
  /** Name of the cluster. Nodes with another name are refused. Default: none. */
  readonly cluster?: string
  /** Secrets of the cluster: other nodes have to know one of them. More than one is for replacing a secret. Default: none. */
  readonly secrets?: readonly string[]
  /** Accept nodes without the secret as well, while it is introduced. Default: false. */
  readonly secretOptional?: boolean
  /**
   * How keys find their nodes: `xor`, by nearness in an open overlay; `ring`, in a ring of members that all nodes know, for a
   * datacenter. The same at all nodes of a network. Default: xor.
   */
  readonly placement?: string
  /** With a ring: this node's share of the keys, in proportion to the weights of the others. Default: 1. */
  readonly weight?: number
  /** With a ring: what fails together with this node, such as its rack. Copies are in distinct zones where there are enough. */
  readonly zone?: string
  /**
   * With a ring: reads are fresh, because only an object's own nodes count towards R and W. Where too few of them are reachable, requests
   * fail. Two conflicting writes can still both succeed (docs/consistency.md). The same at all nodes. Default: false.
   */
  readonly strict?: boolean
  /** With a ring: join it again after having left it. */
  readonly rejoin?: boolean
  /** Copies of objects that do not choose their own number, at most 20. Default: 3. */
  readonly n?: number
  /** Copies that a read of such an object waits for, at most `n`. Default: 2, or `n` if that is less. */
  readonly r?: number
  /** Copies that a write of such an object waits for, at most `n`. Default: 2, or `n` if that is less. */
  readonly w?: number
  /** Worker threads that run handlers. Default: one fewer than the cores, at least 1. */
  readonly workers?: number
  /**
   * Limits of objects with code. Give all nodes the same: the coordinator of an event applies its own. Default: 100,000 `instructions`,
   * 100,000 `memoryBytes`, 102,400 `stateBytes` and 65,536 `codeBytes`.
   */
  readonly limits?: Partial<ObjectLimits>
  /** Public keys of operators: objects whose code one of them has signed may address other keys. Default: none. */
  readonly operatorKeys?: readonly string[]
  /** Public keys of operators whose signatures count no more. Default: none. */
  readonly revokedKeys?: readonly string[]
  /** Is called with each event that an operator should know of, such as another node that is down. Default: nobody is told. */
  readonly log?: (event: LogEvent) => void
  /** Finer options of the node: docs/options.md lists them. */
  readonly tuning?: Partial<Omit<NodeOptions, 'quorum' | 'placement' | 'strict' | 'limits'>>
}

const ADDRESS_LISTS = ['listen', 'announce', 'bootstrap'] as const

/**
 * Programs in JavaScript have no type checker that tells them to write a list: one address is taken for a list of one.
 *
 * @throws HalleyError BAD_MULTIADDR
 */
export function withAddressLists(options: CreateNodeOptions): CreateNodeOptions {
  const lists: { -readonly [name in (typeof ADDRESS_LISTS)[number]]?: readonly string[] } = {}
  for (const name of ADDRESS_LISTS) {
    const given: unknown = options[name]
    if (given === undefined) continue
    const list: unknown[] = Array.isArray(given) ? given : [given]
    const wrong = list.find((address) => typeof address !== 'string')
    if (wrong !== undefined)
      throw new HalleyError(
        'BAD_MULTIADDR',
        `the option ${name} takes a list of multiaddrs, as addresses() returns it, and not a ${typeof wrong}`
      )
    lists[name] = list as string[]
  }
  return { ...options, ...lists }
}

/** @throws HalleyError PLACEMENT_INVALID, QUORUM_INVALID, TUNING_INVALID */
export function nodeOptions(options: CreateNodeOptions): NodeOptions {
  const { n, r, w, tuning = {} } = options
  for (const [name, value] of Object.entries(tuning)) {
    if (
      typeof NODE_DEFAULTS[name as keyof NodeOptions] !== 'number' ||
      typeof value !== 'number' ||
      !Number.isInteger(value) ||
      value < 1
    ) {
      throw new HalleyError(
        'TUNING_INVALID',
        `tuning ${name} is ${String(value)}; it must be one of the cores' options and a whole number of at least 1`
      )
    }
  }
  const { partitions = NODE_DEFAULTS.partitions } = tuning
  if (partitions > RING_PARTITIONS || !Number.isInteger(Math.log2(partitions))) {
    throw new HalleyError(
      'TUNING_INVALID',
      `${partitions} partitions; a power of two up to ${RING_PARTITIONS} is allowed`
    )
  }
  return {
    ...NODE_DEFAULTS,
    ...tuning,
    limits: limitsOf(options.limits ?? {}),
    quorum: quorumOf({ n, r, w }),
    placement: placementOf(options),
    strict: options.strict === true
  }
}

function limitsOf(given: Partial<ObjectLimits>): ObjectLimits {
  const chosen = Object.entries(given).filter(([, value]) => value !== undefined)
  for (const [name, value] of chosen) {
    if (!Object.hasOwn(OBJECT_LIMITS, name))
      throw new HalleyError(
        'TUNING_INVALID',
        `there is no limit ${name}; the limits are ${Object.keys(OBJECT_LIMITS).join(', ')}`
      )
    const most = HIGHEST_OBJECT_LIMITS[name as keyof ObjectLimits]
    if (!Number.isInteger(value) || value < 1 || value > most)
      throw new HalleyError(
        'TUNING_INVALID',
        `the limit ${name} is ${String(value)}; a whole number from 1 to ${most} is allowed`
      )
  }
  return { ...OBJECT_LIMITS, ...Object.fromEntries(chosen) }
}

function placementOf({ placement = 'xor', weight, zone, strict, rejoin }: CreateNodeOptions): Placement {
  if (placement !== 'xor' && placement !== 'ring')
    throw new HalleyError('PLACEMENT_INVALID', `placement "${placement}": allowed are xor and ring`)
  if (
    placement === 'xor' &&
    (weight !== undefined || zone !== undefined || strict === true || rejoin === true)
  )
    throw new HalleyError('PLACEMENT_INVALID', 'weight, zone, strict and rejoin are for placement ring')
  if (weight !== undefined && !(Number.isInteger(weight) && weight >= 1 && weight <= MEMBER_WEIGHT))
    throw new HalleyError(
      'PLACEMENT_INVALID',
      `a weight of ${weight}; a whole number from 1 to ${MEMBER_WEIGHT} is allowed`
    )
  if (zone !== undefined && !(zone.length <= MEMBER_ZONE_CHARACTERS && /^[!-~]+$/.test(zone)))
    throw new HalleyError(
      'PLACEMENT_INVALID',
      `the zone "${zone.slice(0, 100)}"; 1 to ${MEMBER_ZONE_CHARACTERS} printable ASCII characters without spaces are allowed`
    )
  return placement
}

function quorumOf(wished: { n: number | undefined; r: number | undefined; w: number | undefined }): Quorum {
  try {
    return parseQuorum(wished)
  } catch (error) {
    if (error instanceof ModelError) throw new HalleyError(error.code, error.message)
    throw error
  }
}
