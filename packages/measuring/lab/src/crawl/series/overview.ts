// Collects what the report of a series of crawls shows (report.ts), in a bounded amount of memory:
// counts, the lengths of sessions, and a sample of the crawls. history.ts feeds it.
import type { Began, Ended, Session } from './sessions.ts'
import { Survival } from './survival.ts'

export interface CrawlRow extends Omit<Ended, 'kind' | 'gone' | 'unsure'> {
  readonly crawl: number
  /** When it began. */
  readonly time: string
  readonly tookMs: number
  /** The numbers of sessions that the crawl saw begin and end. */
  readonly joined: number
  readonly left: number
}

/**
 * A crawl that is kept for the plots. `gaps` counts the interruptions of the observation before it
 * (sessions.ts). A plot joins the samples with the same count by a line.
 */
export interface Sample extends Pick<CrawlRow, 'time' | 'up' | 'unreachable' | 'stale' | 'agents'> {
  readonly gaps: number
}

/**
 * The lengths of sessions, in two groups. `begun`: their start was observed. `running`: they were
 * already running when the observation began. Those are far longer than the typical session, so
 * they are counted apart.
 */
export type Lengths = Readonly<Record<'begun' | 'running', Survival>>

const MAX_SAMPLES = 1_000
const SAMPLED_AGENTS = 20

export class Overview {
  /** The number of the latest crawl, and its settings. */
  crawl = 0
  settings: Began | undefined
  firstTime: string | undefined
  /** The protocol in which nodes were found. */
  protocol: string | undefined
  /**
   * `bootstrap` has the start addresses of the first crawl that has found nodes. `otherAddress` is
   * a start address of a later crawl that is not among them.
   */
  bootstrap: string | undefined
  otherAddress: string | undefined
  latest: CrawlRow | undefined
  /** The latest crawl that was `complete` or `limited`. Only such crawls describe the network. */
  latestCounted: CrawlRow | undefined
  /** How many crawls have taken longer than their interval, and the longest time that one took. */
  overruns = 0
  longestMs = 0
  /** The numbers of sessions that have ended, and that were lost (sessions.ts). */
  ended = 0
  lost = 0
  samples: Sample[] = []
  readonly statuses = { complete: 0, limited: 0, partial: 0, failed: 0, interrupted: 0 }
  readonly #lengths: Lengths = { begun: new Survival(), running: new Survival() }
  /** Every `stride`th crawl is kept as a sample. The stride doubles when there are too many. */
  #stride = 1

  begin(line: Began & Pick<CrawlRow, 'crawl' | 'time'>): void {
    this.crawl = line.crawl
    this.settings = line
    this.firstTime ??= line.time
    this.otherAddress ??= this.otherAddressIn(line.bootstrap)
  }

  otherAddressIn(bootstrap: string): string | undefined {
    const first = this.bootstrap?.split(' ')
    return first && bootstrap.split(' ').find((address) => !first.includes(address))
  }

  addCrawl(row: CrawlRow, gaps: number): void {
    const { status, time, tookMs, up, unreachable = 0, stale, agents = [] } = row
    const counted = this.statuses.complete + this.statuses.limited
    this.latest = row
    this.statuses[status]++
    if (up > 0) this.bootstrap ??= this.settings?.bootstrap
    if (up > 1) this.protocol ??= row.protocol
    if (status !== 'complete' && status !== 'limited') return
    this.latestCounted = row
    if (tookMs > (this.settings as Began).everyMs) this.overruns++
    this.longestMs = Math.max(this.longestMs, tookMs)
    if (counted % this.#stride > 0) return
    this.samples.push({
      time,
      up,
      unreachable,
      stale,
      agents: agents.slice(0, SAMPLED_AGENTS),
      gaps
    })
    if (this.samples.length <= MAX_SAMPLES) return
    this.samples = this.samples.filter((_, at) => at % 2 === 0)
    this.#stride *= 2
  }

  addSession(session: Session): void {
    if (session.state !== 'open') this[session.state]++
    count(session, this.#lengths)
  }

  lengthsWith(open: readonly Session[]): Lengths {
    const lengths = { begun: this.#lengths.begun.copy(), running: this.#lengths.running.copy() }
    for (const session of open) count(session, lengths)
    return lengths
  }
}

function count(
  { start, end, state, isStartKnown, errorMs }: Session,
  { begun, running }: Lengths
): void {
  const lengths = isStartKnown ? begun : running
  // Lengths are rounded to three significant digits. That bounds the number of distinct lengths,
  // and so the memory.
  const ms = Number((end - start).toPrecision(3))
  lengths.add(ms, state === 'ended' ? 'ended' : 'censored', errorMs)
}
