// Arranges the files of a project's built web page as the nodes store them: below the page's base
// path, and with its settings in one more file.

import {
  HEADERS_FILE,
  HeaderRules,
  PAGE_SETTINGS_FILE,
  type PageSettings
} from '@halley/class-model'
import { checkedText } from '../files.ts'
import { baseOf, missingLinks } from '../page-base.ts'

/** The bytes of each file, by its path. */
export type Contents = ReadonlyMap<string, Buffer>

/**
 * Matches names that seem to contain a content hash, such as `assets/index-B3x9kQ2a.js`. Only the
 * bundler or the author can be sure, so this only decides whether a note is printed.
 */
const LOOKS_HASHED =
  /(?:^|\/)(?:assets|static|_astro|immutable)\/.*[.-](?=[\w-]*[A-Z\d])(?:[\w-]{8}|[\da-f]{9,64})\.[\w.]{1,12}$/

/** Files with which other hosts configure redirects, routes and functions. */
const OF_OTHER_HOSTS = [
  ...['_redirects', '_routes.json', '_worker.js', '_worker.js/index.js'],
  ...['netlify.toml', 'vercel.json', 'staticwebapp.config.json']
]

/**
 * Returns the files as the nodes store them, and notes about likely mistakes for the author.
 * @param chosenBase "halley.base" of the package.json. Default: the base that the page's links have
 * @param hashed the paths that the bundler has named after their contents
 */
export function layOut(
  built: Contents,
  chosenBase: string | undefined,
  hashed: readonly string[]
): { contents: Contents; notes: string[] } {
  const files = new Map(built)
  const rules = new HeaderRules(
    checkedText(files.get(HEADERS_FILE) ?? Buffer.alloc(0), HEADERS_FILE)
  )
  files.delete(HEADERS_FILE)
  // A build without prerendered pages may have only 200.html, the fallback for all its routes.
  const index = (files.get('index.html') ?? files.get('200.html')) as Buffer
  files.set('index.html', index)

  const has = (path: string): boolean => files.has(path)
  const base = chosenBase ?? baseOf(index.toString(), has)
  const contents = new Map(Array.from(files, ([path, bytes]) => [base + path, bytes]))

  const settings: PageSettings = {
    base,
    headers: rules.lines,
    hashed: hashed
      .filter(has)
      .map((path) => base + path)
      .sort()
  }
  // A page whose settings are all empty gets no such file.
  if (Object.values(settings).some(({ length }) => length > 0))
    contents.set(PAGE_SETTINGS_FILE, Buffer.from(JSON.stringify(settings)))

  const missing = missingLinks(index.toString(), base, has)
  const uncached = [...files.keys()].find(
    (path) =>
      hashed.length === 0 &&
      LOOKS_HASHED.test(path) &&
      !('cache-control' in rules.headersFor([path], base))
  )
  const notes = [
    chosenBase === undefined &&
      base !== '' &&
      `the page is served at /${base}, which its links name`,
    missing.length > 0 &&
      `index.html links to /${missing.slice(0, 5).join(', /')}, which the page lacks; if it was built for another base than /${base}, set "halley.base"`,
    uncached !== undefined &&
      `browsers will revalidate files such as ${uncached} at each visit; if their names have a hash, let _headers cache them (docs/build/pages.md#caching)`,
    ...OF_OTHER_HOSTS.filter(has).map(
      (path) =>
        `${path} has no effect, and is published like any file; nodes neither redirect nor run server code`
    ),
    ...rules.problems
  ].filter((note) => note !== false)
  return { contents, notes }
}
