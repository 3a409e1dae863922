// Finds the reasons not to trust the results of an experiment: a metric that still drifts, a
// percentile of too few values, settings that differ between the overlay model and whole nodes (the
// two "depths"), and what the runners have reported, such as a busy machine.
import { copiesOf } from '../experiment/limits.ts'
import type { Plot } from '../experiment/plots.ts'
import type { Phase, Settings } from '../experiment/settings.ts'
import { differencesFromSimulation } from '../local/differences.ts'
import { hasSteadyState } from '../overlay/churn.ts'
import { figureOf } from './figures.ts'
import { parts as partsOf, percentileOf, shown } from './metrics.ts'
import { cellAt, columnNames, rowsOf } from './objects.ts'
import { mean } from './statistics.ts'
import { columnsOf, metricsOf, type Study, type Variant } from './summary.ts'
import { FOLLOWED_METRICS, type Followed, meanTimeline } from './timeline.ts'

export interface Warning {
  /**
   * `depths`: variants are simulated in ways that do not compare, or a field has no effect.
   * `drift`: a metric was still changing. `samples`: values are missing or too few. `run`:
   * something else happened in a run.
   */
  readonly kind: 'depths' | 'drift' | 'samples' | 'run'
  /** The names of the variants that it applies to. */
  readonly variants: readonly string[]
  /** With the figures of the first of these variants, and what to do. */
  readonly text: string
}

/**
 * A drift is reported if it exceeds `errors` standard errors, and also `share` of the metric's
 * mean. For `success`, the second bound is absolute.
 */
const DRIFT = { errors: 4, share: 0.1, success: 0.02 }
/** With fewer parts of a phase (timeline.ts) that have lookups, noise cannot be estimated. */
const MIN_PARTS = 12
/** A percentile needs this many values beyond it: 500 values for p99. */
const MIN_TAIL = 5
const MAX_NAMED = 3

interface Finding {
  readonly kind: Warning['kind']
  /** Findings of several variants with the same kind and subject become one warning. */
  readonly subject?: string
  readonly text: string
}

export function warningsOf(study: Study): Warning[] {
  const { experiment, variants, on, caveats = [] } = study
  const asked = [...experiment.measure, ...experiment.expect.map(({ metric }) => metric)]
  const reported = [...new Set([...columnsOf(study), ...asked])]
  const present = metricsOf(variants.flatMap(({ results }) => results))
  const unmeasured = asked.filter((metric) => !present.includes(metric)).map(withoutValue)
  const empty = (experiment.plots ?? [])
    .filter((plot) => figureOf(plot, study) === undefined)
    .map(leftOut)
  const unknownColumns = missingColumns(study).map(
    (text): Finding => ({ kind: 'samples', subject: text, text })
  )
  const findings = variants.flatMap((variant) =>
    [
      ...variant.results.flatMap(({ warnings }) =>
        warnings.map((text): Finding => ({ kind: 'run', subject: text.replace(/\d/g, ''), text }))
      ),
      // A crawl has no settings, and visits other nodes as time passes.
      ...(on === 'network'
        ? ignoredInNetwork(variant, study)
        : [
            ...depthsDiffer(variant, study),
            ...replacedByTrace(variant, study),
            ...neverSteady(variant),
            ...drifts(variant),
            ...emptyRuns(variant)
          ]),
      ...thinPercentiles(variant, reported),
      ...unmeasured,
      ...partlyMeasured(variant, asked),
      ...unknownColumns,
      ...empty
    ].map((finding) => ({ ...finding, variant: variant.name }))
  )
  // Findings with the same kind and subject become one warning, which names their variants. The
  // subject of a runner's warning is its text without digits, so that its figures may differ.
  const ofVariants = [
    ...Map.groupBy(findings, ({ kind, subject }) => `${kind} ${subject}`).values()
  ].map((alike) => {
    const { kind, text } = alike[0] as Finding
    const names = [...new Set(alike.map(({ variant }) => variant))]
    const [first, ...others] = names
    const rest = others.length > MAX_NAMED ? `${others.length} more variants` : others.join(', ')
    const where = variants.length === 1 ? '' : `${first}${rest && ` (likewise ${rest})`}: `
    return { kind, variants: names, text: where + text }
  })
  const all = variants.map(({ name }) => name)
  return [...caveats.map((text): Warning => ({ kind: 'run', variants: all, text })), ...ofVariants]
}

/**
 * Notes on why the results of real local nodes may differ from simulated ones. Unlike warnings,
 * they point to no fault.
 */
export function notesOf({
  on,
  variants
}: Pick<Study, 'on'> & { variants: readonly Pick<Variant, 'settings'>[] }): string[] {
  return on === 'local'
    ? [...new Set(variants.flatMap(({ settings }) => differencesFromSimulation(settings)))]
    : []
}

/**
 * The error message if measuring objects have returned no rows because they failed, or lack a
 * column that the file names. Unlike a warning, this fails the command.
 */
export function shortfallOf(study: Study): string | undefined {
  const [failed] = study.variants.flatMap(({ name, results }) =>
    results.flatMap(({ seed, metrics, objects }) =>
      metrics.rows === 0 && objects?.failures.length
        ? `the objects of '${name}' with seed ${seed} failed, and returned no rows`
        : []
    )
  )
  return failed ?? missingColumns(study)[0]
}

/** A sentence for each column that the file names, and that no row has a value for. */
function missingColumns({
  experiment: { measure, expect, plots = [] },
  variants
}: Study): string[] {
  const named = [
    ...measure,
    ...expect.map(({ metric }) => metric),
    ...plots.flatMap(({ of, x = of }) => [of, x])
  ]
  const rows = variants.flatMap(rowsOf)
  return [
    ...new Set(
      named.filter((name) => name.startsWith('rows.')).map((name) => partsOf(name).quantity)
    )
  ]
    .filter((column) => rows.every((row) => cellAt(row, column) === null))
    .map(
      (column) =>
        `${column} is in no collected row (columns: ${columnNames(variants).join(', ') || 'none'})`
    )
}

function partlyMeasured({ results }: Variant, metrics: readonly string[]): Finding[] {
  return metrics.flatMap((metric) => {
    const { length } = results.filter((one) => metric in one.metrics)
    if (length === 0 || length === results.length) return []
    return [
      {
        kind: 'samples',
        subject: `seeds ${metric}`,
        text: `${metric} has a value for only ${length} of ${results.length} seeds.`
      }
    ]
  })
}

function ignoredInNetwork({ name }: Variant, { experiment }: Study): Finding[] {
  const ignored = experiment.ignored?.get(name) ?? []
  return ignored.length === 0
    ? []
    : [{ kind: 'depths', text: `A running network ignores ${ignored.join(', ')}.` }]
}

/**
 * For a file that compares the overlay model with whole nodes: the settings that look shared, but
 * apply to only one of the two depths.
 */
function depthsDiffer({ name, settings }: Variant, { experiment, variants }: Study): Finding[] {
  const texts: string[] = []
  const ignored = experiment.ignored?.get(name) ?? []
  const who = settings.depth === 'nodes' ? 'Whole nodes ignore' : 'The model of the overlay ignores'
  if (ignored.length > 0)
    texts.push(`${who} ${ignored.join(', ')}, so the depths are not compared alike.`)
  const hasObjects = ({ phases }: Settings) => phases.some(({ workload }) => workload.objects > 0)
  const others = variants
    .map((one) => one.settings)
    .filter((one) => one.depth !== settings.depth && hasObjects(one))
  const [own, theirs] = [copiesOf(settings), [...new Set(others.map(copiesOf))]]
  if (
    settings.depth === 'overlay' &&
    hasObjects(settings) &&
    theirs.length > 0 &&
    !theirs.includes(own)
  )
    texts.push(
      `Copies of an object: ${own} in the model (overlay.replicas), but ${theirs.join(' or ')} in whole nodes (quorum.n).`
    )
  return texts.map((text) => ({ kind: 'depths', subject: text, text }))
}

function replacedByTrace({ name, settings }: Variant, { experiment }: Study): Finding[] {
  const replaced = experiment.replaced?.get(name) ?? []
  if (replaced.length === 0) return []
  const text = `churn.trace replaces ${replaced.join(', ')}. On average, it has ${settings.nodes} nodes online while the run is measured.`
  return [{ kind: 'depths', subject: text, text }]
}

function neverSteady({ settings: { phases, nodes } }: Variant): Finding[] {
  if (phases.every(({ churn }) => churn.start === 'fresh' || hasSteadyState(churn, nodes)))
    return []
  const text =
    'This churn has no steady state, because its sessions or absences have no finite mean. So it starts fresh, and slows down as the run continues. Write churn.start: fresh, or a Pareto shape above 1.'
  return [{ kind: 'drift', subject: 'start', text }]
}

/** The first metric that drifts, in each measured phase. */
function drifts({ results, settings: { phases, depth } }: Variant): Finding[] {
  return meanTimeline(results).flatMap(({ phase, means }) => {
    const [drift] = FOLLOWED_METRICS.flatMap((metric) => driftOf(metric, means[metric]) ?? [])
    if (drift === undefined) return []
    const { name } = phases[phase] as Phase
    const when = name === 'measured' ? 'while it is measured' : `in the phase '${name}'`
    const advice = adviceFor(drift, phases[phase] as Phase, depth)
    return [{ kind: 'drift', subject: String(phase), text: `${drift} ${when}. ${advice}` }]
  })
}

function adviceFor(
  drift: string,
  { failures, joins, workload, churn }: Phase,
  depth: Settings['depth']
): string {
  if (failures + joins > 0)
    return 'The network is not steady after its failures or joins, so the results depend on the duration.'
  // Unless objects are stored again, or their holders come back, the only steady state is that all
  // are lost.
  const canDecay = workload.objects > 0 && workload.republish === 0 && churn.identity === 'new'
  if (!canDecay || !drift.startsWith('success falls'))
    return 'The network has not settled: give it a longer warm-up (warmup, or a phase with measured: no).'
  const remedy =
    depth === 'nodes'
      ? 'Give them more copies (quorum.n).'
      : 'Store them again (workload.republish).'
  return `Objects are probably being lost or left behind as nodes change, and more warm-up would lose more. ${remedy}`
}

/**
 * Describes the drift of a metric over the parts of a phase, or returns undefined if there is none.
 * It compares the first and the last third of the parts. The lookups of a part share a network, so
 * its mean counts as one value (batch means). Noise is estimated from the differences between
 * neighbouring parts, which a trend hardly raises.
 */
export function driftOf(metric: Followed, parts: readonly (number | null)[]): string | undefined {
  const values = parts.filter((part) => part !== null)
  if (values.length < MIN_PARTS) return undefined
  const third = Math.floor(values.length / 3)
  const [early, late] = [mean(values.slice(0, third)), mean(values.slice(-third))]
  const variance =
    mean(values.slice(1).map((value, at) => (value - (values[at] as number)) ** 2)) / 2
  const error = Math.sqrt((2 * variance) / third)
  const least = metric === 'success' ? DRIFT.success : DRIFT.share * mean(values)
  if (Math.abs(late - early) <= Math.max(least, DRIFT.errors * error)) return undefined
  return `${metric} ${late > early ? 'rises' : 'falls'} from ${shown(metric, early)} to ${shown(metric, late)}`
}

function emptyRuns({ results, settings }: Variant): Finding[] {
  if (results.every(({ metrics }) => metrics.lookups !== 0 || Object.keys(metrics).length > 1))
    return []
  const advice =
    settings.churn.trace === undefined
      ? ''
      : ' Check that churn.trace has sessions in that time, and name their unit in its header, as in start (days).'
  return [
    {
      kind: 'samples',
      subject: 'empty',
      text: `A run has no results, because no node was online while it was measured.${advice}`
    }
  ]
}

function withoutValue(metric: string): Finding {
  const why = metric.includes('own.') ? ': does its function always return undefined?' : '.'
  return { kind: 'samples', subject: metric, text: `${metric} has no value in any run${why}` }
}

function leftOut({ of, name = of }: Plot): Finding {
  const text = `The plot ${name} is left out, because it has no values, or they are nearly all the same.`
  return { kind: 'samples', subject: text, text }
}

function thinPercentiles({ results }: Variant, metrics: readonly string[]): Finding[] {
  return metrics.flatMap((metric) => {
    const percentile = percentileOf(metric)
    // p0 is the minimum.
    if (!percentile) return []
    const fewest = Math.min(...results.flatMap(({ samples }) => samples[metric] ?? []))
    const needed = Math.round((100 * MIN_TAIL) / Math.min(percentile, 100 - percentile))
    if (fewest >= needed) return []
    const text = `${metric} is taken from too few samples: a run has ${fewest}, and needs ${needed}.`
    return [{ kind: 'samples', subject: metric, text }]
  })
}
