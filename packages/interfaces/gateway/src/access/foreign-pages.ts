// Refuses requests that foreign web pages send from the operator's browser. Such a page can reach a
// node that is otherwise private, either with a cross-site request or by pointing its own host name
// at the node's address (DNS rebinding).
//
// Three headers are checked, none of which a page can forge:
//
//   Host              Must be a name of this machine, the address that the connection arrived at,
//                     or a name given by the operator. Under DNS rebinding it is the name of the
//                     foreign page.
//   Origin            Must be absent, or this gateway itself.
//   Sec-Fetch-Site    Must not indicate another site. Browsers also send it with requests that have
//                     no Origin, such as images and links. Those matter too, because a get runs
//                     handlers.
//
// Exceptions:
//
// - If the gateway requires tokens, any Host is accepted, because a foreign page has no token.
// - A listed proxy may use a Host that cannot be rebound: an IP address, or a name without a dot,
//   such as an nginx upstream. Its X-Forwarded-Host is checked in the same way.
// - In both cases the Origin may differ from the Host. The gateway then recognizes its own pages by
//   Sec-Fetch-Site, or by a name given by the operator.
// - Pages from the origins that the operator allows are served, with CORS headers. So is the page
//   that this node serves itself.
// - Any page may request or link to a route with `isForAllPages`, such as the console.
//
// None of this keeps out other programs, which can send any header. Tokens do (tokens.ts).
import type { IncomingMessage } from 'node:http'
import { isIPv4, type Socket } from 'node:net'
import { trimPasted } from '@halley/model'
import type { Answer } from '../call.ts'
import { GatewayError } from '../errors/errors.ts'
import type { RouteDescription } from '../routes/description.ts'
import { type IsProxy, normalizeHost } from './proxies.ts'

interface TrustedSites {
  /**
   * Host names that clients may use, besides those of this machine; each may have a port, or be a
   * URL.
   */
  readonly names: readonly string[]
  /** The origins whose pages are served, such as https://app.example; `*` for all. */
  readonly origins: readonly string[]
  /** The port at which this node serves the application's page, if it does. */
  readonly pagePort?: () => number | undefined
  readonly hasTokens: boolean
  readonly isProxy: IsProxy
}

export type SetHeader = (name: string, value: string) => void

/**
 * @returns the answer, if the request is a CORS preflight from an allowed origin
 * @throws GatewayError HOST_FOREIGN, ORIGIN_FOREIGN
 */
export type CheckPage = (
  request: IncomingMessage,
  about: Pick<RouteDescription, 'isForAllPages' | 'isForClass'>,
  setHeader: SetHeader
) => Answer | undefined

/** Creates the check that admit.ts runs for each HTTP request at one listening address. */
export function pageChecker({
  names,
  origins,
  pagePort,
  hasTokens,
  isProxy
}: TrustedSites): CheckPage {
  const allowed = new Set(origins)
  const known = new Set(['localhost', ...names.map(nameInOption)])
  // A name that cannot be parsed, such as an empty one, allows nothing.
  known.delete(undefined)
  /** Cache of the last allowed Host of each connection. Later requests nearly always repeat it. */
  const hosts = new WeakMap<Socket, string>()
  return (request, about, setHeader) => {
    const isForAllPages = about.isForAllPages === true
    const { socket } = request
    const { host, origin, 'sec-fetch-site': site } = request.headers
    const isProxied = !hasTokens && isProxy(socket.remoteAddress)
    const checkHost = (given: string) => {
      const name = normalizeHost(given)
      if (!isOwnName(name, known, socket) && !(isProxied && cannotBeRebound(name)))
        throw foreignHost(given)
    }
    // Only HTTP/1.0 allows a request without Host, and browsers do not use HTTP/1.0.
    if (host !== undefined && !hasTokens && hosts.get(socket) !== host) {
      checkHost(host)
      hosts.set(socket, host)
    }
    if (isProxied) {
      const forwardedHosts = String(request.headers['x-forwarded-host'] ?? '').match(/[^,\s]+/g)
      for (const forwarded of forwardedHosts ?? []) checkHost(forwarded)
    }
    // A class that answers HTTP decides itself which origins it serves.
    if (about.isForClass) return undefined
    const isAllowed =
      origin !== undefined &&
      (allowed.has(origin) ||
        allowed.has('*') ||
        isForAllPages ||
        isAtPort(origin, host, pagePort?.()))
    if (isAllowed) return allowOrigin(request, origin, setHeader)
    // Undefined for the origin `null`, and for anything else that is not a URL.
    const originHost = origin === undefined ? undefined : URL.parse(origin)?.host
    if (origin !== undefined && originHost !== host?.toLowerCase()) {
      const name = normalizeHost(originHost ?? '')
      // Sec-Fetch-Site also says `same-origin` for a page that uses DNS rebinding. So that header
      // is believed only where rebinding gains nothing or cannot work. Over HTTPS, the page would
      // need a certificate for its own name, which the proxy does not have.
      const isSafe = hasTokens || origin.startsWith('https:') || cannotBeRebound(name)
      const isOwnPage = known.has(name) || (site === 'same-origin' && isSafe)
      const mayDifferFromHost = hasTokens || isProxied
      if (!mayDifferFromHost || !isOwnPage) throw foreignPage(origin, isProxied)
    }
    // A page that links to the console learns nothing from the answer.
    const isFollowedLink = isForAllPages && request.headers['sec-fetch-mode'] === 'navigate'
    // `none` means that the user has caused the request, as by typing its URL.
    const isFromOtherPage = site !== undefined && site !== 'same-origin' && site !== 'none'
    if (isFromOtherPage && !isFollowedLink) throw foreignPage(String(site))
    return undefined
  }
}

/** Whether the origin is the host of the request, at this port. */
function isAtPort(origin: string, host = '', port?: number): boolean {
  const url = port === undefined ? null : URL.parse(origin)
  if (url === null || normalizeHost(url.host) !== normalizeHost(host)) return false
  return Number(url.port || (url.protocol === 'https:' ? 443 : 80)) === port
}

/** Whether it is impossible for an attacker to register the name in the DNS. */
function cannotBeRebound(name: string | undefined): boolean {
  return name !== undefined && (isIPv4(name) || !name.includes('.'))
}

/**
 * Adds the CORS headers that let a page read the answer.
 * @returns the answer, if the request is a preflight
 */
function allowOrigin(
  { method, headers }: IncomingMessage,
  origin: string,
  setHeader: SetHeader
): Answer | undefined {
  setHeader('access-control-allow-origin', origin)
  if (method !== 'OPTIONS' || headers['access-control-request-method'] === undefined) {
    setHeader(
      'access-control-expose-headers',
      'ETag, Halley-Context, Halley-Revision, Retry-After, X-Request-Id'
    )
    return undefined
  }
  return {
    status: 204,
    headers: {
      'access-control-allow-methods': 'GET, HEAD, PUT, POST, DELETE',
      'access-control-allow-headers': headers['access-control-request-headers'] ?? '',
      'access-control-max-age': '7200'
    }
  }
}

function nameInOption(text: string): string | undefined {
  return normalizeHost(trimPasted(text).replace(/^https?:\/\/([^/]*)\/?$/i, '$1'))
}

function isOwnName(
  name: string | undefined,
  known: Set<string | undefined>,
  socket: Socket
): boolean {
  if (name === undefined) return false
  if (known.has(name) || name === '::1' || (isIPv4(name) && name.startsWith('127.'))) return true
  return name === normalizeHost(socket.localAddress ?? '')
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
