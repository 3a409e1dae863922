// Finds the base path that a page was built for. A bundler puts it into the links, but not into the
// output folder:
//
//   index.html loads /game/assets/index.js, and the folder has assets/index.js    ──► base game/
//   it loads nothing, links to /game/rules/, and the folder has rules/index.html  ──► the same
import { unescape as percentDecode } from 'node:querystring'

/** Whether the page has a file, by its path without the first slash. */
type HasFile = (path: string) => boolean

/** Stands for the page's own origin while links are resolved. */
const ORIGIN = 'http://page.invalid'

/** No file of a page has an empty or hidden segment, a backslash or a control character. */
const ODD_PATH = /(?:^|\/)[./]|[\\\p{Cc}]/u

/**
 * Infers the page's base, such as `game/`, or the empty string for the root. Each link in the HTML
 * votes for the base under which it would lead to one of the page's files. The base with the most
 * votes wins, and among equals the shortest.
 */
export function baseOf(html: string, has: HasFile): string {
  // SvelteKit's links are relative, and its start script names the base.
  const [, named] =
    /__sveltekit_\w+\s*=\s*\{[^}]{0,200}\bassets:\s*"\/([\w~-][\w.~/-]*)"/.exec(html) ?? []
  if (named !== undefined) return `${named}/`
  const found = linksIn(html).filter((path) => prefixOf(path, has) !== undefined)
  // The bundler writes the links to scripts and styles. Those to images are often written by hand,
  // without the base.
  const voters = found.some(isCode) ? found.filter(isCode) : found
  const votes = Map.groupBy(voters, (path) => prefixOf(path, has) as string)
  const [winner] = [...votes].sort(
    ([a, forA], [b, forB]) => forB.length - forA.length || a.length - b.length
  )
  return winner?.[0] ?? ''
}

/**
 * The base that a link suggests: the shortest prefix whose removal leaves the path of one of the
 * page's files.
 */
function prefixOf(path: string, has: HasFile): string | undefined {
  const starts = [0, ...Array.from(path.matchAll(/\//g), ({ index }) => index + 1)]
  // A link to a bare folder or its index.html does not count, because the page's own index.html
  // would match under any base.
  const start = starts.find(
    (at) => !/^(?:index\.html)?$/.test(path.slice(at)) && serves(path.slice(at), has)
  )
  return start === undefined ? undefined : path.slice(0, start)
}

/**
 * Whether a request for the path finds a file: `rules` finds `rules`, `rules.html` or
 * `rules/index.html`.
 */
function serves(path: string, has: HasFile): boolean {
  return [path, `${path}.html`, path.replace(/([^/])$/, '$1/').concat('index.html')].some(has)
}

/**
 * The scripts and styles that the HTML loads, and that the page lacks if it is served at `base`. If
 * the page has a 404.html, links to pages count too: without one, every unknown path gets the page
 * itself, whose script shows the route.
 */
export function missingLinks(html: string, base: string, has: HasFile): string[] {
  const tags = has('404.html')
    ? /<(?:a|base|link|script)\b[^<>]*>/gi
    : /<(?:base|link|script)\b[^<>]*>/gi
  const uncommented = html.replace(/<!--.*?(?:-->|$)/gs, '')
  const links = linksIn(uncommented.match(tags)?.join('') ?? '', base)
  return links.filter(
    (path) =>
      (isCode(path) || has('404.html')) &&
      !serves(path, has) &&
      !(`${path}/`.startsWith(base) && serves(path.slice(base.length), has))
  )
}

/**
 * The paths on the page's own origin that the HTML links to, without the first slash. They are
 * taken from `src`, `href` and `…-url` attributes, and from `import("…")`.
 * @param folder where the HTML is served, for relative links
 */
function linksIn(html: string, folder = ''): string[] {
  const [, href = ''] = /<base\s[^<>]*?\bhref\s*=\s*["']?([^\s"'<>]*)/i.exec(html) ?? []
  const documentUrl = URL.parse(href, `${ORIGIN}/${folder}`)?.href
  const links = html.matchAll(
    /(?:\b(?:src|href|[a-z]{1,16}-url)\s*=\s*["']?|\bimport\(["'])([^\s"'<>]{1,1024})/gi
  )
  const paths = Array.from(links, ([, link = '']) => URL.parse(link, documentUrl))
    .filter((url) => url?.origin === ORIGIN)
    .map((url) => percentDecode(url?.pathname.slice(1) ?? '').normalize())
  return [...new Set(paths)].filter((path) => !ODD_PATH.test(path))
}

function isCode(path: string): boolean {
  return /\.(?:m?[jt]s|[jt]sx|css)$/i.test(path)
}
