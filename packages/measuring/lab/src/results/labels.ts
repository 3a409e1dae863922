// The labels in plots: what a paper would call the metrics, fields and variants of an experiment. A
// name that is not listed here is split into its words.
import type { Labels } from '../experiment/plots.ts'
import { parts, percentileOf } from './metrics.ts'

/** The labels of the metrics that have no statistic, such as `.mean`, in their names. */
const WHOLE: Readonly<Record<string, string>> = {
  success: 'successful lookups',
  failed: 'failed lookups',
  found: 'responsible nodes found',
  'found.all': 'lookups that found all nodes',
  'stale.gets': 'stale gets',
  lost: 'requests for objects with lost writes',
  absent: 'gets that found no object',
  stale: 'stale routing entries'
}

const QUANTITIES: Readonly<Record<string, string>> = {
  wait: 'time per lookup',
  hops: 'hops per lookup',
  requests: 'requests per lookup',
  timeouts: 'timeouts per lookup',
  holders: 'holders per object',
  missed: 'missed puts per get',
  versions: 'versions per get',
  numbers: 'number in a reply',
  named: 'round trip to named nodes',
  load: 'requests per node',
  bytes: 'traffic per node',
  bandwidth: 'bandwidth per node',
  traffic: 'request rate per node',
  known: 'in-degree',
  near: 'nearest nodes known',
  stored: 'objects per node',
  lifetime: 'observed lifetime',
  keys: 'keys per node / mean',
  prediction: 'prediction error',
  entries: 'routing table size',
  instructions: 'instructions per node'
}

const STATISTICS: Readonly<Record<string, string>> = {
  min: 'minimum',
  max: 'maximum',
  sd: 'SD of',
  p50: 'median'
}

/** The label of an axis, and the shorter name in a legend if there is one. */
const FIELDS: Readonly<Record<string, readonly [axis: string, legend?: string]>> = {
  warmup: ['warm-up'],
  failures: ['failed nodes', 'failed'],
  loss: ['lost requests', 'loss'],
  bandwidth: ['upload rate'],
  'latency.model': ['latency model'],
  'latency.file': ['round trips'],
  'latency.roundTrip': ['mean round trip', 'RTT'],
  'latency.jitter': ['jitter'],
  'nat.share': ['nodes behind NAT', 'NAT'],
  'adversaries.share': ['adversarial nodes', 'adversaries'],
  'adversaries.beside': ['Sybils per key', 'Sybils'],
  'adversaries.ranges': ['address ranges of adversaries', 'ranges'],
  'odd.share': ['odd nodes'],
  'odd.kind': ['oddity'],
  'quorum.n': ['copies N', 'N'],
  'quorum.r': ['read quorum R', 'R'],
  'quorum.w': ['write quorum W', 'W'],
  'overlay.k': ['bucket size k', 'k'],
  'overlay.b': ['bits per digit b', 'b'],
  'overlay.alpha': ['parallel requests α', 'α'],
  'overlay.paths': ['disjoint paths', 'paths'],
  'overlay.answers': ['answers awaited', 'answers'],
  'overlay.returned': ['contacts per answer'],
  'overlay.timeout': ['request timeout', 'timeout'],
  'overlay.handshake': ['round trips per handshake', 'handshake'],
  'overlay.refresh': ['refresh interval', 'refresh'],
  'overlay.stabilize': ['stabilization interval', 'stabilization'],
  'overlay.fixFingers': ['finger refresh interval', 'fingers'],
  'churn.sessions.mean': ['mean session length', 'sessions'],
  'churn.sessions.median': ['median session length', 'sessions'],
  'churn.absences.mean': ['mean absence', 'absences'],
  'churn.absences.median': ['median absence', 'absences'],
  'churn.graceful': ['graceful departures', 'graceful'],
  'workload.every': ['time between a node’s requests', 'interval'],
  'workload.rate': ['request rate', 'rate'],
  'workload.timeout': ['lookup timeout'],
  'workload.popularity': ['Zipf exponent', 'Zipf'],
  'workload.republish': ['republish interval', 'republish'],
  'workload.size': ['object size', 'size']
}

/** `Median latency (ms)` */
export function metricLabel(name: string, unit: string, labels: Labels = new Map()): string {
  const own = ownLabel(name, unit, labels)
  if (own !== undefined) return own
  const { kind, bare, quantity, statistic } = parts(name)
  const count = /^(?:share|bucket)(\d+)$/.exec(statistic)?.[1]
  const before =
    STATISTICS[statistic] ??
    (percentileOf(name) === undefined ? statistic : `p${percentileOf(name)}`)
  const what = QUANTITIES[quantity] ?? words(quantity)
  // For `hops.share3`, `hops per lookup` becomes `lookups with 3 hops`.
  const counted =
    quantity === 'stale'
      ? `stale entries in bucket ${count}`
      : what.replace(
          /^(.*?)(?: per (\w+))?$/,
          (_, one, per) => `${per ? `${per}s` : 'share'} with ${count} ${one}`
        )
  const text = WHOLE[bare] ?? (count === undefined ? `${before} ${what}`.trim() : counted)
  if (kind === undefined) return axisLabel(text, unit)
  return axisLabel(
    text.includes('lookup') ? text.replace('lookup', kind) : `${text} of ${kind}s`,
    unit
  )
}

/** `Mean session length (min)` */
export function fieldLabel(path: string, unit: string, labels: Labels = new Map()): string {
  return ownLabel(path, unit, labels) ?? axisLabel(FIELDS[path]?.[0] ?? words(path), unit)
}

/**
 * `recursive` and `α = 3` for the variant `recursive alpha=3`.
 * @param labels the experiment's own words
 * @param without the swept fields that a plot shows in another way
 */
export function variantLabels(
  { name, swept }: { readonly name: string; readonly swept: Readonly<Record<string, string>> },
  labels: Labels,
  without: readonly string[] = []
): string[] {
  const values = Object.entries(swept)
  // Each swept field has added one word to the name.
  const all = name.split(' ')
  const own = all.slice(0, all.length - values.length)
  // The parts of the label: the variant's own name, and one for each swept field. Each has the
  // `words` of the name that it stands for, and its `text`.
  let found = [
    ...(own.length > 0 ? [{ words: own, text: own.join(' ') }] : []),
    ...values.flatMap(([path, value], at) =>
      without.includes(path)
        ? []
        : { words: [all[own.length + at] ?? ''], text: valueLabel(path, value, labels) }
    )
  ]
  // A label replaces all parts that have one of its words. A label for several words, such as
  // `recursive alpha=3`, takes precedence over the labels for single words.
  for (const [key, text] of [...labels].sort(([one], [other]) => other.length - one.length)) {
    const wanted = key.split(/\s+/)
    const [first, ...others] = found.filter(({ words }) =>
      words.some((word) => wanted.includes(word))
    )
    if (!wanted.every((word) => found.some(({ words }) => words.includes(word)))) continue
    found = found.flatMap((one) =>
      one === first ? { words: [], text } : others.includes(one) ? [] : one
    )
  }
  return found.map(({ text }) => text)
}

function valueLabel(path: string, value: string, labels: Labels): string {
  // The value of a swept group, such as `n=3,r=2`, already names its fields.
  if (value.includes('=')) return value.replaceAll('=', ' = ').replaceAll(',', ', ')
  return `${labels.get(path) ?? FIELDS[path]?.at(-1) ?? words(path)} = ${value}`
}

export function axisLabel(text: string, unit: string): string {
  const capital = /^p\d/.test(text)
    ? text
    : text.replace(/^[a-z]/, (letter) => letter.toUpperCase())
  return withUnit(capital, unit)
}

/**
 * The label that the experiment gives to a name, if any, in its own spelling. The unit is added,
 * because the lab chooses it.
 */
function ownLabel(name: string, unit: string, labels: Labels): string | undefined {
  const text = labels.get(name)
  return text && withUnit(text, unit)
}

function withUnit(text: string, unit: string): string {
  return unit === '' ? text : `${text} (${unit.replace(/^\//, '1/')})`
}

/** `returned to puts` for `overlay.returnedToPuts` */
function words(path: string): string {
  return (
    path
      // The ending of a user's metric is its unit.
      .replace(/(?<=^(?:own|rows)\..+)(?:Ms|Bytes|Share)$/, '')
      .replace(/^(?:overlay|workload|parameters|own|rows)\./, '')
      .replace(/[._]|(?<=[a-z])(?=[A-Z])/g, ' ')
      .toLowerCase()
  )
}
