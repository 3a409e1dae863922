// Draws one plot as SVG for a column of a paper: lines, bars or points with confidence intervals,
// and published values beside them.
//
// Lengths are points (1/72 inch). The file uses plain attributes only, so that any viewer and any
// converter to PDF shows it alike. styles.ts decides how the series differ.
import { element, type SvgElement, svgText } from '@halley/drawing'
import { type Axis, type Scale, scaleOf } from './axes.ts'
import { sum } from './statistics.ts'
import { type Group, type Style, stylesOf } from './styles.ts'
import { tableOf } from './summary.ts'
import { placeTags } from './tags.ts'

export interface Series {
  readonly name: string
  /** What the name is made of: the variant, and a value of each swept field. */
  readonly parts?: readonly string[]
  readonly points: readonly Point[]
  readonly expected?: readonly Expected[]
}

export interface Point {
  readonly x: number
  readonly y: number
  /** The point's confidence interval. */
  readonly low?: number
  readonly high?: number
  /** No line leads to it from the point before. */
  readonly isAfterGap?: boolean
  /**
   * In a plot of two metrics (trade-offs.ts): the confidence interval of `x`, the variant, and how
   * good its trade-off is.
   */
  readonly xInterval?: { readonly low: number; readonly high: number } | undefined
  readonly variant?: string
  readonly rank?: 'best of all' | 'best of its series' | 'beaten' | 'fails more'
  /**
   * Also in such a plot: one of the figure's `settings`, and the share of the lookups that
   * succeeded.
   */
  readonly setting?: string
  readonly success?: number | undefined
}

/** A value that was expected at `x`, or else one or two bounds. */
export interface Expected extends Omit<Point, 'y'> {
  readonly y?: number
  readonly isPublished: boolean
}

export interface Figure {
  /** The name of its files, without the extension. */
  readonly name: string
  readonly title: string
  /** The caption. */
  readonly note: string
  /**
   * In the kind `points`, the axes are swapped: each name of `x` gets a row, from top to bottom.
   */
  readonly kind: 'lines' | 'marked lines' | 'points' | 'bars'
  readonly x: Axis
  readonly y: Axis
  readonly series: readonly Series[]
  /**
   * In a plot of two metrics: the settings that distinguish the points of a series. Each gets a
   * number, which a key below the plot explains.
   */
  readonly settings?: readonly string[]
}

/** An expected value is an open diamond, which is large enough to surround a marker. */
const DIAMOND = 'm0-4.6l4.6 4.6-4.6 4.6-4.6-4.6z'
/** Surrounds the marker of a best trade-off. */
const RING = 'm-4.2 0a4.2 4.2 0 1 0 8.4 0a4.2 4.2 0 1 0-8.4 0'
/** Replaces the marker of a variant that fails more than the others. */
const CROSS = 'm-2-2l4 4m0-4l-4 4'
/** With more settings than this, only the best trade-offs are numbered. The CSV names all. */
const MAX_SETTINGS = 16
const TAG_FONT = 6

/** 3.33 inches: a column of ACM's and USENIX's templates. IEEE's is slightly wider. */
const WIDTH = 240
const HEIGHT = 120
/** For more series than this, the plot is a third higher. */
const FEW = 6
/** The width of a sample line or marker in the legend. */
const SIGN = 20
const FONT = 8
const LINE = 10
/** The height of a row of points. */
const ROW = 15
/** Keeps markers off the axes. */
const INSET = 7
/** A tick label that is wider than this wraps. */
const MAX_NAME = 100

type Place = readonly [across: number, down: number]
/** Where a value is drawn. @param aside points by which it is moved along the x axis */
type Placer = (x: number, y: number, aside?: number) => Place

/**
 * Returns the figure as SVG. It chooses the scales, lays out the legend and the frame, and then
 * draws axes, series and expected values.
 */
export function draw(given: Figure): string {
  const figure = inDrawnUnit(given)
  const { x, y, kind, title } = figure
  // A logarithmic axis cannot show zero.
  const series = figure.series.map((one) => ({
    ...one,
    points: one.points
      .filter((point) => (x.scale !== 'log' || point.x > 0) && (y.scale !== 'log' || point.y > 0))
      .map(withoutClutter)
  }))
  const all = series.flatMap(({ points, expected = [] }) => [...points, ...expected])
  const xValues = series.flatMap(({ points, expected = [] }) => [
    ...points.flatMap(({ x, xInterval }) => (xInterval ? [x, xInterval.low, xInterval.high] : x)),
    ...expected.map(({ x }) => x)
  ])
  const yValues = all.flatMap((point) => [point.y ?? [], point.low ?? [], point.high ?? []].flat())
  const [xScale, yScale] = [scaleOf(x, xValues), scaleOf(y, yValues)]
  const isRows = kind === 'points'
  const [horizontal, vertical] = isRows ? [yScale, xScale] : [xScale, yScale]
  const { styles, groups } = stylesOf(series)
  const styleOf = (rank: number) => styles[rank] as Style
  const legendBox = legend(series, groups, kind)
  // The plot grows with its legend, so that long names do not make the legend the larger part.
  const tall = Math.max(series.length > FEW ? (HEIGHT * 4) / 3 : HEIGHT, 2 * legendBox.height)
  // The frame: `top`, `bottom`, `left` and `right` leave room for the legend and the labels.
  // `across` and `down` then turn a value into a position within it.
  const names = vertical.ticks.map(({ label }) => wrapped(label, MAX_NAME))
  const sideLabel = isRows ? [] : wrapped(y.label, tall + 20)
  const top = legendBox.height + 6
  const bottom =
    top +
    (isRows ? Math.max(ROW, ...names.map(({ length }) => LINE * length + 4)) * names.length : tall)
  const left = LINE * sideLabel.length + 7 + Math.max(...names.flat().map(widthOf))
  const inset = kind === 'lines' || kind === 'bars' ? 0 : INSET
  const right = WIDTH - Math.max(2, widthOf(horizontal.ticks.at(-1)?.label ?? '') / 2 + 1 - inset)
  const across = (value: number) =>
    left + inset + horizontal.shareOf(value) * (right - left - 2 * inset)
  const down = (value: number) =>
    isRows
      ? top + vertical.shareOf(value) * (bottom - top)
      : bottom - vertical.shareOf(value) * (bottom - top)
  const place: Placer = (x, y, aside = 0) =>
    isRows ? [across(y), down(x) + aside] : [across(x) + aside, down(y)]
  // The bars of one x value share 80 % of the distance to the next.
  const barWidth = (0.8 * (across(1) - across(0))) / series.length
  const plotHeight = bottom + 2 * LINE + 6
  const keyBox = key(series, figure.settings ?? [], place, plotHeight)
  const height = plotHeight + keyBox.height
  // In the order of drawing: the background, the legend, the grid and the ticks of the vertical
  // axis, the ticks of the horizontal one, both axes and their labels, the series, the expected
  // values, and the key.
  const parts = [
    element('title', {}, [title]),
    element('rect', { width: WIDTH, height, fill: '#fff' }),
    ...legendBox.parts,
    ...vertical.ticks.flatMap(({ value }, at) => [
      stroke(`M${text([left, down(value)])}H${short(right)}`, '#d9d9d9', 0.4),
      stroke(`M${text([left, down(value)])}h-2.5`),
      ...lines(
        names[at] ?? [],
        [left - 4, down(value) + 2.8 - (LINE * ((names[at]?.length ?? 1) - 1)) / 2],
        'end'
      )
    ]),
    ...spaced(horizontal, across).flatMap(({ value, label }) => [
      stroke(`M${text([across(value), bottom])}v2.5`),
      ...lines([label], [across(value), bottom + LINE + 1], 'middle')
    ]),
    stroke(`M${text([left, top])}V${bottom}H${short(right)}`),
    ...footer(isRows ? y.label : x.label, (left + right) / 2, plotHeight - 3),
    element(
      'g',
      { transform: 'rotate(-90)' },
      lines(sideLabel, [-(top + bottom) / 2, FONT], 'middle')
    ),
    ...series.flatMap(({ points }, rank) =>
      kind === 'bars'
        ? bars(points, styleOf(rank), (rank - (series.length - 1) / 2) * barWidth, barWidth, place)
        : curve(points, styleOf(rank), kind, place)
    ),
    ...series.flatMap(({ expected = [] }, rank) =>
      expected.flatMap((one) =>
        expectation(one, series.length > 1 ? styleOf(rank).colour : '#000', place, isRows)
      )
    ),
    ...keyBox.parts
  ]
  const size = { viewBox: `0 0 ${WIDTH} ${height}`, width: `${WIDTH}pt`, height: `${height}pt` }
  const font = {
    'font-family': "Helvetica, Arial, 'Liberation Sans', sans-serif",
    'font-size': FONT
  }
  return `${svgText(element('svg', { ...size, ...font, role: 'img' }, parts))}\n`
}

/** The plot's data as CSV: a row for each point, and for each expected value or bound. */
export function dataOf({ x, y, series }: Figure): string {
  const isRanked = series.some(({ points }) => points.some(({ rank }) => rank !== undefined))
  const cellOf = (value?: number) => (value === undefined ? '' : Number(value.toPrecision(6)))
  const ranking = ({ xInterval, variant, rank, success }: Point) =>
    isRanked
      ? [
          cellOf(xInterval?.low),
          cellOf(xInterval?.high),
          cellOf(success),
          variant ?? '',
          rank ?? ''
        ]
      : []
  const row = (name: string, kind: string, point: Point | Expected) => [
    name,
    kind,
    x.names?.[point.x] ?? cellOf(point.x),
    ...[point.y, point.low, point.high].map(cellOf)
  ]
  const rows = series.flatMap(({ name, points, expected = [] }) => [
    ...points.map((point) => [...row(name, 'measured', point), ...ranking(point)]),
    ...expected.map((one) => row(name, sourceOf(one), one))
  ])
  const more = isRanked ? ['x low', 'x high', 'success', 'variant', 'trade-off'] : []
  return tableOf([['series', 'kind', x.label, y.label, 'low', 'high', ...more], ...rows])
}

/** Whether a point is left out of its series' line, because it is not a best trade-off. */
function isOffLine({ rank }: Point): boolean {
  return rank === 'beaten' || rank === 'fails more'
}

/**
 * Removes the intervals of the points that are not best trade-offs. They would hide the best ones.
 */
function withoutClutter(point: Point): Point {
  const { low: _low, high: _high, xInterval: _xInterval, ...bare } = point
  return isOffLine(point) ? bare : point
}

/** A number beside each point, and the key to these numbers. @param top where the key begins */
function key(series: readonly Series[], settings: readonly string[], place: Placer, top: number) {
  const points = series.flatMap((one) => one.points)
  const tagged = points.filter(
    (one) => one.setting && (settings.length <= MAX_SETTINGS || !isOffLine(one))
  )
  const listed = settings.filter((setting) => tagged.some((one) => one.setting === setting))
  if (listed.length === 0) return { parts: [], height: 0 }
  const tags = placeTags(
    tagged.map(({ x, y, setting = '' }) => ({
      at: place(x, y),
      text: `${listed.indexOf(setting) + 1}`
    })),
    points.map(({ x, y }) => place(x, y)),
    TAG_FONT
  )
  const names = listed.map((setting, at) => `${at + 1}: ${setting}`)
  const columns = columnsFor(
    names.map((name) => widthOf(name) + 10),
    WIDTH
  )
  const margin = Math.max(0, (WIDTH - sum(columns)) / 2)
  let height = 0
  const entries = names.flatMap((name, at) => {
    const column = at % columns.length
    const label = wrapped(name, WIDTH)
    const drawn = lines(
      label,
      [margin + sum(columns.slice(0, column)), top + height + FONT],
      'start'
    )
    if (column === columns.length - 1 || at === names.length - 1) height += LINE * label.length
    return drawn
  })
  const numbers = tags.flatMap(({ at, text }) => lines([text], at, 'middle'))
  return {
    parts: [element('g', { 'font-size': TAG_FONT }, numbers), ...entries],
    height: height + 2
  }
}

function inDrawnUnit(figure: Figure): Figure {
  if (figure.x.drawnAs === undefined) return figure
  const { label, factor } = figure.x.drawnAs
  const series = figure.series.map((one) => ({
    ...one,
    points: one.points.map((point) => ({ ...point, x: point.x * factor }))
  }))
  return { ...figure, x: { ...figure.x, label }, series }
}

function curve(
  points: readonly Point[],
  style: Style,
  kind: Figure['kind'],
  place: Placer
): SvgElement[] {
  const path = points
    .filter((point) => !isOffLine(point))
    .map(({ x, y, isAfterGap }, at) => `${at === 0 || isAfterGap ? 'M' : 'L'}${text(place(x, y))}`)
    .join('')
  const marks = points.flatMap((point) => marksOf(point, style, place))
  return [
    ...(kind === 'points' || path === '' ? [] : [line(path, style)]),
    ...(kind === 'lines' ? [] : marks)
  ]
}

/**
 * A beaten trade-off has an open marker, a failing one a cross, and one of the best of all has a
 * ring.
 */
function marksOf(point: Point, style: Style, place: Placer): SvgElement[] {
  const { x, y, xInterval, rank } = point
  const { colour, shape } = style
  const at = place(x, y)
  if (rank === 'beaten') return [stroke(`M${text(at)}${shape}`, colour, 0.5)]
  if (rank === 'fails more') return [stroke(`M${text(at)}${CROSS}`, colour, 0.7)]
  const across = xInterval && `M${text(place(xInterval.low, y))}L${text(place(xInterval.high, y))}`
  return [
    ...interval(point, colour, place),
    ...(across === undefined ? [] : [stroke(across, colour)]),
    marker(at, style),
    ...(rank === 'best of all' ? [stroke(`M${text(at)}${RING}`, '#000', 0.7)] : [])
  ]
}

function bars(
  points: readonly Point[],
  style: Style,
  aside: number,
  width: number,
  place: Placer
): SvgElement[] {
  const moved: Placer = (x, y, more = 0) => place(x, y, aside + more)
  return points.flatMap((point) => {
    // The bar's lower and upper left corners. The outline continues to the right, and back down.
    const corners = [moved(point.x, 0, -width / 2), moved(point.x, point.y, -width / 2)]
    const outline = `M${corners.map(text).join('L')}h${short(width)}V${short(corners[0]?.[1] ?? 0)}z`
    return point.y === 0 ? [] : [bar(outline, style), ...interval(point, '#777', moved)]
  })
}

function interval({ x, low, high }: Point, colour: string, place: Placer): SvgElement[] {
  if (low === undefined || high === undefined || low === high) return []
  const cap = (y: number) => `M${text(place(x, y, -1.8))}L${text(place(x, y, 1.8))}`
  return [stroke(`${cap(low)}M${text(place(x, low))}L${text(place(x, high))}${cap(high)}`, colour)]
}

/** A bound is a bracket that opens towards the values that meet it. */
function expectation(
  { x, y, low, high }: Expected,
  colour: string,
  place: Placer,
  isRows: boolean
): SvgElement[] {
  if (y !== undefined) return [stroke(`M${text(place(x, y))}${DIAMOND}`, colour, 0.7)]
  return [low, high].flatMap((bound, at) =>
    bound === undefined
      ? []
      : [stroke(`M${text(place(x, bound))}${bracket(at === 0, isRows)}`, colour, 0.7)]
  )
}

function bracket(isLower: boolean, isRows: boolean): string {
  const arm = isLower ? 2.5 : -2.5
  return isRows ? `m${arm}-4.5h${-arm}v9h${arm}` : `m-4.5 ${-arm}v${arm}h9v${-arm}`
}

/**
 * The legend, above the plot. Each group of entries begins a row. A single series has no entry,
 * unless expected values are drawn beside it.
 */
function legend(series: readonly Series[], groups: readonly Group[], kind: Figure['kind']) {
  const expected = series.flatMap((one) => one.expected ?? [])
  // The entries that belong to no series, by name, each with its SVG path: expected values, bounds,
  // and the ranks of trade-offs.
  const signs = new Map(
    expected.map((one) =>
      one.y === undefined
        ? [`${sourceOf(one)} bound`, bracket(one.low !== undefined, kind === 'points')]
        : [sourceOf(one), DIAMOND]
    )
  )
  const ranked = {
    'best of all': RING,
    beaten: groups[0]?.entries[0]?.style.shape ?? '',
    'fails more': CROSS
  }
  for (const [name, path] of Object.entries(ranked))
    if (series.some(({ points }) => points.some(({ rank }) => rank === name))) signs.set(name, path)
  const sample = (style: Style, [across, down]: Place): SvgElement[] => {
    if (kind === 'bars' || style.isSwatch)
      return [bar(`M${text([across - 6, down - 3])}h12v6h-12z`, style)]
    return [
      ...(kind === 'points' ? [] : [line(`M${text([across - 8, down])}h16`, style)]),
      ...(kind === 'lines' ? [] : [marker([across, down], style)])
    ]
  }
  const rows = (series.length + signs.size < 2 ? [] : groups).map(({ title, entries }) => ({
    title,
    entries: entries.map(({ name, style }) => ({
      name: name || 'measured',
      sign: (at: Place) => sample(style, at)
    }))
  }))
  for (const [name, path] of signs)
    rows.at(-1)?.entries.push({ name, sign: (at) => [stroke(`M${text(at)}${path}`, '#000', 0.7)] })
  let height = 0
  const parts = rows.flatMap(({ title, entries }) => {
    const indent = title === '' ? 0 : widthOf(title) + 4
    const widths = entries.map(({ name }) => widthOf(name) + SIGN + 4)
    const columns = columnsFor(widths, WIDTH - indent)
    const margin = Math.max(0, (WIDTH - indent - sum(columns)) / 2)
    const heading = title === '' ? [] : lines([title], [margin, height + 8.8], 'start')
    const drawn = entries.flatMap(({ name, sign }, at) => {
      const column = at % columns.length
      const [across, down] = [margin + indent + sum(columns.slice(0, column)), height + 6]
      const label = wrapped(name, WIDTH - indent - SIGN - 4)
      if (column === columns.length - 1 || at === entries.length - 1)
        height += LINE * label.length + 0.5
      return [...sign([across + 9, down]), ...lines(label, [across + SIGN, down + 2.8], 'start')]
    })
    return [...heading, ...drawn]
  })
  return { parts, height }
}

/** The widths of the columns: as few rows as fit, filled evenly. */
function columnsFor(widths: readonly number[], room: number): number[] {
  for (let rows = 1; ; rows++) {
    const length = Math.ceil(widths.length / rows)
    const columns = Array.from({ length }, (_, column) =>
      Math.max(...widths.filter((_, at) => at % length === column))
    )
    if (length <= 1 || sum(columns) <= room) return columns
  }
}

function sourceOf({ isPublished }: Expected): string {
  return isPublished ? 'published' : 'expected'
}

/** Every tick, or every second, third and so on if their labels would touch. */
function spaced({ ticks }: Scale, across: (value: number) => number): Scale['ticks'] {
  for (let stride = 1; ; stride++) {
    const some = ticks.filter((_, at) => at % stride === 0)
    const fits = some.slice(1).every((tick, at) => {
      const before = some[at] as typeof tick
      return (
        across(tick.value) - across(before.value) >
        (widthOf(tick.label) + widthOf(before.label)) / 2 + 3
      )
    })
    if (fits) return some
  }
}

/** The label below the plot: centred, unless it would leave the page. */
function footer(label: string, middle: number, down: number): SvgElement[] {
  return lines([label], [Math.min(middle, WIDTH - widthOf(label) / 2), down], 'middle')
}

/** The width of a text in points: an upper estimate for Helvetica and its substitutes. */
function widthOf(words: string): number {
  const [narrow, wide] = [/[ ,.:()ijlft/-]/g, /[mwA-Z%=]/g].map(
    (letters) => words.match(letters)?.length ?? 0
  )
  return FONT * (0.58 * words.length - 0.25 * (narrow as number) + 0.27 * (wide as number))
}

/** Breaks a label into lines, but not around `=` or before `%`. */
function wrapped(label: string, width: number): string[] {
  const found: string[] = []
  for (const word of label.split(/(?<!=) (?![=%])/)) {
    const longer = `${found.at(-1)} ${word}`
    if (found.length > 0 && widthOf(longer) <= width) found[found.length - 1] = longer
    else found.push(word)
  }
  return found
}

function lines(all: readonly string[], [across, down]: Place, anchor: string): SvgElement[] {
  return all.map((words, at) =>
    element('text', { x: short(across), y: short(down + at * LINE), 'text-anchor': anchor }, [
      words
    ])
  )
}

function line(d: string, { colour, dashes }: Style): SvgElement {
  const { attributes } = stroke(d, colour, 1.1)
  return element('path', { ...attributes, 'stroke-dasharray': dashes, 'stroke-linejoin': 'round' })
}

function marker(at: Place, { colour, shape }: Style): SvgElement {
  return element('path', { d: `M${text(at)}${shape}`, fill: colour })
}

function bar(d: string, { colour }: Style): SvgElement {
  return element('path', { d, fill: colour, stroke: '#fff', 'stroke-width': 0.4 })
}

function stroke(d: string, colour = '#000', width = 0.6): SvgElement {
  return element('path', { d, fill: 'none', stroke: colour, 'stroke-width': width })
}

function text(place: Place): string {
  return place.map(short).join(' ')
}

/** Hundredths of a point are enough, and are the same on every machine. */
function short(length: number): number {
  return Math.round(length * 100) / 100
}
