// Runs one crawl of a series, and writes its lines to the journal: the beginning, each visit, and
// the end, which has the figures of its census (../census.ts). run.ts decides when to crawl.
import { steadyMs } from '@halley/clock'
import {
  agentsIn,
  type Census,
  describeVisit,
  entriesIn,
  NOT_DIALLED,
  takeCensus,
  whyFew
} from '../census.ts'
import { Crawl, type CrawlOptions, type Visit } from '../crawl.ts'
import type { Walker } from '../walker.ts'
import { type History, iso } from './history.ts'
import type { Began, Ended } from './sessions.ts'
import { checkingUplink } from './uplink.ts'

export interface RecordingOptions extends Omit<Began, 'kind'>, Omit<CrawlOptions, 'record'> {
  readonly progress: (share: number) => void
}

/** A crawl whose visits have all ended. */
interface Observed {
  readonly crawl: Crawl
  readonly wasStopped: boolean
  /** When each visit began, in ISO 8601. */
  readonly times: ReadonlyMap<Visit, string>
}

/** @param now reads the wall clock. @throws LabError FILE_UNWRITABLE */
export async function recordCrawl(
  walker: Walker,
  history: History,
  options: RecordingOptions,
  now: () => number
): Promise<void> {
  const { dht, bootstrap, everyMs } = options
  const crawl = history.overview.crawl + 1
  history.append({ kind: 'begin', crawl, time: iso(now()), dht, bootstrap, everyMs })
  const observed = await recordVisits(walker, history, options, now)
  const verdict = verdictOn(observed, walker, [...history.sessions.open.keys()])
  history.append({
    kind: 'end',
    crawl,
    time: iso(now()),
    protocol: walker.protocol?.(),
    ...verdict
  })
}

/** Crawls from the start addresses, and from all nodes that earlier crawls have found. */
async function recordVisits(
  walker: Walker,
  history: History,
  { rate, limit, stopEarly, progress }: RecordingOptions,
  now: () => number
): Promise<Observed> {
  const { known } = history.sessions
  const start = [...walker.start, ...known]
  const witnesses = known.map(({ address }) => address)
  const open = checkingUplink(walker, witnesses)

  const began = steadyMs()
  const times = new Map<Visit, string>()
  const record = (visit: Visit): void => {
    const { at, neighbors, ...seen } = visit
    // `at` is on the monotonic clock, which stops while the machine sleeps. So the time of day is
    // counted back from now.
    const tookMs = Math.max(0, steadyMs() - began - at)
    const time = iso(Math.round(now() - tookMs))
    times.set(visit, time)
    history.append({
      kind: 'visit',
      crawl: history.overview.crawl,
      time,
      ...seen,
      entries: neighbors?.length
    })
  }

  // The crawl gets a signal of its own, because each visit derives another signal from it. If they
  // were derived from `stopEarly`, which lives for weeks, they would pile up.
  const stop = new AbortController()
  const abort = () => stop.abort()
  stopEarly.addEventListener('abort', abort)
  try {
    const crawl = new Crawl(
      { ...walker, start, open },
      { rate, limit, stopEarly: stop.signal, record }
    )
    await crawl.run(progress)
    return { crawl, wasStopped: stop.signal.aborted, times }
  } finally {
    stopEarly.removeEventListener('abort', abort)
  }
}

/**
 * The last line of a crawl. An interrupted or failed crawl says nothing about the nodes that did
 * not answer, so it has no figures, and ends no sessions.
 * @param online the nodes whose sessions are open
 */
function verdictOn(
  { crawl, wasStopped, times }: Observed,
  walker: Walker,
  online: readonly string[]
): Omit<Ended, 'kind'> {
  const census = takeCensus(crawl)
  const {
    up = [],
    unreachable = [],
    unknown = []
  } = Object.groupBy(census.values(), ({ state }) => state)
  if (wasStopped) return { status: 'interrupted', up: up.length }
  if (up.length === 0) return { status: 'failed', up: 0, failure: describeVisit(crawl.visits[0]) }
  const wasOffline = unknown.some(({ outcome }) => outcome === 'OFFLINE')
  const coverage = crawl.isLimited ? 'limited' : 'complete'
  return {
    status: wasOffline ? 'partial' : coverage,
    up: up.length,
    unreachable: unreachable.length,
    unknown: unknown.length,
    stale: staleShareIn(census),
    agents: agentsIn(census),
    warning: crawl.isLimited ? undefined : whyFew(census, walker),
    unsure: unknown.filter(({ outcome }) => !NOT_DIALLED.includes(outcome)).map(({ id }) => id),
    gone: departuresIn(census, online, times)
  }
}

function staleShareIn(census: Census): number | undefined {
  const { up, unreachable } = entriesIn(census)
  const checked = up + unreachable
  return checked === 0 ? undefined : Number((unreachable / checked).toPrecision(4))
}

/**
 * The nodes that were online and are now unreachable, each with the time at which this crawl first
 * dialled it.
 */
function departuresIn(
  census: Census,
  online: readonly string[],
  times: Observed['times']
): [node: string, time: string][] {
  return online.flatMap((id): [string, string][] => {
    const node = census.get(id)
    if (node?.state !== 'unreachable') return []
    // A node is unreachable only if it was dialled.
    const firstDial = node.visits.find(({ outcome }) => !NOT_DIALLED.includes(outcome)) as Visit
    return [[id, times.get(firstDial) as string]]
  })
}
