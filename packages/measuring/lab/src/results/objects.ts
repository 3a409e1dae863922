// Turns the rows that measuring objects have returned (../objects/collector.ts) into metrics,
// warnings and tables. object-figures.ts plots them.
import type { Cell, FailureRow, ObjectResults, ObjectRow } from '../rows.ts'
import { type Digest, parts, percentileOf, statisticOf } from './metrics.ts'
import { sum } from './statistics.ts'
import { tableOf, type Variant } from './summary.ts'

/** The columns that the lab adds to each row. */
const OF_THE_LAB = ['object', 'collectedMs'] as const
const OF_FAILURES = ['event', 'code', 'message', 'count', 'objects'] as const
/** A run warns of this many groups of failures. */
const MAX_WARNED = 3

export function rowsOf({ results }: Pick<Variant, 'results'>): ObjectRow[] {
  return results.flatMap(({ objects }) => objects?.rows ?? [])
}

/** The objects' own columns, in the order of their appearance. */
export function columnNames(variants: readonly Variant[]): string[] {
  return [...new Set(variants.flatMap(rowsOf).flatMap(({ cells }) => Object.keys(cells)))]
}

/** A row's value in a column, or null. @param column `rows.NAME` */
export function cellAt(row: ObjectRow, column: string): Cell {
  const name = column.slice('rows.'.length)
  if (Object.hasOwn(row.cells, name)) return row.cells[name] ?? null
  const added = OF_THE_LAB.find((one) => one === name)
  return added === undefined ? null : row[added]
}

/** The numbers of a column, sorted. True counts as 1, and false as 0. */
export function numbersOf(rows: readonly ObjectRow[], column: string): Float64Array {
  const cells = rows.map((row) => cellAt(row, column))
  return Float64Array.from(
    cells.filter((cell) => cell !== null && typeof cell !== 'string'),
    Number
  ).sort()
}

/** Adds the metrics of a run's objects to its others. */
export function withObjects(
  digest: Digest,
  objects: ObjectResults | undefined,
  asked: readonly string[]
): Digest {
  if (objects === undefined) return digest
  const { rows, collected, failures, hasAllFailures } = objects
  const [metrics, samples] = [{ ...digest.metrics }, { ...digest.samples }]
  if (collected !== undefined) Object.assign(metrics, { rows: rows.length, collected })
  if (hasAllFailures)
    metrics.errors = sum(failures.map(({ event, count }) => (event === 'collect' ? 0 : count)))
  for (const name of asked.filter((one) => one.startsWith('rows.'))) {
    const { quantity, statistic } = parts(name)
    const numbers = numbersOf(rows, quantity)
    const value = numbers.length === 0 ? Number.NaN : statisticOf(numbers, statistic)
    if (Number.isNaN(value)) continue
    metrics[name] = value
    if (percentileOf(name) !== undefined) samples[name] = numbers.length
  }
  return { ...digest, metrics, samples }
}

export function objectWarnings({
  rows,
  collected,
  failures,
  hasAllFailures,
  withGaps
}: ObjectResults): string[] {
  return [
    ...failures.slice(0, MAX_WARNED).map(failureText),
    failures.length > MAX_WARNED && 'failures.csv has further kinds of failure.',
    !hasAllFailures &&
      'Failures of handlers may be missing. Each node keeps only its own latest ones: name every node with --node, and collect often.',
    withGaps > 0 &&
      `${withGaps} of the objects had dropped all rows of the collection before, and perhaps newer ones: keep rows longer, or collect more often.`,
    collected !== undefined &&
      rows.length === 0 &&
      'No rows were collected. onGet has to return them as a list.'
  ].filter((text) => text !== false)
}

function failureText({ event, code, message, count, objects }: FailureRow): string {
  const what = event === 'collect' ? 'Collecting' : `The ${event} handler`
  return `${what} failed ${count === 1 ? 'once' : `${count} times`}, in ${objects} of the objects. ${code}: ${message}`
}

/** The content of rows.csv and failures.csv, as far as the experiment has them. */
export function objectTables(variants: readonly Variant[]): [file: string, content: string][] {
  const runs = variants.flatMap(({ name, results }) =>
    results.flatMap(({ seed, objects }) =>
      objects === undefined ? [] : { run: [name, seed], ...objects }
    )
  )
  if (runs.length === 0) return []
  const failures = runs.flatMap(({ run, failures }) =>
    failures.map((one) => [...run, ...OF_FAILURES.map((name) => cellText(one[name]))])
  )
  const tables: [string, string][] = [
    ['failures.csv', tableOf([['variant', 'seed', ...OF_FAILURES], ...failures])]
  ]
  if (runs.every(({ collected }) => collected === undefined)) return tables
  const [added, own] = [['variant', 'seed', ...OF_THE_LAB], columnNames(variants)]
  const head = [...added, ...own.map((name) => (added.includes(name) ? `rows.${name}` : name))]
  const rows = runs.flatMap(({ run, rows }) =>
    rows.map(({ object, collectedMs, cells }) => {
      const filled = new Map(Object.entries(cells))
      return [...run, object, collectedMs, ...own.map((name) => cellText(filled.get(name) ?? null))]
    })
  )
  return [['rows.csv', tableOf([head, ...rows])], ...tables]
}

export function cellText(cell: Cell): string {
  return String(cell ?? '')
}
