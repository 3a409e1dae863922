// Version vector pruning. Over the years an object is written by more and more writers (actors),
// and each adds an entry to its vector (version.ts). Most of these entries are about writes
// (events) that all replicas have long known.
//
// Each entry has a time: when its actor last wrote a version, or when one of its versions was last
// superseded. An entry is removed if all of this holds:
//
//   - It is not among the `keep` latest entries.
//   - It is older than the latest entry by more than the grace time. (For entries beyond the
//     VECTOR_LATEST latest ones, the age does not matter.) Some entries are votes on which of
//     two objects under one key is the older (seniority.ts). They do not age while the record has
//     both objects.
//   - The record has no version of its actor.
//
// Only the record decides, so replicas with the same record remove the same entries.
//
// With the entry, the record forgets that these events have happened. This has three consequences:
//
//   - A copy that was away for longer than the grace time may bring back a version that was
//     superseded. It becomes a sibling: the object has one version too many, but none is lost.
//   - The actor itself no longer knows its counter, so it must not write under this name again. A
//     replica that removes its own entry takes a new name
//     (packages/dht/replication/src/replica/replica.ts).
//   - A client's context that names such an event is refused as unknown.
//
// The times come from the clocks of the coordinators. If one clock is ahead, all other entries look
// older by that much. So the grace time has to be longer than the difference between clocks.
//
// Why superseding renews an entry: otherwise, if an old version was superseded, its entry could be
// removed at once. Then a replica that does not know of the new version yet would bring the old one
// back.

import type { Millis } from '@halley/basics'
import { LAST_SECOND, VECTOR_LATEST } from '../settings/limits.ts'
import { votesIn } from './seniority.ts'
import type { Actor, Dot, EntryTimes, VersionVector } from './version.ts'

export interface Pruning {
  /** This many of the latest entries are kept, however old they are. */
  readonly keep: number
  /** The grace time, in milliseconds. */
  readonly graceMs: Millis
}

/** The parts of a record that pruning needs. */
interface Prunable {
  readonly context: VersionVector
  readonly times?: EntryTimes
  readonly siblings: readonly { readonly dot: Dot; readonly born: string }[]
}

/** The record without the entries that may be removed. */
export function prune<Record extends Prunable>(record: Record, { keep, graceMs }: Pruning): Record {
  const actors = Object.keys(record.context)
  if (actors.length <= keep) return record
  const { times = {} } = record
  const timeOf = (actor: Actor): number => times[actor] ?? 0
  const latestFirst = actors.toSorted((a, b) => timeOf(b) - timeOf(a) || (a < b ? -1 : 1))
  const cutoff = timeOf(latestFirst[0] as Actor) - graceMs / 1_000
  const withVersions = new Set(record.siblings.map(({ dot }) => dot.actor))
  const votes = new Set(votesIn(record))
  const removed = latestFirst.filter((actor, rank) => {
    if (rank < keep || withVersions.has(actor)) return false
    return rank >= VECTOR_LATEST || (timeOf(actor) < cutoff && !votes.has(actor))
  })
  if (removed.length === 0) return record
  const context = { ...record.context }
  const keptTimes = { ...times }
  for (const actor of removed) {
    delete context[actor]
    delete keptTimes[actor]
  }
  return { ...record, context, times: keptTimes }
}

/**
 * The times after an event at `now` in which the actors wrote versions, or had versions superseded.
 */
export function touch(
  times: EntryTimes | undefined,
  actors: Iterable<Actor>,
  now: Millis
): EntryTimes {
  const touched = { ...times }
  const at = eventTime(Object.values(touched), now)
  if (at > 0) for (const actor of actors) touched[actor] = at
  return touched
}

// The time of a new event, which must not be earlier than the latest time in the record: clocks
// differ, and a new event must not look old. If the latest time is days ahead, some clock was
// wrong. Then each event counts as one second more, so that the order stays right.
function eventTime(times: readonly number[], now: Millis): number {
  const latest = Math.max(0, ...times)
  const seconds = Math.floor(now / 1_000)
  if (latest > seconds + AHEAD_SECONDS) return Math.min(latest + 1, LAST_SECOND)
  return Math.min(Math.max(latest, seconds), LAST_SECOND)
}

const AHEAD_SECONDS = 2 * 24 * 3_600
