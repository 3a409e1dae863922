// Tells who is charged for a connection when limited slots, such as those of a relay, are shared
// fairly. The "holders" are its peer and its IP address.
import { isIPv6 } from 'node:net'
import type { Holder } from '@halley/membership'
import type { Connection } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import { parseIpv6 } from './ip.ts'

export { type Holder, NO_SOURCE, Shares } from '@halley/membership'

export function holdersOf({
  remotePeer,
  remoteAddr
}: Pick<Connection, 'remotePeer' | 'remoteAddr'>): Holder[] {
  return [`peer ${remotePeer.toString()}`, sourceOf(remoteAddr)]
}

/**
 * The IP address at the far end of a connection; for a relayed one, that of the relay. An IPv6 /64
 * is one address: a machine has all of it.
 */
export function sourceOf(address: Multiaddr | string): Holder {
  const [, , host = ''] = address.toString().split('/')
  const isIPv4Mapped = host.startsWith('::ffff:')
  if (isIPv4Mapped || !isIPv6(host)) return `address ${host}`
  const prefix = parseIpv6(host).parts.slice(0, 4)
  return `address ${prefix.map((group) => group.toString(16)).join(':')}`
}
