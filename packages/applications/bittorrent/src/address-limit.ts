// Keeps one host from crowding other peers out of a swarm (the peers of one torrent) by announcing
// many ports. The rule: of the peers at one public address or IPv6 /64, only the latest four have a
// place in the swarm. The others are called spares. A private address has no limit, because it may
// stand for a whole site.
//
// Spares are never candidates for a choice of peers (choice/, mainline/proximity.ts), and the DHT's
// objects drop them (swarm/places.ts). The tables keep them, and list them last (table/peers.ts). A
// tracker object that keeps its peers makes its own rules.

import { CountMap } from '@halley/basics'
import { holderOf, isLocal } from '@halley/mainline'

export const PEERS_PER_ADDRESS = 4

/** @param peers latest first */
export function withoutSpares<Peer extends { readonly ip: string }>(
  peers: readonly Peer[],
  places = PEERS_PER_ADDRESS
): Peer[] {
  const taken = new CountMap<string>()
  return peers.filter(({ ip }) => {
    if (isLocal(ip)) return true
    const holder = holderOf(ip)
    taken.add(holder, 1)
    return taken.of(holder) <= places
  })
}
