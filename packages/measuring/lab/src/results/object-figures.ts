// Plots a column of the rows that objects have measured: numbers as a CDF, other values by their
// shares, or the mean against another column. The rows of all seeds are pooled.
import type { Expectation } from '../experiment/expectations.ts'
import type { Labels, Plot } from '../experiment/plots.ts'
import type { Cell, ObjectRow } from '../rows.ts'
import type { Axis } from './axes.ts'
import { axisLabel, fieldLabel, metricLabel } from './labels.ts'
import { parts, percentileOf, unitFor } from './metrics.ts'
import { cellAt, cellText, columnNames, numbersOf, rowsOf } from './objects.ts'
import type { Expected, Figure, Point } from './plot.ts'
import { mean } from './statistics.ts'
import type { Variant } from './summary.ts'

type Labelled = Variant & { readonly parts: readonly string[] }
type Draft = Omit<Figure, 'name' | 'title'>

/** A CDF has at most this many steps. */
const STEPS = 400
/**
 * If an x axis would have more distinct numbers than this, they are grouped into this many
 * intervals.
 */
const INTERVALS = 30
/**
 * The most texts of a column that get their own place on an axis, and also the most columns that
 * are plotted by default.
 */
const MAX_NAMES = 12
const NAME_LENGTH = 20

/** Whether the column holds times since 1970. */
const isTime = (column: string): boolean => /^rows\.(?:at|.+At)$/.test(column)

/** A plot of each column, and of each measurement over time. */
export function usualColumnPlots(variants: readonly Variant[]): Plot[] {
  const columns = columnNames(variants).map((name) => `rows.${name}`)
  const x = columns.find(isTime)
  return columns
    .filter((column) => !isTime(column))
    .slice(0, MAX_NAMES)
    .flatMap((of) => (x === undefined ? [{ of }] : [{ of }, { of, x }]))
}

/** Undefined if the column has no values. */
export function columnFigure(
  variants: readonly Labelled[],
  labels: Labels,
  { of, x }: Plot,
  expect: readonly Expectation[]
): Figure | undefined {
  const hasNumbers = variants.flatMap(rowsOf).some((row) => typeof cellAt(row, of) === 'number')
  const draft =
    x !== undefined
      ? against(variants, labels, of, x)
      : hasNumbers
        ? distribution(variants, labels, of, expect)
        : shares(variants, labels, of)
  if (draft.series.every(({ points }) => points.length === 0)) return undefined
  // The file name is sanitised, because the object has chosen the column's name, which must not
  // lead out of the folder.
  const name = (x === undefined ? of : `${of}-by-${x}`).replace(/[^\p{L}\d._-]/gu, '_').slice(0, 60)
  return { ...draft, name, title: fieldLabel(of, '', labels) }
}

/** The empirical CDF in percent, as steps. */
export function cdfOf(sorted: Float64Array, factor = 1): Point[] {
  const points: Point[] = []
  let below = 0
  for (const [at, value] of sorted.entries()) {
    const share = (100 * (at + 1)) / sorted.length
    // A step is drawn at the last of several equal values. One that is lower than 1 / STEPS is
    // added to the next, except for the final one.
    if (value === sorted[at + 1] || (share < 100 && share - below < 100 / STEPS)) continue
    points.push({ x: value * factor, y: below }, { x: value * factor, y: share })
    below = share
  }
  return points
}

function distribution(
  variants: readonly Labelled[],
  labels: Labels,
  of: string,
  expect: readonly Expectation[]
): Draft {
  const all = numbersOf(variants.flatMap(rowsOf), of)
  const { unit, factor } = unitFor(of, all.at(-1) ?? 0)
  const series = variants.map((variant) => ({
    ...namesOf(variant),
    points: cdfOf(numbersOf(rowsOf(variant), of), factor),
    expected: expect.flatMap(({ metric, variants: names, value, isPublished }): Expected[] => {
      const y =
        parts(metric).quantity === of && names.includes(variant.name)
          ? percentileOf(metric)
          : undefined
      return y === undefined || value === undefined ? [] : [{ x: value * factor, y, isPublished }]
    })
  }))
  const x = {
    label: fieldLabel(of, unit, labels),
    isWhole: factor === 1 && all.every(Number.isInteger)
  }
  const y = { label: 'CDF of rows (%)', from: 0, to: 100 }
  return { note: 'The share of the rows with at most this value.', kind: 'lines', x, y, series }
}

function shares(variants: readonly Labelled[], labels: Labels, of: string): Draft {
  const cellsOf = (variant: Variant) => rowsOf(variant).flatMap((row) => cellAt(row, of) ?? [])
  const { axis, placeOf } = namedAxis(variants.flatMap(cellsOf), fieldLabel(of, '', labels))
  const series = variants.map((variant) => {
    const cells = cellsOf(variant)
    const points = [...Map.groupBy(cells, placeOf)].map(([x, { length }]) => ({
      x,
      y: (100 * length) / cells.length
    }))
    return { ...namesOf(variant), points }
  })
  const y = { label: `${axis.label}: share of rows (%)`, from: 0 }
  return { note: 'The share of the rows with each value.', kind: 'points', x: axis, y, series }
}

function against(variants: readonly Labelled[], labels: Labels, of: string, by: string): Draft {
  const pairs = variants.map(({ results }) =>
    results.flatMap(({ objects }) => pairsOf(objects?.rows ?? [], of, by))
  )
  const cells = pairs.flat().map(({ x }) => x)
  const { axis, placeOf } = cells.every((cell) => typeof cell === 'number')
    ? numericAxis(cells, by, labels)
    : namedAxis(cells, fieldLabel(by, '', labels))
  const { unit, factor } = unitFor(of, numbersOf(variants.flatMap(rowsOf), of).at(-1) ?? 0)
  const series = variants.map((variant, at) => ({
    ...namesOf(variant),
    points: [...Map.groupBy(pairs[at] ?? [], ({ x }) => placeOf(x))]
      .map(([x, group]) => ({ x, y: factor * mean(group.map(({ y }) => y)) }))
      .sort((one, other) => one.x - other.x)
  }))
  const y = {
    label: labels.has(of) ? fieldLabel(of, unit, labels) : metricLabel(`${of}.mean`, unit)
  }
  return {
    note: 'Means of the rows.',
    kind: axis.names ? 'points' : 'marked lines',
    x: axis,
    y,
    series
  }
}

/**
 * The rows of one run that have both columns. Times count from its first row, so that runs can be
 * pooled.
 */
function pairsOf(rows: readonly ObjectRow[], of: string, by: string): { x: Cell; y: number }[] {
  const start = isTime(by) ? (numbersOf(rows, by)[0] ?? 0) : 0
  return rows.flatMap((row) => {
    const [x, y] = [cellAt(row, by), cellAt(row, of)]
    if (x === null || y === null || typeof y === 'string') return []
    return { x: typeof x === 'number' ? x - start : x, y: Number(y) }
  })
}

interface Placed {
  readonly axis: Axis
  placeOf(cell: Cell): number
}

function numericAxis(cells: readonly number[], column: string, labels: Labels): Placed {
  const distinct = Float64Array.from(new Set(cells)).sort()
  const [least = 0, most = 0] = [distinct[0], distinct.at(-1)]
  // A time is in milliseconds, so it gets the unit that a latency would.
  const { unit, factor } = unitFor(isTime(column) ? 'latency' : column, most)
  const width = (most - least) / INTERVALS
  const isExact = distinct.length <= (isTime(column) ? 1 : INTERVALS)
  const grouped = (value: number) =>
    isExact ? value : least + width * Math.round((value - least) / width)
  const label =
    isTime(column) && !labels.has(column)
      ? axisLabel('time', unit)
      : fieldLabel(column, unit, labels)
  const isWhole = factor === 1 && distinct.every(Number.isInteger)
  return { axis: { label, isWhole }, placeOf: (cell) => factor * grouped(Number(cell)) }
}

/** An axis with the most frequent texts, and one last place for all others. */
function namedAxis(cells: readonly Cell[], label: string): Placed {
  const byCount = [...Map.groupBy(cells, cellText)].sort(
    ([, one], [, other]) => other.length - one.length
  )
  const places = new Map(byCount.slice(0, MAX_NAMES).map(([text], at) => [text, at]))
  // A long text keeps its start and its end, because node ids differ only at their ends.
  const names = [...places.keys()].map((text) =>
    (text.length > NAME_LENGTH
      ? `${text.slice(0, NAME_LENGTH / 2)}…${text.slice(-NAME_LENGTH / 2)}`
      : text
    ).replace(/[\p{Cc}\p{Cs}\p{Bidi_Control}]/gu, ' ')
  )
  return {
    axis: { label, names: byCount.length > MAX_NAMES ? [...names, 'all others'] : names },
    placeOf: (cell) => places.get(cellText(cell)) ?? MAX_NAMES
  }
}

function namesOf({ parts: words }: Labelled) {
  return { name: words.join(', '), parts: words }
}
