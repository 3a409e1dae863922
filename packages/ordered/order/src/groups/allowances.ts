// Only the leader runs a group's handlers, so its limits would be the group's. Members therefore tell their leaders how much their nodes
// allow, and a leader that has to refuse an event for a limit hands over to a voter that allows more (reconfiguration.ts).
//
// An allowance is one number for each error code. So the leadership moves only upwards for a request, and not at all between equal nodes,
// whose budgets would otherwise add up.
import { LruMap, type NodeId } from '@halley/model'
import { list, pair, type TypeOf, text, whole } from '../wire/codec.ts'

export const ALLOWANCES = list(pair(text(40), whole()), 64)

export type Allowances = TypeOf<typeof ALLOWANCES>

/** Nodes that are remembered. */
const PEERS = 1_024

export class PeerAllowances {
  readonly #own: ReadonlyMap<string, number>
  readonly #peers = new LruMap<NodeId, ReadonlyMap<string, number>>(PEERS)

  constructor(own: Allowances) {
    this.#own = new Map(own)
  }

  told(by: NodeId, allowances: Allowances): void {
    this.#peers.set(by, new Map(allowances.filter(([code]) => this.#own.has(code))))
  }

  /** By how much the node allows more than this one before it fails with the code. 0 if that is not known. */
  lead(node: NodeId, code: string): number {
    const own = this.#own.get(code) ?? 0
    return (this.#peers.get(node)?.get(code) ?? own) - own
  }

  /** Whether the node allows less of anything. */
  isStricter(node: NodeId): boolean {
    return this.#own.keys().some((code) => this.lead(node, code) < 0)
  }
}
