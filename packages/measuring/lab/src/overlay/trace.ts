// Reads a churn trace: a table with a row for each session, the time for which a node is online.
// Its header names the columns of the node, the start, and the end or the duration. Without a
// header, they are the first three, in seconds. A session is "censored" if its end was not
// observed.
//
// The published formats are parsed by published-traces.ts, and then processed here like a table.
// trace-fit.ts fits the result to a run.
import { showDuration } from '@halley/model'
import { type Row, TableError } from '../spreadsheet/table.ts'
import { booleanOf, CellError, dateColumn } from '../spreadsheet/values.ts'
import {
  checkTitles,
  columnNamed,
  columnsNamed,
  counted,
  type DataLog,
  type DataTable,
  isDate,
  isQuantity,
  MAX_MISSING,
  MISSING,
  type Named,
  nameIn,
  readCell,
  type Shape,
  tableIn,
  timeReader
} from './data-file.ts'
import { readDataText } from './data-text.ts'
import { checkIgnored } from './ignored-columns.ts'
import { likelyFormat, PUBLISHED_TRACES, type PublishedFormat } from './published-traces.ts'
import { ABSOLUTE_MS, isRounded, LATEST_MS, ROUNDED, rowCounter, type Stay } from './stays.ts'

/** A session of a trace, in milliseconds. */
export interface Session {
  readonly from: number
  readonly to: number
}

/** A session as one row states it. */
interface Period extends Stay {
  /**
   * The last time at which the node was seen. It differs from `to` if the departure was not
   * observed. Infinite if the row does not say.
   */
  readonly seenUntil: number
  /** The lab's crawler has lost sight of the node. */
  readonly isLost: boolean
  /** The lab's crawler has seen the node join. */
  readonly isStartKnown: boolean
}

/** What the reader of a format has found. */
interface Reading {
  readonly periods: readonly Period[]
  readonly hasDates: boolean
  /** How the file was read, for the summary. */
  readonly source: string
  /** What may be a mistake in the file. */
  readonly doubts: readonly string[]
}

interface Columns {
  readonly node: Named
  readonly start: Named
  readonly end: Named
  /** Whether `end` counts from the start of its session. */
  readonly isDuration: boolean
  readonly state?: Named | undefined
  readonly censored?: Named | undefined
  readonly startKnown?: Named | undefined
}

const NODE = ['node', 'peer_id']
const START = ['start', 'first_seen']
const END = ['end', 'last_seen']
const DURATION = ['duration']
/** The states of a crawl's sessions, and other words for a node that was online. */
const STATE = /^(?:|open|ended|lost|closed|up|online|available)$/
/** A comment that names the columns, with a duration as the third: `# peer joined uptime`. */
const DURATION_IN_COMMENT = /^#\W*\w+\W+\w+\W+(?:dur|duration|len|length|lifetime|uptime)\b/i

const SHAPE: Shape = {
  isHeader: (cells) =>
    [START, [...END, ...DURATION]].every((names) => columnsNamed(cells, names).length > 0),
  isRow: ([, start = '']) => isQuantity(start) || isDate(start),
  advice: 'name the columns node, start, and end or duration, with units as in start (min)',
  limit() {
    const count = rowCounter()
    return ({ line }) => count(line)
  }
}

/** Returns each node's sessions, earliest first. @throws DataError */
export function readTrace(
  path: string,
  warn?: DataLog['warn'],
  read?: DataLog['read'],
  format: PublishedFormat | 'table' = 'table'
): Session[][] {
  const advise = (lines: readonly string[]) => {
    const likely = likelyFormat(lines)
    if (likely === undefined || likely === format) return undefined
    return `the file is not in the format ${format}. It looks like churn.format: ${likely}`
  }
  return readDataText(path, advise, (text) => {
    const { periods, hasDates, source, doubts } =
      format === 'table'
        ? fromTable(tableIn(text, path, SHAPE, { warn }))
        : fromLines(text.whole(), format)
    // A crawler that has seen a node only once records a session of no length.
    const lasting = periods.filter(({ from, to }) => to > from)
    if (lasting.length === 0) throw new TableError(1, 'no session has a length')
    // Dates and Unix times count from the first session.
    const earliest = lasting.reduce(
      (least, { from }) => Math.min(least, from),
      Number.POSITIVE_INFINITY
    )
    const zero = hasDates || earliest > ABSOLUTE_MS ? earliest : 0
    const byNode = Map.groupBy(lasting, ({ node }) => node)
    const sessions = Array.from(byNode.values(), (own) =>
      merged(own).map(({ from, to }) => ({ from: from - zero, to: to - zero }))
    )
    read?.({
      of: 'churn',
      text: `${summaryOf(sessions, periods.length - lasting.length)}; ${source}`
    })
    for (const doubt of [...doubts, ...doubtsOf(periods, byNode)])
      warn?.(`In the trace ${path}, ${doubt}`)
    return sessions
  })
}

/** @throws TableError */
function fromLines(text: string, format: PublishedFormat): Reading {
  const doubts: string[] = []
  const stays = PUBLISHED_TRACES[format](text, (doubt) => doubts.push(doubt))
  const periods = stays.map((stay) => ({
    ...stay,
    seenUntil: stay.to,
    isLost: false,
    isStartKnown: true
  }))
  return { periods, hasDates: false, source: `read as ${format}`, doubts }
}

/** @throws TableError */
function fromTable(table: DataTable): Reading {
  const columns = columnsOf(table)
  const { node, start, end, state, censored, startKnown } = columns
  const used = [node, start, end, state, censored, startKnown]
  const hasDates = isDate(table.rows.values().next().value?.cells[start.at] ?? '')
  const periods = withoutPauses(periodsOf(table, columns, hasDates))
  checkIgnored(table, used)
  const lacksCrawlColumn =
    startKnown === undefined ? periods.some(({ isLost }) => isLost) : state === undefined
  const pause = `a pause of the crawler counts as the departure of all nodes, because the column ${state ? 'start_known' : 'state'} is missing.`
  const source = `read from the columns ${node.at + 1}, ${start.at + 1} and ${end.at + 1}${ignoredIn(table, used)}`
  return { periods, hasDates, source, doubts: lacksCrawlColumn ? [pause] : [] }
}

/** @throws TableError */
function columnsOf({ start: first, titles }: DataTable): Columns {
  if (!first.isHeader && first.cells.length >= 3) {
    const at = titles.findIndex((title) => DURATION_IN_COMMENT.test(title))
    if (at >= 0)
      throw new TableError(at + 1, `this comment seems to name a duration; ${SHAPE.advice}`)
    return { node: { at: 0 }, start: { at: 1 }, end: { at: 2 }, isDuration: false }
  }
  const [node, start, until, duration] = [NODE, START, END, DURATION].map((names) =>
    columnNamed(first, names)
  )
  const end = until ?? duration
  if (node === undefined || start === undefined || end === undefined)
    throw new TableError(
      first.line,
      `'${first.cells.join(' ')}' is no session and no header; ${SHAPE.advice}`
    )
  // If the start has a unit, the end or the duration needs one too. If the end has one, so must the
  // start. Only a duration may have a unit on its own.
  const isUnitMissing =
    end.unitMs === undefined ? start.unitMs !== undefined : until && !start.unitMs
  if (isUnitMissing)
    throw new TableError(
      first.line,
      `name the units of both '${first.cells[start.at]}' and '${first.cells[end.at]}'`
    )
  return {
    ...{ node, start, end, isDuration: until === undefined },
    state: columnNamed(first, ['state']),
    censored: columnNamed(first, ['censored', 'isUp']),
    startKnown: columnNamed(first, ['start_known'])
  }
}

/** @throws TableError */
function periodsOf(table: DataTable, columns: Columns, hasDates: boolean): Period[] {
  const { node, start, end, isDuration, state, censored, startKnown } = columns
  const times = () =>
    table.rows.values().flatMap(({ cells }) => [cells[start.at] ?? '', cells[end.at] ?? ''])
  const readNumber = timeReader(table, times())
  const dates = dateColumn()
  if (hasDates) times().some(dates.learn)

  const readerOf = ({ unitMs }: Named, isDated: boolean) => {
    if (!isDated && unitMs === undefined) checkTitles(table, 1_000, 'node,start (min),end (min)')
    return (cell: string): number => {
      if (!isDated && isDate(cell))
        throw new CellError('is a date among numbers; use one or the other')
      const ms = isDated ? dates.read(cell) : readNumber(cell, unitMs ?? 1_000)
      if (ms < 0) throw new CellError(isDated ? 'is before 1970' : 'is negative')
      if (isRounded(cell, ms)) throw new CellError(ROUNDED)
      if (ms > LATEST_MS)
        throw new CellError('is too large; name its unit in the header, as in start (ms)')
      return ms
    }
  }
  const readStart = readerOf(start, hasDates)
  const readEnd = readerOf(end, hasDates && !isDuration)
  const isSet = (row: Row, flag: Named) =>
    readCell(row, flag.at, (cell) => cell !== '' && booleanOf(cell))

  return Array.from(table.rows.values(), (row) => {
    const from = readCell(row, start.at, readStart)
    const stated = readCell(row, end.at, (cell) => (MISSING.test(cell) ? Infinity : readEnd(cell)))
    const seenUntil = isDuration ? from + stated : stated
    if (seenUntil < from) throw new TableError(row.line, 'the session ends before it starts')
    const stateName = state && readCell(row, state.at, stateIn)
    const isOpen = stateName === 'open' || (censored !== undefined && isSet(row, censored))
    return {
      node: readCell(row, node.at, nameIn),
      from,
      to: isOpen ? Infinity : seenUntil,
      seenUntil,
      isLost: stateName === 'lost',
      isStartKnown: startKnown === undefined || isSet(row, startKnown)
    }
  })
}

/** @throws CellError */
function stateIn(cell: string): string {
  const state = cell.toLowerCase()
  if (STATE.test(state)) return state
  throw new CellError(
    'is none of the states open, ended and lost; keep only the rows in which a node is online'
  )
}

/**
 * Bridges the pauses of the lab's crawler. A series of crawls marks all sessions as lost when the
 * crawler pauses, although the nodes have not left. So a lost session is joined with the node's
 * next session, if the crawler found that one already running.
 */
function withoutPauses(periods: readonly Period[]): readonly Period[] {
  if (!periods.some(({ isLost }) => isLost)) return periods
  const bridged = new Map<Period, Period>()
  const nextOf = new Map<string, Period>()
  const latestFirst = periods.toSorted((a, b) => a.from - b.from || a.to - b.to).reverse()
  for (const period of latestFirst) {
    const next = nextOf.get(period.node)
    const hasStayed =
      period.isLost && next !== undefined && !next.isStartKnown && next.to > period.to
    const whole = hasStayed ? { ...period, to: next.to, seenUntil: next.seenUntil } : period
    bridged.set(period, whole)
    nextOf.set(period.node, whole)
  }
  return periods.map((period) => bridged.get(period) as Period)
}

/**
 * Sessions that overlap become one, because several observers may have seen the node. A censored
 * session is also merged with the next one, because nobody has seen the node leave in between.
 */
function merged(periods: readonly Period[]): Session[] {
  const all: Period[] = []
  for (const period of periods.toSorted((a, b) => a.from - b.from)) {
    // There are three cases. The period begins after the last one has ended. Or the last one is
    // censored and was last seen earlier: it then ends when this period does. Or they overlap.
    const last = all.at(-1)
    if (last === undefined || period.from >= last.to) all.push(period)
    else if (period.from > last.seenUntil) all[all.length - 1] = { ...period, from: last.from }
    else {
      const seenUntil = Math.max(last.seenUntil, period.seenUntil)
      all[all.length - 1] = { ...last, to: Math.max(last.to, period.to), seenUntil }
    }
  }
  return all
}

// ── what the user is told ──

function summaryOf(sessions: readonly Session[][], skippedRows: number): string {
  const all = sessions.flat()
  const endMs = all.reduce(
    (latest, { from, to }) => Math.max(latest, Number.isFinite(to) ? to : from),
    0
  )
  const skipped = skippedRows > 0 ? `, ${counted(skippedRows, 'row')} skipped` : ''
  const endless = all.filter(({ to }) => !Number.isFinite(to)).length
  const open = endless > 0 ? `, ${endless.toLocaleString('en-US')} without an end` : ''
  return `${counted(all.length, 'session')} of ${counted(sessions.length, 'node')} in ${showDuration(endMs)}${open}${skipped}`
}

/** Names the columns of the header that were not read, since one may have been meant to count. */
function ignoredIn({ start: header }: DataTable, columns: readonly (Named | undefined)[]): string {
  const used = new Set(columns.map((column) => column?.at))
  const ignored = header.isHeader
    ? header.cells.filter((name, at) => name !== '' && !used.has(at))
    : []
  return ignored.length === 0 ? '' : `, ignoring ${ignored.map((name) => `'${name}'`).join(', ')}`
}

/** What may be a mistake in the file. @param byNode the periods that have a length */
function* doubtsOf(
  periods: readonly Period[],
  byNode: ReadonlyMap<string, Period[]>
): Generator<string> {
  const empty = periods.filter(({ from, to }) => to === from).length
  if (empty > MAX_MISSING * periods.length)
    yield `${empty} of the ${periods.length} sessions are skipped because they have no length.`

  const returning = [...byNode.values()].filter(leavesAfterOpenSession).length
  if (returning > 0)
    yield `${returning} of the nodes return after a censored session, which therefore continues with their next one.`

  // Peer ids depend on their letter case, so similar names cannot be joined.
  const spellings = Map.groupBy(byNode.keys(), (name) => name.toLowerCase().replace(/\.$/, ''))
  const similar = spellings.values().find(({ length }) => length > 1)
  if (similar !== undefined)
    yield `'${similar[0]}' and '${similar[1]}' count as two nodes. If they are one, spell them alike.`
}

/** Whether a node has a censored session, and is seen to leave later on. */
function leavesAfterOpenSession(periods: readonly Period[]): boolean {
  const opened = periods.reduce(
    (least, { from, to }) => (to === Infinity ? Math.min(least, from) : least),
    Infinity
  )
  return opened < Infinity && merged(periods).some(({ to }) => to < Infinity && to > opened)
}
