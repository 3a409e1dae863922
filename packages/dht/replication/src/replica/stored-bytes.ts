// Storage quotas: counts the bytes of this node's copies, in total and by owner, and enforces the
// limits. In this file, an object's owner is the node through which it was put. Durable copies are
// counted by the same index entries as the hash trees. Space for writes in flight is reserved.
//
// New versions that this node coordinates are refused before anything is written. In a cluster with
// a secret, copies from other nodes are counted but not refused: their coordinators keep the same
// limits, and one full home should not cost an object a copy. Without a secret the limits hold for
// copies too, and each peer gets a share: it may add bytes until it has added four times what is
// still free. A change that makes a copy smaller, or leaves its size as it is, always goes through.

import { CountMap, LruMap } from '@halley/basics'
import {
  bytesByOwner,
  type Failure,
  merge,
  NO_OWNER,
  type NodeId,
  type OwnerBytes,
  type OwnerMark,
  ownerMark,
  type PeerRules,
  StorageShares,
  type Visitor
} from '@halley/model'
import type { ReplicationCounts } from '../counts.ts'
import type { ReplicationOptions } from '../options.ts'
import type { Change, Copy } from './copy.ts'

export type StorageOptions = PeerRules &
  Pick<ReplicationOptions, 'ownerStorageBytes' | 'storageBytes'>

/** How much of the room for objects is used. */
export interface StorageState {
  /** Bytes that all objects take up here. */
  readonly storedBytes: number
  /**
   * The used share of `storageBytes`: from 0 to 1, or more if other coordinators wrote beyond the
   * limit.
   */
  readonly storageUsed: number
  /** Owners whose objects have no room left. */
  readonly ownersFull: number
}

/** How many bytes a change adds for each owner; negative where they shrink. */
export type Growth = ReadonlyMap<OwnerMark, number>

export const NO_GROWTH: Growth = new Map()

/**
 * The growth that an object's own event causes when `change` turns `before` into `after`. Versions
 * from other homes that arrive with the change do not count, so `after` is compared with the copy
 * as if they had arrived earlier. A change without edits causes no growth. Nor does a deletion,
 * which must always be possible, even if its tombstone becomes a sibling of versions that arrived
 * meanwhile. A tombstone that supersedes nothing does count: any client can have one written for
 * any key, by retrying a delete.
 */
function growthOf(change: Change, before: Copy, after: Copy): Growth {
  const { record: base, edits = [], local, replacement } = change
  const isDeletion =
    edits.length > 0 &&
    edits.every(({ content, supersedes }) => content?.kind !== 'value' && supersedes.length > 0)
  if (isDeletion || (edits.length === 0 && local === undefined && replacement === undefined))
    return NO_GROWTH
  const record = base === undefined ? before.record : merge(before.record, base)
  return difference({ ...before, record }, after)
}

export function difference(
  before: Pick<Copy, 'record' | 'local'>,
  after: Pick<Copy, 'record' | 'local'>
): Growth {
  const growth = new Map<OwnerMark, number>()
  const add = ({ record, local }: typeof before, sign: 1 | -1): void => {
    for (const { owner, bytes } of bytesByOwner(record, local))
      growth.set(owner, (growth.get(owner) ?? 0) + sign * bytes)
  }
  add(after, 1)
  add(before, -1)
  return growth
}

function sumOf(growth: Growth): number {
  return [...growth.values()].reduce((sum, part) => sum + part, 0)
}

/** A peer may add this many times what is still free: 80 % of the storage if it is alone. */
const PEER_SHARE = 4

/** The peers whose shares are remembered. */
const PEERS = 4_096

export class StoredBytes {
  readonly #options: StorageOptions
  readonly #counts: ReplicationCounts
  readonly #visitors = new StorageShares()
  readonly #durable = new CountMap<OwnerMark>()
  readonly #reserved = new CountMap<OwnerMark>()
  /** The net bytes that the copies of each peer have added since the start. */
  readonly #added = new LruMap<NodeId, number>(PEERS)

  constructor(options: StorageOptions, counts: ReplicationCounts) {
    this.#options = options
    this.#counts = counts
  }

  add(held: readonly OwnerBytes[]): void {
    for (const { owner, bytes } of held) this.#durable.add(owner, bytes)
  }

  remove(held: readonly OwnerBytes[]): void {
    for (const { owner, bytes } of held) this.#durable.add(owner, -bytes)
  }

  of(owner: OwnerMark): number {
    return this.#durable.of(owner)
  }

  /** The bytes that an owner's objects take up, and the owner's limit. */
  room(owner: NodeId): { readonly ownerBytes: number; readonly allowed: number } {
    return { ownerBytes: this.of(ownerMark(owner)), allowed: this.#options.ownerStorageBytes }
  }

  /** Whether all objects, or those of the owner, take up more than half of their limit. */
  isHalfFull(owner: NodeId | undefined): boolean {
    const { storageBytes, ownerStorageBytes } = this.#options
    return this.total > storageBytes / 2 || this.of(ownerMark(owner)) > ownerStorageBytes / 2
  }

  get total(): number {
    return this.#durable.total
  }

  get state(): StorageState {
    const { ownerStorageBytes, storageBytes } = this.#options
    let ownersFull = 0
    for (const [owner, bytes] of this.#durable.counts)
      if (owner !== NO_OWNER && bytes >= ownerStorageBytes) ownersFull++
    return { storedBytes: this.total, storageUsed: this.total / storageBytes, ownersFull }
  }

  /** Reserves the room for a change that turns `before` into `after`, until `release`. */
  admit(change: Change, before: Copy, after: Copy): Growth | Failure {
    // With `limitsCopies`, all that a copy from another node adds is counted, and charged to that
    // peer. Otherwise only what the object's own event adds is.
    const isLimitedCopy = this.#options.limitsCopies === true && change.edits === undefined
    const growth = isLimitedCopy ? difference(before, after) : growthOf(change, before, after)
    const peer = isLimitedCopy ? change.from : undefined
    const failure =
      this.refusal(growth) ??
      (peer === undefined ? undefined : this.#charge(peer, growth)) ??
      (change.visitor === undefined ? undefined : this.chargeVisitor(change.visitor, growth))
    if (failure !== undefined) return failure
    for (const [owner, bytes] of growth) if (bytes > 0) this.#reserved.add(owner, bytes)
    return growth
  }

  /** Charges the growth to the visitor's share of each limit, unless it exceeds one. */
  chargeVisitor(visitor: Visitor, growth: Growth): Failure | undefined {
    const { storageBytes, ownerStorageBytes } = this.#options
    const bytes = sumOf(growth)
    const limits = [{ used: this.total + this.#reserved.total, allowed: storageBytes }]
    for (const owner of growth.keys())
      if (owner !== NO_OWNER)
        limits.push({ used: this.of(owner) + this.#reserved.of(owner), allowed: ownerStorageBytes })
    const tightest = limits.reduce((a, b) => (b.allowed - b.used < a.allowed - a.used ? b : a))
    const failure = this.#visitors.refusal(visitor, bytes, tightest)
    if (failure === undefined) this.#visitors.add(visitor, bytes)
    else this.#counts.add('visitorsFull')
    return failure
  }

  /** Charges the growth to the peer, unless that exceeds its share (PEER_SHARE). */
  #charge(peer: NodeId, growth: Growth): Failure | undefined {
    const bytes = sumOf(growth)
    const used = this.total + this.#reserved.total
    // What a peer has added may have been deleted through others since.
    const added = Math.min(this.#added.get(peer) ?? 0, used) + bytes
    const allowed = PEER_SHARE * (this.#options.storageBytes - used - bytes)
    if (bytes > 0 && added > allowed) {
      this.#counts.add('peersFull')
      return exceeded(`the copies from ${peer}`, added, allowed)
    }
    this.#added.set(peer, Math.max(0, added))
    return undefined
  }

  /** The failure to answer with if the growth exceeds a limit. */
  refusal(growth: Growth): Failure | undefined {
    let all = 0
    for (const [owner, bytes] of growth) {
      all += bytes
      const allowed = this.#options.ownerStorageBytes
      const used = this.of(owner) + this.#reserved.of(owner) + bytes
      if (bytes <= 0 || owner === NO_OWNER || used <= allowed) continue
      this.#counts.add('ownersFull')
      return exceeded('the objects of this owner', used, allowed)
    }
    const allowed = this.#options.storageBytes
    const used = this.total + this.#reserved.total + all
    if (all <= 0 || used <= allowed) return undefined
    this.#counts.add('storageFull')
    return exceeded('all objects', used, allowed)
  }

  /** A write that was admitted is over: it is durable and counted, or it failed. */
  release(growth: Growth): void {
    for (const [owner, bytes] of growth) if (bytes > 0) this.#reserved.add(owner, -bytes)
  }
}

function exceeded(whose: string, used: number, allowed: number): Failure {
  const message = `${whose} would take up ${used} bytes at this node; ${allowed} are allowed. Shrinking or deleting them is always possible`
  return { code: 'STORAGE_EXCEEDED', message, details: { used, allowed } }
}
