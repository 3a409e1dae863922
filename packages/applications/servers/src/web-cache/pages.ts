// The cached pages of one site, for web-cache.ts: those in this proxy's memory, those that all
// proxies share (shelves.ts), and which of them were purged or changed. The Halley network is only
// ever a shortcut. If it fails or is slow, a page counts as unknown, and the site is asked.
//
// All proxies watch two objects of the site, which make copies invalid:
//
//   purges    numbered 1 to `count`. A copy is void if its own `purges` is below `all`, or below
//             the number of a purged path that covers it
//   changes   short hashes of the pages that clients have lately changed, with a POST for example.
//             Each proxy drops those from its memory
import { hash } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import type { GetResult, HalleyError, HalleyNode } from 'halley-dht'
import { readObject } from 'halley-dht/object'
import { LRUCache } from 'lru-cache'
import { retried, update } from '../common/front-end.ts'
import type { Changes } from './changes.aso.ts'
import type { Copy } from './copy.ts'
import type { Fields } from './fields.ts'
import type { Purges } from './purges.aso.ts'
import type { Shelves } from './shelves.ts'

/**
 * The size of the cache in memory, what a copy takes besides its body, and how many variants of a
 * page it keeps.
 */
const REMEMBERED_BYTES = 64 * 1024 * 1024
const OVERHEAD_BYTES = 4_000
const VARIANTS = 16

/** How long a client waits for the network to find a page, and for another proxy to fetch it. */
const FIND_MS = 2_000
export const FETCH_MS = 5_000
/** How long a client waits for a purge, by default. */
export const PURGE_MS = 5_000
/** After a failed request, the network is not used for this long. */
const REST_MS = 5_000

/**
 * Limits for a slow network: the pages being written to it, and the changes that wait to be
 * announced. Further ones do not reach other proxies.
 */
const WRITES = 32
const CHANGES = 10_000
const CHANGES_AT_ONCE = 100

const [purgesCode, changesCode] = await Promise.all(
  ['purges', 'changes'].map((name) => readObject(new URL(`./${name}.aso.ts`, import.meta.url)))
)

export type Store = Pick<HalleyNode, 'put' | 'watch' | 'ordered'>

/**
 * The counts of purges and changes when a page was requested from the site. The response is kept
 * only if the page has not changed since.
 */
export interface Moment {
  readonly purges: number
  readonly changes: number
}

export class Pages {
  readonly #site: string
  readonly #node: Store
  readonly #shelves: Shelves
  readonly #stopping: AbortSignal
  readonly #purgeMs: number
  /** The variants of each page, the latest first, by path. */
  readonly #copies = new LRUCache<string, readonly Copy[]>({
    maxSize: REMEMBERED_BYTES,
    sizeCalculation: (copies, path) =>
      copies.reduce((sum, copy) => sum + bytesOf(copy), path.length),
    onInsert: (_, path) => this.#paths.set(shortHash(path), path),
    dispose: (_, path) => this.#paths.delete(shortHash(path))
  })
  /** The paths in memory, by their short hashes. */
  readonly #paths = new Map<string, string>()
  #purges: Purges = { count: 0, all: 0, paths: {} }
  readonly #hasPurges = Promise.withResolvers<void>()
  /**
   * Counts the changes that this proxy has heard of. For counts up to `#unsureUntil` it no longer
   * knows the page, so any page may have changed.
   */
  #changes = 0
  #unsureUntil = 0
  /** The value of `#changes` at each page's last change, by its short hash. */
  readonly #changedAt = new LRUCache<string, number>({
    max: CHANGES,
    dispose: (at, _, why) => why === 'evict' && this.#doubt(at)
  })
  /**
   * Paths that clients have changed here, while the network may still have their former pages. Each
   * has the count of its last change.
   */
  readonly #unannounced = new Map<string, number>()
  #writes = 0
  #restUntil = 0

  constructor(
    site: string,
    node: Store,
    shelves: Shelves,
    stopping: AbortSignal,
    purgeMs = PURGE_MS
  ) {
    this.#site = site
    this.#node = node
    this.#shelves = shelves
    this.#stopping = stopping
    this.#purgeMs = purgeMs
    void this.#watchPurges()
    void this.#watchChanges()
  }

  get now(): Moment {
    return { purges: this.#purges.count, changes: this.#changes }
  }

  /** The copy in memory that suits the request. */
  remembered(path: string, request: Fields): Copy | undefined {
    const copy = this.#copies
      .get(path)
      ?.find(({ policy, variant }) => policy.variantOf(request) === variant)
    return copy === undefined || this.#isPurged(copy, path) ? undefined : copy
  }

  /** The later of the copies in memory and in the network. */
  async find(path: string, request: Fields): Promise<Copy | undefined> {
    const [since, known] = [this.now, this.remembered(path, request)]
    if (this.#unannounced.has(path)) return known
    const found = await this.#tried(FIND_MS, async () => {
      await this.#hasPurges.promise
      return this.#shelves.read(this.#site + path, request, known)
    })
    const isLater =
      found !== undefined && found.policy.head.askedAt > (known?.policy.head.askedAt ?? 0)
    if (isLater && !this.#isPurged(found, path)) this.#remember(path, found, since)
    return this.remembered(path, request)
  }

  /**
   * Keeps a page, and shares it unless each use needs a request to the site anyway. Never rejects.
   */
  async keep(path: string, copy: Copy, since: Moment): Promise<void> {
    if (!this.#remember(path, copy, since) || !copy.policy.hasLifetime || this.#writes === WRITES)
      return
    this.#writes++
    await this.#tried(10 * FETCH_MS, async () => {
      await this.#shelves.write(this.#site + path, copy)
      // A change may have come during the write, and its removal before the page was there.
      if (this.#hasChanged(path, since)) await this.#shelves.remove(this.#site + path)
    })
    this.#writes--
  }

  /**
   * Takes the lease on fetching a page, and returns the function that releases it. If another proxy
   * holds the lease, this waits until it is released, and returns undefined, as it does if the
   * network fails. The lease is an ordered object, because an always-writable one could have two
   * holders.
   */
  async lease(path: string): Promise<(() => Promise<unknown>) | undefined> {
    const { ordered } = this.#node
    const key = `web-cache/lease/${hash('sha256', this.#site + path, 'base64url')}`
    const taken = await this.#tried(FETCH_MS, () =>
      ordered.put(key, { value: true, ifAbsent: true, ttl: 2 * FETCH_MS }).catch(unlessTaken)
    )
    if (taken === undefined) return undefined
    if (taken !== 'taken')
      return () =>
        this.#tried(FETCH_MS, () =>
          ordered.delete(key, { ifMatch: taken.context }).catch(unlessTaken)
        )
    const late = new AbortController()
    const timer = setTimeout(() => late.abort(), FETCH_MS)
    for await (const { found } of ordered.watch(key, { signal: late.signal })) if (!found) break
    clearTimeout(timer)
    return undefined
  }

  /**
   * Purges a path at all proxies. A trailing `*` makes it a prefix.
   * @throws if the network fails; this proxy's memory is purged even so
   */
  async purge(path: string): Promise<void> {
    const { count } = this.#purges
    const isSeen = ({ all, paths }: Purges): boolean => Math.max(all, paths[path] ?? 0) > count
    let isAwaited = true
    try {
      await inTime(this.#purgeMs, async () => {
        await update(this.#node, `web-cache/purges/${this.#site}`, purgesCode!, { path })
        // The purge counts as done once this proxy's own watch has reported it.
        while (isAwaited && !isSeen(this.#purges))
          await delay(5, undefined, { signal: this.#stopping })
      })
    } catch (error) {
      isAwaited = false
      for (const known of [...this.#copies.keys()]) if (covers(path, known)) this.forget(known)
      throw error
    }
  }

  forget(path: string): void {
    this.#copies.delete(path)
  }

  /** A client has changed the page. This proxy forgets it at once, and the others soon. */
  changed(path: string): void {
    this.#noteChange(shortHash(path))
    const isAnnouncing = this.#unannounced.size > 0
    if (this.#unannounced.size < CHANGES) this.#unannounced.set(path, this.#changes)
    if (!isAnnouncing) void this.#announce()
  }

  async #announce(): Promise<void> {
    while (this.#unannounced.size > 0 && !this.#stopping.aborted) {
      const batch = [...this.#unannounced.entries().take(CHANGES_AT_ONCE)]
      try {
        await Promise.all(
          batch.map(([path]) => retried(() => this.#shelves.remove(this.#site + path)))
        )
        const pages = batch.map(([path]) => shortHash(path))
        await update(this.#node, `web-cache/changes/${this.#site}`, changesCode!, { pages })
        for (const [path, at] of batch)
          if (this.#unannounced.get(path) === at) this.#unannounced.delete(path)
      } catch (error) {
        console.error(
          `${this.#site}: other proxies cannot be told of changes: ${(error as Error).message}`
        )
        await delay(REST_MS)
      }
    }
  }

  async #watchPurges(): Promise<void> {
    const states = this.#node.watch<Purges>(`web-cache/purges/${this.#site}`, {
      signal: this.#stopping
    })
    for await (const state of states) {
      if (state.error !== undefined) continue
      this.#purges = listOf(state) ?? this.#purges
      this.#hasPurges.resolve()
    }
  }

  async #watchChanges(): Promise<void> {
    let seen = 0
    const states = this.#node.watch<Changes>(`web-cache/changes/${this.#site}`, {
      signal: this.#stopping
    })
    for await (const state of states) {
      const value = listOf(state)
      if (value === undefined || value.count === seen) continue
      const { count, recent } = value
      // `recent` has the latest of the `count` changes, and its last `count - seen` are new. If it
      // no longer has all of those, any page may have changed.
      if (count > seen && count - seen <= recent.length)
        for (const page of recent.slice(seen - count)) this.#noteChange(page)
      else {
        this.#copies.clear()
        this.#doubt(++this.#changes)
      }
      seen = count
    }
  }

  #noteChange(page: string): void {
    this.#changedAt.set(page, ++this.#changes)
    this.#copies.delete(this.#paths.get(page) ?? '')
  }

  /** Notes that any page may have changed, up to this count of changes. */
  #doubt(until: number): void {
    this.#unsureUntil = Math.max(this.#unsureUntil, until)
  }

  #hasChanged(path: string, since: Moment): boolean {
    return Math.max(this.#unsureUntil, this.#changedAt.peek(shortHash(path)) ?? 0) > since.changes
  }

  #remember(path: string, copy: Copy, since: Moment): boolean {
    if (this.#hasChanged(path, since)) return false
    const others = (this.#copies.get(path) ?? []).filter(({ variant }) => variant !== copy.variant)
    // A few large variants must not fill the memory.
    let room = REMEMBERED_BYTES / 2
    const fits = (one: Copy, at: number): boolean => {
      room -= bytesOf(one)
      return at < VARIANTS && room >= 0
    }
    this.#copies.set(path, [copy, ...others].filter(fits))
    return true
  }

  /**
   * Whether a purge since the copy was fetched concerns it. If none does, the copy notes that, so
   * that the next check is quick.
   */
  #isPurged(copy: Copy, path: string): boolean {
    const { count, all, paths } = this.#purges
    if (copy.purges >= count) return false
    const hits = ([purged, at]: [string, number]): boolean =>
      copy.purges < at && covers(purged, path)
    if (copy.purges < all || Object.entries(paths).some(hits)) return true
    copy.purges = count
    return false
  }

  /** The result of a request to the network, or undefined if it fails or takes too long. */
  async #tried<T>(patienceMs: number, act: () => Promise<T>): Promise<T | undefined> {
    if (performance.now() < this.#restUntil) return undefined
    try {
      return await inTime(patienceMs, act)
    } catch (error) {
      if (performance.now() >= this.#restUntil)
        console.error(
          `${this.#site}: pages are not shared for a while: ${(error as Error).message}`
        )
      this.#restUntil = performance.now() + REST_MS
      return undefined
    }
  }
}

export async function inTime<T>(patienceMs: number, act: () => Promise<T>): Promise<T> {
  const { promise, reject } = Promise.withResolvers<never>()
  const timer = setTimeout(() => reject(new Error(`no answer within ${patienceMs} ms`)), patienceMs)
  try {
    return await Promise.race([act(), promise])
  } finally {
    clearTimeout(timer)
  }
}

/**
 * Whether a purge concerns a page, however either is escaped. A purge without a query concerns the
 * page with any query.
 */
function covers(purged: string, path: string): boolean {
  if (purged.endsWith('*')) return unescaped(path).startsWith(unescaped(purged.slice(0, -1)))
  return unescaped(purged.includes('?') ? path : withoutQuery(path)) === unescaped(purged)
}

/** Byte by byte, because a path need not be UTF-8. */
function unescaped(path: string): string {
  return path.replace(/%([\da-f]{2})/gi, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)))
}

export function withoutQuery(path: string): string {
  return path.split('?', 1)[0]!
}

function unlessTaken(error: HalleyError): 'taken' {
  if (error.code !== 'PRECONDITION_FAILED') throw error
  return 'taken'
}

function bytesOf({ body, policy, variant }: Copy): number {
  return policy.head.fields.reduce(
    (sum, text) => sum + text.length,
    OVERHEAD_BYTES + body.length + variant.length
  )
}

function shortHash(path: string): string {
  return hash('sha256', path, 'base64url').slice(0, 12)
}

/**
 * The value of a watched list, from its last sibling if it has several. Releases with different
 * code may have created the list on both sides of a partition, and updates go to the last sibling.
 */
function listOf<List>(state: GetResult<List>): List | undefined {
  return (state.siblings?.at(-1) ?? state).value
}
