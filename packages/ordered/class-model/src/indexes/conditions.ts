// The conditions of an index query that go beyond one range of keys (keys.ts): a `where` with lists
// of values, and a `filter`.
//
// A filter compares the bytes of keys, so that it orders values exactly as an index does.
import { contentOf, isPlainObject, type Span, type Value } from '@halley/model'
import {
  INDEX_LIMITS,
  type IndexDefinition,
  type IndexItem,
  type IndexRange,
  type IndexValue
} from './definition.ts'
import { checkedKey, fieldKey, indexTypeOf, invalid, spanOfBounds, spanOfRange } from './keys.ts'

/**
 * The ranges of index positions that `where` selects, in ascending order and without overlaps.
 * @throws ModelError REQUEST_INVALID
 */
export function spansOfRange(definition: IndexDefinition, range: IndexRange): Span[] {
  const { where } = range
  if (!isPlainObject(where)) return [spanOfRange(definition, range)]
  // Each list multiplies the combinations: `{ a: { in: [1, 2] }, b: 3 }` gives `{ a: 1, b: 3 }` and
  // `{ a: 2, b: 3 }`. Each combination is one range.
  let combinations: NonNullable<IndexRange['where']>[] = [where]
  let isEmpty = false
  for (const [field, wanted] of Object.entries(where)) {
    if (!isValueList(wanted)) continue
    if (Object.keys(wanted).length > 1)
      throw invalid(`${field} has "in", so it can have no bounds in "where"`)
    const values = listedValues(field, wanted.in)
    if (combinations.length * values.length > INDEX_LIMITS.listed)
      throw invalid(
        `the lists in "where" have more than ${INDEX_LIMITS.listed} combinations of values`
      )
    // An empty list selects nothing, but mistakes in the other fields are still reported.
    isEmpty ||= values.length === 0
    combinations = combinations.flatMap((one) =>
      (values.length === 0 ? [null] : values).map((value) => ({ ...one, [field]: value }))
    )
  }
  const spans = combinations.map((one) => spanOfRange(definition, { where: one }))
  const distinct = new Map(spans.map((span) => [span.after, span]))
  return isEmpty ? [] : [...distinct.values()].sort((a, b) => (a.after < b.after ? -1 : 1))
}

export function isValueList(wanted: unknown): wanted is { readonly in: unknown } {
  return isPlainObject(wanted) && Object.hasOwn(wanted, 'in')
}

export function isInSpan(position: string, { after, before }: Span): boolean {
  return position > after && position < before
}

function listedValues(field: string, list: unknown): IndexValue[] {
  if (!Array.isArray(list)) throw invalid(`"in" of ${field} must be an array of values`)
  if (list.length > INDEX_LIMITS.listed)
    throw invalid(
      `"in" of ${field} has ${list.length} values; at most ${INDEX_LIMITS.listed} are allowed`
    )
  // Each value is checked here, because `spanOfRange` would mistake an object for bounds.
  for (const value of list) checkedKey(field, value, undefined, 0)
  return list
}

/** A field's value as keys: one, or one for each item of a list. */
type Keys = readonly string[]

type Test = (keysOf: (field: string) => Keys) => boolean

/**
 * Checks a filter from an untrusted source, and returns its test.
 * @throws ModelError REQUEST_INVALID
 */
export function compileFilter(
  definition: IndexDefinition,
  filter: unknown
): (item: IndexItem) => boolean {
  const { key, with: carried = [], types = {} } = definition
  const known = [...new Set([...key, ...carried])]
  let conditions = 0
  const countCondition = (): void => {
    if (++conditions > INDEX_LIMITS.conditions)
      throw invalid(`the filter has more than ${INDEX_LIMITS.conditions} conditions`)
  }

  const testOfFields = (fields: unknown): Test => {
    if (!isPlainObject(fields))
      throw invalid('a filter must be an object, such as { status: "open" }')
    const tests = Object.entries(fields).map(([field, wanted]): Test => {
      if (field === 'or' && Array.isArray(wanted)) {
        const alternatives = wanted.map((one) => {
          countCondition()
          return testOfFields(one)
        })
        return (keysOf) => alternatives.some((test) => test(keysOf))
      }
      if (!known.includes(field))
        throw invalid(
          `a filter can use only ${known.join(', ')}, and "or" with an array; to use ${JSON.stringify(field.slice(0, 80))}, add it to "with" of the index`
        )
      const test = testOfCondition(field, wanted)
      return (keysOf) => test(keysOf(field))
    })
    return (keysOf) => tests.every((test) => test(keysOf))
  }

  const testOfCondition = (field: string, wanted: unknown): ((keys: Keys) => boolean) => {
    countCondition()
    if (wanted === undefined)
      throw invalid(`${field} is undefined in "filter"; give it a value, or null, or leave it out`)
    const keyOf = (value: unknown): string =>
      checkedKey(field, value, Object.hasOwn(types, field) ? types[field] : undefined, 0)
    // A plain value is a list of one. A field matches if one of its keys is in the list and within
    // the bounds, unless the field meets the condition in `not`.
    const condition = isPlainObject(wanted) ? wanted : { in: [wanted] }
    const { in: list, not, ...bounds } = condition
    const values = isValueList(condition) ? listedValues(field, list) : undefined
    const isExcluded = Object.hasOwn(condition, 'not') ? testOfCondition(field, not) : undefined
    const given = Object.values(bounds).filter((bound) => bound !== undefined)
    const testWith = (encode: typeof keyOf) => {
      const listed = values && new Set(values.map(encode))
      const span = spanOfBounds(field, bounds, '', encode)
      // A span bounds positions, in which an id follows the key. The zero byte stands in for that
      // id.
      return (key: string): boolean => (listed?.has(key) ?? true) && isInSpan(`${key}\0`, span)
    }
    const readings = [testWith(keyOf)]
    // JSON has no dates, and a field of `with` has no declared type. So ISO text also stands for
    // its date.
    if (!Object.hasOwn(types, field) && bounds.prefix === undefined && given.every(dateOfText))
      readings.push(testWith((value) => keyOf(dateOfText(value) ?? value)))
    const asksForValue = values !== undefined || given.length > 0
    return (keys) =>
      (!asksForValue || readings.some((test) => keys.some(test))) && !isExcluded?.(keys)
  }

  const test = testOfFields(filter)
  return ({ fields }) => {
    const cached = new Map<string, Keys>()
    const valueIn = (field: string) => (Object.hasOwn(fields, field) ? fields[field] : null)
    return test((field) => cached.getOrInsertComputed(field, () => keysOfValue(valueIn(field))))
  }
}

/**
 * The date that a text such as 2026-01-31 or 2026-01-31T12:00:00Z names. Undefined for any other
 * value.
 */
export function dateOfText(value: unknown): Date | undefined {
  if (typeof value !== 'string') return undefined
  const [, day = ''] = /^(\d{4}-\d\d-\d\d)(?:T[\d:.]{5,18}(?:Z|[+-]\d\d:\d\d))?$/.exec(value) ?? []
  const date = new Date(value)
  // JavaScript would read February 30 as a day in March.
  return new Date(day).toJSON()?.startsWith(day) && !Number.isNaN(date.getTime()) ? date : undefined
}

/**
 * The keys of a field's value. A value that cannot be a key, such as an object, gives none: it
 * equals no value and lies in no range.
 */
function keysOfValue(value: Value = null): Keys {
  const items = value instanceof Set ? contentOf(value) : Array.isArray(value) ? value : [value]
  return items.flatMap((item) =>
    indexTypeOf(item) === undefined ? [] : fieldKey(item as IndexValue)
  )
}
