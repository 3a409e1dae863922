// Finds the header of a churn trace (trace.ts), and the columns that have the node, the start, and the end or the duration of a session.
import { isDate, readClock } from './dates.ts'
import { namedColumns, wordsOf, YES } from './header.ts'
import type { Line, Table } from './table.ts'
import { isOpenEnd, isTime, OPEN } from './trace-times.ts'

/** The words by which a column is recognized. The first pattern that fits a column wins. */
const NAMES = {
  node: [
    /^(?:node|peer|host) ?(?:id|name)?$/,
    /\b(?:node|peer|host)\b/,
    /^(?:name|client|ip|address)\b/,
    /^id$/
  ],
  start: [
    /\b(?:start|begin|join|arriv|first ?s(?:een|uccess))/,
    /^(?:from|since|first|connected|online (?:at|since|from))\b/
  ],
  end: [
    /\b(?:end(?:s|ed|time)?\b|stop|leave|left|depart|last ?s(?:een|uccess))/,
    /^(?:to|until|last|disconnected|offline)\b/
  ],
  duration: [/\b(?:dur|duration|length|len|lifetime|uptime|elapsed)\b/]
}
/** If a header has all of these names, no similar one counts. */
const STANDARD = ['node', 'start', 'end']
/** The names of columns that say yes for a session whose end was not seen. */
const OPEN_FLAG = /^(?:(?:is|still) up|(?:is |still |right )?(?:open|ongoing|censored))$/
/** The names that cannot mean anything else, unlike `open` or `prefix length`. */
const PLAIN_FLAG = /^(?:is up|censored)$/
const PLAIN_DURATION = /^(?:session )?(?:duration|length|lifetime|uptime)\b/
/** What follows a name and its unit: `end # every 5 min`, `end (sampled every 5 min)`. */
const REMARK = /\s*(?:#|\/\/|[([][^)\]]*\d).*/

/** Column numbers. */
export interface Columns {
  /** Without it, each session has a node of its own. */
  readonly node: number | undefined
  readonly start: number
  readonly end: number
  /** Whether `end` counts from the start of its session. */
  readonly isDuration: boolean
}

/** A table without its header. */
export interface Body {
  readonly header: readonly string[]
  readonly rows: readonly Line[]
  readonly titles: readonly string[]
  /** Whether its columns are `CRAWLED`. */
  readonly isCrawled?: true
}

/** The columns that say whether a session is still open. */
export interface OpenMarks {
  /** Their names. */
  readonly marks: readonly string[]
  isMarkedOpen(cells: Line['cells']): boolean
}

export function splitHeader({ lines, titles, comment }: Table): Body {
  const [{ cells }, ...rest] = lines as [Line, ...Line[]]
  const isCommented = comment.length === cells.length && comment.some(isStart) && comment.some(isEnd)
  // NumPy writes the header as a comment.
  if (isCommented && cells.some(isTime)) return { header: comment, rows: lines, titles: titles.slice(0, -1) }
  // After `groupby().agg()`, pandas writes two rows of names, and then the name of the index in a row of its own.
  const [lower = [], [index, ...blanks] = []] = rest.slice(0, 2).map((row) => row.cells)
  if (cells[0] === '' && lower[0] === '' && index && !blanks.some(Boolean)) {
    // The function comes first, because a unit ends a name.
    return {
      header: cells.map((name, at) => (at === 0 ? index : `${lower[at]} ${name}`)),
      rows: rest.slice(2),
      titles
    }
  }
  // pandas numbers the columns that have no names.
  if (!cells.slice(1, 3).some(isTime) || cells.join() === ',0,1,2') {
    // R writes no cell above the numbers of its rows.
    const lacksCorner = rest.every(
      (row, at) =>
        row.cells.length === cells.length + 1 && row.cells[0] === `${at + 1}` && !isTime(row.cells[1])
    )
    return { header: lacksCorner ? ['', ...cells] : cells, rows: rest, titles }
  }
  return { header: [], rows: lines, titles }
}

const fits = (patterns: readonly RegExp[]) => (name: string) =>
  patterns.some((one) => one.test(wordsOf(name)))
const isStart = fits(NAMES.start)
const isEnd = fits([...NAMES.end, ...NAMES.duration])

/** A column whose name is unknown is taken from its usual place: node, start, end. */
export function columnsOf(header: readonly string[], rows: readonly Line[], path: string): Columns {
  const width = rows.reduce((most, { cells }) => Math.max(most, cells.length), header.length)
  const unclear = () =>
    new RangeError(
      `${path}: which of the columns ${(header.length > 0 ? header : rows[0]?.cells)?.join(', ')} are a session? Name them node, start, and end or duration, and leave out similar ones`
    )
  // `(ms since the start)` explains a column, and does not name it.
  const words = header.map((name) => wordsOf(name.replace(/[([].*/, '')))
  const sample = (rows[0] as Line).cells
  const standard = standardColumnsOf(words, sample)
  if (standard !== undefined) return standard
  const find = (patterns: readonly RegExp[], among: readonly number[]): number[] =>
    patterns.map((one) => among.filter((at) => one.test(words[at] ?? ''))).find(({ length }) => length > 0) ??
    []
  const all = [...Array(width).keys()]
  const findTime = (patterns: readonly RegExp[], start?: number): number | undefined => {
    const found = find(
      patterns,
      all.filter((at) => at !== start && (isTime(sample[at]) || isOpenEnd(sample[at])))
    )
    // A day and its time may be in two columns.
    if (new Set(found.map((at) => readClock(sample[at] ?? '') === undefined)).size > 1) throw unclear()
    return found[0]
  }
  const named = namedColumns(header)
  const namedStart = findTime(NAMES.start)
  const start = namedStart ?? (named.length === 3 ? (named[1] as number) : 1)
  const until = findTime(NAMES.end, start)
  const duration = findTime(NAMES.duration, start)
  const end = until ?? duration ?? start + 1
  if (end >= width || (namedStart === undefined && isEnd(words[start] ?? ''))) throw unclear()
  // In `name,start,end,host`, the host only describes the node.
  const before = all.filter((at) => at < start && at !== end)
  const after = all.filter((at) => at > start && at !== end)
  const node =
    find(NAMES.node, before)[0] ??
    find(NAMES.node.slice(0, 1), after)[0] ??
    before.at(-1) ??
    find(NAMES.node, after)[0]
  return { node, start, end, isDuration: until === undefined && duration !== undefined }
}

/** The columns `STANDARD`, unless one is missing or a day and its time may be in two columns. */
function standardColumnsOf(words: readonly string[], sample: Line['cells']): Columns | undefined {
  const [node, start, end] = STANDARD.map((name) => words.indexOf(name)) as [number, number, number]
  if (Math.min(node, start, end) < 0) return undefined
  const starts = sample.filter((cell, at) => isStart(words[at] ?? '') && isTime(cell))
  const hasDayApart =
    starts.some((cell) => isDate(cell) && !cell.includes(':')) &&
    starts.some((cell) => readClock(cell) !== undefined)
  const hasTimes = isTime(sample[start]) && (isTime(sample[end]) || isOpenEnd(sample[end]))
  return hasTimes && !hasDayApart ? { node, start, end, isDuration: false } : undefined
}

/** Crawlers mark a session as open, and give their last visit as its end. @param times the columns that cannot be the mark */
export function openMarksOf(header: readonly string[], times: readonly number[]): OpenMarks {
  const state = header.findIndex((name) => /^(?:state|status)$/i.test(name))
  const flag = header.findIndex((name, at) => !times.includes(at) && OPEN_FLAG.test(wordsOf(name)))
  return {
    marks: header.filter((_, at) => at === state || at === flag),
    isMarkedOpen: (cells: Line['cells']) => OPEN.test(cells[state] ?? '') || YES.test(cells[flag] ?? '')
  }
}

/** The part of a table that needs no guess: the first three columns, their names if these are known, and a flag for open sessions. */
export function unambiguousPartOf(table: Table): Body {
  const { header, rows } = splitHeader({ ...table, comment: [] })
  const flag = header.findIndex((name, at) => at > 2 && PLAIN_FLAG.test(wordsOf(name)))
  const kept = (cells: Line['cells']) => cells.filter((_, at) => at < 3 || at === flag)
  const isKnown = fits([...NAMES.node, ...NAMES.start, ...NAMES.end, PLAIN_DURATION, PLAIN_FLAG])
  return {
    header: kept(header).map((name, at) => (isKnown(name) ? name.replace(REMARK, '') : `column ${at + 1}`)),
    rows: rows.map(({ number, cells }) => ({ number, cells: kept(cells) })),
    titles: []
  }
}
