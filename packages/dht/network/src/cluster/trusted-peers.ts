// The peers whose word about the cluster counts even without a secret: those that this node knew at
// its last stop, and those that have answered at a bootstrap address, which the operator chose.
import type { NodeId } from '../port.ts'

export class TrustedPeers {
  readonly #knownAtLastStop: ReadonlySet<NodeId>
  /** The peer that has last answered at each bootstrap address. */
  readonly #byAddress = new Map<string, NodeId>()

  constructor(knownAtLastStop: ReadonlySet<NodeId>) {
    this.#knownAtLastStop = knownAtLastStop
  }

  has(peer: NodeId): boolean {
    return this.#knownAtLastStop.has(peer) || this.bootstrapAddressesOf(peer).length > 0
  }

  foundAt(address: string, peer: NodeId): void {
    this.#byAddress.set(address, peer)
  }

  bootstrapAddressesOf(peer: NodeId): string[] {
    return [...this.#byAddress].filter(([, found]) => found === peer).map(([address]) => address)
  }
}
