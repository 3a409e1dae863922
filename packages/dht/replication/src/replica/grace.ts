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
 * Whether all versions of the record were written longer ago than the grace time. They may have
 * been deleted since, and the deletion purged. So the homes are asked before such a record is sent
 * to one that lacks the key (repair/vouching.ts).
 */
export function isOld(record: ObjectRecord, graceMs: number, now: Millis): boolean {
  // The deletions of owned keys are never purged. Two homes that deny knowing such a record prove
  // nothing, and may be lying.
  if (isOwnedRecord(record)) return false
  const { siblings } = record
  return siblings.length > 0 && siblings.every(({ writtenAt }) => writtenAt + graceMs <= now)
}

/**
 * Whether all versions are older than half the grace time. That leaves the other half to find a
 * home for the copy, or a deletion that it has missed.
 */
export function isAgeing(record: ObjectRecord, graceMs: number, now: Millis): boolean {
  return isOld(record, graceMs / 2, now)
}
