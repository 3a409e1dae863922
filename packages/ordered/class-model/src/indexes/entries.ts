// Derives the entries that an instance has in an index from its state, and turns an entry back into
// an item of a page.
//
// An entry is stored under its position: the index key, followed by the id of the instance
// (keys.ts). Its value holds the instance's expiry time, the full id if the position has only a
// shortened one, and the fields that the definition lists in `with`.

import type { Millis } from '@halley/basics'
import {
  type Attachment,
  contentOf,
  decodeValue,
  type EncodedValue,
  encodeValue,
  FieldReader,
  isPlainObject,
  KEY_BYTES,
  keyText,
  ModelError,
  Reader,
  sha256,
  textKey,
  type Value,
  WireError,
  Writer
} from '@halley/model'
import {
  INDEX_LIMITS,
  type IndexDefinition,
  type IndexItem,
  type IndexType,
  type IndexValue
} from './definition.ts'
import { fieldKey, indexTypeOf, splitPosition } from './keys.ts'

/** What an instance has in an index. */
export interface Indexed {
  /** Values by position. */
  readonly entries: ReadonlyMap<string, Uint8Array>
  readonly bytes: number
  /** The instance has a lifetime. */
  readonly isExpiring?: boolean
  /** The type of each field of the key, unless it is null. */
  readonly types: readonly (IndexType | undefined)[]
  /** Why the index cannot hold the instance. It has no entries then. */
  readonly failure?: string
}

export const NOT_INDEXED: Indexed = { entries: new Map(), bytes: 0, types: [] }

/**
 * A position holds at most this many bytes of an id. A longer id is cut off there, and followed by
 * its hash.
 */
const ID_BYTES = 256
const HASH_DIGITS = 32

export const POSITION_BYTES = INDEX_LIMITS.keyBytes + ID_BYTES + HASH_DIGITS

export const ENTRY_VALUE_BYTES = INDEX_LIMITS.withBytes + KEY_BYTES + 16

/** The id of an index. All definitions of a class that give the same entries have the same id. */
export function indexId(
  className: string,
  { key, where, with: carried = [] }: IndexDefinition
): string {
  const condition = typeof where === 'object' ? Object.entries(where).sort() : where
  return sha256(JSON.stringify([className, key, condition, carried])).slice(0, 16)
}

class Unindexable extends Error {}

const writer = new Writer()

/** The item of a list that an entry is for. */
interface Item {
  readonly list: Value
  readonly value: Value
}

export class Indexer {
  /** Reads all fields on which the entries depend. */
  readonly fields: FieldReader
  readonly #key: readonly (readonly string[])[]
  readonly #with: readonly (readonly string[])[]
  /** Without a value, the field has to be truthy. */
  readonly #where: readonly (readonly [path: readonly string[], value?: Value])[]

  constructor({ key, where = {}, with: carried = [] }: IndexDefinition) {
    this.#key = key.map((field) => field.split('.'))
    this.#with = carried.map((field) => field.split('.'))
    this.#where =
      typeof where === 'string'
        ? [[where.split('.')]]
        : Object.entries(where).map(([field, value]) => [field.split('.'), value])
    const paths = [...this.#key, ...this.#with, ...this.#where.map(([path]) => path)]
    this.fields = new FieldReader(paths.map(([name]) => name as string))
  }

  /** The entries of one instance, or why the index cannot hold it. */
  of(id: string, state: EncodedValue, expiresAt: Millis | undefined): Indexed {
    try {
      const fields = this.fields.read(state)
      for (const [path, wanted] of this.#where) {
        const value = valueAt(fields, path) ?? null
        if (wanted === undefined ? !value : value !== wanted) return NOT_INDEXED
      }
      return this.#entries(id, fields, expiresAt)
    } catch (error) {
      if (!(error instanceof Unindexable || error instanceof ModelError)) throw error
      return { ...NOT_INDEXED, failure: error.message }
    }
  }

  #entries(id: string, fields: Value, expiresAt: Millis | undefined): Indexed {
    // The id as UTF-8 bytes. Printable ASCII needs no conversion.
    const whole = /^[ -~]*$/.test(id) ? id : textKey(id)
    const isLong = whole.length > ID_BYTES
    const suffix = isLong ? whole.slice(0, ID_BYTES) + sha256(id).slice(0, HASH_DIGITS) : whole
    const entries = new Map<string, Uint8Array>()
    const types: (IndexType | undefined)[] = []
    let bytes = 0
    for (const item of this.#items(fields)) {
      const position = this.#keyOf(fields, item, types) + suffix
      writer.begin().varint(expiresAt === undefined ? 0 : Math.min(Math.ceil(expiresAt), 2 ** 52))
      writer.text(isLong ? id : '')
      if (this.#with.length > 0) writer.raw(this.#carried(fields, item))
      // Items with equal keys share one position, and the later entry replaces the earlier.
      const former = entries.get(position)
      bytes += writer.length + (former === undefined ? position.length : -former.length)
      entries.set(position, writer.copied())
      if (bytes > INDEX_LIMITS.entriesBytes)
        throw new Unindexable(`its entries take more than ${INDEX_LIMITS.entriesBytes} bytes`)
    }
    return { entries, bytes, types, isExpiring: expiresAt !== undefined }
  }

  /**
   * The items of the list among the key's fields, each of which gets an entry. Without a list: one
   * `undefined`, for the only entry.
   */
  #items(fields: Value): readonly (Item | undefined)[] {
    let found: readonly Value[] | ReadonlySet<Value> | undefined
    for (const path of this.#key) {
      let value: Value | undefined = fields
      for (let at = 0; at < path.length && !isList(value); at++)
        value = propertyOf(value, path[at] as string)
      if (!isList(value) || value === found) continue
      if (found !== undefined)
        throw new Unindexable(`${path.join('.')} is a second list in the key`)
      const length = 'size' in value ? value.size : value.length
      if (length > INDEX_LIMITS.entries)
        throw new Unindexable(
          `${path.join('.')} has ${length} items; at most ${INDEX_LIMITS.entries} are allowed`
        )
      found = value
    }
    const list = found
    if (list === undefined) return NO_ITEM
    const values = list instanceof Set ? contentOf(list) : (list as readonly Value[])
    return values.map((value) => ({ list, value }))
  }

  /**
   * The index key of one entry.
   * @param types the field types that earlier items had. This item's are added
   */
  #keyOf(fields: Value, item: Item | undefined, types: (IndexType | undefined)[]): string {
    let key = ''
    for (let at = 0; at < this.#key.length; at++) {
      const path = this.#key[at] as readonly string[]
      const value = valueAt(fields, path, item) ?? null
      const type = indexTypeOf(value)
      if (type === undefined)
        throw new Unindexable(
          `${path.join('.')} is ${typeof value === 'number' ? 'NaN' : 'an object'}; a key can have null, booleans, numbers, bigints, dates and text`
        )
      if (type !== 'null' && type !== (types[at] ?? type))
        throw new Unindexable(
          `${path.join('.')} has items of mixed types: ${types[at]} and ${type}`
        )
      if (type !== 'null') types[at] = type
      key += fieldKey(value as IndexValue)
      if (key.length > INDEX_LIMITS.keyBytes)
        throw new Unindexable(
          `with ${path.join('.')}, the key takes ${key.length} bytes; at most ${INDEX_LIMITS.keyBytes} are allowed`
        )
    }
    return key
  }

  /** Encodes the fields of `with`: a missing field as `[]`, and any other as `[value]`. */
  #carried(fields: Value, item: Item | undefined): EncodedValue {
    const values = this.#with.map((path) => {
      const value = valueAt(fields, path, item, false)
      return value === undefined ? [] : [value]
    })
    return encodeValue(values, 'what "with" names', INDEX_LIMITS.withBytes)
  }
}

const NO_ITEM = [undefined]

function isList(value: Value | undefined): value is readonly Value[] | ReadonlySet<Value> {
  return Array.isArray(value) || value instanceof Set
}

function propertyOf(value: Value | undefined, name: string): Value | undefined {
  return isPlainObject(value) && Object.hasOwn(value, name) ? (value[name] as Value) : undefined
}

/**
 * The value at a dotted path. A path through the key's list continues in `item`.
 * @param isKey if true, a path that ends at the list gives the item, and otherwise the whole list
 */
function valueAt(
  fields: Value,
  path: readonly string[],
  item?: Item,
  isKey = true
): Value | undefined {
  let value: Value | undefined = fields
  for (const name of path)
    value = propertyOf(item !== undefined && value === item.list ? item.value : value, name)
  return isKey && item !== undefined && value === item.list ? item.value : value
}

/** The end of the lifetime of an entry's instance. Undefined if the value is malformed. */
export function expiryOfEntry(value: Uint8Array): Millis | undefined {
  if (value.length < 2) return undefined
  // The value begins with the expiry time, and 0 stands for none.
  return value[0] === 0
    ? Number.POSITIVE_INFINITY
    : unlessMalformed(() => new Reader(value).varint('the end'))
}

/** @throws ModelError MESSAGE_INVALID, VALUE_INVALID */
export function itemOfEntry(
  { key, with: carried = [] }: IndexDefinition,
  [position, value]: Attachment
): IndexItem {
  const { values, rest } = splitPosition(position, key.length)
  const from = new Reader(value)
  // The expiry time is read only to skip it. The id that follows is empty unless it is a long one.
  const longId = unlessMalformed(
    () => from.varint('the end') >= 0 && from.utf8('the id', KEY_BYTES)
  )
  const lists = carried.length === 0 ? [] : decodeValue(value.subarray(from.at), 'the entry')
  if (typeof longId !== 'string' || !Array.isArray(lists) || !lists.every(Array.isArray))
    throw new ModelError('MESSAGE_INVALID', 'an entry of the index is malformed')
  const fields: Record<string, Value> = {}
  for (const [at, field] of key.entries()) fields[field] = values[at] as IndexValue
  for (const [at, field] of carried.entries())
    if (lists[at]?.length === 1 && !key.includes(field)) fields[field] = lists[at][0]
  return { id: longId || (/^[ -~]*$/.test(rest) ? rest : keyText(rest)), fields }
}

function unlessMalformed<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch (error) {
    if (error instanceof WireError) return undefined
    throw error
  }
}
