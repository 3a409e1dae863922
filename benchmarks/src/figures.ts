// Statistics, and the formatting of numbers and tables in benchmark reports.
export { mean, sum } from '../../packages/measuring/lab/src/results/statistics.ts'

/**
 * The value below which `share` of the samples lie; 0.5 is the median. NaN if there are no samples.
 */
export function quantile(samples: ArrayLike<number>, share: number): number {
  const sorted = Float64Array.from(samples).sort()
  return sorted[Math.min(sorted.length - 1, Math.floor(share * sorted.length))] ?? Number.NaN
}

export function median(samples: ArrayLike<number>): number {
  return quantile(samples, 0.5)
}

/** Rounds to three significant figures, because machines are too noisy for more. */
export function figure(value: number): number {
  return Number(value.toPrecision(3))
}

/** Two significant figures, because both operands have a spread. */
export function ratio(dividend: number, divisor: number): number {
  return Number((dividend / divisor).toPrecision(2))
}

export interface Latency {
  readonly p50Ms: number
  readonly p99Ms: number
}

export function latencyOf(samplesMs: ArrayLike<number>): Latency {
  return { p50Ms: figure(median(samplesMs)), p99Ms: figure(quantile(samplesMs, 0.99)) }
}

/** The medians of several rounds, and the spread of each. */
export type Medians<Name extends string> = Readonly<Record<Name, number>> & {
  readonly plusMinus?: Readonly<Partial<Record<Name, number>>>
  readonly wide?: Readonly<Partial<Record<Name, Spread['wide']>>>
}

/** Several rounds as one. */
export function mediansOf<Name extends string>(
  rounds: readonly Readonly<Record<NoInfer<Name>, number>>[],
  ...names: Name[]
): Medians<Name> {
  const each = (part: keyof Spread) =>
    Object.fromEntries(
      names.map((name) => [name, spreadOf(rounds.map((round) => round[name]))[part]])
    )
  return { ...each('median'), plusMinus: each('plusMinus'), wide: each('wide') } as Medians<Name>
}

/** Such as `120 ± 14`. */
export function showMedian<Name extends string>(
  medians: Medians<NoInfer<Name>>,
  name: Name
): string {
  return withSpread(medians[name], medians.plusMinus?.[name], medians.wide?.[name])
}

export function withSpread(
  value: number | undefined,
  plusMinus = 0,
  wide?: Spread['wide']
): string {
  if (wide !== undefined) return `${count(value)} (${wide.map(count).join('–')})`
  return plusMinus > 0 ? `${count(value)} ± ${count(plusMinus)}` : count(value)
}

/** The median of several rounds, and half the distance between the lowest and the highest. */
export interface Spread {
  readonly median: number
  readonly plusMinus: number
  /**
   * The lowest and the highest, if the range exceeds the median. `197 ± 470` would suggest negative
   * rates.
   */
  readonly wide?: readonly [number, number]
}

export function spreadOf(rounds: readonly number[]): Spread {
  const [least, middle, most] = [Math.min(...rounds), median(rounds), Math.max(...rounds)]
  return {
    median: figure(middle),
    plusMinus: Number(((most - least) / 2).toPrecision(2)),
    ...(most - least > Math.abs(middle) && { wide: [figure(least), figure(most)] })
  }
}

/** Such as `120 ± 14`, for the figures of several rounds. A dash if they were not measured. */
export function showRounds(rounds: readonly (number | null | undefined)[]): string {
  const measured = rounds.filter((one) => Number.isFinite(one)) as number[]
  const { median, plusMinus, wide } = spreadOf(measured)
  const isPartial = measured.length > 0 && measured.length < rounds.length
  return `${withSpread(median, plusMinus, wide)}${isPartial ? ` (in ${measured.length} of ${rounds.length})` : ''}`
}

/** How `showRounds` is read. */
export function meaningOfSpread(rounds: number): string {
  return rounds === 1
    ? 'The figures come from a single round.'
    : `A figure with ± is the median of ${rounds} rounds, and half their range.`
}

/** Such as `120 ± 14 (2.4)`, with the multiple of `base` in brackets. */
export function showSpread({ median, plusMinus }: Spread, base: Spread): string {
  return `${count(median)} ± ${count(plusMinus)} (${(median / base.median).toFixed(1)})`
}

/**
 * A number with commas between thousands. NaN and null stand for what was not measured, and become
 * a dash.
 */
export function count(value: number | null | undefined): string {
  if (value == null || !Number.isFinite(value)) return '–'
  const [whole = '', rest] = String(value).split('.')
  const grouped = whole.replace(/\B(?=(\d{3})+$)/g, ',')
  return rest === undefined ? grouped : `${grouped}.${rest}`
}

export function percent(share: number | null): string {
  return share === null || Number.isNaN(share) ? '–' : `${count(figure(100 * share))} %`
}

/** Failures by code, as a cell of a table. */
export function failed(failures: Readonly<Record<string, number>>): string {
  const each = Object.entries(failures).map(([code, times]) => `${count(times)} ${code}`)
  return each.length === 0 ? '0' : each.join(', ')
}

export type Cell = string | number | null | undefined

/** A table of records, whose keys are the heads of the columns. */
export function tableOfRecords(records: readonly Record<string, Cell>[]): string {
  return table(Object.keys(records[0] ?? {}), records.map(Object.values))
}

/** A Markdown table whose columns are aligned, so that it is also readable in a terminal. */
export function table(heads: readonly string[], rows: readonly (readonly Cell[])[]): string {
  const texts = rows.map((row) =>
    row.map((cell) => (typeof cell === 'string' ? cell : count(cell)))
  )
  const widths = heads.map((head, at) =>
    Math.max(3, head.length, ...texts.map((row) => row[at]?.length ?? 0))
  )
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell, at) => (at === 0 ? cell.padEnd(widths[at]!) : cell.padStart(widths[at]!))).join(' | ')} |`
  const rule = widths.map((width, at) =>
    at === 0 ? '-'.repeat(width) : `${'-'.repeat(width - 1)}:`
  )
  return [line(heads), line(rule), ...texts.map(line)].join('\n')
}
