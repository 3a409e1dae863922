// Refuses requests that foreign web pages make from the operator's browser. Such a page can reach a node that only the operator can reach:
// by a cross-site request, or by having its own host name resolve to the node's address (DNS rebinding).
//
// Three headers, which pages cannot forge, are checked:
//
//   Host              Must be a name of this machine, the address that the connection came in on, or a name given by the operator.
//                     With DNS rebinding it is the name of the foreign page.
//   Origin            Must be absent, or this gateway itself.
//   Sec-Fetch-Site    Must not name another site. Browsers send it also with requests that have no Origin, such as images and links.
//                     Those matter too, because a get runs handlers.
//
// If the gateway has tokens, which foreign pages do not know, any host name is accepted. A named proxy may also use a name that no page
// can rebind: an IP address, or a name without a dot, such as the upstream of nginx. Its X-Forwarded-Host is checked like its Host. In both
// cases the Origin may differ from the Host, and the gateway's own pages are known by Sec-Fetch-Site or by a name given by the operator.
//
// Pages of the origins that the operator allows are served, and told so in the headers of CORS, without which a browser hides the answer
// from its page.
//
// Everybody may link to the console.
//
// This does not keep out other programs, which can send any header. Tokens do (tokens.ts).
import { isIPv4, isIPv6, type Socket } from 'node:net'
import { bareText } from '@halley/model'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { GatewayError } from '../errors/errors.ts'
import type { IsProxy } from './proxies.ts'

interface Trusted {
  /** Host names that clients may use, besides those of this machine; each may have a port, or be a URL. */
  readonly names: readonly string[]
  /** Of the pages that are served, such as https://app.example; `*` for all. */
  readonly origins: readonly string[]
  readonly hasTokens: boolean
  readonly isProxy: IsProxy
}

export function refuseForeignPages(
  app: FastifyInstance,
  { names, origins, hasTokens, isProxy }: Trusted
): void {
  const allowed = new Set(origins)
  const known = new Set(['localhost', ...names.map(nameInOption)])
  // A name that cannot be read, such as an empty one, allows nothing.
  known.delete(undefined)
  /** The Host that each connection last gave, if it was allowed. Its next requests nearly always have the same. */
  const hosts = new WeakMap<Socket, string>()
  app.addHook('onRequest', (request, reply, done) => {
    const { socket } = request
    const { host, origin, 'sec-fetch-site': site } = request.headers
    const isProxied = !hasTokens && isProxy(socket.remoteAddress)
    const checkHost = (given: string) => {
      const name = normalizeHost(given)
      if (!isOwnName(name, known, request) && !(isProxied && cannotBeRebound(name))) throw foreignHost(given)
    }
    // Only HTTP/1.0 allows a request without Host, and browsers do not use HTTP/1.0.
    if (host !== undefined && !hasTokens && hosts.get(socket) !== host) {
      checkHost(host)
      hosts.set(socket, host)
    }
    if (isProxied)
      for (const forwarded of String(request.headers['x-forwarded-host'] ?? '').match(/[^,\s]+/g) ?? [])
        checkHost(forwarded)
    if (origin !== undefined && (allowed.has(origin) || allowed.has('*') || isForAllPages(request))) {
      if (!answersPage(request, reply, origin)) done()
      return
    }
    if (origin !== undefined && hostOfOrigin(origin) !== host?.toLowerCase()) {
      const name = normalizeHost(hostOfOrigin(origin) ?? '')
      // A rebound page is of the same origin, too. With HTTPS it would need a certificate that the proxy does not have.
      const isSafe = hasTokens || origin.startsWith('https:') || cannotBeRebound(name)
      const isOwnPage = known.has(name) || (site === 'same-origin' && isSafe)
      if (!(hasTokens || isProxied) || !isOwnPage) throw foreignPage(origin, isProxied)
    }
    if (site !== undefined && site !== 'same-origin' && site !== 'none' && !isFollowedLink(request))
      throw foreignPage(String(site))
    done()
  })
}

/** Whether the name is none that a stranger can register in the DNS. */
function cannotBeRebound(name: string | undefined): boolean {
  return name !== undefined && (isIPv4(name) || !name.includes('.'))
}

/** Whether somebody comes from a link to a page that the node shows. The page with the link learns nothing of it. */
function isFollowedLink(request: FastifyRequest): boolean {
  return request.headers['sec-fetch-mode'] === 'navigate' && isForAllPages(request)
}

function isForAllPages({ routeOptions }: FastifyRequest): boolean {
  return routeOptions.config.about?.isForAllPages === true
}

/**
 * Answers the question that a browser sends before some requests, and lets the page read the answers to all others.
 *
 * @returns whether it was such a question
 */
function answersPage({ method, headers }: FastifyRequest, reply: FastifyReply, origin: string): boolean {
  reply.header('Access-Control-Allow-Origin', origin)
  if (method !== 'OPTIONS' || headers['access-control-request-method'] === undefined) {
    reply.header('Access-Control-Expose-Headers', 'ETag, Halley-Context, Retry-After, X-Request-Id')
    return false
  }
  reply
    .header('Access-Control-Allow-Methods', 'GET, HEAD, PUT, POST, DELETE')
    .header('Access-Control-Allow-Headers', headers['access-control-request-headers'] ?? '')
    .header('Access-Control-Max-Age', 7_200)
    .code(204)
    .send()
  return true
}

function nameInOption(text: string): string | undefined {
  return normalizeHost(bareText(text).replace(/^https?:\/\/([^/]*)\/?$/i, '$1'))
}

function isOwnName(
  name: string | undefined,
  known: ReadonlySet<string | undefined>,
  { socket }: FastifyRequest
): boolean {
  if (name === undefined) return false
  if (known.has(name) || name === '::1' || (isIPv4(name) && name.startsWith('127.'))) return true
  return name === normalizeHost(socket.localAddress ?? '')
}

/**
 * The normal form of a host name or address, without the port: `Node7.example.:7070` → `node7.example`, `[::1]:7070` → `::1`,
 * `FD00:0::5` → `fd00::5`, `::ffff:127.0.0.1` → `127.0.0.1`. Undefined if the text is neither.
 */
export function normalizeHost(host: string): string | undefined {
  // The zone of a link-local address, such as `%eth0`, means something on one machine only.
  const address = host.replace(/^\[(.*)\](?::\d*)?$/, '$1').replace(/%[\w.-]+$/, '')
  if (isIPv6(address))
    return parsedHost(`[${address}]`)
      ?.slice(1, -1)
      .replace(IPV4_MAPPED, (_, high: string, low: string) => ipv4Of(high, low))
  return /^[^\s/?#@\\[\]%]+$/.test(host) ? parsedHost(host)?.replace(/\.$/, '') : undefined
}

/** URL.parse writes each host in one way, whatever its spelling. */
function parsedHost(host: string): string | undefined {
  return URL.parse(`http://${host}`)?.hostname
}

/** An IPv4 address as an IPv6 socket shows it. */
const IPV4_MAPPED = /^::ffff:([\da-f]+):([\da-f]+)$/

function ipv4Of(high: string, low: string): string {
  return parsedHost(`0x${high}${low.padStart(4, '0')}`) ?? ''
}

/** `http://localhost:7070` → `localhost:7070`. Undefined for `null` and for what is no URL. */
function hostOfOrigin(origin: string): string | undefined {
  return URL.parse(origin)?.host
}

function foreignHost(host: string): GatewayError {
  const name = (normalizeHost(host) ?? host).slice(0, 253)
  const message = `this node does not answer to the name ${JSON.stringify(name)}; use its address, or start it with --http-host and that name`
  return new GatewayError('HOST_FOREIGN', message, { host: name })
}

/** @param origin the Origin header, or else the value of Sec-Fetch-Site */
function foreignPage(origin: string, isProxied = false): GatewayError {
  const shown = origin.slice(0, 253)
  const message = `a foreign web page (${shown}) may not send requests to this node, unless it is started with --allow-origin${isProxied ? ', or with --http-host and the name of its proxy' : ''}`
  return new GatewayError('ORIGIN_FOREIGN', message, { origin: shown })
}
