// The nodes that mDNS has lately heard in the local network. Swarms take peers from here too.
import type { PeerInfo } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'

export interface LanPeer {
  readonly id: string
  /** Each ends with the id. */
  readonly multiaddrs: Multiaddr[]
  /** The time since the peer appeared at these addresses. */
  readonly ageMs: number
}

interface Heard {
  readonly multiaddrs: Multiaddr[]
  readonly firstAt: number
  readonly lastAt: number
}

/** A peer is forgotten after this long without an answer. A node answers a query every 10 s. */
const FORGET_MS = 35_000
/**
 * Limits on the peers and on the addresses of each, because anybody in the LAN can forge answers.
 */
const PEERS = 256
const ADDRESSES = 8

export class Lan {
  /** Is called when a peer appears or moves. */
  onPeer = (): void => {}
  /** The peer that was heard last comes last. */
  readonly #heard = new Map<string, Heard>()
  readonly #now: () => number

  constructor(now: () => number) {
    this.#now = now
  }

  hear(peer: PeerInfo): void {
    const [id, now] = [peer.id.toString(), this.#now()]
    const multiaddrs = peer.multiaddrs
      .slice(0, ADDRESSES)
      .map((one) => one.encapsulate(`/p2p/${id}`))
    const before = this.#heard.get(id)
    const isKnown =
      before && now - before.lastAt < FORGET_MS && `${before.multiaddrs}` === `${multiaddrs}`
    this.#heard.delete(id)
    this.#heard.set(id, { multiaddrs, firstAt: isKnown ? before.firstAt : now, lastAt: now })
    const [oldest = id] = this.#heard.keys()
    if (this.#heard.size > PEERS) this.#heard.delete(oldest)
    if (!isKnown) this.onPeer()
  }

  peers(): LanPeer[] {
    const now = this.#now()
    return [...this.#heard]
      .filter(([, { lastAt }]) => now - lastAt < FORGET_MS)
      .map(([id, { multiaddrs, firstAt }]) => ({ id, multiaddrs, ageMs: now - firstAt }))
  }
}
