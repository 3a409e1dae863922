// What a node knows of the application's page: which file a path names, and its contents, also compressed. Everything is kept in memory, so
// a node goes on serving what it has served while the cluster has no majority.
import { hash } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import { promisify } from 'node:util'
import { brotliCompress, constants, gzip } from 'node:zlib'
import { PAGE_LIMITS, type PageFile } from '@halley/model'
import type { Release, Releases } from 'halley'
import { LRUCache } from 'lru-cache'

export type Encoding = 'br' | 'gzip' | 'identity'

export type Files = ReadonlyMap<string, PageFile>

/** A node that knows a release, and has last failed to read the list, waits this long to hear whether there is a newer one. */
const RETRY_MS = 500

const COMPRESS: Record<Exclude<Encoding, 'identity'>, (bytes: Uint8Array) => Promise<Buffer>> = {
  // The highest quality would take seconds for each megabyte, while the first visitor waits.
  br: (bytes) => promisify(brotliCompress)(bytes, { params: { [constants.BROTLI_PARAM_QUALITY]: 6 } }),
  gzip: (bytes) => promisify(gzip)(bytes)
}

export class Site {
  readonly #releases: Releases
  /** The files of the current page, and then those of the other releases. Undefined until they are first read. */
  #pages: { readonly current: Files | undefined; readonly others: readonly string[] } | undefined
  #hasFailed = false
  #reading: Promise<void> | undefined
  #nextReading: Promise<void> | undefined
  readonly #files = new LRUCache<string, Files>({
    max: 16,
    ignoreFetchAbort: true,
    fetchMethod: async (page) => new Map((await this.#releases.files(page)).map((file) => [file.path, file]))
  })
  readonly #contents = new LRUCache<string, Uint8Array, { file: PageFile; encoding: Encoding }>({
    maxSize: 2 * PAGE_LIMITS.bytes,
    sizeCalculation: ({ length }) => length + 1_024,
    ignoreFetchAbort: true,
    fetchMethod: async (_key, _stale, { context: { file, encoding } }) =>
      encoding === 'identity'
        ? this.#releases.read(file)
        : COMPRESS[encoding](await this.read(file, 'identity'))
  })

  constructor(releases: Releases) {
    this.#releases = releases
  }

  /** The files of the page as of the last request, which is enough to find one whose contents never change. */
  get known(): Files | undefined {
    return this.#pages?.current
  }

  /** The files of the current page; undefined if there is none. @throws HalleyError if this node has never read them, and cannot now */
  async current(): Promise<Files | undefined> {
    const reading = this.#refresh()
    if (this.#pages === undefined) await reading
    else {
      // A reading that is only slow, as after a pause, may bring a deploy that was answered long ago.
      if (!this.#hasFailed) await this.#reading?.catch(() => {})
      const patience = this.#hasFailed ? [setTimeout(RETRY_MS, undefined, { ref: false })] : []
      // The failure is not this visitor's: health and metrics report the lost majority.
      await Promise.race([reading.catch(() => {}), ...patience])
    }
    return this.known
  }

  /** A tab that was opened before a deploy still asks for the scripts of its own release. */
  async ofOtherRelease(path: string): Promise<PageFile | undefined> {
    for (const page of this.#pages?.others ?? []) {
      const file = (await this.#files.forceFetch(page)).get(path)
      if (file !== undefined) return file
    }
    return undefined
  }

  read(file: PageFile, encoding: Encoding): Promise<Uint8Array> {
    return this.#contents.forceFetch(`${tagOf(file)} ${encoding}`, { context: { file, encoding } })
  }

  /** A reading that began before the request could miss a deploy that has been answered. So all who arrive during one share the next. */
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
    const releases: readonly Release[] = (await this.#releases.list()).toReversed()
    const page = releases.find(({ isRolledBack }) => !isRolledBack)?.page?.hash
    const others = new Set(releases.flatMap((release) => release.page?.hash ?? []))
    this.#pages =
      page === undefined
        ? { current: undefined, others: [] }
        : { current: await this.#files.forceFetch(page), others: [...others].filter((one) => one !== page) }
  }
}

/** Names the contents of a file, at every node alike. */
export function tagOf({ pieces }: PageFile): string {
  return hash('sha256', pieces.join()).slice(0, 32)
}
