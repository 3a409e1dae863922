// Draws one plot of an experiment's report as SVG: lines, bars and points with confidence intervals, on linear, logarithmic or categorical
// axes.
//
// Colours are set in attributes, so that any viewer can show the file. Classes let the report override them in dark mode. Each series also
// has its own dash pattern or marker, for greyscale printing. The legend is above the plot.
import { escaped } from '@halley/drawing'

export interface Axis {
  readonly label: string
  readonly scale?: 'linear' | 'log'
  /** The category names for the values 0, 1, 2 and so on. */
  readonly names?: readonly string[]
  readonly from?: number
  readonly to?: number
  readonly isShare?: boolean
  /** Whether the axis has only integers. */
  readonly isWhole?: boolean
}

export interface Series {
  readonly name: string
  readonly points: readonly Point[]
}

export interface Point {
  readonly x: number
  readonly y: number
  /** The half width of its interval. */
  readonly within?: number | undefined
}

export interface Figure {
  /** The name of its file, without the extension. */
  readonly name: string
  readonly title: string
  /** The caption. */
  readonly note: string
  readonly kind: 'lines' | 'marked lines' | 'points' | 'bars'
  readonly x: Axis
  readonly y: Axis
  readonly series: readonly Series[]
}

/** The palette of Okabe and Ito, which people with any kind of colour vision can tell apart, and the same for a dark background. */
export const COLOURS = [
  ['#0072b2', '#4db4ec'],
  ['#d55e00', '#ff8c3b'],
  ['#009e73', '#35cfa3'],
  ['#cc79a7', '#eba0c8'],
  ['#b07d00', '#f0c040'],
  ['#555555', '#bbbbbb']
] as const

const DASHES = ['', '7 3', '2 3', '9 3 2 3']
const WIDTH = 680
const HEIGHT = 300
const RIGHT = 30
const LINE = 18
const LETTER = 6.7
const INK = '#222222'
const GRID = '#dddddd'

export function draw(figure: Figure): string {
  const { x, y, kind } = figure
  // A logarithmic axis cannot show zero.
  const series = figure.series.map(({ name, points }) => ({
    name,
    points: points.filter((point) => (x.scale !== 'log' || point.x > 0) && (y.scale !== 'log' || point.y > 0))
  }))
  const entries = legend(series)
  const top = 12 + (entries.length === 0 ? 0 : LINE * ((entries.at(-1)?.row ?? 0) + 1) + 6)
  const points = series.flatMap((one) => one.points)
  const ySpan = span(
    y,
    points.flatMap((point) => ends(point, y)),
    kind === 'bars'
  )
  const yTicks = ticks(y, ySpan)
  const left = 30 + LETTER * Math.max(...yTicks.map((tick) => labelOf(y, tick).length))
  const xSpan = x.names
    ? ([-0.5, x.names.length - 0.5] as const)
    : span(
        x,
        points.map((one) => one.x),
        false
      )
  const margin = kind === 'marked lines' ? 14 : 0
  const across = placer(x, xSpan, left + margin, WIDTH - RIGHT - margin)
  const down = placer(y, ySpan, top + HEIGHT, top)
  const xLabels = thinned(x, ticks(x, xSpan), across)
  const grid = yTicks.map(
    (tick) =>
      `<path class="grid" stroke="${GRID}" d="M${left} ${at(down(tick))}H${WIDTH - RIGHT}"/>` +
      text(left - 6, down(tick) + 4, labelOf(y, tick), 'end')
  )
  const feet = xLabels.map(({ place, label }) => text(place, top + HEIGHT + 17, label, 'middle'))
  const body = series.map((one, rank) =>
    kind === 'bars' ? bars(one, rank, series.length, across, down, y) : line(one, rank, kind, across, down, y)
  )
  const height = top + HEIGHT + 44
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" width="${WIDTH}" height="${height}" role="img"`,
    ` font-family="system-ui, 'Segoe UI', Helvetica, Arial, sans-serif" font-size="12" fill="${INK}">`,
    `<title>${escaped(figure.title)}</title>`,
    ...entries.map((entry) => legendEntry(entry, kind)),
    ...grid,
    `<path class="axis" stroke="${INK}" fill="none" d="M${left} ${top}V${top + HEIGHT}H${WIDTH - RIGHT}"/>`,
    ...feet,
    text((left + WIDTH - RIGHT) / 2, height - 8, x.label, 'middle'),
    `<g transform="rotate(-90)">${text(-(top + HEIGHT / 2), 13, y.label, 'middle')}</g>`,
    ...body,
    '</svg>\n'
  ].join('\n')
}

type Span = readonly [from: number, to: number]
type Placer = (value: number) => number

function span({ scale, from, to, isWhole }: Axis, values: readonly number[], withZero: boolean): Span {
  const usable = values.filter((value) => Number.isFinite(value) && (scale !== 'log' || value > 0))
  const low = from ?? (withZero ? Math.min(0, ...usable) : Math.min(...usable))
  const high = to ?? Math.max(...usable)
  if (!Number.isFinite(low) || !Number.isFinite(high)) return [0, 1]
  if (scale === 'log') return low === high ? [low / 2, high * 2] : [low, high]
  if (low === high) return low === 0 ? [0, 1] : [Math.min(0, low), Math.max(0, high * 1.1)]
  // The ends are round numbers, unless they are given.
  const step = stepOf([low, high], isWhole)
  return [from ?? Math.floor(low / step) * step, to ?? Math.ceil(high / step) * step]
}

function placer({ scale }: Axis, [from, to]: Span, start: number, end: number): Placer {
  const scaled = scale === 'log' ? Math.log : (value: number) => value
  return (value) => start + ((scaled(value) - scaled(from)) / (scaled(to) - scaled(from))) * (end - start)
}

function stepOf([from, to]: Span, isWhole = false): number {
  // Slightly less, so that six whole steps stay six.
  const rough = ((to - from) / 6) * 0.999
  const power = 10 ** Math.floor(Math.log10(rough))
  const step = ([1, 2, 5].find((digit) => digit * power >= rough) ?? 10) * power
  return isWhole ? Math.max(1, step) : step
}

function ticks({ scale, names, isWhole }: Axis, [from, to]: Span): number[] {
  if (names) return [...names.keys()]
  if (scale !== 'log') {
    const step = stepOf([from, to], isWhole)
    const first = Math.ceil(from / step - 1e-9)
    const count = Math.floor(to / step + 1e-9) - first + 1
    return Array.from({ length: count }, (_, at) => Number(((first + at) * step).toPrecision(12)))
  }
  const digits = to / from > 2_000 ? [1] : [1, 2, 5]
  const found: number[] = []
  for (let power = Math.floor(Math.log10(from)); 10 ** power <= to; power++)
    found.push(...digits.map((digit) => Number((digit * 10 ** power).toPrecision(12))))
  return found.filter((tick) => tick >= from && tick <= to)
}

function labelOf({ names, isShare }: Axis, tick: number): string {
  if (names) return names[tick] ?? ''
  if (isShare) return `${Number((tick * 100).toPrecision(6))} %`
  return tick.toLocaleString('en-US', { maximumFractionDigits: 6 })
}

/** Omits labels that would overlap the previous one, and shortens names that do not fit. */
function thinned(axis: Axis, all: readonly number[], across: Placer) {
  const room = axis.names ? Math.max(4, Math.floor((across(1) - across(0)) / LETTER) - 1) : Infinity
  let free = -Infinity
  return all.flatMap((tick) => {
    const full = labelOf(axis, tick)
    const label = full.length > room ? `${full.slice(0, room - 1)}…` : full
    const [place, half] = [across(tick), (label.length * LETTER) / 2]
    if (place - half < free) return []
    free = place + half + 6
    return [{ place, label }]
  })
}

function line(
  { points }: Series,
  rank: number,
  kind: Figure['kind'],
  across: Placer,
  down: Placer,
  axis: Axis
): string {
  const places = points.map(({ x, y }) => `${at(across(x))} ${at(down(y))}`)
  const path = `<path ${stroke(rank)} fill="none" stroke-width="2" stroke-linejoin="round" d="M${places.join('L')}"/>`
  const marks = points.flatMap((point) => [
    whisker(point, across(point.x), down, axis, rank),
    `<circle ${fill(rank)} r="3.5" cx="${at(across(point.x))}" cy="${at(down(point.y))}"/>`
  ])
  return [
    ...(kind === 'points' || points.length === 0 ? [] : [path]),
    ...(kind === 'lines' ? [] : marks)
  ].join('')
}

function bars({ points }: Series, rank: number, count: number, across: Placer, down: Placer, axis: Axis) {
  const width = (0.8 * (across(1) - across(0))) / count
  return points
    .map((point) => {
      const left = across(point.x) + (rank - count / 2) * width
      const top = down(point.y)
      return (
        `<rect ${fill(rank)} x="${at(left)}" y="${at(top)}" width="${at(Math.max(1, width - 1))}" height="${at(down(0) - top)}"/>` +
        whisker(point, left + width / 2, down, axis)
      )
    })
    .join('')
}

/** @param rank the series whose colour to use; without it, the text colour, which is visible on a bar */
function whisker(point: Point, x: number, down: Placer, axis: Axis, rank?: number): string {
  if (point.within === undefined || point.within === 0) return ''
  const [low, high] = ends(point, axis).map((end) => at(down(end)))
  const colour = rank === undefined ? `class="axis" stroke="${INK}"` : stroke(rank, false)
  return `<path ${colour} fill="none" stroke-width="1.3" d="M${at(x - 4)} ${high}h8M${at(x)} ${high}V${low}M${at(x - 4)} ${low}h8"/>`
}

/** The ends of the interval. A share is never below 0 or above 1, whatever its interval is. */
function ends({ y, within = 0 }: Point, { isShare }: Axis): [low: number, high: number] {
  return isShare ? [Math.max(0, y - within), Math.min(1, y + within)] : [y - within, y + within]
}

interface Entry {
  readonly name: string
  readonly rank: number
  readonly left: number
  readonly row: number
}

/** One series needs no legend. */
function legend(series: readonly Series[]): Entry[] {
  let [left, row] = [10, 0]
  if (series.length < 2) return []
  return series.map(({ name }, rank) => {
    const width = 40 + name.length * LETTER
    if (left > 10 && left + width > WIDTH) [left, row] = [10, row + 1]
    left += width
    return { name, rank, left: left - width, row }
  })
}

function legendEntry({ name, rank, left, row }: Entry, kind: Figure['kind']): string {
  const y = 14 + row * LINE
  const sign =
    kind === 'bars'
      ? `<rect ${fill(rank)} x="${at(left)}" y="${y - 5}" width="22" height="10"/>`
      : `<path ${stroke(rank)} stroke-width="2" d="M${at(left)} ${y}h22"/>`
  return sign + text(left + 27, y + 4, name, 'start')
}

function stroke(rank: number, isDashed = true): string {
  const dashes = DASHES[(Math.floor(rank / COLOURS.length) + (rank % COLOURS.length)) % DASHES.length]
  const dash = isDashed && dashes !== '' ? ` stroke-dasharray="${dashes}"` : ''
  return `class="line${rank % COLOURS.length}" stroke="${COLOURS[rank % COLOURS.length]?.[0]}"${dash}`
}

function fill(rank: number): string {
  const opacity = rank < COLOURS.length ? '' : ' fill-opacity="0.5"'
  return `class="area${rank % COLOURS.length}" fill="${COLOURS[rank % COLOURS.length]?.[0]}"${opacity}`
}

function text(x: number, y: number, words: string, anchor: 'start' | 'middle' | 'end'): string {
  return `<text x="${at(x)}" y="${at(y)}" text-anchor="${anchor}">${escaped(words)}</text>`
}

/** Tenths of a pixel are enough, and are the same on every machine. */
function at(place: number): string {
  return String(Math.round(place * 10) / 10)
}
