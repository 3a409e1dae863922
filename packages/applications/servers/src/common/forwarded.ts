// Finds out who has sent a request, and to which URL. Behind a reverse proxy the connection tells
// neither, and the proxy says so in headers. Any client can send these too, so an address is taken
// only from the proxies that the operator has listed with `--http-proxy`.
//
// The protocol and the host are treated more leniently. A client that lies about them only spoils
// its own links, as it can with `Host`. So they are taken from anybody, unless the operator has
// listed proxies, or the connection itself has TLS.
import type { IncomingMessage } from 'node:http'
import {
  clientBehind,
  forwardedParameters,
  hopsOf,
  type IsProxy,
  listedProxies
} from '@halley/network/ip'

/** A request to a server that has a list of proxies. */
export type Proxied = IncomingMessage & { readonly proxies?: IsProxy | undefined }

/** @param listed addresses, and ranges such as 10.0.0.0/8 @throws Error if one is neither */
export function proxiesOf(listed: readonly string[]): IsProxy | undefined {
  if (listed.length === 0) return undefined
  return listedProxies(
    listed,
    (text) => new Error(`--http-proxy ${text}: this is neither an address nor a range`)
  )
}

/**
 * The client's address. Undefined if the connection is gone, or a listed proxy has written
 * something other than an address.
 */
export function clientOf(request: Proxied): string | undefined {
  return clientBehind(
    (address) => isListed(request, address),
    request.socket.remoteAddress,
    hopsOf(request.headers)
  )
}

/**
 * Whether the request says that it has come through a proxy that is not listed. `clientOf` then
 * returns that proxy.
 */
export function isFromUnlistedProxy(request: Proxied): boolean {
  return hopsOf(request.headers).length > 0 && !isListed(request, request.socket.remoteAddress)
}

/**
 * The `X-Forwarded-For` with which a request is passed on. It names the client also if a listed
 * proxy has used another header for it.
 */
export function forwardedFor(request: Proxied): string {
  const { headers, socket } = request
  const before =
    headers['x-forwarded-for'] || (isListed(request, socket.remoteAddress) ? hopsOf(headers) : [])
  return [before, unmapped(socket.remoteAddress)].flat().join(', ')
}

/** The protocol that the client has used. */
export function protocolOf(request: Proxied): 'http' | 'https' {
  const said = saidBy(request, 'proto')
  const isSecure =
    said === undefined ? 'encrypted' in request.socket : /^(?:https|wss)$/i.test(said)
  return isSecure ? 'https' : 'http'
}

/** The host that the client has asked for, with its port if it had one. */
export function hostOf(request: Proxied): string {
  const said = saidBy(request, 'host') ?? ''
  return /^[\w.:[\]-]+$/.test(said) ? said : (request.headers.host ?? '')
}

/** The URL under which the client has reached this server, without a path. */
export function originOf(request: Proxied): string {
  return `${protocolOf(request)}://${hostOf(request)}`
}

/** An IPv6 socket shows an IPv4 client as `::ffff:192.0.2.1`. */
export function unmapped(address = 'unknown'): string {
  return address.replace(/^::ffff:(?=[\d.]+$)/i, '')
}

/**
 * The protocol or the host as the proxy nearest to the client reports it. Undefined if there is no
 * such header, or it is not trusted.
 */
function saidBy(request: Proxied, name: 'proto' | 'host'): string | undefined {
  const { headers, socket, proxies } = request
  const said = headers[`x-forwarded-${name}`] ?? forwardedParameters(headers, name)[0]
  if (said === undefined) return undefined
  const isBelieved =
    proxies === undefined ? !('encrypted' in socket) : isListed(request, socket.remoteAddress)
  return isBelieved ? `${said}`.split(',')[0]?.trim() : undefined
}

function isListed({ proxies }: Proxied, address: string | undefined): boolean {
  return proxies?.(address) === true
}
