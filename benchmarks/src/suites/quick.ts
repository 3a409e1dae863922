// A quick regression check: does a change make requests slower? Nodes of this checkout and of an
// earlier commit run side by side and are measured alternately, so that noise affects both.
import { checkOut } from '../checkout.ts'
import { count, figure, median, table } from '../figures.ts'
import { combined, type Measured, measure, Network } from '../network/network.ts'

const NODES = 3
const IN_FLIGHT = 32
const PLAN = { rounds: 5, seconds: 0.6, secondsAlone: 0.3 }
const SHORT = { rounds: 1, seconds: 0.2, secondsAlone: 0.1 }

/** Code whose handler runs for each get, because its result cannot be cached. */
const RUNS = 'export default { onGet () { return Date.now() } }'
const COUNTS_LOCALLY = 'export default { onGet () { return local.gets = (local.gets ?? 0) + 1 } }'
const COUNTS = 'export default { gets: 0, onGet () { return ++this.gets } }'

/** How the requests of a step reach the node. */
type Way = 'library' | 'http' | 'socket' | 'nothing'

/** A control that contains no Halley code, so any change in it is noise. */
const EMPTY = 'an empty HTTP server'

interface Step {
  readonly step: string
  readonly code?: string
  readonly gets?: number
  readonly way?: Way
}

const STEPS: readonly Step[] = [
  { step: 'get' },
  { step: 'get, a handler runs', code: RUNS },
  { step: 'get, counted in `local`', code: COUNTS_LOCALLY },
  { step: 'get, counted in `this`', code: COUNTS },
  { step: 'put', gets: 0 },
  { step: 'get by HTTP', way: 'http' },
  { step: 'get by WebSocket', way: 'socket' },
  { step: EMPTY, way: 'nothing' }
]

/** A step's result for one checkout: the medians over all rounds. */
interface Side {
  readonly aloneMs: number
  readonly perSecond: number
  readonly cpuMicros: number
}

export interface QuickResult {
  readonly title: string
  readonly rows: readonly {
    readonly step: string
    readonly before: Side
    readonly now: Side
    /** The ratio of the new CPU time per request to the old, in each round. */
    readonly times: readonly number[]
  }[]
}

/** The nodes of one checkout (`library`), and their other clients. */
type Deployment = Readonly<Record<Way, Network>> & AsyncDisposable

/**
 * Runs the suite.
 * @param input the commit to compare with
 */
export async function bench(input?: string, isShort = false): Promise<QuickResult> {
  const plan = isShort ? SHORT : PLAN
  await using other = await checkOut(input)
  process.stderr.write(`beside ${other.title}\n`)
  await using before = await start(other.folder)
  await using now = await start(undefined, before.library)
  const sides = { before, now }
  const rounds = STEPS.map(() => ({ before: [] as Round[], now: [] as Round[] }))
  for (let round = 0; round <= plan.rounds; round++) {
    for (const [at, step] of STEPS.entries()) {
      const order = round % 2 === 0 ? (['before', 'now'] as const) : (['now', 'before'] as const)
      for (const side of order) {
        const taken = await takeRound(sides[side], step, plan, round)
        // The first round warms the nodes up.
        if (round > 0) rounds[at]![side].push(taken)
      }
    }
  }
  const rows = STEPS.map(({ step }, at) => {
    const { before, now } = rounds[at]!
    const times = now.map(({ many }, round) => figure(many.cpuMs / before[round]!.many.cpuMs))
    return { step, before: sideOf(before), now: sideOf(now), times }
  })
  return { title: other.title, rows }
}

async function start(checkout?: string, like?: Network): Promise<Deployment> {
  await using opened = new AsyncDisposableStack()
  const from = checkout === undefined ? {} : { checkout }
  const begin = async (system: string, size: number, bootstrap: readonly string[] = []) =>
    opened.use(await Network.start(system, size, { ...from, bootstrap }))
  const library = opened.use(await Network.start('halley', NODES, from, like))
  for (const [at, { code }] of STEPS.entries())
    if (at === 0 || code !== undefined) await library.call(0, 'fill', objectsOf(code))
  const [url, empty] = [await library.call(0, 'serve'), await library.call(0, 'serveNothing')]
  const http = await begin('http-client', 1, [url as string])
  const socket = await begin('socket-client', 1, [url as string])
  const nothing = await begin('http-client', 1, [empty as string])
  return Object.assign(opened.move(), { library, http, socket, nothing })
}

function objectsOf(code: string | undefined) {
  const prefix = code === undefined ? 'plain' : `active-${code.length}`
  return { count: 200, valueBytes: 128, prefix, code }
}

interface Round {
  readonly many: Measured
  readonly alone: Measured
}

/** One round of a step: with many requests in flight, and then with one. */
async function takeRound(
  side: Deployment,
  step: Step,
  plan: typeof PLAN,
  round: number
): Promise<Round> {
  const { code, gets = 1, way = 'library' } = step
  const ask = (inFlight: number, seconds: number) => {
    const seed = `${round}-${inFlight}`
    const load = { objects: objectsOf(code), gets, fresh: `${step.step}-${seed}`, seed }
    return measure(side.library, { ...load, pace: { inFlight, seconds } }, 0, side[way])
  }
  return { many: await ask(IN_FLIGHT, plan.seconds), alone: await ask(1, plan.secondsAlone) }
}

function sideOf(rounds: readonly Round[]): Side {
  const [many, alone] = [
    combined(rounds.map((one) => one.many)),
    combined(rounds.map((one) => one.alone))
  ]
  return { aloneMs: alone.p50Ms, perSecond: many.perSecond, cpuMicros: figure(1_000 * many.cpuMs) }
}

/** A step counts as slower if its CPU time grew by more than this factor in all rounds but one. */
const SLOWER = 1.05

/** If the empty server's time changes by this fraction, the machine is too noisy. */
const NOISE = 0.1

function isSlower({ times }: QuickResult['rows'][number]): boolean {
  return times.filter((one) => one > SLOWER).length >= Math.max(1, times.length - 1)
}

export function show({ title, rows }: QuickResult): string {
  const slower = rows.filter(isSlower).map(({ step }) => step)
  const verdict = slower.length === 0 ? 'Nothing became slower.' : `Slower: ${slower.join('; ')}.`
  const chance = median(rows.find(({ step }) => step === EMPTY)?.times ?? [1]) - 1
  return [
    `Beside ${title}. CPU time and rate are with ${IN_FLIGHT} requests in flight, and the time of all processes counts, that of the client too. The empty server contains no Halley code, so its change is noise.`,
    table(
      ['', 'CPU µs', 'before', 'change', 'a second', 'before', 'ms alone', 'before'],
      rows.map(({ step, before, now, times }) => [
        step,
        now.cpuMicros,
        before.cpuMicros,
        `× ${count(figure(median(times)))}`,
        now.perSecond,
        before.perSecond,
        now.aloneMs,
        before.aloneMs
      ])
    ),
    Math.abs(chance) > NOISE
      ? 'The machine is too busy to tell whether anything became slower.'
      : verdict
  ].join('\n\n')
}
