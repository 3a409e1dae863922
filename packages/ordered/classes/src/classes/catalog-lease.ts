// Makes a deploy that was answered hold at every node, although calls only read their node's copy of the catalog (catalog.ts).
//
// 1. A node uses its copy for LEASE_MS after it last began to check it. While it serves calls, it renews this lease in the background.
//    A call waits only if the lease has run out, as after a restart, a pause or a partition, or if a peer has announced a later revision.
// 2. A deploy is answered when all nodes have announced its revision, or else when every earlier lease has run out.
//
// If the catalog cannot be read, a call fails, with two exceptions:
//
// - An always-writable class has to work without a majority, so its calls use the copy after a short wait.
// - One lost Raft group must not stop the instances in all others. A node that reaches most nodes and most groups would have heard of a
//   deploy from them, so it uses its copy too.

import { HalleyError } from '@halley/local-client'
import { CodedError, LruMap } from '@halley/model'
import type { ClassParts } from './parts.ts'

/** The longest that a node which is down delays a deploy. Calls wait for the catalog's group if it takes longer to elect a leader. */
const LEASE_MS = 3_000
/** Clocks run at slightly different rates. */
const DRIFT_MS = 100
const RENEW_MS = 1_000
/** A node that has had no call for this long stops renewing, so that the catalog's group can quiesce. */
const IDLE_MS = 30_000
/** How long the calls of always-writable classes wait for a check. */
const GRACE_MS = 1_000
/** A check that takes longer than the lease proves nothing about the calls that came meanwhile, so it is repeated. */
const CHECKS = 3
/** A bucket of the overlay holds this many peers. A node that has as many may not know all others. */
const BUCKET = 20

export type LeaseParts = Pick<
  ClassParts,
  'others' | 'reachesMostGroups' | 'sleep' | 'steady' | 'stopping' | 'wall'
>

interface Copy {
  readonly revision: number
  /** Brings the copy up to date, and calls `renewal`. */
  check(): Promise<unknown>
}

export class CatalogLease {
  readonly #parts: LeaseParts
  readonly #copy: Copy
  /** By both clocks, because the monotonic one stops while a machine is suspended, and the wall clock can be set back. */
  #end = { steady: Number.NEGATIVE_INFINITY, wall: Number.NEGATIVE_INFINITY }
  #usedAt = Number.NEGATIVE_INFINITY
  #isRenewing = false
  /** A peer's claim of a later revision. It stands until a check that began after it has ended. */
  #claim: { readonly revision: number; readonly at: number } | undefined
  /** The last check has failed, although this node reaches most of the cluster. */
  #isOnlyCatalogLost = false
  #isGraceOver = false
  /** What the calls of each kind of class wait for. They share a promise, so that they stay in order. */
  #confirmation: Promise<void> | undefined
  #grace: Promise<void> | undefined
  /** The revision that each peer has announced last. */
  readonly #announced = new LruMap<string, number>(4 * BUCKET)
  readonly #onAnnouncement = new Set<() => void>()

  constructor(parts: LeaseParts, copy: Copy) {
    this.#parts = parts
    this.#copy = copy
  }

  /** What a call has to wait for before it uses the copy, if anything. @throws HalleyError, in the promise */
  wait(isOrdered: boolean): Promise<void> | undefined {
    this.#usedAt = this.#parts.steady()
    if (!this.#isRenewing) void this.#renewWhileUsed()
    const pending = isOrdered ? this.#confirmation : this.#grace
    if (pending !== undefined || (this.#isValid(this.#usedAt) && !this.#isBehind)) return pending
    if (isOrdered) return this.#mayDoWithout ? undefined : this.#confirmed()
    if (!this.#isGraceOver) this.#grace = this.#waitBriefly()
    return this.#grace
  }

  /** A check begins. Returns the function to call when it has succeeded. */
  renewal(): () => void {
    const [steady, wall] = [this.#parts.steady(), this.#parts.wall()]
    return () => {
      if (steady + LEASE_MS >= this.#end.steady)
        this.#end = { steady: steady + LEASE_MS, wall: wall + LEASE_MS }
      if (this.#claim !== undefined && this.#claim.at <= steady) this.#claim = undefined
      this.#isOnlyCatalogLost = false
      this.#isGraceOver = false
    }
  }

  heard(revision: number, from: string | undefined): void {
    if (from !== undefined) this.#announced.set(from, revision)
    for (const listener of this.#onAnnouncement) listener()
    if (revision <= this.#copy.revision) return
    this.#claim = { revision, at: this.#parts.steady() }
    this.#isGraceOver = false
  }

  /** Resolves when no node uses an earlier revision than this one has. @throws HalleyError STOPPING */
  async spread(): Promise<void> {
    const { others, sleep, stopping } = this.#parts
    const { revision } = this.#copy
    const peers = [...(others?.().keys() ?? [])]
    const isEverywhere = (): boolean =>
      peers.length < BUCKET && peers.every((peer) => (this.#announced.get(peer) ?? 0) >= revision)
    if (isEverywhere()) return
    const { promise, resolve } = Promise.withResolvers<void>()
    const listener = (): void => {
      if (isEverywhere()) resolve()
    }
    this.#onAnnouncement.add(listener)
    await Promise.race([promise, sleep(LEASE_MS + DRIFT_MS)])
    this.#onAnnouncement.delete(listener)
    if (stopping.aborted)
      throw new HalleyError('STOPPING', 'the change is stored, but this node stops before all others have it')
  }

  #isValid(steady = this.#parts.steady()): boolean {
    return steady < this.#end.steady && this.#parts.wall() < this.#end.wall
  }

  get #isBehind(): boolean {
    return this.#claim !== undefined && this.#claim.revision > this.#copy.revision
  }

  get #mayDoWithout(): boolean {
    return this.#isOnlyCatalogLost && !this.#isBehind
  }

  #confirmed(): Promise<void> {
    this.#confirmation ??= this.#confirm().finally(() => {
      this.#confirmation = undefined
    })
    return this.#confirmation
  }

  async #confirm(): Promise<void> {
    for (let checks = 0; checks < CHECKS; checks++) {
      const failure = await this.#check()
      if (this.#mayDoWithout || (this.#isValid() && !this.#isBehind)) return
      if (failure !== undefined) throw failure
    }
    // A stranger may claim later revisions without end.
    if (!this.#isValid())
      throw new HalleyError(
        'CLASS_UNAVAILABLE',
        'the catalog of classes answers too slowly; nothing was done'
      )
  }

  async #waitBriefly(): Promise<void> {
    const confirmed = this.#confirmed().catch(asFailure)
    await Promise.race([confirmed, this.#parts.sleep(GRACE_MS)])
    // The copy is known to be outdated, and a majority is within reach.
    if (this.#isBehind && this.#reachesMostNodes()) await confirmed
    this.#isGraceOver = !this.#isValid() || this.#isBehind
    this.#grace = undefined
  }

  /** Failures are left to the calls, which meet them once the lease has run out. */
  async #renewWhileUsed(): Promise<void> {
    const { sleep, steady, stopping } = this.#parts
    this.#isRenewing = true
    // Without a lease, the call itself checks.
    const isAging = this.#isValid() && this.#end.steady - steady() < LEASE_MS - RENEW_MS
    if (!isAging) await sleep(RENEW_MS)
    while (!stopping.aborted && steady() - this.#usedAt < IDLE_MS) {
      await this.#check()
      await sleep(RENEW_MS)
    }
    this.#isRenewing = false
    this.#isOnlyCatalogLost = false
    this.#isGraceOver = false
  }

  /** Resolves to the failure, if there is one. */
  async #check(): Promise<CodedError | undefined> {
    const failure = await this.#copy.check().then(() => undefined, asFailure)
    if (failure === undefined) return undefined
    // Peers send their announcements before their answers about the groups.
    this.#isOnlyCatalogLost =
      this.#reachesMostNodes() && (await this.#parts.reachesMostGroups?.().catch(asFailure)) === true
    return failure
  }

  #reachesMostNodes(): boolean {
    const areUp = [true, ...(this.#parts.others?.().values() ?? [])]
    return 2 * areUp.filter((isUp) => isUp).length > areUp.length
  }
}

function asFailure(error: unknown): CodedError {
  if (error instanceof CodedError) return error
  throw error
}
