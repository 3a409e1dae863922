// Decides which of the operator's destinations the URL of a `fetch` belongs to. Destinations can be
// nested, such as /api and /api/admin. A sender that may use only the wider one must not reach the
// narrower one: that destination is "closed" to it.
//
// Servers differ in which spellings they treat as the same path, so there are two comparisons. The
// strict one (RFC 3986) chooses the destination, whose credentials are sent. The lenient one
// refuses every URL that some server might read as lying below a closed destination. Neither
// changes the path that is sent.

import { fullyDecoded } from '@halley/basics'
import { type DestinationUsers, mayUse } from '@halley/model'

/** For each destination, the URL below which `fetch` reaches it. */
export type DestinationUrls = ReadonlyMap<string, string>

/** What is compared of a destination: its URL without the query, which may hold a credential. */
export function baseOf({ origin, pathname }: URL): string {
  return origin + pathname
}

/** A destination, and the rest of a URL that lies below it. */
interface Routed {
  readonly destination: string
  readonly path: string
}

/**
 * The narrowest of the sender's destinations that the URL lies below. Undefined if there is none,
 * or if a narrower one is closed.
 */
export function route(
  url: string,
  urls: DestinationUrls = new Map(),
  users: DestinationUsers | undefined,
  sender: string | undefined
): Routed | undefined {
  const all = [...urls].map(([name, base]) => ({
    name,
    base,
    isOpen: mayUse(users, name, sender),
    segments: segmentsOf(new URL(base))
  }))
  const open = all.filter(({ isOpen }) => isOpen)
  const [found] = open
    .flatMap(({ name, base, segments }) => {
      const path = pathBelow(base, url)
      return path === undefined ? [] : { name, path, depth: segments.length }
    })
    .sort((a, b) => a.path.length - b.path.length)
  if (found === undefined) return undefined
  const closed = all.filter(({ base, segments }) => {
    // Narrower than the one found: by the lenient comparison it has more segments, or by the strict
    // one it leaves less of the URL.
    const isNarrower =
      segments.length > found.depth ||
      (pathBelow(base, url)?.length ?? Infinity) < found.path.length
    // Several destinations may share a URL, each with its own classes. The URL is closed only if
    // the sender may use none of them.
    return isNarrower && !open.some((one) => isEquivalent(one.base, base))
  })
  const isReached = (reading: readonly string[]) =>
    closed.some(({ segments }) => startsWith(reading, segments))
  if (closed.length > 0 && readingsOf(new URL(url)).some(isReached)) return undefined
  return { destination: found.name, path: found.path }
}

/** The rest of the URL as it is written, if the URL lies below the base. */
function pathBelow(base: string, url: string): string | undefined {
  const prefix = base.replace(/\/$/, '').split('/')
  const parts = url.replace(/\?.*/s, '').split('/', prefix.length)
  const isBelow = startsWith(parts.map(normalized), prefix.map(normalized))
  return isBelow ? url.slice(parts.join('/').length) : undefined
}

function isEquivalent(a: string, b: string): boolean {
  return pathBelow(a, b) !== undefined && pathBelow(b, a) !== undefined
}

/**
 * The ways in which servers may read the path. Some drop the `;parameters` of a segment before they
 * decode it, and others afterwards.
 */
function readingsOf({ origin, pathname }: URL): string[][] {
  return [pathname, pathname.replace(/;[^/]*/g, '')].map((path) =>
    segmentsOf({ origin, pathname: path })
  )
}

/** RFC 3986, 6.2.2: unreserved characters are decoded, and other escapes are in upper case. */
function normalized(segment: string): string {
  return segment.replace(/%[0-9a-f]{2}/gi, (encoded) => {
    const character = fullyDecoded(encoded)
    return /[\w.~-]/.test(character) ? character : encoded.toUpperCase()
  })
}

/** The origin and the segments of the path, as the most lenient server reads them. */
function segmentsOf({ origin, pathname }: Pick<URL, 'origin' | 'pathname'>): string[] {
  // IIS also reads escapes of the form %u0072.
  const wide = (_: string, digits: string): string =>
    String.fromCharCode(Number.parseInt(digits, 16))
  const path = fullyDecoded(fullyDecoded(pathname).replace(/%u([\da-f]{4})/gi, wide))
  const segments: string[] = []
  for (const segment of path.normalize('NFKC').toUpperCase().split(/[/\\]/)) {
    const name = segment.replace(/[;?#\0].*/s, '').trim()
    // Windows ignores dots and spaces at the end of a name.
    const bare = name.replace(/(?<![.\s])[.\s]+$/, '')
    if (name === '..') segments.pop()
    else if (bare !== '') segments.push(bare)
  }
  // A host name with a dot at its end, as in `example.com.:8080`, names the same host.
  return [origin.replace(/\.(?=(:\d+)?$)/, ''), ...segments]
}

function startsWith(segments: readonly string[], prefix: readonly string[]): boolean {
  return prefix.every((segment, at) => segment === segments[at])
}
