// The greeting, in which a node describes its cluster during the handshake (handshakes.ts), and the
// rule that decides from two greetings whether their nodes belong to one cluster. Each cluster has
// a random id. Both nodes compare the same two greetings, so they reach the same result.
//
//   their ids                                  result
//   equal, or one is an earlier id of the      one cluster
//     other's
//   one node has none, or was always alone     that node adopts the other's id, if it wants to join
//     with its id
//   one has founded its cluster at a           the founder has lost its folder. If its cluster has
//     bootstrap address where the other used   accepted no write, it adopts the other's id, and its
//     to meet its own cluster                  cluster follows
//   neither has one                            both wait until either, or another node, has one
//   otherwise                                  refused: these are two clusters
//
// A node is also refused if its name, placement or secret does not match.

import type { Mutable } from '@halley/basics'
import type { QuorumSettings, RoleClaim } from '@halley/membership'

/**
 * The id of a cluster whose data folders have no stored id. Only a name tells two such clusters
 * apart.
 */
export const NO_CLUSTER_ID = 'none'

/** What a node remembers of its cluster from one start to the next. */
export interface StoredCluster {
  /** Undefined if the node has joined no cluster yet, and started none. */
  readonly id?: string
  /** Earlier ids of this node's cluster. A node that still has one of them belongs to it. */
  readonly former: readonly string[]
  /** Whether another node has had the id, too. */
  readonly isShared: boolean
  /** The node that generated the id. Undefined if that was a version which did not record it. */
  readonly maker?: string
  /**
   * Whether this node was there when the id was generated, and knows of no data in the cluster
   * since.
   */
  readonly isFounder?: true
  /** The bootstrap addresses at which this node has met nodes of its cluster. */
  readonly metAt?: readonly string[]
}

/** See peers/probe.ts. */
export interface ProbeFrames {
  readonly request: Uint8Array
  readonly answer: Uint8Array
  /** Whether a frame answers the request. */
  readonly isAnswer: (frame: Uint8Array) => boolean
}

/**
 * A node is exposed if strangers can reach it: at its own addresses, or through a peer that is
 * exposed.
 */
export interface Exposure {
  /** Whether the node's own addresses expose it. */
  readonly isExposed: boolean
  /** Whether only programs on this machine can use an address. */
  readonly isConfined: (address: string) => boolean
  /**
   * Called before the first peer that exposes the node is admitted.
   * @param peer its id and address
   */
  readonly onExposed: (peer: string) => void
}

export interface ClusterOptions {
  /** What the node remembers of its cluster. */
  readonly kept: StoredCluster
  readonly name?: string
  /** Secrets of the cluster. A peer has to know one of them. */
  readonly secrets?: readonly string[]
  /** Whether peers without a secret are admitted anyway. */
  readonly secretOptional?: boolean
  /** How keys are assigned to nodes: the same text at all nodes of a cluster. */
  readonly placement: string
  /** N, R and W for objects without their own. */
  readonly quorum?: QuorumSettings
  /** For how long the node keeps tombstones. */
  readonly graceMs?: number
  /** Whether strangers may join the overlay. Default: false. */
  readonly isOpen?: boolean
  /** Absent if the node requires a secret. */
  readonly exposure?: Exposure | undefined
  /**
   * What a peer has to answer before it counts as a node. Default: it is enough to speak the
   * protocol.
   */
  readonly probe?: ProbeFrames
  /**
   * Why a node with this agent string is too old to be admitted, or undefined. Default: none is.
   */
  readonly whyOutdated?: (agent: string) => string | undefined
  /** Nodes that this one knew at its last stop. */
  readonly known: ReadonlySet<string>
  /** Whether the node has no objects. */
  readonly isEmpty: () => boolean
  /** Resolves when the node ceases to be empty. Default: it never does. */
  readonly firstWrite?: Promise<void>
  /** Stores what the node has to remember. */
  readonly keep: (kept: StoredCluster) => void
}

/**
 * A node's description of its cluster, sent in the handshake. It includes the node's role and
 * quorum (membership/src/overlay/roles.ts).
 */
export interface Greeting extends RoleClaim {
  readonly id?: string
  readonly former: readonly string[]
  /** Whether the node is willing to adopt the peer's id. */
  readonly isFree: boolean
  /**
   * Whether the node would adopt the id of a peer that `reclaims` it. Set by a founder, which may
   * have begun a cluster only because it lost its folder.
   */
  readonly isReclaimable?: true
  /**
   * Whether the node used to meet its own cluster at the bootstrap address where it has now found
   * the peer.
   */
  readonly reclaims?: true
  /** Whether the node has no objects. */
  readonly isEmpty?: true
  /** See `Exposure`. */
  readonly isExposed?: true
  readonly name?: string
  /** How keys are assigned to nodes, such as `xor` or `ring 4096`. */
  readonly placement: string
  /** Whether the node abstains from the vote on the quorum, so that its `quorum` does not count. */
  readonly abstains?: boolean
  /** For how long the node keeps tombstones. An older node does not say. */
  readonly graceMs?: number
  /** Whether the node knows a secret, and what it expects of others. */
  readonly secret?: 'optional' | 'required'
  /**
   * For a node without a cluster id: the node that is to generate one (`candidate` in
   * cluster-id.ts). That is the smallest peer id among the waiting nodes that this node knows of.
   */
  readonly founder?: string
  /** For a node with a cluster id: the node that generated it, if known. */
  readonly maker?: string
  /** A random nonce, so that a proof cannot be replayed in another handshake. */
  readonly nonce: string
}

/** The ways in which two greetings can disagree. */
export type GreetingMismatch = 'cluster' | 'name' | 'placement' | 'secret' | 'quorum' | 'grace'

/** The kind of a cluster mismatch. `version`: the peer is too old to be greeted. */
export type MismatchKind = GreetingMismatch | 'version'

export type Comparison =
  /** The same cluster. With `adoptsId`, this node adopts the peer's id. */
  | { readonly is: 'one'; readonly adoptsId: boolean }
  | { readonly is: 'waiting' }
  | { readonly is: 'refused'; readonly clash: GreetingMismatch }

export function compareGreetings(own: Greeting, other: Greeting): Comparison {
  const isOne = isSameCluster(own, other)
  const isEitherFree = isFreeFor(own, other) || isFreeFor(other, own)
  if (!isOne && !isEitherFree) return { is: 'refused', clash: 'cluster' }
  // While a cluster is being given a name, some of its nodes have none yet. A joining node must
  // have the same name as the others.
  const isNameKnown = own.name !== undefined && other.name !== undefined
  if (own.name !== other.name && (isNameKnown || !isOne)) return { is: 'refused', clash: 'name' }
  if (own.placement !== other.placement) return { is: 'refused', clash: 'placement' }
  if (lacksSecret(own, other) || lacksSecret(other, own)) return { is: 'refused', clash: 'secret' }
  if (own.id === undefined && other.id === undefined) return { is: 'waiting' }
  return { is: 'one', adoptsId: isOne ? hasOutdatedId(own, other) : shouldAdoptId(own, other) }
}

/** Whether two greetings already belong to one cluster, before any id is adopted. */
export function isSameCluster(own: Greeting, other: Greeting): boolean {
  if (own.id === undefined || other.id === undefined) return false
  return own.id === other.id || other.former.includes(own.id) || own.former.includes(other.id)
}

/**
 * Whether the cluster has changed its id, and this node does not know it yet. If each node's id is
 * among the other's former ids, the smaller id wins.
 */
export function hasOutdatedId(own: Greeting, other: Greeting): boolean {
  const [ownId, otherId] = [own.id as string, other.id as string]
  if (ownId === otherId || !other.former.includes(ownId)) return false
  return !own.former.includes(otherId) || otherId < ownId
}

/**
 * For nodes of two clusters: whether this one takes the peer's id. A node without an id does.
 * Otherwise the one that is free does, and if both are, the smaller id wins.
 */
function shouldAdoptId(own: Greeting, other: Greeting): boolean {
  if (own.id === undefined || other.id === undefined) return own.id === undefined
  return isFreeFor(own, other) && (!isFreeFor(other, own) || other.id < own.id)
}

/**
 * Whether the node would adopt the peer's id: it is free, or it is an empty founder that the peer
 * reclaims.
 */
function isFreeFor(node: Greeting, peer: Greeting): boolean {
  return (
    node.isFree || (node.isReclaimable === true && node.isEmpty === true && peer.reclaims === true)
  )
}

/** Whether `node` has no secret, although `other` requires one. */
function lacksSecret(node: Greeting, other: Greeting): boolean {
  return node.secret === undefined && other.secret === 'required'
}

/** The description of a mismatch for operators. */
export interface MismatchText {
  readonly message: string
  readonly remedy: string
  /** The message without the names of the clusters, for clients. */
  readonly reason: string
}

/**
 * Describes a mismatch. Both nodes get the same text, with the roles swapped.
 * @param peer the id and the address of the other node
 */
export function explainMismatch(
  clash: GreetingMismatch,
  own: Greeting,
  other: Greeting,
  peer: string
): MismatchText {
  const explained = (reason: string, remedy: string): MismatchText => ({
    message: `${reason}. That node is of ${clusterOf(other)}, this one of ${clusterOf(own)}`,
    remedy,
    reason
  })
  const refused = `refused the node ${peer}`
  switch (clash) {
    case 'cluster':
      return explained(
        `${refused}: it belongs to another cluster`,
        'If the clusters should stay apart, correct --bootstrap at the node that has the wrong address. To join them, run "halley export" at one, start its nodes on empty data folders with --bootstrap and a node of the other, and run "halley import"'
      )
    case 'name':
      return explained(
        `${refused}: its cluster has another name`,
        'Start all nodes of a cluster with the same --cluster'
      )
    case 'placement':
      return explained(
        `${refused}: it has the placement ${other.placement}, and this node ${own.placement}`,
        'Start all nodes of a cluster with the same --placement, and the same number of partitions'
      )
    case 'secret':
      return explained(
        `${refused}: ${secretMismatch(own, other)}`,
        'Start all nodes of a cluster with the same --secret-file'
      )
    case 'quorum':
      return explained(
        `the node ${peer} has the quorum ${showQuorum(other.quorum)}, and this node ${showQuorum(own.quorum)}`,
        'Start all nodes of a cluster with the same --n, --r, --w and --strict. Until then, the nodes with the rarer quorum leave requests to the others. In an open network, a newcomer with another quorum also stores nothing'
      )
    case 'grace':
      return explained(
        `the node ${peer} has a grace time of ${other.graceMs} ms, and this node one of ${own.graceMs} ms`,
        'Give all nodes the same graceMs. Until then, a node that is away for longer than the shortest one can bring deleted objects back'
      )
  }
}

/** @param peer the id and the address of the other node */
export function explainOutdated(why: string, peer: string): MismatchText {
  const reason = `refused the node ${peer}: ${why}`
  const remedy =
    'Upgrade a running cluster one release at a time, or stop all its nodes and upgrade them together'
  return { message: reason, remedy, reason }
}

function secretMismatch(own: Greeting, other: Greeting): string {
  if (own.secret === undefined) return 'it requires a secret, and this node has none'
  if (other.secret === undefined) return 'it has no secret, and this node requires one'
  return 'it has another secret'
}

/** A cluster as operators see it. */
function clusterOf({ id, name }: Pick<Greeting, 'id' | 'name'>): string {
  const called = name === undefined ? 'a cluster without a name' : `the cluster "${name}"`
  return `${called} (id ${id ?? 'not known yet'})`
}

export function showQuorum([n, r, w, ...strict]: QuorumSettings = [0, 0, 0]): string {
  return [`N=${n} R=${r} W=${w}`, ...strict].join(' ')
}

/** The maximum number of characters of a name, which other nodes show in their logs. */
export const CLUSTER_NAME_CHARACTERS = 100
const MAX_FORMER = 16
/** The optional fields of a greeting that are names, and those that are either true or absent. */
const NAMES = ['id', 'name', 'founder', 'maker'] as const
const FLAGS = [
  'isReclaimable',
  'reclaims',
  'isEmpty',
  'isExposed',
  'isLate',
  'isEstablished'
] as const

/** Parses and validates a peer's greeting. @throws Error if it is invalid */
export function readGreeting(text: string): Greeting {
  const parsed = (JSON.parse(text) ?? {}) as Partial<Record<keyof Greeting, unknown>>
  const { former, quorum, agreed, abstains, secret, role, graceMs } = parsed
  if (!Array.isArray(former) || former.length > MAX_FORMER)
    throw new Error('the greeting has no list of former ids')
  const greeting: Mutable<Greeting> = {
    former: former.map((word) => readName(word) ?? ''),
    isFree: parsed.isFree === true,
    placement: readName(parsed.placement) ?? '',
    nonce: readName(parsed.nonce) ?? ''
  }
  for (const field of NAMES)
    if (parsed[field] !== undefined) greeting[field] = readName(parsed[field])!
  for (const field of FLAGS) if (parsed[field] === true) greeting[field] = true
  if (isQuorum(quorum)) greeting.quorum = quorum
  if (isQuorum(agreed)) greeting.agreed = agreed
  if (typeof abstains === 'boolean') greeting.abstains = abstains
  if (typeof graceMs === 'number') greeting.graceMs = graceMs
  if (secret === 'optional' || secret === 'required') greeting.secret = secret
  if (role === 'visitor' || role === 'newcomer') greeting.role = role
  return greeting
}

function readName(parsed: unknown): string | undefined {
  if (parsed === undefined) return undefined
  if (typeof parsed === 'string' && isClusterName(parsed)) return parsed
  throw new Error('the greeting has a word that is too long, or not printable')
}

/**
 * Whether a text can be the name of a cluster. It is shown in logs, so it has no control
 * characters.
 */
export function isClusterName(text: string): boolean {
  return text.length <= CLUSTER_NAME_CHARACTERS && /^[^\p{C}\p{Zl}\p{Zp}]+$/u.test(text)
}

function isQuorum(parsed: unknown): parsed is QuorumSettings {
  if (!Array.isArray(parsed) || parsed.length < 3 || parsed.length > 4) return false
  return parsed.every((term, at) =>
    at === 3 ? term === 'strict' : Number.isSafeInteger(term) && term > 0
  )
}
