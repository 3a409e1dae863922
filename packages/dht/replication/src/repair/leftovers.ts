// Slowly finds and drops leftovers: copies of keys that this node is not (or no longer) a home of.
// A key's homes are the N nodes that should store it. A leftover remains when a nearer node has
// joined, or when this node stood in for a home and has handed the copy over.
//
// Each copy is checked separately, in this order:
//   1. Does a hint protect it, or a lease on an extra copy that the object has chosen
//      (leases/leases.ts)? Then it stays.
//   2. Which nodes are its homes, and are all of them up?
//   3. Does each of them vouch for it, that is, confirm that it durably knows all that the copy
//      knows (vouching.ts)?
//   4. Are the homes likely to stay (`hasProved`)? If not, the copy is kept in case they go, unless
//      they have superseded it: then it could bring back a deleted object.
//   5. Are the same nodes still its homes?
// Then the copy is dropped, in one write with its index entry.
//
// If all homes share a machine, the nearest node elsewhere, the outsider, keeps an additional copy
// (home-ranges.ts). Such copies are checked seldom, and stay unless they are superseded. They need
// the check, because homes that do not know of the outsider would never send it a deletion.
//
// A node that leaves the overlay (`isVisitor`) cannot wait for any of that. All its copies are
// leftovers, and go to the nearest nodes that are up.

import type { Deadline, Millis } from '@halley/basics'
import {
  COMPARED_REGIONS,
  isEmptyRecord,
  type Key,
  type NodeId,
  type ObjectRecord,
  ownQuorum,
  type Ranges,
  type Region,
  regionOf
} from '@halley/model'
import type { Listing } from '../effects.ts'
import type { Handoff } from '../hints/handoff.ts'
import type { BackgroundParts } from '../parts.ts'
import type { PreferenceList } from '../preference-lists.ts'
import { jittered } from '../throttle.ts'
import { BULK_KEYS } from './exchange.ts'
import { gapsBetween } from './home-ranges.ts'
import { bytesOf } from './queries.ts'
import type { Vouching } from './vouching.ts'

export interface LeftoversInit extends BackgroundParts {
  readonly handoff: Handoff
  readonly vouching: Vouching
}

/** Keys of one page of a listing, which is all that a sweep keeps in memory. */
const PAGE_KEYS = 256

/**
 * A sweep that has dropped many copies is repeated after this time, for those that their homes were
 * just fetching.
 */
const REPEAT_MS = 1_000

/** A copy that may be dropped. */
interface Candidate {
  readonly key: Key
  readonly n: number
  readonly bytes: number
}

export class Leftovers {
  readonly #init: LeftoversInit
  #ranges: Ranges | undefined
  /** No sweep is due until the ranges are known. */
  #sweepAt: Millis = Number.POSITIVE_INFINITY
  /**
   * When to check the copies that this node keeps as the outsider. `#sweepAt` is for the other
   * leftovers.
   */
  #reclaimAt: Millis = Number.POSITIVE_INFINITY
  readonly #listings: Listing[] = []
  readonly #candidates: Candidate[] = []
  #isListing = false
  /** Copies that the current sweep has dropped. */
  #dropped = 0
  /** The candidates that are being checked, each with what frees its place in the throttle. */
  readonly #checking = new Map<Candidate, () => void>()

  constructor(init: LeftoversInit) {
    this.#init = init
  }

  /**
   * The key ranges that this node is a home of have changed, so some copies may be leftovers now.
   * The sweep waits a quarter to a half of its interval, so that anti-entropy moves the copies
   * first.
   */
  rangesChanged(ranges: Ranges): void {
    const { now, options, prng } = this.#init
    this.#sweepAt = now() + Math.ceil(options.sweepEveryMs * (0.25 + prng.next() / 4))
    if (this.#ranges === undefined) this.#reclaimAt = now() + jittered(options.reclaimEveryMs, prng)
    this.#ranges = ranges
  }

  /** Looks for leftovers as soon as possible. */
  sweepNow(): void {
    if (this.#ranges !== undefined) this.#sweepAt = this.#init.now()
  }

  /** Copies of keys that this node is not a home of. */
  get count(): number {
    const { trees } = this.#init
    let count = 0
    for (const n of trees.nValues)
      for (const gap of this.#gaps(n)) count += trees.tree(n).sum(gap).count
    return count
  }

  deadline(): Deadline | undefined {
    const at = Math.min(this.#sweepAt, this.#reclaimAt)
    if (at === Number.POSITIVE_INFINITY || this.#isSweeping) return undefined
    return { at, reason: 'the next look at leftovers' }
  }

  tick(now: Millis): void {
    if (this.#isSweeping) return
    const { options, prng, trees } = this.#init
    if (!trees.ready) return this.#postpone(now)
    if (now >= this.#sweepAt) {
      this.#sweepAt = now + jittered(options.sweepEveryMs, prng)
      this.#dropped = 0
      this.#findLeftovers()
    }
    if (now >= this.#reclaimAt) {
      this.#reclaimAt = now + jittered(options.reclaimEveryMs, prng)
      this.#findOutsiderCopies()
    }
    this.advance()
  }

  /** Starts as much work as the throttle allows. To be called again when it opens. */
  advance(): void {
    const { throttle } = this.#init
    for (let next = this.#candidates[0]; next !== undefined; next = this.#candidates[0]) {
      const ended = throttle.beginCopy(next.bytes)
      if (ended === undefined) return
      this.#candidates.shift()
      this.#checking.set(next, ended)
      this.#check(next)
    }
    if (this.#listings.length > 0 && !this.#isListing && throttle.begin())
      this.#list(this.#listings.shift() as Listing)
  }

  get #isSweeping(): boolean {
    return (
      this.#isListing ||
      this.#checking.size > 0 ||
      this.#listings.length > 0 ||
      this.#candidates.length > 0
    )
  }

  // The index is still being read after the start, so it is not known yet what is here.
  #postpone(now: Millis): void {
    const later = now + this.#init.options.sweepEveryMs
    this.#sweepAt = Math.max(this.#sweepAt, later)
    this.#reclaimAt = Math.max(this.#reclaimAt, later)
  }

  // ── finding candidates ──

  /**
   * The regions of which this node is not a home. For a leaving node that is the whole key space.
   */
  #gaps(n: number): Region[] {
    if (this.#init.isVisitor()) return gapsBetween([])
    return this.#ranges === undefined ? [] : gapsBetween(this.#ranges.of(n))
  }

  #findLeftovers(): void {
    const { trees } = this.#init
    for (const n of trees.nValues) {
      const withCopies = this.#gaps(n).filter((gap) => trees.tree(n).sum(gap).count > 0)
      this.#planListings(n, withCopies)
    }
  }

  #findOutsiderCopies(): void {
    const { self, trees } = this.#init
    for (const n of trees.nValues) {
      const ranges = (this.#ranges?.of(n) ?? []).filter(({ outsider }) => outsider === self)
      this.#planListings(n, [...new Set(ranges.map(({ prefix, bits }) => regionOf(prefix, bits)))])
    }
  }

  #planListings(n: number, regions: readonly Region[]): void {
    const listing = { n, max: PAGE_KEYS }
    for (let at = 0; at < regions.length; at += COMPARED_REGIONS)
      this.#listings.push({ ...listing, regions: regions.slice(at, at + COMPARED_REGIONS) })
  }

  #list(listing: Listing): void {
    const { listings, throttle } = this.#init
    this.#isListing = true
    listings.ask(listing, ({ keys, more }) => {
      this.#isListing = false
      for (const listed of keys)
        this.#candidates.push({ key: listed.key, n: listing.n, bytes: bytesOf(listed) })
      if (more !== undefined) this.#listings.unshift({ ...listing, after: more })
      throttle.ended()
      this.advance()
    })
  }

  // ── checking one candidate ──

  #check(candidate: Candidate): void {
    const { preferences, leases, handoff, isDown, isVisitor, self, now } = this.#init
    const { key, n } = candidate
    // A protected copy is still checked, though not dropped, if it may differ from the homes': a
    // leased copy that is ahead, or a hinted one that is stuck.
    if (this.#isProtected(key) && !leases.isAhead(key) && !handoff.needsCheck(key))
      return this.#done(candidate)
    preferences.find(key, now(), (list) => {
      const homes = this.#homesOn(list, n)
      // A list with fewer than N homes that lacks this node comes from a node that does not know
      // the neighbourhood.
      const isShort = homes.length < n && this.#ranges?.complete !== true && !isVisitor()
      if (homes.length === 0 || isShort || homes.includes(self)) return this.#done(candidate)
      const up = homes.filter((home) => !isDown(home))
      this.#askHomes(candidate, homes, up, homes.length - up.length)
    })
  }

  #homesOn(list: PreferenceList, n: number): NodeId[] {
    const { isVisitor, isDown } = this.#init
    return (isVisitor() ? list.filter((node) => !isDown(node)) : list).slice(0, n)
  }

  #isProtected(key: Key): boolean {
    const { handoff, leases, isVisitor } = this.#init
    return !isVisitor() && (handoff.hints.keeps(key) || leases.holds(key))
  }

  // Steps 3 and 4. If some homes are down (`down` is their number), the others are still given what
  // they lack. The copy is dropped only when all homes have it, or it is obsolete.
  #askHomes(
    candidate: Candidate,
    homes: readonly NodeId[],
    up: readonly NodeId[],
    down: number
  ): void {
    const { self, replica, vouching, standings, isVisitor } = this.#init
    const { key, n } = candidate
    replica.read(key, {
      refused: () => this.#done(candidate),
      onCopy: ({ record }) => {
        // Since it was listed, the copy may have been dropped, or have changed its N.
        const isStillCandidate =
          (ownQuorum(record)?.n ?? this.#init.n) === n && !isEmptyRecord(record)
        if (!isStillCandidate) return this.#done(candidate)
        vouching.askAll(up, down, { n, key, record }, (confirmation) => {
          if (confirmation === 'obsolete') {
            // Only homes that are likely to stay are believed. Otherwise two newcomers could call
            // the last copy obsolete.
            const isCredible = up.every((home) => standings.hasProved(home))
            return isCredible ? this.#confirmHomes(candidate, homes, record) : this.#done(candidate)
          }
          if (confirmation === 'no' || down > 0) return this.#done(candidate)
          // Homes that should have the object deny it, so it was probably deleted. The copy is set
          // aside for the operator.
          if (confirmation === 'unknown') return this.#confirmHomes(candidate, homes, record, true)
          // A leftover that no home has superseded is still of use: at the outsider, and while the
          // homes may not stay (step 4).
          const isReserve = confirmation === 'yes' && !isVisitor()
          if (isReserve && this.#ranges?.outsiderOf?.(n, key) === self) return this.#done(candidate)
          if (isReserve && !homes.every((home) => standings.hasProved(home)))
            return this.#done(candidate)
          this.#confirmHomes(candidate, homes, record)
        })
      }
    })
  }

  // Step 5. A node may have become a home while the others were asked. It has not vouched, so the
  // copy stays until the next sweep. The copy also stays if the lookup took long: this process may
  // have been paused, and the homes may have changed since.
  #confirmHomes(
    candidate: Candidate,
    homes: readonly NodeId[],
    record: ObjectRecord,
    setsAside = false
  ): void {
    const { preferences, leases, now, options } = this.#init
    const { key, n } = candidate
    const askedAt = now()
    preferences.find(key, askedAt, (list) => {
      if (now() - askedAt > options.preferenceAgeMs) return this.#done(candidate)
      if (!this.#homesOn(list, n).every((home) => homes.includes(home)))
        return this.#done(candidate)
      leases.vouched(key)
      this.#drop(candidate, record, setsAside)
    })
  }

  #drop(candidate: Candidate, record: ObjectRecord, setsAside: boolean): void {
    const { key } = candidate
    const { replica, counts, now } = this.#init
    if (this.#isProtected(key)) return this.#done(candidate)
    const stored = (): void => {
      counts.add(setsAside ? 'disowned' : 'leftoversDropped')
      if (++this.#dropped === BULK_KEYS) this.#sweepAt = Math.min(this.#sweepAt, now() + REPEAT_MS)
      this.#done(candidate)
    }
    replica.write(
      key,
      { forget: record, setsAside },
      { stored, refused: () => this.#done(candidate) }
    )
  }

  #done(candidate: Candidate): void {
    const ended = this.#checking.get(candidate)
    this.#checking.delete(candidate)
    ended?.()
    this.advance()
  }
}
