// The revision of an ordered object: the one counter of its context. It grows with the index of its group's log, and is odd while the object
// is absent. So a put's context tells whether the client saw an object that has gone since, although a deleted object leaves nothing behind.
import type { VersionVector } from './version.ts'

export function revisionAt(index: number, exists: boolean): number {
  return 2 * index + Number(!exists)
}

/** The entry that has to be committed before a client may see the revision. */
export function entryOfRevision(revision: number): number {
  return Math.floor(revision / 2)
}

/** Whether the context came with an object, rather than with its absence. */
export function hasSeenObject(context: VersionVector): boolean {
  return Object.values(context).some((revision) => revision % 2 === 0)
}
