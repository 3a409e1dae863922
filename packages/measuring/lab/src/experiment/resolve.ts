// Turns the layers of an experiment's variant into the settings of its runs, and reports values
// that do not fit together. read.ts calls it.
//
// A layer (layers.ts) has the values that one place of the file sets, by paths such as
// `churn.sessions.mean`. Each field has its default, overridden by the layers of the top level, the
// variant, the sweep and the phase, in that order.
//
// A variant's `depth` is `overlay` for a model of routing alone, or `nodes` for whole nodes with
// their objects. `on` says where the runs take place (`Place` in limits.ts).
import type { ExperimentDocument } from './document.ts'
import { ALL_FIELDS, FIELDS_OF_PHASES, type Fields } from './field-paths.ts'
import { type Layer, type LayerReader, type LayerValue, merge } from './layers.ts'
import {
  findIgnored,
  findReplaced,
  findUnsupported,
  isIgnoredInNetwork,
  type Place
} from './limits.ts'
import { type OwnProtocols, readParameter } from './own.ts'
import { joinWithOr } from './quantities.ts'
import { FIELDS, type Field, type Phase, type Settings } from './settings.ts'
import type { PhaseLayer, Variant } from './variants.ts'

export interface ResolvedVariant extends Variant {
  readonly settings: Settings
  /** The fields that have no effect at the variant's depth. */
  readonly ignored: readonly string[]
  /** The fields that have no effect because of the variant's trace. */
  readonly replaced: readonly string[]
}

/** The fields that set the magnitude of a distribution, which needs one of them. */
const LENGTHS = ['mean', 'median', 'scale']

export class Resolver {
  readonly #document: ExperimentDocument
  readonly #invalid: ReadonlySet<string>
  readonly #protocols: OwnProtocols
  readonly #on: Place
  /**
   * A value that has no meaning in one variant is a fault only if no other variant uses it. This
   * holds the error message for each value, or undefined once a variant has used it.
   */
  readonly #unused = new Map<LayerValue, string | undefined>()

  constructor({ document, invalid }: LayerReader, protocols: OwnProtocols, on: Place) {
    this.#document = document
    this.#invalid = invalid
    this.#protocols = protocols
    this.#on = on
  }

  resolve(variants: readonly Variant[], phases: readonly PhaseLayer[]): ResolvedVariant[] {
    const modelled = this.#on === 'sim' ? modelledBy(variants) : new Set<LayerValue>()
    const resolved = variants.map((variant) => {
      const base = withImplied(variant.layers)
      const settings = this.#settingsOf(base, phases)
      const written = merge([...variant.layers, ...phases.map(({ layer }) => layer)])
      this.#checkSupport(settings, written, modelled)
      if (this.#on === 'network')
        return {
          ...variant,
          settings,
          replaced: [],
          ignored: this.#ignoredInNetwork(variant, written)
        }
      const ignored = this.#on === 'sim' ? findIgnored(settings, new Set(written.keys())) : []
      return {
        ...variant,
        settings,
        ignored,
        replaced: findReplaced(settings, [...written.keys()])
      }
    })
    for (const [{ line }, fault] of this.#unused)
      if (fault !== undefined) this.#document.addFault(line, fault)
    return resolved
  }

  /**
   * The written fields that have no effect in a running network. Varying such a field is refused,
   * because the results would present random differences as its effect.
   */
  #ignoredInNetwork({ layers: [, ...varied] }: Variant, written: Layer): string[] {
    for (const [path, { line }] of merge(varied))
      if (isIgnoredInNetwork(path))
        this.#document.addFault(
          line,
          `${path} cannot be varied with --on network: the lab controls only its objects`
        )
    return [...written.keys()].filter(isIgnoredInNetwork)
  }

  #settingsOf(base: Layer, phaseLayers: readonly PhaseLayer[]): Settings {
    const { family, parameters } = this.#protocolOf(base)
    const common = { ...this.#values(ALL_FIELDS, base, family), parameters } as Omit<
      Settings,
      'phases'
    >
    const inherited = new Map([...base].filter(([path]) => /^(?:churn|workload)\./.test(path)))
    const written = phaseLayers.map(
      ({ name, layer }) =>
        ({
          name,
          ...this.#values(FIELDS_OF_PHASES, merge([inherited, layer]), family, base)
        }) as Phase
    )
    const phases = written.length > 0 ? written : defaultPhases(common)
    if (common.overlay.static && phases.some(bringsNewNodes))
      this.#document.addFault(
        base.get('overlay.static')?.line ?? 0,
        'with overlay.static, new nodes would never have a table: write churn.identity: same, or leave churn out'
      )
    // A trace is read once, when the run begins, so no phase may name another.
    const replayed =
      common.depth === 'overlay' && this.#on === 'sim' ? common.churn : phases[0]?.churn
    for (const { layer } of phaseLayers)
      for (const name of ['trace', 'format', 'skip'] as const) {
        const given = layer.get(`churn.${name}`)
        if (given !== undefined && given.value !== replayed?.[name])
          this.#document.addFault(
            given.line,
            `a trace lasts for the whole run: write churn.${name} outside phases`
          )
      }
    return { ...common, phases }
  }

  /**
   * Refuses the written fields that the runner does not support. The values in `modelled` (see
   * `modelledBy`) are exempt for whole nodes, which ignore them.
   */
  #checkSupport(settings: Settings, written: Layer, modelled: ReadonlySet<LayerValue>): void {
    const demanded = [...written].flatMap(([path, given]) =>
      settings.depth === 'nodes' && modelled.has(given) ? [] : path
    )
    for (const { path, text } of findUnsupported(settings, this.#on, new Set(demanded)))
      this.#document.addFault(written.get(path)?.line ?? 0, text)
  }

  /**
   * Loads the protocol, and reads its parameters. Its `family` is the built-in protocol whose
   * fields and defaults it has. A user's protocol that extends none has the family `Peer`, which
   * accepts all fields.
   */
  #protocolOf(layer: Layer): {
    readonly family: string
    readonly parameters: Settings['parameters']
  } {
    const { value: name = FIELDS.overlay.protocol.fallback.value, line = 0 } =
      layer.get('overlay.protocol') ?? {}
    const loaded = this.#protocols.load(String(name))
    if ('wrong' in loaded)
      return this.#document.addFault(line, loaded.wrong) ?? { family: 'Peer', parameters: {} }
    const { protocol, declared } = loaded.value
    const parameters: Record<string, number | boolean | string> = {}
    for (const [path, given] of layer) {
      const [group, key = ''] = path.split('.')
      if (group !== 'parameters') continue
      const fallback = Object.hasOwn(declared, key) ? declared[key] : undefined
      if (fallback === undefined) {
        const others = joinWithOr(Object.keys(declared))
        const text = `no protocol of this experiment has the parameter ${key}${others && `; there are ${others}`}`
        // The first message stays, unless this protocol has other parameters that a message can
        // suggest.
        if (!this.#unused.has(given) || (others && this.#unused.get(given)))
          this.#unused.set(given, text)
        continue
      }
      this.#unused.set(given, undefined)
      const outcome = readParameter(given.written, fallback)
      if ('value' in outcome) parameters[key] = outcome.value
      else
        this.#document.addFault(
          given.line,
          `${path} is '${given.written}'; allowed: ${outcome.wrong}`
        )
    }
    return { family: protocol.family, parameters }
  }

  /**
   * The values of all fields, as nested objects.
   * @param outer for a phase: the layer of the variant around it
   */
  #values(fields: Fields, layer: Layer, protocol: string, outer: Layer = layer): object {
    const values = new Map<string, unknown>()
    const nested: Record<string, unknown> = {}
    // The value of a field on which another one depends. A phase takes it from its variant if it
    // has no such field.
    const chosenFor = (path: string): unknown =>
      path === 'overlay.protocol'
        ? protocol
        : (values.get(path) ?? outer.get(path)?.value ?? ALL_FIELDS.get(path)?.fallback.value)
    for (const [path, field] of fields) {
      const given = layer.get(path)
      // A mean, median or scale without a distribution implies an exponential one.
      const fallback = isLengthAlone(path, layer)
        ? 'exponential'
        : defaultOf(field, protocol, values)
      values.set(path, given === undefined ? fallback : given.value)
      put(nested, path.split('.'), values.get(path))
      if (given === undefined) continue
      const fault = this.#whyMeaningless(path, field, chosenFor)
      // A use of the value clears its fault for good. Otherwise the first fault stays (`#unused`).
      if (fault === undefined || !this.#unused.has(given)) this.#unused.set(given, fault)
    }
    this.#checkDistributions(values, layer)
    if (values.get('latency.model') === 'matrix' && values.get('latency.file') === undefined)
      this.#document.addFault(
        layer.get('latency.model')?.line ?? 0,
        'latency.model: matrix needs latency.file'
      )
    return nested
  }

  /**
   * An error message if the field has no meaning with the value that another field has, as
   * `overlay.k` has none with `overlay.protocol: chord`. Otherwise undefined.
   */
  #whyMeaningless(
    path: string,
    { only }: Field<unknown>,
    chosenFor: (path: string) => unknown
  ): string | undefined {
    if (only === undefined) return undefined
    const [other = '', ...fitting] = only
    const chosen = chosenFor(other)
    if (chosen === 'Peer' || fitting.includes(String(chosen)) || this.#invalid.has(other))
      return undefined
    return `${path} has no meaning with ${other}: ${chosen}; it belongs to ${joinWithOr(fitting)}`
  }

  #checkDistributions(values: ReadonlyMap<string, unknown>, layer: Layer): void {
    for (const path of ['churn.sessions', 'churn.absences', 'workload.sizes']) {
      const kind = values.get(`${path}.distribution`)
      const line = layer.get(`${path}.distribution`)?.line ?? 0
      const lengths = LENGTHS.map((name) => `${path}.${name}`)
      if (kind === 'none') continue
      if (lengths.every((one) => values.get(one) === undefined))
        this.#document.addFault(line, `${path} needs ${joinWithOr(lengths)}`)
      const needsShape = kind === 'weibull' || kind === 'pareto' || kind === 'lognormal'
      const shape = values.get(`${path}.shape`) as number | undefined
      if (needsShape && shape === undefined)
        this.#document.addFault(line, `${path}.distribution: ${kind} needs ${path}.shape`)
      if (
        kind === 'pareto' &&
        shape !== undefined &&
        shape <= 1 &&
        values.get(`${path}.mean`) !== undefined
      )
        this.#document.addFault(
          line,
          `a Pareto distribution has no mean unless its shape is above 1: write the median or the scale`
        )
    }
  }
}

/**
 * Merges a variant's layers. If the variant has `collect`, it measures with objects, and gets other
 * defaults: whole nodes, and no requests except those that collect the objects' rows.
 */
function withImplied(layers: readonly Layer[]): Layer {
  const collect = merge(layers).get('collect')
  const implied = new Map<string, LayerValue>(
    collect && [
      ['depth', { ...collect, value: 'nodes' }],
      ['workload.lookups', { ...collect, value: 0 }]
    ]
  )
  return merge([implied, ...layers])
}

/** A default can depend on the protocol, or be the value of an earlier field. */
function defaultOf(
  { fallback }: Field<unknown>,
  protocol: string,
  earlier: ReadonlyMap<string, unknown>
): unknown {
  const { per = {}, like, value } = fallback
  if (Object.hasOwn(per, protocol)) return per[protocol]
  return like === undefined ? value : earlier.get(like)
}

function defaultPhases({
  warmup,
  duration,
  failures,
  churn,
  workload
}: Omit<Settings, 'phases'>): Phase[] {
  return [
    { name: 'warm-up', duration: warmup, measured: false, failures: 0, joins: 0, churn, workload },
    { name: 'measured', duration, measured: true, failures, joins: 0, churn, workload }
  ].filter((phase) => phase.duration > 0)
}

function bringsNewNodes({ churn: { sessions, rate, trace, identity }, joins }: Phase): boolean {
  const hasChurn = sessions.distribution !== 'none' || (rate ?? trace) !== undefined
  return joins > 0 || (identity === 'new' && hasChurn)
}

/**
 * The values of `overlay.*` and `messages.*` that variants of the overlay model use. In a file that
 * compares the model with whole nodes, the whole nodes ignore these instead of refusing them.
 */
function modelledBy(variants: readonly Variant[]): Set<LayerValue> {
  const models = variants
    .map(({ layers }) => withImplied(layers))
    .filter((one) => one.get('depth')?.value !== 'nodes')
  const isOfModel = (path: string) => /^(?:overlay\.(?!protocol)|messages\.)/.test(path)
  return new Set(
    models.flatMap((one) => [...one].flatMap(([path, given]) => (isOfModel(path) ? given : [])))
  )
}

/** Whether a layer sets a distribution's mean or another size, but not the distribution itself. */
function isLengthAlone(path: string, layer: Layer): boolean {
  const [, group] = /^(.+)\.distribution$/.exec(path) ?? []
  return group !== undefined && LENGTHS.some((length) => layer.has(`${group}.${length}`))
}

function put(
  into: Record<string, unknown>,
  [name = '', ...rest]: readonly string[],
  value: unknown
): void {
  if (rest.length === 0) into[name] = value
  else {
    into[name] ??= {}
    put(into[name] as Record<string, unknown>, rest, value)
  }
}
