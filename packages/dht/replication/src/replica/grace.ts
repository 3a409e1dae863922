// The grace time: the minimum time for which a tombstone is kept.
//
// A deleted object leaves a tombstone behind, because a copy that missed the deletion would
// otherwise bring the object back. The tombstone may only be purged when no such copy is expected
// any more, which is after `graceMs`. This file has the tests that follow from that: whether a
// record may be purged, and whether a record is so old that a tombstone for it may already have
// been purged.

import type { Millis } from '@halley/basics'
import { endOfLife, isOwnedRecord, type ObjectRecord } from '@halley/model'

/**
 * Returns the test for whether a record may be purged: its last version was deleted, or expired,
 * longer ago than the grace time. Such a record counts as no record. The homes drop it together
 * (../ending/agreement.ts), and a replica without the key accepts it only as a stand-in.
 */
export function createIsPurgeable(
  graceMs: number,
  now: () => Millis
): (record: ObjectRecord) => boolean {
  return (record) => {
    const since = endOfLife(record)
    return since !== undefined && since + graceMs <= now()
  }
}

/**
 * Whether the record may have been deleted, and its tombstone purged: all its versions were written
 * longer ago than the grace time. Such a record is sent to a home that lacks the key only after the
 * other homes were asked whether they know it (../repair/vouching.ts).
 *
 * The record of an owned key is never old, because the deletions of such keys are never purged.
 */
export function isOld(record: ObjectRecord, graceMs: number, now: Millis): boolean {
  // Homes that deny knowing such a record prove nothing, and may be lying.
  if (isOwnedRecord(record)) return false
  const { siblings } = record
  return siblings.length > 0 && siblings.every(({ writtenAt }) => writtenAt + graceMs <= now)
}

/**
 * Like `isOld`, but after half the grace time, and so never true for an owned key. That leaves the
 * other half to find a home for the copy, or a deletion that it has missed.
 */
export function isAgeing(record: ObjectRecord, graceMs: number, now: Millis): boolean {
  return isOld(record, graceMs / 2, now)
}
