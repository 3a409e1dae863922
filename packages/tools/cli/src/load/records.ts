// Reads the records of a file for `halley call --each`: CSV, JSON Lines, or a JSON array. The file
// is streamed, so it may have any size.
import {
  bytesOf,
  CliError,
  hasCode,
  inputName,
  invalidInput,
  isNotText,
  isStream,
  textOf
} from '@halley/cli-kit'
import { NOT_UTF8 } from '@halley/model'
import { jsonRecords } from './json.ts'
import { atLine, type ColumnTypes, type FileRecord, type Text } from './record.ts'

/** The text that is read before the format is chosen. The header of a CSV file has to be in it. */
const HEAD_CHARACTERS = 65_536

/**
 * @param fields the fields that the calls need. They distinguish the header of a CSV file from a
 *   title
 * @throws CliError FILE_UNREADABLE, FILE_INVALID
 */
export async function* readRecords(
  file: string,
  fields: readonly string[],
  types: ColumnTypes,
  warn?: (doubt: string) => void
): AsyncGenerator<FileRecord> {
  try {
    const text = await open(file)
    await using rest = text.rest
    if (text.head.trim() === '') throw atLine(1, 'the file is empty')
    if (/^\s*[[{]/.test(text.head) && !/\.[ct]sv$/i.test(file)) {
      if (types.size > 0) throw atLine(1, 'this is JSON, and --types is for CSV')
      return yield* jsonRecords(joined(text.head, rest))
    }
    // The parser is loaded only here, so that other commands start faster.
    const { csvRecords } = await import('./csv.ts')
    yield* csvRecords(
      text,
      fields,
      types,
      warn,
      (await isStream(file)) ? undefined : () => open(file)
    )
  } catch (error) {
    throw isNotText(error) ? invalidInput(file, NOT_UTF8) : inFile(file, error)
  }
}

async function open(file: string): Promise<Text> {
  const rest = withNewlines(textOf(bytesOf(file)))
  let head = ''
  while (head.length < HEAD_CHARACTERS) {
    const { done, value } = await rest.next()
    if (done) break
    head += value
  }
  return { head, rest }
}

async function* joined(head: string, rest: AsyncIterable<string>): AsyncGenerator<string> {
  yield head
  yield* rest
}

/** Adds the name of the file to an error from `atLine`. */
export function inFile(file: string, error: unknown): unknown {
  if (!hasCode(error, 'FILE_INVALID') || 'file' in error.details) return error
  return new CliError(error.code, `${inputName(file)}, ${error.message}`, {
    file,
    ...error.details
  })
}

/** Turns every line end into \n, also inside the cells of a CSV file. */
async function* withNewlines(chunks: AsyncIterable<string>): AsyncGenerator<string, void> {
  let endedWithReturn = false
  for await (const chunk of chunks) {
    if (chunk === '') continue
    yield (endedWithReturn ? chunk.replace(/^\n/, '') : chunk).replace(/\r\n?/g, '\n')
    endedWithReturn = chunk.endsWith('\r')
  }
}
