// Reads the records of a file for `halley call --each`: CSV, JSON Lines, or a JSON array. The file is streamed, so it may have any size.
import {
  bytesOf,
  CliError,
  hasCode,
  inputName,
  invalidInput,
  isNotText,
  isStream,
  linesOf,
  textOf
} from '@halley/cli-kit'
import { jsonRecords } from './json.ts'
import { atLine, type ColumnTypes, type FileRecord } from './record.ts'

/** The text that is read before the format is chosen. The header of a CSV file has to be in it. */
const HEAD_CHARACTERS = 65_536

/**
 * @param fields the names of the fields that the calls need. They distinguish the header of a CSV file from a title
 * @throws CliError FILE_UNREADABLE, FILE_INVALID
 */
export async function* readRecords(
  file: string,
  fields: readonly string[],
  types: ColumnTypes,
  warn?: (doubt: string) => void
): AsyncGenerator<FileRecord> {
  const isPipe = await isStream(file)
  const isLatin = !isPipe && (await isSingleByte(file))
  const rest = withNewlines(isLatin ? latinTextOf(file) : textOf(bytesOf(file)))
  try {
    let head = ''
    while (head.length < HEAD_CHARACTERS) {
      const { done, value } = await rest.next()
      if (done) break
      head += value
    }
    if (head.trim() === '') throw atLine(1, 'the file is empty')
    if (head.includes('\0')) throw atLine(1, `this is not text; ${SAVE}`)
    const all = (async function* () {
      yield head
      yield* rest
    })()
    const isJson = /^\s*[[{]/.test(head) && !/\.[ct]sv$/i.test(file)
    if (isJson && types.size > 0) throw atLine(1, 'this is JSON, and --types is for CSV')
    if (isLatin && isJson) throw await notText(file)
    if (isLatin) warn?.(`is not in UTF-8, and is read as Windows-1252 (Latin-1); if that is wrong, ${SAVE}`)
    const reread = () => readRecords(file, [...fields, ...types.keys()], new Map())
    // The parser is loaded only here, so that other commands start faster.
    const { csvRecords } = await import('./csv.ts')
    yield* isJson ? jsonRecords(all) : csvRecords(all, head, fields, types, warn, isPipe ? undefined : reread)
  } catch (error) {
    throw inFile(file, isNotText(error) ? await notText(file) : error)
  } finally {
    await rest.return()
  }
}

/** Adds the name of the file to an error from `atLine`. */
export function inFile(file: string, error: unknown): unknown {
  if (!hasCode(error, 'FILE_INVALID') || 'file' in error.details) return error
  return new CliError(error.code, `${inputName(file)}, ${error.message}`, { file, ...error.details })
}

const SAVE = 'save it as UTF-8, which spreadsheets call "CSV UTF-8"'

/** Whether the file has bytes beyond ASCII, and none of them is UTF-8. A file with both kinds is damaged, and Windows-1252 would garble it. */
async function isSingleByte(file: string): Promise<boolean> {
  let hasInvalid = false
  for await (const text of textOf(bytesOf(file), false)) {
    if (/[^\p{ASCII}\ufffd]/u.test(text)) return false
    hasInvalid ||= text.includes('\ufffd')
  }
  // A valid file may contain the replacement character itself.
  return hasInvalid && !(await isUnicode(file))
}

async function isUnicode(file: string): Promise<boolean> {
  try {
    for await (const _ of textOf(bytesOf(file)));
    return true
  } catch (error) {
    if (isNotText(error)) return false
    throw error
  }
}

async function* latinTextOf(file: string): AsyncGenerator<string> {
  const decoder = new TextDecoder('windows-1252')
  for await (const bytes of bytesOf(file)) yield decoder.decode(bytes, { stream: true })
}

async function notText(file: string): Promise<CliError> {
  const why = `is neither UTF-8 nor UTF-16; ${SAVE}`
  if (await isStream(file)) return invalidInput(file, why)
  let line = 1
  for await (const text of linesOf(bytesOf(file), { isLenient: true })) {
    if (text.includes('\ufffd')) break
    line++
  }
  return atLine(line, `the text ${why}`)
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
