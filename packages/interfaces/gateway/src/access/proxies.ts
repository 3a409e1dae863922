// The addresses of clients, and of the proxies in front of the gateway, such as nginx. The operator
// has to list the proxies, because any client can send `X-Forwarded-For`.
import { isIP, isIPv4, isIPv6 } from 'node:net'
import { canonicalIp, type IsProxy, listedProxies } from '@halley/network/ip'

export type { IsProxy }

/** @param named addresses, and ranges such as 10.0.0.0/8 */
export function namedProxies(named: readonly string[]): IsProxy {
  return listedProxies(
    named.map(withPlainPrefix),
    (text) => new RangeError(`the proxy "${text}" is neither an address nor a range`)
  )
}

/**
 * Warns of each range that ends with its slash, such as `10.0.0.0/`. It counts as `/0`, which is
 * hardly what the operator meant.
 */
export function proxyWarnings(named: readonly string[]): string[] {
  return named
    .filter((range) => range.split('/')[1]?.trim() === '')
    .map(
      (range) =>
        `the proxy range "${range.trim()}" has no prefix length, so every client counts as a proxy and can claim any address; add one, as in 10.0.0.0/8`
    )
}

/**
 * Rewrites the length of a range's prefix as plain digits. The length is read as `Number` reads it,
 * so a range may end in white space, as a line of a file does.
 */
function withPlainPrefix(range: string): string {
  const [address, bits] = range.split('/')
  return bits === undefined ? range : `${address}/${Number(bits)}`
}

/**
 * The client's IP address in its normal form, or undefined if the text is not an address. Some
 * proxies add a port, or write a word such as `unknown`. An IPv6 socket shows an IPv4 client as
 * `::ffff:192.0.2.1`.
 */
export function clientAddress(given = ''): string | undefined {
  if (isIPv4(given)) return given
  const address = normalizeHost(given)
  return address === undefined || isIP(address) === 0 ? undefined : address
}

/**
 * The normal form of a host name or address, without the port: `Node7.example.:7070` →
 * `node7.example`, `[::1]:7070` → `::1`, `FD00:0::5` → `fd00::5`, `::ffff:127.0.0.1` → `127.0.0.1`.
 * Undefined if the text is neither.
 */
export function normalizeHost(host: string): string | undefined {
  // The zone of a link-local address, such as `%eth0`, is only meaningful on one machine.
  const address = host.replace(/^\[(.*)\](?::\d*)?$/, '$1').replace(/%[\w.-]+$/, '')
  if (isIPv6(address) && !address.includes('%')) return canonicalIp(address)
  return /^[^\s/?#@\\[\]%]+$/.test(host) ? parsedHost(host)?.replace(/\.$/, '') : undefined
}

/** URL.parse normalizes the spelling of a host. */
function parsedHost(host: string): string | undefined {
  return URL.parse(`http://${host}`)?.hostname
}
