// Converts IP addresses between text, bytes and the compact form of BitTorrent (BEP 5, 7, 23 and
// 32). The compact form is the address and the port in network byte order: 6 bytes for IPv4, 18 for
// IPv6.
//
// Throughout this package, a BEP is one of BitTorrent's specifications (a BitTorrent Enhancement
// Proposal).
import { isIP, isIPv6 } from 'node:net'
import { memoize } from '@halley/basics'
import type { Holder } from '@halley/membership'
import { canonicalIp, ipText, parseIpv6 } from '@halley/network/ip'
import { invalidAddress } from './errors.ts'

export { canonicalIp }

/** Size of a compact peer, by family. */
export const COMPACT_BYTES = { 4: 6, 6: 18 } as const

/**
 * From how far away an address can be reached. A host can reach only addresses whose scope is at
 * least as wide as its own. So a host on the internet reaches no private network, and a host in a
 * private network reaches no other machine's loopback.
 */
export const SCOPES = { machine: 0, network: 1, internet: 2 } as const

/** Room for an IPv4 address, so that the checks of each packet allocate nothing. */
const OCTETS = new Uint8Array(4)

/**
 * The checks of one packet need the same address several times, so the bytes are cached. Callers
 * must not change them.
 */
const ipv6Bytes = memoize(4_096, (ip: string) => {
  const bytes = Buffer.alloc(16)
  bytes.set(parseIpv6(ip).toByteArray())
  return bytes
})

export type Family = 4 | 6

export interface Endpoint {
  /** In canonical form: dotted for IPv4; for IPv6 in lower case and as short as possible. */
  readonly ip: string
  readonly port: number
}

export function familyOf(ip: string): Family {
  return ip.includes(':') ? 6 : 4
}

export function otherFamily(family: Family): Family {
  return family === 4 ? 6 : 4
}

/** Writes a valid address, in 4 or 16 bytes. Returns the offset after it. */
export function writeIp(ip: string, into: Uint8Array, at: number): number {
  if (ip.includes(':')) {
    into.set(ipv6Bytes(ip), at)
    return at + 16
  }
  // 0x2e is the dot, and 0x30 the digit 0.
  let octet = 0
  for (let index = 0; index < ip.length; index++) {
    const character = ip.charCodeAt(index)
    if (character === 0x2e) {
      into[at++] = octet
      octet = 0
    } else octet = octet * 10 + character - 0x30
  }
  into[at++] = octet
  return at
}

/** Writes a compact peer. Returns the offset after it. */
export function writeCompact({ ip, port }: Endpoint, into: Uint8Array, at: number): number {
  at = writeIp(ip, into, at)
  into[at] = port >> 8
  into[at + 1] = port & 0xff
  return at + 2
}

/** The 4 or 16 bytes of a valid address. */
export function ipBytes(ip: string): Buffer {
  const bytes = Buffer.alloc(familyOf(ip) === 4 ? 4 : 16)
  writeIp(ip, bytes, 0)
  return bytes
}

export function compactOf(endpoint: Endpoint): Buffer {
  const bytes = Buffer.alloc(COMPACT_BYTES[familyOf(endpoint.ip)])
  writeCompact(endpoint, bytes, 0)
  return bytes
}

export function compactList(peers: readonly Endpoint[], family: Family): Buffer {
  const bytes = Buffer.allocUnsafe(peers.length * COMPACT_BYTES[family])
  for (const [at, peer] of peers.entries()) writeCompact(peer, bytes, at * COMPACT_BYTES[family])
  return bytes
}

/** Reads a compact peer at the offset. */
export function readCompact(bytes: Uint8Array, at: number, family: Family): Endpoint {
  const end = at + COMPACT_BYTES[family] - 2
  return { ip: ipText(bytes.subarray(at, end)), port: (bytes[end]! << 8) | bytes[end + 1]! }
}

export function readCompactList(bytes: Uint8Array, family: Family): Endpoint[] {
  const width = COMPACT_BYTES[family]
  return Array.from({ length: bytes.length / width }, (_, at) =>
    readCompact(bytes, at * width, family)
  )
}

/** The scope of an address, as a value of `SCOPES`. `0.0.0.0` and `::` stand for this machine. */
export function scopeOf(ip: string): number {
  if (familyOf(ip) === 6) return scopeAt(ipv6Bytes(ip), 0, 6)
  writeIp(ip, OCTETS, 0)
  return scopeAt(OCTETS, 0, 4)
}

/**
 * The scope of the address at this offset. Each offered peer is checked, so nothing is allocated.
 */
export function scopeAt(bytes: Uint8Array, at: number, family: Family): number {
  const first = bytes[at]!
  const second = bytes[at + 1]!
  if (family === 6) {
    // Of the addresses that begin with 16 zero bits, only `::1` and `::` are in use.
    if (first === 0 && second === 0) return SCOPES.machine
    const isUniqueLocal = (first & 0xfe) === 0xfc
    const isLinkLocal = first === 0xfe && (second & 0xc0) === 0x80
    return isUniqueLocal || isLinkLocal ? SCOPES.network : SCOPES.internet
  }
  if (first === 127 || first === 0) return SCOPES.machine
  const isPrivate =
    first === 10 || (first === 172 && second >> 4 === 1) || (first === 192 && second === 168)
  const isLinkLocal = first === 169 && second === 254
  // 100.64.0.0/10 is for carriers' NAT, and VPNs use it too.
  const isShared = first === 100 && second >> 6 === 1
  return isPrivate || isLinkLocal || isShared ? SCOPES.network : SCOPES.internet
}

/**
 * Whether an address is loopback, private or link-local, and so may have any node id. BEP 42 does
 * not exempt 100.64.0.0/10, where a carrier's customers are strangers to each other.
 */
export function isLocal(ip: string): boolean {
  return scopeOf(ip) !== SCOPES.internet && isUnicast(ip) && !ip.startsWith('100.')
}

/**
 * The identity that is charged for a request from this address. A public IPv6 /64 counts as one
 * address, because one machine usually has all of it.
 */
export function holderOf(ip: string): Holder {
  return `address ${familyOf(ip) === 4 || isLocal(ip) ? ip : ipv6Bytes(ip).toString('hex', 0, 8)}`
}

/** Whether this can be the address of a single node. */
export function isUnicast(ip: string): boolean {
  if (familyOf(ip) === 4) {
    writeIp(ip, OCTETS, 0)
    return OCTETS[0]! > 0 && OCTETS[0]! < 224
  }
  const bytes = ipv6Bytes(ip)
  return bytes[0] !== 0xff && !isMapped(bytes) && bytes.some((byte) => byte !== 0)
}

/**
 * Whether the node at `ip` is believed when its answer names another address. That address must not
 * be more private than the node's own, or a stranger could direct queries into a private network.
 */
export function mayName(ip: string, named: Endpoint): boolean {
  return named.port > 0 && isUnicast(named.ip) && scopeOf(named.ip) >= scopeOf(ip)
}

/** `HOST:PORT` or `[HOST]:PORT`. @throws MainlineError ADDRESS_INVALID */
export function parseEndpoint(text: string): { host: string; port: number } {
  const match = /^(?:\[([0-9a-fA-F:.]+)\]|([^\s:[\]]+)):(\d{1,5})$/.exec(text)
  const host = match?.[1] ?? match?.[2]
  const port = Number(match?.[3])
  if (host === undefined || port > 65_535 || (match?.[1] !== undefined && !isIPv6(host))) {
    const shown = text.slice(0, 100)
    throw invalidAddress(
      shown,
      `"${shown}" is not a valid address; write HOST:PORT, and an IPv6 address in brackets`
    )
  }
  return { host: isIP(host) === 0 ? host : canonicalIp(host), port }
}

/** `HOST:PORT`, with an IPv6 address in brackets. */
export function showEndpoint({ ip, port }: Endpoint): string {
  return ip.includes(':') ? `[${ip}]:${port}` : `${ip}:${port}`
}

function isMapped(bytes: Uint8Array): boolean {
  return (
    bytes[10] === 0xff && bytes[11] === 0xff && bytes.subarray(0, 10).every((byte) => byte === 0)
  )
}
