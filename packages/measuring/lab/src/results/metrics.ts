// The metrics of an experiment: their names in experiment files, summaries and comparisons, and how
// they are computed from the rows that a run reports (../rows.ts). A name has one of these forms:
//
//   latency.p99          a quantity with a statistic: mean, min, max, sd, or a percentile such as
//                        p50 or p99.9
//   hops.share3          the share of the lookups with 3 hops, and likewise for other counts
//   success              a share, which takes no statistic
//   put.latency.p99      the same for one kind of request only: lookup, get or put
//   own.swaps.mean       a quantity that a user's protocol declares
//   rows.silent.p50      a column of the rows that objects have measured (objects.ts)
import { OF_A_COLUMN } from '../experiment/plots.ts'
import type { LookupRow, NodeRow } from '../rows.ts'
import { deviation, type Estimate, mean, quantile, sum } from './statistics.ts'
import { type Period, type Phases, Timeline } from './timeline.ts'

type Values = number | readonly number[] | undefined

interface Quantity<Row> {
  readonly unit: 'ms' | 'bytes' | 'bytes/s' | '/s' | '%' | ''
  readonly text: string
  /**
   * A row's value or values, or undefined if the row does not count. Without this function, the
   * quantity is the row's column of the same name.
   */
  of?(row: Row): Values
}

type Quantities<Row> = Readonly<Record<string, Quantity<Row>>>

const OF_LOOKUPS: Quantities<LookupRow> = {
  latency: {
    unit: 'ms',
    text: 'Time until the answer, of successful lookups.',
    of: ({ ok, ms }) => (ok ? ms : undefined)
  },
  wait: { unit: 'ms', text: 'Time until the end, of all lookups.', of: ({ ms }) => ms },
  stretch: {
    unit: '',
    text: 'Latency relative to the direct path to the node that answered, of successful lookups.',
    of: ({ ok, stretch }) => (ok ? stretch : undefined)
  },
  hops: {
    unit: '',
    text: 'Hops to the answer, of successful lookups.',
    of: ({ ok, hops }) => (ok ? hops : undefined)
  },
  requests: { unit: '', text: 'Requests that a lookup sent.' },
  timeouts: { unit: '', text: 'Requests of a lookup that got no answer.' },
  holders: {
    unit: '',
    text: 'Online nodes that hold the object when a get ends.',
    of: ({ kind, wanted, holders = wanted }) => (kind === 'get' ? holders : undefined)
  },
  missed: { unit: '', text: 'Puts acknowledged before a get began that it missed.' },
  versions: { unit: '', text: 'Concurrent versions that a get returned.' },
  numbers: { unit: '', text: 'Numbers that an object’s program answered.' },
  named: { unit: 'ms', text: 'Round trips from the asking node to those that a program named.' }
}

const OF_NODES: Quantities<NodeRow> = {
  load: {
    unit: '',
    text: 'Requests that a node answered in one session. With churn, compare `traffic.` instead.',
    of: ({ served }) => served
  },
  bytes: {
    unit: 'bytes',
    text: 'Bytes that a node sent and received in one session. With churn, compare `bandwidth.` instead.',
    of: ({ sentBytes, receivedBytes }) => sentBytes + receivedBytes
  },
  bandwidth: {
    unit: 'bytes/s',
    text: 'Bytes that a node sent and received per second.',
    of: ({ ms, sentBytes, receivedBytes }) =>
      ms ? ((sentBytes + receivedBytes) * 1_000) / ms : undefined
  },
  traffic: {
    unit: '/s',
    text: 'Requests that a node answered per second.',
    of: ({ ms, served }) => (ms && Number.isFinite(served) ? (served * 1_000) / ms : undefined)
  },
  known: { unit: '', text: 'A node’s in-degree in the routing tables, at the end.' },
  near: {
    unit: '',
    text: 'How many of the k nodes nearest to a node are in its routing table. For Pastry: of those that belong in its leaf set.'
  },
  stored: { unit: '', text: 'Objects that a node holds.' },
  lifetime: {
    unit: 'ms',
    text: 'How long an observer sees a node without a break.',
    of: ({ seen }) => seen
  },
  keys: { unit: '', text: 'Keys that a node is responsible for at the end, relative to the mean.' },
  prediction: {
    unit: '%',
    text: 'Median relative error of a node’s round-trip predictions from coordinates.',
    of: ({ misjudged }) => misjudged
  },
  entries: {
    unit: '',
    text: 'Entries in a node’s routing table.',
    of: ({ entries, isTableUnknown }) => (isTableUnknown ? undefined : sum(entries))
  },
  instructions: {
    unit: '',
    text: 'Instructions that programs used on a node.',
    of: ({ instructions = 0 }) => instructions
  }
}

interface Share {
  readonly text: string
  /**
   * What a lookup contributes to the share, from 0 to 1; undefined if it does not count. Absent for
   * the shares that Tally derives.
   */
  of?(row: LookupRow): boolean | number | undefined
}

const SHARES: Readonly<Record<string, Share>> = {
  success: { text: 'Lookups that succeeded.', of: ({ ok }) => ok },
  failed: { text: 'Lookups that did not.' },
  found: {
    text: 'The share of the true nearest nodes, or of the object’s holders, that lookups found. One is enough with `overlay.end: reached`. Gets of lost objects do not count.',
    of: ({ found, wanted }) => (wanted === 0 ? undefined : found / wanted)
  },
  'found.all': {
    text: 'Lookups that found them all.',
    of: ({ found, wanted }) => (wanted === 0 ? undefined : found >= wanted)
  },
  'stale.gets': {
    text: 'Successful gets that missed a put acknowledged before they began.',
    of: ({ missed }) => (missed === undefined ? undefined : missed > 0)
  },
  lost: {
    text: 'Requests at whose end an acknowledged put of their object was on no disk. Only with whole simulated nodes.',
    of: ({ isLost }) => isLost
  },
  absent: {
    text: 'Requests that were told "not found", although their object had been stored.',
    of: ({ error }) => error === 'NOT_FOUND'
  },
  stale: { text: 'Routing table entries whose node is gone. `stale.bucket9`: in bucket 9 alone.' }
}

/**
 * Per-second rates of a node. Their means are time-weighted: a node that stays for an hour counts
 * as much as sixty that stay a minute.
 */
const RATES = ['bandwidth', 'traffic']

const COUNT = 'lookups'
const HOUR = 3_600_000
const MINUTE = 60_000
const KINDS = ['lookup', 'get', 'put'] as const
const STATISTIC = /^(?:mean|min|max|sd|p\d{1,2}(?:\.\d+)?|share\d{1,6})$/
/** The quantities that are counts, and therefore support `shareN`. */
const COUNTED = [
  'near',
  'known',
  'hops',
  'requests',
  'timeouts',
  'holders',
  'stored',
  'entries',
  'load'
]

/** The metrics that every run's summary has. */
const ALWAYS = [
  COUNT,
  'success',
  'latency.mean',
  'latency.p50',
  'latency.p90',
  'latency.p99',
  'hops.mean',
  'requests.mean',
  'timeouts.mean',
  'found',
  'stale',
  'load.mean',
  'load.max',
  'bytes.mean'
]

/** The metrics that are also reported per kind of request, if a run has several kinds. */
const BY_KIND = [COUNT, 'success', 'latency.p50', 'latency.p99']

const OF_OBJECTS = [
  [
    'rows',
    '',
    'Rows that measuring objects returned. With a column and a statistic: `rows.NAME.p50`.'
  ],
  ['collected', 'share', 'Measuring objects that the last collection could read.'],
  ['errors', '', 'Failures of the program’s handlers, including the warm-up.']
] as const

/** Rows for the manual: the name, the unit and a sentence. */
export const METRICS: readonly (readonly [name: string, unit: string, text: string])[] = [
  [COUNT, '', 'Lookups, gets and puts.'],
  ...Object.entries(SHARES).map(([name, { text }]) => [name, 'share', text] as const),
  ...OF_OBJECTS,
  ...Object.entries({ ...OF_LOOKUPS, ...OF_NODES }).map(
    ([name, { unit, text }]) => [`${name}.`, unit === '%' ? 'share' : unit, text] as const
  )
]

/**
 * The error message for an unknown metric, with the valid names. Undefined if the metric exists.
 */
export function metricFault(name: string): string | undefined {
  const { bare, quantity, statistic } = parts(name)
  if (bare === COUNT || Object.hasOwn(SHARES, bare) || /^stale\.bucket\d{1,3}$/.test(bare))
    return undefined
  if (OF_OBJECTS.some(([one]) => one === name)) return undefined
  const isOwn = quantity.startsWith('own.') || name.startsWith('rows.')
  const isKnown =
    isOwn ||
    Object.hasOwn(OF_LOOKUPS, quantity) ||
    (Object.hasOwn(OF_NODES, quantity) && bare === name)
  const isCounted = isOwn || COUNTED.includes(quantity)
  if (isKnown && STATISTIC.test(statistic) && (isCounted || !statistic.startsWith('share')))
    return undefined
  if (isKnown)
    return `${quantity} needs a statistic: ${quantity}.mean, .min, .max, .sd, a percentile such as ${quantity}.p99${
      isCounted ? `, or the share with a number such as ${quantity}.share3` : ''
    }`
  return `there is no metric ${name}; there are ${METRICS.map(([one]) => one).join(', ')}`
}

/** 99 for `latency.p99`. Undefined for a metric that is no percentile. */
export function percentileOf(name: string): number | undefined {
  const { statistic } = parts(name)
  return /^p\d/.test(statistic) ? Number(statistic.slice(1)) : undefined
}

/**
 * Splits a metric's name. `put.latency.p99` has the kind `put`, the quantity `latency` and the
 * statistic `p99`. `bare` is the name without its kind.
 */
export function parts(name: string) {
  const kind = KINDS.find((one) => name.startsWith(`${one}.`))
  const bare = kind === undefined ? name : name.slice(kind.length + 1)
  // The quantity ends at the first dot, or at the second after `own.`. A column's name (`rows.…`)
  // may contain dots, so its statistic is recognised at the end.
  const [, quantity = '', statistic = ''] =
    OF_A_COLUMN.exec(bare) ?? /^(rows\..+|(?:own\.)?[^.]*)\.?(.*)$/s.exec(bare) ?? []
  return { kind, bare, quantity, statistic }
}

/**
 * Formats a value: `622 ms`, `98.77 %`, `1.926 ± 0.004`. An interval that would pass a bound of the
 * metric is given by its ends: `96.3 % (90 to 100)`.
 *
 * @param within the half width of its confidence interval
 */
export function shown(name: string, value: number, within = 0): string {
  return formatted(value, within, readable(name, value), boundsOf(name, value))
}

/**
 * Formats a difference, with its sign. The difference of two shares is in percentage points:
 * `+2.1 ± 3.4 points`.
 */
export function shownDifference(name: string, { mean, within = 0 }: Estimate): string {
  const { unit, factor } = readable(name, mean)
  const [, most] = boundsOf(name, Math.abs(mean))
  const text = formatted(mean, within, { unit: unit === '%' ? 'points' : unit, factor }, [
    -most,
    most
  ])
  return mean > 0 ? `+${text}` : text
}

function formatted(
  value: number,
  within: number,
  { unit, factor }: ReturnType<typeof readable>,
  [least, most]: Interval
): string {
  const [figure, error] = [value * factor, within * factor]
  // The confidence interval determines the significant digits. `usual` is the number of decimals
  // without one. A share near 100 % gets three, so that 99.998 % is not rounded to 100 %.
  const usual =
    factor === 100
      ? value > 0.999
        ? 3
        : 2
      : Math.abs(figure) >= 100
        ? 0
        : Math.abs(figure) >= 10
          ? 1
          : 3
  // With an interval, the decimals show two significant digits of its half width. They are capped
  // at three, or at one more than the larger figure needs.
  const needed = decimalsOf(Math.max(Math.abs(figure), error))
  const digits =
    error === 0 ? Math.max(usual, needed) : Math.min(Math.max(3, needed + 1), decimalsOf(error))
  const text = (one: number, maximumFractionDigits = digits) =>
    one.toLocaleString('en-US', { maximumFractionDigits })
  const withUnit = (figures: string) => `${figures} ${unit}`.trimEnd()
  if (error === 0) return withUnit(text(figure))
  // The form `a ± b` is used only if the rounded figures, added or subtracted, stay within the
  // bounds of the metric. Otherwise the interval is given by its ends.
  const rounded = (one: number) => Number(text(one).replaceAll(',', ''))
  const [from, to] = [least * factor, most * factor]
  const [middle, margin] = [rounded(figure), rounded(error)]
  if (rounded(middle - margin) >= from && rounded(middle + margin) <= to)
    return withUnit(`${text(figure)} ± ${text(error)}`)
  // A mean that would be rounded to a bound, such as 100 %, gets at least its usual decimals.
  const mean = text(figure, middle === from || middle === to ? Math.max(usual, digits) : digits)
  return `${withUnit(mean)} (${text(Math.max(from, figure - error))} to ${text(Math.min(to, figure + error))})`
}

/**
 * The decimal places that show two significant digits, so that a small figure is not printed as 0.
 * Places beyond the 12th would show only rounding errors.
 */
function decimalsOf(size: number): number {
  return Math.min(12, Math.max(0, 1 - Math.floor(Math.log10(size))))
}

type Interval = [low: number, high: number]

/**
 * The range of the values that a metric can have. Only a user's own metrics can be negative, and no
 * share of a whole exceeds 100 %.
 */
export function boundsOf(metric: string, mean: number): Interval {
  const { quantity, statistic } = parts(metric)
  const isOpen =
    /^(?:own|rows)\./.test(quantity) && !statistic.startsWith('share') && unitOf(metric) !== '%'
  const isShare = unitOf(metric) === '%' && quantity !== 'prediction' && mean <= 1
  return [isOpen || mean < 0 ? -Infinity : 0, isShare ? 1 : Infinity]
}

/** The ends of the confidence interval, within the bounds of the metric. */
export function intervalOf(metric: string, { mean, within = 0 }: Estimate): Interval {
  const [least, most] = boundsOf(metric, mean)
  return [Math.max(least, mean - within), Math.min(most, mean + within)]
}

/** The unit for values of this size, and what to multiply them with. */
function readable(name: string, value: number): { readonly unit: string; readonly factor: number } {
  const unit = unitOf(name)
  if (unit === '%') return { unit, factor: 100 }
  if (unit === 'bytes' && Math.abs(value) >= 1_000) return { unit: 'kB', factor: 0.001 }
  if (unit === 'ms' && Math.abs(value) >= HOUR) return { unit: 'h', factor: 1 / HOUR }
  if (unit === 'ms' && Math.abs(value) >= MINUTE) return { unit: 'min', factor: 1 / MINUTE }
  return { unit, factor: 1 }
}

/**
 * The unit and its factor for a plot. They are those of the tables, but long latencies get seconds.
 */
export function unitFor(
  metric: string,
  largest: number
): { readonly unit: string; readonly factor: number } {
  const usual = readable(metric, largest)
  return usual.unit === 'ms' && largest >= 5_000 ? { unit: 's', factor: 0.001 } : usual
}

export function unitOf(name: string): string {
  const { bare, quantity, statistic } = parts(name)
  if (
    bare in SHARES ||
    bare === 'collected' ||
    quantity === 'stale' ||
    statistic.startsWith('share')
  )
    return '%'
  const ending = /^(?:own|rows)\..+(Ms|Bytes|Share)$/.exec(quantity)?.[1]
  if (ending !== undefined) return { Ms: 'ms', Bytes: 'bytes' }[ending] ?? '%'
  return { ...OF_LOOKUPS, ...OF_NODES }[quantity]?.unit ?? ''
}

/** What the summary, the plots and the report need of one run. */
export interface Digest {
  readonly metrics: Readonly<Record<string, number>>
  readonly curves: Curves
  readonly timeline: readonly Period[]
  /** How many values each percentile among the metrics is taken from. */
  readonly samples: Readonly<Record<string, number>>
}

export interface Curves {
  /**
   * 201 evenly spaced quantiles, from the minimum to the maximum, of latency, session length and
   * load per node.
   */
  readonly latency: readonly number[]
  readonly lifetime: readonly number[]
  readonly load: readonly number[]
  /** The share of lookups with 0 hops, 1 hop, and so on. */
  readonly hops: readonly number[]
  /** The share of stale entries by bucket. Null if that bucket has hardly any entries. */
  readonly stale: readonly (number | null)[]
}

const STEPS = 200
/** A bucket with at most this share of the entries of the fullest one would show only noise. */
const THIN = 0.05

/** Takes the rows of one run, and computes its metrics. */
export class Tally {
  readonly #lookups: LookupColumns[] = KINDS.map(() => new LookupColumns())
  readonly #nodes: Columns = {}
  /** The online time of each node whose rates are known. */
  readonly #onlineTimes: number[] = []
  /** By bucket: the entries that are known to be stale or not, and the stale ones. */
  readonly #entries: number[] = []
  readonly #stale: number[] = []
  readonly #timeline: Timeline

  /** @param phases those of the run; a crawl has none */
  constructor(phases: Phases = []) {
    this.#timeline = new Timeline(phases)
  }

  lookup(row: LookupRow): void {
    this.#timeline.add(row)
    this.#lookups[KINDS.indexOf(row.kind)]?.add(row)
  }

  node(row: NodeRow): void {
    addRow(this.#nodes, OF_NODES, row)
    if (row.ms) this.#onlineTimes.push(row.ms)
    for (const [bucket, count] of row.entries.entries()) {
      this.#entries[bucket] = (this.#entries[bucket] ?? 0) + count - (row.unchecked?.[bucket] ?? 0)
      this.#stale[bucket] = (this.#stale[bucket] ?? 0) + (row.stale[bucket] ?? 0)
    }
  }

  /** @param names metrics that the experiment asks for, besides those that every run has */
  digest(names: readonly string[]): Digest {
    const kinds = KINDS.filter((_, at) => (this.#lookups[at]?.size ?? 0) > 0)
    const byKind =
      kinds.length < 2 ? [] : kinds.flatMap((kind) => BY_KIND.map((name) => `${kind}.${name}`))
    const all = new Set([...ALWAYS, ...byKind, ...names])
    /**
     * The sorted values of each quantity. `#metric` fills this, and `#curves` relies on it for the
     * quantities in ALWAYS.
     */
    const sorted = new Map<string, Float64Array>()
    const metrics: Record<string, number> = {}
    const samples: Record<string, number> = {}
    for (const name of all) {
      const value = this.#metric(name, sorted)
      if (value !== undefined && !Number.isNaN(value)) metrics[name] = significant(value, 10)
      const { kind, quantity } = parts(name)
      if (name in metrics && percentileOf(name) !== undefined)
        samples[name] =
          sorted.get(kind === undefined ? quantity : `${kind}.${quantity}`)?.length ?? 0
    }
    return { metrics, curves: this.#curves(sorted), timeline: this.#timeline.periods(), samples }
  }

  #metric(name: string, sorted: Map<string, Float64Array>): number | undefined {
    const { kind, bare, quantity, statistic } = parts(name)
    const columns = this.#lookups.filter((_, at) => kind === undefined || KINDS[at] === kind)
    const total = (count: (one: LookupColumns) => number | undefined) =>
      sum(columns.map((one) => count(one) ?? 0))
    const share = (of: string) =>
      total(({ shares }) => shares[of]?.sum) / total(({ shares }) => shares[of]?.rows)
    if (bare === COUNT) return total(({ size }) => size)
    if (bare === 'failed') return 1 - share('success')
    if (bare === 'stale') return sum(this.#stale) / sum(this.#entries)
    if (Object.hasOwn(SHARES, bare)) return share(bare)
    if (quantity === 'stale') {
      const bucket = Number(statistic.replace('bucket', ''))
      return (this.#stale[bucket] ?? 0) / (this.#entries[bucket] ?? 0)
    }
    if (RATES.includes(quantity) && statistic === 'mean') {
      const rates = this.#nodes[quantity] ?? []
      // Real nodes may not report what they have served.
      if (rates.length < this.#onlineTimes.length) return undefined
      return (
        sum(rates.map((rate, at) => rate * (this.#onlineTimes[at] as number))) /
        sum(this.#onlineTimes)
      )
    }
    const key = kind === undefined ? quantity : `${kind}.${quantity}`
    const numbers = sorted.get(key) ?? this.#sorted(columns, quantity)
    sorted.set(key, numbers)
    return numbers.length === 0 ? undefined : statisticOf(numbers, statistic)
  }

  #sorted(columns: readonly LookupColumns[], quantity: string): Float64Array {
    const numbers = this.#nodes[quantity] ?? columns.flatMap((one) => one.numbers[quantity] ?? [])
    return Float64Array.from(numbers).sort()
  }

  #curves(sorted: ReadonlyMap<string, Float64Array>): Curves {
    const steps = (numbers: Float64Array = new Float64Array()) =>
      numbers.length === 0
        ? []
        : Array.from({ length: STEPS + 1 }, (_, at) => significant(quantile(numbers, at / STEPS)))
    const hops: number[] = []
    const each = sorted.get('hops') ?? []
    for (const count of each) hops[count] = (hops[count] ?? 0) + 1 / each.length
    return {
      latency: steps(sorted.get('latency')),
      lifetime: steps(sorted.get('lifetime') ?? this.#sorted([], 'lifetime')),
      load: steps(sorted.get('load')),
      hops: Array.from(hops, (share = 0) => significant(share)),
      stale: this.#entries.map((count, at) =>
        count <= THIN * Math.max(...this.#entries.filter(Boolean))
          ? null
          : significant((this.#stale[at] ?? 0) / count)
      )
    }
  }
}

/**
 * The lookups of one kind, stored by column: a million rows as objects would take ten times the
 * memory.
 */
class LookupColumns {
  readonly numbers: Columns = {}
  /** For each share: what the lookups have contributed, and how many of them count. */
  readonly shares = Object.fromEntries(
    Object.keys(SHARES).map((name) => [name, { sum: 0, rows: 0 }])
  )
  size = 0

  add(row: LookupRow): void {
    this.size++
    addRow(this.numbers, OF_LOOKUPS, row)
    for (const name in SHARES) {
      const [value, share] = [SHARES[name]?.of?.(row), this.shares[name]]
      if (value === undefined || share === undefined) continue
      share.sum += Number(value)
      share.rows++
    }
  }
}

/** The values of each quantity. */
type Columns = Record<string, number[]>

/** Adds a row's values of these quantities, and of those that its protocol declares. */
function addRow<Row extends LookupRow | NodeRow>(
  columns: Columns,
  quantities: Quantities<Row>,
  row: Row
): void {
  const add = (name: string, value: Values): void => {
    columns[name] ??= []
    for (const one of typeof value === 'number' ? [value] : (value ?? []))
      if (Number.isFinite(one)) columns[name].push(one)
  }
  for (const name in quantities) {
    const of = quantities[name]?.of
    add(name, (of === undefined ? Reflect.get(row, name) : of(row)) as Values)
  }
  for (const name in row.own) add(`own.${name}`, row.own[name])
}

export function statisticOf(sorted: Float64Array, statistic: string): number {
  if (statistic.startsWith('share')) {
    const wanted = Number(statistic.slice('share'.length))
    return sorted.reduce((count, one) => count + (one === wanted ? 1 : 0), 0) / sorted.length
  }
  if (statistic === 'mean') return mean(sorted)
  if (statistic === 'sd') return deviation(sorted)
  const percentile = { min: 0, max: 100 }[statistic] ?? Number(statistic.slice(1))
  return quantile(sorted, percentile / 100)
}

/** Six digits are more than any figure shows, and keep the files short. */
function significant(value: number, digits = 6): number {
  return Number(value.toPrecision(digits))
}
