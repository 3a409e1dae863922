// Refuses a data file (trace.ts, matrix.ts) with a column that the lab does not read, but that may
// change what its rows mean. For example, a column `status` may say that a row is a downtime,
// `start2` may hold a further session, and `unit` may give each row its own unit. Columns of notes
// and labels are ignored.
import { TableError } from '../spreadsheet/table.ts'
import { type DataTable, isDate, isQuantity, lettersOf, type Named } from './data-file.ts'

const ONLINE = 'up|uptime|online|available|alive|active|reachable|connected|open|ok|success'
const OFFLINE =
  'down|downtime|offline|unavailable|unavailability|inactive|unreachable|disconnected|absent|timeout'
const [IS_ONLINE, IS_OFFLINE] = [anyOf(`${ONLINE}|true|yes|1`), anyOf(OFFLINE)]
const IS_NO = anyOf('false|no|0')
const IS_STATE = anyOf(`${ONLINE}|true|false|yes|no|lost|ended|censored`)

/**
 * Pairs of a pattern for a column's name, and a test of whether a cell in that column may change
 * the meaning of its row. The first pattern matches a column without a name.
 */
const DOUBTS: readonly (readonly [names: RegExp, matters: (cell: string) => boolean])[] = [
  [anyOf(''), (cell) => isQuantity(cell) || isDate(cell) || IS_STATE.test(cell)],
  // These may say that a session has not ended.
  [anyOf(`(?:is)?open|still(?:${ONLINE}|running)`), () => true],
  [
    anyOf(`(?:is)?(?:${ONLINE})|state|status|event|eventtype|availability`),
    (cell) => !IS_ONLINE.test(cell)
  ],
  [
    anyOf(`(?:is)?(?:${OFFLINE}|failed|ongoing|truncated|(?:right)?censored)`),
    (cell) => !IS_NO.test(cell)
  ],
  [anyOf('type|kind'), (cell) => IS_NO.test(cell)],
  [anyOf('(?:time|rtt|latency)?units?|(?:start|end|duration)\\d+'), () => true],
  [anyOf('timezone|tz|utcoffset'), (cell) => !/^(?:utc|gmt|z|0)$/i.test(cell)]
]
/**
 * In a column with one of these names, a number is a statistic of the node, and is harmless. Only a
 * word, such as `down` or `no`, can be the row's state.
 */
const MEASURES = anyOf('uptime|downtime|availability|timeout')

function anyOf(words: string): RegExp {
  return new RegExp(`^(?:${words})$`, 'i')
}

/** @param used the columns that are read @throws TableError */
export function checkIgnored(
  { start, rows }: DataTable,
  used: readonly (Named | undefined)[]
): void {
  const ignored = start.cells.flatMap((cell, at) => {
    const title = start.isHeader ? cell : ''
    // pandas and R number the rows in a first column without a name.
    if (used.some((column) => column?.at === at) || (at === 0 && title === '')) return []
    const name = lettersOf(title)
    const matters = DOUBTS.find(([names]) => names.test(name))?.[1]
    return { at, title, matters, isMeasure: MEASURES.test(name) }
  })
  if (ignored.length === 0) return
  for (const { line, cells } of rows.values())
    for (const { at, title, matters, isMeasure } of ignored) {
      const cell = cells[at] ?? ''
      if (cell === '' || (isMeasure && isQuantity(cell))) continue
      if (!IS_OFFLINE.test(cell) && !matters?.(cell)) continue
      const [column, remedy] =
        title === ''
          ? ['has no name', 'name it in a header']
          : [`('${title}') is not read`, 'rename it']
      throw new TableError(
        line,
        `column ${at + 1} ${column}, but its '${cell.slice(0, 100)}' may change what the row means; apply the column to the rows and remove it, or ${remedy} if it is only a note`
      )
    }
}
