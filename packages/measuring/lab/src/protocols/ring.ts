// The protocol `ring` of the overlay simulation: every node knows all others, with a delay. A key
// belongs to the nodes nearest to it by XOR. All nodes share one list, which changes once the news
// of a join or departure has reached them all.
import type { IdSet, Ids } from '../overlay/ids.ts'
import { type Lookup, type Network, Peer } from './peer.ts'

/** The list of nodes that all nodes of one network share. */
interface Membership {
  readonly known: IdSet
  isFilled: boolean
  /** Nodes that have left but are still in the list. */
  departed: number
}

const memberships = new WeakMap<Network, Membership>()

export class Ring extends Peer {
  static override readonly family: string = 'ring'

  readonly #membership = membershipOf(this.network)
  override contacts = this.#membership.known

  /** The number of this node's contacts that have left. */
  get departed(): number {
    return this.#membership.departed
  }

  override fill(all: Ids): void {
    if (!this.#membership.isFilled) this.contacts.replace(all)
    this.#membership.isFilled = true
  }

  override onTimeout(): void {}

  override onLookupStart(lookup: Lookup): void {
    if (lookup.isRequest) return
    const { k, replicas } = this.settings.overlay
    lookup.width = Math.max(k, replicas)
    lookup.isRecursive = false
  }

  override join(): void {
    // The node has come back before the news of its departure has spread.
    if (this.contacts.has(this.id)) this.#membership.departed--
    this.#announce()
    this.joined()
    // The new node receives the full list.
    this.charge(0, this.contacts.size * this.settings.messages.contact)
  }

  /** The node has announced its departure in time, so nobody waits for it. */
  override leave(): void {
    this.contacts.delete(this.id)
    this.handOver((key) => this.closest(key, this.settings.overlay.replicas))
  }

  override onLeft(): void {
    if (this.contacts.has(this.id)) this.#membership.departed++
    this.#announce()
  }

  #announce(): void {
    const { network, settings, contacts, id } = this
    if (!this.isListed) return
    network.after(settings.overlay.spread, () => {
      network.broadcast(settings.messages.contact)
      if (network.isOnline(id)) contacts.add(id)
      else if (contacts.delete(id)) this.#membership.departed--
    })
  }
}

function membershipOf(network: Network): Membership {
  const membership = memberships.get(network) ?? {
    known: network.createIds(),
    isFilled: false,
    departed: 0
  }
  memberships.set(network, membership)
  return membership
}
