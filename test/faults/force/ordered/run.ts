// `npm run force -- ordered`: clients use ordered objects while faults happen one at a time. At the
// end every node is replaced in turn.
import { setTimeout } from 'node:timers/promises'
import { createPrng, type Prng } from '@halley/basics'
import { restoreEach } from '../backups.ts'
import type { Violation } from '../check.ts'
import type { Cluster } from '../cluster.ts'
import { drawFaults, type Fault, ORDERED_FAULTS, replacementOf } from '../faults.ts'
import { type Episode, faultsOf, seconds, strike } from '../round.ts'
import { slowDiskFaults } from '../slow-disk-faults.ts'
import { checkOrder } from './check.ts'
import { Clients, USES, type Wait } from './clients.ts'

export interface OrderedSettings {
  readonly seed: string
  /** After this time, no further random fault begins. Only the replacement of the nodes follows. */
  readonly forMs: number
  /** The names of the faults. Default: all. */
  readonly faults: readonly string[] | undefined
  readonly say: (line: string) => void
}

/**
 * The number of objects of each use (`USES`). Together they fall into about half of the Raft
 * groups.
 */
const KEYS = 4
const CLIENTS_PER_KEY = 2
/** The average pause between two requests of a client. */
const THINK_MS = 400

/**
 * The durations of faults. All are longer than an election. The longest also exceeds the time after
 * which the overlay replaces a silent member.
 */
const LASTS_MS = [5_000, 5_000, 8_000, 8_000, 20_000]

export async function runOrdered(
  cluster: Cluster,
  settings: OrderedSettings
): Promise<Violation[]> {
  const { seed, say } = settings
  const prng = createPrng(seed)
  const clients = new Clients(cluster, prng.fork('nodes'))
  const objects = Object.entries(USES).flatMap(([name, use]) =>
    Array.from({ length: KEYS }, (_, at) => ({ key: `${name}-${seed}-${at}`, use }))
  )
  await Promise.all(
    objects.map(({ key, use }) => clients.ask({ key, method: 'PUT', body: use.first }))
  )
  let isOver = false
  const work = async ({ key, use }: (typeof objects)[number], dice: Prng): Promise<void> => {
    while (!isOver) {
      await (dice.chance(0.6) ? use.change(clients, key) : use.read(clients, key))
      await setTimeout(dice.below(2 * THINK_MS))
    }
  }
  const working = objects.flatMap((object) =>
    Array.from({ length: CLIENTS_PER_KEY }, (_, at) =>
      work(object, prng.fork(`${object.key} ${at}`))
    )
  )
  const episodes: Episode[] = []
  const inject = async (): Promise<void> => {
    await cluster.healthy()
    for (const fault of schedule(cluster, settings, prng)) {
      const episode = await strike(fault, cluster, prng)
      // The next fault may destroy a disk, which is safe only when all groups have all their
      // members again.
      await cluster.healthy()
      const to = performance.now()
      episodes.push({ ...episode, to })
      const times = `${seconds(episode.from)} to ${seconds(episode.endedAt)} s, healthy at ${seconds(to)} s`
      const wait = longest(clients.waits, [{ ...episode, to }])
      say(`  ${times}  ${fault.name}: ${episode.what}; longest wait ${wait}`)
    }
  }
  await Promise.all([inject().finally(() => (isOver = true)), ...working])
  await clients.end()
  for (const { key, use } of objects) await use.read(clients, key)
  await cluster.checkProxies()
  // A backup counts as one read of each object, at some moment while it was taken.
  const restored = await restoreEach(cluster, say, async (http, { startedAt, endedAt }) => {
    const readers = new Clients({ names: ['restored'], http: () => http }, prng)
    for (const { key, use } of objects) await use.read(readers, key)
    await readers.end()
    return readers.history.map((seen) => ({ ...seen, startedAt, endedAt }))
  })
  const violations = [...checkOrder([...clients.history, ...restored]), ...faultsOf(cluster)]
  for (const line of summaryOf(clients, episodes, violations)) say(line)
  return violations
}

function* schedule(
  { names }: Cluster,
  { forMs, faults }: OrderedSettings,
  prng: Prng
): Generator<Fault> {
  const until = performance.now() + forMs
  let deck: Fault[] = []
  while (performance.now() < until) {
    if (deck.length === 0)
      deck = drawFaults(prng, faults, [...ORDERED_FAULTS, ...slowDiskFaults('ordered')])
    const fault = deck.pop()
    if (fault === undefined) break
    const min = fault.min < 1_000 ? fault.min : prng.pick(LASTS_MS)
    yield { ...fault, min, max: min + 500 }
  }
  if (faults?.includes('replace') ?? true) yield* names.map(replacementOf)
}

function summaryOf(
  { history, waits, failures }: Clients,
  episodes: readonly Episode[],
  violations: readonly Violation[]
): string[] {
  const changes = new Set(history.filter(({ did }) => did === 'changed').map(({ id }) => id))
  return [
    `${waits.length} requests, all answered, with ${changes.size} changes; ${history.length} answers were checked`,
    ...[...failures].map(([code, many]) => `  ${many} attempts: ${code}`),
    `${episodes.length} faults; the longest time that a request found no node to answer it:`,
    ...[...new Set(episodes.map(({ fault }) => fault))].map((name) => {
      const own = episodes.filter(({ fault }) => fault === name)
      return `  ${name} (${own.length}): ${longest(waits, own)}`
    }),
    ...violations.slice(0, 50).map(({ check, key, message }) => `${check} ${key}: ${message}`),
    `${violations.length} violations`
  ]
}

/** The longest wait that began during one of the episodes. */
function longest(waits: readonly Wait[], episodes: readonly Episode[]): string {
  const [wait] = waits
    .filter(({ startedAt }) => episodes.some(({ from, to }) => startedAt >= from && startedAt < to))
    .sort((a, b) => b.endedAt - b.startedAt - (a.endedAt - a.startedAt))
  if (wait === undefined) return 'none'
  return `${seconds(wait.endedAt - wait.startedAt)} s (${wait.key}, from ${seconds(wait.startedAt)} s)`
}
