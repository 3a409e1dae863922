// Measures how fast copies move between real nodes that are 50 ms apart, when one of four dies, a
// new one joins, and that one leaves again.
import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import type { Status } from 'halley'
import { Cluster } from '../../../test/faults/force/cluster.ts'
import { launcherIn } from '../../../test/releases/upgrade/checkout.ts'
import { count, figure, sum, table } from '../figures.ts'
import { cpuSecondsOf, usageOf } from '../network/usage.ts'
import { ask, temporaryFolder } from '../nodes.ts'

const ROUND_TRIP_MS = 50
const VALUE_BYTES = 100
const KEYS = 40_000
const N = 3
const STAYING = ['a', 'b', 'c']
const CHANGING = 'd'
const NAMES = [...STAYING, CHANGING]
const PLACEMENTS = ['xor', 'ring'] as const
const POLL_MS = 100

/** A measurement fails if no node has gained or dropped a copy for this long. */
const STALLED_MS = 120_000

type Placement = (typeof PLACEMENTS)[number]

interface Figures {
  readonly copies: number
  readonly perSecond: number
  /** These three are for each copy, and of all nodes together. */
  readonly cpuMicros: number
  readonly sentBytes: number
  readonly transfers: number
  /** From the last copy's arrival until no node has a leftover. */
  readonly dropSeconds: number
}

export interface MovesResult {
  readonly keys: number
  readonly rows: readonly (Figures & { readonly placement: Placement; readonly event: string })[]
}

export async function bench(input = '', isShort = false): Promise<MovesResult> {
  const words: string[] = input.match(/[^,\s]+/g) ?? []
  const named = PLACEMENTS.filter((placement) => words.includes(placement))
  const number = words.find((word) => /^[1-9]\d*$/.test(word))
  const [checkout, ...others] = words.filter(
    (word) => word !== number && !named.includes(word as Placement)
  )
  if (others.length > 0 || (checkout !== undefined && !existsSync(join(checkout, 'package.json'))))
    throw new RangeError(
      `${input} is not a list of a number of keys, xor or ring, and the folder of a checkout.`
    )
  const keys = Number(number ?? (isShort ? 1_000 : KEYS))
  const rows: MovesResult['rows'][number][] = []
  for (const placement of named.length > 0 ? named : PLACEMENTS)
    for (const [event, figures] of Object.entries(await measureAll(placement, keys, checkout)))
      rows.push({ placement, event, ...figures })
  return { keys, rows }
}

async function measureAll(
  placement: Placement,
  keys: number,
  checkout?: string
): Promise<Record<string, Figures>> {
  await using folder = await temporaryFolder()
  const secret = join(folder.path, 'secret')
  await writeFile(secret, randomBytes(32).toString('hex'), { mode: 0o600 })
  const flags = ['--secret-file', secret, ...(placement === 'xor' ? ['--leave-on-stop'] : [])]
  const launcher = checkout === undefined ? undefined : launcherIn(checkout)
  await using opened = new AsyncDisposableStack()
  const cluster = await Cluster.start({ names: NAMES, placement, seed: 'moves', flags, launcher })
  opened.defer(() => cluster.close())

  const file = join(folder.path, 'objects.jsonl')
  const value = 'x'.repeat(VALUE_BYTES)
  await writeFile(
    file,
    Array.from({ length: keys }, (_, at) => `${JSON.stringify({ key: `k${at}`, value })}\n`)
  )
  await cluster.healthy()
  if (!(await cluster.command('import', file, '--node', cluster.http('a') as string)))
    throw new Error(cluster.faults.join('\n'))
  await samplesUntilSettled(cluster, NAMES, keys)
  await cluster.proxies.weather(NAMES, NAMES, { delayMs: ROUND_TRIP_MS / 2 })

  const lost = await cluster.lose(CHANGING)
  const death = await measure(cluster, STAYING, keys, () => cluster.forget(lost))
  const joining = await measure(cluster, NAMES, keys, () => cluster.up(CHANGING))
  const leaving = await measure(cluster, STAYING, keys, () =>
    placement === 'xor'
      ? cluster.stop(CHANGING)
      : ask(`${cluster.http(CHANGING)}/v1/leave`, 'POST', {})
  )
  return { 'a node dies': death, 'a node joins': joining, 'a node leaves': leaving }
}

interface Sample {
  readonly at: number
  /**
   * Copies that the members have ever stored: those that they hold, and those that they have
   * dropped.
   */
  readonly stored: number
  readonly held: number
  readonly transfers: number
  /** By process. */
  readonly cpuSeconds: ReadonlyMap<number, number>
  readonly sentBytes: number
}

async function measure(
  cluster: Cluster,
  members: readonly string[],
  keys: number,
  change: () => Promise<unknown>
): Promise<Figures> {
  const [samples] = await Promise.all([samplesUntilSettled(cluster, members, keys), change()])
  const [begin, end] = [samples[0], samples.at(-1)] as [Sample, Sample]
  const first = samples.findLast(({ stored }) => stored === begin.stored) as Sample
  const last = samples.find(({ stored }) => stored === end.stored) as Sample
  const copies = end.stored - begin.stored
  // A node that has left is missing from the last samples.
  const used = new Map(samples.flatMap(({ cpuSeconds }) => [...cpuSeconds]))
  const cpuSeconds = sum(
    [...used].map(([pid, seconds]) => seconds - (first.cpuSeconds.get(pid) ?? 0))
  )
  return {
    copies,
    perSecond: figure((1_000 * copies) / (last.at - first.at)),
    cpuMicros: figure((1e6 * cpuSeconds) / copies),
    sentBytes: figure((end.sentBytes - first.sentBytes) / copies),
    transfers: figure((end.transfers - begin.transfers) / copies),
    dropSeconds: figure((end.at - last.at) / 1_000)
  }
}

/**
 * Samples the nodes until only the members run, all of them hold some keys, and together they hold
 * N copies of each.
 */
async function samplesUntilSettled(
  cluster: Cluster,
  members: readonly string[],
  keys: number
): Promise<Sample[]> {
  const samples: Sample[] = []
  const pids = new Set<number>()
  let movedAt = performance.now()
  for (; performance.now() - movedAt < STALLED_MS; await setTimeout(POLL_MS)) {
    for (const name of NAMES) if (cluster.isUp(name)) pids.add(cluster.pid(name) as number)
    const urls = members.flatMap((name) => cluster.http(name) ?? [])
    const all = await Promise.all(urls.map((url) => ask<Status>(`${url}/v1/status`)))
    const held = sum(all.map(({ records }) => records))
    const cpu = [...pids].map((pid) => [pid, cpuSecondsOf(pid)] as const)
    const running = new Map(cpu.filter(([, seconds]) => !Number.isNaN(seconds)))
    if (held !== samples.at(-1)?.held) movedAt = performance.now()
    samples.push({
      at: performance.now(),
      held,
      stored: held + sum(all.map(({ counters }) => counters.leftoversDropped as number)),
      transfers: sum(all.map(({ counters }) => counters.transfers as number)),
      cpuSeconds: running,
      sentBytes: usageOf([cluster.proxies.pid]).writtenBytes
    })
    const isAllThere = all.length === members.length && all.every(({ records }) => records > 0)
    const hasDropped =
      running.size === members.length && all.every(({ load }) => load.leftovers === 0)
    if (isAllThere && hasDropped && held === N * keys) return samples
  }
  throw new Error(
    `${members.join(', ')} hold ${samples.at(-1)?.held} of ${N * keys} copies, and nothing moves`
  )
}

export function show({ keys, rows }: MovesResult): string {
  return [
    `Four nodes with a secret hold ${count(keys)} values of ${VALUE_BYTES} bytes, and serve no requests. A proxy puts a round trip of ${ROUND_TRIP_MS} ms between them. One node dies, a new one joins, and that one leaves again. Each event was measured once.`,
    'The rate counts from the first copy that arrives to the last. CPU time and bytes are those of all nodes, until the former homes have dropped their copies. `transfers` is the counter of anti-entropy, which omits the copies that a former home hands over.',
    table(
      [
        'placement',
        'event',
        'copies',
        'a second',
        'CPU for each, µs',
        'bytes sent for each',
        '`transfers` for each',
        'leftovers gone after, s'
      ],
      rows.map((row) => [
        row.placement,
        row.event,
        row.copies,
        row.perSecond,
        row.cpuMicros,
        row.sentBytes,
        row.transfers,
        row.dropSeconds
      ])
    )
  ].join('\n\n')
}
