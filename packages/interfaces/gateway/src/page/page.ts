// The page of one release: which file a path names, and which headers the page's author has set for
// it (docs/build/pages.md).
import {
  HeaderRules,
  PAGE_SETTINGS_FILE,
  type PageFile,
  type PageSettings
} from '@halley/class-model'
import { isPlainObject } from '@halley/model'
import type { Releases } from 'halley'

/** A file of the page, with the headers to send with it. */
export interface Resource {
  readonly file: PageFile
  /** Names are in lower case. */
  readonly headers: Readonly<Record<string, string>>
  /** The bundler has put the hash of the file's contents into its name. */
  readonly isHashed?: boolean
}

const FOR_A_YEAR = 'public, max-age=31536000, immutable'

/** @throws HalleyError RELEASE_UNKNOWN, NO_MAJORITY */
export async function readPage(releases: Releases, hash: string): Promise<Page> {
  const files = await releases.files(hash)
  const settings = files.find(({ path }) => path === PAGE_SETTINGS_FILE)
  return new Page(
    files.filter((file) => file !== settings),
    parseSettings(
      settings === undefined ? '{}' : Buffer.from(await releases.read(settings)).toString()
    )
  )
}

export class Page {
  /** The path below which the page is served, such as `game/`, or empty. */
  readonly base: string
  readonly #files: ReadonlyMap<string, PageFile>
  readonly #rules: HeaderRules
  readonly #hashed: ReadonlySet<string>

  constructor(files: readonly PageFile[], { base, headers, hashed }: PageSettings) {
    this.base = base
    this.#files = new Map(files.map((file) => [file.path, file]))
    this.#rules = new HeaderRules(headers.join('\n'))
    this.#hashed = new Set(hashed)
  }

  /** @param path of a request, decoded and without its first slash */
  find(path: string, host?: string): Resource | undefined {
    // `docs/` means `docs/index.html`, and the empty path `index.html`. `about` may mean
    // `about.html`.
    const file = this.#file(path.replace(/(?<=^|\/)$/, 'index.html')) ?? this.#file(`${path}.html`)
    if (file === undefined) return undefined
    const isHashed = this.#hashed.has(file.path)
    const own = this.#rules.headersFor([path, file.path], this.base, host)
    return { file, headers: { ...(isHashed && { 'cache-control': FOR_A_YEAR }), ...own }, isHashed }
  }

  /**
   * The file `name`, such as `404.html`, as the answer for a path that has no file. It gets the
   * path's headers, except type and caching: a rule for `/assets/*` must not make browsers keep
   * that answer for a year.
   */
  standIn(name: string, path: string, host?: string): Resource | undefined {
    const file = this.#file(name)
    const own = this.#rules.headersFor([path], this.base, host)
    const { 'cache-control': _cache, 'content-type': _type, ...headers } = own
    return file && { file, headers }
  }

  /**
   * Looks for the file also below the base, because a proxy may have removed that from the path.
   */
  #file(path: string): PageFile | undefined {
    return this.#files.get(path) ?? this.#files.get(this.base + path)
  }
}

/**
 * Invalid settings count as empty: a program may have stored anything under the name of that file,
 * and the page's other files are still served.
 */
function parseSettings(text: string): PageSettings {
  let parsed: unknown
  try {
    parsed = JSON.parse(text)
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error
  }
  const { base, headers, hashed } = isPlainObject(parsed) ? parsed : ({} as Record<string, unknown>)
  const strings = (list: unknown) =>
    Array.isArray(list) ? list.filter((one) => typeof one === 'string') : []
  return {
    base: typeof base === 'string' ? base : '',
    headers: strings(headers),
    hashed: strings(hashed)
  }
}
