// Applies the limit on the peers of one public address (../address-limit.ts) to the announcements
// of this gateway. When an address has used up its places in a swarm, each new peer displaces its
// oldest one.

import { LruMap } from '@halley/basics'
import { type Endpoint, holderOf, isLocal } from '@halley/mainline'
import { withoutSpares } from '../address-limit.ts'
import { CACHED_PEERS } from './limits.ts'
import { type KnownPeer, knownPeer } from './record.ts'
import type { Swarm } from './swarm.ts'

export class AddressPlaces {
  readonly #perAddress: number | undefined
  /** The peers that have a place, latest first, by swarm and address. */
  readonly #placed = new LruMap<string, Endpoint[]>(CACHED_PEERS)

  /** @param perAddress undefined for no limit */
  constructor(perAddress: number | undefined) {
    this.#perAddress = perAddress
  }

  /** Gives the peer a place. @returns the peer that it has displaced, if any */
  take(swarm: Swarm, { ip, port }: Endpoint): KnownPeer | undefined {
    if (this.#perAddress === undefined || isLocal(ip)) return undefined
    const address = swarm.name + holderOf(ip)
    const peer = { ip, port }
    const others = (this.#placed.get(address) ?? []).filter((other) => !isSame(peer, other))
    const peers = [peer, ...others]
    const placed = withoutSpares(peers, this.#perAddress)
    this.#placed.set(address, placed)
    const displaced = peers[placed.length]
    return displaced && knownPeer(displaced, false)
  }

  /** Whether later peers of its address have taken the peer's place. */
  isDisplaced(swarm: Swarm, peer: Endpoint): boolean {
    const placed = this.#placed.peek(swarm.name + holderOf(peer.ip))
    if (placed === undefined) return false
    return !placed.some((other) => isSame(peer, other))
  }
}

function isSame(one: Endpoint, other: Endpoint): boolean {
  return one.ip === other.ip && one.port === other.port
}
