// An index that the querying node computes itself, while the stored entries are not those that the
// query's code expects, as during a deploy that renames an indexed field (index-copies.ts). A
// listing is one scan of all instances, in which the node upgrades copies of the outdated ones and
// takes their entries. An entry is a pair of its position, by which it sorts, and its value. A
// `Misfit` says why the query's code cannot read the entries of one version.
//
// A query must see every change that was acknowledged before it began, so it waits for the next
// listing, which concurrent queries share. A listing of a large class that takes longer than
// `LISTING.waitMs` is "slow", and queries stop waiting for it:
//
//   listings are   a query gets                     which is marked `isProvisional`
//   fast           the result of the next listing   only if memory ran out, or a row `isUntried`
//   slow           the last published result        always
//
// While listings are slow, the node repeats them in the background, until one is fast again or
// queries stop coming. It remembers each instance's entries, so only the first listing has to
// upgrade them all.
import { isInSpan } from '@halley/class-model'
import type { Attachment } from '@halley/model'
import type { IndexAnswer, IndexQuestion } from '@halley/order'
import { type ClassParts, type ScannedPage, scan } from './parts.ts'
import type { Misfit, Verdict } from './shape-checks.ts'
import { LARGE_CLASS } from './shapes.ts'

export const LISTING = {
  /** How long queries wait for the listing of a large class. */
  waitMs: 5_000,
  /** How long after the last query the node keeps listing. */
  idleMs: 60_000,
  /** The memory that one computed index may take. A listing ends when it has reached that. */
  bytes: 128 * 1024 * 1024
}

/** About how much memory a `Row` takes, besides its entries. */
const ROW_BYTES = 400

/** What one instance has in the index once it is upgraded. */
export interface Row {
  readonly id: string
  readonly version: number
  /**
   * The row is valid until the instance has another revision. Undefined if it must not be reused.
   */
  readonly revision: number | undefined
  readonly entries: readonly Attachment[]
  readonly bytes: number
  /** Set if the upgrade fails but the stored state serves: the values that its entries lack. */
  readonly missing?: Correction['missing']
  /**
   * Present if the instance is left out of the index. At most one of these says more:
   * - `fails`: its upgrade fails.
   * - `isUntried`: its `comet.rows` are too large to copy, so the node could not try the upgrade.
   *   The real upgrade may well succeed, so a result without this instance is provisional.
   * - `later`: its version is ahead of the query's code, which cannot read its entries.
   */
  readonly leftOut?: {
    readonly reason: string
    readonly fails?: true
    readonly isUntried?: true
    readonly later?: Misfit
  }
}

/**
 * How a query's result has to differ from the stored index. It is one of two kinds (`isWhole`):
 * - A whole correction replaces the stored index with one that this node has computed.
 * - A partial correction keeps the stored index, and only takes some instances out of it.
 *
 * It inherits `missing` from `Fit` in shapes.ts. An index can carry fields in each entry, which its
 * definition lists as `with: ['name']`. If a deploy adds such a field, the entries of outdated
 * instances lack it. `missing` has the value that the upgrade will give it, for queries to fill in.
 */
export interface Correction extends Exclude<Verdict, Misfit> {
  /** Why each instance is left out, by its id. */
  readonly leftOut: ReadonlyMap<string, string>
  readonly isWhole: boolean
  /**
   * With `isWhole`, all entries of the index. Otherwise the entries to subtract from the stored
   * index: those of the instances that are left out.
   */
  readonly entries: readonly Attachment[]
  /** The entries may be incomplete, or older than the query. */
  readonly isProvisional?: boolean
  /** Some instances are left out because their upgrade fails. */
  readonly omitsOutdated: boolean
}

/**
 * Why a query cannot be answered. `failed`: for how many instances the upgrade fails, if these are
 * the majority.
 */
export type Obstacle = Misfit & { readonly failed?: number }

export interface Computed extends Correction {
  readonly instances: number
  /** The highest version of an instance whose upgrade fails, or 0. */
  readonly failedVersion: number
  /** Set if the upgrade fails for more than half of the instances, and for at least two. */
  readonly failing: Obstacle | undefined
  /** Set if instances of a later version are left out. */
  readonly later: Misfit | undefined
  /** Some groups do not let this node list their instances, as on an open network. */
  readonly isRefused?: boolean
}

/**
 * Computes the rows of the instances among these objects, unless they are `known` and still valid.
 */
export type RowsOf = (
  objects: ScannedPage['objects'],
  known: (id: string) => Row | undefined
) => Promise<Row[]>

export class ComputedIndex {
  readonly #parts: ClassParts
  readonly #className: string
  readonly #rowsOf: RowsOf
  /** By the instance's id, with the number of the last listing that has found it. */
  readonly #rows = new Map<string, { readonly row: Row; readonly listing: number }>()
  #listings = 0
  /**
   * The number of the oldest listing whose rows may be used in answers. Older rows are kept only to
   * save upgrades.
   */
  #oldest = 0
  /** The answer for the queries that arrived after the current listing had begun. */
  #next: PromiseWithResolvers<Computed> | undefined
  /**
   * While listings are slow, the last published result, which new queries get at once. Undefined
   * while queries wait for listings.
   */
  #provisional: Computed | undefined
  #isListing = false
  #askedAt = Number.NEGATIVE_INFINITY

  constructor(parts: ClassParts, className: string, rowsOf: RowsOf) {
    this.#parts = parts
    this.#className = className
    this.#rowsOf = rowsOf
  }

  /** @throws HalleyError */
  async read(): Promise<Computed> {
    // After an idle time, the remembered rows are too old for answers until a listing finds them
    // again.
    if (this.#isIdle && !this.#isListing) this.#oldest = this.#listings + 1
    this.#askedAt = this.#parts.steady()
    if (this.#provisional !== undefined) return this.#provisional
    this.#next ??= Promise.withResolvers()
    const { promise } = this.#next
    if (!this.#isListing) void this.#keepListing()
    return promise
  }

  /** Ends the work in the background. Queries that wait still get their answers. */
  close(): void {
    this.#askedAt = Number.NEGATIVE_INFINITY
  }

  get #isIdle(): boolean {
    return this.#parts.steady() - this.#askedAt > LISTING.idleMs
  }

  async #keepListing(): Promise<void> {
    const { stopping, warn } = this.#parts
    this.#isListing = true
    const needsRefresh = () => this.#provisional !== undefined && !this.#isIdle && !stopping.aborted
    while (this.#next !== undefined || needsRefresh()) {
      const waiting = this.#next
      this.#next = undefined
      try {
        await this.#list((computed) => waiting?.resolve(computed))
      } catch (error) {
        waiting?.reject(error)
        if (this.#provisional && !stopping.aborted)
          warn(`the next query of the class ${this.#className} lists it again: ${error}`)
        this.#provisional = undefined
      }
    }
    this.#provisional = undefined
    this.#isListing = false
  }

  /**
   * One listing. It calls `answer` at its end, and for a large class also after every `waitMs`. A
   * slow listing is abandoned once queries have stopped coming. It then publishes nothing more,
   * since its queries have had their answer.
   */
  async #list(answer: (computed: Computed) => void): Promise<void> {
    const { scanOrdered, steady, warn } = this.#parts
    const listing = ++this.#listings
    let answeredAt = steady()
    let instances = 0
    let bytes = 0
    // Whether this listing has had to answer before its end.
    let isSlow = false
    let isRefused = false
    // Answers the queries that wait for this listing, with the rows so far. `isProvisional` only
    // marks the result, whereas `isSlow` decides who else gets it: the queries that wait for the
    // next listing, and through `#provisional` all later ones.
    const publish = (isProvisional: boolean): void => {
      const rows = this.#rows.values().filter((kept) => kept.listing >= this.#oldest)
      const listed = computedFrom(rows.map(({ row }) => row).toArray())
      const computed = { ...listed, ...(isProvisional && { isProvisional }), isRefused }
      answer(computed)
      answeredAt = steady()
      this.#provisional = isSlow ? computed : undefined
      if (!isSlow) return
      this.#next?.resolve(computed)
      this.#next = undefined
    }
    // The scan begins without a cursor. Its last argument, `withTimers`, is set because it also
    // brings the instances' states, from which the entries are computed.
    for await (const { objects, silent, next } of scan(
      scanOrdered,
      this.#className,
      undefined,
      true
    )) {
      for (const row of await this.#rowsOf(objects, (id) => this.#rows.get(id)?.row)) {
        this.#rows.set(row.id, { row, listing })
        instances++
        bytes += ROW_BYTES + row.bytes
      }
      isRefused ||= silent.length > 0
      if (isRefused || bytes > LISTING.bytes || next === undefined) break
      if (isSlow && this.#isIdle) return
      // The queries of a small class always wait for the whole listing.
      const isAnswerDue =
        instances >= LARGE_CLASS.instances && steady() - answeredAt >= LISTING.waitMs
      if (!isAnswerDue) continue
      if (this.#provisional === undefined)
        warn(
          `queries of the class ${this.#className} are provisional, because listing it takes too long`
        )
      isSlow = true
      publish(true)
    }
    // An instance that this listing has not found is deleted, or lies beyond where it stopped.
    for (const [id, kept] of this.#rows) if (kept.listing < listing) this.#rows.delete(id)
    // Even the final result of a slow listing is provisional, because it goes to queries that began
    // after the listing did.
    publish(isSlow || bytes > LISTING.bytes)
  }
}

/** The whole correction that these rows make up. */
export function computedFrom(rows: readonly Row[]): Computed {
  const left = rows.flatMap(({ id, version, leftOut }) =>
    leftOut ? { id, version, ...leftOut } : []
  )
  const failures = left.filter(({ fails }) => fails)
  // The obstacle names the version that most of the failed instances have.
  const byVersion = [...Map.groupBy(failures, ({ version }) => version).values()]
  const [first] = byVersion.sort((a, b) => b.length - a.length).flat()
  return {
    missing: Object.fromEntries(rows.flatMap(({ missing = {} }) => Object.entries(missing))),
    isWhole: true,
    isProvisional: left.some(({ isUntried }) => isUntried),
    omitsOutdated: failures.length > 0,
    instances: rows.length,
    entries: rows.flatMap(({ entries }) => entries).sort(byPosition),
    leftOut: new Map(left.map(({ id, reason }) => [id, reason])),
    later: left.find(({ later }) => later)?.later,
    failedVersion: failures.reduce((highest, { version }) => Math.max(highest, version), 0),
    failing:
      first && failures.length > Math.max(1, rows.length / 2)
        ? {
            version: first.version,
            failed: failures.length,
            misfit: `the upgrade fails for most, such as ${first.id} (${first.reason})`
          }
        : undefined
  }
}

/**
 * What the groups would have answered if they had stored the corrected index. Pages still have to
 * skip what is left out. A provisional page keeps the stored entries too, because they point to
 * instances that the listing has yet to reach.
 */
export function corrected(
  { entries, isWhole, leftOut, isProvisional }: Correction,
  question: IndexQuestion,
  stored: IndexAnswer
): IndexAnswer {
  if (!('span' in question)) return stored
  const { span } = question
  const within = (all: readonly Attachment[]) =>
    all.filter(([position]) => isInSpan(position, span))
  const selected = within(entries)
  // A partial correction's `entries` are those to leave out, so the count loses them.
  if (!isWhole)
    return {
      ...stored,
      count: stored.count - selected.length,
      unindexed: stored.unindexed + leftOut.size
    }
  const limit = question.op === 'page' ? question.limit : 0
  // One entry beyond the limit shows whether more follow.
  const first = span.reverse ? selected.slice(-limit - 1) : selected.slice(0, limit + 1)
  const page = [...new Map([...within(isProvisional ? stored.entries : []), ...first])].sort(
    byPosition
  )
  return {
    ...stored,
    entries: (span.reverse ? page.reverse() : page).slice(0, limit),
    hasMore: page.length > limit,
    count: selected.length,
    unindexed: leftOut.size
  }
}

function byPosition([a]: Attachment, [b]: Attachment): number {
  return a < b ? -1 : 1
}
