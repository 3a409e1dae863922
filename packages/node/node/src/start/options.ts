// The options of createNode, and their checks. Most come from the table in `@halley/model`; those
// without a flag are declared here.

import { unknownName } from '@halley/basics/spelling'
import { HalleyError, type LogLine } from '@halley/local-client'
import {
  LIMIT_OPTIONS,
  limitsByAuthor,
  MEMBER_ZONE_CHARACTERS,
  NODE_OPTIONS,
  namedQuorum,
  OBJECT_LIMITS,
  type ObjectLimits,
  OPEN_ON_LOOPBACK,
  type OptionRow,
  type OptionTable,
  optionFault,
  type PeerRules,
  parseQuorum,
  RING_PARTITIONS,
  TUNING_OPTIONS
} from '@halley/model'
import {
  type PrivateKey,
  type ServiceFactories,
  type ServiceMap,
  type TransportFactory,
  webSocketOf
} from '@halley/network'
import { MAX_GROUPS, NODE_DEFAULTS, type NodeOptions, type Placement } from '../cores/index.ts'
import type { DestinationOptions } from '../driver/webhooks/destinations.ts'
import type { LogEvent } from '../health/event-monitor.ts'
import type { DeclaredOptions } from './declared-options.ts'

export interface CreateNodeOptions<Services extends ServiceMap = ServiceMap>
  extends DeclaredOptions {
  /**
   * Folder for the identity and the objects of the node. Default: none, the node keeps everything
   * in memory.
   */
  readonly data?: string
  /**
   * The node's Ed25519 key, as [libp2p](../build/libp2p.md) makes it. A data folder keeps it, and
   * refuses any other. Default: that of the data folder, or a new one.
   */
  readonly privateKey?: PrivateKey
  /**
   * [Transports of libp2p](../build/libp2p.md#transports), besides the built-in ones. Default:
   * none.
   */
  readonly transports?: readonly TransportFactory[]
  /**
   * [Services of libp2p](../build/libp2p.md#services), which appear in `node.libp2p.services`.
   * Default: none.
   */
  readonly services?: ServiceFactories<Services>
  /**
   * Serves `provide`, `cancelReprovide` and `findProviders` of `node.libp2p.contentRouting` from
   * [topics](../start/dht.md#announce-and-find-peers). Default: false.
   */
  readonly contentRouting?: boolean
  /**
   * Lets [swarms](../build/swarms.md#through-mainline) find peers in BitTorrent's public DHT,
   * without a server. Default: false.
   */
  readonly mainline?:
    | boolean
    | {
        /**
         * `HOST:PORT` of the nodes through which to enter it, in place of the well-known public
         * ones.
         */
        readonly bootstrap: readonly string[]
      }
  /**
   * Secrets of the cluster: other nodes have to know one of them. More than one is for replacing a
   * secret. Default: none.
   */
  readonly secrets?: readonly string[]
  /**
   * Limits of objects with code. Give all nodes the same: the coordinator of an event applies its
   * own. Default: 100,000 `instructions`, 100,000 `memoryBytes`, 102,400 `stateBytes` and 1,048,576
   * `codeBytes`. Deployed code in a private cluster has 200,000,000 `instructions`, 64,000,000
   * `memoryBytes` and 1,048,576 `stateBytes`, unless they are set here.
   */
  readonly limits?: Partial<ObjectLimits>
  /** The destinations of webhooks, by name. Give all nodes the same. Default: none. */
  readonly webhooks?: Readonly<Record<string, DestinationOptions>>
  /**
   * Called with each event that an operator should know of, such as another node that is down.
   * Default: nothing is logged.
   */
  readonly log?: (event: LogEvent) => void
  /**
   * Called with each line that a handler or a method logs at this node, and with each of their
   * failures. Default: none.
   */
  readonly onObjectLog?: (key: string, line: Omit<LogLine, 'seq'>) => void
  /**
   * Helps an author to find mistakes, as `halley dev` does: tells `onObjectLog` of states above
   * 100 KB, and drops what `comet.cached` holds before every tenth call or so. Default: false.
   */
  readonly development?: boolean
  /** Advanced options: docs/reference/tuning.md lists them. */
  readonly tuning?: Partial<
    Omit<
      NodeOptions,
      | keyof PeerRules
      | 'quorum'
      | 'namedQuorum'
      | 'placement'
      | 'strict'
      | 'limits'
      | 'deployedLimits'
      | 'isClosed'
      | 'isVisitor'
      | 'isRepairCapped'
      | 'isPrivate'
      | 'destinations'
      | 'destinationTimeouts'
      | 'destinationUrls'
    >
  >
}

const ADDRESS_LISTS = ['listen', 'announce', 'bootstrap'] as const

/**
 * Accepts a single address in place of a list, because JavaScript callers have no type checker to
 * warn them.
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

const TUNING_NAMES = Object.entries(NODE_DEFAULTS).flatMap(([name, value]) =>
  typeof value === 'number' ? name : []
)

/**
 * Checks the options of createNode, and builds those of the cores from them.
 * @throws HalleyError PLACEMENT_INVALID, TUNING_INVALID; ModelError QUORUM_INVALID
 */
export function nodeOptions(options: CreateNodeOptions): NodeOptions {
  const { n, r, w, tuning = {} } = options
  for (const [name, value] of Object.entries(tuning)) {
    if (!TUNING_NAMES.includes(name)) throw badTuning(unknownName('tuning', name, TUNING_NAMES))
    const row = (TUNING_OPTIONS as OptionTable)[name]
    const least = row?.type === 'duration' && row.mayBeZero ? 0 : 1
    if (typeof value !== 'number' || !Number.isInteger(value) || value < least) {
      throw badTuning(
        `tuning ${name} is ${String(value)}; it must be a whole number of at least ${least}`
      )
    }
  }
  const { partitions = NODE_DEFAULTS.partitions, transfersAtOnce = NODE_DEFAULTS.transfersAtOnce } =
    tuning
  if (partitions > RING_PARTITIONS || !Number.isInteger(Math.log2(partitions)))
    throw badTuning(`${partitions} partitions; a power of two up to ${RING_PARTITIONS} is allowed`)
  if ((tuning.orderedGroups ?? 0) > MAX_GROUPS)
    throw badTuning(`${tuning.orderedGroups} groups; at most ${MAX_GROUPS} are allowed`)
  return {
    ...NODE_DEFAULTS,
    ...tuning,
    ...limitsOf(options.limits ?? {}),
    quorum: parseQuorum({ n, r, w }),
    namedQuorum: namedQuorum(options),
    placement: placementOf(options),
    strict: options.strict === true,
    isVisitor: options.visitor === true,
    // An operator lowers `transfersAtOnce` to spare a slow or metered line.
    isRepairCapped: transfersAtOnce < NODE_DEFAULTS.transfersAtOnce,
    ...(isClosed(options) ? { isClosed: true } : {})
  }
}

/** Whether other nodes need the cluster's secret. */
export function isClosed({ secrets = [], secretOptional = false }: CreateNodeOptions): boolean {
  return secrets.length > 0 && !secretOptional
}

/**
 * Whether no stranger can run a node of the cluster: others need the secret, or this node neither
 * listens nor dials beyond its machine.
 * @param remembered the addresses of nodes from earlier runs
 */
export function isPrivate(options: CreateNodeOptions, remembered: readonly string[]): boolean {
  const { listen = [], announce = [], bootstrap = [], mdns } = options
  const addresses = [...listen, ...announce, ...bootstrap, ...remembered]
  return (
    isClosed(options) ||
    (mdns !== true && !(OPEN_ON_LOOPBACK in options) && addresses.every(isConfined))
  )
}

/** How far the node trusts its peers at its start. @param remembered as for `isPrivate` */
export function trustOf(
  options: CreateNodeOptions,
  remembered: readonly string[]
): Required<PeerRules> & Pick<NodeOptions, 'isPrivate'> {
  const isOpenNetwork = !isPrivate(options, remembered)
  const [exporters, queriers] = [idsIn(options.allowExport), idsIn(options.allowQuery)]
  return {
    isPrivate: !isOpenNetwork,
    limitsCopies: !isClosed(options),
    isOpenNetwork,
    exporters,
    queriers
  }
}

export function idsIn(option: readonly string[] | undefined): string[] {
  return [option ?? []].flat().map((id) => id.trim())
}

/**
 * Whether only programs on this machine can use the address. A WebSocket on loopback is also
 * reached by a proxy, and by any web page.
 */
export function isConfined(address: string): boolean {
  return isLoopback(address) && webSocketOf(address.trim().replace(/\/p2p\/.*/, '')) === undefined
}

/**
 * Whether the address is on this machine: on loopback, or of libp2p's in-process memory transport.
 */
export function isLoopback(address: string): boolean {
  return /^\/(ip4\/127\.|ip6\/::1\/|memory\/)/.test(address)
}

function limitsOf(given: Partial<ObjectLimits>): ReturnType<typeof limitsByAuthor> {
  const chosen = Object.entries(given).filter(([, value]) => value !== undefined)
  for (const [name, value] of chosen) {
    if (!Object.hasOwn(OBJECT_LIMITS, name))
      throw badTuning(unknownName('limits', name, Object.keys(OBJECT_LIMITS)))
    check('TUNING_INVALID', `the limit ${name}`, LIMIT_OPTIONS[name as keyof ObjectLimits], value)
  }
  return limitsByAuthor(given)
}

function check(code: string, name: string, row: OptionRow, value: unknown): void {
  const fault = optionFault(name, row, value)
  if (fault !== undefined) throw new HalleyError(code, fault)
}

function placementOf(options: CreateNodeOptions): Placement {
  const { placement = NODE_OPTIONS.placement.default, zone } = options
  check('PLACEMENT_INVALID', 'placement', NODE_OPTIONS.placement, placement)
  for (const [name, row] of Object.entries<OptionRow>(NODE_OPTIONS)) {
    const value: unknown = Reflect.get(options, name)
    const isGiven = row.type === 'switch' ? value === true : value !== undefined
    if (!row.ringOnly || !isGiven) continue
    if (placement !== 'ring') throw badPlacement(`${name} needs placement ring`)
    check('PLACEMENT_INVALID', name, row, value)
  }
  if (options.visitor === true && placement === 'ring')
    throw badPlacement('a visitor needs placement xor: every member of a ring stores')
  if (options.leaveOnStop === true && placement === 'ring')
    throw badPlacement(
      'leaveOnStop needs placement xor: a member leaves a ring with "halley leave"'
    )
  if (zone !== undefined && !(zone.length <= MEMBER_ZONE_CHARACTERS && /^[!-~]+$/.test(zone)))
    throw badPlacement(
      `the zone "${zone.slice(0, 100)}"; 1 to ${MEMBER_ZONE_CHARACTERS} printable ASCII characters without spaces are allowed`
    )
  return placement as Placement
}

function badTuning(message: string): HalleyError {
  return new HalleyError('TUNING_INVALID', message)
}

function badPlacement(message: string): HalleyError {
  return new HalleyError('PLACEMENT_INVALID', message)
}
