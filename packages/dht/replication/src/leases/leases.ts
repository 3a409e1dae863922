// Grants leases on extra copies: copies that this node keeps because the object's handlers chose
// it, although it is not one of the object's N regular replicas (homes). extra-copies.ts requests
// them. When a lease expires, its copy becomes a leftover, which is garbage-collected
// (repair/leftovers.ts). Otherwise a leased copy is a normal copy: writes are merged into it, and
// reads are answered from it.
//
//   asked ──► leased ──► asked again ──► … ──► leaseMs without renewal ──► a leftover
//               └──► its copy exceeds the limit: at once
//
// The copy of a deleted object is dropped as well. If the object is put again meanwhile, the lease
// holds for the new copy.
//
// Leases are kept in memory only, so that a renewal costs no disk write. After a restart a copy may
// therefore be dropped early, until the next renewal brings it back. That is safe, because the
// homes have the object. If a leased copy has versions that the requester lacks, they are sent to
// the homes, as with a leftover, but the copy stays.
//
// In a new network, nodes that do not know their neighbours yet may consider themselves homes, and
// copy the object from a node with a lease. Their copies become leftovers, too.
//
// A requester does not prove that it acts for the object. So leases are limited in duration, number
// and bytes, and in number per requester.
import { CountMap, type Millis } from '@halley/basics'
import {
  type Failure,
  includes,
  type Key,
  liveSiblings,
  type NodeId,
  type ObjectRecord,
  siblingBytes
} from '@halley/model'
import type { ReplicationCounts } from '../counts.ts'
import type { ReplicationOptions } from '../options.ts'

export interface LeasesInit {
  /**
   * Whether this node is leaving, or is a visiting node: no lease holds then, and none is granted.
   */
  readonly isClosed: () => boolean
  readonly options: ReplicationOptions
  readonly counts: ReplicationCounts
  readonly now: () => Millis
  readonly wall: () => Millis
}

interface Lease {
  /** The node that asked for it. */
  readonly caller: NodeId
  readonly until: Millis
  readonly bytes: number
  /**
   * The copy has versions that the requester lacked when it last sent the object, and not all homes
   * have confirmed them since.
   */
  readonly isAhead: boolean
  /** The copy is that of a deleted or expired object. */
  readonly isDead: boolean
}

/** The share of all leases that one node may ask for. */
const SHARE_OF_ONE_NODE = 0.25

/** How often expired leases are removed, in milliseconds. */
const PRUNE_MS = 60_000

export class Leases {
  readonly #init: LeasesInit
  readonly #leases = new Map<Key, Lease>()
  /** Leases of each node that asked for any. */
  readonly #countByCaller = new CountMap<NodeId>()
  #bytes = 0
  #prunedAt = 0

  constructor(init: LeasesInit) {
    this.#init = init
  }

  /**
   * Grants or renews a lease. Returns the failure to answer with if there is no room.
   *
   * @param bytes that the copy will take
   */
  refusal(caller: NodeId, key: Key, forMs: Millis, bytes: number): Failure | undefined {
    const { options, now, counts } = this.#init
    this.#prune()
    const before = this.#leases.get(key)
    this.#remove(key)
    const failure = this.#refusalIfFull(caller, bytes)
    if (failure === undefined) {
      const until = now() + Math.min(forMs, options.leaseMs)
      this.#add(key, { caller, until, bytes, isAhead: before?.isAhead === true, isDead: false })
    } else if (before !== undefined) this.#add(key, before)
    counts.add(failure === undefined ? 'leasesGranted' : 'leasesRefused')
    return failure
  }

  /** The copy was written: `from` sent `given`, and the copy is `record` now. */
  stored(key: Key, record: ObjectRecord, from: NodeId, given: ObjectRecord): void {
    const lease = this.#leases.get(key)
    if (lease === undefined) return
    const isAhead = lease.caller === from ? !includes(given, record) : lease.isAhead
    const live = liveSiblings(record, this.#init.wall())
    const bytes = live.reduce((sum, sibling) => sum + siblingBytes(sibling), 0)
    this.#remove(key)
    const isDead = live.length === 0
    if (this.#bytes + bytes <= this.#init.options.leaseBytes)
      this.#add(key, { ...lease, bytes, isAhead: isAhead && !isDead, isDead })
  }

  /** Whether a lease protects the copy from being dropped. */
  holds(key: Key): boolean {
    const lease = this.#leases.get(key)
    return (
      !this.#init.isClosed() &&
      lease !== undefined &&
      !lease.isDead &&
      lease.until > this.#init.now()
    )
  }

  /**
   * Whether the copy may know something that no home does. Then the homes are asked, although the
   * copy stays.
   */
  isAhead(key: Key): boolean {
    return this.#leases.get(key)?.isAhead === true
  }

  /** All homes know what the copy knows. */
  vouched(key: Key): void {
    const lease = this.#leases.get(key)
    if (lease !== undefined) this.#leases.set(key, { ...lease, isAhead: false })
  }

  #refusalIfFull(caller: NodeId, bytes: number): Failure | undefined {
    const { leasesAtMost, leaseBytes } = this.#init.options
    const maxPerCaller = Math.ceil(leasesAtMost * SHARE_OF_ONE_NODE)
    const isFull =
      this.#leases.size >= leasesAtMost || this.#countByCaller.of(caller) >= maxPerCaller
    if (!isFull && !this.#init.isClosed() && this.#bytes + bytes <= leaseBytes) return undefined
    const message = `this node keeps ${this.#leases.size} copies of ${this.#bytes} bytes for objects that chose it; ${leasesAtMost} of ${leaseBytes} bytes are allowed, and ${maxPerCaller} for one node that asks`
    return { code: 'BUSY', message, details: { used: this.#leases.size, allowed: leasesAtMost } }
  }

  #add(key: Key, lease: Lease): void {
    this.#leases.set(key, lease)
    this.#bytes += lease.bytes
    this.#countByCaller.add(lease.caller, 1)
  }

  #remove(key: Key): void {
    const lease = this.#leases.get(key)
    if (lease === undefined) return
    this.#leases.delete(key)
    this.#bytes -= lease.bytes
    this.#countByCaller.add(lease.caller, -1)
  }

  #prune(): void {
    const now = this.#init.now()
    if (now - this.#prunedAt < PRUNE_MS) return
    this.#prunedAt = now
    for (const [key, { until }] of this.#leases) if (until <= now) this.#remove(key)
  }
}
