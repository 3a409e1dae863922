// Parses and validates an experiment file: YAML with the fields in settings.ts. All errors are reported together, each with its line, the
// given value and the allowed ones.
//
// A variant is one configuration to compare with the others. A sweep lists several values for a field, and gives one variant for each. A
// phase is a part of a run's time. A layer is the set of settings from one of these, or from the top level of the file. A run's settings
// are the defaults, overridden by the top level, the variant, the sweep and the phase, in that order.
import { dirname, resolve } from 'node:path'
import {
  isAlias,
  isMap,
  isScalar,
  isSeq,
  LineCounter,
  type Node,
  parseDocument,
  Scalar,
  type YAMLMap
} from 'yaml'
import { findIgnored, findUnsupported, type Place } from './limits.ts'
import { OwnProtocols, readParameter } from './own.ts'
import {
  type Entry,
  isNamedPlot,
  type Labels,
  type Plot,
  readLabels,
  readPlots,
  type Source
} from './plots.ts'
import { joinWithOr, type Outcome, readAny } from './quantities.ts'
import {
  EXCLUSIVE_FIELDS,
  FIELDS,
  type Field,
  fieldsByPath,
  isProtocolFile,
  PHASE_FIELDS,
  type Phase,
  PUBLISHED,
  type Settings
} from './settings.ts'
import { fieldsForSynonym, valueForSynonym } from './synonyms.ts'

export interface Experiment {
  readonly title: string
  /** Where the published numbers are from. */
  readonly source?: string
  /** What the experiment shows, and why a number is not reached. */
  readonly about?: string
  /** In file order, with all seeds of a variant together. */
  readonly runs: readonly ExperimentRun[]
  /** Names of metrics, besides those that every run has. */
  readonly measure: readonly string[]
  readonly expect: readonly Expectation[]
  /** Without them, the lab chooses the plots. */
  readonly plots?: readonly Plot[]
  readonly labels?: Labels
  /** The absolute paths of the files that it names, by their paths as they are written. */
  readonly files?: ReadonlyMap<string, string>
  /** By variant: the fields that have no effect at its depth, in a file for both depths. */
  readonly ignored?: ReadonlyMap<string, readonly string[]>
}

export interface ExperimentRun {
  /** The variant's name, such as `recursive k=10`, or `all` if there is only one. */
  readonly variant: string
  readonly seed: number
  readonly settings: Settings
  /** The values of the swept fields, as they are written, by path. */
  readonly swept: Readonly<Record<string, string>>
}

/** What a metric should be, averaged over the seeds of a variant. Times are milliseconds, shares are from 0 to 1. */
export interface Expectation {
  readonly metric: string
  /** The variants that it applies to. */
  readonly variants: readonly string[]
  /** The published value, if the file has one rather than bounds. */
  readonly value?: number
  readonly low: number
  readonly high: number
  /** As it is written: `1.926 within 3 %`. */
  readonly text: string
  readonly line: number
  /** Whether it is from the experiment's source. */
  readonly isPublished: boolean
  /** Why the lab is known to miss it. */
  readonly missed?: string
}

/** One error in the file. */
export interface Fault {
  readonly line: number
  readonly text: string
}

export class ExperimentError extends Error {
  readonly faults: readonly Fault[]

  constructor(file: string, faults: readonly Fault[]) {
    super(faults.map(({ line, text }) => `${file}${line > 0 ? `:${line}` : ''}: ${text}`).join('\n'))
    this.name = 'ExperimentError'
    this.faults = faults
  }
}

export const MAX_RUNS = 10_000
const MAX_BYTES = 1_000_000

/**
 * @param file the file's path, for errors and for resolving the files that it names
 * @param metricFault returns an error message for an unknown metric
 * @param on where the experiment will run; settings that are unsupported there are errors
 * @throws ExperimentError
 */
export function readExperiment(
  text: string,
  file: string,
  metricFault: (name: string) => string | undefined = () => undefined,
  on: Place = 'sim'
): Experiment {
  const reader = new Reader(file, metricFault, on)
  const experiment = reader.read(text)
  if (experiment === undefined || reader.faults.length > 0)
    throw new ExperimentError(
      file,
      reader.faults.sort((a, b) => a.line - b.line)
    )
  return experiment
}

/** A field's value in one layer. */
interface LayerValue {
  readonly value: unknown
  readonly written: string
  readonly line: number
}
type Layer = ReadonlyMap<string, LayerValue>

/** One of the values of a swept field, or of a group of fields. */
interface SweptValue {
  readonly name: string
  readonly layer: Layer
  readonly swept: Readonly<Record<string, string>>
}

interface Variant {
  readonly name: string
  readonly layers: readonly Layer[]
  readonly swept: Readonly<Record<string, string>>
}

const ALL = fieldsByPath(FIELDS)
const OF_PHASES = fieldsByPath(PHASE_FIELDS)
export const SECTIONS = [
  'title',
  'source',
  'about',
  'seeds',
  'variants',
  'sweep',
  'phases',
  'measure',
  'expect',
  'plots',
  'labels',
  'files'
]
const LENGTHS = ['mean', 'median', 'scale']
const BOUNDS = ['within', 'above', 'below', 'between']
const NOTES = ['variant', 'published', 'missed']
/** Aliases for the symbols that papers use. */
const SAME: Readonly<Record<string, string>> = { α: 'alpha', N: 'n', R: 'r', W: 'w' }

class Reader {
  readonly faults: Fault[] = []
  readonly #file: string
  readonly #metricFault: (name: string) => string | undefined
  readonly #on: Place
  readonly #protocols = new OwnProtocols()
  readonly #lines = new LineCounter()
  /** Given values, with the reason why no variant so far uses them. Undefined once a variant does. */
  readonly #unused = new Map<LayerValue, string | undefined>()
  /** Fields with invalid values. The fields that depend on them cannot be checked. */
  readonly #invalid = new Set<string>()
  /** The section `files`: where the files are, by the paths that the experiment calls them. */
  readonly #moved = new Map<string, string | undefined>()
  readonly #files = new Map<string, string>()
  /** The parsed document, for resolving YAML aliases. */
  #document: ReturnType<typeof parseDocument> | undefined

  constructor(file: string, metricFault: (name: string) => string | undefined, on: Place) {
    this.#file = file
    this.#metricFault = (name) => this.#protocols.metricFault(name) ?? metricFault(name)
    this.#on = on
  }

  read(text: string): Experiment | undefined {
    if (text.length > MAX_BYTES) return this.#addFault(0, 'the file is longer than 1 MB')
    if (/[\0\uFFFD]/.test(text)) return this.#addFault(0, 'the file is not text in UTF-8: save it as UTF-8')
    const tab = text.split('\n').findIndex((line) => /^ *\t[ \t]*[^\s#]/.test(line))
    if (tab >= 0) return this.#addFault(tab + 1, 'the line begins with a tab: YAML allows only blanks there')
    this.#document = parseDocument(text, { lineCounter: this.#lines, uniqueKeys: false, prettyErrors: false })
    const [error] = this.#document.errors
    if (error !== undefined)
      return this.#addFault(
        this.#lines.linePos(error.pos[0]).line,
        `this is not YAML: ${error.message}${/indent|nested/i.test(error.message) ? ' (are the lines of a group indented alike?)' : ''}`
      )
    const entries = this.#entries(this.#document.contents, 'the file', SECTIONS)
    if (entries === undefined) return undefined
    const sections = new Map(entries.map((entry) => [entry.name, entry]))
    const files = sections.get('files')
    for (const entry of (files && this.#entries(files.value, 'files', ['paths'], files.line)) ?? [])
      this.#moved.set(entry.written ?? entry.name, this.#text(entry))
    const base = this.#layer(
      entries.filter(({ name }) => !SECTIONS.includes(name)),
      ALL,
      SECTIONS
    )
    const phases = this.#phases(sections.get('phases'), base)
    const variants = this.#variants(sections.get('variants'), sections.get('sweep'), base)
    const seeds = this.#seeds(sections.get('seeds'))
    if (variants.length * seeds.length > MAX_RUNS) {
      const { line } = sections.get('sweep') ?? sections.get('seeds') ?? { line: 0 }
      return this.#addFault(line, `these are ${variants.length * seeds.length} runs; allowed are ${MAX_RUNS}`)
    }
    const modelled = this.#on === 'sim' ? modelledBy(variants) : new Set<LayerValue>()
    const settled = variants.map((variant) => ({
      ...variant,
      ...this.#resolveSettings(variant.layers, phases, modelled)
    }))
    for (const [{ line }, text] of this.#unused) if (text !== undefined) this.#addFault(line, text)
    const [source, about] = [this.#text(sections.get('source')), this.#text(sections.get('about'))]
    const [plotted, labelled] = [sections.get('plots'), sections.get('labels')]
    const plots = plotted && readPlots(plotted, this.#sourceOf(variants))
    const metrics = (plots ?? []).flatMap(({ of }) => (isNamedPlot(of) ? [] : of))
    return {
      title:
        this.#text(sections.get('title')) ?? (this.#file.split('/').at(-1) ?? '').replace(/\.ya?ml$/, ''),
      ...(source !== undefined && { source }),
      ...(about !== undefined && { about }),
      runs: settled.flatMap(({ name, swept, settings }) =>
        seeds.map((seed) => ({ variant: name, seed, settings, swept }))
      ),
      measure: [...new Set([...this.#measure(sections.get('measure')), ...metrics])],
      expect: this.#expectations(sections.get('expect'), variants, source !== undefined),
      ...(plots && { plots }),
      ...(labelled && { labels: readLabels(labelled, this.#sourceOf(variants)) }),
      files: this.#files,
      ignored: new Map(settled.map(({ name, ignored }) => [name, ignored]))
    }
  }

  #addFault(line: number, text: string): undefined {
    // Several variants and phases can hit the same error. Report it once.
    if (!this.faults.some((one) => one.line === line && one.text === text)) this.faults.push({ line, text })
  }

  #lineOf(node: unknown): number {
    const range = (node as { range?: readonly number[] } | null | undefined)?.range
    return range === undefined || range === null ? 0 : this.#lines.linePos(range[0] as number).line
  }

  #resolved(node: unknown): Node | null {
    const found =
      isAlias(node) && this.#document !== undefined ? node.resolve(this.#document) : (node as Node)
    return !found || (isScalar(found) && found.value === null) ? null : found
  }

  /** The entries of a mapping. `a.b: 1` is another way to write `a: { b: 1 }`, and stays as it is. */
  #entries(node: unknown, what: string, allowed: readonly string[], line = 1): Entry[] | undefined {
    const map = this.#resolved(node)
    if (!isMap(map)) {
      const written = map === null ? 'empty' : `'${scalarText(map) ?? 'a list'}'`
      return this.#addFault(
        this.#lineOf(map) || line,
        `${what} is ${written}; it needs fields: ${joinWithOr(allowed)}`
      )
    }
    const entries: Entry[] = []
    for (const { key, value } of (map as YAMLMap).items) {
      const written = scalarText(key) ?? ''
      const name = written
        .split('.')
        .map((part) => SAME[part] ?? part)
        .join('.')
      const at = this.#lineOf(key)
      const first = entries.find((one) => one.name === name)
      if (first !== undefined) this.#addFault(at, `'${written}' is repeated, after line ${first.line}`)
      else entries.push({ name, written, line: at, value: this.#resolved(value) })
    }
    return entries
  }

  /** Parses the entries into a layer. */
  #layer(
    entries: readonly Entry[],
    fields: ReadonlyMap<string, Field<unknown>>,
    others: readonly string[] = []
  ): Layer {
    const layer = new Map<string, LayerValue>()
    const visit = (entry: Entry, prefix: string): void => {
      const path = prefix + entry.name
      const field = fieldAt(fields, path)
      if (field !== undefined) {
        const before = layer.get(path)
        if (before !== undefined)
          this.#addFault(entry.line, `'${path}' is repeated, after line ${before.line}`)
        const given = this.#given(path, field, entry)
        if (given !== undefined) layer.set(path, given)
        return
      }
      const inside = childrenOf(fields, `${path}.`)
      if (inside.length === 0) return this.#unknown(entry, prefix, fields, others)
      const triple = path === 'quorum' ? tripleIn(entry.value) : undefined
      if (triple !== undefined) {
        for (const [at, value] of triple.entries())
          visit({ name: 'nrw'[at] as string, line: entry.line, value: new Scalar(value) }, 'quorum.')
        return
      }
      if (isScalar(entry.value)) return this.#suggest(entry, path, fields)
      for (const one of this.#entries(entry.value, path, inside, entry.line) ?? []) visit(one, `${path}.`)
    }
    for (const entry of entries) visit(entry, '')
    for (const rivals of EXCLUSIVE_FIELDS) {
      const both = rivals.filter((path) => layer.has(path))
      if (both.length > 1)
        this.#addFault(layer.get(both[1] as string)?.line ?? 0, `only one of ${joinWithOr(both)} is allowed`)
    }
    return layer
  }

  /** Suggests a field when a section was given a single value, as in `latency: 50 ms`. */
  #suggest({ value, line }: Entry, path: string, fields: ReadonlyMap<string, Field<unknown>>): void {
    const written = scalarText(value) ?? ''
    const fitting = [...fields].filter(
      ([name, field]) => name.startsWith(`${path}.`) && !isText(field) && 'value' in field.read(written)
    )
    const hint =
      fitting.length > 0
        ? `did you mean ${joinWithOr(fitting.map(([name]) => `${name}: ${written}`))}?`
        : `it has the fields ${joinWithOr(childrenOf(fields, `${path}.`))}`
    this.#addFault(line, `${path} is '${written}', but it is a group of fields; ${hint}`)
  }

  #unknown(
    { name: written, line }: Entry,
    around: string,
    fields: ReadonlyMap<string, unknown>,
    others: readonly string[]
  ): void {
    // The name may be a dotted path, such as `overlay.alhpa`.
    const path = around + written
    const group = path.slice(0, path.lastIndexOf('.') + 1)
    const prefix = childrenOf(fields, group).length > 0 ? group : around
    const name = path.slice(prefix.length)
    const allowed = [...childrenOf(fields, prefix), ...(prefix === '' ? others : [])]
    const called = fieldsForSynonym(name).filter(
      (one) => childrenOf(fields, `${one}.`).length > 0 || fields.has(one) || others.includes(one)
    )
    const here = called.filter((one) => one.startsWith(prefix) && !one.slice(prefix.length).includes('.'))
    const typed = allowed.filter((one) => isAlike(one, name)).map((one) => prefix + one)
    const elsewhere = [...fields.keys()].filter((one) => one.split('.').at(-1) === name)
    const below = [...called, ...elsewhere].filter((one) => prefix !== '' && one.startsWith(prefix))
    const intended = [here, typed.slice(0, 1), below, elsewhere, called].find((paths) => paths.length > 0)
    const hint =
      intended === undefined ? `there are ${joinWithOr(allowed)}` : `did you mean ${joinWithOr(intended)}?`
    this.#addFault(line, `there is no field '${path}'; ${hint}`)
  }

  #given(path: string, field: Field<unknown>, { value, line }: Entry): LayerValue | undefined {
    const written = scalarText(value)
    const refuse = (what: string, wrong: string) => {
      this.#invalid.add(path)
      return this.#addFault(
        this.#lineOf(value) || line,
        `${path} is ${what}; allowed: ${field.allowed}${wrong && ` (${wrong})`}`
      )
    }
    const several = `several values belong below 'sweep', as ${path}: [a, b]`
    if (isSeq(value)) return refuse('a list', several)
    if (written === undefined) return refuse(value === null ? 'empty' : 'no single value', '')
    if (written.trim() === '') return refuse('empty', '')
    const outcome = field.read(written)
    if ('wrong' in outcome) {
      const intended = valueForSynonym(path, written)
      if (/^[^,]+(?:, [^,]+)+$/.test(written)) return refuse(`'${written}'`, several)
      return refuse(`'${written}'`, intended === undefined ? outcome.wrong : `did you mean ${intended}?`)
    }
    const isPath = isFile(field) || (path === 'overlay.protocol' && isProtocolFile(written))
    return { value: isPath ? this.#pathOf(written) : outcome.value, written, line }
  }

  /** The absolute path of a file that the experiment names. */
  #pathOf(written: string): string {
    const path = resolve(dirname(this.#file), this.#moved.get(written) ?? written)
    this.#files.set(written, path)
    return path
  }

  #phases(entry: Entry | undefined, base: Layer): { readonly name: string; readonly layer: Layer }[] {
    if (entry === undefined) return []
    for (const path of ['warmup', 'duration', 'failures']) {
      const given = base.get(path)
      if (given !== undefined)
        this.#addFault(
          given.line,
          `${path} has no meaning beside phases: write it in the phase that it belongs to`
        )
    }
    const items = this.#items(entry, 'a list of phases')
    return items.map((item, at) => {
      const fields = [...childrenOf(OF_PHASES, ''), 'name']
      const entries = this.#entries(item, 'a phase', fields, entry.line) ?? []
      const layer = this.#layer(
        entries.filter(({ name }) => name !== 'name'),
        OF_PHASES,
        ['name']
      )
      return { name: this.#text(entries.find(({ name }) => name === 'name')) ?? `phase ${at + 1}`, layer }
    })
  }

  /** Each named variant with each combination of the swept values. */
  #variants(named: Entry | undefined, sweep: Entry | undefined, base: Layer): Variant[] {
    let variants: Variant[] = [{ name: '', layers: [base], swept: {} }]
    if (named !== undefined) {
      const entries = isSeq(named.value)
        ? this.#addFault(named.line, "variants is a list; write each name before its fields, without '-'")
        : this.#entries(named.value, 'variants', ['a name for each variant, and its fields'], named.line)
      variants = (entries ?? []).map(({ name, value, line }) => {
        const fields =
          value === null ? [] : this.#entries(value, `variant ${name}`, childrenOf(ALL, ''), line)
        return { name, layers: [base, this.#layer(fields ?? [], ALL)], swept: {} }
      })
    }
    if (sweep !== undefined)
      for (const values of this.#sweptValues(sweep))
        variants = variants.flatMap((before) =>
          values.map(({ name, layer, swept }) => ({
            name: `${before.name} ${name}`.trim(),
            layers: [...before.layers, layer],
            swept: { ...before.swept, ...swept }
          }))
        )
    const names = new Set<string>()
    for (const { name } of variants) {
      if (names.has(name)) this.#addFault(sweep?.line ?? 0, `the variant '${name}' would run twice`)
      names.add(name)
    }
    return variants.map((one) => ({ ...one, name: one.name || 'all' }))
  }

  /** The values of each swept field. Those of a group are swept together: `quorum: [3/2/2, 3/1/1]`. */
  #sweptValues(sweep: Entry): SweptValue[][] {
    const named = (path: string, { written }: LayerValue) =>
      `${shortName(path)}=${written.replaceAll(' ', '')}`
    const visit = (entry: Entry, prefix: string): SweptValue[][] => {
      const path = prefix + entry.name
      const field = fieldAt(ALL, path)
      const items = () => this.#items(entry, `a list of values for ${path}`)
      if (field !== undefined)
        return [
          items().flatMap((value) => {
            const given = this.#given(path, field, { ...entry, value })
            if (given === undefined) return []
            const layer = new Map([[path, given]])
            return [{ name: named(path, given), layer, swept: { [path]: given.written } }]
          })
        ]
      const inside = childrenOf(ALL, `${path}.`)
      if (inside.length === 0) {
        this.#unknown(entry, prefix, ALL, [])
        return []
      }
      if (isSeq(entry.value))
        return [
          items().map((value) => {
            const layer = this.#layer([{ name: path, line: this.#lineOf(value) || entry.line, value }], ALL)
            const name = [...layer].map(([one, given]) => named(one, given)).join(',')
            return { name, layer, swept: { [path]: name } }
          })
        ]
      return (this.#entries(entry.value, path, inside, entry.line) ?? []).flatMap((one) =>
        visit(one, `${path}.`)
      )
    }
    return (this.#entries(sweep.value, 'sweep', childrenOf(ALL, ''), sweep.line) ?? []).flatMap((one) =>
      visit(one, '')
    )
  }

  /** Applies the layers over the defaults. */
  #resolveSettings(
    layers: readonly Layer[],
    phases: readonly { readonly name: string; readonly layer: Layer }[],
    modelled: ReadonlySet<LayerValue>
  ): { readonly settings: Settings; readonly ignored: readonly string[] } {
    const base = merge(layers)
    const { family, parameters } = this.#protocolOf(base)
    const settings = { ...this.#values(ALL, base, family), parameters } as Omit<Settings, 'phases'>
    const { warmup, duration, failures, churn, workload } = settings
    const own = phases.map(({ name, layer }): Phase => {
      const inherited = [...base].filter(([path]) => /^(?:churn|workload)\./.test(path))
      return {
        name,
        ...(this.#values(OF_PHASES, merge([new Map(inherited), layer]), family, base) as Omit<Phase, 'name'>)
      }
    })
    const usual: Phase[] = [
      { name: 'warm-up', duration: warmup, measured: false, failures: 0, joins: 0, churn, workload },
      { name: 'measured', duration, measured: true, failures, joins: 0, churn, workload }
    ]
    const all = { ...settings, phases: own.length > 0 ? own : usual.filter((phase) => phase.duration > 0) }
    const written = merge([base, ...phases.map(({ layer }) => layer)])
    const isComing = all.phases.some(
      ({ churn: { sessions, rate, trace, identity }, joins }) =>
        joins > 0 ||
        (identity === 'new' && (sessions.distribution !== 'none' || (rate ?? trace) !== undefined))
    )
    if (settings.overlay.static && isComing)
      this.#addFault(
        base.get('overlay.static')?.line ?? 0,
        'with overlay.static, new nodes would never have a table: write churn.identity: same, or leave churn out'
      )
    const demanded = [...written].flatMap(([path, given]) =>
      all.depth === 'nodes' && modelled.has(given) ? [] : path
    )
    for (const { path, text } of findUnsupported(all, this.#on, new Set(demanded)))
      this.#addFault(written.get(path)?.line ?? 0, text)
    return { settings: all, ignored: this.#on === 'sim' ? findIgnored(all, new Set(written.keys())) : [] }
  }

  /** Loads the protocol. Its family is the built-in one whose fields and defaults it has; `Peer` has all fields. */
  #protocolOf(layer: Layer): { readonly family: string; readonly parameters: Settings['parameters'] } {
    const { value: name = FIELDS.overlay.protocol.fallback.value, line = 0 } =
      layer.get('overlay.protocol') ?? {}
    const loaded = this.#protocols.load(String(name))
    if ('wrong' in loaded) return this.#addFault(line, loaded.wrong) ?? { family: 'Peer', parameters: {} }
    const { protocol, declared } = loaded.value
    const parameters: Record<string, number | boolean | string> = {}
    for (const [path, given] of layer) {
      const [group, key = ''] = path.split('.')
      if (group !== 'parameters') continue
      const usual = Object.hasOwn(declared, key) ? declared[key] : undefined
      if (usual === undefined) {
        const others = joinWithOr(Object.keys(declared))
        const text = `no protocol of this experiment has the parameter ${key}${others && `; there are ${others}`}`
        if (!this.#unused.has(given) || (others && this.#unused.get(given))) this.#unused.set(given, text)
        continue
      }
      this.#unused.set(given, undefined)
      const outcome = readParameter(given.written, usual)
      if ('value' in outcome) parameters[key] = outcome.value
      else this.#addFault(given.line, `${path} is '${given.written}'; allowed: ${outcome.wrong}`)
    }
    return { family: protocol.family, parameters }
  }

  #values(
    fields: ReadonlyMap<string, Field<unknown>>,
    layer: Layer,
    protocol: string,
    around: Layer = layer
  ): object {
    const values = new Map<string, unknown>()
    const result: Record<string, unknown> = {}
    for (const [path, { fallback, only }] of fields) {
      const { per = {}, like } = fallback
      const usual = isLengthAlone(path, layer)
        ? 'exponential'
        : Object.hasOwn(per, protocol)
          ? per[protocol]
          : like === undefined
            ? fallback.value
            : values.get(like)
      const given = layer.get(path)
      values.set(path, given === undefined ? usual : given.value)
      put(result, path.split('.'), values.get(path))
      if (given === undefined) continue
      const [other = '', ...intended] = only ?? []
      const chosen =
        other === 'overlay.protocol'
          ? protocol
          : (values.get(other) ?? around.get(other)?.value ?? ALL.get(other)?.fallback.value)
      if (
        only === undefined ||
        chosen === 'Peer' ||
        intended.includes(String(chosen)) ||
        this.#invalid.has(other)
      )
        this.#unused.set(given, undefined)
      else if (!this.#unused.has(given))
        this.#unused.set(
          given,
          `${path} has no meaning with ${other}: ${chosen}; it belongs to ${joinWithOr(intended)}`
        )
    }
    this.#checkTimes(values, layer)
    if (values.get('latency.model') === 'matrix' && values.get('latency.file') === undefined)
      this.#addFault(layer.get('latency.model')?.line ?? 0, 'latency.model: matrix needs latency.file')
    return result
  }

  #checkTimes(values: ReadonlyMap<string, unknown>, layer: Layer): void {
    for (const path of ['churn.sessions', 'churn.absences', 'workload.sizes']) {
      const kind = values.get(`${path}.distribution`)
      const line = layer.get(`${path}.distribution`)?.line ?? 0
      const lengths = LENGTHS.map((name) => `${path}.${name}`)
      if (kind === 'none') continue
      if (lengths.every((one) => values.get(one) === undefined))
        this.#addFault(line, `${path} needs ${joinWithOr(lengths)}`)
      const needsShape = kind === 'weibull' || kind === 'pareto' || kind === 'lognormal'
      const shape = values.get(`${path}.shape`) as number | undefined
      if (needsShape && shape === undefined)
        this.#addFault(line, `${path}.distribution: ${kind} needs ${path}.shape`)
      if (kind === 'pareto' && shape !== undefined && shape <= 1 && values.get(`${path}.mean`) !== undefined)
        this.#addFault(
          line,
          `a Pareto distribution has no mean unless its shape is above 1: write the median or the scale`
        )
    }
  }

  /** `5` for the seeds 1 to 5, `3..7`, or a list. */
  #seeds(entry: Entry | undefined): number[] {
    if (entry === undefined) return [1]
    const refuse = (written: string): number[] => {
      this.#addFault(
        entry.line,
        `seeds is '${written}'; allowed: how many, such as 5, a range such as 3..7, or a list [1, 2, 5]`
      )
      return []
    }
    if (isSeq(entry.value)) {
      const words = entry.value.items.map((item) => scalarText(this.#resolved(item)) ?? '')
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

  #measure(entry: Entry | undefined): string[] {
    if (entry === undefined) return []
    const items = isScalar(entry.value) ? [entry.value] : this.#items(entry, 'a list of metrics')
    return items.flatMap((item) => {
      const name = scalarText(item) ?? ''
      const wrong = this.#metricFault(name)
      if (wrong !== undefined) this.#addFault(this.#lineOf(item) || entry.line, wrong)
      return [name]
    })
  }

  #expectations(entry: Entry | undefined, variants: readonly Variant[], hasSource: boolean): Expectation[] {
    if (entry === undefined) return []
    // A mapping holds one expectation in each entry, a list one in each item.
    const items = isMap(entry.value)
      ? (this.#entries(entry.value, 'expect', ['a metric'], entry.line) ?? []).map((one) => [one])
      : this.#items(entry, 'a list of expectations').map(
          (item) =>
            this.#sentence(item) ??
            this.#entries(item, 'an expectation', ['a metric', ...BOUNDS, ...NOTES], entry.line)
        )
    return items.flatMap((entries) =>
      entries === undefined ? [] : (this.#expectation(entries, variants, hasSource) ?? [])
    )
  }

  /** `success above 95 %` is another way to write `success: above 95 %`. */
  #sentence(item: Node | null): Entry[] | undefined {
    const [, name = '', rest = ''] = /^([^\s<>=]+)\s*=?\s*(.+)$/.exec(scalarText(item) ?? '') ?? []
    return name === '' ? undefined : [{ name, line: this.#lineOf(item), value: new Scalar(rest) }]
  }

  #expectation(
    entries: readonly Entry[],
    variants: readonly Variant[],
    hasSource: boolean
  ): Expectation | undefined {
    const [about, ...surplus] = entries.filter(({ name }) => !BOUNDS.includes(name) && !NOTES.includes(name))
    if (about === undefined) return this.#addFault(entries[0]?.line ?? 0, 'an expectation needs a metric')
    for (const { name, line } of surplus) {
      const isWidth = /^(?:tolerance|error|margin|precision|accuracy|deviation)$/i.test(name)
      const hint = isWidth
        ? "did you mean 'within'?"
        : `there are ${joinWithOr([...BOUNDS, ...NOTES])}, and one metric`
      this.#addFault(line, `'${name}' is not allowed here; ${hint}`)
    }
    const { name: metric, line } = about
    const wrong = this.#metricFault(metric)
    if (wrong !== undefined) return this.#addFault(line, wrong)
    const bounds = entries.filter(({ name }) => BOUNDS.includes(name))
    const text = [this.#written(about), ...bounds.map((one) => `${one.name} ${this.#written(one)}`)]
      .join(' ')
      .trim()
    const range = boundsOf(text)
    if ('wrong' in range)
      return this.#addFault(
        line,
        `${metric} is '${text}'; allowed: 1.9 within 3 %, above 95 %, below 2 s, between 1 s and 2 s (${range.wrong})`
      )
    const chosen = this.#text(entries.find(({ name }) => name === 'variant'))
    const intended = this.#select(variants, chosen, line)
    if (intended.length === 0) return undefined
    const published = entries.find(({ name }) => name === 'published')
    const isPublished = published ? this.#given('published', PUBLISHED, published)?.value === true : hasSource
    const missed = this.#text(entries.find(({ name }) => name === 'missed'))
    const notes = { isPublished, ...(missed !== undefined && { missed }) }
    return { metric, variants: intended, ...range.value, text, line, ...notes }
  }

  /** The variants whose names have all these words. Without words, all variants. */
  #select(variants: readonly Variant[], words: string | undefined, line: number, hint = ''): string[] {
    const names = variants.map(({ name }) => name)
    const found = names.filter(
      (name) => words?.split(/\s+/).every((word) => name.split(' ').includes(word)) ?? true
    )
    if (found.length === 0)
      this.#addFault(line, `there is no variant '${words}'; there are ${joinWithOr(names)}${hint}`)
    return found
  }

  #sourceOf(variants: readonly Variant[]): Source {
    return {
      variants,
      entries: ({ name, value, line }, allowed) => this.#entries(value, name, allowed, line) ?? [],
      items: (entry, what) =>
        isScalar(entry.value)
          ? [entry]
          : this.#items(entry, what).map((value) => ({
              ...entry,
              value,
              line: this.#lineOf(value) || entry.line
            })),
      text: (entry) => this.#text(entry),
      select: (words, line, hint) => this.#select(variants, words, line, hint),
      metricFault: this.#metricFault,
      addFault: (line, text) => this.#addFault(line, text)
    }
  }

  /** A single value, or the two of `between: [1 s, 2 s]`. */
  #written({ value }: Entry): string {
    if (isSeq(value)) return value.items.map((item) => scalarText(this.#resolved(item)) ?? '').join(' and ')
    return scalarText(value) ?? ''
  }

  #text(entry: Entry | undefined): string | undefined {
    if (entry === undefined) return undefined
    const text = scalarText(entry.value)?.trim()
    if (text === undefined || text === '') return this.#addFault(entry.line, `${entry.name} needs a text`)
    return text
  }

  #items({ name, value, line }: Entry, what: string): (Node | null)[] {
    if (isSeq(value) && value.items.length > 0) return value.items.map((item) => this.#resolved(item))
    return this.#addFault(line, `${name} needs ${what}, such as [a, b]`) ?? []
  }
}

/** The values that tell the overlay model how nodes behave. Whole nodes in the same file decide that themselves, and do not refuse them. */
function modelledBy(variants: readonly Variant[]): Set<LayerValue> {
  const models = variants
    .map(({ layers }) => merge(layers))
    .filter((one) => one.get('depth')?.value !== 'nodes')
  const isOfModel = (path: string) => /^(?:overlay\.(?!protocol)|messages\.)/.test(path)
  return new Set(models.flatMap((one) => [...one].flatMap(([path, given]) => (isOfModel(path) ? given : []))))
}

/** All parameters share one field, since only the protocol knows their names. */
function fieldAt(fields: ReadonlyMap<string, Field<unknown>>, path: string): Field<unknown> | undefined {
  return fields.get(path.replace(/^parameters\.[^.]+$/, 'parameters.NAME'))
}

/** Merges layers. Later ones override earlier ones. */
function merge(layers: readonly Layer[]): Layer {
  const merged = new Map<string, LayerValue>()
  for (const layer of layers)
    for (const [path, given] of layer) {
      for (const rival of EXCLUSIVE_FIELDS.find((group) => group.includes(path)) ?? []) merged.delete(rival)
      merged.set(path, given)
    }
  return merged
}

/** N, R and W as Dynamo's authors write them: `3/2/2`, `(3, 2, 2)`, `N=3, R=2, W=2`, or a list. */
function tripleIn(node: unknown): string[] | undefined {
  const written = isSeq(node) ? node.items.map((item) => scalarText(item) ?? '').join('/') : scalarText(node)
  return /^\(?\s*(?:N\s*=)?\s*(\d+)\s*[/,]\s*(?:R\s*=)?\s*(\d+)\s*[/,]\s*(?:W\s*=)?\s*(\d+)\s*\)?$/i
    .exec(written ?? '')
    ?.slice(1)
}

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
  if (wrong !== undefined && 'wrong' in wrong) return { wrong: wrong.wrong }
  const [first = 0, second = 0] = read.map((one) => ('value' in one ? one.value : 0))
  if (word !== 'within' && value !== '') return { wrong: `'${value}' has no meaning before '${word}'` }
  if (word === 'above') return { value: { low: first, high: Number.POSITIVE_INFINITY } }
  if (word === 'below') return { value: { low: Number.NEGATIVE_INFINITY, high: first } }
  if (word === 'between') {
    if (parts.length !== 2 || second < first) return { wrong: 'it needs a lower and an upper bound' }
    return { value: { low: first, high: second } }
  }
  const max = rest.trim().endsWith('%') ? Math.abs(first) * second : second
  return { value: { value: first, low: first - max, high: first + max } }
}

/** Whether a layer sets a distribution's mean or another size, but not the distribution itself. */
function isLengthAlone(path: string, layer: Layer): boolean {
  const [, group] = /^(.+)\.distribution$/.exec(path) ?? []
  return group !== undefined && LENGTHS.some((length) => layer.has(`${group}.${length}`))
}

/** `k` for `overlay.k`, but `nat.share`, since adversaries have a share as well. */
function shortName(path: string): string {
  const parts = path.split('.')
  if (parts[0] === 'parameters') return parts[1] as string
  const isAlone = [...ALL.keys()].filter((one) => one.split('.').at(-1) === parts.at(-1)).length === 1
  return parts.slice(isAlone ? -1 : -2).join('.')
}

/** Whether a field takes any text. */
function isText(field: Field<unknown>): boolean {
  return 'value' in field.read('any text')
}

function isFile({ allowed }: Field<unknown>): boolean {
  return allowed === 'the path of a file'
}

/** The names directly below a prefix. */
function childrenOf(fields: ReadonlyMap<string, unknown>, prefix: string): string[] {
  const inside = [...fields.keys()].filter((path) => path.startsWith(prefix))
  return [...new Set(inside.map((path) => path.slice(prefix.length).split('.')[0] as string))]
}

function put(into: Record<string, unknown>, [name = '', ...rest]: readonly string[], value: unknown): void {
  if (rest.length === 0) into[name] = value
  else {
    into[name] ??= {}
    put(into[name] as Record<string, unknown>, rest, value)
  }
}

/** The scalar's source text, so that YAML does not reinterpret `0x10` and `010`. */
function scalarText(node: unknown): string | undefined {
  if (!isScalar(node) || node.value === null) return undefined
  return typeof node.value === 'string' ? node.value : (node.source ?? String(node.value))
}

/** Whether two words are within one or two typos: insertions, deletions, substitutions or transpositions. */
function isAlike(a: string, b: string): boolean {
  const [one, other] = [a.toLowerCase(), b.toLowerCase()]
  const shorter = Math.min(one.length, other.length)
  const max = shorter < 2 ? 0 : shorter < 4 ? 1 : 2
  let [before, row]: number[][] = [[], Array.from({ length: other.length + 1 }, (_, at) => at)]
  for (let i = 1; i <= one.length; i++) {
    const next = [i]
    for (let j = 1; j <= other.length; j++) {
      const cost = one[i - 1] === other[j - 1] ? 0 : 1
      let min = Math.min((row?.[j] ?? 0) + 1, (next[j - 1] ?? 0) + 1, (row?.[j - 1] ?? 0) + cost)
      const isExchanged = i > 1 && j > 1 && one[i - 1] === other[j - 2] && one[i - 2] === other[j - 1]
      if (isExchanged) min = Math.min(min, (before?.[j - 2] ?? 0) + 1)
      next.push(min)
    }
    ;[before, row] = [row, next]
  }
  return (row?.at(-1) ?? 0) <= max
}
