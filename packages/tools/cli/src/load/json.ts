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
  let [line, firstLine, depth] = [1, 1, 0]
  let [isInArray, isInString, isEscaped] = [false, false, false]
  let text = ''
  for await (const chunk of chunks) {
    for (const character of chunk) {
      if (character === '\n' && isInString) throw atLine(line, 'a string has no closing quote')
      if (character === '\n') line++
      if (depth === 0 && character !== '{') {
        if (character === (isInArray ? ']' : '[')) isInArray = !isInArray
        else if (!/[\s,]/.test(character))
          throw atLine(
            line,
            `a record is an object in { and }, but here is ${JSON.stringify(character)}`
          )
        continue
      }
      if (depth === 0) [text, firstLine] = ['', line]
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
      else if (character === '}' && --depth === 0)
        yield {
          line: firstLine,
          fields: jsonAt(firstLine, text, 'the record') as FileRecord['fields']
        }
    }
  }
  if (depth > 0)
    throw atLine(firstLine, 'the record has no closing }; the file may have been cut off')
  if (isInArray) throw atLine(line, 'the array has no closing ]; the file may have been cut off')
}
