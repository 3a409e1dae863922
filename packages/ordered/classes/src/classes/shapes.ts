// Decides whether the query code of one version of a class may read the instances of another
// version through an index.
//
// An index reads fields as they are stored, whatever the version. Code that expects `isHidden`
// would take an instance that still has `isPrivate` for a public one. So the rule is: **a stored
// entry is read only if an upgrade between the two versions leaves it as it is.** The fields of a
// version are known from its constructor, and what its onUpgrade changes from the trial of its
// deploy (index-trial.ts). Where the table says no, the node computes the entries
// (index-copies.ts). A trial is only a sample, so where a yes rests on one, the node still checks
// the entries that it returns (index-pages.ts).
//
//                                              its code reads         earlier code reads
//   the later version …                        earlier instances      its instances
//   keeps the index's fields                   yes                    yes
//   adds one that is only in `with`            yes, with the          no
//                                              initial value
//   adds one, and the entry is as without it   yes                    no
//   removes one                                yes                    no
//   adds any other, renames or converts one    no                     no
//
// The index `{ key: ['rank'], where: 'isPublic', with: ['name'] }` sorts its entries by `rank`, has
// only the instances whose `isPublic` is truthy, and carries `name` in each entry. `where` may also
// demand values, as `{ state: 'open' }` does. A version's `valued` fields get an initial value, its
// `empty` ones are declared without one, and its `optional` ones may be absent.

import type { IndexDefinition, IndexDefinitions } from '@halley/class-model'
import type { Value } from '@halley/model'
import type { ClassFields } from '@halley/objects'
import { hasNewWrite, type UpgradeNotes } from '../old-data/upgrade-notes.ts'
import type { UpgradeTrial } from './api.ts'

/**
 * A class with this many instances is large. Only for a large class is a trial trusted when it says
 * that the upgrade moves no entry. A smaller class is cheap to copy, so its queries are always
 * exact.
 */
export const LARGE_CLASS = { instances: 1_000 }

/** What is known about the states of one version. */
export interface Shape {
  readonly version: number
  readonly hash: string
  /** The version that first had its code. It is an earlier one after a rollback or an undo. */
  readonly origin: number
  readonly indexes: IndexDefinitions
  /** Undefined if its code is gone. */
  readonly fields: ClassFields | undefined
  /** The initial values that are the same for all instances. */
  readonly initial: ReadonlyMap<string, Value>
  readonly trial: UpgradeTrial | undefined
  readonly notes?: UpgradeNotes | undefined
}

export type Fit =
  | {
      /**
       * The fields of `with` that the instances lack, and the values that their upgrade will give
       * them.
       */
      readonly missing: Readonly<Record<string, Value>>
      /** Only a trial says that onUpgrade leaves the entries as they are. */
      readonly isPresumed?: boolean
    }
  /** `misfit`: what the later version does, as in `adds the field rank`. */
  | { readonly misfit: string }

/**
 * Whether the reader's code may use the stored entries of instances of another version, by the
 * table in the header.
 * @param reader the version that declares the index
 */
export function fitOf(reader: Shape, index: string, instance: Shape): Fit {
  // The right column of the table: earlier code reads the instances of a later version.
  if (instance.version > reader.version) {
    // Whatever the later version indexes may decide who sees the instance.
    const paths = [reader.indexes[index], ...Object.values(instance.indexes)].flatMap(pathsOf)
    const misfit = paths.map((path) => changeOf(path, reader, instance)).find(Boolean)
    return misfit === undefined ? { missing: {} } : { misfit }
  }
  const definition = reader.indexes[index] as IndexDefinition
  // A trial counts only if it has covered as many instances as make a class large.
  const later =
    (reader.trial?.instances ?? 0) < LARGE_CLASS.instances
      ? { ...reader, trial: undefined }
      : reader
  const missing: Record<string, Value> = {}
  for (const path of pathsOf(definition)) {
    const misfit = changeOf(path, instance, later)
    if (misfit === undefined) continue
    const value = addedValue(path, instance, later)
    // Only an added field can still fit (rows 2 and 3 of the table). If the upgrade gives it a
    // value that entries carry, the reader has to fill that in.
    if (value === undefined || !isSameEntry(definition, path, value)) return { misfit }
    if (value === null || !definition.with?.includes(path)) continue
    // An upgraded instance that has cleared the field would look the same as one that has yet to
    // get it.
    if (reader.fields?.optional.includes(path)) return { misfit }
    missing[path] = value
  }
  return { missing, isPresumed: reader.fields?.hasOnUpgrade !== false }
}

/**
 * Like `fitOf`, for an instance whose upgrade fails, so that no trial can show what it changes. The
 * notes in the bundles of both versions (../old-data/upgrade-notes.ts) take the trial's place.
 */
export function fitByNotes(reader: Shape, index: string, instance: Shape): Fit {
  const [from, to] = [instance.notes, reader.notes]
  if (!from || !to) return { misfit: 'does not list what its upgrade writes' }
  // A field of the index may change in three ways: the reader's upgrade has a write to it that the
  // instance's version lacks, the reverse holds after a rollback, or onUpgrade was edited and the
  // instance does not have the field.
  // The last argument of `hasNewWrite` says whether the field's initial value is a primitive. Null
  // and an unknown value do not count as one.
  const writes = (path: string, earlier: UpgradeNotes, later: UpgradeNotes): boolean =>
    hasNewWrite(
      path,
      earlier,
      later,
      typeof (reader.initial.get(fieldOf(path)) ?? null) !== 'object'
    )
  const isEdited =
    reader.fields?.hasOnUpgrade !== false && (to.digest === undefined || to.digest !== from.digest)
  const changed = pathsOf(reader.indexes[index]).find(
    (path) =>
      writes(path, from, to) ||
      (reader.origin < instance.origin && writes(path, to, from)) ||
      (isEdited && !has(instance, fieldOf(path)))
  )
  if (changed !== undefined) return { misfit: `may change ${changed} in onUpgrade` }
  // The notes have found no change, so `fitOf` gets a made-up trial that is large enough to count.
  const trial = { ...LARGE_CLASS, from: [instance.hash], changes: reader.trial?.changes ?? [] }
  return fitOf({ ...reader, trial }, index, instance)
}

/** What the later version does to a field, in words. Undefined if an upgrade leaves it as it is. */
function changeOf(path: string, earlier: Shape, later: Shape): string | undefined {
  const field = fieldOf(path)
  const getsValue =
    later.fields?.valued.includes(field) && earlier.fields?.valued.includes(field) === false
  if (getsValue || (has(later, field) && !has(earlier, field))) return `adds the field ${field}`
  if (!has(later, field)) return `removes the field ${field}`
  const [was, is] = [typeIn(earlier, path), typeIn(later, path)]
  if (was && is && was !== is) return `changes ${path} from a ${was} to a ${is}`
  return mayRewrite(field, earlier, later) ? `may change ${field} in onUpgrade` : undefined
}

/**
 * The value that an upgrade gives to a new field, or null if it gives none. Undefined unless that
 * value is certain, and the same for all instances.
 */
function addedValue(path: string, earlier: Shape, later: Shape): Value | undefined {
  if (earlier.fields === undefined || later.fields === undefined || has(earlier, fieldOf(path)))
    return undefined
  // A field or an accessor that leaves the class may hold the value of the new one.
  const kept = namesIn(later.fields)
  if (namesIn(earlier.fields).some((name) => !kept.includes(name))) return undefined
  if (mayRewrite(fieldOf(path), earlier, later)) return undefined
  return later.fields.valued.includes(fieldOf(path)) ? later.initial.get(path) : null
}

/** Whether this value gives an instance the same place in the index as a missing field does. */
function isSameEntry({ key, where }: IndexDefinition, path: string, value: Value): boolean {
  if (value === null) return true
  if (key.includes(path)) return false
  // A missing field fails `where`, unless that demands null. So `where` must either ignore the
  // field, or exclude the instance both with and without the value.
  if (typeof where === 'string') return where !== path || !value
  return !Object.hasOwn(where ?? {}, path) || (where?.[path] !== null && where?.[path] !== value)
}

function mayRewrite(field: string, earlier: Shape, { fields, trial }: Shape): boolean {
  if (fields?.hasOnUpgrade === false) return false
  return trial === undefined || !trial.from.includes(earlier.hash) || trial.changes.includes(field)
}

/**
 * Whether a version has the field. The constructor does not show a field that only methods assign,
 * but an index that names it does.
 */
export function has({ fields, indexes }: Shape, field: string): boolean {
  if (fields?.valued.includes(field) || fields?.empty.includes(field)) return true
  return indexedFields(Object.values(indexes)).includes(field)
}

export function indexedFields(definitions: readonly IndexDefinition[]): string[] {
  return [...new Set(definitions.flatMap(pathsOf).map(fieldOf))]
}

function typeIn({ indexes }: Shape, path: string): string | undefined {
  return Object.values(indexes).find(({ types = {} }) => Object.hasOwn(types, path))?.types?.[path]
}

function namesIn({ valued, empty, setters = [] }: ClassFields): string[] {
  return [...valued, ...empty, ...setters]
}

function pathsOf(definition: IndexDefinition | undefined): string[] {
  const { key = [], where = {}, with: carried = [] } = { ...definition }
  return [...key, ...(typeof where === 'string' ? [where] : Object.keys(where)), ...carried]
}

/** `address` for `address.city`. */
function fieldOf(path: string): string {
  return path.split('.')[0] as string
}
