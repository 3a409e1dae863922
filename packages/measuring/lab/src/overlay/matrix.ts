// Reads measured round trips for the latency model (latency.ts). A file has one of two layouts:
//
//   a matrix, with or without the names of its hosts       ,a,b,c        pairs, with or without a header      from,to,rtt
//   above it and beside it                                 a,0,40,90                                          a,b,40
//                                                          b,40,0,70                                          a,c,90
//                                                          c,90,70,0                                          b,c,70
import { basename } from 'node:path'
import { readTime } from '../experiment/quantities.ts'
import { counted, type DataLog, MAX_MISSING } from './data-log.ts'
import { decimalMarkOf, withPlainNumber } from './decimals.ts'
import { MISSING, namedColumns, SHORT_UNITS, unitOf } from './header.ts'
import { type Line, readTable, type Table } from './table.ts'

export interface Matrix {
  readonly size: number
  /** Milliseconds, row by row. */
  readonly rtt: Float32Array
}

/** The round trips as the file has them, with 0 for those that it lacks. */
interface Measured extends Matrix {
  readonly layout: 'a matrix' | 'a list of pairs'
  /** The rows in which a spreadsheet error has replaced a host. */
  readonly broken: readonly Line[]
}

/** A matrix of this many hosts takes 400 MB. */
const MAX_HOSTS = 10_000
const MAX_MS = 600_000
/** Headers of a list of pairs. */
const TIME = /rtt|round.?trip|latenc|ping|delay|^(?:avg|mean|median|value|ms)(?![a-z])/i
const HOST = /from|^to(?![a-z])|source|src|dest|dst|target|host|node|site/i

/** The two directions of a pair are averaged. Missing values are replaced by the row's median. @throws RangeError */
export function readMatrix(path: string, log: DataLog = {}): Matrix {
  const table = readTable(path)
  const { lines: written, titles } = table
  const mark = decimalMarkOf(written, path)
  const lines = written.map(({ number, cells }) => ({
    number,
    cells: cells.map((cell) => withPlainNumber(cell, mark))
  }))
  const found = asMatrix(lines, titles, path) ?? asPairs(lines, titles, path)
  const { size, rtt: measured } = found
  const anyMs = measured.find((ms) => ms > 0)
  if (anyMs === undefined) throw new RangeError(`${path} has no round trips`)
  const between = (from: number, to: number): number => {
    const [there, back] = [measured[from * size + to] as number, measured[to * size + from] as number]
    return there > 0 && back > 0 ? (there + back) / 2 : there + back
  }
  const rtt = new Float32Array(size * size)
  const pairs = { count: 0, sumMs: 0 }
  for (let from = 0; from < size; from++) {
    const row = Float32Array.from({ length: size }, (_, to) => between(from, to))
    for (const ms of row.subarray(0, from)) {
      if (ms > 0) pairs.count++
      pairs.sumMs += ms
    }
    const known = row.filter((ms) => ms > 0).sort()
    const [nearest = anyMs, median = anyMs] = [known[0], known[known.length >>> 1]]
    // Two nodes on the same host get the round-trip time of that host's nearest neighbour.
    rtt.set(
      row.map((ms, to) => (to === from ? nearest : ms || median)),
      from * size
    )
  }
  describe(basename(path), table, found, pairs, log)
  return { size, rtt }
}

/** Says what was taken from the file, and warns of what is missing. @param pairs the pairs of different hosts that have a round trip */
function describe(
  name: string,
  { lines, skipped, errorRows }: Table,
  { size, layout, broken }: Measured,
  pairs: { readonly count: number; readonly sumMs: number },
  { warn, read }: DataLog
): void {
  const all = (size * (size - 1)) / 2
  const withErrors = [...errorRows, ...broken.map(({ number }) => number)].sort((a, b) => a - b)
  // Spreadsheets in other languages have other errors, such as `#BEZUG!`, which look like comments.
  const [first, last] = [lines[0] as Line, lines.at(-1) as Line]
  const isRow = ({ number, cells }: Line) =>
    number > first.number &&
    cells.length === last.cells.length &&
    cells.slice(1).some((cell) => /^\d/.test(cell))
  const hidden = skipped.filter(isRow).map(({ number }) => number)
  const lost = withErrors.length + hidden.length
  const share = `${pairs.count.toLocaleString('en-US')} of ${counted(all, 'pair')}`
  const parts = [
    `${layout} with ${counted(size, 'host')}`,
    `round trips for ${share}`,
    ...(pairs.count > 0 ? [`mean ${Number((pairs.sumMs / pairs.count).toPrecision(3))} ms`] : []),
    ...(lost > 0 ? [`${counted(lost, 'row')} skipped`] : [])
  ]
  read?.({ of: 'latency', text: parts.join(', ') })
  if (withErrors.length > 0)
    warn?.(
      `In ${name}, rows with a spreadsheet error are skipped (${withErrors.length}, the first in line ${withErrors[0]}).`
    )
  if (hidden.length > 0)
    warn?.(
      `In ${name}, rows that look like round trips are skipped because they begin with # (${hidden.length}, the first in line ${hidden[0]}).`
    )
  if (all - pairs.count > MAX_MISSING * all)
    warn?.(
      `${name} has round trips for only ${share} of hosts. Each other pair gets the median of its host, which may decide the results.`
    )
}

/** Reads the lines as a matrix, after finding out whether its first row and column name the hosts. Undefined if the lines are pairs. */
function asMatrix(lines: readonly Line[], titles: readonly string[], path: string): Measured | undefined {
  const [first, ...rest] = lines as [Line, ...Line[]]
  const width = (lines.at(-1) as Line).cells.length
  // R writes no cell above the names of the rows.
  const columns = first.cells.slice(first.cells.length - rest.length).map(hostOf)
  const names = rest.map(({ cells }) => hostOf(cells[0]))
  // Names above and beside a matrix (`hasBothNames`) make its first row and column equal, but so does symmetry. The top left cell tells the two apart.
  // An empty cell counts as a time, like every unmeasured one. test/matrix.test.ts has more forms.
  //   `host,a,b`, `,a,b`, `,0,1`      names: the corner is a text, or is empty in front of names
  //   `,17,23` above `17,0,40`        names: the corner is empty, unlike the rest of the diagonal
  //   `,40,90` above `40,,70`         times: the corner is like the rest of the diagonal, as it is in `0,40,90`
  const [corner] = first.cells
  const hasCorner = !isTime(corner) || (corner === '' && (areNames(columns) || rest[0]?.cells[1] !== ''))
  const hasBothNames =
    width === rest.length + 1 &&
    new Set(columns).size === rest.length &&
    columns.every((name) => name !== '' && names.includes(name)) &&
    (hasCorner || first.cells.length < width)
  // Names on one side only, above (a header) or beside (an index), show as one row or column more than a square has.
  const hasHeader = hasBothNames || (lines.length === width + 1 && areNames(first.cells))
  const rows = hasHeader ? rest : lines
  const hasIndex = hasBothNames || (width === rows.length + 1 && areNames(rows.map(({ cells }) => cells[0])))
  const table = rows.map(({ number, cells }) => ({ number, cells: cells.slice(hasIndex ? 1 : 0) }))
  const size = table.length
  const isSquare = table.every(({ cells }) => cells.length === size)
  const hasZeroDiagonal = table.every(({ cells }, at) => !(Number(cells[at]) > 0))
  const isNumeric = table.every(({ cells }) => cells.every(isTime))
  // Pairs may be square by chance, as `1,2,40` `1,3,90` `2,3,70` are. So what may be pairs is a matrix only with both names, or if its times look like one.
  const mayBePairs = width === 3 || first.cells.some((cell) => TIME.test(cell))
  if (mayBePairs && !hasBothNames && !(isSquare && isNumeric && (hasZeroDiagonal || isSymmetric(table))))
    return undefined
  if (!hasIndex && rest.length > 0 && rest.every(({ cells }) => !isTime(cells[0])))
    throw new RangeError(
      `${path}:${first.number}: this is neither a matrix with the same hosts in its rows and columns, nor pairs below a header such as from,to,rtt${lackOf(first, rest)}`
    )
  const label = hasHeader && hasIndex && first.cells.length === width ? (corner ?? '') : ''
  const unit = unitOf('', [...titles, label], SHORT_UNITS, path) ?? 1
  const rtt = new Float32Array(isSquare ? size * size : 0)
  for (const [at, { number, cells }] of table.entries()) {
    if (cells.length !== size)
      throw new RangeError(
        `${path}:${number}: the line has ${cells.length} round trips, and the file ${size} lines; allowed: a square matrix, or pairs below a header such as from,to,rtt`
      )
    const row = hasBothNames ? columns.indexOf(names[at] as string) : at
    for (const [to, cell] of cells.entries()) rtt[row * size + to] = msOf(cell, unit, `${path}:${number}`)
  }
  // If half a matrix has no diagonal, table.ts has dropped its empty row and column, so the hosts would be shifted.
  const isEmptyAbove = table.every(({ cells }, at) => cells.slice(at + 1).every((cell) => cell === ''))
  const isEmptyBelow = table.every(({ cells }, at) => cells.slice(0, at).every((cell) => cell === ''))
  if (!hasZeroDiagonal && !hasBothNames && (isEmptyAbove || isEmptyBelow))
    throw new RangeError(`${path} is half a matrix: it needs 0 on its diagonal, or the names of its hosts`)
  return { size, rtt, layout: 'a matrix', broken: [] }
}

/** Names the first host above a matrix that has no complete row, as after a row was lost. */
function lackOf(header: Line, rows: readonly Line[]): string {
  const complete = rows.filter(({ cells }) => cells.length >= header.cells.length)
  const names = new Set(complete.map(({ cells }) => hostOf(cells[0])))
  const hosts = header.cells.slice(1)
  const lacking = hosts.find((name) => !names.has(hostOf(name)))
  const isMatrix = hosts.some((name) => names.has(hostOf(name)))
  return isMatrix && lacking !== undefined ? `; the column '${lacking}' has no complete row` : ''
}

function isSymmetric(table: readonly Line[]): boolean {
  return table.every(({ cells }, from) => cells.every((cell, to) => cell === table[to]?.cells[from]))
}

/** Whether the cells name hosts: by texts, or by counting from 0 or 1 as pandas and R do. */
function areNames(cells: readonly (string | undefined)[]): boolean {
  const start = cells[0] === '1' ? 1 : 0
  return cells.every((cell) => !isTime(cell)) || cells.every((cell, at) => cell === String(start + at))
}

/** In any language, such as `#REF!`, `#BEZUG!`, `#N/A` and `#NV`. The name of a host may begin with `#` too. */
const SPREADSHEET_ERROR = /^#(?:\S+[!?]|\p{Lu}\/\p{Lu}|NV)$/u

/** Reads the lines as pairs of hosts with their round trip. Repeated measurements of a pair are averaged. */
function asPairs(lines: readonly Line[], titles: readonly string[], path: string): Measured {
  const first = lines[0] as Line
  const hasHeader = first.cells.slice(1).every((cell) => !isTime(cell)) || first.cells.join() === '0,1,2'
  const header = hasHeader ? first.cells : []
  const [from, to, time] = columnsOf(header, `${path}:${first.number}`)
  const unit = unitOf(header[time] ?? '', titles, SHORT_UNITS, path) ?? 1
  const hosts = new Map<string, number>()
  const numberOf = (name: string): number => hosts.get(name) ?? hosts.set(name, hosts.size).size - 1
  const rows = lines.slice(hasHeader ? 1 : 0)
  const isBroken = ({ cells }: Line) =>
    [from, to].some((column) => SPREADSHEET_ERROR.test(cells[column] ?? ''))
  const pairs = rows
    .filter((row) => !isBroken(row))
    .map(({ number, cells }) => {
      const [one, other, cell = ''] = [hostOf(cells[from]), hostOf(cells[to]), cells[time]]
      if (!one || !other || cells.length > first.cells.length)
        throw new RangeError(`${path}:${number}: '${cells.join(' ')}' is not two hosts and their round trip`)
      return [numberOf(one), numberOf(other), msOf(cell, unit, `${path}:${number}`)] as const
    })
  const { size } = hosts
  if (size > MAX_HOSTS) throw new RangeError(`${path} has ${size} hosts; allowed are ${MAX_HOSTS}`)
  const rtt = new Float32Array(size * size)
  const measured = pairs.filter(([, , ms]) => ms > 0)
  for (const [at, all] of Map.groupBy(measured, ([one, other]) => one * size + other))
    rtt[at] = all.reduce((sum, [, , ms]) => sum + ms, 0) / all.length
  return { size, rtt, layout: 'a list of pairs', broken: rows.filter(isBroken) }
}

/** The columns of the two hosts, and of their round trip. */
function columnsOf(header: readonly string[], where: string): readonly [number, number, number] {
  if (header.length === 0) return [0, 1, 2]
  const named = namedColumns(header)
  const times = named.filter((at) => TIME.test(header[at] as string))
  const time = times.length === 1 ? times[0] : named.length === 3 ? named[2] : undefined
  const others = named.filter((at) => at !== time)
  const [from, to, third] =
    others.length === 2 ? others : others.filter((at) => HOST.test(header[at] as string))
  if (from === undefined || to === undefined || time === undefined || third !== undefined)
    throw new RangeError(
      `${where}: which of the columns ${header.join(', ')} are the hosts and the round trip? Name them from, to and rtt, and leave out similar ones`
    )
  return /^(?:to|de?st|target)/i.test(header[from] as string) ? [to, from, time] : [from, to, time]
}

/** A host's name, whatever its case and final dot. Empty if the cell has a fraction, which is a time and no name. */
function hostOf(cell = ''): string {
  return Number(cell) % 1 ? '' : cell.toLowerCase().replace(/\.$/, '')
}

function isTime(cell = ''): boolean {
  return MISSING.test(cell) || !Number.isNaN(Number(cell)) || 'value' in readTime(cell)
}

/** The cell in milliseconds, or 0 if it was not measured. @param unit the milliseconds of a bare 1 */
function msOf(cell: string, unit: number, where: string): number {
  if (MISSING.test(cell)) return 0
  const bare = Number(cell)
  const outcome = Number.isNaN(bare) ? readTime(cell) : { value: bare * unit }
  if ('value' in outcome && outcome.value >= 0 && outcome.value <= MAX_MS) return outcome.value
  throw new RangeError(`${where}: '${cell}' is not a time in milliseconds, such as 40.5, of up to 10 min`)
}
