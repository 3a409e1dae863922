// Answers a browser's request for a file of the application's page (docs/build/pages.md), with the
// caching, compression and ranges of RFC 9110.
import type { IncomingHttpHeaders } from 'node:http'
import type { FastifyRequest } from 'fastify'
import { type Answer, splitUrl } from '../call.ts'
import { parseTags } from '../parsing/tags.ts'
import { isCompressible, mediaTypeOf } from './media-types.ts'
import type { Page, Resource } from './page.ts'
import { type Encoding, type Site, tagOf } from './site.ts'

/**
 * The JSON of `halley.json`, the options of the page's client: `given` by the operator, or
 * `assumed` for a page that has no such file of its own.
 */
export interface ClientOptions {
  readonly given: string | undefined
  readonly assumed: string
}

const OPTIONS_FILE = 'halley.json'

/** Below this, the compressed form saves no packet. */
const COMPRESSED_BYTES = 1_024

/** A browser may keep the file, but has to ask whether it has changed. */
const REVALIDATE = 'no-cache'

/**
 * Answers with the first that applies: the client's options, a file of the current page, a redirect
 * to a folder, a file of an earlier page, the fallback.
 */
export async function answerPage(
  site: Site,
  request: FastifyRequest,
  options: ClientOptions
): Promise<Answer> {
  const { path: encoded, query } = splitUrl(request.url)
  const path = decoded(encoded)
  if (path === undefined) return plain(400, 'The path is not valid.')
  if (path === OPTIONS_FILE && options.given !== undefined) return json(options.given)
  const { headers } = request
  // A file with the hash of its contents in its name is the same in a newer release, so the node
  // need not check whether there is one.
  const known = site.known?.find(path, headers.host)
  if (known?.isHashed) return fileAnswer(site, known, headers)
  const page = await site.current()
  if (page === undefined) return plain(404, 'No page is deployed. "halley deploy" publishes one.')
  const found = page.find(path, headers.host)
  if (path === OPTIONS_FILE || path === page.base + OPTIONS_FILE)
    return options.given === undefined && found !== undefined
      ? fileAnswer(site, found, headers)
      : json(options.given ?? options.assumed)
  if (found !== undefined) return fileAnswer(site, found, headers)
  // `/docs` is redirected to `/docs/`, because the relative links in its index.html need the slash.
  // The Location is relative too, so it works behind a proxy, and cannot name another site.
  if (page.find(`${path}/index.html`) !== undefined)
    return {
      status: 308,
      headers: { location: `./${encoded.split('/').at(-1)}/${query && `?${query}`}` }
    }
  const earlier = isKeptForTabs(path) ? await site.findInOtherPages(path, headers.host) : undefined
  return earlier === undefined
    ? fallback(site, page, path, headers)
    : fileAnswer(site, earlier, headers)
}

/**
 * Whether the path may be served from an earlier release's page. An open tab may load any file of
 * its release. But routes, HTML documents, and files for crawlers and other servers are served only
 * from the current page.
 */
function isKeptForTabs(path: string): boolean {
  return (
    /\.\w+$/.test(path) &&
    !mediaTypeOf(path).startsWith('text/html') &&
    !/(?:^|\/)(?:\.well-known\/|robots\.txt$|sitemap[\w-]{0,32}\.xml$)/.test(path)
  )
}

/**
 * The answer for a path without a file. A page with a `404.html` has a file for each of its
 * addresses, so it gets that. Any other page is taken to route in the browser, and gets `200.html`
 * or `index.html`.
 */
async function fallback(
  site: Site,
  page: Page,
  path: string,
  headers: IncomingHttpHeaders
): Promise<Answer> {
  const standIn = (name: string) => page.standIn(name, path, headers.host)
  const [notFound, shell] = [standIn('404.html'), standIn('200.html') ?? standIn('index.html')]
  if (notFound !== undefined) {
    const { 'accept-encoding': accepted } = headers
    return { ...(await fileAnswer(site, notFound, { 'accept-encoding': accepted })), status: 404 }
  }
  // A missing script or image must not get HTML.
  const isRoute = headers.accept?.includes('text/html') || !/\.\w+$/.test(path)
  return shell !== undefined && isRoute
    ? fileAnswer(site, shell, headers)
    : plain(404, 'Not found.')
}

async function fileAnswer(
  site: Site,
  { file, headers: own }: Resource,
  headers: IncomingHttpHeaders
): Promise<Answer> {
  const type = own['content-type'] ?? mediaTypeOf(file.path)
  const mayCompress = isCompressible(type) && file.bytes >= COMPRESSED_BYTES
  const encoding = mayCompress && headers.range === undefined ? encodingFor(headers) : 'identity'
  // After a 304, a browser keeps the headers that it has. So the ETag covers the author's headers
  // too.
  const tag = tagOf(file, ...Object.entries(own).flat())
  const etag = `"${tag}${encoding === 'identity' ? '' : `-${encoding}`}"`
  const cached = {
    'cache-control': REVALIDATE,
    ...own,
    etag,
    ...(mayCompress && {
      vary: own.vary === undefined ? 'Accept-Encoding' : `${own.vary}, Accept-Encoding`
    })
  }
  if (!isMatch(headers['if-match'], etag)) return plain(412, 'The file has changed.')
  if (headers['if-none-match']?.includes(etag) || headers['if-none-match'] === '*')
    return { status: 304, headers: cached }
  const bytes = await site.read(file, encoding)
  const content = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  const described = {
    ...cached,
    'content-type': type,
    'accept-ranges': 'bytes',
    ...(encoding !== 'identity' && { 'content-encoding': encoding })
  }
  const range =
    (headers['if-range'] ?? etag) === etag ? rangeOf(headers.range, content.length) : undefined
  if (range === undefined) return { status: 200, headers: described, content }
  const [first, last] = range
  if (first > last)
    return { status: 416, headers: { 'content-range': `bytes */${content.length}` } }
  const part = { ...described, 'content-range': `bytes ${first}-${last}/${content.length}` }
  return { status: 206, headers: part, content: content.subarray(first, last + 1) }
}

/** Whether an If-Match, if there is one, permits the answer with this ETag. */
function isMatch(header: string | undefined, etag: string): boolean {
  const tags = parseTags(header ?? '*')
  return tags === '*' || tags.some(({ text, weak }) => !weak && `"${text}"` === etag)
}

function encodingFor({ 'accept-encoding': accepted = '' }: IncomingHttpHeaders): Encoding {
  const offers = String(accepted)
    .toLowerCase()
    .split(',')
    .map((offer) => offer.split(';').map((part) => part.trim()))
  const takes = (encoding: string): boolean =>
    offers.some(([name, weight = '']) => name === encoding && !/^q=0(?:\.0*)?$/.test(weight))
  return (['br', 'gzip'] as const).find(takes) ?? 'identity'
}

/**
 * The first and the last byte that a Range header asks for, or undefined for the whole file. A
 * request for several ranges gets the whole file, as the standard allows. For a range beyond the
 * end of the file, the first byte comes after the last.
 */
function rangeOf(
  header: string | undefined,
  length: number
): readonly [number, number] | undefined {
  const [, from, to] = /^bytes=(\d{0,15})-(\d{0,15})$/i.exec(header ?? '') ?? []
  // `bytes=-500` asks for the last 500 bytes.
  if (!from) return to ? [Math.max(0, length - Number(to)), length - 1] : undefined
  return to && Number(to) < Number(from)
    ? undefined
    : [Number(from), Math.min(length - 1, Number(to || length))]
}

/**
 * The percent-decoded path, without its first slash. Undefined if it is no path, or too long for a
 * file.
 */
function decoded(path: string): string | undefined {
  try {
    return path.startsWith('/') && path.length <= 8_192
      ? decodeURIComponent(path.slice(1)).normalize()
      : undefined
  } catch (error) {
    if (error instanceof URIError) return undefined
    throw error
  }
}

function json(content: string): Answer {
  const headers = { 'content-type': 'application/json', 'cache-control': REVALIDATE }
  return { status: 200, headers, content }
}

export function plain(status: number, text: string, headers?: Answer['headers']): Answer {
  const usual = { 'content-type': 'text/plain; charset=utf-8', 'cache-control': 'no-store' }
  return { status, headers: { ...usual, ...headers }, content: `${text}\n` }
}
