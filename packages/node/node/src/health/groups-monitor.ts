// Decides when a node polls the status of all Raft groups, and keeps the result for metrics and
// warnings. That includes the groups of which this node is no member. health.ts makes the poll, and
// groups.ts judges it for `halley health`.
//
// A status poll wakes idle groups, so a scrape of the metrics never starts one, and a healthy
// cluster is not polled. A group loses its majority only when nodes go. So the node polls when a
// peer has come or gone, and repeats that while some group does not serve.
//
// A poll asks up to twenty nodes, and all nodes see the same peer go. So among many nodes, a change
// starts a poll only if it can have cost a majority.

import type { Millis } from '@halley/basics'
import { failuresSurvived, type GroupView } from '../cores/index.ts'
import { FEW_PEERS } from './copies.ts'
import type { Snapshot } from './snapshot.ts'
import type { GroupCounts } from './views.ts'

/** The shortest time between the starts of two automatic polls. */
const INTERVAL_MS = 4_000

/** A poll of many groups is costly, so the time is longer then. */
const INTERVAL_MS_PER_GROUP = 15

/**
 * A leader takes this long to notice that its majority is gone. So a poll that began sooner after a
 * change of the peers is repeated.
 */
const NOTICE_MS = 3_000

/**
 * A node that knows of no groups asks this often whether there are any, and less often among many
 * peers. Otherwise it would not notice their loss.
 */
const DISCOVERY_MS = 60_000

/**
 * In a larger network nodes come and go all the time. A node there polls only when its own groups
 * are in trouble.
 */
export const MAX_PEERS = 64

export class GroupsMonitor {
  /** The counts as of the last status poll. */
  counts: GroupCounts = { serving: 0, forming: 0, electing: 0, lost: 0 }
  #polledAt = Number.NEGATIVE_INFINITY
  /** The peers at the last check, and those of them that were up. */
  #seen: Snapshot['peers'] | undefined
  #peers = new Set<string>()
  /** When the peers last changed in a way that calls for a poll. */
  #changedAt = Number.NEGATIVE_INFINITY
  #firstCheckAt: Millis | undefined
  readonly #jitter: number

  /**
   * @param jitter from 0 to 1. It keeps many nodes that were started together from polling together
   */
  constructor(jitter = 0) {
    this.#jitter = jitter
  }

  get unavailable(): number {
    const { forming, electing, lost } = this.counts
    return forming + electing + lost
  }

  /**
   * Whether to poll now. To be called at each check of the node.
   *
   * @param hasGroups whether this node knows that the groups were created
   * @param groups their number
   */
  begins(
    { peers, leaderless = 0, quorum }: Pick<Snapshot, 'peers' | 'leaderless'> & Partial<Snapshot>,
    hasGroups: boolean,
    now: Millis,
    groups = 0
  ): boolean {
    const isSmall = peers.length <= MAX_PEERS
    if (peers !== this.#seen) this.#notePeers(peers, hasGroups, quorum?.n ?? 1, now)
    this.#firstCheckAt ??= now
    // The last poll began before the leaders could notice the latest change of peers.
    const isStale = this.#polledAt < this.#changedAt + NOTICE_MS
    const stretch = peers.length > FEW_PEERS ? (peers.length / FEW_PEERS) * (1 + this.#jitter) : 1
    const discoveryMs = DISCOVERY_MS * stretch
    // Among many peers, even the first poll for discovery waits a whole interval.
    const since =
      peers.length > FEW_PEERS ? Math.max(this.#polledAt, this.#firstCheckAt) : this.#polledAt
    // A node that knows of groups polls after a change of peers, while some group does not serve,
    // and in a small network also until a poll has found one that does. Any other node polls only
    // in a small network: after a change, or for discovery.
    const mayBeInTrouble =
      leaderless + this.unavailable > 0 || (isSmall && this.counts.serving === 0)
    const isDiscoveryDue = now - since >= discoveryMs
    const isWanted = hasGroups ? isStale || mayBeInTrouble : isSmall && (isStale || isDiscoveryDue)
    const intervalMs = Math.max(INTERVAL_MS, INTERVAL_MS_PER_GROUP * groups)
    if (!isWanted || now - this.#polledAt < intervalMs) return false
    this.#polledAt = now
    return true
  }

  /** Takes a new list of peers, and notes the time if the change may concern the groups. */
  #notePeers(peers: Snapshot['peers'], hasGroups: boolean, n: number, now: Millis): void {
    const isSmall = peers.length <= MAX_PEERS
    const before = this.#peers
    this.#seen = peers
    this.#peers = new Set(isSmall ? peers.flatMap(({ id, up }) => (up === false ? [] : id)) : [])
    const gone = before.difference(this.#peers)
    const hasChanged = gone.size > 0 || !this.#peers.isSubsetOf(before)
    const missing = gone.union(new Set(peers.filter(({ up }) => up === false).map(({ id }) => id)))
    // Among many peers, a change matters only if more nodes are missing than a group survives. A
    // node that knows of no groups ignores it: peers that know of some say so when they connect.
    const mayHaveCostMajority = hasGroups && gone.size > 0 && missing.size > failuresSurvived(n)
    if (peers.length <= FEW_PEERS ? hasChanged : mayHaveCostMajority) this.#changedAt = now
  }

  /** The result of a status poll, also of an operator's. */
  polled(groups: readonly GroupView[]): void {
    const counts = { serving: 0, forming: 0, electing: 0, lost: 0 }
    for (const { state } of groups) counts[state]++
    this.counts = counts
  }
}
