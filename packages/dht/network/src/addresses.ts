// Validates multiaddrs (libp2p's addresses, such as /ip4/10.0.0.1/tcp/4001) before libp2p uses
// them: those from operators, so that a mistake gives one clear message, and those from peers.
import { memoize } from '@halley/basics'
import type { PeerId, Transport } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import {
  CODE_IP4,
  CODE_P2P,
  CODE_TCP,
  isMultiaddr,
  type Multiaddr,
  multiaddr
} from '@multiformats/multiaddr'
import { messageOf, NetworkError } from './errors.ts'

/**
 * A cache of parsed addresses. A new peer's addresses are parsed a dozen times while it connects.
 * Few are kept, because each may keep a pooled buffer alive.
 * @throws Error if the address is invalid
 */
export const parsedAddress = memoize(64, (address: string) => multiaddr(address))

/** @throws NetworkError BAD_MULTIADDR */
export function parseAddress(address: string): Multiaddr {
  let parsed: Multiaddr
  try {
    parsed = parsedAddress(address.trim())
  } catch (error) {
    throw badAddress(address, messageOf(error), error)
  }
  if (!hasHost(parsed) || isUnix(parsed)) throw badAddress(address, NO_HOST)
  return parsed
}

function hasHost(address: Multiaddr): boolean {
  const [first = 'p2p'] = namesIn(address)
  return first !== 'p2p'
}

/**
 * Addresses of Unix sockets are refused. libp2p would dial them, so a peer could direct this node
 * to any program on this machine.
 */
function isUnix(address: Multiaddr): boolean {
  return namesIn(address).includes('unix')
}

/**
 * The peer that an address names at its end, if there is one.
 * @throws NetworkError BAD_MULTIADDR if that is not a peer id
 */
export function peerOf(address: Multiaddr): PeerId | undefined {
  const id = address.getComponents().findLast((component) => component.code === CODE_P2P)?.value
  if (id === undefined) return undefined
  try {
    return peerIdFromString(id)
  } catch (error) {
    throw badAddress(address.toString(), `${id} is not a peer id`, error)
  }
}

/** The address with this peer's id at its end, in place of any other. */
export function withPeerId(address: Multiaddr, peer: PeerId): Multiaddr {
  return address.decapsulateCode(CODE_P2P).encapsulate(`/p2p/${peer}`)
}

// ── WebSocket ──

export interface WebSocketEndpoint {
  readonly host: string
  readonly port: number
  /** The IP version; 0 for a name that may have either. */
  readonly family: 0 | 4 | 6
  readonly isSecure: boolean
  /** The name in the certificate, if it is not the host. */
  readonly serverName: string | undefined
}

/** The pattern allows no character in the host that has a special meaning in a URL. */
const WEBSOCKET =
  /^\/(?:ip|dns)([46]?)\/([\w.:-]+)\/tcp\/(\d+)\/(ws|wss|tls(?:\/sni\/([\w.-]+))?\/ws)(?:\/p2p\/\w+)?$/

/**
 * Where an address such as /ip4/10.0.0.1/tcp/4002/ws or /dns4/example.org/tcp/443/tls/ws leads.
 * Undefined for other addresses.
 */
export function webSocketOf(address: Multiaddr | string): WebSocketEndpoint | undefined {
  const [, family, host, port, scheme, serverName] = WEBSOCKET.exec(address.toString()) ?? []
  if (host === undefined) return undefined
  return {
    host,
    port: Number(port),
    family: Number(family) as 0 | 4 | 6,
    isSecure: scheme !== 'ws',
    serverName
  }
}

// ── addresses from operators ──

/** @throws NetworkError BAD_MULTIADDR unless a transport listens on the address */
export function requireListenable(address: Multiaddr, transports: readonly Transport[]): void {
  if (transports.some((transport) => transport.listenFilter([address]).length > 0)) return
  const why = webSocketOf(address)?.isSecure
    ? 'the node has no certificate to listen with: listen on /ws behind a proxy that ends TLS, and announce the address of the proxy'
    : whyUnsupported(address, 'listen on')
  throw badAddress(address.toString(), why)
}

/**
 * Returns the addresses that a transport can dial. An undialable address is tolerated if the same
 * peer also has a dialable one, because a node may list transports that only it has. It is then
 * left out, unless it has a /tcp port: such an address stays, and its dial fails.
 * @throws NetworkError BAD_MULTIADDR for any other address
 */
export function requireDialable(
  addresses: readonly Multiaddr[],
  transports: readonly Transport[]
): Multiaddr[] {
  const canDial = (address: Multiaddr): boolean => {
    const first = firstHopOf(address)
    // libp2p replaces a /dnsaddr by the addresses that DNS has for it.
    return (
      namesIn(first)[0] === 'dnsaddr' ||
      transports.some((one) => one.dialFilter([first]).length > 0)
    )
  }
  const hasUsable = addresses.some(canDial)
  const dialable = addresses.filter(
    (one) => canDial(one) || (hasUsable && namesIn(one)[1] === 'tcp')
  )
  for (const address of addresses) {
    const peer = peerOf(address)
    if (!dialable.some((one) => one === address || peer?.equals(peerOf(one))))
      throw badAddress(address.toString(), whyUnsupported(firstHopOf(address), 'dial'))
  }
  return dialable
}

/** The address itself, or that of its relay. */
function firstHopOf(address: Multiaddr): Multiaddr {
  return multiaddr(address.toString().split('/p2p-circuit')[0])
}

const NO_HOST = 'it must begin with /ip4, /ip6 or /dns'

function whyUnsupported(address: Multiaddr, use: 'dial' | 'listen on'): string {
  const [first = '', ...rest] = namesIn(address).filter((name) => name !== 'p2p')
  if (first === 'tcp') return NO_HOST
  const isIp = /^(ip|dns)/.test(first)
  if (isIp && rest.length === 0) return 'it must name a /tcp port'
  const protocols = isIp ? rest : [first, ...rest]
  return `no transport of this node can ${use} /${protocols.join('/')}; TCP and WebSocket are built in, and a program can add others with the option transports`
}

// ── addresses from peers ──

/** The maximum number of addresses that are kept and dialled for one peer. */
export const PEER_ADDRESSES = 16
/** Enough for the longest host name with a relay and two peer ids. */
const ADDRESS_CHARACTERS = 400

/**
 * The usable ones among the addresses that a peer names, as text, bytes or multiaddrs. Every
 * address from a peer passes here before it reaches a program or libp2p. An address is kept even if
 * no transport of this node can dial it. Other nodes may ask for it. And only peers with addresses
 * store objects, so all nodes have to agree on which peers have any.
 */
export function peerAddresses(named: readonly unknown[]): Multiaddr[] {
  return named.flatMap((one) => {
    if (typeof one === 'string')
      return one.length > ADDRESS_CHARACTERS ? [] : (usableText(one) ?? [])
    try {
      // Bytes and multiaddrs are checked as text, and have to read back as the same address.
      const given =
        one instanceof Uint8Array && one.length <= ADDRESS_CHARACTERS ? multiaddr(one) : one
      return isMultiaddr(given)
        ? peerAddresses([`${given}`]).filter((read) => read.equals(given))
        : []
    } catch {
      // The peer may have a transport that this version of libp2p does not know.
      return []
    }
  })
}

/** The code of /udp, as a multiaddr has it. */
export const UDP_VARINT = 0x9102

/**
 * Like `peerAddresses`, from bytes to text. A lookup meets hundreds of addresses, so the usual
 * kind, IPv4 with a port, is read without libp2p's parser.
 */
export function peerAddressText(bytes: Uint8Array): string | undefined {
  const wordAt = (at: number): number => 256 * bytes[at]! + bytes[at + 1]!
  // The bytes are: the code of /ip4 (1) · the address (4) · the code of /tcp (1) or /udp (2) · the
  // port (2).
  const isTcp = bytes.length === 8 && bytes[5] === CODE_TCP
  const isUdp = bytes.length === 9 && wordAt(5) === UDP_VARINT
  if (bytes[0] !== CODE_IP4 || !(isTcp || isUdp)) return peerAddresses([bytes])[0]?.toString()
  return `/ip4/${bytes[1]}.${bytes[2]}.${bytes[3]}.${bytes[4]}/${isTcp ? 'tcp' : 'udp'}/${wordAt(bytes.length - 2)}`
}

const usableText = memoize(64, (text: string): Multiaddr | undefined => {
  // A host name may be international.
  const address = /^[!-~\p{L}\p{M}]+$/u.test(text) ? storedForm(text) : undefined
  return address && hasHost(address) ? address : undefined
})

/**
 * Whether libp2p's peer store may take the address, from whichever source. If the store held an
 * address that it cannot read back, `peerStore.all()` would always throw.
 */
export function isStorable(address: Multiaddr): boolean {
  return storedForm(address.toString())?.equals(address) === true
}

/**
 * The address after it was encoded to bytes and decoded again, as in the peer store. Undefined if
 * that fails or changes it, if it has an invalid peer id, or if it is a Unix socket's.
 */
const storedForm = memoize(64, (text: string): Multiaddr | undefined => {
  try {
    const given = parsedAddress(text)
    const stored = multiaddr(given.bytes)
    for (const { code, value } of stored.getComponents())
      if (code === CODE_P2P) peerIdFromString(value!)
    const isSame =
      namesIn(stored).join() === namesIn(given).join() && multiaddr(`${stored}`).equals(given)
    return isSame && !isUnix(stored) ? stored : undefined
  } catch {
    return undefined
  }
})

/**
 * At most PEER_ADDRESSES. The end of the list is kept too, because relay addresses come last and
 * may be the only route.
 */
export function withinLimit<Address>(addresses: readonly Address[]): Address[] {
  return addresses.toSpliced(PEER_ADDRESSES / 2, Math.max(0, addresses.length - PEER_ADDRESSES))
}

function namesIn(address: Multiaddr): string[] {
  return address.getComponents().map(({ name }) => name)
}

function badAddress(address: string, why: string, cause?: unknown): NetworkError {
  const message = `not a usable multiaddr: ${JSON.stringify(address)}: ${why} (example: /ip4/127.0.0.1/tcp/4001)`
  return new NetworkError('BAD_MULTIADDR', message, { address }, cause)
}
