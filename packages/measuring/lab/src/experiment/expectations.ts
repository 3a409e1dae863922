// Reads two sections of an experiment file: `measure`, which lists further metrics for its runs,
// and `expect`, which says what values the metrics should have.
import { defined } from '@halley/basics'
import { isMap, Scalar } from 'yaml'
import { type Entry, type ExperimentDocument, scalarText } from './document.ts'
import type { LayerReader } from './layers.ts'
import { joinWithOr, type Outcome, readAny } from './quantities.ts'
import { BASIS, PUBLISHED } from './settings.ts'
import { type Scope, selectVariants } from './variants.ts'

/**
 * What a metric should be, averaged over the seeds of a variant. Times are milliseconds, shares are
 * from 0 to 1.
 */
export interface Expectation {
  /** The name of the metric. */
  readonly metric: string
  /** The variants that it applies to. */
  readonly variants: readonly string[]
  /** The published value, if the file has one rather than bounds. */
  readonly value?: number
  /** The lowest value that meets it. */
  readonly low: number
  /** The highest value that meets it. */
  readonly high: number
  /** The expectation as it is written: `1.926 within 3 %`. */
  readonly text: string
  /** Its line in the experiment's file. */
  readonly line: number
  /** Whether the number is quoted from the experiment's `source`, such as a paper. */
  readonly isPublished: boolean
  /** How the number was taken from the source, if the file says so. */
  readonly basis?: Basis
  /** The file's explanation, if the lab is known to miss this expectation. */
  readonly missed?: string
}

export type Basis = 'stated' | 'figure' | 'derived' | 'unchecked'

export const BASES: Readonly<Record<Basis, string>> = {
  stated: 'stated in the text',
  figure: 'read off a figure',
  derived: 'derived',
  unchecked: 'not checked against the source'
}

/** `expected`, `published`, or `published, derived` and the like. */
export function originOf({ isPublished, basis }: Expectation): string {
  if (!isPublished) return 'expected'
  return basis === undefined ? 'published' : `published, ${BASES[basis]}`
}

/** What an expectation can have besides its metric. */
const BOUNDS = ['within', 'above', 'below', 'between']
const NOTES = ['variant', 'published', 'basis', 'missed']

export function readMeasure(entry: Entry | undefined, { document, metricFault }: Scope): string[] {
  if (entry === undefined) return []
  return document.oneOrMore(entry, 'a list of metrics').map(({ value, line }) => {
    const name = scalarText(value) ?? ''
    const wrong = metricFault(name)
    if (wrong !== undefined) document.addFault(document.lineOf(value) || line, wrong)
    return name
  })
}

/**
 * @param hasSource whether the experiment names a source, such as a paper. If so, expectations
 *   count as published unless they say otherwise
 */
export function readExpectations(
  entry: Entry | undefined,
  scope: Scope,
  reader: LayerReader,
  hasSource: boolean
): Expectation[] {
  if (entry === undefined) return []
  const { document } = scope
  // A mapping holds one expectation in each entry, a list one in each item.
  const items = isMap(entry.value)
    ? document.below(entry, ['a metric']).map((one) => [one])
    : document.items(entry, 'a list of expectations').map((item) => entriesOf(item, document))
  return items.flatMap(
    (entries) => (entries && readExpectation(entries, scope, reader, hasSource)) ?? []
  )
}

/**
 * The entries of one expectation. `success above 95 %` is another way to write
 * `success: above 95 %`.
 */
function entriesOf({ value, line }: Entry, document: ExperimentDocument): Entry[] | undefined {
  const [, name = '', rest = ''] = /^([^\s<>=]+)\s*=?\s*(.+)$/.exec(scalarText(value) ?? '') ?? []
  if (name !== '') return [{ name, line, value: new Scalar(rest) }]
  return document.entries(value, 'an expectation', ['a metric', ...BOUNDS, ...NOTES], line)
}

function readExpectation(
  entries: readonly Entry[],
  scope: Scope,
  reader: LayerReader,
  hasSource: boolean
): Expectation | undefined {
  const { document, metricFault } = scope
  const [metricEntry, ...surplus] = entries.filter(
    ({ name }) => !BOUNDS.includes(name) && !NOTES.includes(name)
  )
  if (metricEntry === undefined)
    return document.addFault(entries[0]?.line ?? 0, 'an expectation needs a metric')
  for (const { name, line } of surplus) {
    const isWidth = /^(?:tolerance|error|margin|precision|accuracy|deviation)$/i.test(name)
    const hint = isWidth
      ? "did you mean 'within'?"
      : `there are ${joinWithOr([...BOUNDS, ...NOTES])}, and one metric`
    document.addFault(line, `'${name}' is not allowed here; ${hint}`)
  }
  const { name: metric, line } = metricEntry
  const wrong = metricFault(metric)
  if (wrong !== undefined) return document.addFault(line, wrong)
  // A list is the two values of `between: [1 s, 2 s]`.
  const written = (entry: Entry): string =>
    document.texts(entry)?.join(' and ') ?? scalarText(entry.value) ?? ''
  const bounds = entries.filter(({ name }) => BOUNDS.includes(name))
  const text = [written(metricEntry), ...bounds.map((one) => `${one.name} ${written(one)}`)]
    .join(' ')
    .trim()
  const range = boundsOf(text)
  if ('wrong' in range)
    return document.addFault(
      line,
      `${metric} is '${text}'; allowed: 1.9 within 3 %, above 95 %, below 2 s, between 1 s and 2 s (${range.wrong})`
    )
  const chosen = document.text(entries.find(({ name }) => name === 'variant'))
  const variants = selectVariants(scope, chosen, line)
  if (variants.length === 0) return undefined
  const published = entries.find(({ name }) => name === 'published')
  const isPublished = published
    ? reader.value('published', PUBLISHED, published)?.value === true
    : hasSource
  const missed = document.text(entries.find(({ name }) => name === 'missed'))
  const taken = entries.find(({ name }) => name === 'basis')
  const basis = taken && (reader.value('basis', BASIS, taken)?.value as Basis | undefined)
  return {
    metric,
    variants,
    ...range.value,
    text,
    line,
    isPublished,
    ...defined({ basis, missed })
  }
}

/**
 * Reads `1.9 within 3 %`, `above 95 %`, `below 2 s` or `between 1 s and 2 s`, also with signs such
 * as ± and ≥.
 */
function boundsOf(text: string): Outcome<Pick<Expectation, 'value' | 'low' | 'high'>> {
  const words = text
    .replace(/±|\+\/?-/, ' within ')
    .replace(/^(?:>=?|≥)/, 'above ')
    .replace(/^(?:<=?|≤)/, 'below ')
  const [, value = '', word = '', rest = ''] =
    /^(.*?)\s*\b(within|above|below|between)\b\s*(.*)$/.exec(words) ?? []
  if (word === '') return { wrong: 'how close does it have to be?' }
  const parts = word === 'between' ? rest.split(/\s+(?:and|to)\s+/) : [rest]
  const read = [...(word === 'within' ? [value] : []), ...parts].map(readAny)
  const wrong = read.find((one) => 'wrong' in one)
  if (wrong !== undefined) return wrong
  const [first = 0, second = 0] = read.filter((one) => 'value' in one).map((one) => one.value)
  if (word !== 'within' && value !== '')
    return { wrong: `'${value}' has no meaning before '${word}'` }
  if (word === 'above') return { value: { low: first, high: Number.POSITIVE_INFINITY } }
  if (word === 'below') return { value: { low: Number.NEGATIVE_INFINITY, high: first } }
  if (word === 'between') {
    if (parts.length !== 2 || second < first)
      return { wrong: 'it needs a lower and an upper bound' }
    return { value: { low: first, high: second } }
  }
  // The tolerance. A percentage is relative to the expected value.
  const max = rest.trim().endsWith('%') ? Math.abs(first) * second : second
  return { value: { value: first, low: first - max, high: first + max } }
}
