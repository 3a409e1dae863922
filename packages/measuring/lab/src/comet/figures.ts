// The four figures of the Comet paper (Geambasu and others, OSDI 2010), from the measurements of evaluation.ts. Each has the numbers that the
// paper states, and none that were read off its curves.
import { cdfOf } from '../results/object-figures.ts'
import type { Expected, Figure, Series } from '../results/plot.ts'
import { mean, quantile } from '../results/statistics.ts'
import type { Memory, Throughput } from './one-node.ts'

/** A number of the paper, and the range of Halley's over the swept settings, or over the rounds of a benchmark. */
export interface Compared {
  readonly what: string
  readonly paper: number
  readonly low: number
  readonly high: number
}

export interface Part {
  readonly figure: Figure
  readonly compared: readonly Compared[]
}

/** The values of one variant in milliseconds, of all its seeds, sorted. */
export interface Sample {
  readonly name: string
  readonly values: Float64Array
}

const PAPER = {
  /** Operations per second of one thread. A handler of 100,000 instructions takes it 1.42 ms. */
  rate: { plain: 1_116_000, empty: 336_000, longest: 1_000 / 1.42 },
  instructions: 100_000,
  objectBytes: 1_900,
  medianHours: { inside: 3.1, outside: 0.5 },
  roundTripMs: { proximity: { 50: 47, 75: 83 }, random: { 50: 72, 75: 194 } }
}

const HOUR = 3_600_000
/** The object inside follows a node for this long. */
const FOLLOWED_HOURS = 12

const published = (x: number, y: number): Expected => ({ x, y, isPublished: true })

function compare(what: string, paper: number, found: readonly number[]): Compared {
  return { what, paper, low: Math.min(...found), high: Math.max(...found) }
}

export function throughputPart(all: readonly Throughput[]): Part {
  const [plain, empty] = all as [Throughput, Throughput]
  const active = all.slice(1)
  const gap = ({ instructions }: Throughput) => Math.abs(instructions - PAPER.instructions)
  const longest = active.reduce((best, one) => (gap(one) < gap(best) ? one : best))
  const series: Series[] = [
    {
      name: 'object',
      points: active.map(({ instructions: x, rates }) => ({
        x,
        y: mean(rates),
        low: Math.min(...rates),
        high: Math.max(...rates)
      })),
      expected: [
        published(empty.instructions, PAPER.rate.empty),
        published(PAPER.instructions, PAPER.rate.longest)
      ]
    },
    {
      name: 'plain value',
      points: [{ x: empty.instructions, y: mean(plain.rates) }],
      expected: [published(empty.instructions, PAPER.rate.plain)]
    }
  ]
  return {
    figure: {
      name: 'figure-2a-throughput',
      title: 'Figure 2a: throughput',
      note: 'One node in memory, with 8 gets in flight; the range of three rounds. A get takes Halley’s whole request path. The paper has one thread of a Xeon of 2010, and Lua’s instructions.',
      kind: 'marked lines',
      x: { label: 'Instructions per handler', scale: 'log' },
      y: { label: 'Gets per second of CPU', scale: 'log', to: 3 * PAPER.rate.plain },
      series
    },
    compared: [
      compare('gets per CPU second, plain value', PAPER.rate.plain, plain.rates),
      compare('gets per CPU second, shortest handler', PAPER.rate.empty, empty.rates),
      compare(
        `gets per CPU second, ${longest.instructions.toLocaleString('en-US')} instructions (paper: 100,000)`,
        PAPER.rate.longest,
        longest.rates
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
          : steps.slice(-1).map(({ objects }) => published(objects, (objects * PAPER.objectBytes) / 1e6))
    })
  )
  const full = all.flatMap(({ isActive, steps }) => (isActive ? steps.slice(-1) : []))
  return {
    figure: {
      name: 'figure-2b-memory',
      title: 'Figure 2b: memory',
      note: 'Growth of the heap and its buffers in one node in memory, with its caches, for two sizes of value. The paper’s point is 1.9 kB for each object.',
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
      )
    ]
  }
}

export function lifetimesPart(samples: Readonly<Record<'inside' | 'outside', readonly Sample[]>>): Part {
  const sides = ['inside', 'outside'] as const
  const median = ({ values }: Sample) => quantile(values, 0.5) / HOUR
  const series = sides.flatMap((side) => {
    const sorted = samples[side].toSorted((one, other) => median(one) - median(other))
    return [...new Set([sorted[0], sorted.at(-1)] as Sample[])].map(
      ({ values }, at): Series => ({
        name: `${side}, ${at === 0 ? 'shortest' : 'longest'}`,
        points: cdfOf(values, 1 / HOUR).filter(({ x }) => x < FOLLOWED_HOURS),
        expected: at === 0 ? [published(PAPER.medianHours[side], 50)] : []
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
      compare(`median lifetime from ${side} (h)`, PAPER.medianHours[side], samples[side].map(median))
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
        expected: at === 0 ? paper.map(([percentile, ms]) => published(ms, Number(percentile))) : []
      })
    )
  )
  return {
    figure: {
      name: 'figure-4-tracker',
      title: 'Figure 4: the proximity tracker',
      note: 'Tracker objects on simulated nodes, for each model of round trips, up to p99. The paper measured on PlanetLab.',
      kind: 'lines',
      x: { label: 'Round trip to an offered peer (ms)', from: 0 },
      y: { label: 'CDF of offered peers (%)', from: 0, to: 100 },
      series
    },
    compared: trackers.flatMap(({ tracker, paper, own }) =>
      paper.map(([percentile, ms]) =>
        compare(
          `p${percentile} round trip, ${tracker} tracker (ms)`,
          ms,
          own.map(({ values }) => quantile(values, Number(percentile) / 100))
        )
      )
    )
  }
}
