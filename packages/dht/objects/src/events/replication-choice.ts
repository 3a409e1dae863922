// Reads the property `replication` of a state. own-replication.ts applies it to a write, and
// lifetime-of-merge.ts to a merge.

import type { Millis } from '@halley/basics'
import {
  areSameBytes,
  type Content,
  checkDuration,
  decodeBoxed,
  encodeValue,
  includesBytes,
  isPlainObject,
  ModelError,
  PLAIN_VALUE_BYTES,
  parseDuration,
  timeOfDate,
  type Value
} from '@halley/model'

export type Choice = Readonly<Record<string, Value>>

const PROPERTY = 'replication'
const PROPERTY_BYTES = Buffer.from(PROPERTY)

/**
 * Decoding takes time, and most objects choose nothing. CBOR stores property names verbatim, so a
 * state without these bytes lacks the property.
 */
export function mayHaveChoice({ state }: Pick<Content, 'state'>): boolean {
  return includesBytes(state, PROPERTY_BYTES)
}

/** @throws ModelError QUORUM_INVALID */
export function choiceOf(version: Pick<Content, 'state'>): Choice | undefined {
  if (!mayHaveChoice(version)) return undefined
  const value: unknown = decodeBoxed(version.state, 'the state', PLAIN_VALUE_BYTES)
  const choice = isPlainObject(value) ? value[PROPERTY] : undefined
  if (choice === undefined || choice === null) return undefined
  if (isPlainObject(choice)) return choice as Choice
  const message = `${PROPERTY} is not a plain object; { n, r, w, lifetime, every } is allowed`
  throw new ModelError('QUORUM_INVALID', message)
}

/** Whether two parts of a state, such as settings, have the same value. */
export function areEqual(a: unknown, b: unknown): boolean {
  if (typeof a !== 'object' || typeof b !== 'object') return a === b
  const bytesOf = (value: unknown) => encodeValue(value, 'the state', Number.POSITIVE_INFINITY)
  return areSameBytes(bytesOf(a), bytesOf(b))
}

/** Whether the lifetime is `{ at }` or null, which need no clock. Otherwise it is a duration. */
export function isAbsolute(lifetime: Value | undefined): lifetime is Choice | null {
  return lifetime === null || isPlainObject(lifetime)
}

/**
 * When an absolute lifetime ends. Undefined if it never does. An end that has passed counts as
 * `now`, because the grace time runs from there: a record that is purged at once could not stop an
 * old copy from bringing the object back.
 * @throws ModelError DURATION_INVALID
 */
export function endOf(lifetime: Choice | null, now: Millis): Millis | undefined {
  if (lifetime === null) return undefined
  const { at } = lifetime
  const end = typeof at === 'number' ? Math.round(at) : timeOfDate(at)
  if (end !== undefined && Number.isSafeInteger(end) && end >= 0)
    return Math.max(end, Math.floor(now))
  const message = `${PROPERTY}.lifetime.at must be a Date, or a number of milliseconds since 1970. For no end, set the lifetime to null`
  throw new ModelError('DURATION_INVALID', message)
}

/** @throws ModelError DURATION_INVALID */
export function durationBetween(name: string, value: Value, min: number, max: number): number {
  const ms = typeof value === 'string' ? parseDuration(value) : checkDuration(Number(value))
  if (ms >= min && ms <= max) return ms
  const upTo = max === Number.POSITIVE_INFINITY ? '' : `, at most ${max} ms`
  throw new ModelError(
    'DURATION_INVALID',
    `${PROPERTY}.${name} is ${ms} ms; at least ${min} ms${upTo} are allowed at this node`
  )
}
