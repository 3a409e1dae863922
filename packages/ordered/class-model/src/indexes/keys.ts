// The keys of index entries, as bytes that sort like their values. Like all keys of a group's
// state, they are written as Latin-1 text.
//
//   position   each field of the key · the id of the instance
//   field      a tag for its type · its value
//   number     the eight bytes of its double, with the sign bit flipped; all bits flipped if it is
//              negative. A date is its milliseconds
//   bigint     its sign · the length of its magnitude in two bytes · the magnitude; the last two
//              flipped if it is negative
//   text       its UTF-8 bytes, with 0 and 1 escaped as `1 1` and `1 2` · 0
//
// No field and no id begins with the byte 255, and UTF-8 does not have it. So that byte is an upper
// bound for all that continues a key.
import { isPlainObject, keyText, ModelError, type Span, textKey } from '@halley/model'
import {
  INDEX_LIMITS,
  type IndexDefinition,
  type IndexRange,
  type IndexType,
  type IndexValue,
  type KeyTypes
} from './definition.ts'

const TAGS = {
  null: '\x01',
  boolean: '\x02',
  number: '\x03',
  bigint: '\x04',
  date: '\x05',
  string: '\x06'
}

const END = '\xff'

/** Undefined if the value cannot be a part of a key. */
export function indexTypeOf(value: unknown): IndexType | 'null' | undefined {
  if (value === null) return 'null'
  if (value instanceof Date) return Number.isNaN(value.getTime()) ? undefined : 'date'
  const type = typeof value
  if (type === 'number') return Number.isNaN(value) ? undefined : type
  if (type === 'string') return (value as string).isWellFormed() ? type : undefined
  return type === 'boolean' || type === 'bigint' ? type : undefined
}

export function fieldKey(value: IndexValue): string {
  switch (typeof value) {
    case 'string':
      return `${TAGS.string + escaped(value)}\0`
    case 'number':
      return TAGS.number + doubleKey(value)
    case 'boolean':
      return TAGS.boolean + (value ? '\x01' : '\0')
    case 'bigint':
      return TAGS.bigint + bigintKey(value)
    default:
      return value === null ? TAGS.null : TAGS.date + doubleKey(value.getTime())
  }
}

/**
 * The values of a position's fields, and the bytes that follow them.
 * @throws ModelError MESSAGE_INVALID
 */
export function splitPosition(
  position: string,
  fields: number
): { values: IndexValue[]; rest: string } {
  const values: IndexValue[] = []
  let at = 0
  const take = (length: number): string => {
    if (length < 0 || at + length > position.length) throw malformed()
    at += length
    return position.slice(at - length, at)
  }
  while (values.length < fields) {
    const tag = take(1)
    if (tag === TAGS.null) values.push(null)
    else if (tag === TAGS.boolean) values.push(take(1) !== '\0')
    else if (tag === TAGS.number) values.push(doubleOf(take(8)))
    else if (tag === TAGS.date) values.push(new Date(doubleOf(take(8))))
    else if (tag === TAGS.string) {
      values.push(unescaped(take(position.indexOf('\0', at) - at)))
      at++
    } else if (tag === TAGS.bigint) {
      const isNegative = take(1) === '\0'
      const takeUnsigned = (length: number): bigint => {
        const bytes = isNegative ? flipped(take(length)) : take(length)
        return BigInt(`0x0${Buffer.from(bytes, 'latin1').toString('hex')}`)
      }
      const length = Number(takeUnsigned(2))
      const magnitude = takeUnsigned(length)
      values.push(isNegative ? -magnitude : magnitude)
    } else throw malformed()
  }
  return { values, rest: position.slice(at) }
}

/**
 * The first field of a position whose value is neither null nor of its declared type.
 * @throws ModelError MESSAGE_INVALID
 */
export function mistypedField(
  position: string,
  declared: KeyTypes
): { at: number; type: string } | undefined {
  const { values } = splitPosition(position, declared.length)
  for (const [at, value] of values.entries()) {
    const type = indexTypeOf(value) ?? 'null'
    if (type !== 'null' && type !== (declared[at] ?? type)) return { at, type }
  }
  return undefined
}

/** The positions of the entries in a range. @throws ModelError REQUEST_INVALID */
export function spanOfRange(
  { key, types = {} }: IndexDefinition,
  { where = {} }: IndexRange
): Span {
  if (!isPlainObject(where)) throw invalid('"where" must be an object with fields of the key')
  const given = Object.keys(where)
  for (const field of given.filter((one) => !key.includes(one)))
    throw invalid(
      `the key has no field ${JSON.stringify(field.slice(0, 80))}; it has ${key.join(', ')}`
    )
  let start = ''
  for (const [at, field] of key.slice(0, given.length).entries()) {
    if (!given.includes(field))
      throw invalid(
        `the key is sorted by ${field} first, so "where" needs a value for that field too`
      )
    const wanted = where[field]
    // Ignoring the condition would be unsafe: `{ owner: user }` would select everybody's entries if
    // `user` is undefined.
    if (wanted === undefined)
      throw invalid(`${field} is undefined in "where"; give it a value, or null, or leave it out`)
    const declared = Object.hasOwn(types, field) ? types[field] : undefined
    const keyOf = (value: unknown): string => checkedKey(field, value, declared, start.length)
    if (!isPlainObject(wanted)) start += keyOf(wanted)
    else if (at === given.length - 1) return spanOfBounds(field, wanted, start, keyOf)
    else throw invalid(`${field} has bounds, so "where" cannot name later fields of the key`)
  }
  return { after: start, before: start + END }
}

/**
 * The positions whose next field is within bounds such as `{ gte: 5 }`.
 * @param start the key of the fields before it
 */
export function spanOfBounds(
  field: string,
  bounds: Record<string, unknown>,
  start: string,
  keyOf: (value: unknown) => string
): Span {
  // Each bound adds limits, and the tightest win. The span lies strictly between them. A position
  // continues after its field, so all positions with a value sort after its key, and before that
  // key with END.
  const lower = ['']
  const upper = [END]
  let tag: string | undefined
  for (const [name, value] of Object.entries(bounds)) {
    if (value === undefined) continue
    if (!['gt', 'gte', 'lt', 'lte', 'prefix'].includes(name))
      throw invalid(
        `${field} has the bound "${name.slice(0, 80)}"; known are gt, gte, lt, lte, prefix and in, and "not" in a filter`
      )
    if (value === null || (name === 'prefix' && typeof value !== 'string'))
      throw invalid(
        `"${name}" of ${field} must be ${name === 'prefix' ? 'text' : 'a value other than null'}`
      )
    // A prefix is a text without its closing 0.
    const bound = name === 'prefix' ? keyOf(value).slice(0, -1) : keyOf(value)
    if (tag !== undefined && !bound.startsWith(tag))
      throw invalid(`the bounds of ${field} have mixed types`)
    tag = bound.charAt(0)
    // A prefix limits both ends.
    if (!name.startsWith('lt')) lower.push(name === 'gt' ? bound + END : bound)
    if (!name.startsWith('gt')) upper.push(name === 'lt' ? bound : bound + END)
    // An open end stops at the values of another type.
    lower.push(tag)
    upper.push(String.fromCharCode(tag.charCodeAt(0) + 1))
  }
  return { after: start + lower.sort().at(-1), before: start + upper.sort()[0] }
}

/**
 * Checks and encodes a value of a query.
 * @param before the bytes that the earlier fields of the key take
 */
export function checkedKey(
  field: string,
  value: unknown,
  declared: IndexType | undefined,
  before: number
): string {
  const type = indexTypeOf(value)
  if (type === undefined)
    throw invalid(
      `${field} can be compared only with null, a boolean, a number, a bigint, a Date or text`
    )
  if (type !== 'null' && type !== (declared ?? type))
    throw invalid(`${field} is a ${declared}, and cannot be compared with a ${type}`)
  const key = fieldKey(value as IndexValue)
  if (before + key.length <= INDEX_LIMITS.keyBytes) return key
  throw invalid(
    `the key takes ${before + key.length} bytes; at most ${INDEX_LIMITS.keyBytes} are allowed`
  )
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: these bytes are the subject
const [PLAIN, TO_ESCAPE, ESCAPE] = [/^[\x02-\x7f]*$/, /[\0\x01]/g, /\x01(.)/gs]

function escaped(text: string): string {
  if (PLAIN.test(text)) return text
  return textKey(text).replace(TO_ESCAPE, (byte) => String.fromCharCode(1, byte.charCodeAt(0) + 1))
}

function unescaped(key: string): string {
  if (PLAIN.test(key)) return key
  return keyText(
    key.replace(ESCAPE, (_, byte: string) => String.fromCharCode(byte.charCodeAt(0) - 1))
  )
}

const DOUBLE = new DataView(new ArrayBuffer(8))

function doubleKey(value: number): string {
  // Adding 0 turns -0 into 0.
  DOUBLE.setFloat64(0, value + 0)
  // `sign` is all ones for a negative number, and otherwise 0. So the XOR flips all bits, or only
  // the sign bit.
  const sign = DOUBLE.getInt32(0) >> 31
  const [high, low] = [DOUBLE.getInt32(0) ^ (sign | 0x8000_0000), DOUBLE.getInt32(4) ^ sign]
  // biome-ignore format: a word in each line
  return String.fromCharCode(
    high >>> 24, (high >> 16) & 255, (high >> 8) & 255, high & 255,
    low >>> 24, (low >> 16) & 255, (low >> 8) & 255, low & 255
  )
}

function doubleOf(key: string): number {
  // The inverse of `doubleKey`. The key of a negative number begins with a 0 bit.
  const mask = key.charCodeAt(0) < 0x80 ? 255 : 0
  for (let at = 0; at < 8; at++)
    DOUBLE.setUint8(at, key.charCodeAt(at) ^ (at === 0 ? mask | 0x80 : mask))
  return DOUBLE.getFloat64(0)
}

function bigintKey(value: bigint): string {
  const digits = (value < 0n ? -value : value).toString(16)
  const magnitude = Buffer.from(digits.length % 2 === 0 ? digits : `0${digits}`, 'hex').toString(
    'latin1'
  )
  const key = String.fromCharCode((magnitude.length >> 8) & 255, magnitude.length & 255) + magnitude
  return value < 0n ? `\0${flipped(key)}` : `\x01${key}`
}

function flipped(key: string): string {
  return Array.from(key, (byte) => String.fromCharCode(255 - byte.charCodeAt(0))).join('')
}

export function invalid(why: string): ModelError {
  return new ModelError('REQUEST_INVALID', `the query does not fit the index: ${why}`)
}

function malformed(): ModelError {
  return new ModelError('MESSAGE_INVALID', 'an entry of the index is malformed')
}
