// For `halley call --each`: turns each record of a file into a method call, from the id and the
// arguments that the user has typed:
//
//   id          'user-{email}'     each {field} is replaced
//   arguments   none               the record is the only argument
//               '{name}' 5 '{*}'   a field, a constant, and the whole record
import { ModelError, parseKey, toJson, type Value } from '@halley/model'
import type { ColumnTypes } from './record.ts'
import { atLine, type FileRecord } from './record.ts'
import { inFile, readRecords } from './records.ts'

export interface CallPattern {
  readonly id: string
  readonly args: readonly ({ readonly field: string } | { readonly value: Value })[]
}

export interface RecordCall {
  /** The number of the record, from 1. */
  readonly number: number
  readonly line: number
  readonly id: string
  /** The arguments as JSON. */
  readonly args: unknown
  /** The columns that --types names, and whose cells are empty in this record. */
  readonly emptyColumns: readonly string[]
}

const WHOLE_RECORD = '*'

/**
 * Matches a placeholder such as `{name}`. Braces with a colon or a quote in them are a JSON object
 * instead.
 */
const FIELD = /\{([^{}:"]+)\}/g

/** The field that an argument such as `{name}` stands for. */
export function fieldOf(argument: string): string | undefined {
  const [match] = argument.matchAll(FIELD)
  return match?.[0] === argument ? match[1] : undefined
}

/**
 * Yields a call for each record of the file.
 * @param warn gets each warning about the file, as a sentence without its subject: "has no records"
 * @throws CliError FILE_UNREADABLE, FILE_INVALID
 */
export async function* readCalls(
  file: string,
  pattern: CallPattern,
  types: ColumnTypes,
  warn?: (lack: string) => void
): AsyncGenerator<RecordCall> {
  const args = pattern.args.length === 0 ? [{ field: WHOLE_RECORD }] : pattern.args
  const named = [
    ...pattern.id.matchAll(FIELD).map(([, field]) => field as string),
    ...args.flatMap((one) => ('field' in one && one.field !== WHOLE_RECORD ? one.field : []))
  ]
  // The named fields that no record has had so far.
  const absent = new Set(named)
  let number = 0
  for await (const record of readRecords(file, named, types, warn)) {
    const { line, fields } = record
    for (const field of absent) if (Object.hasOwn(fields, field)) absent.delete(field)
    const values = args.map((one) => {
      if ('value' in one) return one.value
      return one.field === WHOLE_RECORD ? fields : (valueIn(record, one.field) ?? null)
    })
    try {
      if (!pattern.id.includes('{') && Object.hasOwn(fields, pattern.id))
        throw atLine(
          line,
          `all calls would go to the instance ${pattern.id}; write '{${pattern.id}}' for the field of that name`
        )
      const id = parseKey(pattern.id.replace(FIELD, (_, field: string) => idPart(record, field)))
      const emptyColumns = [...types.keys()].filter((name) => !Object.hasOwn(fields, name))
      yield { number: ++number, line, id, args: toJson(values), emptyColumns }
    } catch (error) {
      throw inFile(file, error instanceof ModelError ? atLine(line, error.message) : error)
    }
  }
  if (number === 0) warn?.('has no records')
  else
    for (const field of absent)
      warn?.(`has no value for {${field}}, so every call gets null for it`)
}

function valueIn({ fields }: FileRecord, field: string): Value | undefined {
  return Object.hasOwn(fields, field) ? fields[field] : undefined
}

function idPart(record: FileRecord, field: string): string {
  const value = valueIn(record, field)
  if (/^(?:string|number|bigint)$/.test(typeof value) && value !== '') return String(value)
  const why =
    value === undefined
      ? `the record has only ${Object.keys(record.fields).slice(0, 20).join(', ') || 'braces'}`
      : 'it is empty, or neither text nor a number'
  throw atLine(record.line, `the id needs the field ${field}, but ${why}`)
}
