// Sends the same requests to the web cache and to nginx as a caching proxy, and compares what the
// clients get and what the site gets.
import { once } from 'node:events'
import {
  type IncomingMessage,
  type OutgoingHttpHeaders,
  request,
  type ServerResponse
} from 'node:http'
import { buffer } from 'node:stream/consumers'
import { gzipSync } from 'node:zlib'
import { compare } from './scene.ts'

export const SITE_NAME = 'app.example'

const BODY = '0123456789'.repeat(10)
const MODIFIED = 'Thu, 01 Jan 2015 00:00:00 GMT'
const FRESH = { 'Cache-Control': 'max-age=600', ETag: '"one"', 'Last-Modified': MODIFIED }

interface Asked {
  readonly method?: string
  readonly headers?: OutgoingHttpHeaders
  readonly body?: string
  /** Is added to the case's path. */
  readonly rest?: string
}

/** What the site answers, and the requests that are sent in turn. */
type Case = readonly [status: number, headers: OutgoingHttpHeaders, ...requests: Asked[]]

const twice = [{}, {}]
const afterOne = (...all: OutgoingHttpHeaders[]) => [{}, ...all.map((headers) => ({ headers }))]

const CASES: Record<string, Case> = {
  fresh: [200, FRESH, ...twice, { method: 'HEAD' }, { rest: '?other' }],
  'no lifetime': [200, {}, ...twice],
  expires: [200, { Expires: 'Fri, 01 Jan 2100 00:00:00 GMT' }, ...twice],
  expired: [200, { Expires: MODIFIED }, ...twice],
  'for proxies': [200, { 'Cache-Control': 'max-age=0, s-maxage=600' }, ...twice],
  private: [200, { 'CACHE-CONTROL': 'Private, Max-Age=600' }, ...twice],
  'no-store': [200, { 'Cache-Control': ['max-age=600', 'no-store'] }, ...twice],
  'no-cache': [200, { 'Cache-Control': 'no-cache' }, ...twice],
  cookies: [
    200,
    { ...FRESH, 'Set-Cookie': ['a=1; Expires=Fri, 01 Jan 2100 00:00:00 GMT', 'b=2'] },
    ...twice
  ],
  'repeated fields': [
    200,
    { ...FRESH, Link: ['</a>', '</b>'], 'X-Empty': '', 'X-Bytes': 'Gr\xfc\xdfe' },
    ...twice
  ],
  variants: [
    200,
    { ...FRESH, Vary: 'Accept-Language' },
    ...['en', 'de', 'en'].map((language) => ({ headers: { 'accept-language': language } }))
  ],
  'varies by all': [200, { ...FRESH, Vary: '*' }, ...twice],
  compressed: [
    200,
    { ...FRESH, Vary: 'Accept-Encoding' },
    ...afterOne({ 'accept-encoding': 'gzip' }, { 'accept-encoding': 'gzip' }, {})
  ],
  ranges: [
    200,
    { ...FRESH, 'Accept-Ranges': 'bytes' },
    ...afterOne(
      ...['3-8', '95-', '-4', '0-999'].map((range) => ({ range: `bytes=${range}` })),
      ...['"one"', '"two"', MODIFIED].map((known) => ({ range: 'bytes=0-1', 'if-range': known }))
    )
  ],
  conditions: [
    200,
    FRESH,
    ...afterOne(
      ...['"one"', 'W/"one"', '"two", "one"', '"two"', '*'].map((tags) => ({
        'if-none-match': tags
      })),
      { 'if-modified-since': MODIFIED }
    )
  ],
  moved: [301, { ...FRESH, Location: 'https://elsewhere.example/' }, ...twice],
  found: [302, { Location: '/elsewhere' }, ...twice],
  missing: [404, FRESH, ...twice],
  empty: [204, {}, ...twice],
  login: [
    401,
    { 'WWW-Authenticate': 'Basic realm="a"' },
    {},
    { headers: { authorization: 'Basic YTpi', cookie: 'a=1' } }
  ],
  broken: [503, { 'Retry-After': '5' }, ...twice],
  methods: [
    200,
    {},
    ...['POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS', 'PROPFIND'].map((method) => ({
      method,
      body: 'Grüße'
    }))
  ],
  'large upload': [
    201,
    {},
    { method: 'POST', body: 'x'.repeat(900_000), headers: { expect: '100-continue' } }
  ],
  paths: [
    200,
    FRESH,
    ...['/a%2Fb', '/a/b', '//c', '/%C3%BC?a=%20&a=+', '/A/B', '?'].map((rest) => ({ rest }))
  ]
}

let asked = 0

/**
 * The site behind both proxies. It repeats the request in the header `X-Seen`, and counts its
 * calls, so that `ask` can tell a cached answer from a fresh one.
 */
export async function answerCase(
  request: IncomingMessage,
  response: ServerResponse
): Promise<void> {
  const { method, headers, url = '' } = request
  const [, , name = '', rest] = /^\/(\w+)\/([^/?]*)(.*)/.exec(url) ?? []
  const [status, fields] = CASES[decodeURIComponent(name)] ?? [404, {}]
  const { length } = await buffer(request)
  // nginx turns HEAD into GET.
  const seen = [
    method?.replace('HEAD', 'GET'),
    rest,
    length,
    headers.host,
    headers.authorization,
    headers.cookie,
    headers['accept-language']
  ]
  const isCompressed = headers['accept-encoding'] === 'gzip'
  asked++
  const body = status === 204 ? Buffer.alloc(0) : isCompressed ? gzipSync(BODY) : Buffer.from(BODY)
  const coding = isCompressed ? { 'Content-Encoding': 'gzip' } : {}
  response
    .writeHead(status, {
      ...fields,
      ...coding,
      'X-Seen': seen.join(),
      'Content-Length': body.length
    })
    .end(body)
}

/**
 * Sends each case through both proxies, and compares the answers. `halley` and `nginx` are the URLs
 * of proxies in front of `answerCase`.
 */
export async function compareWithNginx(halley: string, nginx: string): Promise<void> {
  const answers: [string, unknown, unknown][] = []
  for (const [name, [, , ...requests]] of Object.entries(CASES))
    for (const [at, one] of requests.entries()) {
      const path = `/${encodeURIComponent(name)}${one.rest ?? ''}`
      answers.push([
        `${name}, request ${at + 1}`,
        await ask(halley, `/halley${path}`, one),
        await ask(nginx, `/nginx${path}`, one)
      ])
    }
  compare('nginx', answers)
}

/** Headers that are not compared, because they describe the proxy, the time or the connection. */
const OWN =
  /^(?:accept-ranges|age|cache-status|connection|content-length|date|keep-alive|server|transfer-encoding)$/

async function ask(proxy: string, path: string, { method = 'GET', headers, body = '' }: Asked) {
  const before = asked
  const length = body === '' ? {} : { 'content-length': Buffer.byteLength(body) }
  const asking = request(proxy, {
    method,
    path,
    headers: { host: SITE_NAME, ...length, ...headers },
    timeout: 60_000
  })
  asking.on('timeout', () => asking.destroy(new Error(`${proxy} does not answer ${path}`)))
  const [response] = (await once(asking.end(body), 'response')) as [IncomingMessage]
  const { statusCode: status, headersDistinct } = response
  // A 304 need only repeat the fields that a cache updates.
  const isCompared = (name: string) =>
    status === 304 ? /^(?:etag|cache-control)$/.test(name) : !OWN.test(name)
  const fields = Object.fromEntries(
    Object.entries(headersDistinct).filter(([name]) => isCompared(name))
  )
  return {
    status,
    fields,
    body: (await buffer(response)).toString('latin1'),
    isFromSite: asked > before
  }
}
