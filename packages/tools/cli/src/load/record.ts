// What the CSV and JSON readers of `halley call --each` have in common: a record, its types and largest size, and errors that name its line.

import { CliError, exactJson } from '@halley/cli-kit'
import { ModelError, type Value } from '@halley/model'

export interface FileRecord {
  /** The line in which it begins. */
  readonly line: number
  readonly fields: Readonly<Record<string, Value>>
}

export const COLUMN_TYPES = [
  'number',
  'point-number',
  'comma-number',
  'boolean',
  'date',
  'dmy-date',
  'mdy-date',
  'json',
  'text'
] as const

export type ColumnType = (typeof COLUMN_TYPES)[number]

export type ColumnTypes = ReadonlyMap<string, ColumnType>

/** More than the arguments of a call may take. Without a limit, one missing quote would draw the whole file into memory. */
export const RECORD_CHARACTERS = 1_000_000

export function atLine(line: number, why: string): CliError {
  return new CliError('FILE_INVALID', `line ${line}: ${why}`, { line })
}

/** @throws CliError FILE_INVALID */
export function jsonAt(line: number, text: string, what: string): Value {
  try {
    return exactJson(text, what)
  } catch (error) {
    throw error instanceof ModelError ? atLine(line, error.message) : error
  }
}
