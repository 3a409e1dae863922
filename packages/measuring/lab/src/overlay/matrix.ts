// Reads measured round trips for the latency model (latency.ts). A file has one of two layouts:
//
//   a matrix, with or without the names     pairs, with or without
//   of its hosts above it and beside it     a header
//
//   ,a,b,c                                  from,to,rtt
//   a,0,40,90                               a,b,40
//   b,40,0,70                               a,c,90
//   c,90,70,0                               b,c,70
//
// The format `king` has the same layouts, in microseconds. `mking` and `uking` are read by
// p2psim-topology.ts.
import { basename } from 'node:path'
import { DataError } from '../errors.ts'
import type { Settings } from '../experiment/settings.ts'
import { type Row, type Start, TableError } from '../spreadsheet/table.ts'
import { CellError } from '../spreadsheet/values.ts'
import {
  checkTitles,
  columnNamed,
  columnsNamed,
  counted,
  type DataLog,
  type DataTable,
  isQuantity,
  MAX_MISSING,
  MISSING,
  type Named,
  nameIn,
  readCell,
  type Shape,
  tableIn,
  timeReader,
  unitOf,
  unitsIn
} from './data-file.ts'
import { linesOf, readDataText } from './data-text.ts'
import { checkIgnored } from './ignored-columns.ts'
import { looksLikeTopology, readTopology } from './p2psim-topology.ts'

export interface Matrix {
  readonly size: number
  /** Milliseconds, row by row. */
  readonly rtt: Float32Array
}

/** The round trips as the file has them, with 0 for those that it lacks. */
interface Measured extends Matrix {
  readonly layout: 'a matrix' | 'a list of pairs' | 'a topology'
  /** Whether the file itself says in which unit its numbers are. */
  readonly isUnitNamed: boolean
}

export interface MeasuredMatrix extends Matrix, Pick<Measured, 'isUnitNamed'> {
  /** The median of the hosts' median round trips. */
  readonly medianMs: number
}

type Format = NonNullable<Settings['latency']['format']>

/** The milliseconds of a number without a unit. */
const UNIT_MS: Readonly<Record<Format, number>> = { table: 1, king: 0.001, mking: 1, uking: 0.001 }

/** A matrix of this many hosts takes 400 MB. */
const MAX_HOSTS = 10_000
const MAX_MS = 600_000
/** A host's name may be a whole number, but not a fraction, which must be a round trip. */
const FRACTION = /^\d+[.,]\d+$/

const FROM = ['from', 'src', 'source']
const TO = ['to', 'dst', 'destination']
const RTT = ['rtt', 'latency']

const SHAPE: Shape = {
  isHeader: (cells) => [FROM, TO, RTT].every((names) => columnsNamed(cells, names).length > 0),
  isRow: (cells) =>
    cells.length > 1 && cells.slice(2).every(isTime) && cells.some((cell) => cell && isTime(cell)),
  advice: 'write a square matrix, or pairs below a header such as from,to,rtt',
  limit: hostCounter
}

/**
 * Refuses a table with too many hosts while it is read. Returns the check for each row.
 * @throws TableError
 */
function hostCounter(start: Start): (row: Row) => void {
  const { line, cells } = start
  const mayHaveNames = cells[0] === '' || !isTime(cells[0]) || cells.at(-1) === ''
  if (cells.length > MAX_HOSTS + (mayHaveNames ? 1 : 0))
    throw new TableError(line, `the row has ${cells.length} cells; allowed are ${MAX_HOSTS} hosts`)
  const isPairs = SHAPE.isHeader(cells) || widthOf(start) === 3
  const columns = isPairs
    ? [FROM, TO].map((names, at) =>
        SHAPE.isHeader(cells) ? (columnNamed(start, names) as Named).at : at
      )
    : []
  const hosts = new Set<string>()
  let rows = 0
  return (row) => {
    for (const at of columns) hosts.add(hostOf(row.cells[at]))
    // The first row of a matrix may hold names. `asMatrix` checks the exact number.
    if (isPairs ? hosts.size > MAX_HOSTS : ++rows > MAX_HOSTS + 1) throw tooManyHosts(row)
  }
}

function tooManyHosts({ line }: Row): TableError {
  return new TableError(line, `there are too many hosts; allowed are ${MAX_HOSTS}`)
}

/** The number of cells, without the empty ones at the end. */
function widthOf({ cells }: Row): number {
  return cells.findLastIndex(Boolean) + 1
}

/**
 * Reads a file of round trips. The two directions of a pair are averaged. A missing value gets the
 * median of its row.
 * @throws DataError
 */
export function readMatrix(
  path: string,
  log: DataLog = {},
  format: Format = 'table'
): MeasuredMatrix {
  const found = readMeasured(path, log, format)
  const { size, rtt: measured, isUnitNamed } = found
  const anyMs = measured.find((ms) => ms > 0)
  if (anyMs === undefined) throw new DataError(`${path} has no round trips`)
  const between = (from: number, to: number): number => {
    const [there, back] = [
      measured[from * size + to] as number,
      measured[to * size + from] as number
    ]
    // A direction that was not measured is 0, so the sum is then the other one.
    return there > 0 && back > 0 ? (there + back) / 2 : there + back
  }
  const rtt = new Float32Array(size * size)
  const pairs = { count: 0, sumMs: 0 }
  const medians = new Float32Array(size)
  for (let from = 0; from < size; from++) {
    const row = Float32Array.from({ length: size }, (_, to) => between(from, to))
    for (const ms of row.subarray(0, from)) {
      if (ms > 0) pairs.count++
      pairs.sumMs += ms
    }
    const known = row.filter((ms) => ms > 0).sort()
    const [nearest = anyMs, median = anyMs] = [known[0], known[known.length >>> 1]]
    medians[from] = median
    // Two nodes on the same host get the round-trip time of that host's nearest neighbour.
    rtt.set(
      row.map((ms, to) => (to === from ? nearest : ms || median)),
      from * size
    )
  }
  describe(basename(path), found, pairs, log)
  return { size, rtt, isUnitNamed, medianMs: medians.sort()[size >>> 1] as number }
}

/** @throws DataError */
function readMeasured(path: string, log: DataLog, format: Format): Measured {
  const isTopology = format === 'mking' || format === 'uking'
  const advise = (lines: readonly string[], message: string) => {
    if (lines[0]?.includes(' --> '))
      return 'these look like the raw measurements of King; use its file matrix'
    if (looksLikeTopology(lines) === isTopology) return undefined
    return isTopology
      ? `${message}. For a matrix or pairs in microseconds, write latency.format: king`
      : 'the file is no matrix and no list of pairs. It looks like a topology of p2psim: write latency.format: mking for milliseconds, or uking for microseconds'
  }
  return readDataText(path, advise, (text) => {
    if (isTopology) {
      const found = readTopology(linesOf(text.whole()), UNIT_MS[format], {
        hosts: MAX_HOSTS,
        ms: MAX_MS
      })
      return { ...found, layout: 'a topology', isUnitNamed: false }
    }
    const table = tableIn(text, path, SHAPE, log)
    return asMatrix(table, format) ?? asPairs(table, format)
  })
}

/**
 * Says what was taken from the file, and warns of what is missing.
 * @param pairs those with a round trip
 */
function describe(
  name: string,
  { size, layout }: Measured,
  pairs: { readonly count: number; readonly sumMs: number },
  { warn, read }: DataLog
): void {
  const all = (size * (size - 1)) / 2
  const share = `${pairs.count.toLocaleString('en-US')} of ${counted(all, 'pair')}`
  const parts = [
    `${layout} with ${counted(size, 'host')}`,
    `round trips for ${share}`,
    ...(pairs.count > 0 ? [`mean ${Number((pairs.sumMs / pairs.count).toPrecision(3))} ms`] : [])
  ]
  read?.({ of: 'latency', text: parts.join(', ') })
  if (all - pairs.count > MAX_MISSING * all)
    warn?.(
      `${name} has round trips for only ${share} of hosts. Each other pair gets the median of its host, which may decide the results.`
    )
}

/**
 * Reads the table as a matrix, and works out whether it has the names of its hosts above it, beside
 * it, or both. Returns undefined if the table is a list of pairs.
 * @throws TableError
 */
function asMatrix(table: DataTable, format: Format): Measured | undefined {
  const { start } = table
  if (SHAPE.isHeader(start.cells)) return undefined
  const height = table.rows.length + (start.isHeader ? 1 : 0)
  const width = table.rows
    .values()
    .reduce((most, row) => Math.max(most, widthOf(row)), widthOf(start))
  // A list of pairs has three columns. With more than three rows, that cannot be a matrix.
  if (width === 3 && table.rows.length > 3) return undefined
  const below = () => table.rows.values().drop(start.isHeader ? 0 : 1)
  // The cells that may be names: `corner` is the top left one, `above` the rest of the first row,
  // and `beside` the rest of the first column.
  const [corner = '', ...above] = start.cells.slice(0, width).map(hostOf)
  const beside = Array.from(below().take(MAX_HOSTS + 1), ({ cells }) => hostOf(cells[0]))
  const rowOf = new Map(above.map((name, at) => [name, at]))
  // `hasBothNames`: the first row and the first column hold names. They are equal then, but so are
  // they in a symmetric matrix without names. The top left cell tells the two cases apart.
  const hasBothNames =
    (corner === '' || !isTime(corner)) &&
    height === width &&
    new Set(beside).size === beside.length &&
    beside.every((name) => name !== '' && !FRACTION.test(name) && rowOf.has(name))
  // With an empty diagonal, names that are numbers look just like a first row of round trips.
  const isAmbiguous =
    hasBothNames && corner === '' && above.every(isTime) && below().next().value?.cells[1] === ''
  if (isAmbiguous)
    throw new TableError(
      start.line,
      'this row may hold names or round trips; write host in the top left cell, or 0 on the diagonal'
    )
  const rows = () => (hasBothNames ? below() : table.rows.values())
  const hasNamesBeside =
    !start.isHeader && rows().every(({ cells }) => cells[0] === '' || !isTime(cells[0]))
  /** How many columns of names there are to the left of the round trips. */
  const left = hasBothNames || hasNamesBeside ? 1 : 0
  const size = hasBothNames ? height - 1 : table.rows.length
  const trips = () => rows().map(({ cells }) => cells.slice(left))
  const isSquare = width - left === size
  const hasZeroDiagonal = trips().every((row, at) => isZeroOrMissing(row[at] ?? ''))
  // A list of pairs has three columns, so with three rows it is square by chance, as `1,2,40`
  // `1,3,90` `2,3,70` is.
  const isLikeMatrix = () => hasZeroDiagonal || isSymmetric(trips().toArray())
  if (width === 3 && !hasBothNames && !(isSquare && isLikeMatrix())) return undefined
  if (!isSquare) {
    const lacking = start.isHeader ? above.find((name) => !beside.includes(name)) : undefined
    const hint =
      lacking !== undefined && beside.some((name) => rowOf.has(name))
        ? `, and none for '${lacking}'`
        : ''
    throw new TableError(
      start.line,
      `the table has ${width} columns and ${counted(size, 'row')}${hint}; ${SHAPE.advice}`
    )
  }
  if (size > MAX_HOSTS) throw tooManyHosts(start)
  // A triangular matrix without its diagonal and without names is refused. It would have lost an
  // empty row and column, so its hosts would be shifted.
  if (isTriangular(trips) && !hasZeroDiagonal && !hasBothNames)
    throw new TableError(
      start.line,
      'half a matrix needs 0 on its diagonal, or the names of its hosts'
    )

  const unitMs = hasBothNames ? unitOf(unitsIn(corner)[0] ?? lastWordOf(corner)) : undefined
  const { read, unit } = tripReader(
    table,
    format,
    rows().flatMap(({ cells }) => cells.slice(left)),
    unitMs
  )
  const rtt = new Float32Array(size * size)
  for (const [at, row] of rows().map((row, at) => [at, row] as const)) {
    // With names, the rows may be in another order than the columns.
    const from = hasBothNames ? (rowOf.get(beside[at] as string) as number) : at
    for (let to = 0; to < size; to++) rtt[from * size + to] = readCell(row, left + to, read)
  }
  return { size, rtt, layout: 'a matrix', isUnitNamed: unit.isNamed }
}

function isZeroOrMissing(cell: string): boolean {
  return /^[0.,]*$/.test(cell) || MISSING.test(cell)
}

function isSymmetric(rows: readonly string[][]): boolean {
  return rows.every((row, from) =>
    rows.every((other, to) => (row[to] ?? '') === (other[from] ?? ''))
  )
}

/** Whether all cells below the diagonal are empty, or all above it. */
function isTriangular(rows: () => IteratorObject<string[]>): boolean {
  return (
    rows().every((row, at) => !row.slice(0, at).some(Boolean)) ||
    rows().every((row, at) => !row.slice(at + 1).some(Boolean))
  )
}

/**
 * The last word of the top left cell, which may be a unit, as in `rtt (ms)`. Only the end of the
 * cell is searched, because the pattern is slow on a long text.
 */
function lastWordOf(cell: string): string {
  return /\p{L}*(?=\W*$)/u.exec(cell.slice(-50))?.[0] ?? ''
}

/** Repeated measurements of a pair are averaged. @throws TableError */
function asPairs(table: DataTable, format: Format): Measured {
  const [from, to, time] = pairColumnsOf(table)
  checkIgnored(table, [from, to, time])
  const { read, unit } = tripReader(
    table,
    format,
    table.rows.values().map(({ cells }) => cells[time.at] ?? ''),
    time.unitMs
  )
  const hosts = new Map<string, number>()
  const numberOf = (cell: string): number => {
    if (FRACTION.test(cell)) throw new CellError(`is no host; ${SHAPE.advice}`)
    return hosts.getOrInsert(hostOf(nameIn(cell)), hosts.size)
  }
  // For each row, its two hosts and their round trip.
  const measured = new Float64Array(3 * table.rows.length)
  table.rows.values().forEach((row, at) => {
    const pair = [readCell(row, from.at, numberOf), readCell(row, to.at, numberOf)]
    measured.set([...pair, readCell(row, time.at, read)], 3 * at)
    if (hosts.size > MAX_HOSTS) throw tooManyHosts(row)
  })
  const { size } = hosts
  const rtt = new Float32Array(size * size)
  const [sums, counts] = [new Float64Array(rtt.length), new Uint32Array(rtt.length)]
  for (let at = 0; at < measured.length; at += 3) {
    const [one = 0, other = 0, ms = 0] = measured.subarray(at, at + 3)
    if (ms === 0) continue
    const pair = one * size + other
    const [sum, count] = [(sums[pair] as number) + ms, (counts[pair] as number) + 1]
    sums[pair] = sum
    counts[pair] = count
    rtt[pair] = sum / count
  }
  return { size, rtt, layout: 'a list of pairs', isUnitNamed: unit.isNamed }
}

/** The columns of the two hosts, and of their round trip. @throws TableError */
function pairColumnsOf({ start }: DataTable): readonly [Named, Named, Named] {
  if (!start.isHeader) return [{ at: 0 }, { at: 1 }, { at: 2 }]
  const [from, to, time] = [FROM, TO, RTT].map((names) => columnNamed(start, names))
  if (from !== undefined && to !== undefined && time !== undefined) return [from, to, time]
  // The table has three columns, so the other two are the hosts.
  if (time?.at === 2) return [{ at: 0 }, { at: 1 }, time]
  throw new TableError(
    start.line,
    `'${start.cells.join(' ')}' is no pair and no header; ${SHAPE.advice}`
  )
}

/**
 * Returns `read`, which reads a cell as milliseconds, or as 0 if it was not measured, and `unit`,
 * which says whether the header or any cell so far has named a unit.
 * @throws TableError
 */
function tripReader(
  table: DataTable,
  format: Format,
  cells: IteratorObject<string>,
  unitMs: number | undefined
) {
  if (unitMs === undefined)
    checkTitles(table, UNIT_MS[format], 'from,to,rtt (s) or the top left cell rtt (s)')
  else if (unitMs > 1_000)
    throw new TableError(table.start.line, 'name the round trips rtt, in s, ms or µs')
  const readTime = timeReader(table, cells)
  const unit = { isNamed: unitMs !== undefined }
  const read = (cell: string): number => {
    if (MISSING.test(cell)) return 0
    unit.isNamed ||= /\p{L}$/u.test(cell)
    const ms = readTime(cell, unitMs ?? UNIT_MS[format])
    // King subtracts two measurements, so a failed one may be any negative number.
    if (ms < 0 && format === 'king') return 0
    if (ms >= 0 && ms <= MAX_MS) return ms
    const mayBeKing = ms > 0 && format === 'table' && !unit.isNamed
    const advice = mayBeKing ? '; if these are microseconds, write latency.format: king' : ''
    throw new CellError(`is no round trip from 0 to 10 min${advice}`)
  }
  return { read, unit }
}

/** A host's name in lower case and without a final dot, for comparing names. */
function hostOf(cell = ''): string {
  return cell.toLowerCase().replace(/\.$/, '')
}

function isTime(cell = ''): boolean {
  return MISSING.test(cell) || isQuantity(cell)
}
