// Applies a change to a copy's record, for replica.ts: the incoming record is merged, old entries
// of the version vector are pruned, and new versions get their dots. A dot is the id of a version:
// the name of its writer (the actor) and a counter.
//
// When a database prunes its own entry, it no longer knows its counter. If it began again at 1, its
// new dots would look old to every copy that still has the entry, and its writes would be silently
// lost. So the copy then begins a new generation (an epoch), in which it writes as another actor
// (see model/record/version.ts).

import type { Millis } from '@halley/basics'
import {
  type Actor,
  actorOf,
  applyEdits,
  type Dot,
  isEmptyRecord,
  merge,
  type ObjectRecord,
  prune,
  sameDatabase,
  sameRecord,
  withoutState
} from '@halley/model'
import type { ReplicationOptions } from '../options.ts'
import type { Change, Copy } from './copy.ts'

export type VectorOptions = Pick<ReplicationOptions, 'vectorKeep' | 'vectorGraceMs'>

export interface RevisionRules {
  /**
   * The actor that issues the dots of the first epoch, until the node stops or its disk refuses a
   * store (see model/record/version.ts).
   */
  readonly actor: Actor
  readonly vectors: VectorOptions
  /**
   * Whether the record's homes may be purging it (../ending/sweep.ts). A node without a copy of the
   * key does not store such a record.
   */
  readonly isPurgeable: (record: ObjectRecord) => boolean
  readonly now: () => Millis
  /**
   * On an open network: adds this node's votes against the rivals that a merge has brought in
   * (model/record/seniority.ts).
   */
  readonly vote?: ((merged: ObjectRecord, held: ObjectRecord) => ObjectRecord) | undefined
}

export interface Revision {
  readonly record: ObjectRecord
  /** The record before the new versions were added. */
  readonly merged: ObjectRecord
  /** The dots of the new versions. */
  readonly dots: readonly Dot[]
  readonly epoch: number
}

/** @param renew returns a new epoch, later than any before */
export function revise(
  before: { readonly record: ObjectRecord; readonly epoch: number },
  change: Change,
  { actor, vectors, isPurgeable, now, vote }: RevisionRules,
  renew: () => number
): Revision {
  let { record, epoch } = before
  const { replacement, shrunk } = change
  if (shrunk !== undefined) return { record: shrunk, merged: record, dots: [], epoch }
  if (replacement !== undefined) {
    if (!sameRecord(record, replacement)) record = replacement
    return { record, merged: record, dots: [], epoch }
  }
  // Begins a new epoch if the next record has lost this node's own counter (see the top).
  const replaceRecord = (next: ObjectRecord): void => {
    const own = actorOf(actor, epoch)
    const lostCounter = record.context[own] !== undefined && next.context[own] === undefined
    record = next
    if (lostCounter) epoch = renew()
  }

  const { record: incoming, edits = [] } = change
  const isPurgeableHere = (other: ObjectRecord): boolean =>
    isEmptyRecord(record) && edits.length === 0 && isPurgeable(other)
  const merged =
    incoming === undefined || isPurgeableHere(incoming) ? record : merge(record, incoming)
  replaceRecord(pruned(vote?.(merged, record) ?? merged, vectors))
  if (edits.length === 0) return { record, merged, dots: [], epoch }

  const writer = actorOf(actor, epoch)
  const lastCounter = record.context[writer] ?? 0
  const edited = applyEdits(record, writer, edits, now(), incoming)
  const newVersions = (edited.context[writer] ?? 0) - lastCounter
  replaceRecord(pruned(edited, vectors))
  const dots = Array.from({ length: newVersions }, (_, at) => ({
    actor: writer,
    counter: lastCounter + at + 1
  }))
  return { record, merged, dots, epoch }
}

/**
 * The copy's replica-local state (`local`), with the handlers' state removed if the disk was rolled
 * back to a snapshot. A rollback shows when `record` has a version that this database wrote, but
 * that the copy lacks. A crash cannot cause that, because a copy with `local` sends other nodes
 * only durable versions (replica.ts).
 *
 * @param record the copy's record, merged with those of other nodes
 */
export function trustedLocal(
  copy: Copy,
  record: ObjectRecord,
  { actor, vectors }: RevisionRules
): Copy['local'] {
  if (copy.local === null || record === copy.record) return copy.local
  // Another node may still have entries that this copy has pruned.
  const wasRolledBack = Object.entries(pruned(record, vectors).context).some(
    ([name, counter]) => sameDatabase(name, actor) && counter > (copy.record.context[name] ?? 0)
  )
  return wasRolledBack ? withoutState(copy.local) : copy.local
}

function pruned(record: ObjectRecord, { vectorKeep, vectorGraceMs }: VectorOptions): ObjectRecord {
  return prune(record, { keep: vectorKeep, graceMs: vectorGraceMs })
}
