// Benchmarks indexes: a page beside an ordered read, and a build under load. Three processes of
// `halley start` with default flags are called through halley-dht/client.

import { randomInt } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import type { ClassStatus } from 'halley'
import type { IndexStatus } from '../../../packages/ordered/class-model/src/index.ts'
import { classCode } from '../../../test/support/class-code.ts'
import {
  count,
  figure,
  type Medians,
  median,
  mediansOf,
  quantile,
  showMedian,
  table
} from '../figures.ts'
import { watch } from '../network/usage.ts'
import { ask, deploy, startNodes } from '../nodes.ts'
import { inTurns, latenciesOf, repeat } from '../requests.ts'

const [FEW, MANY] = [1_000, 50_000]
const PAGE = 20
const SCORES = 1_000_000
/** Calls in flight while instances are created, and during the build. */
const AT_ONCE = 96
const LOAD = 4
const ROUNDS = { count: 7, requests: 300 }
/** The keys of the indexes that are built, one after the other. */
const FURTHER = ["['country', 'score']", "['name', 'score']", "['score', 'country']"]

const player = (indexes: string) => `import { indexes, query } from 'halley-dht/object'
export default class Player {
  static indexes = indexes({ ${indexes} })
  name = 'Ada Lovelace'
  country = 'GB'
  score = 0
  play(score: number) { this.score = score }
  read() { return { name: this.name, score: this.score } }
  static async below(lte: number) { return query(Player, 'best', { where: { score: { lte } }, reverse: true, limit: ${PAGE} }) }
}`

const BEST = "best: { key: ['score'], with: ['name'] }"

interface Player {
  play(score: number): void
  read(): object
}

export interface IndexesResult {
  readonly instances: number
  /**
   * Medians, with one request in flight: of a method that reads, and of a page among few and among
   * many instances.
   */
  readonly ms: Medians<'read' | 'few' | 'many'>
  readonly build: Medians<'seconds' | 'p99Ms' | 'calmP99Ms'>
}

export async function bench(input = String(MANY), isShort = false): Promise<IndexesResult> {
  const instances = isShort ? 2 * FEW : Number(input)
  const turns = { rounds: isShort ? 1 : ROUNDS.count }
  await using nodes = await startNodes(3, {
    classes: { few: player(BEST), many: player(BEST) }
  })
  const lengths = { few: FEW, many: instances }
  const playerAt = (at: number, name: string, id: number) =>
    nodes.client(at).object<Player>(name, `p${id}`)
  // A score of 0 would change nothing, and so store no instance.
  for (const [name, length] of Object.entries(lengths))
    await repeat(length, AT_ONCE, (at) => playerAt(at, name, at).play(1 + randomInt(SCORES)))
  const anyOf = (name: keyof typeof lengths, at: number) =>
    playerAt(at, name, randomInt(lengths[name]))
  const play = (name: keyof typeof lengths) => (at: number) =>
    anyOf(name, at).play(randomInt(SCORES))
  const page = (name: string) => (at: number) => {
    const queries = nodes.client(at).queries(name)
    return queries.below?.(SCORES / 2 + randomInt(SCORES / 2))
  }

  const reads = {
    read: (at: number): unknown => anyOf('few', at).read(),
    few: page('few'),
    many: page('many')
  }
  const ms = await inTurns(turns, reads, async (read) =>
    median(await latenciesOf(read, ROUNDS.requests))
  )

  const p99While = async (work: Promise<unknown>): Promise<number> => {
    const loads = Array.from({ length: LOAD }, () => latenciesOf(play('many'), work))
    return figure(quantile((await Promise.all(loads)).flat(), 0.99))
  }
  const built = async (declared: string): Promise<void> => {
    await deploy(nodes.url(), 'many', await classCode(player(declared)))
    const isReady = ({ state, entries }: IndexStatus): boolean =>
      state === 'ready' && entries === instances
    while (
      !(await ask<{ indexes: IndexStatus[] }>(`${nodes.url()}/v1/indexes/many`)).indexes.every(
        isReady
      )
    )
      await setTimeout(200)
  }
  const isSwept = async (): Promise<boolean> =>
    (await ask<{ classes: ClassStatus[] }>(`${nodes.url()}/v1/classes`)).classes.every(
      ({ state }) => state === 'current'
    )
  const builds = []
  let declared = BEST
  for (const [at, key] of FURTHER.entries()) {
    declared += `, further${at}: { key: ${key} }`
    // The last deploy may still be upgrading instances.
    while (!(await isSwept())) await setTimeout(1_000)
    const calmP99Ms = await p99While(setTimeout(isShort ? 500 : 5_000))
    const { result: p99Ms, seconds } = await watch([], () => p99While(built(declared)))
    builds.push({ seconds, p99Ms, calmP99Ms })
  }
  return { instances, ms, build: mediansOf(builds, 'seconds', 'p99Ms', 'calmP99Ms') }
}

export function show({ instances, ms, build }: IndexesResult): string {
  const row = (name: string, of: 'read' | 'few' | 'many') => [name, showMedian(ms, of)]
  return [
    `Three nodes with default flags hold the players of a leaderboard, with an index of their scores. A client asks the nodes in turn, with one request in flight, and each page begins at a random score.`,
    table(
      ['', 'median, ms'],
      [
        row('a method that reads', 'read'),
        row(`a query function with a page of ${PAGE}, among ${count(FEW)} instances`, 'few'),
        row(`… among ${count(instances)}`, 'many')
      ]
    ),
    `A further index of the ${count(instances)} instances was built in ${showMedian(build, 'seconds')} s, while the deploy upgraded them and ${LOAD} clients changed them. The p99 of those calls was ${showMedian(build, 'p99Ms')} ms, and ${showMedian(build, 'calmP99Ms')} ms before.`
  ].join('\n\n')
}
