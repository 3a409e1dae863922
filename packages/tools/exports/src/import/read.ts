// Reads the file of an export, which has an object in each line. The first and the last line
// distinguish a complete export from a truncated one:
//
//   {"halley":"export","at":"2026-05-01T03:00:00.000Z"}   with "cluster" and "revision" if there
//                                                         are groups (../export/revisions.ts)
//   {"key":"colour","value":"blue"}
//   {"key":"seat","ordered":true,"value":"Ann"}
//   {"send":"msg_…","kind":"webhook","from":"seat",…}     a message or a webhook that waits
//                                                         (node/backups/src/outbox.ts)
//   {"end":true,"objects":2,"sends":1}                    with "incomplete":true if the export
//                                                         ended with EXPORT_INCOMPLETE
//
// A file written by hand or by another program may omit both. An object with many rows has further
// lines before its own (node/backups/src/rows.ts).

import {
  bytesOf,
  CliError,
  EXPORT_PAGE_BYTES,
  inputName,
  invalidInput,
  isNotText,
  lineGroupsOf,
  plural,
  withShortLines
} from '@halley/cli-kit'
import { wallMs } from '@halley/clock'
import { CONTENT_HEAP_BYTES, NEEDS_HEAP } from '@halley/clock/files'
import {
  checkImportText,
  isPlainObject,
  ModelError,
  parsedBytesOf,
  parseJsonText,
  parseKey
} from '@halley/model'
import { pipe } from 'it-pipe'
import type { Remark, SendToStore } from './sends.ts'
import { isRowsPart, type ObjectToStore, type Selection } from './store-objects.ts'

/** The export that is being read. A file may have several, one after the other. */
interface Section {
  /** Its first line has been read, and its last line has not. */
  isOpen: boolean
  /** The objects since the last line that began or ended an export. */
  objects: number
  sends: number
  cluster: string | undefined
}

/**
 * Yields the selected objects and sends of the file, and what its first and last line say about the
 * export (`Remark`).
 * @param warn receives the reasons why objects may be missing from a file that is valid
 * @throws CliError FILE_UNREADABLE; FILE_INVALID if the file is empty, was cut off, or has a line
 *   that is not an object; KEY_ABSENT
 */
export async function* readExport(
  file: string,
  { keys, ordered }: Selection,
  warn: (text: string) => void
): AsyncGenerator<ObjectToStore | SendToStore | Remark> {
  const name = inputName(file)
  const wanted = new Set(keys)
  // The named keys that the file has not shown yet.
  const missing = new Set(keys)
  let last = 0
  let skipped = 0
  let section: Section = { isOpen: false, objects: 0, sends: 0, cluster: undefined }
  for await (const group of numberedLines(file))
    for (const numbered of group) {
      const { number } = numbered
      last = number
      const line = parseNumbered(file, numbered, section)
      const { key } = line
      if (typeof key === 'string') {
        if (!isRowsPart(line)) section.objects++
        if (ordered && line.ordered !== true) {
          if (wanted.size === 0) skipped++
          continue
        }
        if (!isRowsPart(line)) missing.delete(key)
        if (wanted.size === 0 || wanted.has(key)) yield { line: number, key, object: line }
      } else if ('send' in line) {
        section.sends++
        if (wanted.size === 0 || wanted.has(String(line.from))) yield { send: line }
      } else if (line.halley === 'export') {
        // The first line of an export. The export before it must have ended.
        if (section.isOpen) throw cutOff(file, number)
        const cluster = typeof line.cluster === 'string' ? line.cluster : undefined
        section = { isOpen: true, objects: 0, sends: 0, cluster }
        const revision = typeof line.revision === 'number' ? line.revision : undefined
        yield { source: { cluster, revision, at: Date.parse(String(line.at)) || wallMs() } }
      } else {
        // The last line of an export. Without its first line, a wrong count is only a warning.
        const { objects, sends, cluster } = section
        if (section.isOpen) {
          checkCount(file, number, 'object', objects, line.objects)
          checkCount(file, number, 'send', sends, line.sends ?? 0)
        }
        if (objects !== line.objects)
          warn(`${name} has ${plural(objects, 'object')}, and its export had ${line.objects}`)
        const { revision, at } = line
        if (typeof revision === 'number' && typeof at === 'number')
          yield { source: { cluster, revision, at } }
        if (line.incomplete === true) {
          const flaw = `${name} may lack objects or sends: its export ended with EXPORT_INCOMPLETE`
          // If keys are named, this is only a warning, because one that is missing causes
          // KEY_ABSENT below.
          if (wanted.size > 0) warn(flaw)
          else yield { flaw }
        }
        section.isOpen = false
        section.objects = 0
      }
    }
  if (section.isOpen) throw cutOff(file, last)
  if (last === 0) throw invalidInput(file, 'is empty')
  if (skipped > 0) warn(`--ordered has skipped ${plural(skipped, 'line')} without "ordered":true`)
  const [absent] = missing
  if (absent !== undefined)
    throw new CliError('KEY_ABSENT', `${name} has no object ${absent}`, { key: absent })
}

const REMOVE = 'To import what is there, remove the line with "halley":"export"'

function cutOff(file: string, line: number, sign = ''): CliError {
  return invalid(file, line, `the export was cut off here${sign}. ${REMOVE}`)
}

/** @throws CliError FILE_INVALID unless the export has as many items as its last line says */
function checkCount(
  file: string,
  line: number,
  what: 'object' | 'send',
  found: number,
  expected: unknown
): void {
  if (found === expected) return
  const sign = `: it has ${plural(found, what)}, and should have ${JSON.stringify(expected)}`
  throw cutOff(file, line, sign)
}

/** @throws CliError FILE_INVALID */
function parseNumbered(
  file: string,
  { number, text, isLast }: NumberedLine,
  section: Section
): Record<string, unknown> {
  try {
    return parseLine(text)
  } catch (error) {
    if (!(error instanceof ModelError)) throw error
    // If a file ends with a malformed line inside an export, the rest of that line is missing.
    const mayBeCut = section.isOpen && isLast && error.code !== 'VALUE_TOO_LARGE'
    throw mayBeCut ? cutOff(file, number) : invalid(file, number, error.message)
  }
}

/** @throws ModelError */
function parseLine(text: string): Record<string, unknown> {
  if (text.trimStart().startsWith('['))
    throw new ModelError(
      'VALUE_INVALID',
      "it begins a list, and each line has to be one object; jq -c '.[]' converts it"
    )
  checkImportText(text)
  // The factor 2 allows for the previous line, which is still in memory.
  if (2 * parsedBytesOf(text) > CONTENT_HEAP_BYTES)
    throw new ModelError('VALUE_TOO_LARGE', `it ${NEEDS_HEAP}`)
  const line = parseJsonText(text, 'it')
  if (!isPlainObject(line)) throw new ModelError('VALUE_INVALID', 'it is not a JSON object')
  if ('key' in line) parseKey(line.key)
  else if (!('send' in line) && line.halley !== 'export' && line.end !== true)
    throw new ModelError(
      'VALUE_INVALID',
      'it has no "key", and is not the first or last line of an export'
    )
  return line
}

/**
 * The longest line of an export, unless the heap is small. Without a limit, a file without line
 * ends would be drawn into memory.
 */
const LINE_BYTES = Math.min(EXPORT_PAGE_BYTES, Math.max(64 * 2 ** 20, CONTENT_HEAP_BYTES / 2))

interface NumberedLine {
  readonly number: number
  readonly text: string
  /** No line end follows. */
  readonly isLast: boolean
}

/** The lines that are not blank, in groups. @throws CliError FILE_UNREADABLE, FILE_INVALID */
async function* numberedLines(file: string): AsyncGenerator<NumberedLine[]> {
  // The latest line and its number. It is held back until the next one shows that it is not the
  // last.
  let number = 0
  let text = ''
  const tooLong = () =>
    invalid(
      file,
      number + 1,
      `it is longer than ${Math.floor(LINE_BYTES / 2 ** 20)} MiB, and each line has to be one object`
    )
  const lineGroups = pipe(
    bytesOf(file),
    (bytes) => refusingGzip(bytes, file),
    (bytes) => withShortLines(bytes, LINE_BYTES, tooLong),
    lineGroupsOf
  )
  try {
    for await (const lines of lineGroups) {
      const group: NumberedLine[] = []
      for (const line of lines)
        for (const next of line.includes('\r') ? line.split('\r') : [line]) {
          if (text.trim() !== '') group.push({ number, text, isLast: false })
          number++
          // Files that were joined with `cat` have a byte order mark each.
          text = next.startsWith('\ufeff') ? next.slice(1) : next
        }
      yield group
    }
  } catch (error) {
    if (!isNotText(error)) throw error
    const line = Math.max(1, number)
    const why = `${inputName(file)} is not UTF-8 after line ${line}, or was cut off inside a character; save it as UTF-8`
    throw new CliError('FILE_INVALID', why, { file, line })
  }
  if (text.trim() !== '') yield [{ number, text, isLast: true }]
}

async function* refusingGzip(source: AsyncIterable<Buffer>, file: string): AsyncGenerator<Buffer> {
  let isFirst = true
  for await (const bytes of source) {
    if (isFirst && bytes[0] === 0x1f && bytes[1] === 0x8b)
      throw invalidInput(file, 'is compressed: gunzip < FILE | halley import -')
    isFirst = false
    yield bytes
  }
}

function invalid(file: string, line: number, why: string): CliError {
  return new CliError('FILE_INVALID', `${inputName(file)}, line ${line}: ${why}`, { file, line })
}
