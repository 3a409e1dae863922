// Decides which nodes one read asks and when it has enough answers (Dynamo, section 4.5). It sends nothing itself: reads.ts does. A key's
// homes are its N replicas, and fallbacks are the next nodes of its preference list, which stand in for homes that are down.
//
//   reading ──► R answered ──► settling ──► all answered, or given up ──► settled: the stale homes are repaired
//      │
//      ├──► no node is left to ask ──► failed
//      └──► the object seems not to exist, and only the coordinator can confirm that ──► declined
//
// Invariants:
// 1. A read succeeds only with R answers that count. Its result is the merge of all answers.
// 2. A read fails only when no node that was asked can still answer.
//
// The usual read asks R homes, gets equal answers, and is settled. To follow it, read `start`, `answered` and `#updatePhase`. The rest of the
// file handles six reasons to ask more nodes, or to wait for more answers.
//
// Late or differing answers (`late`, `#askSparesIfStale`). A wide read asks all N homes, as Dynamo does. A narrow read asks only R, because
// their answers nearly always agree. It keeps the other homes as spares, and asks them if an answer is late, missing or different.
//
// Objects that seem not to exist (`#widenIfUnknown`, `#confirmations`). An empty answer proves little, because a fallback knows nothing of
// most objects. So the read is "widened" to the spares and some fallbacks. What it needs then depends on the request:
//
//   a get   R homes must confirm that the object is absent. The same holds for any request without `maybeNew`.
//   a put   It needs no confirmation, because its version becomes a sibling of any that the read has missed (`maybeNew`).
//   a set   It must replace the existing value, so it searches as far as a get. It fails if a node withholds its copy (`replaces`).
//
// New homes (`#askFormerHomes`). Nodes that join near a key become its homes before they have received the object:
//
//   [ X, Y, Z | A, B, C, … ]      X, Y and Z have just joined. Only the "former homes" A, B and C have the object.
//
// So R former homes must confirm an absence too. The read searches down the list until it has passed N nodes that are early or not new:
//
//   new         The node became a home recently (by default, within ten minutes), or seems so because this node has just started.
//   latecomer   The node is new, and does not merely seem so.
//   early       The node became a home before anything was stored, so it displaced no copy. It says so in its answer.
//
// Full nodes (`#widenIfFull`). A home without free storage still answers reads, but its copy may be stale, because fallbacks take its writes.
// Its answer is merged, but does not count towards R. If fewer than R other homes remain, the read asks the whole list, waits for all, and
// counts every answer.
//
// The object's own N and R (`#followOwnQuorum`). An object may choose its quorum, and stores that choice in its record. So the read starts with
// the default quorum, and switches when an answer shows another.
//
// Rivals (`#withVotes`, `#awaitsComparison`). Rivals are objects that were created independently under one key, for example during a partition.
// On an open network, each home votes for the one that it held first (model/record/seniority.ts). While the vote is undecided, the read waits
// for all homes, and counts an answer that knows only one rival as a vote for it. A rival could avoid the vote by choosing R = 1. So a lower R
// applies only after one read has compared as many copies as the default R (`wasCompared`), or if the other homes fail to answer.
import {
  EMPTY_RECORD,
  hasSeveralIncarnations,
  isContested,
  isEmptyRecord,
  type Millis,
  mergeToFit,
  type NodeId,
  type ObjectRecord,
  ownQuorum,
  type Quorum,
  REPLICAS,
  sameRecord,
  someOf,
  withVotes
} from '@halley/model'
import { Fallbacks, isAmongFirst, type PreferenceList, type Standings } from '../preference-lists.ts'

export type ReadPhase =
  /** The request waits for more answers. */
  | 'reading'
  /** The request has its result. The remaining answers serve only for read repair. */
  | 'settling'
  | 'settled'
  | 'failed'
  /** This node leaves the request to the coordinator. */
  | 'declined'

export interface ReadPlan {
  readonly self: NodeId
  readonly list: PreferenceList
  readonly quorum: Quorum
  readonly isDown: (node: NodeId) => boolean
  readonly standings: Pick<Standings, 'isNew' | 'isLatecomer'>
  /** The nodes that are handing over their copies when the read begins. */
  readonly leaving: readonly NodeId[]
  /** This node is still joining, so its list may lack the nodes that have the object. */
  readonly isJoining?: boolean | undefined
  /** All homes that this node knows, the nearest to the key first. */
  readonly around: () => readonly NodeId[]
  /** Wait for every node that is asked, not just for R. */
  readonly everyone: boolean
  /** Only the answers of homes count. */
  readonly strict: boolean
  /** The request may create the object, so the homes need not confirm that it is absent. */
  readonly maybeNew: boolean
  /** The request replaces the existing value. Despite `maybeNew`, the read has to find the object if a running node holds it. */
  readonly replaces?: boolean | undefined
  /** The request goes to the coordinator if this node declines it. */
  readonly mayDecline?: boolean | undefined
  /** Present on an open network: the network's N, and the wall clock. */
  readonly voting?: { readonly n: number; readonly now: Millis } | undefined
  /** Present on an open network: whether an earlier read has compared the record's incarnations with the present homes. */
  readonly wasCompared?: ((record: ObjectRecord) => boolean) | undefined
  /** Present for a narrow read: the homes in the order in which to ask them. */
  readonly narrow?: (homes: readonly NodeId[]) => readonly NodeId[]
}

/** Each write has reached W of N nodes, so any N - W + 1 of them include one that has it. */
function nodesToMeetEveryWrite({ n, w }: Quorum): number {
  return n - w + 1
}

export class QuorumRead {
  phase: ReadPhase = 'reading'
  readonly #plan: ReadPlan
  #quorum: Quorum
  #fallbacks: Fallbacks
  /** In a wide read: homes that were asked, or that a fallback was asked for. */
  readonly #covered = new Set<NodeId>()
  readonly #asked = new Set<NodeId>()
  readonly #failed = new Set<NodeId>()
  /** In a narrow read: homes that are up and were not asked so far. */
  #spareHomes: NodeId[] = []
  /** Whether more nodes were asked because the first ones did not know the object. */
  isWidened = false
  /** How many nodes of the list a widened read has covered. */
  #reach = 0
  /** The early nodes: those that became homes before their neighbours held any copy. The caller adds a node before it passes on the node's answer. */
  readonly early = new Set<NodeId>()
  /** A node has refused to show its copy, because it does not regard this node as a home. */
  isWithheld = false
  /** Former homes that newcomers have pushed off the list. */
  #displaced: readonly NodeId[] | undefined
  /** A node without a copy has said that the object may exist at nodes that are down (repair/outages.ts). reads.ts sets this. */
  isDoubted = false
  /** Nodes that have answered, but may have refused the latest write. */
  readonly #full: NodeId[] = []
  #asksWholeList = false
  readonly #answers = new Map<NodeId, ObjectRecord>()
  /** Whether all answers are equal. They nearly always are, and then nothing has to be merged or compared. */
  #agree = true
  /** The merged answers, if they are computed already: they are needed several times after each answer. */
  #merged: ObjectRecord | undefined = EMPTY_RECORD

  constructor(plan: ReadPlan) {
    this.#plan = plan
    this.#quorum = plan.quorum
    this.#fallbacks = new Fallbacks(plan.list, plan.quorum.n, plan.isDown)
  }

  // ── inputs; each returns the nodes to ask next ──

  start(): NodeId[] {
    const toAsk = this.#askHomes()
    this.#updatePhase(toAsk)
    return toAsk
  }

  answered(node: NodeId, record: ObjectRecord, isFull = false): NodeId[] {
    const [first] = this.#answers.values()
    this.#agree &&= first === undefined || sameRecord(first, record)
    this.#answers.set(node, record)
    this.#merged = this.#agree ? (first ?? record) : undefined
    // In a strict quorum no write is acknowledged by fallbacks.
    if (isFull && !this.#plan.strict && !this.#full.includes(node)) this.#full.push(node)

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
    return this.phase === 'reading' ? this.#askAnother() : []
  }

  /**
   * The node will not answer: another one is asked instead.
   * @param isWithheld the node has a copy, but does not regard this node as a home
   */
  unanswered(node: NodeId, isWithheld = false): NodeId[] {
    this.isWithheld ||= isWithheld
    this.#failed.add(node)
    // The object's own R is met, and only the check for rivals is left. That check is not worth a timeout at each fallback.
    if (this.#awaitsComparison && this.#counted >= this.#quorum.r) this.#fallbacks.drop()
    const more = this.phase === 'reading' ? [...this.#askAnother(), ...this.#askFormerHomes()] : []
    if (this.#full.length > 0) more.push(...this.#widenIfFull())
    this.#updatePhase(more)
    return more
  }

  /** The read has failed. It continues if some homes are merely slow, and asks those again. */
  askAgain(isSlow: (home: NodeId) => boolean): NodeId[] {
    const homes = this.#plan.list.slice(0, this.#quorum.n)
    const slow = homes.filter((home) => !this.#answers.has(home) && isSlow(home))
    for (const home of slow) {
      this.#asked.add(home)
      this.#failed.delete(home)
      this.phase = 'reading'
    }
    return slow
  }

  /** The request's time is up: no further node is asked, but those that were may still answer. */
  stopAsking(): void {
    this.#spareHomes = []
    this.#fallbacks.drop()
  }

  // ── what is known so far ──

  /** All answers, merged. */
  get record(): ObjectRecord {
    if (this.#merged !== undefined) return this.#merged
    let merged = EMPTY_RECORD
    for (const record of this.#answers.values()) merged = mergeToFit(merged, record)
    this.#merged = this.#withVotes(merged)
    return this.#merged
  }

  /** All answers, merged with the reader's own copy, which is not among them if the reader is not a home. */
  recordWith(own: ObjectRecord): ObjectRecord {
    return this.#withVotes(mergeToFit(this.record, own))
  }

  #withVotes(merged: ObjectRecord): ObjectRecord {
    const { voting, list, isDown } = this.#plan
    if (voting === undefined || !isContested(merged, voting.n)) return merged
    return [...this.#answers]
      .filter(([node]) => isAmongFirst(voting.n, list, node, isDown))
      .reduce((record, [voter, held]) => withVotes(record, held, { ...voting, voter }), merged)
  }

  get #isContested(): boolean {
    const { voting } = this.#plan
    return voting !== undefined && isContested(this.record, voting.n)
  }

  /** Whether the read waits for the default R, although the object has a lower one. See "Rivals" at the top. */
  get #awaitsComparison(): boolean {
    const { quorum, wasCompared } = this.#plan
    return this.#quorum.r < quorum.r && this.#counted < quorum.r && wasCompared?.(this.record) === false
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

  /** Answers needed and received, for the message of a failure. If the object seems not to exist, only homes count. */
  get count(): { need: number; got: number } {
    return { need: this.#quorum.r, got: this.isUnsure ? this.#confirmations : this.#counted }
  }

  /** Whether no node knew the object, but too few homes answered to conclude that it does not exist. */
  get isUnsure(): boolean {
    const { maybeNew, replaces = false } = this.#plan
    const needsConfirmation = !maybeNew || (replaces && this.isWithheld)
    if (!needsConfirmation || this.#answers.size === 0) return false
    return this.#isUnknown && this.#confirmations < this.#quorum.r
  }

  /** For the error message: why the read cannot confirm that the object is absent, and what it needs. `isDoubted` has a message of its own. */
  get whyUnsure(): string {
    const { list, leaving, isJoining } = this.#plan
    const { n, r, w } = this.#quorum
    if (isJoining) return 'the coordinator has just joined, and waits until it has reached its neighbours'
    if (leaving.length >= w)
      return `it may be on its way from ${someOf(leaving)}. The wait ends with their handover`
    const homes = new Set([...list.slice(0, n), ...(this.#formerHomes ?? [])])
    const silent = [...homes].filter((node) => !this.#answers.has(node))
    const awaited =
      silent.length === 0
        ? ''
        : `. The read needs answers from ${someOf(silent)}, or from nodes that replace them`
    return `${r} of its homes have to confirm that it does not exist, and ${this.#confirmations} answered${awaited}`
  }

  asks(node: NodeId): boolean {
    return this.#asked.has(node)
  }

  /** Each node that was asked, with its record if it has answered. */
  get answers(): ReadonlyMap<NodeId, ObjectRecord | undefined> {
    return new Map([...this.#asked].map((node) => [node, this.#answers.get(node)]))
  }

  /** Nodes that answered, but lack something that others know. */
  get stale(): NodeId[] {
    if (this.#agree) return []
    const { record } = this
    return [...this.#answers].filter(([, answer]) => !sameRecord(answer, record)).map(([node]) => node)
  }

  /** The answers that count towards R. */
  get #counted(): number {
    if (this.#plan.strict) return this.#homesAnswered
    return this.#answers.size - (this.#asksWholeList ? 0 : this.#full.length)
  }

  get #homesAnswered(): number {
    return this.#plan.list.slice(0, this.#quorum.n).filter((home) => this.#answers.has(home)).length
  }

  /**
   * How many homes have confirmed that there is no object, or how many former homes if that is fewer. It is 0 if the object may be where the
   * read cannot see it: at a node that this one has yet to meet, that withholds it or that is down, or in transit from W leaving nodes.
   */
  get #confirmations(): number {
    const { leaving, isJoining } = this.#plan
    if (isJoining || this.isWithheld || this.isDoubted || leaving.length >= this.#quorum.w) return 0
    const confirming = this.#formerHomes?.filter((node) => this.#answers.has(node))
    return Math.min(this.#homesAnswered, confirming?.length ?? Number.POSITIVE_INFINITY)
  }

  /** The homes that the key had before the latecomers joined. See "New homes" at the top. */
  get #formerHomes(): NodeId[] | undefined {
    return this.#homesWithout((node) => this.#plan.standings.isLatecomer(node) && !this.early.has(node))
  }

  /**
   * Whether the search for former homes has gone far enough: it covers N nodes that are early or not new. A node that has yet to answer counts
   * for now, because it may turn out to be early. A latecomer gets that benefit only in the first round of the search.
   */
  get #reachesFormerHomes(): boolean {
    const { list, standings } = this.#plan
    const { n } = this.#quorum
    const firstRound = n + nodesToMeetEveryWrite(this.#quorum)
    const mayBeEarly = (node: NodeId, rank: number): boolean => {
      if (this.#answers.has(node)) return this.early.has(node)
      const isPending = this.#asked.has(node) && !this.#failed.has(node)
      return isPending && (rank < firstRound || !standings.isLatecomer(node))
    }
    const within = list.slice(0, this.#reach)
    return within.filter((node, rank) => !standings.isNew(node) || mayBeEarly(node, rank)).length >= n
  }

  /** The homes that the key would have without the nodes that came later. Undefined if fewer than N other nodes are known. */
  #homesWithout(isLater: (node: NodeId) => boolean): NodeId[] | undefined {
    const former = [...this.#plan.list, ...(this.#displaced ?? [])]
      .filter((node) => !isLater(node))
      .slice(0, this.#quorum.n)
    return former.length === this.#quorum.n ? former : undefined
  }

  /** Whether no answer knows anything of the key, not even a deletion. */
  get #isUnknown(): boolean {
    for (const record of this.#answers.values()) if (!isEmptyRecord(record)) return false
    return true
  }

  /** Whether some node may still answer. */
  get #isWaiting(): boolean {
    for (const node of this.#asked) if (!this.#answers.has(node) && !this.#failed.has(node)) return true
    return false
  }

  // ── reasons to ask more nodes ──

  // The record may say that the object has more homes, or needs more answers, than the read began with.
  #followOwnQuorum(): NodeId[] {
    const { quorum: initial, voting } = this.#plan
    let own = ownQuorum(this.record)
    // The read may have taken its quorum from a rival in an earlier answer. It returns to the initial quorum if the merged record names
    // none, or if a lower N would exclude homes from an undecided vote.
    if (voting !== undefined && hasSeveralIncarnations(this.record))
      if (own === undefined || (own.n < initial.n && this.#isContested)) own = initial
    if (own === undefined || this.phase !== 'reading') return []
    const { n, r } = this.#quorum
    if (own.n === n && own.r === r) return []
    this.#quorum = own
    const isWider = own.n > n || (this.#plan.narrow !== undefined && (own.n < n || own.r > r))
    if (!isWider) return []
    const isExcluded = (node: NodeId): boolean => this.#plan.isDown(node) || this.#asked.has(node)
    this.#fallbacks = new Fallbacks(this.#plan.list, own.n, isExcluded)
    return this.#askHomes()
  }

  // A quorum that does not know the object may consist of newcomers: nodes that joined nearer to the key than those that hold it. The
  // former homes are next in the list. The read asks enough of them to meet every write, and waits for all of them.
  //
  // If this node is a home and has no record, the object is probably new. The read then widens at once, without waiting for R answers.
  #widenIfUnknown(): NodeId[] {
    const { n, r } = this.#quorum
    const { self, list, leaving } = this.#plan
    const seemsAbsent =
      this.#answers.size >= r || (this.#answers.has(self) && list.slice(0, n).includes(self))
    if (this.phase !== 'reading' || this.isWidened || !this.#isUnknown || !seemsAbsent) return []
    // In a large overlay, new homes make themselves known only to their neighbours. So a node that is not a home leaves the key to the coordinator.
    if (this.#plan.mayDecline && list.length >= REPLICAS && !list.slice(0, n).includes(self)) {
      this.phase = 'declined'
      return []
    }
    this.isWidened = true
    const further = nodesToMeetEveryWrite(this.#quorum)
    this.#reach = n + further
    const more = [...this.#askSpares(), ...this.#askMore(further)]
    return [...more, ...this.#askUnlisted(leaving)]
  }

  // Extends the search until it covers the former homes. If the list has N nodes that are not new, the read asks all nodes up to the Nth.
  // Otherwise it doubles its reach in each round, because only a node's answer tells whether it is early. At the end of the list, it asks
  // the former homes that were pushed off it.
  #askFormerHomes(): NodeId[] {
    const { list, standings, maybeNew, replaces, isDown } = this.#plan
    const mustFindObject = !maybeNew || replaces
    if (!this.isWidened || !mustFindObject || this.phase !== 'reading' || !this.#isUnknown) return []
    const toAsk: NodeId[] = []
    while (this.#displaced === undefined && !this.#reachesFormerHomes) {
      const before = this.#reach
      if (before < list.length) {
        const lastOld = this.#homesWithout((node) => standings.isNew(node))?.at(-1)
        this.#reach = lastOld === undefined ? 2 * before : list.indexOf(lastOld) + 1
        toAsk.push(...this.#askMore(this.#reach - before))
      } else {
        this.#displaced = this.#findDisplaced()
        toAsk.push(...this.#askUnlisted(this.#displaced.filter((node) => !isDown(node))))
      }
    }
    return toAsk
  }

  #askUnlisted(nodes: readonly NodeId[]): NodeId[] {
    return this.#ask(nodes.filter((node) => !this.#plan.list.includes(node)))
  }

  /** The former homes beyond the end of the list. A list of fewer than REPLICAS nodes names the whole network, so there are none. */
  #findDisplaced(): NodeId[] {
    const { list, standings, around } = this.#plan
    const isFormer = (node: NodeId): boolean => !standings.isLatecomer(node)
    const lacking = this.#quorum.n - list.filter(isFormer).length
    if (list.length < REPLICAS || lacking <= 0) return []
    return around()
      .filter((node) => isFormer(node) && !list.includes(node))
      .slice(0, lacking)
  }

  // See "Full nodes" at the top.
  #widenIfFull(): NodeId[] {
    if (this.phase !== 'reading') return []
    const { list, isDown } = this.#plan
    const { n, r } = this.#quorum
    const isSound = (home: NodeId): boolean =>
      !this.#full.includes(home) && !this.#failed.has(home) && !isDown(home)
    this.#asksWholeList ||= list.slice(0, n).filter(isSound).length < r
    return [...this.#askSpares(), ...this.#askMore(this.#asksWholeList ? list.length : 0)]
  }

  // Once answers differ, all homes are read, so that each that is stale can be repaired.
  #askSparesIfStale(): NodeId[] {
    if (this.#isContested) return this.#askSpares()
    if (this.#spareHomes.length === 0 || this.#answers.size < this.#quorum.r || this.stale.length === 0)
      return []
    return this.#askSpares()
  }

  // ── choosing nodes ──

  #askHomes(): NodeId[] {
    const homes = this.#plan.list.slice(0, this.#quorum.n)
    return this.#plan.narrow === undefined ? this.#askAll(homes) : this.#askSome(this.#plan.narrow(homes))
  }

  #askAll(homes: readonly NodeId[]): NodeId[] {
    const toAsk: NodeId[] = []
    for (const home of homes) {
      if (this.#covered.has(home)) continue
      this.#covered.add(home)
      // If this home was asked already, it was a fallback for another home, which now needs a different one.
      if (this.#asked.has(home) || this.#plan.isDown(home)) toAsk.push(...this.#askAnother())
      else toAsk.push(...this.#ask([home]))
    }
    return toAsk
  }

  // R of the homes that are up, and fallbacks if there are fewer.
  #askSome(homes: readonly NodeId[]): NodeId[] {
    this.#spareHomes = homes.filter((home) => !this.#asked.has(home) && !this.#plan.isDown(home))
    const asked = this.#plan.strict ? homes.filter((home) => this.#asked.has(home)).length : this.#asked.size
    return this.#askMore(this.#quorum.r - asked)
  }

  #askMore(count: number): NodeId[] {
    const toAsk: NodeId[] = []
    for (let left = count; left > 0; left--) toAsk.push(...this.#askAnother())
    return toAsk
  }

  #askSpares(): NodeId[] {
    return this.#ask(this.#spareHomes.splice(0))
  }

  /** One more node: a spare home if there is one, otherwise a fallback. */
  #askAnother(): NodeId[] {
    const node = this.#spareHomes.shift() ?? this.#fallbacks.next()
    return node === undefined ? [] : this.#ask([node])
  }

  /** Notes that the nodes are asked, and returns them. */
  #ask(nodes: NodeId[]): NodeId[] {
    for (const node of nodes) this.#asked.add(node)
    return nodes
  }

  /** Makes the transitions of the diagram at the top, except to `declined`. @param asking the nodes that are about to be asked */
  #updatePhase(asking: readonly NodeId[]): void {
    const isNonePending = asking.length === 0 && !this.#isWaiting
    if (this.phase === 'reading') {
      const waitsForAll =
        this.#plan.everyone ||
        this.#isContested ||
        this.#awaitsComparison ||
        this.#asksWholeList ||
        (this.isWidened && this.#isUnknown)
      const enough = this.#counted >= this.#quorum.r && (!waitsForAll || isNonePending)
      if (enough && !this.isUnsure) this.phase = 'settling'
      else if (isNonePending) this.phase = 'failed'
    }
    if (this.phase === 'settling' && isNonePending) this.phase = 'settled'
  }
}
