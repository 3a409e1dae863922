// Finds out whether an old copy belongs to an object that was deleted, when the tombstone has
// already been purged everywhere. It asks the key's replicas (its homes) what they know of the
// copy. This is needed after a long absence of this node (long-absence.ts), and when it has kept a
// copy for longer than tombstones are kept, which is the grace time (vouching.ts).
//
// A home that knows none of the copy's versions is a witness that the object was deleted, but only
// under two conditions:
//   - The home was already present when the copy was written, or when this node went away if that
//     was later. A home that came after that may simply never have received the object. The same
//     holds for a home that was away itself, has refused a copy for lack of room, or has seen all
//     the key's former homes go together (outages.ts).
//   - At least one such home has received the copy, as far as this node can tell. A home has not if
//     this node still has a hint for it, or has been out of touch with it since before the write
//     (contacts.ts).
// A home may know the key but none of the copy's versions, because the object was created again
// since. Then it is a witness, too.
//
// Only the writes of clients count, because a node that is cut off may go on ticking
// (model/src/record/lineage.ts).

import type { Millis } from '@halley/basics'
import {
  clientTimeOf,
  covers,
  type Dot,
  includesDot,
  type Key,
  type NodeId,
  namesOf,
  type ObjectRecord,
  sameDot,
  type VersionVector,
  writesOf
} from '@halley/model'
import type { Parts } from '../parts.ts'
import { askVersions, type Known } from './queries.ts'

/** This many witnesses suffice, whatever the other homes would say. */
export const WITNESSES = 2

export interface Survey {
  /** A home knows a version of the copy. */
  readonly isKnown: boolean
  /** Such a home does not doubt its own copy. */
  readonly isConfirmed: boolean
  /** A home knows that a version of the copy was superseded. */
  readonly isSuperseded: boolean
  /** Homes that know that all its versions were superseded. */
  readonly superseding: number
  readonly witnesses: number
  /**
   * The homes that know none of the versions, and came too late to be witnesses. Empty if the
   * earlier homes may all have missed the copy.
   */
  readonly latecomers: readonly { readonly home: NodeId; readonly since: Millis }[]
  /** Homes that did not answer. */
  readonly silent: number
}

export interface SurveyInit extends Parts {
  /**
   * Whether the home may never have received this node's copy of the key, which was written at that
   * time. Without a key, hints do not count.
   */
  readonly mayHaveMissed: (home: NodeId, key: Key | undefined, writtenAt: Millis) => boolean
}

/** This node's copy of a key, which has `n` homes. */
export interface HeldCopy {
  readonly n: number
  readonly key: Key
  readonly record: ObjectRecord
}

export interface SurveySubject extends HeldCopy {
  readonly homes: readonly NodeId[]
  /** Since when this node was away, if it was. Called when an answer comes. */
  readonly awaySince?: () => Millis
}

/** Calls `done` when all of the homes have answered, or their time is up. */
export function surveyHomes(
  init: SurveyInit,
  { homes, n, key, record, awaySince = () => 0 }: SurveySubject,
  done: (survey: Survey) => void
): void {
  let pending = homes.length
  let isKnown = false
  let isConfirmed = false
  let isSuperseded = false
  let superseding = 0
  const witnesses: NodeId[] = []
  const latecomers: Survey['latecomers'][number][] = []
  let silent = 0
  const writtenAt = Math.max(0, ...record.siblings.map(clientTimeOf))
  // Hints count only if the copy has a client's write. If it has nothing but ticks and merges, the
  // hints may be for those, and the write may have been delivered.
  const hasWrite = record.siblings.some((version) => includesDot(writesOf(version), version.dot))
  const reached = homes.filter(
    (home) => !init.mayHaveMissed(home, hasWrite ? key : undefined, writtenAt)
  )
  const end = (): void => {
    // The second condition at the top: if every witness may have missed the copy, none counts.
    const isUndelivered = witnesses.length > 0 && !witnesses.some((home) => reached.includes(home))
    const deniers = isUndelivered
      ? { witnesses: 0, latecomers: [] }
      : { witnesses: witnesses.length, latecomers }
    done({ isKnown, isConfirmed, isSuperseded, superseding, silent, ...deniers })
  }
  if (pending === 0) end()
  for (const home of homes)
    askVersions(init, home, { n, key }, (known) => {
      if (known === undefined) silent++
      else if (knowsVersionOf(known.context, record)) {
        isKnown = true
        isConfirmed ||= known.isHome
        isSuperseded ||= record.siblings.flatMap(namesOf).some((dot) => wasSuperseded(known, dot))
        if (record.siblings.every(({ dot }) => wasSuperseded(known, dot))) superseding++
      } else if (known.since < Math.max(writtenAt, awaySince())) witnesses.push(home)
      else latecomers.push({ home, since: known.since })
      if (--pending === 0) end()
    })
}

/** Whether the home has seen the version with this dot, and no longer holds it. */
function wasSuperseded({ context, siblings }: Known, dot: Dot): boolean {
  return covers(context, dot) && !siblings.some((sibling) => sameDot(sibling.dot, dot))
}

/** A copy without versions counts as known: there is nothing in it that could come back. */
function knowsVersionOf(context: VersionVector, { siblings }: ObjectRecord): boolean {
  return siblings.length === 0 || siblings.flatMap(namesOf).some((dot) => covers(context, dot))
}
