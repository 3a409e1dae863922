// Tells whether a handler has only stored the time, or has computed with it, from its results at two times (upgrade.ts).
import { type Content, isPlainObject, timeOfDate } from '@halley/model'
import { propertiesOf } from '../step.ts'
import { areEqual } from './changed-paths.ts'

type State = Pick<Content, 'state'>

/** Any time since 2001 is at least this, in seconds or in milliseconds. */
const EARLIEST = 1e9

export function differOnlyInStamps(a: State, b: State): boolean {
  return areEqual(withoutStamps(propertiesOf(a)), withoutStamps(propertiesOf(b)))
}

/** A text with a digit may be a date, or an id that is made of the time. */
function withoutStamps(value: unknown): unknown {
  if (typeof value === 'string') return /\d/.test(value) ? null : value
  if (typeof value === 'number') return value >= EARLIEST ? null : value
  if (timeOfDate(value) !== undefined) return null
  if (Array.isArray(value) || value instanceof Set || value instanceof Map)
    return [...value].map(withoutStamps)
  return isPlainObject(value) ? Object.entries(value).map(withoutStamps) : value
}
