// The rules for swarms that have peers of both IP versions. Only an answer by HTTP has a list of
// peers for each version (BEP 7). The tracker fills both lists, because aria2 and Transmission
// announce themselves by one version only, although they can reach peers of either.
import type { Family } from '@halley/mainline'

/** What a swarm has of one IP version. */
export interface Supply {
  /** How many peers the client could be offered. */
  readonly peers: number
  /** The client itself counts. */
  readonly hasSeed: boolean
}

/**
 * How many of the `max` places in an answer go to peers of the other IP version than the client's.
 * Normally these are the places that the client's own version leaves free.
 *
 * If only one version has seeds, the swarm needs clients that connect the two versions (bridges). A
 * client that asks by IPv6 probably has IPv4 too. So a quarter of its places are then reserved for
 * IPv4, unless it wants only one peer. Nothing is reserved for a client that asks by IPv4, because
 * a client with both versions rarely asks by IPv4 alone.
 */
export function placesForOther(max: number, family: Family, own: Supply, other: Supply): number {
  const isBridge = family === 6 && own.hasSeed !== other.hasSeed && max > 1
  const reserved = isBridge ? Math.ceil(max / 4) : 0
  return Math.min(other.peers, Math.max(max - own.peers, reserved))
}

/**
 * A name for a client that is the same by IPv4 and IPv6. A client that announces by both, as
 * libtorrent does, keeps its peer id and its port.
 */
export function clientName(peerId: Uint8Array, port: number): string {
  return `${Buffer.from(peerId).toString('latin1')}${port}`
}
