// A list that consists of live pages of a query function, for `usePaginatedQuery`. Each page is a
// watch. Its borders are two cursors of the query: it has the items after `after`, up to `until`.
//
// 1. No gaps and no overlaps. After its first result, a page is watched with both its borders,
//    which are passed as one cursor, with a dot between them. The next page begins at that `until`
//    (ordered/classes/src/classes/index-cursors.ts). A page that outgrows the function's limit
//    returns an earlier `next`, and is split there. A page that loses its last item is joined with
//    its neighbour.
// 2. Moves. The watches report one by one, so an item that moves to another page is for a moment on
//    both, or on neither. So if the number of items with some id changes, that id is "doubted": it
//    is shown as it was, until the watches agree again or a fresh read of all pages confirms the
//    change.
import { HalleyError } from '../errors.ts'
import type { Live, LiveError } from './live.ts'
import type { Started } from './shared.ts'

/** What a query function returns for `usePaginatedQuery`. The result of `query` is one. */
export interface Page<Item extends Identified = Identified> {
  /** The items of this page. */
  readonly items: readonly Item[]
  /** The cursor of the next page. Absent on the last one. */
  readonly next?: string | undefined
}

export interface Identified {
  readonly id: string
}

export interface LivePages<Item> extends Pick<Live<unknown>, 'isProvisional'> {
  /**
   * The items of all pages that are loaded. They stay while the nodes cannot be reached, but not if
   * the function throws.
   */
  readonly items: readonly Item[]
  /** What the function has thrown, or why it cannot be reached. The hook keeps trying. */
  readonly error?: LiveError
  /** The first page has neither a result nor an error yet. */
  readonly isLoading: boolean
  /** A page that `loadMore` has asked for is loading. */
  readonly isLoadingMore: boolean
  /** Whether there is a further page. */
  readonly hasMore: boolean
  /** Adds the next page. It does nothing if there is none, or while one is loading. */
  loadMore(): void
}

/** Watches the query function, with this cursor behind its other arguments. */
export type PageSource<Item extends Identified> = (
  cursor: string | undefined,
  show: (state: Live<Page<Item>>) => void
) => Watch

type Watch = Pick<Started<unknown>, 'retry' | 'stop'>

/** The border at either end of the query. */
const END = ''

/** One page of the list: the items between the cursors `after` and `until`. */
interface Part<Item> {
  readonly after: string
  /** Undefined until the first result. */
  readonly until: string | undefined
  /** Until the part's watch reports, these are the items of the parts that it has replaced. */
  items: readonly Item[]
  /** How many splits in a row have led to this page. */
  splits: number
  /** The page was made of two, and its own watch has not reported yet. */
  isJoined?: boolean
}

/** A page with its watch, and what that has reported. */
interface Watched<Item> extends Part<Item> {
  hasNext: boolean
  isProvisional: true | undefined
  error?: LiveError | undefined
  readonly watch: Watch
}

/**
 * If a page is still too full after this many splits, the list ends there, so that a flood of new
 * items is not loaded unasked.
 */
const MAX_SPLITS = 20

/** How long to wait for the watches to agree, before all pages are read afresh. */
const CONFIRM_MS = 100

/** The pause between two restarts of the list, if the cursors are refused again. */
const RESTART_MS = 1_000

export class PagedList<Item extends Identified> {
  readonly #source: PageSource<Item>
  readonly #show: (state: LivePages<Item>) => void
  #parts: Watched<Item>[] = []
  #shown: readonly Item[] = []
  /** The ids whose items may be moving between pages, and are shown as they were. */
  #doubted = new Set<string>()
  #isConfirming = false
  /** The short-lived watches of `#fresh`. */
  readonly #reads = new Set<Watch>()
  /** The pause before the next restart: 0, or RESTART_MS if no cursor has worked since the last. */
  #restartMs = 0
  #restart: ReturnType<typeof setTimeout> | undefined

  constructor(source: PageSource<Item>, show: (state: LivePages<Item>) => void) {
    this.#source = source
    this.#show = show
    this.#begin()
  }

  retry(): void {
    for (const { watch } of this.#parts) watch.retry()
  }

  stop(): void {
    clearTimeout(this.#restart)
    this.#replace(0, Infinity)
    this.#doubted.clear()
    for (const read of this.#reads) read.stop()
  }

  readonly #loadMore = (): void => {
    const last = this.#parts.at(-1)
    if (!last?.until || !last.hasNext) return
    this.#replace(this.#parts.length, 0, {
      after: last.until,
      until: undefined,
      items: [],
      splits: 0
    })
    this.#publish()
  }

  #begin(): void {
    this.#replace(0, Infinity, { after: END, until: undefined, items: [], splits: 0 })
  }

  // ── borders ──

  /**
   * Replaces `count` pages from the index `at`, as `splice` does. The watches of the old pages
   * stop, and those of the new ones start.
   */
  #replace(at: number, count: number, ...parts: Part<Item>[]): void {
    const wasProvisional =
      this.#parts.slice(at, at + count).some((part) => part.isProvisional) || undefined
    const watched = parts.map((part) => {
      const { after, until } = part
      // A page without its `until` is read from `after`, and the first page without any cursor.
      const cursor = until === undefined ? after || undefined : `${after}.${until}`
      let hadValue = false
      const watch = this.#source(cursor, ({ value, error, isLoading, isProvisional }) => {
        if (!this.#parts.includes(one)) return
        // A watch drops its value when the user changes, and that user's items must go with it.
        const isForgotten = isLoading || (error !== undefined && hadValue && value === undefined)
        hadValue = value !== undefined
        one.isProvisional = isProvisional
        one.error = error ?? (isPage(value) ? undefined : notPage())
        if (isForgotten) this.#begin()
        else if (one.error === undefined) this.#receive(one, value as Page<Item>)
        else if (cursor !== undefined && isRefusedCursor(one.error)) this.#beginAgain()
        this.#publish()
      })
      const one: Watched<Item> = {
        ...part,
        isProvisional: wasProvisional,
        hasNext: until !== END,
        watch
      }
      return one
    })
    for (const { watch } of this.#parts.splice(at, count, ...watched)) watch.stop()
  }

  /**
   * Handles a result of a page's watch. The first result fixes the page's `until`. A later one may
   * split the page, or join it with its neighbour.
   */
  #receive(part: Watched<Item>, page: Page<Item>): void {
    const { after, until, splits, items: before } = part
    const { items } = page
    const at = this.#parts.indexOf(part)
    if (until === undefined)
      return this.#replace(at, 1, { after, until: page.next || END, items, splits })
    this.#restartMs = 0

    const cut = cutOf(page, after, until)
    if (cut !== undefined) {
      const ids = new Set(items.map(({ id }) => id))
      const first = { after, until: cut, items, splits: 0 }
      const rest = {
        after: cut,
        until,
        items: before.filter(({ id }) => !ids.has(id)),
        splits: splits + 1
      }
      // Items that would only extend the end of the list are left for `loadMore`.
      const endsHere = splits >= MAX_SPLITS || (until === END && rest.items.length === 0)
      return endsHere ? this.#replace(at, Infinity, first) : this.#replace(at, 1, first, rest)
    }

    Object.assign(part, { items, splits: 0, isJoined: false, hasNext: Boolean(page.next) })
    // Only a page that has become empty is joined. One that has always been empty may have reached
    // the scan limit of its filter.
    if (items.length > 0 || before.length === 0) return
    // The empty page is joined with the page before it, or with the next one if it is the first.
    const from = Math.max(0, at - 1)
    const [first, second] = this.#parts.slice(from)
    if (first === undefined || second?.until === undefined) return
    const joined = {
      after: first.after,
      until: second.until,
      items: [...first.items, ...second.items]
    }
    this.#replace(from, 2, { ...joined, splits: 0, isJoined: true })
  }

  /**
   * Restarts the list from its first page. Its cursors belong to another query by now: the user has
   * changed, or a deploy has changed the index.
   */
  #beginAgain(): void {
    if (this.#restart !== undefined) return
    this.#restart = setTimeout(() => {
      this.#restart = undefined
      this.#restartMs = RESTART_MS
      this.#begin()
    }, this.#restartMs)
  }

  // ── moves ──

  /**
   * Shows the current list.
   * @param isConfirmed whether a fresh read has confirmed that an id has this many items
   */
  #publish(isConfirmed: (id: string, count: number) => boolean = () => false): void {
    const parts = this.#parts
    const errors = parts.flatMap(({ error }) => error ?? [])
    // An error of the function itself, or a refused cursor, empties the list. During any other
    // error, such as an outage, the items stay.
    const refusal = errors.find((error) => isThrown(error) || isRefusedCursor(error))
    const reported = refusal ? [] : parts.flatMap(({ items }) => items)
    this.#doubted = new Set()
    if ((parts.length > 1 || parts[0]?.isJoined) && !refusal) {
      const [were, are] = [countsOf(this.#shown), countsOf(reported)]
      for (const id of [...were.keys(), ...are.keys()]) {
        const count = are.get(id) ?? 0
        // A new id with one item is shown at once, because it cannot be moving.
        if (count !== (were.get(id) ?? 1) && !isConfirmed(id, count)) this.#doubted.add(id)
      }
    }
    this.#shown = withFormer(reported, this.#shown, this.#doubted)

    const error = refusal ?? errors[0]
    const isWaiting = parts.at(-1)?.until === undefined
    // The first restart is shown as loading, and not as an error. One that follows it shows the
    // error.
    const isRestarting = this.#restart !== undefined && this.#restartMs === 0
    this.#show({
      items: this.#shown,
      ...(error && !isRestarting && { error }),
      ...(parts.some((part) => part.isProvisional) && { isProvisional: true }),
      isLoading: isRestarting || (isWaiting && parts.length === 1 && !error),
      isLoadingMore: isWaiting && parts.length > 1,
      hasMore: !refusal && (isWaiting ? parts.length > 1 : parts.at(-1)?.hasNext === true),
      loadMore: this.#loadMore
    })
    if (!this.#isConfirming) void this.#confirm()
  }

  /**
   * While ids are doubted, reads all pages afresh, and shows the changes that the read confirms.
   */
  async #confirm(): Promise<void> {
    this.#isConfirming = true
    while (this.#doubted.size > 0) {
      await new Promise((resolve) => setTimeout(resolve, CONFIRM_MS))
      const asked = this.#doubted
      if (asked.size === 0) break
      const counts = await Promise.all(this.#parts.map((part) => this.#read(part))).then(
        (pages) => countsOf(pages.flat()),
        // If the read fails, all doubted changes count as confirmed: no item may stay on the screen
        // only because it cannot be checked. The pages' own watches report the error.
        () => undefined
      )
      if (this.#parts.length === 0) break
      this.#publish((id, count) => asked.has(id) && (!counts || count === (counts.get(id) ?? 0)))
    }
    this.#isConfirming = false
  }

  /** Reads all items between two borders afresh, in several requests if they exceed one page. */
  async #read(
    { after, until }: Pick<Part<Item>, 'after' | 'until'>,
    splits = 0
  ): Promise<readonly Item[]> {
    if (this.#parts.length === 0 || until === undefined || splits > MAX_SPLITS) return []
    const page = await this.#fresh(`${after}.${until}`)
    const cut = cutOf(page, after, until)
    if (cut === undefined) return page.items
    return [...page.items, ...(await this.#read({ after: cut, until }, splits + 1))]
  }

  /**
   * Reads a page through a new watch. Its first result is as fresh as that of a call, but all who
   * watch the page at a node share its cost.
   */
  #fresh(cursor: string): Promise<Page<Item>> {
    return new Promise((resolve, reject) => {
      const read = this.#source(cursor, ({ value, error }) => {
        this.#reads.delete(read)
        read.stop()
        if (error === undefined && isPage(value)) resolve(value as Page<Item>)
        else reject(error ?? notPage())
      })
      this.#reads.add(read)
    })
  }
}

/** Where a page has ended, if that is before its border. */
function cutOf({ next }: Page, after: string, until: string): string | undefined {
  return next && next !== until && next !== after ? next : undefined
}

function countsOf(items: readonly Identified[]): Map<string, number> {
  const counts = new Map<string, number>()
  for (const { id } of items) counts.set(id, (counts.get(id) ?? 0) + 1)
  return counts
}

/**
 * `items`, with those that have one of `ids` taken from `former` instead, each behind its former
 * predecessor.
 */
function withFormer<Item extends Identified>(
  items: readonly Item[],
  former: readonly Item[],
  ids: ReadonlySet<string>
): Item[] {
  const result = items.filter(({ id }) => !ids.has(id))
  let place = -1
  for (const [at, item] of former.entries()) {
    if (!ids.has(item.id)) continue
    const predecessor = former[at - 1]?.id
    if (predecessor !== undefined && !ids.has(predecessor))
      place = result.findIndex(({ id }) => id === predecessor)
    result.splice(++place, 0, item)
  }
  return result
}

function isPage(value: Page | undefined): boolean {
  return Array.isArray(value?.items) && value.items.every((item) => typeof item?.id === 'string')
}

function notPage(): LiveError {
  return new TypeError(
    'usePaginatedQuery needs a function that returns { items, next }, with an id in each item'
  )
}

/** Whether the query function itself has thrown the error. */
function isThrown(error: LiveError): boolean {
  return error instanceof HalleyError && error.details.method !== undefined
}

function isRefusedCursor(error: LiveError): boolean {
  return error.code === 'REQUEST_INVALID'
}
