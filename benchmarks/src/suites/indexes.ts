// Benchmarks indexes: a page beside an ordered read, what an index adds to a call, and a build under load. Three processes of `halley start`
// with default flags are called through halley-dht/client.
import { setTimeout } from 'node:timers/promises'
import { type Client, createClient } from '../../../packages/interfaces/client/src/index.ts'
import type { IndexStatus } from '../../../packages/ordered/class-model/src/index.ts'
import { Processes } from '../../../test/force/processes.ts'
import { classCode } from '../../../test/support/class-code.ts'
import { eventually } from '../../../test/support/wait.ts'
import { count, figure, median, quantile, table } from '../figures.ts'
import { watch } from '../network/usage.ts'

const [FEW, MANY] = [1_000, 50_000]
const PAGE = 20
const SCORES = 1_000_000
/** Calls in flight while instances are created or costs are compared, and during the build. */
const AT_ONCE = 96
const LOAD = 4
/** The things that are compared take turns, so that a disturbance hits them alike. */
const ROUNDS = { count: 7, requests: 300, calls: 3_000 }

const player = (indexes?: string) => `import { indexes, query } from 'halley-dht/object'
export default class Player {
  ${indexes === undefined ? '' : `static indexes = indexes({ ${indexes} })`}
  name = 'Ada Lovelace'
  country = 'GB'
  score = 0
  visits = 0
  play(score: number) { this.score = score }
  visit() { this.visits++ }
  read() { return { name: this.name, score: this.score } }
  ${indexes === undefined ? '' : `static async below(lte: number) { return query(Player, 'best', { where: { score: { lte } }, reverse: true, limit: ${PAGE} }) }`}
}`

const BEST = "best: { key: ['score'], with: ['name'] }"

interface Player {
  play(score: number): void
  visit(): void
  read(): object
}

export interface IndexesResult {
  readonly instances: number
  /** Medians, with one request in flight. */
  readonly ms: Record<'read' | 'few' | 'many', number>
  /** Of all nodes for a call, as the medians of the rounds. */
  readonly cpuMs: Record<'plain' | 'changing' | 'leaving', number>
  readonly build: { readonly seconds: number; readonly p99Ms: number; readonly calmP99Ms: number }
}

export async function bench(input = String(MANY), isShort = false): Promise<IndexesResult> {
  const instances = isShort ? 2 * FEW : Number(input)
  const rounds = isShort ? 1 : ROUNDS.count
  const processes = await Processes.create()
  const clients: Client[] = []
  try {
    const first = await processes.start('a', [], [])
    const nodes = [
      first,
      ...(await Promise.all(['b', 'c'].map((name) => processes.start(name, first.addresses, []))))
    ]
    clients.push(...nodes.map(({ http }) => createClient({ nodes: [http] })))
    const pids = nodes.map(({ process }) => process.pid as number)
    const ask = async <T>(path: string, request?: RequestInit): Promise<T> => {
      const answer = await fetch(first.http + path, request)
      if (!answer.ok) throw new Error(`${path}: ${await answer.text()}`)
      return (await answer.json()) as T
    }
    const deploy = async (name: string, indexes?: string): Promise<void> => {
      const [headers, body] = [{ 'content-type': 'text/javascript' }, await classCode(player(indexes))]
      await eventually(() => ask(`/v1/classes/${name}`, { method: 'PUT', headers, body }))
    }
    const repeat = async (times: number, request: (client: Client, at: number) => Promise<unknown>) => {
      let next = 0
      const work = async (client: Client): Promise<void> => {
        while (next < times) await request(client, next++)
      }
      await Promise.all(Array.from({ length: AT_ONCE }, (_, at) => work(clients[at % 3] as Client)))
    }
    for (const [name, length, indexes] of [
      ['plain', FEW],
      ['few', FEW, BEST],
      ['many', instances, BEST]
    ] as const) {
      await deploy(name, indexes)
      // A score of 0 would change nothing, and so store no instance.
      await repeat(length, (client, at) => client.object<Player>(name, `p${at}`).play(1 + below(SCORES)))
    }
    const anyOf = (client: Client, name: string, length = FEW) =>
      client.object<Player>(name, `p${below(length)}`)

    const page = (name: string) => (client: Client) =>
      client.queries(name).below?.(SCORES / 2 + below(SCORES / 2))
    const ms = await inTurns(
      rounds,
      { read: (client: Client) => anyOf(client, 'few').read(), few: page('few'), many: page('many') },
      async (request) => median(await latencies(clients, request, ({ length }) => length === ROUNDS.requests))
    )

    const cpuMs = await inTurns(
      rounds,
      {
        plain: (client: Client) => anyOf(client, 'plain').play(below(SCORES)),
        changing: (client: Client) => anyOf(client, 'few').play(below(SCORES)),
        leaving: (client: Client) => anyOf(client, 'few').visit()
      },
      async (call) =>
        (1_000 * (await watch(pids, () => repeat(ROUNDS.calls, call))).cpuSeconds) / ROUNDS.calls
    )

    const p99While = async (work: Promise<unknown>): Promise<number> => {
      let isOver = false
      const call = (client: Client) => anyOf(client, 'many', instances).play(below(SCORES))
      const loads = Array.from({ length: LOAD }, () => latencies(clients, call, () => isOver))
      await work.finally(() => {
        isOver = true
      })
      return figure(quantile((await Promise.all(loads)).flat(), 0.99))
    }
    const calmP99Ms = await p99While(setTimeout(isShort ? 500 : 5_000))
    const built = async (): Promise<void> => {
      await deploy('many', `${BEST}, local: { key: ['country', 'score'] }`)
      const isReady = ({ state, entries }: IndexStatus): boolean => state === 'ready' && entries === instances
      while (!(await ask<{ indexes: IndexStatus[] }>('/v1/indexes/many')).indexes.every(isReady))
        await setTimeout(200)
    }
    const { result: p99Ms, seconds } = await watch([], () => p99While(built()))
    return { instances, ms, cpuMs, build: { seconds: figure(seconds), p99Ms, calmP99Ms } }
  } finally {
    for (const client of clients) client.close()
    await processes.close()
  }
}

function below(bound: number): number {
  return Math.floor(Math.random() * bound)
}

type Request = (client: Client) => unknown

/** The median of each request's measurements. A first round warms the nodes up. */
async function inTurns<Name extends string, One extends Request>(
  rounds: number,
  requests: Record<Name, One>,
  measure: (request: One) => Promise<number>
): Promise<Record<Name, number>> {
  const all = Object.entries<One>(requests).map(([name, request]) => ({
    name,
    request,
    samples: [] as number[]
  }))
  for (let round = 0; round <= rounds; round++)
    for (const { request, samples } of all) samples.push(await measure(request))
  const medians = all.map(({ name, samples }) => [name, figure(median(samples.slice(1)))])
  return Object.fromEntries(medians)
}

/** Of requests that follow each other, to the nodes in turn. */
async function latencies(
  clients: readonly Client[],
  request: Request,
  isOver: (samples: readonly number[]) => boolean
): Promise<number[]> {
  const samples: number[] = []
  while (!isOver(samples)) {
    const begun = performance.now()
    await request(clients[samples.length % clients.length] as Client)
    samples.push(performance.now() - begun)
  }
  return samples
}

export function show({ instances, ms, cpuMs, build }: IndexesResult): string {
  const beside = (name: string, value: number, base: number) => [
    name,
    `${count(value)} ms`,
    figure(value / base)
  ]
  return [
    `Three nodes with default flags hold the players of a leaderboard, with an index of their scores. A client asks the nodes in turn, with one request in flight, and each page begins at a random score.`,
    table(
      ['', 'measured', 'as a multiple'],
      [
        beside('a method that reads, median', ms.read, ms.read),
        beside(`a query function with a page of ${PAGE}, among ${count(FEW)} instances`, ms.few, ms.read),
        beside(`… among ${count(instances)}`, ms.many, ms.read)
      ]
    ),
    `A call that moves its entry in an index takes ${figure(cpuMs.changing / cpuMs.plain)} times the CPU of one without an index, and a call that leaves the indexed fields alone ${figure(cpuMs.leaving / cpuMs.plain)} times. That is the CPU of all nodes, with ${AT_ONCE} calls in flight to ${count(FEW)} instances.`,
    `A second index of the ${count(instances)} instances was built in ${count(build.seconds)} s, while the deploy upgraded them and ${LOAD} clients changed them. The p99 of those calls was ${count(build.p99Ms)} ms, and ${count(build.calmP99Ms)} ms before.`
  ].join('\n\n')
}
