// Measures which parts of Halley use the CPU time of a request, in a network that is fully busy.
import { figure, sum, table } from '../figures.ts'
import { type Measured, measure, Network } from '../network/network.ts'
import type { Profiled } from '../network/profiler.ts'
import { HANDLERS } from './peers.ts'

const NODES = 3
const IN_FLIGHT = 128
const OBJECTS = { count: 1_000, valueBytes: 128 }

const STEPS = [
  { step: 'get', gets: 1, prefix: 'passive' },
  { step: 'put', gets: 0, prefix: 'passive' },
  { step: 'get null handler', gets: 1, prefix: 'null', code: HANDLERS['null handler'] },
  { step: 'get greeting', gets: 1, prefix: 'greeting', code: HANDLERS.greeting }
] as const

const OTHER_THREADS = 'other threads: disk, compiler, garbage'

export interface WhereRow {
  readonly step: string
  readonly perSecond: number
  /** Per request. */
  readonly cpuMicros: number
  /** The largest first. */
  readonly parts: readonly { readonly part: string; readonly micros: number }[]
}

export async function bench(_input?: string, isShort = false): Promise<WhereRow[]> {
  const seconds = isShort ? 0.5 : 4
  await using network = await Network.start('halley', NODES)
  const nodes = Array.from({ length: NODES }, (_, at) => at)
  const rows: WhereRow[] = []
  for (const { step, gets, ...of } of STEPS) {
    const objects = { ...OBJECTS, ...of }
    await network.call(0, 'fill', objects)
    const ask = (seed: string) => {
      const fresh = `${of.prefix}-${seed}`
      return measure(network, { objects, gets, fresh, pace: { inFlight: IN_FLIGHT, seconds }, seed })
    }
    const profiled = async (isSampled: boolean) => {
      await Promise.all(nodes.map((node) => network.call(node, 'beginProfile', isSampled)))
      const measured = await ask(isSampled ? 'sampled' : 'plain')
      return { measured, profiles: await Promise.all(nodes.map((node) => network.call(node, 'endProfile'))) }
    }
    await ask('warm-up')
    const plain = await profiled(false)
    const sampled = await profiled(true)
    rows.push({ step, ...rowOf(plain.measured, seconds, plain.profiles, sampled.profiles) })
  }
  return rows
}

/** CPU time from the run without sampling, divided by the shares of the sampled run. */
function rowOf(
  { perSecond }: Measured,
  seconds: number,
  plain: readonly Profiled[],
  sampled: readonly Profiled[]
): Omit<WhereRow, 'step'> {
  const micros = new Map<string, number>()
  const add = (part: string, more: number): void =>
    void micros.set(part, (micros.get(part) ?? 0) + more / (perSecond * seconds))
  for (const [at, { mainMicros, allMicros }] of plain.entries()) {
    for (const [part, share] of Object.entries(sampled[at]!.shares)) add(part, share * mainMicros)
    add(OTHER_THREADS, allMicros - mainMicros)
  }
  const parts = [...micros].sort(([, a], [, b]) => b - a)
  return {
    perSecond,
    cpuMicros: figure(sum(parts.map(([, own]) => own))),
    parts: parts.map(([part, own]) => ({ part, micros: figure(own) }))
  }
}

/** Parts that take less than this share of every request are added up. */
const MIN_SHARE = 0.05

export function show(rows: readonly WhereRow[]): string {
  const microsOf = ({ parts }: WhereRow, name: string): number =>
    parts.find(({ part }) => part === name)?.micros ?? 0
  const names = [...new Set(rows.flatMap(({ parts }) => parts.map(({ part }) => part)))]
  const large = names.filter((name) => rows.some((row) => microsOf(row, name) >= MIN_SHARE * row.cpuMicros))
  const small = (row: WhereRow): number =>
    sum(row.parts.filter(({ part }) => !large.includes(part)).map(({ micros }) => micros))
  return [
    `Microseconds of CPU for one request, all ${NODES} nodes together, by the part of the program that was running, with ${IN_FLIGHT} requests in flight.`,
    table(
      ['', ...rows.map(({ step }) => step)],
      [
        ...large.map((name) => [name, ...rows.map((row) => Math.round(microsOf(row, name)))]),
        ['all others', ...rows.map((row) => Math.round(small(row)))],
        ['together', ...rows.map(({ cpuMicros }) => Math.round(cpuMicros))]
      ]
    )
  ].join('\n\n')
}
