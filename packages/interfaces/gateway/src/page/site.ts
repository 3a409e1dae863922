// A node's cache of the application's pages: the current one, the earlier ones, and the contents of
// their files, also compressed. Everything is kept in memory, so a node goes on serving what it has
// served while the cluster has no majority.
import { hash } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import { promisify } from 'node:util'
import { brotliCompress, constants, gzip } from 'node:zlib'
import { keptPages, PAGE_LIMITS, type PageFile } from '@halley/class-model'
import { CodedError } from '@halley/model'
import type { Releases } from 'halley'
import { LRUCache } from 'lru-cache'
import { type Page, type Resource, readPage } from './page.ts'

export type Encoding = 'br' | 'gzip' | 'identity'

/**
 * After a failed read of the list of releases, a request waits only this long for the next read,
 * and then gets the page that the node knows.
 */
const RETRY_MS = 500

const COMPRESS: Record<Exclude<Encoding, 'identity'>, (bytes: Uint8Array) => Promise<Buffer>> = {
  // The highest quality would take seconds for each megabyte, while the first visitor waits.
  br: (bytes) =>
    promisify(brotliCompress)(bytes, { params: { [constants.BROTLI_PARAM_QUALITY]: 6 } }),
  gzip: (bytes) => promisify(gzip)(bytes)
}

export class Site {
  readonly #releases: Releases
  readonly #onEvicted: ((bytes: Uint8Array) => void) | undefined
  /**
   * The current page, and the hashes of the other pages that the cluster keeps. Undefined until
   * they are first read.
   */
  #pages: { readonly current: Page | undefined; readonly others: readonly string[] } | undefined
  /** Whether the last read of the list of releases has failed. */
  #hasFailed = false
  /** The read of that list in flight, and the one that follows it (see `#refresh`). */
  #reading: Promise<void> | undefined
  #nextReading: Promise<void> | undefined
  readonly #byHash = new LRUCache<string, Page>({
    // More than a cluster keeps.
    max: 64,
    ignoreFetchAbort: true,
    fetchMethod: (hash) => readPage(this.#releases, hash)
  })
  readonly #contents = new LRUCache<string, Uint8Array, { file: PageFile; encoding: Encoding }>({
    maxSize: 2 * PAGE_LIMITS.bytes,
    sizeCalculation: ({ length }) => length + 1_024,
    dispose: (bytes) => this.#onEvicted?.(bytes),
    ignoreFetchAbort: true,
    fetchMethod: async (_key, _stale, { context: { file, encoding } }) =>
      encoding === 'identity'
        ? this.#releases.read(file)
        : COMPRESS[encoding](await this.read(file, 'identity'))
  })

  /**
   * @param onEvicted is called when the contents of a file, as `read` has returned them, leave the
   *   cache
   */
  constructor(releases: Releases, onEvicted?: (bytes: Uint8Array) => void) {
    this.#releases = releases
    this.#onEvicted = onEvicted
  }

  /**
   * The page as of the last request, which is enough to find a file whose contents never change.
   */
  get known(): Page | undefined {
    return this.#pages?.current
  }

  /**
   * The current page, or undefined if there is none.
   * @throws HalleyError if this node has never read the list of releases, and cannot now
   */
  async current(): Promise<Page | undefined> {
    const reading = this.#refresh()
    if (this.#pages === undefined) await reading
    else {
      // As long as no read has failed, the request waits for the read in flight, however slow it
      // is. After a pause of this node, that read may bring a deploy that was acknowledged long
      // ago.
      if (!this.#hasFailed) await this.#reading?.catch(() => {})
      const patience = this.#hasFailed ? [setTimeout(RETRY_MS, undefined, { ref: false })] : []
      // A failed read does not fail this request. Health and metrics report the lost majority.
      await Promise.race([reading.catch(() => {}), ...patience])
    }
    return this.known
  }

  /**
   * Finds a file in the pages of other releases. A tab that was opened before a deploy still asks
   * for the files of its own release.
   */
  async findInOtherPages(path: string, host: string | undefined): Promise<Resource | undefined> {
    for (const hash of this.#pages?.others ?? []) {
      try {
        const found = (await this.#byHash.forceFetch(hash)).find(path, host)
        if (found !== undefined) return found
      } catch (error) {
        // The stored page of a release that has left the list may be gone.
        if (!(error instanceof CodedError && error.code === 'RELEASE_UNKNOWN')) throw error
      }
    }
    return undefined
  }

  read(file: PageFile, encoding: Encoding): Promise<Uint8Array> {
    return this.#contents.forceFetch(`${tagOf(file)} ${encoding}`, { context: { file, encoding } })
  }

  /**
   * Reads the list of releases. A read that began before the request could miss an acknowledged
   * deploy, so all requests that arrive during a read share the next one.
   */
  #refresh(): Promise<void> {
    if (this.#reading === undefined) {
      this.#reading = this.#readReleases().then(
        () => this.#ended(false),
        (error: unknown) => {
          this.#ended(true)
          throw error
        }
      )
      return this.#reading
    }
    const next = (): Promise<void> => {
      this.#nextReading = undefined
      return this.#refresh()
    }
    this.#nextReading ??= this.#reading.then(next, next)
    return this.#nextReading
  }

  #ended(hasFailed: boolean): void {
    this.#reading = undefined
    this.#hasFailed = hasFailed
  }

  async #readReleases(): Promise<void> {
    const releases = await this.#releases.list()
    const page = releases.findLast(({ isRolledBack }) => !isRolledBack)?.page?.hash
    const others = keptPages(releases).filter((one) => one !== page)
    this.#pages =
      page === undefined
        ? { current: undefined, others: [] }
        : { current: await this.#byHash.forceFetch(page), others }
  }
}

/** A hash of a file's contents and of the texts in `more`. It is the same at every node. */
export function tagOf({ pieces }: PageFile, ...more: string[]): string {
  return hash('sha256', [...pieces, ...more].join()).slice(0, 32)
}
