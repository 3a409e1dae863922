// Parses the data files of an experiment, such as latency matrices and churn traces, as people and spreadsheets save them: separated by
// tabs, semicolons, commas or spaces, with or without quotes.
import { readFileSync } from 'node:fs'

export interface Line {
  /** The line number, from 1. */
  readonly number: number
  readonly cells: readonly string[]
}

/** The lines of a file, without empty ones and comments (#). */
export function readCells(path: string): Line[] {
  const lines = readFileSync(path, 'utf8')
    .replace(/^\uFEFF/, '')
    .split(/\r\n|\r|\n/)
  const found = lines.flatMap((line, at) => {
    const text = line.trim()
    if (text === '' || text.startsWith('#')) return []
    const separator = ['\t', ';', ','].find((one) => line.includes(one)) ?? /\s+/
    const cells = (separator === '\t' ? line : text)
      .split(separator)
      .map((cell) => cell.trim().replace(/^"(.*)"$/, '$1'))
    return [{ number: at + 1, cells }]
  })
  if (found.length === 0) throw new RangeError(`${path} is empty`)
  return found
}
