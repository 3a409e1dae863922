// Decides when one read has enough answers, and when it asks more nodes (Dynamo, section 4.5). It
// sends nothing itself: reads.ts does. A key's homes are its N replicas, and fallbacks are the next
// nodes of its preference list, which stand in for homes that are down.
//
//   reading ──► R answered ──► settling ──► all answered, or given up ──► settled: the stale homes
//      │                                                                  are repaired
//      ├──► no node is left to ask ──► failed
//      └──► the object seems not to exist, and only the coordinator can confirm that ──► declined
//
// Invariants:
// 1. A read succeeds only with R answers that count. Its result is the merge of all answers.
// 2. A read fails only when no node that was asked can still answer.
//
// The parts of a read are in the folder `read`:
//
//   targets.ts        chooses the next node to ask
//   answers.ts        merges the answers
//   former-homes.ts   searches for an object that the homes do not know
//   absence.ts        says when empty answers prove that there is no object
//
// The usual read asks R homes, gets equal answers, and is settled. To follow it, read `start`,
// `answered` and `#updatePhase`. There are five reasons to ask more nodes, or to wait for more
// answers.
//
// Late or differing answers (`late`, `#askSparesIfStale`). The read asks the remaining homes if an
// answer is late, missing or different.
//
// Objects that seem not to exist (`#widenIfUnknown`, `#askFormerHomes`). The read is "widened": it
// searches for the key's former homes, and waits for every node that it asks.
//
// Full nodes (`#widenIfFull`). A home without free storage still answers reads, but its copy may be
// stale, because fallbacks take its writes. Its answer is merged, but does not count towards R. If
// fewer than R other homes remain, the read asks the whole list, waits for all, and counts every
// answer. A strict read (the option `strict`) counts only homes, but asks the same nodes: a full
// home also refuses the copies of former homes, which may thus have the only ones.
//
// The object's own N and R (`#followOwnQuorum`). An object may choose its quorum, and stores that
// choice in its record. So the read starts with the default quorum, and switches when an answer
// shows another.
//
// Rivals (`#awaitsComparison`). While the vote between rival objects is undecided (answers.ts), the
// read waits for all homes. A rival could avoid the vote by choosing R = 1. So a lower R applies
// only after one read has compared as many copies as the default R (`wasCompared`), or if the other
// homes fail to answer.
import {
  hasSeveralIncarnations,
  type NodeId,
  type ObjectRecord,
  ownQuorum,
  type Quorum,
  REPLICAS
} from '@halley/model'
import {
  confirmations,
  type Evidence,
  mustFindObject,
  needsConfirmation,
  whyUnconfirmed
} from './read/absence.ts'
import { ReadAnswers } from './read/answers.ts'
import { FormerHomeSearch } from './read/former-homes.ts'
import type { ReadPlan } from './read/plan.ts'
import { ReadTargets } from './read/targets.ts'

export type ReadPhase =
  /** The request waits for more answers. */
  | 'reading'
  /** The request has its result. The remaining answers serve only for read repair. */
  | 'settling'
  | 'settled'
  | 'failed'
  /** This node leaves the request to the coordinator. */
  | 'declined'

export class QuorumRead {
  phase: ReadPhase = 'reading'
  /**
   * The early nodes: those that became homes before their neighbours held any copy. If all homes of
   * a key are early, it has no former homes to search. reads.ts adds a node before it passes on the
   * node's answer.
   */
  readonly early = new Set<NodeId>()
  /** A node has refused to show its copy, because it does not regard this node as a home. */
  isWithheld = false
  /**
   * A node without a copy has said that the object may exist at nodes that are down
   * (repair/outages.ts). reads.ts sets this.
   */
  isDoubted = false
  readonly #plan: ReadPlan
  readonly #answers: ReadAnswers
  readonly #targets: ReadTargets
  /** Created on first use by `#search`, because a read that finds its object needs none. */
  #lazySearch: FormerHomeSearch | undefined
  #quorum: Quorum
  /** Nodes that have answered, but may have refused the latest write. */
  readonly #full: NodeId[] = []
  #asksWholeList = false

  constructor(plan: ReadPlan) {
    this.#plan = plan
    this.#quorum = plan.quorum
    this.#answers = new ReadAnswers(plan)
    this.#targets = new ReadTargets(plan, this.#answers)
  }

  // ── inputs; each returns the nodes to ask next ──

  start(): NodeId[] {
    const toAsk = this.#targets.askHomes(this.#quorum)
    this.#updatePhase(toAsk)
    return toAsk
  }

  answered(node: NodeId, record: ObjectRecord, isFull = false): NodeId[] {
    this.#answers.add(node, record)
    if (isFull && !this.#full.includes(node)) this.#full.push(node)

    const more = this.#followOwnQuorum()
    more.push(...this.#widenIfUnknown())
    more.push(...this.#askSparesIfStale())
    more.push(...this.#askFormerHomes())
    if (this.#full.length > 0) more.push(...this.#widenIfFull())
    this.#updatePhase(more)
    return more
  }

  /** The nodes that were asked are late: one more is asked. */
  late(): NodeId[] {
    return this.phase === 'reading' ? this.#targets.askAnother() : []
  }

  /**
   * The node will not answer: another one is asked instead.
   * @param isWithheld the node has a copy, but does not regard this node as a home
   */
  unanswered(node: NodeId, isWithheld = false): NodeId[] {
    this.isWithheld ||= isWithheld
    this.#targets.markFailed(node)
    // The object's own R is met, and only the check for rivals is left. That check is not worth a
    // timeout at each fallback.
    if (this.#awaitsComparison && this.#counted >= this.#quorum.r) this.#targets.dropFallbacks()
    const more =
      this.phase === 'reading' ? [...this.#targets.askAnother(), ...this.#askFormerHomes()] : []
    if (this.#full.length > 0) more.push(...this.#widenIfFull())
    this.#updatePhase(more)
    return more
  }

  /** The read has failed. It continues if some homes are merely slow, and asks those again. */
  askAgain(isSlow: (home: NodeId) => boolean): NodeId[] {
    const slow = this.#homes.filter((home) => !this.#answers.has(home) && isSlow(home))
    if (slow.length > 0) this.phase = 'reading'
    return this.#targets.askAgain(slow)
  }

  /** The request's time is up: no further node is asked, but those that were may still answer. */
  stopAsking(): void {
    this.#targets.dropSpares()
    this.#targets.dropFallbacks()
  }

  // ── what is known so far ──

  /** All answers, merged. */
  get record(): ObjectRecord {
    return this.#answers.record
  }

  recordWith(own: ObjectRecord): ObjectRecord {
    return this.#answers.recordWith(own)
  }

  get stale(): NodeId[] {
    return this.#answers.stale
  }

  /** Whether more nodes were asked because the first ones did not know the object. */
  get isWidened(): boolean {
    return this.#lazySearch?.hasBegun === true
  }

  /**
   * Whether the read waits for the default R, although the object has a lower one. See "Rivals" at
   * the top.
   */
  get #awaitsComparison(): boolean {
    const { quorum, wasCompared } = this.#plan
    return (
      this.#quorum.r < quorum.r && this.#counted < quorum.r && wasCompared?.(this.record) === false
    )
  }

  /** Whether the object has a lower R of its own, and the usual R have answered all the same. */
  get hasCompared(): boolean {
    const { r } = this.#plan.quorum
    return this.#quorum.r < r && this.#counted >= r
  }

  /** The object's (N, R, W), as far as the answers tell. */
  get quorum(): Quorum {
    return this.#quorum
  }

  /**
   * Answers needed and received, for the message of a failure. If the object seems not to exist,
   * only homes count.
   */
  get count(): { need: number; got: number } {
    return {
      need: this.#quorum.r,
      got: this.isUnsure ? confirmations(this.#plan, this.#evidence) : this.#counted
    }
  }

  /**
   * Whether no node knew the object, but too few homes answered to conclude that it does not exist.
   */
  get isUnsure(): boolean {
    if (!needsConfirmation(this.#plan, this.isWithheld) || this.#answers.size === 0) return false
    return this.#answers.isUnknown && confirmations(this.#plan, this.#evidence) < this.#quorum.r
  }

  /**
   * For the error message: why the read cannot confirm that the object is absent, and what it
   * needs. `isDoubted` has a message of its own.
   */
  get whyUnsure(): string {
    return whyUnconfirmed(this.#plan, this.#evidence)
  }

  /** Each node that was asked, with its record if it has answered. */
  get answers(): ReadonlyMap<NodeId, ObjectRecord | undefined> {
    return new Map([...this.#targets.asked].map((node) => [node, this.#answers.of(node)]))
  }

  /** The answers that count towards R. */
  get #counted(): number {
    if (this.#plan.strict) return this.#answers.countAmong(this.#homes)
    return this.#answers.size - (this.#asksWholeList ? 0 : this.#full.length)
  }

  get #homes(): NodeId[] {
    return this.#plan.list.slice(0, this.#quorum.n)
  }

  get #search(): FormerHomeSearch {
    this.#lazySearch ??= new FormerHomeSearch(this.#plan, this.#targets, this.#answers, this.early)
    return this.#lazySearch
  }

  get #evidence(): Evidence {
    return {
      quorum: this.#quorum,
      answers: this.#answers,
      homes: this.#homes,
      formerHomes: this.#search.formerHomes(this.#quorum.n),
      mayBeHidden: this.isWithheld || this.isDoubted
    }
  }

  // ── reasons to ask more nodes ──

  // The record may say that the object has more homes, or needs more answers, than the read began
  // with.
  #followOwnQuorum(): NodeId[] {
    const { quorum: initial, voting } = this.#plan
    let own = ownQuorum(this.record)
    // The read may have taken its quorum from a rival in an earlier answer. It returns to the
    // initial quorum if the merged record names none, or if a lower N would exclude homes from an
    // undecided vote.
    if (voting !== undefined && hasSeveralIncarnations(this.record))
      if (own === undefined || (own.n < initial.n && this.#answers.isContested)) own = initial
    if (own === undefined || this.phase !== 'reading') return []
    const { n, r, w } = this.#quorum
    if (own.n === n && own.r === r && own.w === w) return []
    this.#quorum = own
    // More nodes are needed if N has grown. A narrow read has asked only R homes, so it also needs
    // more if R has grown, or if N has shrunk and some of those are no longer homes.
    const isWider = own.n > n || (this.#plan.narrow !== undefined && (own.n < n || own.r > r))
    return isWider ? this.#targets.switchTo(own) : []
  }

  #widenIfUnknown(): NodeId[] {
    if (this.phase !== 'reading' || this.isWidened || !this.#answers.isUnknown) return []
    const { self, list, mayDecline } = this.#plan
    const isHome = this.#homes.includes(self)
    // If this node is a home and has no record, the object is probably new. The read then widens
    // without waiting for R answers.
    const seemsAbsent = this.#answers.size >= this.#quorum.r || (isHome && this.#answers.has(self))
    if (!seemsAbsent) return []
    // In a large overlay, new homes make themselves known only to their neighbours. So a node that
    // is not a home leaves the key to the coordinator. The overlay counts as large if the lookup
    // has found as many nodes as it can (REPLICAS).
    if (mayDecline && list.length >= REPLICAS && !isHome) {
      this.phase = 'declined'
      return []
    }
    return this.#search.begin(this.#quorum)
  }

  #askFormerHomes(): NodeId[] {
    const isSearching = this.phase === 'reading' && this.isWidened && this.#answers.isUnknown
    return isSearching && mustFindObject(this.#plan) ? this.#search.extend(this.#quorum) : []
  }

  // See "Full nodes" at the top.
  #widenIfFull(): NodeId[] {
    if (this.phase !== 'reading') return []
    const { list, isDown } = this.#plan
    const isSound = (home: NodeId): boolean =>
      !this.#full.includes(home) && !this.#targets.hasFailed(home) && !isDown(home)
    this.#asksWholeList ||= this.#homes.filter(isSound).length < this.#quorum.r
    return [
      ...this.#targets.askSpares(),
      ...this.#targets.askMore(this.#asksWholeList ? list.length : 0)
    ]
  }

  // Once answers differ, all homes are read, so that each that is stale can be repaired.
  #askSparesIfStale(): NodeId[] {
    if (this.#answers.isContested) return this.#targets.askSpares()
    if (!this.#targets.hasSpares || this.#answers.size < this.#quorum.r || this.stale.length === 0)
      return []
    return this.#targets.askSpares()
  }

  // ── transitions ──

  /**
   * Makes the transitions of the diagram at the top, except to `declined`.
   * @param asking the nodes that are about to be asked
   */
  #updatePhase(asking: readonly NodeId[]): void {
    const isNonePending = asking.length === 0 && !this.#targets.isAnyPending
    if (this.phase === 'reading') {
      const waitsForAll =
        this.#plan.everyone ||
        this.#answers.isContested ||
        this.#awaitsComparison ||
        this.#asksWholeList ||
        (this.isWidened && this.#answers.isUnknown)
      const enough = this.#counted >= this.#quorum.r && (!waitsForAll || isNonePending)
      if (enough && !this.isUnsure) this.phase = 'settling'
      else if (isNonePending) this.phase = 'failed'
    }
    if (this.phase === 'settling' && isNonePending) this.phase = 'settled'
  }
}
