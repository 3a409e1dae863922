// Validates multiaddrs before libp2p uses them: those from operators, so that a typo gives one clear message, and those from peers.
import type { PeerId } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { CODE_P2P, type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { messageOf, NetworkError } from './errors.ts'

/** The first component of an address that TCP can use. */
const HOSTS = new Set(['ip4', 'ip6', 'dns', 'dns4', 'dns6', 'dnsaddr'])

/** @throws NetworkError BAD_MULTIADDR */
export function parseAddress(address: string): Multiaddr {
  let parsed: Multiaddr
  try {
    parsed = multiaddr(address.trim())
  } catch (error) {
    throw badAddress(address, messageOf(error), error)
  }
  const [host, transport] = parsed.getComponents()
  if (host === undefined || !HOSTS.has(host.name))
    throw badAddress(address, 'it must begin with /ip4, /ip6 or /dns')
  if (host.name !== 'dnsaddr' && transport?.name !== 'tcp')
    throw badAddress(address, 'it must name a /tcp port')
  return parsed
}

/** The peer that an address names at its end, if there is one. @throws NetworkError BAD_MULTIADDR if that is not a peer id */
export function peerOf(address: Multiaddr): PeerId | undefined {
  const id = address.getComponents().findLast((component) => component.code === CODE_P2P)?.value
  if (id === undefined) return undefined
  try {
    return peerIdFromString(id)
  } catch (error) {
    throw badAddress(address.toString(), `${id} is not a peer id`, error)
  }
}

/** The maximum number of addresses that are kept and dialled for one peer. */
export const PEER_ADDRESSES = 16
/** Enough for the longest host name with a relay and two peer ids. */
const ADDRESS_CHARACTERS = 400

/** Whether an address that a peer names may be kept and dialled. libp2p would dial Unix sockets, too. */
export function isUsable(address: Multiaddr): boolean {
  try {
    const text = address.toString()
    return text.length <= ADDRESS_CHARACTERS && /^[!-~]+$/.test(text) && parseAddress(text).equals(address)
  } catch {
    return false
  }
}

/**
 * The usable addresses of a peer, capped at PEER_ADDRESSES. The end of the list is kept too, because relay addresses come last and may be
 * the only route.
 */
export function usable(addresses: readonly Multiaddr[]): Multiaddr[] {
  const all = addresses.filter(isUsable)
  return all.toSpliced(PEER_ADDRESSES / 2, Math.max(0, all.length - PEER_ADDRESSES))
}

function badAddress(address: string, why: string, cause?: unknown): NetworkError {
  const message = `not a usable multiaddr: ${JSON.stringify(address)}: ${why} (example: /ip4/127.0.0.1/tcp/4001)`
  return new NetworkError('BAD_MULTIADDR', message, { address }, cause)
}
