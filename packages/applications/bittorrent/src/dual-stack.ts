// The rules for swarms that have peers of both IP versions. Only an answer by HTTP has a list for each (BEP 7), and it needs both: aria2
// and Transmission announce by one version only, although they can reach peers of either.
import type { Family } from './addresses.ts'

/**
 * How many of the `max` places in an answer go to peers of the other IP version. They get those that the client's own version leaves free.
 * If the client asks by IPv6 they get at least a quarter, because it probably has IPv4 too. A client that has both rarely asks by IPv4 alone.
 * @param available the number of peers that each version has for this client
 */
export function placesForOther(
  max: number,
  family: Family,
  available: { own: number; other: number }
): number {
  const reserved = family === 6 ? Math.ceil(max / 4) : 0
  return Math.min(available.other, Math.max(max - available.own, reserved))
}

/** A name for a client that is the same by IPv4 and IPv6. A client that announces by both, as libtorrent does, keeps its peer id and its port. */
export function clientName(peerId: Uint8Array, port: number): string {
  return `${Buffer.from(peerId).toString('latin1')}${port}`
}
