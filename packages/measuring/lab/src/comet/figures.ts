// Builds the four figures of the Comet paper (Geambasu and others, OSDI 2010) from the measurements
// of evaluation.ts. Each number that is quoted from the paper has a `basis`, which says whether the
// text states it, or it was read off a figure or derived.
import { BASES, type Basis } from '../experiment/expectations.ts'
import { cdfOf } from '../results/object-figures.ts'
import type { Expected, Figure, Series } from '../results/plot.ts'
import { mean, quantile } from '../results/statistics.ts'
import type { Latency, Memory, Throughput } from './one-node.ts'

/**
 * A number from the paper, and the range of Halley's results for it. The range covers the swept
 * settings, or the rounds of a benchmark.
 */
export interface Compared {
  readonly what: string
  readonly paper: number
  readonly basis: Basis
  /** The basis in words, with what else a reader has to know. */
  readonly source: string
  readonly low: number
  readonly high: number
}

/** One figure of the paper, with the numbers that are compared for it. */
export interface Part {
  readonly figure: Figure
  readonly compared: readonly Compared[]
}

/** The values of one variant in milliseconds, of all its seeds, sorted. */
export interface Sample {
  readonly name: string
  readonly values: Float64Array
}

type Quoted = Pick<Compared, 'paper' | 'basis' | 'source'>

function quote(paper: number, basis: Basis, detail?: string): Quoted {
  return {
    paper,
    basis,
    source: detail === undefined ? BASES[basis] : `${BASES[basis]}: ${detail}`
  }
}

/** The turns of the long handler's loop (one-node.ts), whose rate is compared with the paper's. */
const LONG_TURNS = 100_000

const PAPER = {
  ratePercentLost: quote(60, 'stated', '1.4 M against 3.5 M a second, on 8 threads'),
  rate: {
    plain: quote(1_116_000, 'figure', 'one thread'),
    empty: quote(336_000, 'figure', 'one thread'),
    long: quote(704, 'derived', 'an eighth of a figure’s point for 8 threads')
  },
  p90Ms: new Map([
    [100, quote(0.3, 'stated', '8 in flight, on 8 threads')],
    [1_000_000, quote(13, 'stated', '8 in flight, on 8 threads')]
  ]),
  memoryPercentAdded: quote(27, 'stated', '30,000 short values'),
  objectBytes: quote(1_900, 'derived', 'from points in a figure'),
  medianHours: {
    inside: quote(3.1, 'stated', 'the simulation takes it as its input'),
    outside: quote(0.5, 'stated')
  },
  roundTripMs: {
    proximity: { 50: quote(47, 'stated'), 75: quote(83, 'figure') },
    random: { 50: quote(72, 'stated'), 75: quote(194, 'figure') }
  },
  roundTripPercentSaved: quote(35, 'stated')
}

const HOUR = 3_600_000
/** How long the measuring object follows a node (experiments/comet/lifetimes.aso.js). */
const FOLLOWED_HOURS = 12

const published = (x: number, y: number): Expected => ({ x, y, isPublished: true })

function compare(what: string, quoted: Quoted, found: readonly number[]): Compared {
  return { what, ...quoted, low: Math.min(...found), high: Math.max(...found) }
}

const loopOf = (turns: number) => `loop of ${turns.toLocaleString('en-US')} turns`

export function throughputPart(all: readonly Throughput[], latencies: readonly Latency[]): Part {
  const ratesOf = (turns: number | undefined) => all.find((one) => one.turns === turns)!.rates
  const [plain, empty, long] = [ratesOf(undefined), ratesOf(0), ratesOf(LONG_TURNS)]
  const { rate } = PAPER
  // A logarithmic axis has no zero.
  const pointOf = (turns: number, rates: readonly number[]) => ({
    x: Math.max(1, turns),
    y: mean(rates),
    low: Math.min(...rates),
    high: Math.max(...rates)
  })
  const series: Series[] = [
    {
      name: 'object',
      points: all.flatMap(({ turns, rates }) => (turns === undefined ? [] : pointOf(turns, rates))),
      expected: [published(1, rate.empty.paper), published(LONG_TURNS, rate.long.paper)]
    },
    { name: 'plain value', points: [pointOf(0, plain)], expected: [published(1, rate.plain.paper)] }
  ]
  return {
    figure: {
      name: 'figure-2a-throughput',
      title: 'Figure 2a: throughput',
      note: 'One node in memory, with 8 gets in flight; the range of three rounds. A get takes Halley’s whole request path. Both systems run the same loop, whose turns the paper calls instructions. The shortest handler is drawn at 1. The paper’s points are not in its text: they are read off its figure, for one thread of a Xeon of 2010. The last is an eighth of that for 8 threads.',
      kind: 'marked lines',
      x: { label: 'Turns of the handler’s loop', scale: 'log' },
      y: { label: 'Gets per second of CPU', scale: 'log', to: 3 * rate.plain.paper },
      series
    },
    compared: [
      compare('gets per CPU second, plain value', rate.plain, plain),
      compare('gets per CPU second, shortest handler', rate.empty, empty),
      compare(`gets per CPU second, ${loopOf(LONG_TURNS)}`, rate.long, long),
      compare(
        'throughput lost to the shortest handler (%)',
        PAPER.ratePercentLost,
        empty.map((one, round) => 100 * (1 - one / plain[round]!))
      ),
      ...latencies.map(({ turns, p90Ms }) =>
        compare(
          `p90 latency, one get per thread, ${loopOf(turns)} (ms)`,
          PAPER.p90Ms.get(turns)!,
          p90Ms
        )
      )
    ]
  }
}

export function memoryPart(all: readonly Memory[]): Part {
  const series = all.map(
    ({ isActive, valueBytes, steps }, at): Series => ({
      name: `${isActive ? 'object' : 'plain value'}, ${valueBytes} bytes`,
      points: steps.map(({ objects, bytes }) => ({ x: objects, y: bytes / 1e6 })),
      expected:
        at > 0
          ? []
          : steps
              .slice(-1)
              .map(({ objects }) => published(objects, (objects * PAPER.objectBytes.paper) / 1e6))
    })
  )
  const fullOf = (isActive: boolean) =>
    all.flatMap((one) => (one.isActive === isActive ? one.steps.slice(-1) : []))
  const [full, plain] = [fullOf(true), fullOf(false)]
  // The paper compares the size of whole processes that store short values. Only the first node was
  // measured alone in its process, so its empty heap is the baseline for both kinds of value.
  const footprintOf = ([short]: typeof full) => all[0]!.emptyBytes + short!.bytes
  return {
    figure: {
      name: 'figure-2b-memory',
      title: 'Figure 2b: memory',
      note: 'Growth of the heap and its buffers in one node in memory, with its caches, for two sizes of value. The paper’s point, 1.9 kB for each object, is derived from its figure.',
      kind: 'marked lines',
      x: { label: 'Objects', isWhole: true },
      y: { label: 'Added memory (MB)' },
      series
    },
    compared: [
      compare(
        'bytes per object with a null handler',
        PAPER.objectBytes,
        full.map(({ objects, bytes }) => bytes / objects)
      ),
      compare('whole heap, objects beyond plain values (%)', PAPER.memoryPercentAdded, [
        100 * (footprintOf(full) / footprintOf(plain) - 1)
      ])
    ]
  }
}

export function lifetimesPart(
  samples: Readonly<Record<'inside' | 'outside', readonly Sample[]>>
): Part {
  const sides = ['inside', 'outside'] as const
  const median = ({ values }: Sample) => quantile(values, 0.5) / HOUR
  // Each side gets two curves: the variants with the shortest and the longest median.
  const series = sides.flatMap((side) => {
    const sorted = samples[side].toSorted((one, other) => median(one) - median(other))
    return [...new Set([sorted[0], sorted.at(-1)] as Sample[])].map(
      ({ values }, at): Series => ({
        name: `${side}, ${at === 0 ? 'shortest' : 'longest'}`,
        points: cdfOf(values, 1 / HOUR).filter(({ x }) => x < FOLLOWED_HOURS),
        expected: at === 0 ? [published(PAPER.medianHours[side].paper, 50)] : []
      })
    )
  })
  return {
    figure: {
      name: 'figure-3-lifetimes',
      title: 'Figure 3: lifetimes of nodes',
      note: 'The swept settings with the shortest and the longest median. Inside is an object on simulated nodes, and outside a model of a prober. The true median of 3.1 h is their input. The object misses the shortest sessions.',
      kind: 'lines',
      x: { label: 'Observed lifetime (h)', from: 0, to: FOLLOWED_HOURS },
      y: { label: 'CDF of lifetimes (%)', from: 0, to: 100 },
      series
    },
    compared: sides.map((side) =>
      compare(
        `median lifetime from ${side} (h)`,
        PAPER.medianHours[side],
        samples[side].map(median)
      )
    )
  }
}

export function trackerPart(samples: readonly Sample[]): Part {
  const trackers = Object.entries(PAPER.roundTripMs).map(([tracker, percentiles]) => ({
    tracker,
    paper: Object.entries(percentiles),
    own: samples.filter(({ name }) => name.startsWith(tracker))
  }))
  const series = trackers.flatMap(({ paper, own }) =>
    own.map(
      ({ name, values }, at): Series => ({
        name: name.replace(/ \S+=/, ', '),
        points: cdfOf(values).filter(({ y }) => y <= 99),
        expected:
          at === 0 ? paper.map(([percentile, ms]) => published(ms.paper, Number(percentile))) : []
      })
    )
  )
  const [near = [], random = []] = trackers.map(({ own }) =>
    own.map(({ values }) => quantile(values, 0.5))
  )
  const saved = near.map((ms, model) => 100 * (1 - ms / random[model]!))
  return {
    figure: {
      name: 'figure-4-tracker',
      title: 'Figure 4: the proximity tracker',
      note: 'Tracker objects on simulated nodes, for each model of round trips, up to p99. The paper measured on PlanetLab. It states the medians, and p75 is read off its figure.',
      kind: 'lines',
      x: { label: 'Round trip to an offered peer (ms)', from: 0 },
      y: { label: 'CDF of offered peers (%)', from: 0, to: 100 },
      series
    },
    compared: [
      ...trackers.flatMap(({ tracker, paper, own }) =>
        paper.map(([percentile, ms]) =>
          compare(
            `p${percentile} round trip, ${tracker} tracker (ms)`,
            ms,
            own.map(({ values }) => quantile(values, Number(percentile) / 100))
          )
        )
      ),
      compare('median round trip saved by proximity (%)', PAPER.roundTripPercentSaved, saved)
    ]
  }
}
