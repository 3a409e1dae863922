// The indexes of an ordered class, their queries and their pages, as plain data. No code runs to
// keep an index: each Raft group derives the entries of its own instances from their states
// (docs/internals/ordered.md).
//
// A version's definitions are `versions[n].indexes` in the class's record
// (ordered/classes/src/classes/record.ts), as `IndexDefinitions`. The groups keep those of the
// latest version, and during a canary those of the stable version too. A deploy only has to write
// the record.
import { isPlainObject, ModelError, type Value } from '@halley/model'

/**
 * A part of a key. Text is in the order of its code points. A field that is missing counts as null,
 * which comes first.
 */
export type IndexValue = null | boolean | number | bigint | Date | string

export const INDEX_TYPES = ['boolean', 'number', 'bigint', 'date', 'string'] as const

export type IndexType = (typeof INDEX_TYPES)[number]

/**
 * The type of each field of a key, in turn. Undefined where it is not known, or the value is null.
 */
export type KeyTypes = readonly (IndexType | undefined)[]

export interface IndexDefinition {
  /**
   * The fields by which the entries are sorted. A dot leads into an object: `address.city`. One
   * field may be an array or a Set, which gives an entry for each item; `bids.user` and
   * `bids.amount` then belong to the same item.
   */
  readonly key: readonly string[]
  /**
   * Only instances in which this field is truthy, or in which all these fields have these values.
   */
  readonly where?: string | Readonly<Record<string, null | boolean | number | string>>
  /** Further fields of the instance that an entry carries. */
  readonly with?: readonly string[]
  /** No call may give an instance a key that another has, unless the key has a null. */
  readonly unique?: boolean
  /**
   * The types of the key's fields, or of their items, where the deploy can know them. A call that
   * stores another type, except null, fails.
   */
  readonly types?: Readonly<Record<string, IndexType>>
}

/** By the names of the indexes. */
export type IndexDefinitions = Readonly<Record<string, IndexDefinition>>

export const INDEX_LIMITS = {
  /** Indexes of one version of a class. */
  indexes: 16,
  keyFields: 8,
  /** In `where`, and in `with`. */
  otherFields: 16,
  /** The length of a field's name with its dots, and of a text in `where`. */
  nameCharacters: 128,
  /** The size of all fields of a key together. */
  keyBytes: 768,
  /** The size of the fields in `with` together. */
  withBytes: 4_096,
  /** Entries of one instance in one index. */
  entries: 1_000,
  /** The size of all these entries together. */
  entriesBytes: 256 * 1_024,
  /** Entries of one instance in all indexes together. */
  allEntries: 2_500,
  allEntriesBytes: 1_024 * 1_024,
  /** Items of a page. */
  page: 1_000,
  defaultPage: 100,
  /** Values of a list, and combinations of the lists in `where`. */
  listed: 100,
  /** Conditions of a filter. */
  conditions: 64,
  /** Entries that a page, or a count with a filter, may read. */
  scanned: 10_000,
  scannedBytes: 8 * 1_024 * 1_024
} as const

/** Bounds of one field. They have the same type, and only values of that type match. */
export interface IndexBounds<T = IndexValue> {
  /** Only values above this one. */
  readonly gt?: T | undefined
  /** Only this value, and those above it. */
  readonly gte?: T | undefined
  /** Only values below this one. */
  readonly lt?: T | undefined
  /** Only this value, and those below it. */
  readonly lte?: T | undefined
  /** Only text that begins with this. */
  readonly prefix?: string | undefined
}

/** Any of these values. */
export interface IndexValues {
  /** The values that match. */
  readonly in: readonly IndexValue[]
}

/** What a filter asks of one field. A list meets it if one of its items does. */
export type IndexCondition =
  | IndexValue
  | (IndexBounds &
      Partial<IndexValues> & {
        /** A condition that the field must not meet. */
        readonly not?: IndexCondition
      })

/**
 * Conditions for fields of `key` and `with`, which must all hold. `or` has a list of filters, of
 * which one must hold.
 */
export interface IndexFilter {
  readonly [field: string]: IndexCondition | readonly IndexFilter[]
}

/** Which entries to count. */
export interface IndexRange {
  /**
   * Values or lists of values for the first fields of the key, and bounds for the next one:
   * `{ seller: 'ann', endsAt: { gte: now } }`.
   */
  readonly where?: Readonly<Record<string, IndexValue | IndexBounds | IndexValues>> | undefined
  /**
   * Leaves out entries that `where` has selected, before the page is cut:
   * `{ status: { not: 'closed' } }`.
   */
  readonly filter?: IndexFilter | undefined
}

export interface IndexQuery extends IndexRange {
  /** From the highest key to the lowest. */
  readonly reverse?: boolean | undefined
  /** The most items of the page. */
  readonly limit?: number | undefined
  /** `next` of the page before. */
  readonly after?: string | undefined
}

export interface IndexItem {
  /** The id of the instance. Entries with equal keys are in the order of their ids. */
  readonly id: string
  /**
   * The fields of the key and of `with`, by their names in the definition. A list in the key is
   * represented by the entry's item.
   */
  readonly fields: Readonly<Record<string, Value>>
}

export interface IndexPage {
  /** The items of this page. */
  readonly items: readonly IndexItem[]
  /** The cursor of the next page. Absent on the last one. */
  readonly next?: string
  /**
   * The page is not full, because it has scanned as many entries as one query may. `next` continues
   * the scan.
   */
  readonly isPartial?: true
  /**
   * A deploy of a very large class is in progress, and this result may miss instances or their
   * latest changes.
   */
  readonly isProvisional?: true
  /**
   * How many instances the index cannot hold, if any, such as those with a key of the wrong type. A
   * call cannot store such a state, but it may be older than the index, or imported. `IndexStatus`
   * names them.
   */
  readonly unindexed?: number
}

export interface IndexCount extends Pick<IndexPage, 'unindexed' | 'isProvisional'> {
  /** How many entries of the index are in the range. */
  readonly count: number
}

export interface IndexStatus {
  /** The name of the index. */
  readonly name: string
  /** The index as the class declares it. */
  readonly definition: IndexDefinition
  /**
   * - `replaced`: an earlier definition, which serves until the new one is ready, and stays during
   *   a rollout
   */
  readonly state: 'building' | 'ready' | 'replaced'
  /** How many of the groups have built it. */
  readonly groups: {
    /** How many groups have built the index. */
    readonly ready: number
    /** How many groups there are. */
    readonly all: number
  }
  /** The instances that the build has read so far. */
  readonly scanned: number
  /** Why the build is stalled at present. */
  readonly stalled?: string
  /**
   * Why queries fail although the index is built: some instances run a version with other fields.
   */
  readonly blocked?: string
  /** How many entries the index has. */
  readonly entries: number
  /** The size of its entries, in bytes. */
  readonly bytes: number
  /** How many instances the index cannot hold. `failures` names the first few. */
  readonly unindexed: number
  /** The first few instances that the index cannot hold. */
  readonly failures: readonly {
    /** The id of the instance. */
    readonly id: string
    /** Why the index cannot hold it. */
    readonly reason: string
  }[]
  /**
   * On an open network: the groups that refused this node, as `group 3`. The state and the counts
   * are those of the others.
   */
  readonly silent?: readonly string[]
  /**
   * The duplicates in a unique index that all groups have built. Only in the status of its class.
   */
  readonly duplicates?: Duplicates
}

/** The keys of a unique index that several instances share. */
export interface Duplicates {
  /** How many keys are shared. */
  readonly keys: number
  /** For the first few keys: the number of their instances, and the first ids. */
  readonly named: readonly {
    /** How many instances share the key. */
    readonly instances: number
    /** The ids of the first few of them. */
    readonly ids: readonly string[]
  }[]
}

export function declaredTypes({ key, types = {} }: IndexDefinition): KeyTypes {
  return key.map((field) => (Object.hasOwn(types, field) ? types[field] : undefined))
}

/** Checks definitions from an untrusted source. @throws ModelError REQUEST_INVALID */
export function parseIndexDefinitions(value: unknown): IndexDefinitions {
  if (!isPlainObject(value))
    throw new ModelError('REQUEST_INVALID', 'the indexes must be an object')
  const all = Object.entries(value)
  if (all.length > INDEX_LIMITS.indexes)
    throw new ModelError(
      'REQUEST_INVALID',
      `a class may have ${INDEX_LIMITS.indexes} indexes, not ${all.length}`
    )
  return Object.fromEntries(
    all.map(([name, definition]) => [name, parseIndexDefinition(name, definition)])
  )
}

/** @throws ModelError REQUEST_INVALID */
export function parseIndexDefinition(name: string, value: unknown): IndexDefinition {
  const refuse = (why: string): never => {
    throw new ModelError('REQUEST_INVALID', `the index ${JSON.stringify(name.slice(0, 80))} ${why}`)
  }
  if (!/^[a-z]\w{0,63}$/i.test(name))
    refuse(
      'needs a name of up to 64 ASCII letters, digits and underscores, which begins with a letter'
    )
  if (!isPlainObject(value)) return refuse("must be an object such as { key: ['score'] }")
  const { key, where, with: carried, unique = false, types, ...rest } = value
  for (const other of Object.keys(rest))
    refuse(`has "${other.slice(0, 80)}"; known are key, where, with and unique`)
  if (typeof unique !== 'boolean') refuse('can have only true or false in "unique"')

  const fields = (list: unknown, what: string, least: number, most: number): string[] => {
    if (!Array.isArray(list) || list.length < least || list.length > most)
      return refuse(`needs a list of ${least} to ${most} fields in "${what}"`)
    if (!list.every(isFieldName))
      refuse(`has something in "${what}" that is not the name of a field`)
    if (new Set(list).size < list.length) refuse(`has a field twice in "${what}"`)
    return [...list]
  }
  const keyFields = fields(key, 'key', 1, INDEX_LIMITS.keyFields)
  if (where !== undefined)
    fields(
      isPlainObject(where) ? Object.keys(where) : [where],
      'where',
      1,
      INDEX_LIMITS.otherFields
    )
  if (isPlainObject(where) && !Object.values(where).every(isConstant))
    refuse('can compare a field in "where" only with null, a boolean, a number or a short text')
  const isTyped = ([field, type]: [string, unknown]): boolean =>
    keyFields.includes(field) && INDEX_TYPES.some((known) => known === type)
  if (types !== undefined && !(isPlainObject(types) && Object.entries(types).every(isTyped)))
    refuse(`can have only these types for the fields of its key: ${INDEX_TYPES.join(', ')}`)
  return {
    key: keyFields,
    ...(where !== undefined && { where: where as NonNullable<IndexDefinition['where']> }),
    ...(carried !== undefined && { with: fields(carried, 'with', 0, INDEX_LIMITS.otherFields) }),
    ...(unique === true && { unique }),
    ...(types !== undefined && { types: types as NonNullable<IndexDefinition['types']> })
  }
}

function isFieldName(name: unknown): boolean {
  return isShortText(name) && name.split('.').every((part) => part !== '' && part !== '__proto__')
}

function isShortText(text: unknown): text is string {
  return (
    typeof text === 'string' && text.length <= INDEX_LIMITS.nameCharacters && text.isWellFormed()
  )
}

function isConstant(value: unknown): boolean {
  return (
    value === null || typeof value === 'boolean' || Number.isFinite(value) || isShortText(value)
  )
}
