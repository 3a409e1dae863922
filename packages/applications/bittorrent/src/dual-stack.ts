// The rules for swarms that have peers of both IP versions. Only an answer by HTTP has a list for
// each (BEP 7), and it needs both: aria2 and Transmission announce by one version only, although
// they can reach peers of either.
import type { Family } from '@halley/mainline'

/** What a swarm has of one IP version. */
export interface Supply {
  /** How many peers the client could be offered. */
  readonly peers: number
  /** The client itself counts. */
  readonly hasSeed: boolean
}

/**
 * How many of the `max` places in an answer go to peers of the other IP version. They get those
 * that the client's own version leaves free.
 *
 * If only one version has seeds, the other one needs clients that connect the two. A client that
 * asks by IPv6 probably has IPv4 too, so IPv4 then gets a quarter of its places, but never its only
 * one. A client that has both versions rarely asks by IPv4 alone.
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
