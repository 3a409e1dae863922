// A status poll asks the nodes for the state of all Raft groups. It is read-only, and is used for
// `halley health`, for listings, and before the groups are first created or forcibly recovered.
//
// `router.find` asks all nodes that may know a group, and each answers with a message `found`. Only
// the leader's status has `leading`. A member's id is its node's id and a random number that is
// stored with the log. So a node that has lost its disk answers, but not as that member. A member
// is `current` if it answers and has the log, `behind` while it catches up, `silent` without an
// answer, and `lost` if its node no longer has it.
import type { Millis } from '@halley/basics'
import { type NodeId, revisionAt } from '@halley/model'
import type { GroupSet } from '../disk/layout.ts'
import type { GroupMessageOf, GroupStatus, MemberState } from '../group-messages.ts'
import type { Backlog } from '../outbox/format.ts'
import { allVoters, isMajority, nodeOf } from '../raft/members.ts'
import { isBehind } from '../raft/raft.ts'
import type { Router } from './router.ts'

export interface GroupMember {
  /** The id of the member's node. */
  readonly node: NodeId
  /**
   * `current`: it answers and has the log. `behind`: it is catching up. `silent`: it does not
   * answer. `lost`: its node no longer has the member.
   */
  readonly state: MemberState
}

export interface GroupView {
  /** The number of the group. */
  readonly group: number
  /**
   * - `serving`
   * - `forming`: it is new, and waits for more members
   * - `electing`: a majority answers, but has no leader at the moment
   * - `lost`: no majority answers
   */
  readonly state: 'serving' | 'forming' | 'electing' | 'lost'
  /** The id of the node that leads the group. Absent if there is no leader. */
  readonly leader?: NodeId
  /** The members of the group. */
  readonly members: readonly GroupMember[]
  /** While the members change: those before. The group needs a majority of both. */
  readonly outgoing?: readonly GroupMember[]
  /**
   * The revision of the last entry in the longest log that was found; 0 if no node has one to
   * continue from.
   */
  readonly revision: number
  /** The node with that log. A recovery continues from there. */
  readonly survivor?: NodeId
  /** The group's epoch, which rises with each forced recovery. The API calls it `era`. */
  readonly era: number
  /** Present if messages or webhooks wait. */
  readonly outbox?: Backlog
}

interface Report {
  readonly node: NodeId
  readonly epoch: number
  readonly status: GroupStatus
}

interface Poll {
  /** Undefined until the group's nodes are looked up. */
  asked: readonly NodeId[] | undefined
  readonly answers: Map<NodeId, GroupMessageOf<'found'>>
}

export interface StatusPollInit {
  readonly router: Router
  readonly groupSet: () => GroupSet | undefined
  readonly now: () => Millis
  /** Whether the node is believed without being a member. In a private cluster every node is. */
  readonly isTrusted: (node: NodeId) => boolean
  /**
   * The position of a log entry (../objects/revisions.ts). A status has only its index, so this is
   * undefined unless this node has a member of the group in that epoch.
   */
  readonly positionOf: (group: number, epoch: number, index: number) => number | undefined
}

/**
 * Nodes have this long to answer. They are asked again halfway, with the members that the first
 * answers have named.
 */
const STATUS_POLL_MS = 2_000

/**
 * With many groups they have longer. A node that is merely slow must not count as gone, since a
 * recovery may follow.
 */
const MS_PER_GROUP = 6

/**
 * A leader that was quiescent is asked again after this time, until it knows which members are
 * still there.
 */
const STALE_MS = 100

export class StatusPoll {
  readonly #init: StatusPollInit
  #polls = new Map<number, Poll>()
  /** The groups whose answers are not complete. */
  #open = new Set<number>()
  #waiting: ((groups: GroupView[]) => void)[] = []
  #endsAt: Millis = Number.POSITIVE_INFINITY
  #repeatsAt: Millis = Number.POSITIVE_INFINITY

  constructor(init: StatusPollInit) {
    this.#init = init
  }

  get deadline(): Millis {
    return Math.min(this.#endsAt, this.#repeatsAt)
  }

  /** `done` gets no groups if no node knows of any. */
  begin(done: (groups: GroupView[]) => void): void {
    if (this.#waiting.push(done) === 1) this.#restart()
  }

  /** The groups have just been created, so a running poll starts again with all of them. */
  created(): void {
    if (this.#waiting.length > 0) this.#restart()
  }

  found(from: NodeId, message: GroupMessageOf<'found'>): void {
    const poll = this.#polls.get(message.group)
    if (poll === undefined || poll.answers.size >= ANSWERS) return
    poll.answers.set(from, message)
    // A leader is "fresh" once it has heard from each follower, or waited for it, since the group
    // was last quiescent (idle, without heartbeats).
    if (message.status?.leading?.isFresh === false)
      this.#repeatsAt = Math.min(this.#repeatsAt, this.#init.now() + STALE_MS)
    this.#endIfComplete(message.group, poll)
  }

  tick(): void {
    const now = this.#init.now()
    if (now >= this.#endsAt) this.#end()
    else if (now >= this.#repeatsAt) {
      this.#repeatsAt = now + this.#limitMs / 2
      for (const [group, poll] of this.#polls) if (!isSettled(poll)) this.#ask(group, poll)
    }
  }

  // If this node knows of no groups yet, it asks only the nodes of group 0, which would know if the
  // groups exist.
  #restart(): void {
    const { groupSet, now } = this.#init
    this.#endsAt = now() + this.#limitMs
    this.#repeatsAt = now() + this.#limitMs / 2
    const groups = Array.from({ length: groupSet()?.groups ?? 1 }, (_, group) => group)
    this.#polls = new Map(groups.map((group) => [group, { asked: undefined, answers: new Map() }]))
    this.#open = new Set(groups)
    for (const [group, poll] of this.#polls) this.#ask(group, poll)
  }

  #ask(group: number, poll: Poll): void {
    this.#init.router.find(group, { creates: false }, (asked) => {
      poll.asked = asked
      this.#endIfComplete(group, poll)
    })
  }

  get #limitMs(): Millis {
    return Math.max(STATUS_POLL_MS, MS_PER_GROUP * (this.#init.groupSet()?.groups ?? 0))
  }

  #endIfComplete(group: number, poll: Poll): void {
    // A lookup may end after its poll.
    if (this.#polls.get(group) !== poll) return
    const isComplete =
      this.#init.groupSet() === undefined
        ? poll.asked?.every((node) => poll.answers.has(node))
        : isSettled(poll)
    if (isComplete) this.#open.delete(group)
    else this.#open.add(group)
    if (this.#open.size === 0) this.#end()
  }

  #end(): void {
    const polls = this.#init.groupSet() === undefined ? [] : [...this.#polls]
    const groups = polls.map(([group, poll]) => viewOf(group, poll, this.#init))
    this.#polls = new Map()
    this.#endsAt = Number.POSITIVE_INFINITY
    this.#repeatsAt = Number.POSITIVE_INFINITY
    for (const done of this.#waiting.splice(0)) done(groups)
  }
}

/** The most answers that are kept for one group. Fewer nodes are ever asked. */
const ANSWERS = 128

/**
 * Whether the leader has answered, and so has each member that it counts as current. The leader's
 * word alone is not enough, since it needs `electionMs` to notice that a member has stopped.
 */
function isSettled({ answers }: Poll): boolean {
  return [...answers.values()].some(
    ({ status }) =>
      status?.leading?.isFresh === true &&
      allVoters(status.members).every(
        (member, at) =>
          status.leading?.states[at] !== 'current' ||
          answers.get(nodeOf(member))?.status?.member === member
      )
  )
}

/** The answers, with the latest epoch and the longest log first. */
function reportsOf({ answers }: Poll): Report[] {
  const reports = [...answers].flatMap(([node, { epoch, status }]) =>
    status ? [{ node, epoch, status }] : []
  )
  const order = (a: Report, b: Report): number =>
    b.epoch - a.epoch ||
    Number(isBehind(a.status.last, b.status.last)) - Number(isBehind(b.status.last, a.status.last))
  return reports.sort(order)
}

/**
 * Whether the other nodes would follow `node` into a new epoch. On an open network a member
 * believes only its voters, and other nodes believe the members (../groups/witnesses.ts). A
 * recovery at a node that no member names as a voter would split the group for good.
 */
function isFollowed(node: NodeId, reports: readonly Report[]): boolean {
  const members = reports.filter(
    (other) => other.node !== node && other.status.member !== undefined
  )
  const voters = members.flatMap(({ status }) => allVoters(status.members))
  return voters.length === 0 || voters.some((voter) => nodeOf(voter) === node)
}

/**
 * Whether the log cannot hold any client's write. A new group accepts none before it has formed.
 * That says nothing about later epochs: a recovered group forms again, with its objects.
 */
function isBlank({ epoch, status }: Report): boolean {
  return epoch === 0 && (status.members.isForming === true || status.last.index === 0)
}

/**
 * The report with the log that a recovery would continue from: the longest log at a node that the
 * others would follow. If there is no such node, it is the longest log, unless all logs are blank.
 * Undefined means that a recovery begins the group empty, of which the operator is warned.
 */
function survivorOf(
  reports: readonly Report[],
  isTrusted: (node: NodeId) => boolean
): Report | undefined {
  const followed = reports.find(({ node }) => isTrusted(node) || isFollowed(node, reports))
  const chosen = followed ?? (reports.every(isBlank) ? undefined : reports[0])
  return chosen?.status.last.index === 0 ? undefined : chosen
}

function viewOf(group: number, poll: Poll, { isTrusted, positionOf }: StatusPollInit): GroupView {
  const all = reportsOf(poll)
  const reports = all.filter(({ epoch }) => epoch === all[0]?.epoch)
  const best = reports.find(({ status }) => status.leading !== undefined) ?? reports[0]
  if (best === undefined) return { group, state: 'lost', members: [], revision: 0, era: 0 }
  const { leading } = best.status
  // Without a leader, the list of members comes from a node that is still in the group. A former
  // member may have a longer log, but has no vote.
  const informant = leading ? best : reports.find(({ status }) => status.member !== undefined)
  const { members } = (informant ?? best).status
  const survivor = leading ? best : survivorOf(reports, isTrusted)
  // The leader's word counts unless it is `current`, which the member has to confirm by its own
  // answer (see `isSettled`).
  const stateOf = (member: string): MemberState => {
    const known = leading && (leading.states[allVoters(members).indexOf(member)] ?? 'silent')
    if (known !== undefined && known !== 'current') return known
    const answer = poll.answers.get(nodeOf(member))
    if (answer === undefined) return 'silent'
    return answer.status?.member === member ? 'current' : 'lost'
  }
  const shown = (ids: readonly string[]): GroupMember[] =>
    ids.map((member) => ({ node: nodeOf(member), state: stateOf(member) }))
  const leader =
    leading === undefined
      ? reports.find(({ status }) => status.leader !== undefined)?.status.leader
      : best.node
  const hasMajority = isMajority(members, (member) => stateOf(member) === 'current')
  const withLeader = members.isForming ? 'forming' : 'serving'
  const withoutLeader = hasMajority ? 'electing' : 'lost'
  const state = leader === undefined ? withoutLeader : withLeader
  const index = survivor?.status.last.index
  const position = index === undefined ? index : (positionOf(group, best.epoch, index) ?? index)
  return {
    group,
    state,
    ...(leader === undefined ? {} : { leader }),
    members: shown(members.voters),
    ...(members.outgoing === undefined ? {} : { outgoing: shown(members.outgoing) }),
    revision: position === undefined ? 0 : revisionAt(position, true),
    ...(survivor === undefined ? {} : { survivor: survivor.node }),
    era: best.epoch,
    ...(leading?.backlog === undefined ? {} : { outbox: leading.backlog })
  }
}
