// Reads the formats in which traces of availability are published. trace.ts turns their periods
// into sessions. All times are seconds, and a line that begins with # is a comment.
//
//   avt   NODE COUNT START END START END …     a line for each node, with all its sessions
//   evt   TIME NODE up|down [REMARK]           a line for each arrival and departure
//   fta   event_trace.tab of the Failure Trace Archive: a line for each uptime and each downtime
import { TableError } from '../spreadsheet/table.ts'
import { counted, MAX_MISSING } from './data-file.ts'
import { type Line, linesOf } from './data-text.ts'
import { isRounded, LATEST_MS, ROUNDED, rowCounter, type Stay } from './stays.ts'

export type PublishedFormat = 'avt' | 'evt' | 'fta'

/** The reader of each format. It throws TableError, and passes possible mistakes to `doubt`. */
export const PUBLISHED_TRACES: Readonly<
  Record<PublishedFormat, (whole: string, doubt: (text: string) => void) => Stay[]>
> = { avt: readAvt, evt: readEvt, fta: readFta }

/** How a line of each format looks. These patterns only improve the message of a refusal. */
const LOOKS: Readonly<Record<PublishedFormat, (words: readonly string[]) => boolean>> = {
  avt: ([, count, ...times]) =>
    times.length > 0 && times.length === 2 * Number(count) && times.every(isTime),
  evt: ([time = '', , state = '']) => isTime(time) && /^(?:up|down)$/i.test(state),
  fta: (words) =>
    words.length >= 9 && /^[01]$/.test(words.at(-4) ?? '') && words.slice(-3, -1).every(isTime)
}

/** The format that most of these lines seem to have. */
export function likelyFormat(lines: readonly string[]): PublishedFormat | undefined {
  const rows = lines.map(wordsOf)
  const formats = Object.keys(LOOKS) as PublishedFormat[]
  return formats.find((format) => 2 * rows.filter(LOOKS[format]).length >= Math.max(1, rows.length))
}

function wordsOf(text: string): string[] {
  return text.split(/\s+/)
}

function isTime(word: string): boolean {
  return /^(?:\d+(?:\.\d*)?|\.\d+)(?:e[-+]?\d+)?$/i.test(word)
}

/** Milliseconds. @throws TableError */
function timeIn(word: string, line: number): number {
  const refusal = (why: string) => new TableError(line, `'${word.slice(0, 100)}' ${why}`)
  if (!isTime(word)) throw refusal('is no number of seconds, such as 90 or 1.5')
  const ms = 1_000 * Number(word)
  if (ms > LATEST_MS) throw refusal('is too large for a number of seconds')
  if (isRounded(word, ms)) throw refusal(ROUNDED)
  return ms
}

/** @throws TableError */
function spanIn(start: string, end: string, line: number): { from: number; to: number } {
  const [from, to] = [timeIn(start, line), timeIn(end, line)]
  if (to < from) throw new TableError(line, `the period from ${start} ends before it starts`)
  return { from, to }
}

function misfit({ line, text }: Line, form: string): TableError {
  return new TableError(line, `'${text.slice(0, 100)}' is not ${form}; a comment begins with #`)
}

function readAvt(whole: string): Stay[] {
  const stays: Stay[] = []
  const count = rowCounter()
  for (const { line, text } of linesOf(whole)) {
    const [node = '', stated = '', ...times] = wordsOf(text)
    if (!/^\d+$/.test(stated))
      throw misfit(
        { line, text },
        'a node, its number of sessions and their times, with spaces between them'
      )
    if (times.length !== 2 * Number(stated))
      throw new TableError(
        line,
        `the line states ${counted(Number(stated), 'session')}, but has ${counted(times.length, 'time')}; each needs a start and an end`
      )
    for (let at = 0; at < times.length; at += 2) {
      count(line)
      stays.push({ node, ...spanIn(times[at] as string, times[at + 1] as string, line) })
    }
  }
  return stays
}

/** Reads the format `evt`. The session of a node that is up at the end of the file never ends. */
function readEvt(whole: string): Stay[] {
  const events: { line: number; node: string; at: number; isUp: boolean }[] = []
  const count = rowCounter()
  for (const { line, text } of linesOf(whole)) {
    const [time = '', node = '', state = ''] = wordsOf(text)
    if (!/^(?:up|down)$/i.test(state))
      throw misfit({ line, text }, 'a time, a node, and up or down, with spaces between them')
    count(line)
    events.push({ line, node, at: timeIn(time, line), isUp: state.toLowerCase() === 'up' })
  }
  const start = events.reduce((least, { at }) => Math.min(least, at), Infinity)
  const stays: Stay[] = []
  for (const [node, own] of Map.groupBy(events, ({ node }) => node)) {
    own.sort((a, b) => a.at - b.at)
    // A log may begin with the state of every node.
    if (own[0]?.at === start && !own[0].isUp) own.shift()
    for (const [rank, { line, at, isUp }] of own.entries()) {
      // A node's events alternate, beginning with `up`.
      const shouldBeUp = rank % 2 === 0
      if (isUp !== shouldBeUp) {
        const fault = isUp ? 'comes up while it is up' : 'goes down while it is not up'
        throw new TableError(
          line,
          `'${node.slice(0, 100)}' ${fault}; an event is missing or repeated`
        )
      }
      if (isUp) stays.push({ node, from: at, to: own[rank + 1]?.at ?? Infinity })
    }
  }
  return stays
}

const FTA_COLUMNS = [
  'event_id',
  'component_id',
  'node_id',
  'platform_id',
  'node_name',
  'event_type',
  'event_start_time',
  'event_stop_time',
  'event_end_reason'
] as const
/** The archive writes its header as a comment. */
const FTA_HEADER = new RegExp(`^#\\s*(?:${FTA_COLUMNS.join('|')})\\W+\\w+_\\w+\\W+\\w+_`, 'i')
type FtaRow = Record<(typeof FTA_COLUMNS)[number], string>

/** A node is online while a row of type 1 says so, and no row of type 0 says otherwise. */
function readFta(whole: string, doubt: (text: string) => void): Stay[] {
  const changes = new Map<string, Change[]>()
  const machines = new Set<string>()
  const count = rowCounter()
  let columns: readonly string[] = FTA_COLUMNS
  for (const { line, text } of linesOf(whole, FTA_HEADER)) {
    const cells = ftaCellsOf(text)
    if (FTA_COLUMNS.some((name) => cells[0]?.toLowerCase() === name)) {
      columns = cells.map((name) => name.toLowerCase().replace('event_end_time', 'event_stop_time'))
      if (columns.toSorted().join() === FTA_COLUMNS.toSorted().join()) continue
      throw new TableError(
        line,
        `the columns are not those of event_trace.tab: ${FTA_COLUMNS.join(', ')}`
      )
    }
    if (cells.length !== columns.length)
      throw misfit(
        { line, text },
        `a row of event_trace.tab, with 9 cells, but has ${cells.length}`
      )
    const row = Object.fromEntries(columns.map((name, at) => [name, cells[at]])) as FtaRow
    const { event_type: type, event_start_time: start, event_stop_time: stop } = row
    if (type !== '0' && type !== '1')
      throw new TableError(
        line,
        `the event_type '${type.slice(0, 100)}' is neither 0 (down) nor 1 (up)`
      )
    if (!/^\d+$/.test(row.node_id))
      throw new TableError(line, `the node_id '${row.node_id.slice(0, 100)}' is no number`)
    count(line)
    const isOpen = /^(?:null|\\N)$/i.test(stop)
    const { from, to } = isOpen
      ? { from: timeIn(start, line), to: Infinity }
      : spanIn(start, stop, line)
    const machine = `${row.platform_id} ${row.node_id}`
    const kind = type === '1' ? 'up' : 'down'
    machines.add(machine)
    changes
      .getOrInsert(`${machine} ${row.component_id}`, [])
      .push({ at: from, kind, step: 1 }, { at: to, kind, step: -1 })
  }
  if (changes.size > machines.size)
    doubt(
      `${counted(machines.size, 'machine')} have ${changes.size} components, and each counts as a node.`
    )
  const uptimes = [...changes].map(([node, own]) => uptimesOf(node, own))
  const never = uptimes.filter(({ length }) => length === 0).length
  if (never > MAX_MISSING * changes.size)
    doubt(
      `${never} of the ${changes.size} nodes are left out, because no row of event_type 1 has them up.`
    )
  return uptimes.flat()
}

/** The start (`step` 1) or the end (-1) of the period in one row. */
interface Change {
  readonly at: number
  readonly kind: 'up' | 'down'
  readonly step: 1 | -1
}

/**
 * The periods in which at least one row says that the node is up, and none that it is down. `rows`
 * counts the rows that are in force. All changes of one moment are applied before it is judged.
 */
function uptimesOf(node: string, changes: Change[]): Stay[] {
  const stays: Stay[] = []
  const rows = { up: 0, down: 0 }
  let from: number | undefined
  changes.sort((a, b) => a.at - b.at)
  for (const [rank, { at, kind, step }] of changes.entries()) {
    rows[kind] += step
    if (changes[rank + 1]?.at === at) continue
    if (rows.up > 0 && rows.down === 0) from ??= at
    else if (from !== undefined) {
      stays.push({ node, from, to: at })
      from = undefined
    }
  }
  return stays
}

/**
 * The cells of a line. The archive pads its cells with spaces, and separates the names in its
 * header by spaces alone. A file that a spreadsheet has saved is CSV.
 */
function ftaCellsOf(text: string): string[] {
  const separator = ['\t', ';', ','].find((one) => text.includes(one)) ?? ' '
  const cells = text.split(separator).map((cell) =>
    cell
      .trim()
      .replace(/^"(.*)"$/, '$1')
      .trim()
  )
  if (cells.length === FTA_COLUMNS.length) return cells
  // An empty last cell has gone with the spaces at the end of the line.
  if (separator === '\t' && cells.length === FTA_COLUMNS.length - 1) return [...cells, '']
  return cells.filter(Boolean)
}
