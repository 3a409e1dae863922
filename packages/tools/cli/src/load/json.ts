// Splits JSON text into its records: objects that follow each other, as in JSON Lines, or the
// objects of an array. Only the ends of each object are found here, so that an array need not fit
// into memory. The object itself is then parsed like any JSON.
import { atLine, type FileRecord, jsonAt } from './record.ts'

/**
 * The longest record, which is more than a call's arguments may take. Without a limit, a missing
 * brace would draw the whole file into memory.
 */
const RECORD_CHARACTERS = 1_000_000

/** @throws CliError FILE_INVALID */
export async function* jsonRecords(chunks: AsyncIterable<string>): AsyncGenerator<FileRecord> {
  let line = 1
  /** Whether the records are inside `[` and `]`. */
  let isInArray = false
  // The record that is being read: its text so far, the line where it began, and its open braces.
  // Between records, `depth` is 0.
  let text = ''
  let firstLine = 1
  let depth = 0
  // Braces in a string do not count, and an escaped quote does not end the string.
  let isInString = false
  let isEscaped = false
  for await (const chunk of chunks) {
    for (const character of chunk) {
      if (character === '\n' && isInString) throw atLine(line, 'a string has no closing quote')
      if (character === '\n') line++
      const isBetweenRecords = depth === 0 && character !== '{'
      if (isBetweenRecords) {
        if (character === (isInArray ? ']' : '[')) isInArray = !isInArray
        else if (!/[\s,]/.test(character))
          throw atLine(
            line,
            `a record is an object in { and }, but here is ${JSON.stringify(character)}`
          )
        continue
      }
      if (depth === 0) {
        text = ''
        firstLine = line
      }
      text += character
      if (text.length > RECORD_CHARACTERS)
        throw atLine(
          firstLine,
          'the record is too large, or has no closing }; records may not be wrapped in another object'
        )
      if (isEscaped) isEscaped = false
      else if (character === '"') isInString = !isInString
      else if (isInString) isEscaped = character === '\\'
      else if (character === '{') depth++
      else if (character === '}') {
        depth--
        if (depth > 0) continue
        const fields = jsonAt(firstLine, text, 'the record') as FileRecord['fields']
        yield { line: firstLine, fields }
      }
    }
  }
  if (depth > 0)
    throw atLine(firstLine, 'the record has no closing }; the file may have been cut off')
  if (isInArray) throw atLine(line, 'the array has no closing ]; the file may have been cut off')
}
