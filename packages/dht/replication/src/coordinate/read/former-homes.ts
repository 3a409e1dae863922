// Searches for the former homes of a key, when a quorum read (../quorum-read.ts) has found no
// object. Nodes that join near a key become its homes before they have received the object:
//
//   [ X, Y, Z | A, B, C, … ]      X, Y and Z have just joined. Only the "former homes" A, B and C
//                                 have the object.
//
// So the search goes down the preference list until it has passed N nodes that are early or not
// new:
//
//   new         The node became a home recently (by default, within ten minutes), or seems so
//               because this node has just started.
//   latecomer   The node is new, and does not merely seem so.
//   early       The node became a home before anything was stored, so it displaced no copy. It says
//               so in its answer.
//
//   idle ──`begin`──► within the list ──`extend` reaches the end of the list──► beyond the list
//
// Invariants:
// 1. Each round reaches further down the list than the one before.
// 2. The search looks beyond the list only once, and asks no node after that.
import { type NodeId, type Quorum, REPLICAS } from '@halley/model'
import type { ReadAnswers } from './answers.ts'
import type { ReadPlan } from './plan.ts'
import type { ReadTargets } from './targets.ts'

type SearchPhase = 'idle' | 'within the list' | 'beyond the list'

export class FormerHomeSearch {
  readonly #plan: ReadPlan
  readonly #targets: ReadTargets
  readonly #answers: ReadAnswers
  readonly #early: ReadonlySet<NodeId>
  #phase: SearchPhase = 'idle'
  /** How many nodes of the list the search has covered. */
  #reach = 0
  /** The former homes that newcomers have pushed off the list. */
  #displaced: readonly NodeId[] = []

  constructor(
    plan: ReadPlan,
    targets: ReadTargets,
    answers: ReadAnswers,
    early: ReadonlySet<NodeId>
  ) {
    this.#plan = plan
    this.#targets = targets
    this.#answers = answers
    this.#early = early
  }

  get hasBegun(): boolean {
    return this.#phase !== 'idle'
  }

  /**
   * Returns the nodes of the first round: the spare homes, enough fallbacks to meet every write,
   * and the nodes that are leaving.
   */
  begin(quorum: Quorum): NodeId[] {
    const targets = this.#targets
    const further = nodesToMeetEveryWrite(quorum)
    this.#phase = 'within the list'
    this.#reach = quorum.n + further
    return [
      ...targets.askSpares(),
      ...targets.askMore(further),
      ...targets.askUnlisted(this.#plan.leaving)
    ]
  }

  /** Extends the search until it covers the former homes, and returns the nodes to ask. */
  extend(quorum: Quorum): NodeId[] {
    const toAsk: NodeId[] = []
    while (this.#phase === 'within the list' && !this.#isFarEnough(quorum)) {
      if (this.#reach < this.#plan.list.length) toAsk.push(...this.#askFurtherDown(quorum.n))
      else toAsk.push(...this.#askBeyondList(quorum.n))
    }
    return toAsk
  }

  /**
   * The homes that the key had before the latecomers joined. Undefined if fewer than N other nodes
   * are known.
   */
  formerHomes(n: number): NodeId[] | undefined {
    return this.#homesWithout(
      n,
      (node) => this.#plan.standings.isLatecomer(node) && !this.#early.has(node)
    )
  }

  /**
   * Whether the search covers N nodes that are early or not new. A node that has yet to answer
   * counts for now, because it may turn out to be early. A latecomer gets that benefit only in the
   * first round.
   */
  #isFarEnough(quorum: Quorum): boolean {
    const { list, standings } = this.#plan
    const firstRound = quorum.n + nodesToMeetEveryWrite(quorum)
    const mayBeEarly = (node: NodeId, rank: number): boolean => {
      if (this.#answers.has(node)) return this.#early.has(node)
      return this.#targets.isPending(node) && (rank < firstRound || !standings.isLatecomer(node))
    }
    const covered = list.slice(0, this.#reach)
    return (
      covered.filter((node, rank) => !standings.isNew(node) || mayBeEarly(node, rank)).length >=
      quorum.n
    )
  }

  /**
   * If the list has N nodes that are not new, the search asks all nodes up to the Nth. Otherwise it
   * doubles its reach, because only a node's answer tells whether it is early.
   */
  #askFurtherDown(n: number): NodeId[] {
    const { list, standings } = this.#plan
    const before = this.#reach
    const lastOld = this.#homesWithout(n, (node) => standings.isNew(node))?.at(-1)
    this.#reach = lastOld === undefined ? 2 * before : list.indexOf(lastOld) + 1
    return this.#targets.askMore(this.#reach - before)
  }

  #askBeyondList(n: number): NodeId[] {
    const { isDown } = this.#plan
    this.#phase = 'beyond the list'
    this.#displaced = this.#findDisplaced(n)
    return this.#targets.askUnlisted(this.#displaced.filter((node) => !isDown(node)))
  }

  /**
   * The former homes beyond the end of the list. A list of fewer than REPLICAS nodes names the
   * whole network, so there are none.
   */
  #findDisplaced(n: number): NodeId[] {
    const { list, standings, around } = this.#plan
    const isFormer = (node: NodeId): boolean => !standings.isLatecomer(node)
    const lacking = n - list.filter(isFormer).length
    if (list.length < REPLICAS || lacking <= 0) return []
    return around()
      .filter((node) => isFormer(node) && !list.includes(node))
      .slice(0, lacking)
  }

  /**
   * The homes that the key would have without the nodes that came later. Undefined if fewer than N
   * other nodes are known.
   */
  #homesWithout(n: number, isLater: (node: NodeId) => boolean): NodeId[] | undefined {
    const former = [...this.#plan.list, ...this.#displaced]
      .filter((node) => !isLater(node))
      .slice(0, n)
    return former.length === n ? former : undefined
  }
}

/** Each write has reached W of N nodes, so any N - W + 1 of them include one that has it. */
export function nodesToMeetEveryWrite({ n, w }: Quorum): number {
  return n - w + 1
}
