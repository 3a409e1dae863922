// IP addresses as text, and the address of an HTTP client behind reverse proxies. The gateway, the
// tracker and the applications of `halley serve` all use this file, which does not load libp2p.
//
// A proxy appends the address of its own client to a header such as `X-Forwarded-For`. Any client
// can write that header too, so an entry (a hop) is trusted only if it comes from a proxy that the
// operator has listed. The hops are therefore read from right to left:
//
//   X-Forwarded-For: 192.0.2.66, 203.0.113.9, 10.0.0.2
//   from 10.0.0.1, with 10.0.0.0/8 listed  ─►  the client is 203.0.113.9
import type { IncomingHttpHeaders } from 'node:http'
import { BlockList, isIP } from 'node:net'
import ipaddr from 'ipaddr.js'

/** Parses a valid IPv6 address, and drops its zone, such as `%eth0`. */
export function parseIpv6(ip: string): ipaddr.IPv6 {
  const withoutZone = ip.replace(/%.*/, '')
  // The library would take `::192.0.2.1` for `::ffff:192.0.2.1`, which is another address.
  return ipaddr.IPv6.parse(withoutZone.replace(/^::(?=\d+\.)/, '0::'))
}

/** The canonical text (RFC 5952) of an address of 4 or 16 bytes. */
export function ipText(bytes: Uint8Array): string {
  if (bytes.length === 4) return `${bytes[0]}.${bytes[1]}.${bytes[2]}.${bytes[3]}`
  return new ipaddr.IPv6([...bytes]).toRFC5952String()
}

/**
 * The canonical text of a valid address. An IPv6 socket shows an IPv4 client as `::ffff:192.0.2.1`,
 * which becomes `192.0.2.1`.
 */
export function canonicalIp(ip: string): string {
  if (!ip.includes(':')) return ip
  // A dual-stack tracker sees this spelling with every packet, so it skips the parser.
  if (/^::ffff:\d+\.[\d.]+$/.test(ip)) return ip.slice('::ffff:'.length)
  const address = parseIpv6(ip)
  return address.isIPv4MappedAddress()
    ? address.toIPv4Address().toString()
    : address.toRFC5952String()
}

/** The family of a valid address, as a `BlockList` names it. */
export function typeOf(ip: string): 'ipv4' | 'ipv6' {
  return ip.includes(':') ? 'ipv6' : 'ipv4'
}

/** Whether an address belongs to a listed proxy. */
export type IsProxy = (address: string | undefined) => boolean

/**
 * @param listed addresses, and ranges such as 10.0.0.0/8
 * @param invalid makes the error that is thrown for an entry that is neither
 */
export function listedProxies(
  listed: readonly string[],
  invalid: (entry: string) => Error
): IsProxy {
  if (listed.length === 0) return () => false
  const ranges = new BlockList()
  for (const entry of listed) {
    const [, address = '', bits] = /^([^/]+)(?:\/(\d+))?$/.exec(entry) ?? []
    const addressBits = isIP(address) === 4 ? 32 : 128
    const prefixBits = Number(bits ?? addressBits)
    if (isIP(address) === 0 || prefixBits > addressBits) throw invalid(entry)
    ranges.addSubnet(address, prefixBits, typeOf(address))
  }
  return (address = '') => isIP(address) !== 0 && ranges.check(address, typeOf(address))
}

/** The hops in `X-Forwarded-For`, or else in `X-Real-IP`, or else in `Forwarded`. */
export function hopsOf(headers: IncomingHttpHeaders): string[] {
  const { 'x-forwarded-for': hops, 'x-real-ip': real } = headers
  return hopsIn(`${hops ?? real ?? forwardedParameters(headers, 'for')}`)
}

/** The values of a parameter of `Forwarded` (RFC 7239), one for each proxy that has set it. */
export function forwardedParameters({ forwarded }: IncomingHttpHeaders, name: string): string[] {
  if (forwarded === undefined) return []
  const pairs = [...forwarded.matchAll(/(?:^|[;,])\s*(\w+)="?([^";,\s]*)/g)]
  return pairs.flatMap(([, key = '', value = '']) => (key.toLowerCase() === name ? value : []))
}

/** The entries of a header such as `X-Forwarded-For`. */
export function hopsIn(header: string): string[] {
  return header.split(',').flatMap((hop) => hop.trim() || [])
}

/**
 * The client's address. Undefined if the connection is gone, or if a listed proxy has written
 * something else, such as `unknown`.
 * @param remote the remote address of the connection
 * @param hops from the header that the caller trusts
 */
export function clientBehind(
  isProxy: IsProxy,
  remote: string | undefined,
  hops: readonly string[]
): string | undefined {
  let address = remote
  for (const hop of hops.toReversed()) {
    if (!isProxy(address)) break
    address = addressIn(hop)
  }
  return address
}

/**
 * The address in a hop. Some proxies append the port, and then write an IPv6 address in brackets.
 */
export function addressIn(hop: string): string | undefined {
  const [, bracketed, beforePort] = /^\[([^\]]*)\](?::\d+)?$|^([^:]*):\d+$/.exec(hop) ?? []
  const address = bracketed ?? beforePort ?? hop
  return isIP(address) === 0 ? undefined : address
}
