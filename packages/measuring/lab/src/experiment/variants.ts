// Reads the sections of an experiment file that define its runs: `variants`, `sweep` and `seeds`,
// and `phases`, which divides each run. A variant is one configuration to compare with the others.
// A sweep lists several values for a field, and gives one variant for each.
import { isSeq } from 'yaml'
import { type Entry, type ExperimentDocument, scalarText } from './document.ts'
import { ALL_FIELDS, childrenOf, FIELDS_OF_PHASES, fieldAt, unknownField } from './field-paths.ts'
import type { Layer, LayerReader, LayerValue } from './layers.ts'
import { joinWithOr } from './quantities.ts'

export const MAX_RUNS = 10_000
/** The most phases of all variants together. Each phase has settings of its own. */
export const MAX_PHASES = 30_000

export interface Variant {
  readonly name: string
  /** Later layers override earlier ones. */
  readonly layers: readonly Layer[]
  /** The values of the swept fields, as they are written, by path. */
  readonly swept: Readonly<Record<string, string>>
}

export interface PhaseLayer {
  readonly name: string
  readonly layer: Layer
}

/** What the sections `measure`, `expect`, `plots` and `labels` can refer to. */
export interface Scope {
  readonly document: ExperimentDocument
  readonly variants: readonly Variant[]
  /** Returns an error message for an unknown metric. */
  readonly metricFault: (name: string) => string | undefined
}

/**
 * Each named variant with each combination of the swept values. Undefined if there are too many
 * runs.
 * @param seeds how often each variant runs, and the line that says so
 */
export function readVariants(
  reader: LayerReader,
  named: Entry | undefined,
  sweep: Entry | undefined,
  base: Layer,
  seeds: { readonly count: number; readonly line: number }
): Variant[] | undefined {
  const { document } = reader
  let variants: Variant[] = [{ name: '', layers: [base], swept: {} }]
  if (named !== undefined) {
    const entries = isSeq(named.value)
      ? document.addFault(
          named.line,
          "variants is a list; write each name before its fields, without '-'"
        )
      : document.below(named, ['a name for each variant, and its fields'])
    variants = (entries ?? []).map((entry) => {
      const { name, value } = entry
      const fields =
        value === null ? [] : document.below(entry, childrenOf(ALL_FIELDS, ''), `variant ${name}`)
      return { name, layers: [base, reader.layer(fields, ALL_FIELDS)], swept: {} }
    })
  }
  const fields = sweep === undefined ? [] : sweptValues(reader, sweep)
  const factors = [variants.length, seeds.count, ...fields.map(({ length }) => length)]
  // A section with a fault may be empty. It counts as 1, so that the others can still be too large.
  const runs = factors.reduce((product, factor) => product * BigInt(factor || 1), 1n)
  if (runs > MAX_RUNS)
    return document.addFault(
      sweep?.line ?? seeds.line,
      `these are ${runs} runs; allowed are ${MAX_RUNS}`
    )
  for (const values of fields)
    variants = variants.flatMap((before) =>
      values.map(({ name, layers, swept }) => ({
        name: `${before.name} ${name}`.trim(),
        layers: [...before.layers, ...layers],
        swept: { ...before.swept, ...swept }
      }))
    )
  const names = new Set<string>()
  for (const { name } of variants) {
    if (names.has(name))
      document.addFault(sweep?.line ?? 0, `the variant '${name}' would run twice`)
    names.add(name)
  }
  return variants.map((one) => ({ ...one, name: one.name || 'all' }))
}

/**
 * For each swept field, a variant for each of its values. The fields of a group are swept together,
 * as in `quorum: [3/2/2, 3/1/1]`.
 */
function sweptValues(reader: LayerReader, sweep: Entry): Variant[][] {
  const { document } = reader
  const visit = (entry: Entry, prefix: string): Variant[][] => {
    const path = prefix + entry.name
    const items = () => document.items(entry, `a list of values for ${path}`)
    const field = fieldAt(ALL_FIELDS, path)
    if (field !== undefined) {
      const values = items().flatMap(
        ({ value }) => reader.value(path, field, { ...entry, value }) ?? []
      )
      return [
        values.map((given) => ({
          name: nameOf(path, given),
          layers: [new Map([[path, given]])],
          swept: { [path]: given.written }
        }))
      ]
    }
    const children = childrenOf(ALL_FIELDS, `${path}.`)
    if (children.length === 0)
      return document.addFault(entry.line, unknownField(entry.name, prefix, ALL_FIELDS, [])) ?? []
    if (!isSeq(entry.value))
      return document.below(entry, children, path).flatMap((child) => visit(child, `${path}.`))
    // A group of fields with a list of values: each item sets several of its fields at once.
    const groups = items().map((item) => {
      const layer = reader.layer([{ ...item, name: path }], ALL_FIELDS)
      const name = [...layer].map(([child, given]) => nameOf(child, given)).join(',')
      return { name, layers: [layer], swept: { [path]: name } }
    })
    return [groups]
  }
  return document.below(sweep, childrenOf(ALL_FIELDS, '')).flatMap((entry) => visit(entry, ''))
}

/** A swept value in the name of a variant: `k=10`. */
function nameOf(path: string, { written }: LayerValue): string {
  return `${shortName(path)}=${written.replaceAll(' ', '')}`
}

/**
 * The shortest name that identifies a field: `k` for `overlay.k`, but `nat.share`, since other
 * groups have a `share` as well.
 */
function shortName(path: string): string {
  const parts = path.split('.')
  if (parts[0] === 'parameters') return parts[1] as string
  const isAlone =
    [...ALL_FIELDS.keys()].filter((one) => one.split('.').at(-1) === parts.at(-1)).length === 1
  return parts.slice(isAlone ? -1 : -2).join('.')
}

/**
 * The variants whose names have all these words, or all variants without words. If none matches, it
 * reports a fault that ends with `hint`.
 */
export function selectVariants(
  { document, variants }: Scope,
  words: string | undefined,
  line: number,
  hint = ''
): readonly string[] {
  const { names, byWord } = indexes.getOrInsertComputed(variants, indexOf)
  const [first = names, ...others] = words?.split(/\s+/).map((word) => byWord.get(word) ?? []) ?? []
  const sets = others.map((list) => new Set(list))
  const found =
    sets.length === 0 ? first : first.filter((name) => sets.every((set) => set.has(name)))
  if (found.length > 0) return found
  const shown =
    names.length > LISTED ? [...names.slice(0, LISTED), `${names.length - LISTED} more`] : names
  document.addFault(line, `there is no variant '${words}'; there are ${joinWithOr(shown)}${hint}`)
  return found
}

/** The most variants that an error message lists. */
const LISTED = 50

/**
 * Caches the variants by the words in their names. Thousands of expectations and labels may each
 * select from thousands of variants.
 */
const indexes = new WeakMap<readonly Variant[], ReturnType<typeof indexOf>>()

function indexOf(variants: readonly Variant[]) {
  const names = variants.map(({ name }) => name)
  const byWord = new Map<string, string[]>()
  for (const name of names)
    for (const word of new Set(name.split(' '))) byWord.getOrInsert(word, []).push(name)
  return { names, byWord }
}

/** `5` for the seeds 1 to 5, `3..7`, or a list. */
export function readSeeds(document: ExperimentDocument, entry: Entry | undefined): number[] {
  if (entry === undefined) return [1]
  const refuse = (written: string): number[] => {
    document.addFault(
      entry.line,
      `seeds is '${written}'; allowed: how many, such as 5, a range such as 3..7, or a list [1, 2, 5]`
    )
    return []
  }
  const words = document.texts(entry)
  if (words !== undefined) {
    if (words.length === 0 || !words.every((word) => /^\d{1,9}$/.test(word)))
      return refuse(words.join(', '))
    return [...new Set(words.map(Number))]
  }
  const written = scalarText(entry.value) ?? ''
  const [, from = '1', to] = /^(?:(\d{1,9})\s*(?:\.\.|-)\s*)?(\d{1,9})$/.exec(written) ?? []
  const [first, last] = [Number(from), Number(to)]
  if (to === undefined || last < first || last - first >= MAX_RUNS) return refuse(written)
  return Array.from({ length: last - first + 1 }, (_, at) => first + at)
}

export function readPhases(
  reader: LayerReader,
  entry: Entry | undefined,
  base: Layer
): PhaseLayer[] {
  const { document } = reader
  if (entry === undefined) return []
  for (const path of ['warmup', 'duration', 'failures']) {
    const given = base.get(path)
    if (given !== undefined)
      document.addFault(
        given.line,
        `${path} has no meaning beside phases: write it in the phase that it belongs to`
      )
  }
  return document.items(entry, 'a list of phases').map((item, at) => {
    const entries = document.below(item, [...childrenOf(FIELDS_OF_PHASES, ''), 'name'], 'a phase')
    const fields = entries.filter(({ name }) => name !== 'name')
    const layer = reader.layer(fields, FIELDS_OF_PHASES, ['name'])
    return {
      name: document.text(entries.find(({ name }) => name === 'name')) ?? `phase ${at + 1}`,
      layer
    }
  })
}
