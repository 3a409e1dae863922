// Crawls a network at intervals, and adds each crawl to the history in a folder (history.ts). The
// same call continues after a restart.
import { setTimeout } from 'node:timers/promises'
import { wallMs } from '@halley/clock'
import { LabError } from '../../errors.ts'
import type { Walker } from '../walker.ts'
import { History, iso } from './history.ts'
import type { CrawlRow } from './overview.ts'
import { type RecordingOptions, recordCrawl } from './record.ts'
import { mixWarning, type SeriesSummary } from './report.ts'

export interface SeriesOptions extends RecordingOptions {
  readonly folder: string
  /** The length of the study, which counts from the folder's first crawl that has found nodes. */
  readonly forMs: number
  /** Default: the one that the folder's earlier crawls spoke. */
  readonly protocol?: string | undefined
  /** Called after each crawl, when the files are up to date. */
  readonly crawled: (crawl: CrawlRow) => void
  /** Called with a warning that cannot wait for the summary. */
  readonly warn: (text: string) => void
  /** Called before each pause, with the time of the next crawl. */
  readonly waiting: (until: string) => void
}

export interface Clock {
  now(): number
  /** Ends early if the signal is aborted. */
  pause(ms: number, signal: AbortSignal): Promise<void>
}

const REAL_CLOCK: Clock = {
  now: wallMs,
  pause: (ms, signal) => setTimeout(ms, undefined, { signal }).catch(() => {})
}

/**
 * @param known the addresses at which nodes have answered in earlier crawls, in case the start
 *   addresses no longer exist
 */
type OpenWalker = (protocol: string | undefined, known: readonly string[]) => Promise<Walker>

/** What the schedule asks for next. */
type Turn = { readonly kind: 'crawl'; readonly waitMs: number } | { readonly kind: 'finished' }

/**
 * Crawls until the study is finished or stopped. It also ends if no node has answered in any crawl
 * of the folder, because the start address is then probably wrong.
 * @throws LabError RESULTS_TAKEN, FILE_UNWRITABLE
 */
export async function crawlSeries(
  openWalker: OpenWalker,
  options: SeriesOptions,
  clock = REAL_CLOCK
): Promise<SeriesSummary> {
  const { folder, everyMs, stopEarly } = options
  const history = await History.open(folder)
  const { overview, sessions } = history
  let walker: Walker | undefined
  try {
    let summary = history.publish()
    checkSameNetwork(history, options)
    let dueAt = firstDueAt(history, everyMs, clock.now())
    while (true) {
      const turn = nextTurn(history, options, dueAt, clock.now())
      if (turn.kind === 'finished') return summary
      walker ??= await openWalker(
        options.protocol ?? overview.protocol,
        sessions.known.map(({ address }) => address)
      )
      if (turn.waitMs > 0 && !stopEarly.aborted) {
        options.waiting(iso(clock.now() + turn.waitMs))
        await clock.pause(turn.waitMs, stopEarly)
      }
      if (stopEarly.aborted) return summary
      dueAt = clock.now() + everyMs
      await recordCrawl(walker, history, options, () => clock.now())
      summary = history.publish()
      options.crawled(overview.latest as CrawlRow)
      if (!hasFoundNodes(history)) return summary
    }
  } finally {
    await history.close()
    await walker?.[Symbol.asyncDispose]()
  }
}

/**
 * Writes the files of a series again from its journal, as after a kill.
 * @throws LabError RESULTS_TAKEN, FILE_UNWRITABLE
 */
export async function reportSeries(folder: string): Promise<SeriesSummary> {
  const history = await History.open(folder)
  try {
    return history.publish()
  } finally {
    await history.close()
  }
}

function hasFoundNodes({ sessions }: History): boolean {
  return sessions.known.length > 0
}

/**
 * Refuses to add another DHT to the folder. A new start address may belong to the same network, so
 * it only causes a warning.
 */
function checkSameNetwork(
  history: History,
  { folder, dht, protocol, bootstrap, warn }: SeriesOptions
): void {
  const { overview } = history
  const isOtherDht = dht !== overview.settings?.dht
  const isOtherProtocol =
    protocol !== undefined && overview.protocol !== undefined && protocol !== overview.protocol
  if (hasFoundNodes(history) && (isOtherDht || isOtherProtocol)) {
    const earlier = overview.protocol ?? overview.settings?.dht
    const message = `${folder} has crawls of another DHT, ${earlier}; name another folder with --out`
    throw new LabError('RESULTS_TAKEN', message, { folder })
  }
  const otherAddress = overview.otherAddressIn(bootstrap)
  if (otherAddress !== undefined) warn(mixWarning(overview, otherAddress))
}

/**
 * A restart keeps the schedule if the last crawl has succeeded. Otherwise that crawl is repeated at
 * once.
 */
function firstDueAt({ overview, sessions }: History, everyMs: number, now: number): number {
  const status = overview.latest?.status
  const hasSucceeded = status === 'complete' || status === 'limited'
  return hasSucceeded ? sessions.began + everyMs : now
}

function nextTurn(
  { sessions }: History,
  { everyMs, forMs }: SeriesOptions,
  dueAt: number,
  now: number
): Turn {
  // If the clock was set back, the crawl would be due more than an interval from now.
  const waitMs = Math.max(0, Math.min(everyMs, dueAt - now))
  const studyEndsAt = (sessions.origin ?? now) + forMs
  return now + waitMs < studyEndsAt ? { kind: 'crawl', waitMs } : { kind: 'finished' }
}
