// The two steps that end a record's life: decides which is due for a copy, and takes it. sweep.ts
// finds the copies, and agreement.ts asks the other homes.
//
//   expires ──five minutes──► shrinks to a tombstone ──┐
//   is deleted ────────────────────────────────────────┴──the grace time──► is purged
//                                                         (replica/grace.ts)
//
// Most values shrink at each node by itself, because that changes no digest. A purge needs the
// agreement of all homes, because a home that has missed the deletion would bring the object back.
// Shrinking needs it only for a version that a concurrent renewal could revive
// (model/src/record/expiry.ts).

import type { Millis } from '@halley/basics'
import {
  CLOCK_SKEW_MS,
  creationTimeOf,
  endOfLife,
  firstExpiry,
  isEmptyRecord,
  type Key,
  type ObjectRecord,
  revivableSince,
  type Sibling,
  withoutExpired
} from '@halley/model'
import type { Handoff } from '../hints/handoff.ts'
import type { BackgroundParts } from '../parts.ts'
import type { Contacts } from '../repair/contacts.ts'
import type { Quarantine } from '../repair/long-absence.ts'
import { compareSums } from '../repair/queries.ts'
import type { CautiousClock } from './cautious-clock.ts'

export interface EndingsInit extends BackgroundParts {
  readonly handoff: Handoff
  readonly clock: CautiousClock
  readonly contacts: Contacts
  readonly quarantine: Pick<Quarantine, 'mayHaveSentSuperseded'>
}

export type Step = 'shrink' | 'purge'

/** A step that is due for a copy. */
export interface Ending {
  readonly key: Key
  readonly record: ObjectRecord
  /** What the record becomes. Absent for a purge. */
  readonly shrunk?: ObjectRecord
}

/**
 * How long an expired value stays whole. Other clocks may be behind, and a renewal may still be in
 * flight.
 */
export function shrinkDelayMs(graceMs: Millis): Millis {
  return Math.min(5 * CLOCK_SKEW_MS, graceMs / 2)
}

/** Lost nodes that are probed at a time. On an open network, most are gone for good. */
const PROBES = 8

export class Endings {
  readonly #init: EndingsInit
  #probedAt = Number.NEGATIVE_INFINITY

  constructor(init: EndingsInit) {
    this.#init = init
  }

  /** The latest time by which any copy may be due. */
  get time(): Millis {
    return this.#init.clock.time
  }

  /** The copy's shrinking, if that is due and needs no other node. */
  dueAlone(key: Key, record: ObjectRecord): Ending | undefined {
    if (isEmptyRecord(record)) return undefined
    const ending = this.due('shrink', key, record)
    return revivableSince(record, this.time) === undefined ? ending : undefined
  }

  /**
   * The step, if it is due and this node agrees to it.
   *
   * @param isProposed another home has found it due, whose clock may be a little ahead
   */
  due(step: Step, key: Key, record: ObjectRecord, isProposed = false): Ending | undefined {
    const skewMs = isProposed ? Math.min(CLOCK_SKEW_MS, this.#init.options.graceMs / 10) : 0
    if (step === 'shrink') return this.#shrinking(key, record, skewMs, isProposed)
    return this.#mayPurge(key, record, skewMs) ? { key, record } : undefined
  }

  /**
   * @param done is told whether the step was taken. It is not if the copy has changed, or the disk
   *   refuses.
   */
  take({ key, record, shrunk }: Ending, done: (isTaken: boolean) => void): void {
    const { replica, counts } = this.#init
    const stored = (): void => {
      if (shrunk === undefined) counts.add('reclaimed')
      else if (firstExpiry(record) !== undefined) counts.add('copiesShrunk')
      done(true)
    }
    const change = shrunk === undefined ? { forget: record } : { shrunk }
    replica.write(key, change, { stored, refused: () => done(false) })
  }

  #shrinking(
    key: Key,
    record: ObjectRecord,
    skewMs: Millis,
    isProposed: boolean
  ): Ending | undefined {
    const { options, contacts } = this.#init
    const expiry = firstExpiry(record)
    // Nothing is left to shrink. A stored index may list a tombstone like an expired value. Storing
    // it again corrects that.
    if (expiry === undefined) return { key, record, shrunk: { ...record } }
    const delayMs = shrinkDelayMs(options.graceMs)
    const expiredBy = this.#certainTime(record) + skewMs - delayMs
    if (expiry > expiredBy) return undefined
    // `since` is defined if a renewal could revive a version. Any node that had a copy since then
    // may hold such a renewal. So the version stays whole while one of those nodes is away, and for
    // a while after its return, until it has handed the renewal over.
    const since = revivableSince(record, expiredBy)
    // A home that is younger than the object may never have met such a node, so it leaves the
    // proposal to an older home.
    const isWitness = (one: Sibling): boolean =>
      contacts.knowsLossesSince(creationTimeOf(one) ?? one.writtenAt)
    if (since !== undefined && !isProposed && !record.siblings.every(isWitness)) return undefined
    if (since === undefined || !contacts.hasLostAnySince(since, delayMs))
      return { key, record, shrunk: withoutExpired(record, expiredBy) }
    this.#probeLostNodes(since)
    return undefined
  }

  /**
   * Probes the nodes that are down, with an empty comparison. A node that no longer shares any keys
   * with this one could otherwise be back without this node ever hearing from it.
   */
  #probeLostNodes(since: Millis): void {
    const { contacts, options, n, now } = this.#init
    if (now() < this.#probedAt + options.reclaimEveryMs / 2) return
    this.#probedAt = now()
    for (const node of contacts.downSince(since).slice(0, PROBES))
      compareSums(this.#init, node, { n, regions: [] }, () => {})
  }

  #mayPurge(key: Key, record: ObjectRecord, skewMs: Millis): boolean {
    const { options, handoff, leases, quarantine } = this.#init
    const endedAt = endOfLife(record)
    if (endedAt === undefined || handoff.hints.keeps(key) || leases.holds(key)) return false
    if (quarantine.mayHaveSentSuperseded) return false
    return (
      // The grace time must have passed by the ordinary clock. The cautious clock only has to
      // confirm that the record has ended at all.
      endedAt + options.graceMs <= this.time + skewMs &&
      endedAt <= this.#certainTime(record) + skewMs
    )
  }

  /**
   * The time that has certainly been reached, for judging this record (cautious-clock.ts). A node
   * that has no contacts subtracts only the leaps of its clock since the write. A node with
   * contacts subtracts all, because the record's times may come from its peers' clocks.
   */
  #certainTime({ siblings }: ObjectRecord): Millis {
    const { clock, contacts } = this.#init
    const writtenAt = Math.min(...siblings.map(({ writtenAt }) => writtenAt))
    return clock.certainTime(contacts.hasAny ? 0 : writtenAt) - clock.sharedLeapSince(writtenAt)
  }
}
