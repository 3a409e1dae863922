// Finds the port that a node had under an earlier release, so that it listens there again. Those
// releases stored the port only as part of the node's own address in the ring's member list.
import type { Membership } from '@halley/model'

/** This node's former port. */
export function portsInRing(self: string, stored: Membership | undefined): number[] {
  const addresses = stored?.members.find(({ id }) => id === self)?.addresses ?? []
  return addresses.slice(0, 1).flatMap((address) => Number(/\/tcp\/(\d+)/.exec(address)?.[1] ?? 0))
}
