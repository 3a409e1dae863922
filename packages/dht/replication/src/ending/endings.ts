// The two steps that end a record's life: decides which is due for a copy, and takes it. sweep.ts finds the copies, and agreement.ts asks the other homes.
//
//   expires ──five minutes──► shrinks to a tombstone ──┐
//   is deleted ────────────────────────────────────────┴──the grace time (replica/grace.ts)──► is purged
//
// Most values shrink at each node by itself, because that changes no digest. A purge needs the agreement of all homes, or one that has missed the
// deletion would bring the object back. So does a version that a concurrent renewal could revive (model/src/record/expiry.ts).
import {
  CLOCK_SKEW_MS,
  endOfLife,
  firstExpiry,
  type Key,
  type Millis,
  type ObjectRecord,
  type Ranges,
  revivableSpan,
  withoutExpired
} from '@halley/model'
import type { Handoff } from '../hints/handoff.ts'
import type { BackgroundParts } from '../parts.ts'
import type { Contacts } from '../repair/contacts.ts'
import type { CautiousClock } from './cautious-clock.ts'

export interface EndingsInit extends BackgroundParts {
  readonly handoff: Handoff
  readonly clock: CautiousClock
  readonly contacts: Contacts
  readonly ranges: () => Ranges | undefined
}

/** What is due for a copy. */
export interface Ending {
  readonly key: Key
  readonly record: ObjectRecord
  /** What the record becomes. Absent for a purge. */
  readonly shrunk?: ObjectRecord
  readonly needsAgreement: boolean
}

/** How long an expired value stays whole. Other clocks may be behind, and a renewal may still be in flight. */
export function shrinkDelayMs(graceMs: Millis): Millis {
  return Math.min(5 * CLOCK_SKEW_MS, graceMs / 2)
}

export class Endings {
  readonly #init: EndingsInit

  constructor(init: EndingsInit) {
    this.#init = init
  }

  /** The latest time by which any copy may be due. */
  get time(): Millis {
    return this.#init.clock.time
  }

  /** The copy's shrinking, if that is due and needs no other node. */
  dueAlone(key: Key, record: ObjectRecord): Ending | undefined {
    // Releases before 0.9.0 index a tombstone like an expired value. Storing it again corrects its entry.
    const isTombstone = firstExpiry(record) === undefined && endOfLife(record) !== undefined
    if (isTombstone) return { key, record, shrunk: { ...record }, needsAgreement: false }
    const ending = this.#shrinking(key, record, this.#certainTime(record))
    return ending?.needsAgreement === false ? ending : undefined
  }

  /**
   * The step that this node agrees to, if any.
   *
   * @param isProposed another home has found it due, whose clock may be a little ahead
   */
  due(key: Key, record: ObjectRecord, isProposed = false): Ending | undefined {
    const { options, handoff, leases } = this.#init
    const skewMs = isProposed ? Math.min(CLOCK_SKEW_MS, options.graceMs / 10) : 0
    const certainTime = this.#certainTime(record) + skewMs
    const endedAt = endOfLife(record) ?? Number.POSITIVE_INFINITY
    const isPurgeable = endedAt <= certainTime && endedAt + options.graceMs <= this.time + skewMs
    const isNeeded = handoff.hints.keeps(key) || leases.holds(key)
    if (isPurgeable && !isNeeded) return { key, record, needsAgreement: true }
    return this.#shrinking(key, record, certainTime)
  }

  /** @param done is told whether the step was taken. It is not if the copy has changed, or the disk refuses. */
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

  #shrinking(key: Key, record: ObjectRecord, time: Millis): Ending | undefined {
    const { options, ranges, contacts } = this.#init
    const expiredBy = time - shrinkDelayMs(options.graceMs)
    if ((firstExpiry(record) ?? Number.POSITIVE_INFINITY) > expiredBy) return undefined
    const revivable = revivableSpan(record, expiredBy)
    // In a long partition of the overlay, each side finds new homes, and the former ones may hold a renewal. In a ring, they remain homes.
    if (revivable !== undefined && !ranges()?.complete && contacts.missesAny(revivable)) return undefined
    return { key, record, shrunk: withoutExpired(record, expiredBy), needsAgreement: revivable !== undefined }
  }

  /** A node that is all by itself measures a lifetime from its write. One that has lost its peers may have written a time that their clocks have set. */
  #certainTime({ siblings }: ObjectRecord): Millis {
    const { clock, contacts } = this.#init
    return clock.certainTime(contacts.hasAny ? 0 : Math.min(...siblings.map(({ writtenAt }) => writtenAt)))
  }
}
