// halley lab watch: measures churn in a running Halley network. It puts an object that probes
// nearby nodes and records how long they stay online (examples/lifetimes), and collects its
// observations. These online periods (sessions) are written as a churn trace that experiments can
// replay.
import { writeFile } from 'node:fs/promises'
import { fileURLToPath } from 'node:url'
import {
  CliError,
  type Command,
  columns,
  durationArgument,
  isStandardOutput,
  joinPresent,
  keyArgument,
  type NodeOptions,
  objectPath,
  plural,
  printableLine,
  quoted,
  Retries,
  readText,
  type Terminal,
  unless,
  unwritable
} from '@halley/cli-kit'
import { Survival } from '@halley/lab/survival'
import { isPlainObject, parseDuration, REPLICAS, showDuration, type Timer } from '@halley/model'

interface WatchCommand extends NodeOptions {
  readonly every: string
  readonly out?: string
}

const MONITOR = fileURLToPath(
  new URL('../../../../../examples/lifetimes/lifetimes.aso.js', import.meta.url)
)
/** The object collects its replicas' observations after this many probes. */
const PROBES_PER_COLLECTION = 6
/**
 * If a node was not seen for more than this many probe intervals, a probe has missed it. It is more
 * than 1, because a timer may be late by half an interval.
 */
const SLACK = 1.5
const MEDIAN_NOTE =
  'A session counts from the first probe that saw it, even if it began long before. Short ones often fall between two probes, and are left out.'

/** The start and end of an unbroken period in which a node was seen, in milliseconds since 1970. */
type Period = readonly [first: number, last: number]

type PeriodsByNode = Readonly<Record<string, readonly Period[]>>

/** An object that probes its neighbours, with the intervals at which it probes and collects. */
interface Watcher {
  readonly key: string
  readonly everyMs: number
  readonly collectMs: number
}

/** What one object has collected, by node. */
interface Observations extends Pick<Watcher, 'everyMs'> {
  readonly periods: PeriodsByNode
  /** Selects the nodes that a lookup of the object's key finds. Default: all. */
  readonly inSight?: ((nodes: readonly string[]) => readonly string[]) | undefined
}

export interface Session {
  readonly node: string
  /** Milliseconds since the first probe. */
  readonly from: number
  readonly to: number
  /**
   * The session has no known end: the node was still up when the observation ended, or when nearer
   * nodes hid it from the object. `to` is then the time at which it was last seen.
   */
  readonly isUp: boolean
}

export function addLabWatch(lab: Command, terminal: Terminal): void {
  const command = lab
    .command('watch')
    .description(
      'Measure how long the nodes of a running Halley network stay online. The first run creates objects that observe their neighbours. Run the same command again to collect their observations.'
    )
    .argument(
      '<keys...>',
      'keys of the observing objects; each object observes up to 20 nodes near its key'
    )
    .option(
      '--every <duration>',
      'make new objects record their neighbours at this interval',
      durationArgument,
      '600000ms'
    )
    .option(
      '--out <file>',
      'write the sessions to this file, which an experiment can replay as its churn.trace'
    )
    .withNode()
    .examples('halley lab watch north south', 'halley lab watch north south --out sessions.txt')
    .action(async (typed: string[], options: WatchCommand) => {
      const keys = [...new Set(typed.map((key) => keyArgument(key)))]
      const everyMs = parseDuration(options.every)
      const wanted = { everyMs, collectMs: PROBES_PER_COLLECTION * everyMs }
      const found: (Watcher & Observations)[] = []
      const made: Watcher[] = []
      const retries = new Retries(options, terminal)
      for (const key of keys) {
        const periods = await periodsAt(retries, key)
        if (periods === undefined) {
          await put(retries, key, wanted)
          made.push({ key, ...wanted })
        } else {
          const watcher = await watcherAt(retries, key)
          found.push({ ...watcher, periods, inSight: await sightOf(retries, key, periods) })
        }
      }
      if (command.getOptionValueSource('every') !== 'default')
        for (const one of found.filter((one) => one.everyMs !== everyMs))
          terminal.err(`--every applies only to new objects: ${intervalsOf(one)}`)
      const objects = [...found.map(({ periods: _, inSight: __, ...watcher }) => watcher), ...made]
      const sessions = sessionsOf(found)
      const trace = traceOf(sessions, found)
      const { out, json } = options
      if (out !== undefined && isStandardOutput(out)) return terminal.out(trace)
      if (out !== undefined && sessions.length > 0)
        await writeFile(out, `${trace}\n`).catch((error) => Promise.reject(unwritable(out, error)))
      if (json) terminal.out(JSON.stringify({ made: made.length, objects, sessions }))
      else terminal.out(show(sessions, found, made, out))
    })
}

/**
 * What the object at the key has collected. Undefined if there is none.
 * @throws CliError OBJECT_FOREIGN
 */
async function periodsAt(retries: Retries, key: string): Promise<PeriodsByNode | undefined> {
  const reply = await retries
    .askAtMostOnce({ method: 'GET', path: objectPath(key) })
    .catch(unless('NOT_FOUND'))
  if (reply === undefined) return undefined
  const { value } = reply.body
  if (isCollected(value)) return value
  throw foreign(key)
}

/** The object's timers tell its intervals. @throws CliError OBJECT_FOREIGN */
async function watcherAt(retries: Retries, key: string): Promise<Watcher> {
  const { versions } = await retries.get<{ versions: { timers?: Timer[] }[] }>(
    objectPath(key, '/inspect')
  )
  const timers = versions.flatMap(({ timers = [] }) => timers)
  const [everyMs, collectMs] = ['look', 'collect'].map(
    (name) => timers.find((one) => one.name === name)?.every
  )
  if (everyMs === undefined || collectMs === undefined) throw foreign(key)
  return { key, everyMs, collectMs }
}

/**
 * The filter `inSight` for an object, or undefined if the object sees all nodes. An object sees
 * only the REPLICAS nodes nearest to its key. So in a large network, a node that joins near the key
 * hides the farthest one, although that has not left.
 */
async function sightOf(
  retries: Retries,
  key: string,
  periods: object
): Promise<Observations['inSight']> {
  if (Object.keys(periods).length <= REPLICAS) return undefined
  if ((await retries.get('/v1/status')).placement !== 'xor') return undefined
  const { nearest } = await import('@halley/network')
  return (nodes) => nearest(nodes, key, REPLICAS)
}

function foreign(key: string): CliError {
  return new CliError(
    'OBJECT_FOREIGN',
    `${key} is another object, which does not record lifetimes`,
    { key }
  )
}

function isCollected(value: unknown): value is PeriodsByNode {
  if (!isPlainObject(value)) return false
  return Object.values(value).every(
    (periods) =>
      Array.isArray(periods) &&
      periods.every((one) => Array.isArray(one) && one.every(Number.isFinite))
  )
}

async function put(retries: Retries, key: string, value: Omit<Watcher, 'key'>): Promise<void> {
  const body = { code: await readText(MONITOR), value }
  // The object may already exist, if a response was lost.
  await retries
    .ask({ method: 'PUT', path: objectPath(key, '?ifNoneMatch=*'), body })
    .catch(unless('PRECONDITION_FAILED'))
}

/**
 * Merges the observations of several objects. A node counts as online until the first probe that
 * missed it.
 */
export function sessionsOf(seen: readonly Observations[]): Session[] {
  const all = seen.flatMap(({ periods, everyMs, inSight = (nodes) => nodes }) => {
    const latest = Math.max(...Object.values(periods).flat(2))
    const entries = Object.entries(periods)
    // A node that was last seen at `last` has left if two things hold. A later probe has run
    // without seeing it. And it would have been in sight among the nodes that were up then.
    const hasLeft = (node: string, last: number): boolean => {
      const missedBy = last + SLACK * everyMs
      const others = entries.filter(([, its]) =>
        its.some(([from, to]) => from <= missedBy && to > last)
      )
      return latest > missedBy && inSight([node, ...others.map(([other]) => other)]).includes(node)
    }
    return entries.flatMap(([node, ofNode]) =>
      ofNode.map(([first, last]) => ({ node, first, last, everyMs, isUp: !hasLeft(node, last) }))
    )
  })
  all.sort((a, b) => a.first - b.first)
  const began = all[0]?.first ?? 0
  return [...Map.groupBy(all, ({ node }) => node).values()]
    .flatMap((periods) => {
      // The periods in which different objects saw one node are joined, unless the node left
      // between them.
      const joined: typeof periods = []
      for (const period of periods) {
        const before = joined.at(-1)
        // A new session begins only if the node is known to have left before this period. If
        // `before.isUp`, nobody has seen it leave, so a gap proves nothing.
        if (
          before === undefined ||
          (!before.isUp && period.first > before.last + SLACK * before.everyMs)
        )
          joined.push(period)
        else if (period.last > before.last || (period.last === before.last && period.isUp))
          Object.assign(before, period, { first: before.first })
      }
      return joined
    })
    .map(({ node, first, last, everyMs, isUp }) => ({
      node,
      from: first - began,
      to: last + (isUp ? 0 : everyMs) - began,
      isUp
    }))
    .sort((a, b) => a.from - b.from || (a.node < b.node ? -1 : 1))
}

/**
 * The median length by Kaplan and Meier's estimator, in which a session that has not ended counts
 * only as lasting at least that long. Undefined if too few have ended.
 */
export function medianOf(sessions: readonly Session[]): number | undefined {
  const lengths = new Survival()
  for (const { from, to, isUp } of sessions) lengths.add(to - from, isUp ? 'censored' : 'ended')
  return lengths.quantile(0.5).ms ?? undefined
}

function intervalsOf({ key, everyMs, collectMs }: Watcher): string {
  return `${quoted(key)} looks around every ${showDuration(everyMs)}, and collects every ${showDuration(collectMs)}`
}

function traceOf(sessions: readonly Session[], watchers: readonly Watcher[]): string {
  return [
    '# node, and the seconds at which it came and left (Infinity: it was still up)',
    ...sessions.map(
      ({ node, from, to, isUp }) => `${node}\t${from / 1_000}\t${isUp ? Infinity : to / 1_000}`
    ),
    ...watchers.map((one) => `# ${printableLine(intervalsOf(one))}`)
  ].join('\n')
}

function show(
  sessions: readonly Session[],
  found: readonly Watcher[],
  made: readonly Watcher[],
  out: string | undefined
): string {
  const [first] = made
  const objects = [
    first &&
      `${plural(made.length, 'object')} put. They look around every ${showDuration(first.everyMs)}, and collect every ${showDuration(first.collectMs)}:`,
    first && `  halley lab watch ${[...found, ...made].map(({ key }) => quoted(key)).join(' ')}`,
    ...found.map((one) => `${intervalsOf(one)}.`)
  ]
  if (sessions.length === 0)
    return joinPresent([...objects, found.length > 0 && 'Nothing is collected yet.'])
  const up = sessions.filter(({ isUp }) => isUp).length
  const median = medianOf(sessions)
  const rows = [
    ['nodes', String(new Set(sessions.map(({ node }) => node)).size)],
    ['sessions', `${sessions.length}: ${sessions.length - up} ended, ${up} still up`],
    ['watched for', showDuration(Math.max(...sessions.map(({ to }) => to)))],
    [
      'median session seen',
      median === undefined ? 'unknown: too few have ended' : showDuration(median)
    ],
    ['note', MEDIAN_NOTE]
  ]
  const written = out !== undefined && `\nWritten to ${out}: an experiment reads it as churn.trace`
  return joinPresent([...objects, columns(rows), written])
}
