// Describes what an upgrade has done to the copy of an instance: to its fields and rows, and the
// timers and sends that it has caused.

import { defined } from '@halley/basics'
import {
  BOOKKEEPING_FIELD,
  decodeValue,
  type EncodedValue,
  isPlainObject,
  keyText,
  PLAIN_VALUE_BYTES,
  ROWS_TABLE,
  toJson
} from '@halley/model'
import { MIGRATIONS_FIELD } from '@halley/objects'
import type { Difference } from '../classes/api.ts'
import type { Upgraded } from './upgrade.ts'

export type Change = Omit<Difference, 'instances' | 'id'>

const SHOWN_CHARACTERS = 120

export function differencesOf(state: EncodedValue, upgraded: Upgraded): Change[] {
  const { formerRows, attached, timers, sends } = upgraded
  if (upgraded.deleteSelf) return [{ what: 'the instance', change: 'removed' }]
  const [before, after] = [state, upgraded.state].map((bytes) => ({ ...(jsonOf(bytes) as object) }))
  const fields = [...entriesOf(before, after)].flatMap(([field, from, to]) =>
    field === MIGRATIONS_FIELD || field === BOOKKEEPING_FIELD
      ? []
      : changeOf(`the field ${field}`, field, from, to)
  )
  const rows = attached
    .filter(([name]) => name.startsWith(ROWS_TABLE))
    .flatMap(([name, value]) =>
      changeOf(
        'rows',
        keyText(name.slice(ROWS_TABLE.length)),
        jsonOf(formerRows.get(name)),
        jsonOf(value)
      )
    )
  const timed = timers.map(
    ({ type, name }): Change => ({
      what: `the timer ${name}`,
      change: type === 'set' ? 'set' : 'removed'
    })
  )
  const sent = sends.map(({ kind }): Change => ({ what: `a ${kind}`, change: 'sent' }))
  return [...fields, ...rows, ...timed, ...sent]
}

/**
 * The change between two values, or none if they are equal. A change inside a value is shown at the
 * first place that differs.
 */
function changeOf(what: string, path: string, before: unknown, after: unknown): Change[] {
  if (isSame(before, after)) return []
  const change = before === undefined ? 'added' : after === undefined ? 'removed' : 'changed'
  let [at, from, to] = [path, before, after]
  while ((isPlainObject(from) && isPlainObject(to)) || (Array.isArray(from) && Array.isArray(to))) {
    const inner = entriesOf(from, to).find(([, a, b]) => !isSame(a, b))
    // A date, a map or a set is shown whole.
    if (inner === undefined || inner[0].startsWith('$')) break
    ;[at, from, to] = [
      Array.isArray(from) ? `${at}[${inner[0]}]` : `${at}.${inner[0]}`,
      inner[1],
      inner[2]
    ]
  }
  const shown = (value: unknown) => (value === undefined ? value : shortened(JSON.stringify(value)))
  return [
    { what, change, path: shortened(at), ...defined({ before: shown(from), after: shown(to) }) }
  ]
}

function* entriesOf(
  before: object = {},
  after: object = {}
): Generator<[string, unknown, unknown]> {
  const [from, to] = [new Map(Object.entries(before)), new Map(Object.entries(after))]
  for (const name of new Set([...from.keys(), ...to.keys()]))
    yield [name, from.get(name), to.get(name)]
}

function jsonOf(bytes: EncodedValue | null | undefined): unknown {
  return bytes ? toJson(decodeValue(bytes, 'the state', PLAIN_VALUE_BYTES)) : undefined
}

function isSame(a: unknown, b: unknown): boolean {
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return a === b
  return (
    Array.isArray(a) === Array.isArray(b) &&
    entriesOf(a, b).every(([, from, to]) => isSame(from, to))
  )
}

function shortened(text: string): string {
  return text.length > SHOWN_CHARACTERS
    ? `${text.slice(0, SHOWN_CHARACTERS).toWellFormed()}…`
    : text
}
