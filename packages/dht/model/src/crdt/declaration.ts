// The types that an author gives to the fields of an object with `crdt.counter()` and its relatives
// (docs/build/objects/crdt.md), and the values that each type takes. Together they are the object's
// declaration. The sandbox reports it (sandbox/src/guest/crdt), and every version of the object
// stores it (stored.ts). For example, `{ likes: crdt.counter() }` is declared as:
//
//   { type: 'record', fields: { likes: { type: 'counter', initial: 0 } } }
//
// In this folder, a "record" is such a plain object with declared fields. It is unrelated to the
// records of ../record.

import { ModelError } from '../errors.ts'
import { boxedCollection, contentOf, type Value } from '../values/collections.ts'
import { encodeValue, isPlainObject, timeOfDate } from '../values/value.ts'

/** Code that declares `crdt` fields has this among the names of its handlers. */
export const CRDT_MARK = 'on(crdt)'

export type Declaration = (
  | { readonly type: 'counter'; readonly initial: number }
  | { readonly type: 'latest' | 'max' | 'min'; readonly initial?: Value }
  | { readonly type: 'set'; readonly initial?: EntryKey[] }
  | { readonly type: 'map'; readonly of: Declaration }
  | RecordDeclaration
) & {
  /** The names that `crdt.renamed` declares for a field (retyping.ts). */
  readonly formerNames?: string[]
}

/** A plain object, such as the state itself. */
export type RecordDeclaration = {
  readonly type: 'record'
  readonly fields: { readonly [name: string]: Declaration }
}

/** An element of a set, a key of a map, or the name of a property. */
export type EntryKey = string | number | bigint | boolean | null

/** A part of a state. A property may be absent. */
export type Part = Value | undefined

/** The type of the elements of a set, which have only a key. */
export const ELEMENT: Declaration = { type: 'record', fields: {} }

/** The type of the properties that a record does not declare. */
export const UNDECLARED: Declaration = { type: 'latest' }

/** The deepest nesting of types in a declaration. */
const DEPTH = 16

/** Whether the value is the declaration of a state. Authors and peers can send anything. */
export function isDeclaration(value: unknown): value is RecordDeclaration {
  return isType(value, 0) && (value as Declaration).type === 'record'
}

function isType(value: unknown, depth: number): boolean {
  if (!isPlainObject(value) || depth > DEPTH) return false
  const { formerNames = [] } = value
  if (!Array.isArray(formerNames) || !formerNames.every((name) => typeof name === 'string'))
    return false
  switch (value.type) {
    case 'counter':
      return Number.isSafeInteger(value.initial)
    case 'max':
    case 'min':
      return isComparable(value.initial)
    case 'latest':
      return true
    case 'set':
      return (
        value.initial === undefined || (Array.isArray(value.initial) && value.initial.every(isKey))
      )
    case 'map':
      return isType(value.of, depth + 1)
    case 'record':
      return (
        isPlainObject(value.fields) &&
        Object.values(value.fields).every((one) => isType(one, depth + 1))
      )
    default:
      return false
  }
}

type Container = Extract<Declaration, { readonly type: 'set' | 'map' | 'record' }>

export function isContainer(declaration: Declaration): declaration is Container {
  const { type } = declaration
  return type === 'set' || type === 'map' || type === 'record'
}

/** The type of a container's entry. */
export function typeOfEntry(container: Declaration, key: EntryKey): Declaration {
  if (container.type === 'map') return container.of
  if (container.type !== 'record') return ELEMENT
  const isDeclared = typeof key === 'string' && Object.hasOwn(container.fields, key)
  return isDeclared ? (container.fields[key] as Declaration) : UNDECLARED
}

/** The entries of a container's value, in order. Those of a set have no value. */
export function entriesOf(value: Part): (readonly [EntryKey, Part?])[] {
  if (value instanceof Map) return contentOf(value) as [EntryKey, Value][]
  if (value instanceof Set) return contentOf(value).map((key) => [key as EntryKey])
  return isPlainObject(value) ? (Object.entries(value) as [string, Value][]) : []
}

/** The inverse of `entriesOf`. The keys are distinct. */
export function containerOf(
  { type }: Declaration,
  entries: readonly (readonly [EntryKey, Part?])[]
): Value {
  if (type === 'record') return Object.fromEntries(entries) as Value
  const items = type === 'map' ? entries.flat() : entries.map(([key]) => key)
  return boxedCollection(items as Value[], type === 'map') as Value
}

/** The value that a field of this type has before anything is written to it. */
export function initialOf(declaration: Declaration): Part {
  if (!isContainer(declaration)) return declaration.initial
  if (declaration.type === 'set') return converted(declaration, declaration.initial ?? [])
  const fields = declaration.type === 'record' ? Object.entries(declaration.fields) : []
  return containerOf(
    declaration,
    fields.map(([name, field]) => [name, initialOf(field)])
  )
}

/**
 * The value in the form of its type, for data that a client or earlier code has made: an array
 * becomes a Set, a plain object a Map, and a missing field gets its initial value. Anything else
 * stays as it is, for `checkParts` to refuse.
 */
export function converted(declaration: Declaration, value: Part): Part {
  if (value === undefined) return initialOf(declaration)
  if (declaration.type === 'set' && Array.isArray(value) && value.every(isKey)) {
    const distinct = new Map(value.map((key: EntryKey) => [idOf(key), [key] as const]))
    return containerOf(declaration, [...distinct.values()])
  }
  const isMap = declaration.type === 'map' && (value instanceof Map || isPlainObject(value))
  const isRecord = declaration.type === 'record' && isPlainObject(value)
  if (!isMap && !isRecord) return value
  const missing = isRecord
    ? Object.keys(declaration.fields).filter((name) => !Object.hasOwn(value, name))
    : []
  const entries = [...entriesOf(value), ...missing.map((name) => [name, undefined] as const)]
  return containerOf(
    declaration,
    entries.map(([key, part]) => [key, converted(typeOfEntry(declaration, key), part)])
  )
}

/**
 * Refuses a state that would grow far beyond its size if its records got their missing fields. For
 * example, a map's entry `{}` takes three bytes, but its type could declare thousands of fields,
 * and the node's work is in proportion to the grown state. The check itself visits no missing
 * field.
 * @throws ModelError VALUE_INVALID
 */
export function checkGrowth(declaration: RecordDeclaration, state: Value, bytes: number): void {
  const weights = new Map<Declaration, number>()
  const weightOf = (record: RecordDeclaration): number =>
    weights.getOrInsertComputed(
      record,
      () =>
        encodeValue(initialOf(record), 'the initial values', Infinity).length + countFields(record)
    )
  // Each record is charged the weight of all its declared fields. That includes the records nested
  // in it, so only those that are entries of a map are charged themselves.
  let room = FREE_BYTES + GROWTH * bytes
  const visit = (type: Declaration, value: Part, isInRecord: boolean): void => {
    if (type.type !== 'map' && type.type !== 'record') return
    if (type.type === 'record' && !isInRecord) room -= weightOf(type)
    if (room < 0)
      throw new ModelError(
        'VALUE_INVALID',
        'the entries of a crdt.map() lack most of their declared fields'
      )
    for (const [key, part] of entriesOf(value))
      visit(typeOfEntry(type, key), part, type.type === 'record')
  }
  visit(declaration, state, true)
}

/** A state may grow by FREE_BYTES, and by GROWTH times its own size. */
const [FREE_BYTES, GROWTH] = [65_536, 16]

/** A weight for the work that a record's fields cause: 4 for each, including nested ones. */
function countFields(type: Declaration): number {
  return type.type === 'record'
    ? Object.values(type.fields).reduce((sum, one) => sum + countFields(one), 0)
    : 4
}

/** @throws ModelError VALUE_INVALID if a part of the state does not fit its type */
export function checkParts(declaration: RecordDeclaration, state: Value): void {
  const problem = problemIn(declaration, state)
  if (problem !== undefined) throw new ModelError('VALUE_INVALID', `the state${problem}`)
}

export function fits(declaration: Declaration, value: Part): boolean {
  return problemIn(declaration, value) === undefined
}

/** The path to a part that does not fit its type, followed by the reason. */
function problemIn(declaration: Declaration, value: Part): string | undefined {
  const wrong = (needed: string): string =>
    ` is ${describe(value)}, but a crdt.${declaration.type}() holds ${needed}`
  switch (declaration.type) {
    case 'latest':
      return undefined
    case 'counter':
      return Number.isSafeInteger(value) ? undefined : wrong('a safe integer')
    case 'max':
    case 'min':
      return isComparable(value) ? undefined : wrong('a number, a Date or null')
    case 'set':
      if (!(value instanceof Set)) return wrong('a Set')
      return contentOf(value).every(isKey) ? undefined : ` has an element ${NOT_A_KEY}`
    case 'map':
      if (!(value instanceof Map)) return wrong('a Map')
      return problemInEntries(declaration, entriesOf(value))
    case 'record': {
      if (!isPlainObject(value))
        return ` is ${describe(value)}, but it is declared as a plain object`
      const own = (name: string): Part =>
        Object.hasOwn(value, name) ? (value[name] as Value) : undefined
      const fields = Object.keys(declaration.fields).map((name) => [name, own(name)] as const)
      return problemInEntries(declaration, fields)
    }
  }
}

function problemInEntries(
  container: Declaration,
  entries: ReturnType<typeof entriesOf>
): string | undefined {
  for (const [key, part] of entries) {
    if (!isKey(key)) return ` has a key ${NOT_A_KEY}`
    const problem = problemIn(typeOfEntry(container, key), part)
    if (problem === undefined) continue
    if (container.type === 'record') return `.${key}${problem}`
    // The key is not named: it may be data that the object hides from its clients.
    return ` has an entry ${problem.startsWith('.') ? `whose field ${problem.slice(1)}` : `that${problem}`}`
  }
  return undefined
}

const NOT_A_KEY =
  'that is an object, which no later call could find. Use a string or a number as its id'

function describe(value: Part): string {
  if (value === undefined) return 'missing'
  if (Number.isSafeInteger(value)) return 'a whole number'
  if (typeof value === 'number')
    return Number.isInteger(value) ? 'a number beyond 53 bits' : 'a fraction'
  if (typeof value !== 'object') return `a ${typeof value}`
  if (value === null) return 'null'
  if (Array.isArray(value)) return 'an array'
  return isPlainObject(value) ? 'a plain object' : `a ${value.constructor.name}`
}

export function isKey(value: unknown): value is EntryKey {
  return value === null || (typeof value !== 'object' && value !== undefined)
}

function isComparable(value: unknown): boolean {
  return value === null || Number.isFinite(value) || timeOfDate(value) !== undefined
}

/**
 * The text under which the key is stored in `TreeNode.entries` and similar Maps. Numbers are not
 * used as keys there, because an author could choose some whose hashes collide.
 */
export function idOf(key: EntryKey): string {
  return typeof key === 'string' && key.charCodeAt(0) !== 0 ? key : `\0${typeof key} ${key}`
}
