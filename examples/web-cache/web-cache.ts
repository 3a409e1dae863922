// The front end: a caching reverse proxy in front of the web sites that its operator lists (RFC 9110 and 9111).
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import {
  request as askHttp,
  type ClientRequest,
  type IncomingHttpHeaders,
  type IncomingMessage,
  type ServerResponse
} from 'node:http'
import { request as askHttps } from 'node:https'
import { pipeline } from 'node:stream/promises'
import CachePolicy from 'http-cache-semantics'
import { type Copy, LARGEST, LEASE_MS, type Pages } from './pages.ts'

/** Seconds for which a page may still be shown while a new one is fetched, and while its site does not answer. */
const STALE = 'stale-while-revalidate=60, stale-if-error=86400'
const ORIGIN_MS = LEASE_MS - 5_000
const HOP_BY_HOP = /^(?:connection|keep-alive|proxy-.*|te|trailer|transfer-encoding|upgrade)$/

/** The header in which a copy keeps the origin's unmodified `cache-control`. */
const ORIGIN_CACHE_CONTROL = 'x-halley-cache-control'
/** Matches directives by which the origin explicitly allows caching. */
const EXPLICIT = /\b(?:public|max-age|s-maxage)\b/i

type Headers = Record<string, string>
type Asked = { readonly method: string; readonly url: string; readonly headers: Headers }

interface Site {
  readonly name: string
  readonly origin: URL
}

/** The origin's response to one client, and whether it may be shared. */
interface Fetched {
  readonly copy: Copy
  readonly isShared: boolean
}

export class WebCache {
  readonly #sites: ReadonlyMap<string, URL>
  readonly #pages: Pages
  /** Fetches in flight. Clients that request the same page wait for them. */
  readonly #fetching = new Map<string, Promise<Fetched | undefined>>()

  /** @param sites the origin of each site, by its name */
  constructor(sites: ReadonlyMap<string, URL>, pages: Pages) {
    this.#sites = sites
    this.#pages = pages
  }

  async answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    try {
      await this.#answer(request, response)
    } catch (error) {
      // The client has gone, or notices that something is missing.
      if (response.headersSent || request.socket.destroyed) return void response.destroy()
      const { message, code } = error as Error & { code?: string }
      const status = code === 'TIMEOUT' ? 504 : 502
      console.error(`${request.method} ${request.headers.host}${request.url}: ${message}`)
      fail(response, status, 'the site cannot be reached')
    }
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = '', url = '/', headers } = request
    const name = (headers.host ?? '').replace(/:\d+$/, '').toLowerCase()
    const origin = this.#sites.get(name)
    if (origin === undefined) return fail(response, 421, `this proxy does not serve ${name}`)
    if (!url.startsWith('/')) return fail(response, 400, 'the path has to begin with /')
    const site = { name, origin }
    if (method === 'PURGE') return this.#purge(site, request, response)
    if (method !== 'GET' && method !== 'HEAD')
      return forward(site, request, response, async (status) => {
        if (status >= 400) return
        // A client that has changed a page must see the new version next.
        const keys = ['gzip', 'identity'].map((encoding) => keyOf(site, url, encoding))
        const known = await Promise.all(keys.map((key) => this.#pages.find(name, url, key)))
        if (known.some(({ copy }) => copy !== undefined)) await this.#pages.purge(name, url)
      })
    // The answer to such a request is not stored, which must not mark the page as private for all others.
    const isUnstored = /\bno-store\b/i.test(headers['cache-control'] ?? '')
    if (headers.authorization !== undefined || isUnstored) return forward(site, request, response)

    const asked = { method: 'GET', url, headers: upstream(name, headers) }
    const key = keyOf(site, url, encodingOf(headers))
    let copy = await this.#pages.remembered(name, url, key)
    for (let attempt = 0; attempt < 3; attempt++) {
      const found = copy?.policy.evaluateRequest(asked)
      if (copy !== undefined && found?.response !== undefined) {
        if (found.revalidation !== undefined)
          this.#fetch(site, key, asked, copy).catch((error) =>
            console.error(`${name}${url}: ${error.message}`)
          )
        return send(request, response, copy, found.revalidation === undefined ? 'hit' : 'hit; fwd=stale')
      }
      if (attempt === 0 && copy === undefined) {
        const known = await this.#pages.find(name, url, key)
        if (known.isPrivate) return forward(site, request, response)
        copy = known.copy
        if (copy !== undefined) continue
      }
      const isFirst = !this.#fetching.has(key)
      const fetched = await this.#fetch(site, key, asked, copy)
      // An uncacheable response goes only to the client that caused the fetch. The others make their own requests.
      if (fetched === undefined || !(isFirst || fetched.isShared)) return forward(site, request, response)
      if (isFirst) return send(request, response, fetched.copy, 'fwd=miss')
      copy = fetched.copy
    }
    // The page varies by headers in which these clients differ.
    return forward(site, request, response)
  }

  async #purge({ name, origin }: Site, { url = '', socket }: IncomingMessage, response: ServerResponse) {
    const from = (socket.remoteAddress ?? '').replace('::ffff:', '')
    if (
      from !== socket.localAddress?.replace('::ffff:', '') &&
      from !== origin.hostname &&
      from !== '127.0.0.1'
    )
      return fail(response, 403, 'only the site, and the machine of the proxy, may purge')
    await this.#pages.purge(name, url)
    response.end('purged\n')
  }

  /**
   * Fetches a page for all proxies, unless another proxy is already doing so.
   * @param copy a stale copy to revalidate
   * @returns undefined if the page is too large to cache
   */
  #fetch(site: Site, key: string, asked: Asked, copy?: Copy): Promise<Fetched | undefined> {
    const running = this.#fetching.get(key)
    if (running !== undefined) return running
    const fetching = this.#fetchInTurn(site, key, asked, copy).finally(() => this.#fetching.delete(key))
    this.#fetching.set(key, fetching)
    return fetching
  }

  async #fetchInTurn(site: Site, key: string, asked: Asked, copy?: Copy): Promise<Fetched | undefined> {
    // If the network fails, each proxy fetches from the origin itself.
    const logError = (error: Error) => void console.error(`${site.name}${asked.url}: ${error.message}`)
    const release = await this.#pages.lease(key).catch(logError)
    let stored: Promise<unknown> = Promise.resolve()
    try {
      // An earlier holder of the lease may have stored the page.
      const known = await this.#pages.read(site.name, asked.url, key).catch(logError)
      if (known?.copy !== undefined && known.copy.policy.evaluateRequest(asked).revalidation === undefined)
        return { copy: known.copy, isShared: true }
      if (known?.isPrivate) return undefined
      const fetched = await this.#ask(site, asked, copy)
      stored = this.#pages.store(key, fetched?.isShared ? fetched.copy : undefined).catch(logError)
      return fetched
    } finally {
      // The client does not wait until the page is stored for the others.
      stored.then(release).catch(logError)
    }
  }

  async #ask({ name, origin }: Site, asked: Asked, copy?: Copy): Promise<Fetched | undefined> {
    const { count } = await this.#pages.purges(name)
    const headers = copy?.policy.revalidationHeaders(asked) ?? asked.headers
    let answer: { status: number; headers: Headers; body: Buffer | undefined }
    try {
      answer = await askOrigin(origin, asked.url, headers as Headers)
    } catch (error) {
      if (copy === undefined) throw error
      answer = { status: 503, headers: {}, body: Buffer.alloc(0) }
    }
    if (answer.body === undefined) return undefined
    const fresh = new CachePolicy(asked, answer)
    const response = { ...answer, headers: fresh.maxAge() > 0 ? lenient(answer.headers) : answer.headers }
    const revalidated = copy?.policy.revalidatedPolicy(asked, response)
    if (copy !== undefined && revalidated?.matches)
      return {
        copy: { ...copy, policy: revalidated.policy, purges: count },
        isShared: revalidated.policy.storable()
      }
    // Without explicit caching directives, a response to a request with cookies may be personal.
    const isPersonal =
      asked.headers.cookie !== undefined && !EXPLICIT.test(answer.headers['cache-control'] ?? '')
    return {
      copy: {
        policy: new CachePolicy(asked, response),
        body: answer.body,
        status: answer.status,
        purges: count
      },
      isShared: fresh.maxAge() > 0 && !isPersonal
    }
  }
}

/** A page's key. Compressed and uncompressed variants are stored separately. */
function keyOf({ name }: Site, url: string, encoding: string): string {
  const text = [name, url, encoding].join('\n')
  return `web-cache/page/${createHash('sha256').update(text).digest('base64url')}`
}

function encodingOf(headers: IncomingHttpHeaders): string {
  return /\bgzip\b(?!\s*;\s*q=0(?:\.0*)?\s*(?:,|$))/i.test(`${headers['accept-encoding']}`)
    ? 'gzip'
    : 'identity'
}

/** The headers with which a page is fetched for everybody. */
function upstream(name: string, headers: IncomingHttpHeaders): Headers {
  const own = Object.entries(headers).filter(([header]) => !/^(?:if-.*|range|accept-encoding)$/.test(header))
  return { ...flat(Object.fromEntries(own)), host: name, 'accept-encoding': encodingOf(headers) }
}

/** Removes hop-by-hop headers. */
function flat(headers: IncomingHttpHeaders): Headers {
  const named = `${headers.connection ?? ''}`.toLowerCase().split(/\s*,\s*/)
  const passed = Object.entries(headers).filter(
    ([name, value]) => value !== undefined && !HOP_BY_HOP.test(name) && !named.includes(name)
  )
  return Object.fromEntries(passed.map(([name, value]) => [name, `${value}`]))
}

/**
 * Adds stale-while-revalidate unless the origin forbids it. The library would never reuse a page with `must-revalidate`, although that
 * directive only concerns stale pages. The client gets the origin's unmodified header.
 */
function lenient(headers: Headers): Headers {
  const said = headers['cache-control'] ?? ''
  const isStrict = /no-cache|no-store|private|revalidate|s-maxage|stale-/i.test(said)
  const kept = said.replaceAll(/\bmust-revalidate\b\s*,?/gi, '')
  return {
    ...headers,
    [ORIGIN_CACHE_CONTROL]: said,
    'cache-control': isStrict ? kept : [kept, STALE].filter(Boolean).join(', ')
  }
}

function send(
  request: IncomingMessage,
  response: ServerResponse,
  { policy, status, body }: Copy,
  how: string
): void {
  const {
    [ORIGIN_CACHE_CONTROL]: said,
    'cache-control': control,
    ...headers
  } = policy.responseHeaders() as Headers
  const shown = said ?? control
  if (shown) headers['cache-control'] = shown
  headers['cache-status'] = `halley; ${how}`
  const { 'if-none-match': tags, 'if-modified-since': since } = request.headers
  const tag = (headers.etag ?? '').replace(/^W\//, '')
  const isKnown =
    tags === undefined
      ? since !== undefined && Date.parse(since) >= Date.parse(headers['last-modified'] ?? '')
      : tag !== '' &&
        tags.split(/\s*,\s*/).some((known) => known === '*' || known.replace(/^W\//, '') === tag)
  if (status === 200 && isKnown) {
    delete headers['content-length']
    return void response.writeHead(304, headers).end()
  }
  if (status !== 204 && status !== 304) headers['content-length'] = `${body.length}`
  response.writeHead(status, headers).end(request.method === 'HEAD' ? undefined : body)
}

function fail(response: ServerResponse, status: number, message: string): void {
  response.writeHead(status, { 'content-type': 'text/plain; charset=utf-8' }).end(`${message}\n`)
}

function ask(origin: URL, path: string, method: string, headers: Headers): ClientRequest {
  const { protocol, hostname, port } = origin
  const options = {
    hostname: hostname.replaceAll(/^\[|\]$/g, ''),
    port,
    path,
    method,
    headers,
    timeout: ORIGIN_MS
  }
  const asking = protocol === 'https:' ? askHttps({ ...options, servername: headers.host }) : askHttp(options)
  // After the headers, whoever reads the answer gets the error. Without a listener here it would end the program.
  asking.on('error', () => {})
  return asking.on('timeout', () => asking.destroy(new Error('the site does not answer')))
}

/** @returns no body if it is too large to cache */
async function askOrigin(origin: URL, path: string, headers: Headers) {
  const asking = ask(origin, path, 'GET', headers).end()
  const [answer] = (await once(asking, 'response')) as [IncomingMessage]
  const got = { status: answer.statusCode!, headers: flat(answer.headers) }
  // Directives have no letter case (RFC 9111, section 5.2), but the library knows them only in lower case.
  for (const name of ['cache-control', 'pragma'])
    if (name in got.headers) got.headers[name] = got.headers[name]!.toLowerCase()
  const chunks: Buffer[] = []
  let size = Number(answer.headers['content-length'] ?? 0)
  if (size <= LARGEST) size = 0
  for await (const chunk of size > LARGEST ? [] : answer) {
    chunks.push(chunk)
    size += chunk.length
    if (size > LARGEST) break
  }
  asking.destroy()
  return { ...got, body: size > LARGEST ? undefined : Buffer.concat(chunks) }
}

/** Proxies a request and its response without caching. */
async function forward(
  { name, origin }: Site,
  request: IncomingMessage,
  response: ServerResponse,
  beforeAnswer?: (status: number) => Promise<void>
): Promise<void> {
  const before = request.headers['x-forwarded-for']
  const client = [before, request.socket.remoteAddress].filter(Boolean).join(', ')
  const headers = { ...flat(request.headers), host: name, 'x-forwarded-for': client }
  const asking = ask(origin, request.url!, request.method!, headers)
  const [[answer]] = await Promise.all([
    once(asking, 'response') as Promise<[IncomingMessage]>,
    pipeline(request, asking)
  ])
  await beforeAnswer?.(answer.statusCode!)
  response.writeHead(answer.statusCode!, { ...flat(answer.headers), 'cache-status': 'halley; fwd=bypass' })
  await pipeline(answer, response)
}
