// Reads a churn trace: a table with a row for each session. Its header says which columns have the node, the start, and the end or the
// duration, and in which unit. Without a header, they are the first three columns, in seconds.
//
// Recognizing a header or a unit in a comment is a guess. So the file is also read without its comments and unknown columns, and a difference is a warning.
import { isDeepStrictEqual } from 'node:util'
import { showDuration } from '@halley/model'
import { readTime } from '../experiment/quantities.ts'
import { isError } from '../spreadsheet/cells.ts'
import type { DateOrder } from '../spreadsheet/dates.ts'
import { CRAWLED, originOfTrace, withoutPauses } from './crawled-trace.ts'
import { counted, type DataLog, MAX_MISSING } from './data-log.ts'
import { isDamagedDate, isDate, orderOf, readClock, readDate } from './dates.ts'
import { decimalMarkOf, withPlainNumber } from './decimals.ts'
import { ALL_UNITS, MISSING, namedColumns, unitOf, wordsOf, YES } from './header.ts'
import { type Line, readTable, type Table, withColumns } from './table.ts'

/** A session of a trace, in milliseconds. */
export interface Session {
  readonly from: number
  readonly to: number
}

interface Period extends Session {
  /** When a node whose departure was not seen was last seen. Infinite if the row does not say. */
  readonly seenUntil: number
}

/** A row of a trace. */
interface Row extends Period {
  readonly node: string
  readonly cells: Line['cells']
}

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
const OPEN = /^(?:open|ongoing|pending)$/i
/** The names of columns that say yes for a session whose end was not seen. */
const OPEN_FLAG = /^(?:(?:is|still) up|(?:is |still |right )?(?:open|ongoing|censored))$/
/** The names that cannot mean anything else, unlike `open` or `prefix length`. */
const PLAIN_FLAG = /^(?:is up|censored)$/
const PLAIN_DURATION = /^(?:session )?(?:duration|length|lifetime|uptime)\b/
/** What follows a name and its unit: `end # every 5 min`, `end (sampled every 5 min)`. */
const REMARK = /\s*(?:#|\/\/|[([][^)\]]*\d).*/
/** Go writes this date for a time that was never set. */
const ZERO_DATE = /^0001-01-01/
/** A spreadsheet saves a long number as it shows it, with six digits at most. */
const ROUNDED = /^\d(?:\.\d{1,5})?E\+\d\d$/
/** Other programs write the exponent differently, or keep a seventh digit. */
const MAYBE_ROUNDED = /^\d(?:\.\d{1,6})?e\+?\d+$/i
/** Ten years. No experiment lasts as long, so a trace that begins later has dates or Unix times. */
const ABSOLUTE_MS = 3.15e11

/** By their milliseconds. */
const UNIT_NAMES: Readonly<Record<number, string>> = Object.fromEntries(
  Object.entries(ALL_UNITS).map(([names, ms]) => [ms, names.replace(/.*\||\?/g, '')])
)

/** Column numbers. */
interface Columns {
  /** Without it, each session has a node of its own. */
  readonly node: number | undefined
  readonly start: number
  readonly end: number
  /** Whether `end` counts from the start of its session. */
  readonly isDuration: boolean
}

/** A table without its header. */
interface Body {
  readonly header: readonly string[]
  readonly rows: readonly Line[]
  readonly titles: readonly string[]
  /** Whether its columns are `CRAWLED`. */
  readonly isCrawled?: true
}

/** Returns each node's sessions, earliest first. @throws RangeError */
export function readTrace(path: string, warn?: DataLog['warn'], read?: DataLog['read']): Session[][] {
  const found = readDespiteErrors(path, warn)
  const { sessions, names, reading, continued, hidden, rounded, damaged, rows, instants, faulty } = found
  const lost = faulty + hidden.length + instants
  const all = sessions.flat()
  const endMs = all.reduce((latest, { from, to }) => Math.max(latest, Number.isFinite(to) ? to : from), 0)
  const skipped = lost > 0 ? `, ${counted(lost, 'row')} skipped` : ''
  read?.({
    of: 'churn',
    text: `${counted(all.length, 'session')} of ${counted(names.length, 'node')} in ${showDuration(endMs)}${skipped}; read as ${reading}`
  })
  if (instants > MAX_MISSING * rows)
    warn?.(
      `In the trace ${path}, ${instants} of the ${rows} sessions are skipped because they have no length.`
    )
  if (hidden[0] !== undefined)
    warn?.(
      `In the trace ${path}, rows that look like sessions are skipped because they begin with # (${hidden.length}, the first in line ${hidden[0].number}). To replay them, remove the # or move its column to the right.`
    )
  if (rounded !== undefined)
    warn?.(
      `The trace ${path} seems to have rounded Unix times, such as ${rounded}, so sessions may have the wrong length or be skipped. Save the times with all their digits.`
    )
  if (damaged !== undefined)
    warn?.(
      `The trace ${path} has damaged dates, such as '${damaged.cell}', which is read as ${new Date(damaged.ms).toISOString()}.`
    )
  if (continued > 0)
    warn?.(
      `In the trace ${path}, ${continued} of the nodes return after a censored session, which therefore continues with their next one.`
    )
  // Peer ids depend on their letter case, so similar names cannot be joined.
  const spellings = Map.groupBy(names, (name) => name.toLowerCase().replace(/\.$/, ''))
  const similar = spellings.values().find(({ length }) => length > 1)
  if (similar !== undefined)
    warn?.(
      `In the trace ${path}, '${similar[0]}' and '${similar[1]}' count as two nodes. If they are one, spell them alike.`
    )
  return sessions
}

/** A spreadsheet error in an unused first column does no harm. If one has replaced a node or a time, the rows that begin with one are skipped. */
function readDespiteErrors(path: string, warn?: (text: string) => void) {
  const table = readTable(path, 'keep')
  const isFaulty = ({ cells }: Line) => isError(cells[0])
  const faulty = table.lines.filter(isFaulty)
  if (faulty[0] === undefined) return { ...chooseReading(table, path, warn), faulty: 0 }
  const trial = orRefusal(() => chooseReading(table, path))
  const isHarmless = !(trial instanceof RangeError) && !trial.names.some(isError)
  if (isHarmless) return { ...chooseReading(table, path, warn), faulty: 0 }
  warn?.(
    `In the trace ${path}, rows that begin with a spreadsheet error are skipped (${faulty.length}, the first in line ${faulty[0].number}).`
  )
  // `readTable` skips by a row's text, and so keeps an error that is quoted or follows an empty column.
  const rest = readTable(path, 'skip')
  const lines = rest.lines.filter((line) => !isFaulty(line))
  if (lines.length === 0) throw new RangeError(`${path} has no sessions`)
  return { ...chooseReading({ ...rest, lines }, path, warn), faulty: faulty.length }
}

function chooseReading(table: Table, path: string, warn?: (text: string) => void) {
  const body = splitHeader(table)
  const read = (part: Body) => sessionsOf(part, table, path)
  const origin = originOfTrace(body.header, body.rows)
  if (origin.kind === 'crawl') {
    const rows = withColumns(body.rows, origin.columns)
    const skipped = withColumns(table.skipped, origin.columns)
    return sessionsOf({ ...body, header: CRAWLED, rows, isCrawled: true }, { ...table, skipped }, path)
  }
  if (origin.kind === 'incomplete crawl')
    warn?.(
      `The trace ${path} looks like the sessions of a crawl, but lacks the column ${origin.lacking}. So a pause of the crawler counts as the departure of all nodes.`
    )
  const whole = orRefusal(() => read(body))
  const plain = orRefusal(() => read(plainPartOf(table)))
  if (plain instanceof RangeError) {
    if (whole instanceof RangeError) throw whole
    return whole
  }
  if (whole instanceof RangeError) {
    warn?.(
      `The trace ${path} is read as ${plain.reading}, without its comments and further columns: ${whole.message}`
    )
    return plain
  }
  if (!isDeepStrictEqual(whole.sessions, plain.sessions))
    warn?.(
      `Because of a comment or the name of a column, the trace ${path} is read as ${whole.reading}, and not as ${plain.reading}. To settle this, begin its header with names such as node,start_s,end_s, and mark open sessions in a column called censored.`
    )
  return whole
}

function orRefusal<T>(read: () => T): T | RangeError {
  try {
    return read()
  } catch (error) {
    if (error instanceof RangeError) return error
    throw error
  }
}

/** What leaves no room for a guess: the first three columns, their names if these are known, and a flag for open sessions. */
function plainPartOf(table: Table): Body {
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

/** `reading` says how the columns were understood. @throws RangeError */
function sessionsOf({ header, rows, titles, isCrawled }: Body, table: Table, path: string) {
  if (rows.length === 0) throw new RangeError(`${path} has no sessions`)
  const columns = columnsOf(header, rows, path)
  const { node, start, end, isDuration } = columns
  const times = withColumns(rows, [start, end])
  const mark = decimalMarkOf(times, path, table.lines)
  const plain = (cell = '') => withPlainNumber(cell, mark)
  const dates = times.flatMap(({ cells }) => cells).filter(isDate)
  const order = orderOf(dates)
  if (order === undefined)
    throw new RangeError(
      `${path} has dates that may begin with the day or the month: write them as 2024-12-31`
    )
  // Beside a `max`, `min` is the minimum, and not a unit.
  const hasExtremes = /\bmax$/.test(wordsOf(header[end] ?? ''))
  const names = hasExtremes ? header.map((name) => name.replace(/(?:min|max)$/i, '')) : header
  const unitAt = (column: number) => unitOf(names[column] ?? '', titles, ALL_UNITS, path)
  const first = plain(rows[0]?.cells[start])
  const startUnit = unitAt(start) ?? (isDuration ? undefined : unitAt(end)) ?? unnamedUnit(Number(first))
  const endUnit = unitAt(end) ?? (isDuration ? (unitAt(start) ?? 1_000) : startUnit)
  const { marks, isMarkedOpen } = openMarksOf(header, [start, end])
  const hasDates = isDate(first)
  const parsed = rows.map(({ number, cells }): Row => {
    const name = node === undefined ? String(number) : cells[node]
    const came = plain(cells[start])
    const left = plain(cells[end])
    const isOpen = isOpenEnd(left) || isMarkedOpen(cells)
    const from = msOf(came, startUnit, order)
    const written = isOpenEnd(left) ? Number.NaN : msOf(left, endUnit, order) + (isDuration ? from : 0)
    const to = isOpen ? Number.POSITIVE_INFINITY : written
    const refuse = (why: string) =>
      new RangeError(`${path}:${number}: '${cells.join(' ')}' is not a session: ${why}`)
    if (!name) throw refuse('it names no node')
    if (!(from >= 0) || !Number.isFinite(from)) throw refuse(noTime(came))
    if (Number.isNaN(to)) throw refuse(noTime(left))
    if (isDate(came) !== hasDates || (!isOpen && isDate(left) !== (hasDates && !isDuration)))
      throw refuse('the file mixes dates with other times')
    if (to < from) throw refuse('it ends before it starts')
    return { node: name, cells, from, to, seenUntil: written >= from ? written : to }
  })
  // A crawler that has seen a node only once records a session of no length.
  const lasting = (isCrawled ? withoutPauses(parsed) : parsed).filter(({ from, to }) => to > from)
  const nodes = Map.groupBy(lasting, (row) => row.node)
  const earliest = lasting.reduce((least, { from }) => Math.min(least, from), Number.POSITIVE_INFINITY)
  const rounded = parsed
    .filter(({ from }) => from > ABSOLUTE_MS)
    .flatMap(({ cells }) => (isDuration ? [cells[start]] : [cells[start], cells[end]]))
    .find((cell) => MAYBE_ROUNDED.test(plain(cell)))
  const isAllRounded = earliest > ABSOLUTE_MS && rows.every(({ cells }) => ROUNDED.test(plain(cells[start])))
  if (rounded !== undefined && (isAllRounded || nodes.size === 0))
    throw new RangeError(
      `${path} has rounded Unix times, such as ${rounded}: save them with all their digits`
    )
  if (nodes.size === 0) throw new RangeError(`${path} has no sessions`)
  const zero = hasDates || earliest > ABSOLUTE_MS ? earliest : 0
  const sessions = [...nodes.values()].map((ofNode) =>
    merged(ofNode).map(({ from, to }) => ({ from: from - zero, to: to - zero }))
  )
  const time = (column: number, unit: number) =>
    `column ${column + 1}${hasDates && !(isDuration && column === end) ? '' : ` (in ${UNIT_NAMES[unit]})`}`
  const reading = [
    `a node in ${node === undefined ? 'each row' : `column ${node + 1}`}`,
    `its start in ${time(start, startUnit)}`,
    `its ${isDuration ? 'duration' : 'end'} in ${time(end, endUnit)}`,
    ...marks.map((name) => `no end if '${name}' says so`)
  ].join(', ')
  // The nodes that leave although an earlier session of theirs has no end.
  const continued = [...nodes.values()].filter((ofNode, at) =>
    ofNode.some(
      ({ from, to }) =>
        !Number.isFinite(to) && sessions[at]!.some((one) => Number.isFinite(one.to) && one.to > from - zero)
    )
  ).length
  const hidden = table.skipped.filter(({ cells }) => isIntactSession(cells, columns))
  const damaged = dates
    .filter((cell) => !isOpenEnd(cell) && isDamagedDate(cell))
    .map((cell) => ({ cell, ms: readDate(cell, order) }))
    .find(({ ms }) => !Number.isNaN(ms))
  const counts = { rows: parsed.length, instants: parsed.length - lasting.length }
  return { sessions, names: [...nodes.keys()], reading, continued, hidden, rounded, damaged, ...counts }
}

/** Whether the # of a comment is outside the cells of a session. It may then begin a note, and not be meant to hide the row. */
function isIntactSession(cells: Line['cells'], { node, start, end }: Columns): boolean {
  const isNodeHidden = node !== undefined && cells[node]?.startsWith('#')
  return !isNodeHidden && isTime(cells[start]) && (isTime(cells[end]) || isOpenEnd(cells[end]))
}

/** Crawlers mark a session as open, and give their last visit as its end. @param times the columns that cannot be the mark */
function openMarksOf(header: readonly string[], times: readonly number[]) {
  const state = header.findIndex((name) => /^(?:state|status)$/i.test(name))
  const flag = header.findIndex((name, at) => !times.includes(at) && OPEN_FLAG.test(wordsOf(name)))
  return {
    marks: header.filter((_, at) => at === state || at === flag),
    isMarkedOpen: (cells: Line['cells']) => OPEN.test(cells[state] ?? '') || YES.test(cells[flag] ?? '')
  }
}

function noTime(cell: string): string {
  return `'${cell}' is not a time such as 90, 1.5 min, 0:01:30 or 2024-12-31 23:59:00`
}

function splitHeader({ lines, titles, comment }: Table): Body {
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
function columnsOf(header: readonly string[], rows: readonly Line[], path: string): Columns {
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

function isTime(cell = ''): boolean {
  const readings = [withPlainNumber(cell, 'point'), withPlainNumber(cell, 'comma')]
  return isDate(cell) || readings.some((one) => !Number.isNaN(msOf(one, 1, 'day')))
}

function isOpenEnd(cell = ''): boolean {
  return MISSING.test(cell) || OPEN.test(cell) || ZERO_DATE.test(cell)
}

/** Seconds, unless the number is so large that it can only be a Unix time in milliseconds, microseconds or nanoseconds. */
function unnamedUnit(start: number): number {
  return [1e-6, 0.001, 1].find((unit) => start * unit > ABSOLUTE_MS) ?? 1_000
}

/** NaN if the cell is no time. @param unit the milliseconds of a bare 1 */
function msOf(cell: string, unit: number, order: DateOrder): number {
  if (cell !== '' && !Number.isNaN(Number(cell))) return Number(cell) * unit
  if (isDate(cell)) return readDate(cell, order)
  const time = readTime(cell)
  return 'value' in time ? time.value : (readClock(cell) ?? Number.NaN)
}

/**
 * Sessions that overlap become one, because several observers may have seen the node. So does a session whose observer lost sight of the
 * node with the next one, since nobody has seen the node leave in between.
 */
function merged(sessions: readonly Period[]): Session[] {
  const all: Period[] = []
  for (const session of sessions.toSorted((a, b) => a.from - b.from)) {
    const last = all.at(-1)
    if (last === undefined || session.from >= last.to) all.push(session)
    else if (session.from > last.seenUntil) all[all.length - 1] = { ...session, from: last.from }
    else {
      const seenUntil = Math.max(last.seenUntil, session.seenUntil)
      all[all.length - 1] = { from: last.from, to: Math.max(last.to, session.to), seenUntil }
    }
  }
  return all
}
