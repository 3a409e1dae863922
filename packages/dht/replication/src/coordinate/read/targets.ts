// Chooses the next nodes that one read asks, and remembers which ones it has asked. The caller
// decides when to ask more.
//
// A wide read asks all N homes, as Dynamo does. A narrow read asks only R, because their answers
// nearly always agree, and keeps the other homes as spares.
//
//   spare home, or fallback ──► pending ──► answered
//                                 ▲  └────► failed
//                                 └───────────┘ `askAgain`
//
// Invariants:
// 1. Every node that a method returns is recorded as asked, so the caller must send it the request.
// 2. The spare homes are used up before a fallback is asked.
import type { NodeId, Quorum } from '@halley/model'
import { Fallbacks } from '../../preference-lists.ts'
import type { ReadAnswers } from './answers.ts'
import type { ReadPlan } from './plan.ts'

export class ReadTargets {
  readonly #plan: ReadPlan
  readonly #answers: ReadAnswers
  readonly #asked = new Set<NodeId>()
  #fallbacks: Fallbacks
  /** In a narrow read: the homes that are up and have not been asked. */
  #spareHomes: NodeId[] = []
  // Most reads need neither of the next two sets, so each is created on first use.
  /** In a wide read: the homes that were asked, or that a fallback was asked for. */
  #covered: Set<NodeId> | undefined
  #failed: Set<NodeId> | undefined

  constructor(plan: ReadPlan, answers: ReadAnswers) {
    this.#plan = plan
    this.#answers = answers
    this.#fallbacks = new Fallbacks(plan.list, plan.quorum.n, plan.isDown)
  }

  // ── the states of the nodes ──

  get asked(): ReadonlySet<NodeId> {
    return this.#asked
  }

  get hasSpares(): boolean {
    return this.#spareHomes.length > 0
  }

  get isAnyPending(): boolean {
    for (const node of this.#asked) if (this.isPending(node)) return true
    return false
  }

  isPending(node: NodeId): boolean {
    return !this.#answers.has(node) && this.#asked.has(node) && !this.hasFailed(node)
  }

  hasFailed(node: NodeId): boolean {
    return this.#failed?.has(node) === true
  }

  markFailed(node: NodeId): void {
    this.#failed ??= new Set()
    this.#failed.add(node)
  }

  dropSpares(): void {
    this.#spareHomes = []
  }

  dropFallbacks(): void {
    this.#fallbacks.drop()
  }

  // ── choosing nodes; each method returns the nodes to ask ──

  askHomes({ n, r }: Quorum): NodeId[] {
    const { list, narrow } = this.#plan
    const homes = list.slice(0, n)
    return narrow === undefined ? this.#askAll(homes) : this.#askSome(narrow(homes), r)
  }

  /**
   * Divides the list into homes and fallbacks again, and asks the nodes that the new quorum lacks.
   */
  switchTo(quorum: Quorum): NodeId[] {
    const isExcluded = (node: NodeId): boolean => this.#plan.isDown(node) || this.#asked.has(node)
    this.#fallbacks = new Fallbacks(this.#plan.list, quorum.n, isExcluded)
    return this.askHomes(quorum)
  }

  /** Asks a spare home if there is one, and otherwise a fallback. */
  askAnother(): NodeId[] {
    const node = this.#spareHomes.shift() ?? this.#fallbacks.next()
    return node === undefined ? [] : this.#ask([node])
  }

  askMore(count: number): NodeId[] {
    const toAsk: NodeId[] = []
    for (let left = count; left > 0; left--) toAsk.push(...this.askAnother())
    return toAsk
  }

  askSpares(): NodeId[] {
    return this.#ask(this.#spareHomes.splice(0))
  }

  /** Asks those of the nodes that are not on the preference list. */
  askUnlisted(nodes: readonly NodeId[]): NodeId[] {
    return this.#ask(nodes.filter((node) => !this.#plan.list.includes(node)))
  }

  askAgain(nodes: NodeId[]): NodeId[] {
    for (const node of nodes) this.#failed?.delete(node)
    return this.#ask(nodes)
  }

  #askAll(homes: readonly NodeId[]): NodeId[] {
    this.#covered ??= new Set()
    const toAsk: NodeId[] = []
    for (const home of homes) {
      if (this.#covered.has(home)) continue
      this.#covered.add(home)
      // If this home was asked already, it was a fallback for another home, which now needs a
      // different one.
      if (this.#asked.has(home) || this.#plan.isDown(home)) toAsk.push(...this.askAnother())
      else toAsk.push(...this.#ask([home]))
    }
    return toAsk
  }

  /** Asks R of the homes that are up, and fallbacks if there are fewer. */
  #askSome(homes: readonly NodeId[], r: number): NodeId[] {
    this.#spareHomes = homes.filter((home) => !this.#asked.has(home) && !this.#plan.isDown(home))
    const asked = this.#plan.strict
      ? homes.filter((home) => this.#asked.has(home)).length
      : this.#asked.size
    return this.askMore(r - asked)
  }

  #ask(nodes: NodeId[]): NodeId[] {
    for (const node of nodes) this.#asked.add(node)
    return nodes
  }
}
