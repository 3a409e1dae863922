// Answers a browser's request for a file of the application's page (docs/build/pages.md), with the caching, compression and ranges of
// RFC 9110.
import type { IncomingHttpHeaders } from 'node:http'
import type { PageFile } from '@halley/model'
import { type Answer, splitUrl } from '../call.ts'
import { isCompressible, mediaTypeOf } from './media-types.ts'
import { type Encoding, type Files, type Site, tagOf } from './site.ts'

export interface PageRequest {
  readonly url: string
  readonly headers: IncomingHttpHeaders
}

/** The options of the page's client: those that the operator has given, and those for a page that has none of its own. */
export interface ClientOptions {
  readonly given: string | undefined
  readonly assumed: string
}

const OPTIONS_FILE = 'halley.json'

/** Below this, the compressed form saves no packet. */
const COMPRESSED_BYTES = 1_024

export async function answerPage(site: Site, request: PageRequest, options: ClientOptions): Promise<Answer> {
  const { path: encoded, query } = splitUrl(request.url)
  const path = decoded(encoded)
  if (path === undefined) return plain(400, 'The path is not valid.')
  if (path === OPTIONS_FILE && options.given !== undefined) return json(options.given)
  const unchanging = isFingerprinted(path) ? site.known?.get(path) : undefined
  if (unchanging !== undefined) return fileAnswer(site, unchanging, request)
  const files = await site.current()
  if (files === undefined) return plain(404, 'No page is deployed. "halley deploy" publishes one.')
  const file =
    files.get(path.replace(/(?<=^|\/)$/, 'index.html')) ??
    files.get(`${path}.html`) ??
    (isFingerprinted(path) ? await site.ofOtherRelease(path) : undefined)
  if (file !== undefined) return fileAnswer(site, file, request)
  if (path === OPTIONS_FILE) return json(options.assumed)
  // Relative links of a folder's page need the slash. The address is relative too, so it holds behind a proxy, and names no other site.
  if (files.has(`${path}/index.html`))
    return { status: 308, headers: { location: `./${encoded.split('/').at(-1)}/${query && `?${query}`}` } }
  return fallback(site, files, path, request)
}

/** A page with a `404.html` has a file for each of its addresses. Any other has routes of its own, which its `index.html` shows. */
async function fallback(site: Site, files: Files, path: string, { headers }: PageRequest): Promise<Answer> {
  const [notFound, index] = [files.get('404.html'), files.get('index.html')]
  if (notFound !== undefined) {
    const { 'accept-encoding': accepted } = headers
    return {
      ...(await fileAnswer(site, notFound, { headers: { 'accept-encoding': accepted } })),
      status: 404
    }
  }
  // A missing script or image must not get HTML.
  const isRoute = headers.accept?.includes('text/html') || !/\.\w+$/.test(path)
  return index !== undefined && isRoute ? fileAnswer(site, index, { headers }) : plain(404, 'Not found.')
}

async function fileAnswer(
  site: Site,
  file: PageFile,
  { headers }: Pick<PageRequest, 'headers'>
): Promise<Answer> {
  const type = mediaTypeOf(file.path)
  const mayCompress = isCompressible(type) && file.bytes >= COMPRESSED_BYTES
  const encoding = mayCompress && headers.range === undefined ? encodingFor(headers) : 'identity'
  const etag = `"${tagOf(file)}${encoding === 'identity' ? '' : `-${encoding}`}"`
  const cached = {
    etag,
    'cache-control': isFingerprinted(file.path) ? 'public, max-age=31536000, immutable' : 'no-cache',
    ...(mayCompress && { vary: 'Accept-Encoding' })
  }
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
  const range = (headers['if-range'] ?? etag) === etag ? rangeOf(headers.range, content.length) : undefined
  if (range === undefined) return { status: 200, headers: described, content }
  const [first, last] = range
  if (first > last) return { status: 416, headers: { 'content-range': `bytes */${content.length}` } }
  const part = { ...described, 'content-range': `bytes ${first}-${last}/${content.length}` }
  return { status: 206, headers: part, content: content.subarray(first, last + 1) }
}

/**
 * Whether a bundler has put the hash of the contents into the name, as in `assets/index-D8x_3kQa.js`. A file that is wrongly taken for one
 * would be stale for a year, so words and numbers do not count, as in `assets/Inter-SemiBold.woff2`.
 */
export function isFingerprinted(path: string): boolean {
  // One expression for both would search the rest of the path again for each such folder.
  const folder = path.search(/(?:^|\/)assets\//)
  if (folder < 0) return false
  const [, short, long] =
    /^\/?assets\/.*[.-](?:([\w-]{8})|([0-9a-f]{16,64}))\.[\w.]{1,12}$/.exec(path.slice(folder)) ?? []
  if (short === undefined) return long !== undefined && /[a-f]/.test(long)
  return /[A-Z]/.test(short) && !/^(?:[A-Z]?[a-z]{2,}|[A-Z]{2,}[_-]|[\d_-])+$/.test(short)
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

/** The first and the last byte. A request for several ranges gets the whole file, as the standard allows. */
function rangeOf(header: string | undefined, length: number): readonly [number, number] | undefined {
  const [, from, to] = /^bytes=(\d{0,15})-(\d{0,15})$/i.exec(header ?? '') ?? []
  if (!from) return to ? [Math.max(0, length - Number(to)), length - 1] : undefined
  return to && Number(to) < Number(from)
    ? undefined
    : [Number(from), Math.min(length - 1, Number(to || length))]
}

/** Without its first slash. Undefined if it is no path, or too long for a file. */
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
  return {
    status: 200,
    headers: { 'content-type': 'application/json', 'cache-control': 'no-cache' },
    content
  }
}

export function plain(status: number, text: string, headers?: Answer['headers']): Answer {
  const usual = { 'content-type': 'text/plain; charset=utf-8', 'cache-control': 'no-store' }
  return { status, headers: { ...usual, ...headers }, content: `${text}\n` }
}
