// The swarms that the Mainline node serves, under the network's policy. They are kept apart from those of the trackers unless the operator
// joins the two: the DHT answers anybody, and a tracker cannot tell which torrents are private (BEP 27).
import type { Family } from './addresses.ts'
import { refused } from './errors.ts'
import type { Rules } from './policy/rules.ts'
import type { Announcement, PeerAddress, PeerQuery, SwarmPeer, Swarms } from './swarms.ts'
import { UNREGISTERED } from './tracker/core.ts'

type Store = Required<Swarms>

export class DhtSwarms implements Swarms {
  readonly #rules: Rules
  readonly #own: Store
  readonly #trackers: Store

  constructor(rules: Rules, own: Store, trackers: Store) {
    this.#rules = rules
    this.#own = own
    this.#trackers = trackers
  }

  get #store(): Store {
    return this.#rules.settings.joinDht ? this.#trackers : this.#own
  }

  async announce(infoHash: Uint8Array, peer: PeerAddress, what: Announcement): Promise<void> {
    await this.#rules.loading()
    if (!this.#rules.admits(infoHash)) throw refused(UNREGISTERED)
    await this.#store.announce(infoHash, peer, what)
  }

  peers(infoHash: Uint8Array, requester: PeerAddress, want: PeerQuery): ReturnType<Swarms['peers']> {
    const loading = this.#rules.loading()
    if (loading !== undefined) return loading.then(() => this.peers(infoHash, requester, want))
    return this.#rules.admits(infoHash) ? this.#store.peers(infoHash, requester, want) : []
  }

  async allPeers(infoHash: Uint8Array, family: Family, max: number): Promise<readonly SwarmPeer[]> {
    await this.#rules.loading()
    return this.#rules.admits(infoHash) ? this.#store.allPeers(infoHash, family, max) : []
  }

  sample(max: number): readonly Uint8Array[] {
    return this.#store.sample(max).filter((infoHash) => this.#rules.admits(infoHash))
  }
}
