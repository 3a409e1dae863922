// Tracks the resource limits of other nodes. Only the leader runs a group's handlers, so its limits would be the whole group's.
// Members therefore report their nodes' limits, and a leader that must refuse an event hands over to a voter that allows more (reconfiguration.ts).
//
// An allowance is the limit behind one error code, as a number. Leadership moves only to a node with a higher allowance. It never moves between equal
// nodes, because an object could then use up the budget of each in turn.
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
