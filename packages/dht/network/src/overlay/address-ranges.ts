// A defence against Sybil attacks: limits how many nodes from one address range the routing table
// holds. Ids cost nothing and addresses do, so without this one machine could fill the tables of
// all nodes, and every path of a lookup would begin with a liar (`halley lab run capture`).
//
// A range is a /24 of IPv4 or a /48 of IPv6. It gets two places in the table at each distance from
// this node (in each Kademlia bucket), so the nodes of an honest range can still be found. A node
// without a place is only left out of lookups: it can still store objects like any other.

import { CountMap } from '@halley/basics'
import { sharedPrefixBits } from '@halley/membership'
import { isPrivateIp } from '@libp2p/utils'
import type { NodeId } from '../port.ts'
import { ipOf } from '../reach/own-networks.ts'
import { isRelayed } from '../reach/relayed-transport.ts'
import { sourceOf } from '../shares.ts'
import { nodePosition } from './nearest.ts'

const PLACES = 2

export class RangeBound {
  readonly #self: NodeId
  readonly #ownAddresses: () => readonly string[]
  /** The range and distance of each node that takes a place. */
  readonly #groups = new Map<NodeId, string>()
  readonly #taken = new CountMap<string>()

  constructor(self: NodeId, ownAddresses: () => readonly string[]) {
    this.#self = self
    this.#ownAddresses = ownAddresses
  }

  /**
   * Whether the node may enter the table. If so, it holds its place until `release`.
   * @param address the far end of its connection, which unlike the addresses that it announces is
   *   hard to forge
   */
  admit(id: NodeId, address: string): boolean {
    const range = this.rangeOf(address)
    if (range === undefined || this.#groups.has(id)) return true
    const group = `${range} ${sharedPrefixBits(nodePosition(this.#self), nodePosition(id))}`
    if (this.#taken.of(group) >= PLACES) return false
    this.#groups.set(id, group)
    this.#taken.add(group, 1)
    return true
  }

  /**
   * The range of an address, or undefined if the limit does not apply to it. This node's own range
   * is exempt, because the nodes of one cluster often share a range.
   */
  rangeOf(address: string): string | undefined {
    const range = rangeOf(address)
    return range === undefined || this.#ownAddresses().some((own) => rangeOf(own) === range)
      ? undefined
      : range
  }

  release(id: NodeId): void {
    const group = this.#groups.get(id)
    if (group === undefined) return
    this.#groups.delete(id)
    this.#taken.add(group, -1)
  }
}

/**
 * The range of an address. Undefined for a private address and for a relayed one. Many honest nodes
 * are behind one relay, and the relay limits their number itself.
 */
function rangeOf(address: string): string | undefined {
  const ip = ipOf(address)?.replace(/^::ffff:(?=\d+\.)/, '')
  if (ip === undefined || isPrivateIp(ip) !== false || isRelayed(address)) return undefined
  // The first three groups of the address are the /24 of IPv4, or the /48 of IPv6.
  return sourceOf(`/ip/${ip}`).split(/[.:]/, 3).join(' ')
}
