// Tracks the resource limits of other nodes. Only the leader runs a group's handlers, so its limits
// would be the whole group's. Two rules prevent that (reconfiguration.ts):
//
// 1. A leader that must refuse an event hands over to a voter that allows more. Leadership never
//    moves between equal nodes, because an object could then use up the budget of each in turn.
// 2. Each group keeps a member that is not strict. A node is strict if most nodes of the group's
//    preference list allow more of something. So a few nodes can neither lower a group's limits,
//    nor become members by announcing high ones.
//
// An allowance is the limit behind one error code, as a number. A node counts as equal to this one
// until it has reported other allowances.
import { LruMap } from '@halley/basics'
import type { NodeId } from '@halley/model'
import { list, pair, type TypeOf, text, whole } from '../wire/codec.ts'

export const ALLOWANCES = list(pair(text(40), whole()), 64)

export type Allowances = TypeOf<typeof ALLOWANCES>

/** The most peers whose allowances are remembered. */
const PEERS = 1_024

export class PeerAllowances {
  readonly #own: ReadonlyMap<string, number>
  /** Only the nodes that differ from this one. */
  readonly #peers = new LruMap<NodeId, ReadonlyMap<string, number>>(PEERS)

  constructor(own: Allowances) {
    this.#own = new Map(own)
  }

  told(by: NodeId, allowances: Allowances): void {
    const others = allowances.filter(
      ([code, allowance]) => (this.#own.get(code) ?? allowance) !== allowance
    )
    if (others.length > 0) this.#peers.set(by, new Map(others))
    else this.#peers.take(by)
  }

  differs(node: NodeId): boolean {
    return this.#peers.get(node) !== undefined
  }

  /** By how much the node's limit behind an error code exceeds this node's. Negative if lower. */
  lead(node: NodeId, code: string): number {
    const own = this.#own.get(code) ?? 0
    return (this.#peers.get(node)?.get(code) ?? own) - own
  }

  /** Whether most of the `others` allow more of something than the node. */
  isStrict(node: NodeId, others: readonly NodeId[]): boolean {
    return this.#own.keys().some((code) => {
      const lead = this.lead(node, code)
      return 2 * others.filter((other) => this.lead(other, code) > lead).length > others.length
    })
  }
}
