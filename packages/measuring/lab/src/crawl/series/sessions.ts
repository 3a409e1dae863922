// Derives sessions from the journal of a series of crawls (history.ts). A session is the time for
// which a node stays online. Only the open sessions are kept here. No clock is read, so a restart
// that replays the journal arrives at the same state.
//
//   1. A session ends when a finished crawl finds its node unreachable. Its end is put halfway
//      between the last answer and that visit.
//   2. A session begins half an interval before the first answer, if an earlier crawl would have
//      found the node. Otherwise its start is unknown, and is put at the first answer. In the first
//      crawl it is put at that crawl's start, so that a trace begins with the whole network.
//   3. A session is "lost" if its node was not checked for 2.5 intervals: it may have ended or not.
//      So one missed crawl is bridged, but two are not. A "gap" is an interruption of the
//      observation at which all sessions are lost.
//
// An answer counts only if the census counts it (`sightingsIn` in ../census.ts). That depends on
// later visits, so answers are held back until their crawl is over (`settle`). An interval is the
// time between the starts of two crawls, which grows if a crawl takes longer than planned.
import { type Agents, NOT_DIALLED, sightingsIn } from '../census.ts'
import type { Visit } from '../crawl.ts'

/** A line of the journal. Each has its time in ISO 8601, and the number of its crawl. */
export type Line = { readonly time: string; readonly crawl: number } & (Began | Visited | Ended)

export interface Began {
  readonly kind: 'begin'
  readonly dht: 'kad-dht' | 'mainline'
  readonly bootstrap: string
  readonly everyMs: number
}

/**
 * A visit. The line's time is when the visit began. The entries of the routing table are only
 * counted, because they would take gigabytes a day.
 */
interface Visited extends Omit<Visit, 'at' | 'neighbors'> {
  readonly kind: 'visit'
  readonly entries?: number | undefined
}

export interface Ended {
  readonly kind: 'end'
  /**
   * `limited`: the crawl was cut short by `--limit`. `partial`: the crawler was offline for a part
   * of it. `failed`: no node answered.
   */
  readonly status: 'complete' | 'limited' | 'partial' | 'failed' | 'interrupted'
  readonly protocol?: string | undefined
  readonly up: number
  readonly unreachable?: number
  readonly unknown?: number
  /** The share of the checked entries that name unreachable nodes. */
  readonly stale?: number | undefined
  readonly agents?: Agents
  /** If it has failed: what came of its first visit. */
  readonly failure?: string
  /** Why the crawl has found so few nodes, if it has (`whyFew` in ../census.ts). */
  readonly warning?: string | undefined
  /** The nodes with open sessions that were unreachable, and since when. */
  readonly gone?: readonly (readonly [node: string, time: string])[]
  /** The nodes that were dialled without a clear outcome. */
  readonly unsure?: readonly string[]
}

/** Times are milliseconds since 1970. */
export interface Session {
  readonly node: string
  readonly start: number
  readonly isStartKnown: boolean
  /** Unless it has `ended`, this is the node's last answer. */
  readonly end: number
  readonly state: 'ended' | 'open' | 'lost'
  /**
   * The most by which the length can be wrong, because the exact start and end lie somewhere
   * between two visits.
   */
  readonly errorMs: number
}

/** Rule 3. */
const MAX_INTERVALS = 2.5
/**
 * A silence in the journal that is shorter than this may be a visit that is timing out. It never
 * counts as a pause of the crawler.
 */
const LONGEST_VISIT_MS = 30_000

export class Sessions {
  /** The start of the latest crawl, and the latest time of any line. */
  began = Number.NaN
  latest = Number.NaN
  /** The start of the first crawl in which a node has answered. */
  origin: number | undefined
  /** How often the observation has stopped for so long that all sessions were lost. */
  gaps = 0
  /** The number of sessions that the latest crawl has seen begin. */
  joined = 0
  readonly #close: (session: Session) => void
  readonly #open = new Map<string, Session>()
  /**
   * The address at which each node has last answered. The addresses of lost sessions are kept until
   * a crawl succeeds, because they may lead the crawler back into the network.
   */
  readonly #addresses = new Map<string, string>()
  /** The nodes that the latest crawl has dialled, and those that have answered it. */
  readonly #dialled = new Set<string>()
  readonly #answered = new Set<string>()
  /** The visits that `settle` has yet to judge. */
  #unsettled: (Line & Visited)[] = []
  /**
   * The nodes that did not answer an earlier crawl, but whose sessions it could not end, as when it
   * was interrupted.
   */
  #doubted = new Set<string>()
  #bootstrap: readonly string[] = []
  /** Stays true until a crawl has been finished and has found nodes. */
  #isFirstCrawl = true
  #everyMs = 0
  /** How long the latest finished crawl took. */
  #tookMs = 0
  /** Whether this crawl was paused, as when the machine slept. */
  #wasPaused = false
  /**
   * The latest complete crawl, for rule 2. It would have found any node that was online, except
   * those in `unsure`.
   */
  #complete: { readonly began: number; readonly unsure: ReadonlySet<string> } | undefined

  /** @param close is given each session that has ended, or is lost */
  constructor(close: (session: Session) => void) {
    this.#close = close
  }

  get open(): ReadonlyMap<string, Session> {
    return this.#open
  }

  /** The number of nodes that were up in the latest crawl. */
  get up(): number {
    return this.#answered.size
  }

  /**
   * The sessions that are still open, as they are reported if the observation ends now. A session
   * counts as lost if its node was dialled again and has not answered.
   */
  get remaining(): Session[] {
    const unconfirmed = this.#unconfirmed()
    return Array.from(this.#open.values(), (one) =>
      unconfirmed.has(one.node) ? { ...one, state: 'lost' } : one
    )
  }

  /**
   * The nodes that the next crawl has to check, whether or not a routing table still names them.
   */
  get known(): { readonly id: string; readonly address: string }[] {
    return Array.from(this.#addresses, ([id, address]) => ({ id, address }))
  }

  add(line: Line): void {
    const time = Date.parse(line.time)
    if (line.kind === 'begin') {
      this.#begin(time, line)
      return
    }
    // After a long silence in the middle of a crawl, the crawler was paused, so rule 3 applies.
    if (time - this.latest > Math.max(this.#patienceMs, LONGEST_VISIT_MS)) {
      this.settle()
      this.#loseBefore(Number.POSITIVE_INFINITY)
      this.#wasPaused = true
    }
    this.latest = Math.max(this.latest, time)
    if (line.kind === 'end') this.#end(line)
    else this.#visit(line)
  }

  /**
   * Opens and prolongs the sessions of the nodes that have answered. The caller has to do this for
   * a crawl that was killed before its end.
   */
  settle(): void {
    for (const { id, address, time } of sightingsIn(this.#unsettled))
      this.#sight(id, address, Date.parse(time))
    this.#unsettled = []
  }

  #visit(visit: Line & Visited): void {
    const { expected, address, outcome } = visit
    this.#unsettled.push(visit)
    // Start addresses are visited first, and undialled addresses are recorded at once. So neither
    // shows how far the crawl has come, which `#unconfirmed` derives from `#dialled`.
    const isOutOfTurn = this.#bootstrap.includes(address) || NOT_DIALLED.includes(outcome)
    if (expected !== undefined && !isOutOfTurn) this.#dialled.add(expected)
  }

  /**
   * The nodes with open sessions that were dialled and have not answered since.
   *
   * A crawl dials the known nodes in their order, and then the newcomers. So it has dialled every
   * node before the last one that it has recorded, even if a kill has lost their outcomes. A crawl
   * in which no node has answered adds no nodes.
   */
  #unconfirmed(): Set<string> {
    const nodes = this.#answered.size === 0 ? [] : [...this.#addresses.keys()]
    const dialled = nodes.slice(0, nodes.findLastIndex((node) => this.#dialled.has(node)) + 1)
    return new Set(
      [...this.#doubted, ...dialled].filter(
        (node) => this.#open.has(node) && !this.#answered.has(node)
      )
    )
  }

  /** How long a node may go unchecked before its session is lost (rule 3). */
  get #patienceMs(): number {
    // How long the current crawl has taken. Before the first crawl both times are NaN, which gives
    // 0.
    const soFar = this.#wasPaused ? 0 : this.latest - this.began || 0
    return MAX_INTERVALS * Math.max(this.#everyMs, this.#tookMs, soFar)
  }

  #begin(time: number, { everyMs, bootstrap }: Began): void {
    this.#doubted = this.#unconfirmed()
    this.#dialled.clear()
    this.#answered.clear()
    this.joined = 0
    this.#bootstrap = bootstrap.split(' ')
    // The longer interval counts if a restart has changed it.
    const patienceMs = Math.max(this.#patienceMs, MAX_INTERVALS * everyMs)
    // If the clock was set back, the time that has passed is unknown, so all sessions are lost.
    this.#loseBefore(time < this.latest ? Number.POSITIVE_INFINITY : time - patienceMs)
    this.began = this.latest = time
    this.#everyMs = everyMs
    this.#wasPaused = false
  }

  /** Closes as lost each session whose last answer was before `time`. */
  #loseBefore(time: number): void {
    const before = this.#open.size
    for (const session of this.#open.values())
      if (session.end < time) this.#finish({ ...session, state: 'lost' })
    if (before > 0 && this.#open.size === 0) this.gaps++
    if (this.#complete !== undefined && this.#complete.began < time) this.#complete = undefined
  }

  /** Counts an answer of a node, which opens or prolongs its session. */
  #sight(node: string, address: string, time: number): void {
    this.origin ??= this.began
    this.#answered.add(node)
    this.#addresses.set(node, address)
    const session = this.#open.get(node)
    if (session !== undefined) {
      this.#open.set(node, { ...session, end: Math.max(session.end, time) })
      return
    }
    const start = this.#startOf(node, time)
    if (start.isStartKnown) this.joined++
    this.#open.set(node, { node, ...start, end: time, state: 'open' })
  }

  /** Rule 2. */
  #startOf(node: string, answeredAt: number): Pick<Session, 'start' | 'isStartKnown' | 'errorMs'> {
    const earlier = this.#complete
    if (earlier === undefined || earlier.unsure.has(node)) {
      const isInFirstCrawl = this.#isFirstCrawl && this.gaps === 0
      return {
        start: isInFirstCrawl ? (this.origin as number) : answeredAt,
        isStartKnown: false,
        errorMs: 0
      }
    }
    const start = Math.round(answeredAt - (this.began - earlier.began) / 2)
    // The node may have come at any time since that crawl began.
    return { start, isStartKnown: true, errorMs: start - earlier.began }
  }

  #end({ status, gone = [], unsure = [] }: Ended): void {
    this.settle()
    if (status === 'interrupted' || this.#wasPaused) return
    this.#tookMs = this.latest - this.began
    if (status === 'failed') return
    this.#isFirstCrawl = false
    // The crawler was offline for a while, so a dial without an answer casts no doubt on a node.
    if (status === 'partial') this.#dialled.clear()
    for (const [node, time] of gone) {
      const session = this.#open.get(node)
      if (session === undefined) continue
      const end = Math.max(session.end, Math.round((session.end + Date.parse(time)) / 2))
      const errorMs = session.errorMs + (end - session.end)
      this.#finish({ ...session, end, errorMs, state: 'ended' })
    }
    for (const node of this.#addresses.keys())
      if (!this.#open.has(node)) this.#addresses.delete(node)
    if (status === 'complete') this.#complete = { began: this.began, unsure: new Set(unsure) }
  }

  #finish(session: Session): void {
    this.#open.delete(session.node)
    this.#close(session)
  }
}
