// The start of a node with ring placement, in which the cluster has an explicit member list
// (docs/operate/layout.md). Checks that the operator's options fit the stored membership.

import { defined } from '@halley/basics'
import { steadyMs } from '@halley/clock'
import { HalleyError } from '@halley/local-client'
import { MEMBER_ADDRESS_CHARACTERS, MEMBER_ADDRESSES, type Membership } from '@halley/model'
import { type Network, peerAddresses } from '@halley/network'
import { type Input, type Node, type NodeOptions, ringStatusOf } from '../../cores/index.ts'
import { type CreateNodeOptions, isLoopback } from '../../start/options.ts'
import { byNode } from '../disk/address-book.ts'

/**
 * @param held how many copies, and memberships of Raft groups, the disk holds
 * @throws HalleyError NODE_LEFT, PLACEMENT_MISMATCH
 */
export function checkRingStatus(
  self: string,
  stored: Membership | undefined,
  { placement, partitions }: NodeOptions,
  rejoin: boolean,
  held: number
): void {
  const ringStatus = ringStatusOf(stored, self)
  if (placement === 'xor') {
    if (ringStatus === 'new' || ringStatus === 'left') return
    throw new HalleyError(
      'PLACEMENT_MISMATCH',
      'this data folder belongs to a member of a ring; start it with placement ring (and let it leave first, if it is to join another network)'
    )
  }
  if (stored !== undefined && stored.partitions !== partitions) {
    throw new HalleyError(
      'PLACEMENT_MISMATCH',
      `this data folder belongs to a ring of ${stored.partitions} partitions, not ${partitions}; their number cannot be changed`
    )
  }
  // If copies or memberships remain, the node crashed while it was leaving the ring, and resumes
  // leaving.
  if (ringStatus !== 'left' || rejoin || held > 0) return
  throw new HalleyError(
    'NODE_LEFT',
    'this node has left the ring; start it with rejoin (halley start --rejoin) to make it a member again, or start another one on an empty data folder'
  )
}

/** The first input of a node with a ring. */
export function ringStart(
  stored: Membership | undefined,
  { weight = 1, zone, bootstrap = [], rejoin = false }: CreateNodeOptions,
  network: Network
): Input {
  const profile = { weight, ...defined({ zone }), addresses: advertisable(network.addresses()) }
  const seeds = [...byNode(bootstrap).keys()]
  return {
    type: 'membership.started',
    start: { profile, seeds, rejoin, ...defined({ membership: stored }) }
  }
}

const RING_PEER_WAIT_MS = 3_000
const POLL_MS = 10

/**
 * Waits a moment until a new node knows another member. Before that it is alone in its ring, and
 * its clients would find nothing.
 */
export async function waitForRingPeer({ membership }: Node): Promise<void> {
  const end = steadyMs() + RING_PEER_WAIT_MS
  while (membership?.members.length === 1 && steadyMs() < end)
    await new Promise((resolve) => setTimeout(resolve, POLL_MS))
}

/** The addresses that a member has published, without those that cannot be used. */
export function usableAddresses({
  addresses
}: {
  readonly addresses: readonly string[]
}): string[] {
  return peerAddresses(addresses).map(String)
}

// The addresses that this node publishes in the ring, with loopback addresses last. An address that
// is too long loses the node's id, which the ring has anyway.
function advertisable(addresses: readonly string[]): string[] {
  const shortened = (address: string): string =>
    address.length > MEMBER_ADDRESS_CHARACTERS && !address.includes('/p2p-circuit')
      ? address.replace(/\/p2p\/\w+$/, '')
      : address
  return addresses
    .map(shortened)
    .filter((address) => address.length <= MEMBER_ADDRESS_CHARACTERS)
    .sort((a, b) => Number(isLoopback(a)) - Number(isLoopback(b)))
    .slice(0, MEMBER_ADDRESSES)
}
