// Decides which nodes get a copy of one write and when it is durable enough (Dynamo, sections 4.5
// and 4.6). It sends nothing itself: writes.ts does. A key's homes are its N replicas, and
// fallbacks are the next nodes of its preference list.
//
//   replicating  ──► W durable, and this node's own ──► acknowledged
//   replicating  ──► no node is left to ask ──────────► unmet
//   acknowledged ──► N copies, or no node left ───────► done
//
// All homes get their copies at once, while the coordinator stores its own. For a home that is down
// or does not answer, the next fallback keeps a copy with a hint: it stands in for that home, and
// hands the copy over later. W durable copies acknowledge the write. The coordinator's own has to
// be durable as well, because the object's next event reads it.
//
// If all homes run on one machine, the write also waits until a node elsewhere (the outsider) has
// stored a copy or failed to. That copy is not among the W.
//
// Invariants:
// 1. The phase only moves forward, and stays `replicating` until the coordinator's own store is
//    over.
// 2. A fallback stands in for at most one home, so the W copies are on W different nodes.
import type { Failure, NodeId, Quorum } from '@halley/model'
import { Fallbacks, type PreferenceList } from '../preference-lists.ts'
import { WITNESSES } from '../repair/survey.ts'

export type WritePhase = 'replicating' | 'acknowledged' | 'done' | 'unmet'

export interface WritePlan {
  readonly self: NodeId
  readonly list: PreferenceList
  readonly quorum: Quorum
  /** Only the copies of homes count. Fallbacks still get copies. */
  readonly strict: boolean
  readonly isDown: (node: NodeId) => boolean
  /** Whether the coordinator has room for a hinted copy for that home. */
  readonly hasRoom: (home: NodeId) => boolean
  /** The node that keeps an additional copy on another machine (repair/home-ranges.ts). */
  readonly outsider?: NodeId | undefined
}

/** A node that is to get a copy. With a hint, it stands in for the home that the hint names. */
export interface Recipient {
  readonly node: NodeId
  readonly hint?: NodeId
}

export class QuorumWrite {
  phase: WritePhase = 'replicating'
  /**
   * If the coordinator is not a home itself: the home, which is down, that its own copy stands in
   * for.
   */
  readonly ownHint: NodeId | undefined
  /**
   * Whether the coordinator's own store is over: it has succeeded, or the write does without it
   * (`unstoredHere`).
   */
  #isOwnStoreOver = false
  readonly #plan: WritePlan
  readonly #fallbacks: Fallbacks
  /** Homes that the coordinator's own copy does not cover. */
  readonly #homes: readonly NodeId[]
  /**
   * Whether the coordinator's own copy is one of the N: it is a home, or stands in for one. Readers
   * ask no other node.
   */
  readonly #ownCounts: boolean
  /** The recipients that have yet to answer, and the nodes whose copies are durable. */
  readonly #pending = new Map<NodeId, Recipient>()
  readonly #stored = new Set<NodeId>()
  readonly #unserved = new Set<NodeId>()
  /** The outsider, while its copy is on the way. */
  #pendingOutsider: NodeId | undefined

  constructor(plan: WritePlan) {
    this.#plan = plan
    const homes = plan.list.slice(0, plan.quorum.n)
    const isHome = homes.includes(plan.self)
    const mayStandIn = !isHome && plan.list.includes(plan.self)
    this.ownHint = mayStandIn
      ? homes.find((home) => plan.isDown(home) && plan.hasRoom(home))
      : undefined
    this.#ownCounts = isHome || this.ownHint !== undefined
    this.#homes = homes.filter((home) => home !== plan.self && home !== this.ownHint)
    const isExcluded = (node: NodeId): boolean => node === plan.self || plan.isDown(node)
    this.#fallbacks = new Fallbacks(plan.list, plan.quorum.n, isExcluded)
  }

  /**
   * Homes that got no copy and that no fallback stands in for. The coordinator keeps a copy for
   * them.
   */
  get unserved(): NodeId[] {
    return [...this.#unserved].filter((home) => !this.#stored.has(home))
  }

  /**
   * The homes whose copies went to fallbacks, if no other home has stored this acknowledged write.
   * The coordinator keeps a hint for each of them too. Without the hint, a coordinator that returns
   * after a long absence would find no copy at these homes, and conclude that the object was
   * deleted (repair/survey.ts).
   */
  get bypassed(): NodeId[] {
    if (this.phase !== 'done' || this.#homes.some((home) => this.#stored.has(home))) return []
    const others = this.#homes.length + (this.ownHint === undefined ? 0 : 1)
    return others < WITNESSES ? [] : this.#homes.filter((home) => !this.#unserved.has(home))
  }

  /** Durable copies needed and made. */
  get count(): { need: number; got: number } {
    const { list, quorum, strict } = this.#plan
    if (!strict) return { need: quorum.w, got: this.#stored.size }
    const homes = list.slice(0, quorum.n).filter((home) => this.#stored.has(home))
    return { need: quorum.w, got: homes.length }
  }

  /** Returns who gets a copy. */
  begin(): Recipient[] {
    const recipients = this.#homes.flatMap((home) =>
      this.#plan.isDown(home) ? this.#standIn(home) : [{ node: home }]
    )
    for (const recipient of recipients) this.#pending.set(recipient.node, recipient)
    const { self, outsider, isDown } = this.#plan
    if (
      outsider === undefined ||
      outsider === self ||
      this.#pending.has(outsider) ||
      isDown(outsider)
    )
      return recipients
    this.#pendingOutsider = outsider
    return [...recipients, { node: outsider }]
  }

  /** The coordinator's own copy is durable. */
  storedHere(): void {
    this.#isOwnStoreOver = true
    if (this.#ownCounts) this.#stored.add(this.#plan.self)
    this.#updatePhase()
  }

  /**
   * This node has refused its own copy of a write that can do without it. Returns which node gets
   * one instead.
   */
  unstoredHere(): Recipient[] {
    const { self } = this.#plan
    this.#isOwnStoreOver = true
    this.#pending.set(self, {
      node: self,
      ...(this.ownHint === undefined ? {} : { hint: this.ownHint })
    })
    return this.unstored(self)
  }

  /**
   * The request's time is up: no further fallback is asked, but those already asked may still
   * answer.
   */
  stopAsking(): void {
    this.#fallbacks.drop()
  }

  /** Stops waiting for these nodes, which get a later version instead (late-copies.ts). */
  spare(recipients: readonly Recipient[]): void {
    for (const { node } of recipients) this.#pending.delete(node)
    this.#updatePhase()
  }

  /** Whether the copy of a node that has timed out would still count. */
  stillNeeds(node: NodeId): boolean {
    return this.phase === 'replicating' && node !== this.#plan.outsider
  }

  /** The node's copy is durable. */
  stored(node: NodeId): void {
    if (node === this.#pendingOutsider) this.#pendingOutsider = undefined
    else {
      this.#pending.delete(node)
      this.#stored.add(node)
    }
    this.#updatePhase()
  }

  /** The node did not store its copy. Returns which node gets one instead. */
  unstored(node: NodeId): Recipient[] {
    if (node === this.#pendingOutsider) {
      this.#pendingOutsider = undefined
      this.#updatePhase()
      return []
    }
    const failed = this.#pending.get(node)
    if (failed === undefined) return []
    this.#pending.delete(node)
    const recipients = this.#standIn(failed.hint ?? failed.node)
    for (const next of recipients) this.#pending.set(next.node, next)
    this.#updatePhase()
    return recipients
  }

  /** Chooses the next fallback for the home. If none is left, the home is unserved. */
  #standIn(home: NodeId): Recipient[] {
    const node = this.#fallbacks.next()
    if (node !== undefined) return [{ node, hint: home }]
    this.#unserved.add(home)
    return []
  }

  #updatePhase(): void {
    if (!this.#isOwnStoreOver || this.#pendingOutsider !== undefined) return
    const { need, got } = this.count
    if (this.phase === 'replicating' && got >= need) this.phase = 'acknowledged'
    if (this.#pending.size > 0) return
    if (this.phase === 'replicating') this.phase = 'unmet'
    if (this.phase === 'acknowledged') this.phase = 'done'
  }
}

/**
 * Why a write is not even begun. A lone node that kept its copy would hold data, and could no
 * longer rejoin its cluster.
 */
export function tooFewNodes(list: PreferenceList, { w }: Quorum): Failure | undefined {
  if (list.length >= w) return undefined
  const message = `the write needs ${w} durable copies; ${list.length} could be made, for lack of nodes. Nothing was written`
  return { code: 'WRITE_QUORUM_UNMET', message, details: { need: w, got: list.length } }
}

export function quorumUnmet({ need, got }: { need: number; got: number }): Failure {
  const message = `the write needs ${need} durable copies; ${got} could be made. It may still become visible where it was stored`
  return { code: 'WRITE_QUORUM_UNMET', message, details: { need, got } }
}
