// Changes the members of a Raft group, for one term of its leader. The assignment says who they
// should be: N nodes of the preference list of the group's name (assignment.ts). The log says who
// they are. A node goes through these stages ("joined" means that it has created its local state
// for the group):
//
//   wanted ──invite──► joined ──snapshot, log──► caught up ──joint consensus──► voter
//   voter ──no longer wanted──► removed ──► dismissed
//
// A voter that falls silent keeps its place for a while, because a restart is cheaper than a copy.
// A node that does not answer is passed over until it does. Once the voters are the wanted ones,
// the first of them gets the leadership, unless it is slow, or has handed over to a member with
// higher limits.
//
// No voluntary step lowers the number of failures that the group survives: a node that leaves keeps
// its vote until it is replaced. A node that merely stops is treated like one that leaves, until
// the leader excuses it (stopping.ts).
//
//   forming   a group that was just created or recovered, and serves no requests yet
//   strict    a node whose resource limits (allowances) are lower in some respect than those of
//             most nodes of the list
//   misfit    a node whose settings differ from those of most nodes, so that its N cannot be
//             trusted
//   stalled   a node whose disk hangs, or whose sandbox does not answer. It keeps its vote, but
//             leads only if no other can
//   lost      a member whose state is gone, as its node reports with `vacant`

import type { Millis } from '@halley/basics'
import type { StalledPart } from '@halley/model'
import { type NodeId, REQUEST_TIMEOUT_MS } from '@halley/model'
import type { GroupMessageBody, MemberState } from '../group-messages.ts'
import { hasFullDisk, type Leader } from '../raft/leader.ts'
import {
  allVoters,
  failuresSurvived,
  isMajority,
  isVoter,
  type MemberId,
  nodeOf
} from '../raft/members.ts'
import type { GroupParts } from '../shared-parts.ts'
import type { PeerAllowances } from './allowances.ts'
import { type Assignment, mayHaveOutsider } from './assignment.ts'
import { isSlow } from './round-trips.ts'

export interface ReconfigurationInit extends GroupParts {
  readonly member: MemberId
  readonly leader: Leader
  /** The member that has handed the leadership to this one, if any. */
  readonly predecessor: MemberId | undefined
  readonly allowances: PeerAllowances
  /** Tells a peer this node's allowances, unless it knows them. It responds if its own differ. */
  readonly inform: (node: NodeId) => void
  readonly assignment: Assignment
  /**
   * Whether HTTP requests of workflows are in flight. A new leader would repeat them, or break off
   * their streams.
   */
  readonly hasRequests: () => boolean
  readonly send: (to: NodeId, message: GroupMessageBody) => void
}

/** A node that is wanted, and is not a voter yet. */
interface Newcomer {
  readonly invitedAt: Millis
  nextInvitationAt: Millis
  member?: MemberId | undefined
  /** The node has answered the invitation by saying that it is stopping. */
  hasDeclined?: boolean
}

/** A newcomer that has not answered within this time is passed over. */
const INVITATION_MS = 1_000
/** The longest pause between two invitations of one node. */
const LONGEST_INVITATION_MS = 10_000

/**
 * The leadership moves only after the group has been stable for this long. Otherwise unsteady links
 * would keep it moving.
 */
const STABLE_MS = 3_000

/**
 * A new leader trusts the assignment after this many heartbeats: the first renews the preference
 * lists, and the next two compare them.
 */
const FRESH_BEATS = 3

export class Reconfiguration {
  readonly #init: ReconfigurationInit
  readonly #newcomers = new Map<NodeId, Newcomer>()
  /**
   * The members that this leader has dismissed. It never takes one of them back, because a delayed
   * `dismiss` would then remove a voter.
   */
  readonly #dismissed = new Set<MemberId>()
  /** The members' nodes that are stopping, and when each last said so. */
  readonly #stopping = new Map<NodeId, { readonly at: Millis; readonly isExcused: boolean }>()
  /** The group's preference list. Undefined until the first lookup has ended. */
  #list: readonly NodeId[] | undefined
  #isLookingUp = false
  /** The group's part of the last assignment that this leader has trusted. */
  #assigned: readonly NodeId[] | undefined
  #beats = 0
  /**
   * The commit index at the last heartbeat, and at the one before. A member is `current` if its log
   * reaches the earlier of the two.
   */
  #commits: [number, number]
  /**
   * When the wait before a move of the leadership began (`STABLE_MS`). A review restarts the wait
   * if the voters are not the wanted ones yet, or if no move is wanted.
   */
  #calmSince: Millis
  /** This member's state is damaged, so it is leaving the group (`retire`). */
  #isRetiring = false
  #isContent = false

  constructor(init: ReconfigurationInit) {
    this.#init = init
    this.#commits = [init.leader.commit, init.leader.commit]
    this.#calmSince = init.now()
    this.#lookUp()
  }

  /** Whether the last review has left nothing to do. */
  get mayQuiesce(): boolean {
    return this.#isContent
  }

  beat(): void {
    this.#commits = [this.#init.leader.commit, this.#commits[0]]
    this.#beats++
    // A node that has not repeated `stopping` for an election timeout is forgotten. By then it
    // counts as silent, or has restarted.
    for (const [node, { at }] of this.#stopping)
      if (this.#init.now() - at > this.#init.options.electionMs) this.#stopping.delete(node)
    this.#lookUp()
    this.#review()
    this.#yieldIfStalled()
  }

  /** Gives up the leadership if this node is stalled, and another can take over. */
  #yieldIfStalled(): void {
    const { leader, member: own } = this.#init
    const stall = this.#stallOf(own)
    if (stall === undefined || !leader.isFresh) return
    if (stall === 'sandbox') {
      if (!leader.isHandingOver) this.#transferLeadership()
      return
    }
    // The disk is stalled, so the leader resigns instead of handing over: a handover would wait for
    // the disk. This member's vote would wait too, so it resigns only if the others have a majority
    // without it.
    const canVote = (member: MemberId): boolean =>
      this.#answers(member) && this.#stallOf(member) !== 'disk'
    if (isMajority(leader.members, canVote)) leader.resign(this.#others.filter(canVote))
  }

  #stallOf(member: MemberId): StalledPart | undefined {
    return this.#init.placement.stallOf?.(nodeOf(member))
  }

  /**
   * Called at each flush of the group. Continues a change of the members that is in progress, so
   * that its next step need not wait for a heartbeat.
   */
  poke(): void {
    const { members, followers } = this.#init.leader
    // The leader is a voter but no follower. So if there are as many followers as voters, some
    // follower is not a voter: it is being added or removed.
    if (members.isForming || followers.size >= members.voters.length) this.#review()
  }

  stateOf(member: MemberId): MemberState {
    const follower = this.#init.leader.followers.get(member)
    if (follower === undefined) return member === this.#init.member ? 'current' : 'lost'
    if (follower.isLost) return 'lost'
    if (this.#silence(member) > this.#init.options.electionMs) return 'silent'
    return follower.match >= Math.max(1, this.#commits[1]) ? 'current' : 'behind'
  }

  isMember(node: NodeId): boolean {
    return [...this.#init.leader.followers.keys()].some((member) => nodeOf(member) === node)
  }

  invites(node: NodeId): boolean {
    return this.#newcomers.has(node)
  }

  /**
   * An invited node has created its member, which now gets the log as a follower without a vote.
   */
  joined(member: MemberId): void {
    const { leader } = this.#init
    const newcomer = this.#newcomers.get(nodeOf(member))
    if (this.#dismissed.has(member) || leader.followers.get(member)?.isLost)
      return this.#dismiss(member)
    // A second answer to one invitation is ignored. If the node has another member by now, it will
    // report the first member as vacant, and be invited again.
    if (newcomer === undefined || newcomer.member !== undefined) return
    newcomer.member = member
    leader.add(member)
  }

  /** The member's node reports that it no longer has this member. */
  vacant(member: MemberId): void {
    const follower = this.#init.leader.followers.get(member)
    if (follower !== undefined) follower.isLost = true
  }

  /**
   * A member reports that it hears from no leader. It is dismissed unless it belongs to the group
   * or is being invited.
   */
  stray(member: MemberId): void {
    const { leader, member: own } = this.#init
    const isInvited = this.#newcomers.has(nodeOf(member)) && !this.#dismissed.has(member)
    if (!leader.isSettled || member === own || leader.followers.has(member) || isInvited) return
    if (!this.#isNeededAsWitness(member)) this.#dismiss(member)
  }

  /**
   * The node is about to stop. A voter is excused if the group keeps a majority without it, or
   * cannot replace it.
   */
  stopping(node: NodeId): void {
    const { leader, self, now, send } = this.#init
    const newcomer = this.#newcomers.get(node)
    if (newcomer !== undefined) newcomer.hasDeclined = true
    if (node === self || this.isMember(node)) {
      leader.unquiesce()
      if (!leader.isFresh) return
      const isExcused = this.#stopping.get(node)?.isExcused === true || this.#mayExcuse(node)
      this.#stopping.set(node, { at: now(), isExcused })
      if (isExcused) return send(node, { type: 'excused', term: leader.term })
    } else if (newcomer === undefined) return
    this.#review()
  }

  /** Whether a stopping voter may go: the others have a majority, or no node can replace it. */
  #mayExcuse(node: NodeId): boolean {
    const { leader, placement } = this.#init
    const voters = leader.members.voters.map(nodeOf)
    if (!leader.isSettled || !voters.includes(node)) return false
    const remains = (member: MemberId): boolean =>
      nodeOf(member) !== node &&
      this.stateOf(member) === 'current' &&
      !this.#isExcused(member) &&
      !placement.isDown?.(nodeOf(member))
    const isSuccessor = (other: NodeId): boolean => {
      const member = this.#newcomers.get(other)?.member
      if (voters.includes(other) || this.#isLeaving(other)) return false
      return !this.#isAbsent(other) && !(member !== undefined && this.#isFull(member))
    }
    return (
      isMajority(leader.members, remains) ||
      placement.isMisfit() ||
      this.#list?.some(isSuccessor) === false
    )
  }

  #isExcused(member: MemberId): boolean {
    return this.#stopping.get(nodeOf(member))?.isExcused === true
  }

  #isLeaving(node: NodeId): boolean {
    return this.#init.placement.hasLeft(node) || this.#stopping.get(node)?.isExcused === false
  }

  /**
   * Begins to leave the group, because this member's state is damaged. The node is later invited
   * again as a newcomer. Returns false if the group has no other voter.
   */
  retire(): boolean {
    if (this.#others.length === 0) return false
    if (!this.#isRetiring) this.#init.counts.add('seatsLost')
    this.#isRetiring = true
    return true
  }

  /**
   * Called when an event has failed with this error code. If another voter's node has a higher
   * limit behind that code, hands the leadership to it and returns true.
   */
  yieldFor(code: string): boolean {
    const { leader, allowances } = this.#init
    const lead = (member: MemberId): number => allowances.lead(nodeOf(member), code)
    // A strict successor might refuse the same event for another limit, and hand it back.
    const strict = (member: MemberId): number =>
      Number(allowances.isStrict(nodeOf(member), this.#list ?? []))
    const [successor] = this.#others
      .filter((member) => lead(member) > 0 && this.#mayLead(member))
      .sort((a, b) => strict(a) - strict(b) || lead(b) - lead(a))
    if (successor !== undefined && !leader.isHandingOver) leader.handOver(successor)
    return successor !== undefined
  }

  /**
   * Whether a retiring leader needs this follower in order to leave the group: without it, the
   * current voters lack a majority before or after the leader's removal.
   */
  needsToRetire(follower: MemberId): boolean {
    const { members } = this.#init.leader
    const helps = (member: MemberId): boolean =>
      member !== follower && this.stateOf(member) === 'current'
    const isSpared = isMajority(members, helps) && isMajority({ voters: this.#others }, helps)
    return isVoter(members, follower) && !isSpared
  }

  /** The voters other than this member, without those that are lost. */
  get #others(): MemberId[] {
    const { leader, member: own } = this.#init
    return leader.members.voters.filter(
      (member) => member !== own && this.stateOf(member) !== 'lost'
    )
  }

  #lookUp(): void {
    const { assignment, placement, group, allowances, inform } = this.#init
    assignment.renew()
    if (this.#isLookingUp) return
    this.#isLookingUp = true
    placement.list(group, (list) => {
      this.#isLookingUp = false
      this.#list = list
      if (list.some((node) => allowances.differs(node))) for (const node of list) inform(node)
    })
  }

  /**
   * Compares the voters with the wanted members, and takes the next step: invite, dismiss, change
   * the voters, or hand over the leadership.
   */
  #review(): void {
    const { leader, counts, now, placement, assignment, group } = this.#init
    this.#isContent = false
    if (this.#list === undefined || !leader.isSettled || leader.isHandingOver) return
    const { voters, isForming } = leader.members
    // A misfit normally leaves the choice of members to another leader. A group with one voter has
    // nobody to hand over to yet, so even a misfit invites the first members.
    const needsFirstMembers = isForming && voters.length === 1 && this.#init.options.quorum.n > 1
    if (placement.isMisfit() && !this.#isRetiring && !needsFirstMembers)
      return this.#passOnAsMisfit()
    if (isForming || this.#trustsAssignment) this.#assigned = assignment.of(group)
    if (isForming && this.#assigned === undefined) return
    const wanted = this.#isRetiring ? this.#others : this.#wanted(this.#ranked(this.#list))
    this.#dismissUnneeded()
    // If the voters are the wanted ones (`isRight`), only the leadership may have to move.
    // Otherwise they are changed once all newcomers have caught up, and only if a majority of the
    // new voters answers and is not about to stop.
    const isReady = (member: MemberId | undefined): member is MemberId =>
      member !== undefined && (voters.includes(member) || this.stateOf(member) === 'current')
    const isRight =
      wanted.length === voters.length && voters.every((member) => wanted.includes(member))
    if (isRight && isForming) this.#finishForming()
    else if (isRight) return this.#spread(wanted[0] as MemberId)
    else if (
      wanted.every(isReady) &&
      isMajority({ voters: wanted }, (member) => this.#answers(member) && !this.#isExcused(member))
    ) {
      counts.add('memberChanges')
      leader.reconfigure(wanted)
    }
    // A retiring leader is stuck here: the other members have no majority without it, and it cannot
    // give a newcomer an intact snapshot. Another leader can, so it hands over.
    else if (this.#isRetiring) this.#transferLeadership()
    this.#calmSince = now()
    leader.unquiesce()
  }

  /**
   * Whether this leader may act on the assignment. A node that has just become the leader may have
   * stale preference lists, and acting on them would undo what the last leader has done.
   */
  get #trustsAssignment(): boolean {
    return this.#beats >= FRESH_BEATS && this.#init.assignment.isSteady
  }

  /**
   * The preference list in the order in which its nodes are wanted: the assigned nodes first, and
   * slow nodes last. Until the assignment is known, the voters keep their places. Nor does a voter
   * make way for a node that is not yet likely to stay (`hasProved`): two such nodes that leave
   * would take the group's majority with them.
   */
  #ranked(list: readonly NodeId[]): NodeId[] {
    const { leader, placement, options } = this.#init
    const voters = leader.members.voters.map(nodeOf)
    const isWelcome = (node: NodeId): boolean =>
      voters.includes(node) ||
      ((leader.members.isForming === true || placement.hasProved(node)) && !this.#isSlow(node))
    const assigned = this.#assigned ?? voters
    const first = assigned.every(isWelcome) ? assigned : [...assigned.filter(isWelcome), ...voters]
    // One of these may be from outside the preference list (assignment.ts). Any further one that is
    // not on the list is dropped.
    const outsider = mayHaveOutsider(options.quorum.n) && first.find((node) => !list.includes(node))
    const listed = first.filter((node) => node === outsider || list.includes(node))
    const welcome = [...new Set([...listed, ...list.filter(isWelcome)])]
    const preferred = this.#onSeveralMachines(this.#notAllStrict(welcome, list))
    return [...new Set([...preferred, ...welcome, ...list])]
  }

  /**
   * Reorders `nodes` so that the group has a member that is not strict (allowances.ts). If the
   * first N nodes that answer are all strict, the next node that is not strict goes first, and so
   * becomes the leader. It replaces a node of its own zone. Absent nodes stay ahead of it, so that
   * they are still invited.
   */
  #notAllStrict(nodes: readonly NodeId[], list: readonly NodeId[]): readonly NodeId[] {
    const { allowances, placement, options } = this.#init
    if (!nodes.some((node) => allowances.differs(node))) return nodes
    const absent = nodes.filter((node) => this.#isLeaving(node) || this.#isAbsent(node))
    const usable = nodes.filter((node) => !absent.includes(node))
    const first = usable.slice(0, options.quorum.n)
    if (!first.every((node) => allowances.isStrict(node, list))) return nodes
    const sites = placement.sites?.()
    for (const node of usable) {
      const replaced = first.findLast((other) => sites?.get(other)?.zone === sites?.get(node)?.zone)
      if (replaced !== undefined && !allowances.isStrict(node, list))
        return [...absent, node, ...usable.filter((other) => other !== node && other !== replaced)]
    }
    return nodes
  }

  /** Whether the node's member is silent, or the node has not answered its invitation in time. */
  #isAbsent(node: NodeId): boolean {
    const { leader } = this.#init
    const members = [...leader.followers.keys()].filter((member) => nodeOf(member) === node)
    if (members.length > 0) return !members.some((member) => this.#answers(member))
    return this.#isPassedOver(node)
  }

  /**
   * Whether the leader has given up waiting for an invited node: the node has declined, or has not
   * answered in time. While a member is stopping, a node that is down is passed over at once.
   */
  #isPassedOver(node: NodeId): boolean {
    const { placement, now } = this.#init
    const { invitedAt = now(), hasDeclined = false } = this.#newcomers.get(node) ?? {}
    if (this.#stopping.size > 0 && placement.isDown?.(node)) return true
    return hasDeclined || now() - invitedAt >= INVITATION_MS
  }

  /**
   * Keeps only the first nodes of each machine: no more than the group can lose at once, but at
   * least one.
   */
  #onSeveralMachines(nodes: readonly NodeId[]): NodeId[] {
    const { placement, options } = this.#init
    const most = Math.max(1, failuresSurvived(options.quorum.n))
    const machines = Map.groupBy(nodes, (node) => placement.machineOf?.(node) ?? node)
    const first = new Set(machines.values().flatMap((some) => some.slice(0, most)))
    return nodes.filter((node) => first.has(node))
  }

  /**
   * The members that should vote. It invites the nodes that have no member yet, and `undefined`
   * stands for one whose answer is still awaited. Members are chosen in this order: the first nodes
   * of the list that answer, silent voters that are expected back, other voters, and leaving voters
   * that are still needed.
   */
  #wanted(list: readonly NodeId[]): (MemberId | undefined)[] {
    const { leader, options } = this.#init
    const { n } = options.quorum
    const intact = leader.members.voters.filter((member) => this.stateOf(member) !== 'lost')
    const voters = intact.filter((member) => !this.#isLeaving(nodeOf(member)))
    const expected = voters.filter(
      (member) => !this.#answers(member) && this.#isExpectedBack(member)
    )
    const wanted: (MemberId | undefined)[] = []
    const invited = new Set<NodeId>()
    for (const node of list) {
      if (wanted.length + expected.length >= n) break
      const voter = voters.find((member) => nodeOf(member) === node)
      if (voter === undefined && !this.#isLeaving(node)) {
        invited.add(node)
        wanted.push(...this.#invite(node))
      } else if (voter !== undefined && this.#answers(voter)) wanted.push(voter)
    }
    for (const node of this.#newcomers.keys()) if (!invited.has(node)) this.#newcomers.delete(node)
    // A voter is not removed merely because nobody can replace it.
    const rest = voters.filter((member) => !wanted.includes(member) && !expected.includes(member))
    rest.sort((a, b) => this.#silence(a) - this.#silence(b))
    const staying = [...wanted, ...expected, ...rest].slice(0, n)
    const leaving = intact.filter((member) => !voters.includes(member))
    const isSuccessorMissing = [...invited].some(
      (node) => !staying.some((member) => member && nodeOf(member) === node)
    )
    // Voters whose nodes are leaving stay as far as needed to fill the group up to `size`:
    // - While an invited successor is missing, `size` is the group's present size.
    // - If there is no successor at all, it is the smallest size that survives as many failures,
    //   such as 3 for 4. A leaving node that is down is then of no use.
    const size = isSuccessorMissing ? intact.length : 2 * failuresSurvived(intact.length) + 1
    const needed = leaving
      .filter(
        (member) => this.#answers(member) || (isSuccessorMissing && this.#isExpectedBack(member))
      )
      .sort((a, b) => Number(this.#answers(b)) - Number(this.#answers(a)))
    return [...staying, ...needed.slice(0, Math.max(0, Math.min(n, size) - staying.length))]
  }

  #isExpectedBack(member: MemberId): boolean {
    const { placement, replaceAfterMs, ringReplaceAfterMs } = this.#init.options
    return this.#silence(member) < (placement === 'ring' ? ringReplaceAfterMs : replaceAfterMs)
  }

  /**
   * Invites a node, or repeats the invitation with backoff. Returns what the node adds to the
   * wanted members: `[member]` once it has joined, `[undefined]` while its answer is awaited, and
   * `[]` if it is passed over.
   */
  #invite(node: NodeId): (MemberId | undefined)[] {
    const { leader, now, send } = this.#init
    const newcomer = this.#newcomers.get(node) ?? { invitedAt: now(), nextInvitationAt: 0 }
    this.#newcomers.set(node, newcomer)
    const { member, invitedAt } = newcomer
    if (member !== undefined && this.stateOf(member) !== 'lost')
      return this.stateOf(member) === 'current' || (this.#answers(member) && !this.#isFull(member))
        ? [member]
        : []
    newcomer.member = undefined
    if (now() >= newcomer.nextInvitationAt) {
      newcomer.nextInvitationAt =
        now() + Math.min(LONGEST_INVITATION_MS, Math.max(100, (now() - invitedAt) / 2))
      send(node, { type: 'invite', term: leader.term })
    }
    return this.#isPassedOver(node) ? [] : [undefined]
  }

  /** Dismisses the members that neither vote nor are about to, and are not needed as witnesses. */
  #dismissUnneeded(): void {
    const { members, followers } = this.#init.leader
    const voters = allVoters(members)
    for (const member of followers.keys()) {
      if (voters.includes(member) || this.#newcomers.get(nodeOf(member))?.member === member)
        continue
      if (this.stateOf(member) !== 'lost' && this.#isNeededAsWitness(member)) continue
      followers.delete(member)
      this.#dismiss(member)
    }
  }

  /**
   * Whether a former member must not be dismissed yet. On an open network, a voter that has missed
   * a change believes a new voter only if a witness names it (witnesses.ts). If the leader is lost,
   * the former member may be the only such witness.
   */
  #isNeededAsWitness(former: MemberId): boolean {
    const { leader, mayExport } = this.#init
    const areTrusted = leader.members.voters.every((voter) => mayExport(nodeOf(voter)))
    return !areTrusted && !leader.areMembersKnown && !this.#isLeaving(nodeOf(former))
  }

  #dismiss(member: MemberId): void {
    const { leader, send } = this.#init
    if (this.#dismissed.size >= DISMISSED_MEMBERS && !this.#dismissed.has(member)) return
    this.#dismissed.add(member)
    send(nodeOf(member), { type: 'dismiss', member, term: leader.term })
  }

  /**
   * Lets a new group begin to serve. It needs a second voter for that (unless N is 1), or it would
   * acknowledge writes with a single copy. After a recovery one voter is enough, because an
   * operator has asked for it.
   */
  #finishForming(): void {
    const { leader, options, epoch } = this.#init
    const { voters } = leader.members
    if (voters.length >= Math.min(2, options.quorum.n) || epoch > 0) leader.append([], { voters })
  }

  /**
   * Hands the leadership to the next voter, because this node's N is not the cluster's and another
   * leader has to decide on the members. The voters get it in turn, because they may be misfits
   * too. In case all are, a leader that got the leadership this way first lets the group serve for
   * `STABLE_MS`.
   */
  #passOnAsMisfit(): void {
    const { leader, member: own, predecessor, now } = this.#init
    const { voters, isForming } = leader.members
    if (predecessor !== undefined && isForming && voters.length > 1) return this.#finishForming()
    if (predecessor !== undefined && now() - this.#calmSince < STABLE_MS) return
    const at = voters.indexOf(own)
    this.#transferLeadership([...voters.slice(at + 1), ...voters.slice(0, at)])
  }

  #transferLeadership(candidates = this.#others): void {
    const successor = candidates.find((member) => this.#isFit(member))
    if (successor !== undefined) this.#init.leader.handOver(successor)
  }

  /**
   * Hands the leadership to the first wanted member once the group has been stable for a while.
   * That spreads the leaders over the nodes.
   */
  #spread(first: MemberId): void {
    const { leader, member: own, predecessor, allowances, now } = this.#init
    if (!this.#trustsAssignment) return
    // The leadership does not go back to a member that has just handed it over and has lower limits
    // than this one (`yieldFor`).
    const hasYielded = first === predecessor && allowances.isStrict(nodeOf(first), [nodeOf(own)])
    const isMoved =
      first !== own && this.#mayLead(first) && !hasYielded && !this.#isSlow(nodeOf(first))
    this.#isContent = !isMoved && this.#newcomers.size === 0
    // A handover would interrupt the HTTP requests of workflows, so it waits as long as one may
    // take by default.
    const waitMs = isMoved && this.#init.hasRequests() ? REQUEST_TIMEOUT_MS : STABLE_MS
    if (isMoved && now() - this.#calmSince < waitMs) return
    this.#calmSince = now()
    if (isMoved) leader.handOver(first)
  }

  #mayLead(member: MemberId): boolean {
    return this.#isFit(member) && !this.#isFull(member)
  }

  #isFit(member: MemberId): boolean {
    return this.stateOf(member) === 'current' && this.#stallOf(member) === undefined
  }

  #isSlow(node: NodeId): boolean {
    return isSlow(this.#init.clocks, this.#init.options, node)
  }

  #isFull(member: MemberId): boolean {
    const follower = this.#init.leader.followers.get(member)
    return follower !== undefined && hasFullDisk(follower)
  }

  #answers(member: MemberId): boolean {
    const state = this.stateOf(member)
    return state === 'current' || state === 'behind'
  }

  #silence(member: MemberId): Millis {
    const { leader, now } = this.#init
    return now() - (leader.followers.get(member)?.heardAt ?? now())
  }
}

/** The most entries of `#dismissed`. Only a hostile node that invents members can fill it. */
const DISMISSED_MEMBERS = 10_000
