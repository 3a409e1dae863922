// Finds the address of the client of an HTTP request that has passed reverse proxies. Any client
// can write headers such as X-Forwarded-For too, so they are believed only from the proxies that
// the operator has listed.
//
// A tracker that mistook a proxy for the client would offer the proxy as a peer. So it refuses a
// request that an unlisted proxy has forwarded, and a request whose listed proxy names no client.
// There is one exception, because a client may have a proxy of its own: a public address that a
// listed proxy reports is always served, even if it has forwarded for another.
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http'
import { invalidAddress, SCOPES, scopeOf } from '@halley/mainline'
import {
  addressIn,
  canonicalIp,
  clientBehind,
  hopsIn,
  hopsOf,
  type IsProxy,
  listedProxies
} from '@halley/network/ip'
import { PEERS_PER_ADDRESS } from '../address-limit.ts'
import { refused } from '../errors.ts'
import { ProxyWarnings } from './proxy-warnings.ts'

/** Where CDNs and load balancers name the client. They count if the standard headers are absent. */
const VENDOR_HEADERS = [
  'cf-connecting-ip',
  'true-client-ip',
  'fastly-client-ip',
  'fly-client-ip',
  'x-client-ip',
  'x-cluster-client-ip',
  'x-envoy-external-address',
  'x-azure-clientip'
]
/** Headers that only a proxy sends, even one that names no client. */
const PROXY_HEADERS = [
  'forwarded',
  'via',
  'x-forwarded-host',
  'x-forwarded-proto',
  'x-forwarded-server'
]

const NO_ADDRESS = 'a proxy did not pass on your address in X-Forwarded-For'

export class Proxies {
  readonly #isProxy: IsProxy
  readonly #warnings: ProxyWarnings

  /**
   * @param trusted addresses, and ranges such as 10.0.0.0/8
   * @throws MainlineError ADDRESS_INVALID
   */
  constructor(trusted: readonly string[], warnings = new ProxyWarnings()) {
    this.#isProxy = listedProxies(trusted, (text) =>
      invalidAddress(text, `"${text}" is neither an address nor a range`)
    )
    this.#warnings = warnings
  }

  /**
   * The last address that can be believed, which may be that of an unlisted proxy. That is enough
   * for rate limits.
   * @throws BittorrentError TRACKER_REFUSED if a listed proxy wrote something other than an address
   */
  senderOf({ socket, headers }: Request): string {
    const sender = clientBehind(this.#isProxy, socket.remoteAddress ?? '::', allHopsOf(headers))
    if (sender === undefined) throw refused(NO_ADDRESS)
    return canonicalIp(sender)
  }

  /** The address at which other peers find the client. @throws BittorrentError TRACKER_REFUSED */
  clientOf({ socket, headers }: Request): string {
    const hops = allHopsOf(headers)
    const hidesClient =
      hops.length === 0 && PROXY_HEADERS.some((name) => headers[name] !== undefined)
    let sender = canonicalIp(socket.remoteAddress ?? '::')
    // Follows the hops back from the socket. At each step, `sender` claims that it forwards for
    // `named`.
    for (const [at, hop] of (hidesClient ? ['unknown'] : hops.toReversed()).entries()) {
      const address = addressIn(hop)
      const named = address && canonicalIp(address)
      // nginx names a client twice if it has taken the address from the header itself.
      if (at > 0 && named === sender) continue
      if (!this.#isProxy(sender)) {
        if (at > 0 && scopeOf(sender) === SCOPES.internet) {
          // A company's proxy names a private address. A public one suggests a CDN that is not
          // listed.
          if (named !== undefined && scopeOf(named) === SCOPES.internet)
            this.#warnings.doubtful(sender)
          break
        }
        this.#warnings.unlisted(sender)
        throw refused(
          `forwarded by ${sender}, which the tracker's operator has not listed with --tracker-proxy`
        )
      }
      if (named === undefined) {
        this.#warnings.silent(sender)
        throw refused(NO_ADDRESS)
      }
      sender = named
    }
    this.#warnings.served()
    return sender
  }

  /**
   * Detects a proxy that sets no header, as nginx does by default. Such a proxy shows only as many
   * peers at one address. Those may also be the clients of one machine, so they are served, with a
   * warning.
   * @param countNeighbours how many of the offered peers have the client's own address
   * @returns a warning for the client, if that address seems to be a proxy's
   */
  suspect(ip: string, countNeighbours: () => number): string | undefined {
    const mayBeProxy = scopeOf(ip) !== SCOPES.internet || this.#isProxy(ip)
    if (!mayBeProxy || countNeighbours() <= PEERS_PER_ADDRESS) return undefined
    this.#warnings.crowded(ip)
    return `the tracker sees many peers at ${ip}; if that is a proxy, it needs X-Forwarded-For and --tracker-proxy`
  }
}

interface Request extends Pick<IncomingMessage, 'headers'> {
  readonly socket: { readonly remoteAddress?: string | undefined }
}

function allHopsOf(headers: IncomingHttpHeaders): string[] {
  const hops = hopsOf(headers)
  if (hops.length > 0) return hops
  const name = VENDOR_HEADERS.find((one) => headers[one] !== undefined)
  return name === undefined ? [] : hopsIn(String(headers[name]))
}
