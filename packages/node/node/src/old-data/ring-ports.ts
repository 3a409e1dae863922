// Earlier releases stored a node's port only in its own address in the ring.
import type { Membership } from '@halley/model'

/** This node's former port. */
export function portsInRing(self: string, stored: Membership | undefined): number[] {
  const addresses = stored?.members.find(({ id }) => id === self)?.addresses ?? []
  return addresses.slice(0, 1).flatMap((address) => Number(/\/tcp\/(\d+)/.exec(address)?.[1] ?? 0))
}
