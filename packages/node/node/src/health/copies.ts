// Reports under-replication: the missing copies of objects. `Copies` makes a count together with
// the other replicas (dht/replication/src/repair/count-copies.ts), `CountTimes` tells health.ts
// when the next one is due, and the functions at the end put the result into words.
//
// A count compares cells, equal parts of the key space. `differing` is set for a cell whose keys
// were listed one by one. `unknown` is the share of the keys that could not be compared, from 0
// to 1. `lacking` names the live homes that lack copies, and `lacksHomes` says that some copies
// have no live home.

import { defined, MAX_NAMED, type Millis } from '@halley/basics'
import { showDuration } from '@halley/model'
import type { CopyCount } from '../cores/index.ts'
import type { OperatorRequests } from '../driver/operator-requests.ts'
import { type HealthClock, MACHINE_CLOCK } from './health-clock.ts'
import type { Refusals } from './refusals.ts'
import type { CopiesView } from './views.ts'

/**
 * Missing copies are counted again after this long, so that writes in flight are not reported. A
 * lazy copy waits half a second.
 */
const RECOUNT_MS = 750

/** The repair rate is measured over this time. */
const RATE_MS = 60_000

export class Copies {
  readonly #requests: Pick<OperatorRequests, 'count'>
  readonly #refusals: Refusals
  readonly #clock: HealthClock
  #counting: Promise<CopiesView> | undefined
  /** Recent counts of missing copies. */
  #history: { readonly at: Millis; readonly missing: number }[] = []
  /** The result of the last count. Undefined if there has been none yet. */
  last: CopiesView | undefined
  /** How long the last count took, without its recounts. */
  tookMs: Millis = 0
  /** When the last count began. */
  begunAt: Millis = 0

  constructor(
    requests: Pick<OperatorRequests, 'count'>,
    refusals: Refusals,
    clock = MACHINE_CLOCK
  ) {
    this.#clock = clock
    this.#requests = requests
    this.#refusals = refusals
  }

  /** Counts the copies now. */
  check(): Promise<CopiesView> {
    this.#counting ??= this.#count().finally(() => {
      this.#counting = undefined
    })
    return this.#counting
  }

  async #count(): Promise<CopiesView> {
    const since = this.#clock.steady()
    this.begunAt = since
    let count = await this.#requests.count()
    this.tookMs = this.#clock.steady() - since
    if (count.short.length > 0) count = await this.#recount(count)
    // A busy object is judged by comparing two listings of its copies. The recount has made only
    // the first, so one more is needed.
    if (count.cells.values().some(({ differing }) => differing !== undefined))
      count = await this.#recount(count)
    const { objects, short, unknown, lacking, lacksHomes } = count
    const refusing = this.#refusals.after(since, lacking)
    this.#recordMissing(count, lacksHomes || refusing.length > 0 || this.#refusals.isRefusing)
    const repairedInMs = short.length === 0 ? undefined : this.#timeLeft()
    this.last = {
      objects,
      short,
      unknown,
      ...defined({ repairedInMs }),
      ...(refusing.length > 0 && { refusing })
    }
    return this.last
  }

  async #recount(before: CopyCount): Promise<CopyCount> {
    await this.#clock.sleep(RECOUNT_MS)
    return this.#requests.count(before)
  }

  /** @param isStuck the repair cannot finish, so its pace so far predicts nothing */
  #recordMissing({ short }: CopyCount, isStuck: boolean): void {
    const at = this.#clock.steady()
    // `short[0]` objects lack one copy, `short[1]` lack two, and so on.
    const missing = short.reduce((sum, objects, index) => sum + objects * (index + 1), 0)
    this.#history = isStuck
      ? []
      : [...this.#history.filter((seen) => at - seen.at < RATE_MS), { at, missing }]
  }

  /**
   * Estimates the time until no copy is missing, from how fast their number has fallen since its
   * recent peak. Undefined if it is not falling.
   */
  #timeLeft(): Millis | undefined {
    const max = Math.max(...this.#history.map(({ missing }) => missing))
    const first = this.#history.findLast(({ missing }) => missing === max)
    const last = this.#history.at(-1)
    if (first === undefined || last === undefined || last === first) return undefined
    return Math.round((last.missing * (last.at - first.at)) / (first.missing - last.missing))
  }
}

type Shortage = Pick<CopiesView, 'short' | 'unknown' | 'refusing'>

/** Whether no copy is known or suspected to be missing, and no node refuses writes. */
export function isFullyReplicated({ short, unknown, refusing }: Shortage): boolean {
  return short.length === 0 && unknown === 0 && refusing === undefined
}

/**
 * The intervals between counts: usually, while copies are missing, after a node has come or gone,
 * and on an idle node.
 */
const COUNT_MS = 30_000
const COUNT_WHILE_MISSING_MS = 10_000
const COUNT_SOON_MS = 2_000
const COUNT_AT_REST_MS = 120_000

/** The average time between the counts of two nodes, when they are spread. */
const COUNT_SPACING_MS = 10_000

/** After a count, the cluster rests for this multiple of its duration, up to COUNT_SPACING_MS. */
const REST_FACTOR = 50

/**
 * The time in which each of these nodes counts once, if their counts are `spacingMs` apart. It
 * grows only up to twenty nodes, so that the metrics of a large network stay useful.
 */
function turnOf(nodes: number, spacingMs: Millis): Millis {
  return Math.min(nodes, 20) * spacingMs
}

/**
 * Schedules the automatic counts: every 30 seconds, more often while copies are missing, and soon
 * after a node has come or gone. If the last count found all copies and this node has written none
 * since, the result is kept for two minutes, because counting is a large part of an idle node's
 * work.
 */
export class CountTimes {
  /** When the next count is due. Infinite during a count, unless a node comes or goes meanwhile. */
  #nextAt: Millis = Number.POSITIVE_INFINITY
  /** How many copies this node had written when the last count began. */
  #writes = 0
  /** Until this time the last count stays valid, unless this node writes a copy. */
  #holdsUntil: Millis = 0
  /** A node that serves requests does not count before this time. */
  #restsUntil: Millis = 0
  /** Whether a node has come or gone since the last count began. */
  #isOutdated = false
  #peers = 0
  #hasBegun = false
  readonly #jitter: () => number

  constructor(jitter = MACHINE_CLOCK.jitter) {
    this.#jitter = jitter
  }

  /**
   * Brings the next count forward, because a node has gone or returned. All nodes see that at once,
   * and each count asks all of them. So if there are many nodes, and this one serves requests
   * (`isWorking`), it adds a random delay.
   */
  changed(now: Millis, isWorking = false): void {
    const spreadMs =
      isWorking && this.#peers > FEW_PEERS ? turnOf(this.#peers, COUNT_SPACING_MS) : 0
    this.#nextAt = Math.min(this.#nextAt, now + COUNT_SOON_MS + spreadMs * this.#jitter())
    this.#isOutdated = true
    this.#holdsUntil = 0
  }

  /**
   * A new node has joined. That removes no copy, so it brings the count forward only among few
   * nodes. Among many, each join would make every node ask all others.
   */
  joined(now: Millis): void {
    if (this.#peers <= FEW_PEERS) this.changed(now)
    this.#holdsUntil = 0
  }

  /**
   * @param writes how many copies this node has written so far
   * @param peers how many other nodes are known. A node that has just joined many waits a whole
   *   interval for its first count
   */
  isDue(now: Millis, writes: number, peers = 0): boolean {
    if (!this.#hasBegun && this.#peers <= FEW_PEERS && peers > FEW_PEERS) {
      this.#peers = peers
      this.#nextAt = now + COUNT_MS * stretchFor(peers, this.#jitter)
    }
    return now >= this.#nextAt && (writes !== this.#writes || now >= this.#holdsUntil)
  }

  /**
   * Whether a node that serves requests has to wait, so that counting takes only a small part of
   * its time.
   */
  isResting(now: Millis): boolean {
    // Among few nodes, a node that has come or gone ends the rest. One more count costs little
    // there, and the metrics would otherwise show no shortage although a node is gone.
    if (this.#isOutdated && this.#peers <= FEW_PEERS) return false
    return now < this.#restsUntil
  }

  begun(writes: number): void {
    this.#hasBegun = true
    this.#isOutdated = false
    this.#writes = writes
    this.#nextAt = Number.POSITIVE_INFINITY
  }

  /**
   * Schedules the next count, when one has ended.
   * @param peers how many other nodes are known
   */
  ended(copies: Shortage, now: Millis, peers = 0, tookMs = 0): void {
    // Each peer's counts cost this node about as much as its own.
    this.#restsUntil = now + turnOf(peers + 1, Math.min(COUNT_SPACING_MS, REST_FACTOR * tookMs))
    this.#peers = peers
    // `#nextAt` is finite if a node has come or gone during the count, which may then be outdated.
    const isComplete = isFullyReplicated(copies) && this.#nextAt === Number.POSITIVE_INFINITY
    this.#holdsUntil = isComplete ? now + COUNT_AT_REST_MS : 0
    const intervalMs = copies.short.length > 0 ? COUNT_WHILE_MISSING_MS : COUNT_MS
    this.#nextAt = Math.min(this.#nextAt, now + intervalMs * stretchFor(peers, this.#jitter))
  }
}

/**
 * With more peers than FEW_PEERS, the intervals grow in proportion, up to the factor MAX_STRETCH.
 */
export const FEW_PEERS = 5
const MAX_STRETCH = 4

/**
 * The factor for the intervals between counts. A count asks every node, so the work of a network
 * grows with the square of its size. The factor is randomised, because nodes that were started
 * together would otherwise count together, and delay the requests of that moment by a second.
 */
function stretchFor(peers: number, jitter: () => number): number {
  return peers <= FEW_PEERS ? 1 : Math.min(MAX_STRETCH, peers / FEW_PEERS) * (0.5 + jitter())
}

/** `12 objects have one copy less than they should; 12D3KooWA refuses writes: its disk is full` */
export function copiesText(copies: CopiesView): string {
  return [countText(copies), ...refusalTexts(copies)].join('; ')
}

export function refusalTexts({ refusing = [] }: CopiesView): string[] {
  const named = refusing
    .slice(0, MAX_NAMED)
    .map(({ node, cause }) => `${node} refuses writes: ${cause}`)
  const unnamed =
    refusing.length > MAX_NAMED ? [`${refusing.length - MAX_NAMED} more nodes refuse writes`] : []
  return [...named, ...unnamed]
}

/** `12 objects have one copy less than they should; repaired in about 40 s` */
export function countText({ objects, short, unknown, repairedInMs }: CopiesView): string {
  const lacking = short.reduce((sum, count) => sum + count, 0)
  if (unknown === 1) return 'the copies could not be counted, because other nodes do not answer yet'
  const caveat = unknown === 0 ? '' : ', according to the nodes that answered'
  if (lacking === 0)
    return objects === 0
      ? `there are no objects yet${caveat}`
      : `${objectsHave(objects)} as many copies as ${objects === 1 ? 'it' : 'they'} should${caveat}`
  // `short[0]` counts the objects that lack exactly one copy.
  const beyondOne = lacking - (short[0] ?? 0)
  const isMixed = beyondOne !== 0 && beyondOne !== lacking
  const alike = beyondOne === 0 ? 'one copy less' : 'at least two copies less'
  const what = isMixed ? 'fewer copies' : alike
  const worse = isMixed ? `, and ${beyondOne.toLocaleString('en-US')} of them lack two or more` : ''
  const end = repairedInMs === undefined ? '' : `; repaired in about ${showDuration(repairedInMs)}`
  return `${objectsHave(lacking)} ${what} than ${lacking === 1 ? 'it' : 'they'} should${worse}${caveat}${end}`
}

function objectsHave(objects: number): string {
  return objects === 1 ? '1 object has' : `${objects.toLocaleString('en-US')} objects have`
}
