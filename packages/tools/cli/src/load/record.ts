// What the CSV and JSON readers of `halley call --each` have in common: a record, its types, and
// errors that name its line.
import { CliError, exactJson } from '@halley/cli-kit'
import { ModelError, type Value } from '@halley/model'

export interface FileRecord {
  /** The line in which it begins. */
  readonly line: number
  readonly fields: Readonly<Record<string, Value>>
}

/**
 * The text of a file, with line feeds as its line ends. `head` is its beginning, which has been
 * read already, and `rest` yields what follows.
 */
export interface Text {
  readonly head: string
  readonly rest: AsyncGenerator<string, void>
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
