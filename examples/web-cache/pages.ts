// The page store that all proxies of a Halley network share, with this proxy's in-memory cache in front of it.
import { randomBytes } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import type { HalleyError, HalleyNode } from 'halley-dht'
import { readObject } from 'halley-dht/object'
import CachePolicy from 'http-cache-semantics'
import { retried, update } from '../front-end.ts'
import type { Change, Page, State } from './page.aso.ts'
import type { Purges } from './purges.aso.ts'

/** Bytes of a piece, which fits into a value of earlier versions of Halley, too. */
const PIECE = 96 * 1024
/** Larger pages are not kept. */
export const LARGEST = 8 * 1024 * 1024
/** The size of the in-memory cache, in bytes. */
const REMEMBERED = 64 * 1024 * 1024
/** What each page costs besides its content. */
const OVERHEAD = 2_000
/** A stale page may still be of use when its site cannot be reached. */
const STALE_MS = 24 * 3_600_000
/** The lease on fetching a page. When it expires, another proxy may try. */
export const LEASE_MS = 30_000

const [pageCode, purgesCode] = await Promise.all(
  ['page', 'purges'].map((name) => readObject(new URL(`./${name}.aso.ts`, import.meta.url)))
)

/** A page as this proxy has it. */
export interface Copy {
  readonly policy: CachePolicy
  readonly status: number
  readonly body: Buffer
  readonly purges: number
}

/** What the network knows of a page. */
export interface Known {
  readonly copy?: Copy
  /** Whether the page is uncacheable. */
  readonly isPrivate: boolean
}

type Store = Pick<HalleyNode, 'get' | 'put' | 'watch' | 'ordered'>

export class Pages {
  readonly #node: Store
  readonly #purges = new Map<string, Promise<Purges>>()
  readonly #finding = new Map<string, Promise<Known>>()
  /** In LRU order, most recently used last. */
  readonly #copies = new Map<string, Copy>()
  #bytes = 0
  readonly #stopping: AbortSignal

  constructor(node: Store, stopping: AbortSignal) {
    this.#node = node
    this.#stopping = stopping
  }

  /** The copy in the in-memory cache. */
  async remembered(site: string, path: string, key: string): Promise<Copy | undefined> {
    const copy = this.#copies.get(key)
    if (copy === undefined) return undefined
    this.#forget(key)
    if (isPurged(copy, path, await this.purges(site))) return undefined
    this.#remember(key, copy)
    return copy
  }

  /** Looks the page up in the network. Concurrent lookups are coalesced. */
  find(site: string, path: string, key: string): Promise<Known> {
    const running = this.#finding.get(key)
    if (running !== undefined) return running
    const finding = this.read(site, path, key).finally(() => this.#finding.delete(key))
    this.#finding.set(key, finding)
    return finding
  }

  /** The same without coalescing, so that it sees every page that was stored before the call. */
  async read(site: string, path: string, key: string): Promise<Known> {
    const [value, purges] = await Promise.all([this.#get<State>(key), this.purges(site)])
    const known = { isPrivate: (value?.privateUntil ?? 0) > Date.now() }
    const page = value?.page
    if (!page || isPurged(page, path, purges)) return known
    const pieces = await Promise.all(page.pieces.map((piece) => this.#get<Uint8Array>(piece)))
    // The pieces may have expired.
    if (pieces.includes(undefined)) return known
    const body = Buffer.concat(pieces as Uint8Array[])
    const policy = CachePolicy.fromObject(JSON.parse(page.policy))
    const copy = { policy, body, status: page.status, purges: page.purges }
    this.#remember(key, copy)
    return { ...known, copy }
  }

  /**
   * Takes the lease on fetching a page, and returns the function that releases it. If another proxy holds the lease, this waits until it is
   * released, and returns undefined. The lease is an ordered object, because an always-writable one could have two holders.
   */
  async lease(key: string): Promise<(() => Promise<unknown>) | undefined> {
    const { ordered } = this.#node
    try {
      const { context } = await ordered.put(key, { value: true, ifAbsent: true, ttl: LEASE_MS })
      return () => ordered.delete(key, { ifMatch: context })
    } catch (error) {
      if ((error as HalleyError).code !== 'PRECONDITION_FAILED') throw error
    }
    const signal = AbortSignal.any([this.#stopping, AbortSignal.timeout(LEASE_MS)])
    for await (const { found } of ordered.watch(key, { signal })) if (!found) break
    return undefined
  }

  /** Shares a page with all proxies, or marks it as uncacheable. */
  async store(key: string, copy?: Copy): Promise<void> {
    if (copy !== undefined) this.#remember(key, copy)
    const page = copy === undefined ? null : await this.#write(copy)
    await update<Change>(this.#node, key, pageCode!, { page })
  }

  /** Purges a path at all proxies. A trailing `*` makes it a prefix. */
  async purge(site: string, path: string): Promise<void> {
    const { count } = await this.purges(site)
    await update(this.#node, `web-cache/purges/${site}`, purgesCode!, { path })
    // Wait until this proxy has seen the purge.
    while ((await this.purges(site)).count <= count) await delay(5, undefined, { signal: this.#stopping })
  }

  /** A site's purge list. It is watched from the first call on. */
  purges(site: string): Promise<Purges> {
    const known = this.#purges.get(site)
    if (known !== undefined) return known
    const { promise, resolve } = Promise.withResolvers<Purges>()
    this.#purges.set(site, promise)
    void this.#watch(site, resolve)
    return promise
  }

  async #watch(site: string, resolve: (purges: Purges) => void): Promise<void> {
    const states = this.#node.watch<Purges>(`web-cache/purges/${site}`, { signal: this.#stopping })
    for await (const { value, error } of states) {
      if (error !== undefined) continue
      const purges = value ?? { count: 0, all: 0, paths: {} }
      resolve(purges)
      this.#purges.set(site, Promise.resolve(purges))
    }
  }

  async #write({ policy, body, status, purges }: Copy): Promise<Page> {
    const id = randomBytes(8).toString('hex')
    const pieces = Array.from(
      { length: Math.ceil(body.length / PIECE) },
      (_, at) => `web-cache/piece/${id}/${at}`
    )
    const ttl = Math.ceil(policy.timeToLive() + STALE_MS)
    await Promise.all(
      pieces.map((key, at) => {
        const value = new Uint8Array(body.subarray(at * PIECE, (at + 1) * PIECE))
        return retried(() => this.#node.put(key, { value, ttl }))
      })
    )
    return { policy: JSON.stringify(policy.toObject()), status, pieces, purges }
  }

  async #get<T>(key: string): Promise<T | undefined> {
    return (await retried(() => this.#node.get<T>(key))).value
  }

  #remember(key: string, copy: Copy): void {
    this.#forget(key)
    this.#copies.set(key, copy)
    this.#bytes += copy.body.length + OVERHEAD
    for (const oldest of this.#copies.keys()) {
      if (this.#bytes <= REMEMBERED) break
      this.#forget(oldest)
    }
  }

  #forget(key: string): void {
    const copy = this.#copies.get(key)
    if (copy === undefined) return
    this.#bytes -= copy.body.length + OVERHEAD
    this.#copies.delete(key)
  }
}

function isPurged({ purges: known }: { purges: number }, path: string, { all, paths }: Purges): boolean {
  if (known < all) return true
  return Object.entries(paths).some(
    ([purged, count]) =>
      known < count && (purged.endsWith('*') ? path.startsWith(purged.slice(0, -1)) : path === purged)
  )
}
