// What all formats of traces (trace.ts, published-traces.ts) have in common: the periods in which a
// node is online, and the limits on their times and their number.
import { CONTENT_HEAP_BYTES, NEEDS_HEAP } from '@halley/clock/files'
import { TableError } from '../spreadsheet/table.ts'

/** A period in which a node is online, in milliseconds from the file's own time zero. */
export interface Stay {
  readonly node: string
  readonly from: number
  readonly to: number
}

/** Ten years. No experiment lasts as long, so a trace that begins later has Unix times. */
export const ABSOLUTE_MS = 3.15e11
/** A time beyond this must be a Unix time in a smaller unit than its column's header says. */
export const LATEST_MS = 1_000 * ABSOLUTE_MS

/** The heap that a row takes until it is a session. */
const ROW_HEAP_BYTES = 300

/** The error message for a cell that `isRounded`. */
export const ROUNDED = 'is a rounded Unix time; save it with all its digits'

/**
 * Whether the cell is a Unix time that has lost digits. A spreadsheet saves a long number as it
 * shows it, such as 1.80144E+09.
 */
export function isRounded(cell: string, ms: number): boolean {
  return ms > ABSOLUTE_MS && /^\d[.,]\d{1,6}e\+?\d+$/i.test(cell)
}

/** Returns a function that counts a row, and throws TableError before the rows fill the heap. */
export function rowCounter(): (line: number) => void {
  let rows = 0
  return (line) => {
    if (++rows * ROW_HEAP_BYTES > CONTENT_HEAP_BYTES)
      throw new TableError(line, `the trace ${NEEDS_HEAP}`)
  }
}
