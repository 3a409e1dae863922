// Decides whether the query code of one version of a class may read the instances of another version through an index.
//
// An index reads fields as they are stored, whatever the version. Code that expects `isHidden` would take an instance that still has
// `isPrivate` for a public one. So the rule is: **an instance is read only if an upgrade between the two versions leaves its entry as it is.**
//
//   the later version …                           its code reads earlier instances     earlier code reads its instances
//   keeps the index's fields                      yes                                  yes
//   adds one that is only in `with`               yes, with the initial value          no
//   adds one, and the entry is as without it      yes                                  no
//   removes one                                   yes                                  no
//   adds any other, renames or converts one       no                                   no

import type { IndexDefinition, IndexDefinitions } from '@halley/class-model'
import { ANY_PROPERTY, UNSEEN_CODE, type UpgradeNotes, type Value } from '@halley/model'
import type { ClassFields } from '@halley/objects'

/** Ends a misfit that is only suspected. */
export const UNFOLLOWED = 'in a part of onUpgrade that Halley cannot follow'

/** What is known about the states of one version. */
export interface Shape {
  readonly version: number
  /** The version that first had its code. It is an earlier one after a rollback or an undo. */
  readonly origin: number
  readonly indexes: IndexDefinitions
  /** Undefined if its code is gone. */
  readonly fields: ClassFields | undefined
  /** The initial values that are the same for all instances. */
  readonly initial: ReadonlyMap<string, Value>
  /** Undefined without an onUpgrade. */
  readonly upgrade: UpgradeNotes | undefined
}

export type Fit =
  /** `missing`: the fields of `with` that the instances lack, and the values that their upgrade will give them. */
  | { readonly missing: Readonly<Record<string, Value>> }
  /** `misfit`: what the later version does, as in `adds the field rank`. */
  | { readonly misfit: string }

/** @param reader declares the index */
export function fitOf(reader: Shape, index: string, instance: Shape): Fit {
  if (instance.version > reader.version) {
    // Whatever the later version indexes may decide who sees the instance.
    const paths = [reader.indexes[index], ...Object.values(instance.indexes)].flatMap(pathsOf)
    const misfit = paths.map((path) => changeOf(path, reader, instance)).find(Boolean)
    return misfit === undefined ? { missing: {} } : { misfit }
  }
  const definition = reader.indexes[index] as IndexDefinition
  const missing: Record<string, Value> = {}
  for (const path of pathsOf(definition)) {
    if (reader.origin < instance.origin && isRewritten(path, reader, instance))
      return { misfit: `has code from before an onUpgrade changed ${path}` }
    if (reader.origin < instance.origin && mayBeRewritten(path, reader, instance))
      return { misfit: `has code from before an onUpgrade that may have changed ${path}` }
    const misfit = changeOf(path, instance, reader)
    if (misfit === undefined) continue
    const value = addedValue(path, instance, reader)
    if (value === undefined || !isSameEntry(definition, path, value)) return { misfit }
    if (value === null || !definition.with?.includes(path)) continue
    // An upgraded instance that has cleared the field would look the same as one that has yet to get it.
    if (reader.fields?.optional.includes(path)) return { misfit }
    missing[path] = value
  }
  return { missing }
}

/** Undefined if an upgrade leaves this field of a state as it is. */
function changeOf(path: string, earlier: Shape, later: Shape): string | undefined {
  const field = fieldOf(path)
  const getsValue = later.fields?.valued.includes(field) && earlier.fields?.valued.includes(field) === false
  if (getsValue || (has(later, field) && !has(earlier, field))) return `adds the field ${field}`
  if (!has(later, field)) return `removes the field ${field}`
  const [was, is] = [typeIn(earlier, path), typeIn(later, path)]
  if (was && is && was !== is) return `changes ${path} from a ${was} to a ${is}`
  if (isRewritten(path, earlier, later)) return `changes ${path} in onUpgrade`
  return mayBeRewritten(path, earlier, later) ? `may change ${path} ${UNFOLLOWED}` : undefined
}

/** The value that an upgrade gives to a new field, or null if it gives none. Undefined unless that is certain, and the same for all. */
function addedValue(path: string, earlier: Shape, later: Shape): Value | undefined {
  if (earlier.fields === undefined || later.fields === undefined || has(earlier, fieldOf(path)))
    return undefined
  // A field or an accessor that leaves the class may hold the value of the new one.
  const kept = namesIn(later.fields)
  if (namesIn(earlier.fields).some((name) => !kept.includes(name))) return undefined
  if (later.upgrade !== undefined && later.upgrade.digest !== earlier.upgrade?.digest) return undefined
  if (mayBeRewritten(path, earlier, later)) return undefined
  return later.fields.valued.includes(fieldOf(path)) ? later.initial.get(path) : null
}

/** Whether this value gives an instance the same place in the index as a missing field does. */
function isSameEntry({ key, where }: IndexDefinition, path: string, value: Value): boolean {
  if (value === null) return true
  if (key.includes(path)) return false
  if (typeof where === 'string') return where !== path || !value
  return !Object.hasOwn(where ?? {}, path) || (where?.[path] !== null && where?.[path] !== value)
}

/** Whether the later onUpgrade writes to the field in a way that the earlier one does not. */
function isRewritten(path: string, earlier: Shape, later: Shape): boolean {
  return newWrites(earlier, later).some(
    (written) => !written.endsWith(ANY_PROPERTY) && overlaps(written, path)
  )
}

/** Whether the later onUpgrade may change the field without naming it. */
function mayBeRewritten(path: string, earlier: Shape, later: Shape): boolean {
  const field = fieldOf(path)
  const written = newWrites(earlier, later)
  // Code that is given a number or a text cannot change the field that it came from.
  const isPrimitive = ['string', 'number', 'bigint', 'boolean'].includes(typeof later.initial.get(field))
  return written.includes(ANY_PROPERTY) || (!isPrimitive && written.includes(`${field}.${ANY_PROPERTY}`))
}

/** The paths of the writes that the earlier onUpgrade is not known to make too. */
function newWrites(earlier: Shape, later: Shape): string[] {
  const known = earlier.upgrade?.writes.map(([, digest]) => digest) ?? []
  return (later.upgrade?.writes ?? [])
    .filter(([, digest]) => digest === UNSEEN_CODE || !known.includes(digest))
    .map(([path]) => path)
}

/** A written path may lack its beginning, as `amount` for `bids.amount` does in a loop over the bids. So only the ends are compared. */
function overlaps(one: string, other: string): boolean {
  const [a, b] = [one.split('.'), other.split('.')]
  return a.includes(b.at(-1) as string) || b.includes(a.at(-1) as string)
}

/** The constructor does not show a field that only methods assign, but an index that names it does. */
function has({ fields, indexes }: Shape, field: string): boolean {
  if (fields?.valued.includes(field) || fields?.empty.includes(field)) return true
  return Object.values(indexes).some((definition) => pathsOf(definition).map(fieldOf).includes(field))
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
