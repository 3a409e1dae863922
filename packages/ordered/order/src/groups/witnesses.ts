// Decides which nodes may speak for a Raft group on an open network. Raft believes every sender, so
// any node could otherwise pose as a leader. It could then overwrite the members' logs, and answer
// the nodes of clients.
//
// A member believes its group's voters. While it hears a leader, it believes nobody else. All other
// cases are decided by the witnesses: the other nodes of the group's preference list that have a
// member. A witness "names" the nodes that it knows as voters or as the leader. A node is believed
// if at least as many witnesses name it as object to it by not naming it.
//
// A witness without a leader may be a former member, so it objects only for as long as an election
// takes. Even so, while any node has a member, some witness has to name the sender, since a real
// leader has followers. A message that arrives before the verdict is dropped, and its sender
// retries.
//
// If no witness has a member, the group is new, or all its members are down. Then only its creator
// is believed, or a node on its preference list. For ten minutes after this node has first learned
// of the groups, it accepts any node as a possible creator (../order.ts).
import { LruMap, type Millis } from '@halley/basics'
import { type NodeId, TRANSITION_MS } from '@halley/model'
import type { GroupStatus } from '../group-messages.ts'
import { allVoters, failuresSurvived, nodeOf } from '../raft/members.ts'
import type { Raft } from '../raft/raft.ts'
import type { NodeParts } from '../shared-parts.ts'

export interface WitnessesInit extends Pick<NodeParts, 'self' | 'now'> {
  readonly options: Pick<NodeParts['options'], 'electionMs' | 'heartbeatMs' | 'quorum'>
  readonly placement: Pick<NodeParts['placement'], 'list'>
  /** This node's member of the group, if it has one. */
  readonly memberOf: (group: number) => Raft | undefined
  /**
   * Whether the node may have created the groups. The creator is at first their only member, even
   * if it is on no group's preference list.
   */
  readonly mayBeCreator: (node: NodeId) => boolean
  /** Asks the node for its status in the group. */
  readonly ask: (node: NodeId, group: number) => void
}

interface Witness {
  readonly firstAskedAt: Millis
  askedAt: Millis
  /**
   * The witness's answer, once it has come. `named`: its voters and its leader. `objects`: it
   * counts against the nodes that it does not name.
   */
  word?: {
    readonly named: readonly NodeId[]
    readonly isMember: boolean
    readonly objects: boolean
  }
  leaderlessSince?: Millis | undefined
}

/** What this node has found out from the witnesses of one group. */
interface Inquiry {
  usedAt: Millis
  list: readonly NodeId[] | undefined
  readonly witnesses: Map<NodeId, Witness>
}

/**
 * An inquiry is forgotten when nobody has needed it for this long. Senders repeat their messages
 * sooner.
 */
const INQUIRY_MS = 30_000

/** The most nodes that are believed in one group. No group has that many members. */
const BELIEVED = 64

/** The most entries of `#namedAt`. */
const SENDERS = 4_096

export class Witnesses {
  readonly #init: WitnessesInit
  /**
   * By group: the nodes that have passed the witnesses' verdict, or that a believed leader has
   * named (`led`), and until when that counts.
   */
  readonly #believed = new Map<number, LruMap<NodeId, Millis>>()
  /** By group and node: when the node last passed the verdict in `wasMember`. */
  readonly #namedAt = new LruMap<string, Millis>(SENDERS)
  /**
   * By group, the least recently used first: its preference list, once that is found, and what the
   * witnesses on it have said.
   */
  readonly #inquiries = new Map<number, Inquiry>()

  constructor(init: WitnessesInit) {
    this.#init = init
  }

  /** Whether the node may speak for the group. If that is not known yet, it asks the witnesses. */
  believes(group: number, node: NodeId): boolean {
    const { memberOf, now } = this.#init
    const member = memberOf(group)
    if (member !== undefined) {
      const { leaderId, leader, log } = member
      // The log now says who the members are. A former one, such as the group's creator, must not
      // be believed again when the leader is lost.
      if (leaderId !== undefined) this.#believed.delete(group)
      if (leaderId !== undefined && nodeOf(leaderId) === node) return true
      const members = leader?.followers.keys() ?? allVoters(log.configuration.members)
      for (const other of members) if (nodeOf(other) === node) return true
      if (leaderId !== undefined) return false
    }
    if (now() < (this.#believed.get(group)?.get(node) ?? Number.NEGATIVE_INFINITY)) return true
    if (!this.#isNamed(group, node)) return false
    this.#believed
      .getOrInsertComputed(group, () => new LruMap(BELIEVED))
      .set(node, now() + TRANSITION_MS)
    return true
  }

  /**
   * Whether the node is a member of the group, or lately was. It is stricter than `believes` when
   * all members are down: the node must then be on the preference list, or be named by a witness.
   */
  wasMember(group: number, node: NodeId): boolean {
    const { memberOf, now } = this.#init
    if (memberOf(group)?.leaderId !== undefined) return this.believes(group, node)
    const name = `${group} ${node}`
    if (now() - (this.#namedAt.get(name) ?? Number.NEGATIVE_INFINITY) < TRANSITION_MS) return true
    if (!this.#isNamed(group, node)) return false
    const { list = [], witnesses } = this.#inquiries.get(group) as Inquiry
    if (!list.includes(node) && !witnesses.values().some(({ word }) => word?.named.includes(node)))
      return false
    this.#namedAt.set(name, now())
    return true
  }

  /**
   * A believed node has said that it leads the group. From now on, only that leader and the voters
   * in its status are believed.
   */
  led(group: number, leader: NodeId, status: GroupStatus): void {
    const believed = new LruMap<NodeId, Millis>(BELIEVED)
    for (const node of [leader, ...namedIn(status)])
      believed.set(node, this.#init.now() + TRANSITION_MS)
    this.#believed.set(group, believed)
  }

  /** Records a witness's answer. */
  heard(group: number, node: NodeId, status: GroupStatus | undefined): void {
    const { now, options } = this.#init
    const witness = this.#inquiries.get(group)?.witnesses.get(node)
    if (witness === undefined) return
    const isMember = status?.member !== undefined && status.members.voters.length > 0
    witness.leaderlessSince =
      isMember && status.leader === undefined ? (witness.leaderlessSince ?? now()) : undefined
    // A witness stops objecting once it has had no leader for three election timeouts.
    const objects = isMember && now() - (witness.leaderlessSince ?? now()) < 3 * options.electionMs
    witness.word = { named: isMember ? namedIn(status) : [], isMember, objects }
  }

  /**
   * The witnesses' verdict, by the rule in the header. It is false while answers are awaited,
   * unless enough witnesses for a majority name the node.
   */
  #isNamed(group: number, node: NodeId): boolean {
    const { self, options, now, memberOf, mayBeCreator } = this.#init
    const inquiry = this.#inquiryInto(group)
    if (inquiry.list === undefined) return false
    const others = inquiry.list.filter((other) => other !== self && other !== node)
    const witnesses = others.map((other) => this.#ask(group, inquiry, other))
    const pro = witnesses.filter(({ word }) => word?.named.includes(node)).length
    const contra = witnesses.filter(
      ({ word }) => word?.objects && !word.named.includes(node)
    ).length
    const isAwaited = ({ word, firstAskedAt }: Witness): boolean =>
      word === undefined && now() - firstAskedAt < 2 * options.heartbeatMs
    // If no witness names the node, it is believed only if no member is known at all, and it is on
    // the list or may be the creator. N = 1 is exempt: its leader has no followers that could name
    // it.
    if (pro === 0 && options.quorum.n > 1) {
      const hasVoters = (memberOf(group)?.log.configuration.members.voters.length ?? 0) > 0
      if (hasVoters || witnesses.some(({ word }) => word?.isMember)) return false
      if (!inquiry.list.includes(node) && !mayBeCreator(node)) return false
    }
    // `pro` witnesses name the node, and `contra` object. More than `failuresSurvived` of them make
    // a majority of N together with the node itself, so no further answer is awaited.
    return pro >= contra && (pro > failuresSurvived(options.quorum.n) || !witnesses.some(isAwaited))
  }

  #inquiryInto(group: number): Inquiry {
    const { placement, now } = this.#init
    for (const [other, { usedAt }] of this.#inquiries) {
      if (now() - usedAt < INQUIRY_MS) break
      this.#inquiries.delete(other)
    }
    const inquiry = this.#inquiries.get(group) ?? {
      usedAt: 0,
      list: undefined,
      witnesses: new Map()
    }
    inquiry.usedAt = now()
    this.#inquiries.delete(group)
    this.#inquiries.set(group, inquiry)
    placement.list(group, (list) => {
      inquiry.list = list
      for (const node of inquiry.witnesses.keys())
        if (!list.includes(node)) inquiry.witnesses.delete(node)
    })
    return inquiry
  }

  /** Asks at most once in a heartbeat. */
  #ask(group: number, { witnesses }: Inquiry, node: NodeId): Witness {
    const { options, now, ask } = this.#init
    const witness = witnesses.getOrInsertComputed(node, () => ({
      firstAskedAt: now(),
      askedAt: -Infinity
    }))
    if (now() - witness.askedAt >= options.heartbeatMs) {
      witness.askedAt = now()
      ask(node, group)
    }
    return witness
  }
}

function namedIn({ members, leader }: GroupStatus): NodeId[] {
  return [...allVoters(members).map(nodeOf), ...(leader === undefined ? [] : [leader])]
}
