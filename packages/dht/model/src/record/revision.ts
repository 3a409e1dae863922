// The revision of an ordered object: its version number, which clients get as the single counter in
// their context. It grows with the index of the Raft log, and is odd while the object does not
// exist. A deleted ordered object leaves no tombstone, so this is how a put's context tells whether
// its client saw an object that has since been deleted.
import type { VersionVector } from './version.ts'

export function revisionAt(index: number, exists: boolean): number {
  return 2 * index + Number(!exists)
}

/** The index of the log entry that has to be committed before a client may see the revision. */
export function entryOfRevision(revision: number): number {
  return Math.floor(revision / 2)
}

/** Whether the context came with an object, rather than with its absence. */
export function hasSeenObject(context: VersionVector): boolean {
  return Object.values(context).some((revision) => revision % 2 === 0)
}
