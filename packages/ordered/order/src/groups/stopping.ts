// Delays a node's orderly stop until none of its groups needs it for a majority.
//
//   member ── stopping ──► leader     repeated until the node stops
//   member ◄── excused ─── leader     the others have a majority without it, or no node can replace
//                                     it. It keeps its vote, as for a restart
//   member ◄── dismiss ─── leader     otherwise, once another node has taken its place
//
// The leader decides (reconfiguration.ts), because two members that stop together would each count
// on the other.

import type { Millis } from '@halley/basics'
import { HANDOVER_AT_MOST_MS, type NodeId } from '@halley/model'
import type { Send } from '../group-messages.ts'
import { isMajority, isVoter, nodeOf } from '../raft/members.ts'
import type { NodeParts } from '../shared-parts.ts'
import type { LocalGroups } from './local-groups.ts'

export interface StoppingInit extends Pick<NodeParts, 'options' | 'placement' | 'now'> {
  readonly groups: () => LocalGroups | undefined
  readonly send: Send
  /** Called when the node may stop. `left`: the groups that still need it, if time has run out. */
  readonly done: (left: number) => void
}

export class Stopping {
  deadline: Millis = 0
  readonly #init: StoppingInit
  readonly #until: Millis
  /** The preference list of each group, or undefined while it is looked up. */
  readonly #lists = new Map<number, readonly NodeId[] | undefined>()
  /** The term in which each group has excused this node. The excuse ends with that term. */
  readonly #excusedIn = new Map<number, number>()
  #askAt: Millis = 0
  #isDone = false

  constructor(init: StoppingInit) {
    this.#init = init
    this.#until = init.now() + HANDOVER_AT_MOST_MS
  }

  excused(from: NodeId, group: number, term: number): void {
    if (from !== this.#leaderOf(group)) return
    this.#excusedIn.set(group, term)
    this.#wake()
  }

  tick(): void {
    const { now, options, groups, done } = this.#init
    if (now() < this.deadline) return
    const all = Array.from({ length: groups()?.groupSet?.groups ?? 0 }, (_, group) => group)
    const left = all.filter((group) => this.#isNeededBy(group)).length
    if (left === 0 || now() >= this.#until) {
      this.#isDone = true
      this.deadline = Number.POSITIVE_INFINITY
      return done(left)
    }
    if (now() >= this.#askAt) {
      this.#askAt = now() + options.heartbeatMs
      for (const group of all) this.tell(this.#leaderOf(group), group, groups()?.epochOf(group))
    }
    this.deadline = this.#askAt
  }

  #wake(): void {
    if (!this.#isDone) this.deadline = this.#init.now()
  }

  /** Tells a leader that this node is stopping. That also declines an invitation. */
  tell(leader: NodeId | undefined, group: number, epoch = 0): void {
    if (leader !== undefined) this.#init.send(leader, { type: 'stopping', group, epoch })
  }

  /** Whether the group may lose its majority if this node stops, and waiting can prevent that. */
  #isNeededBy(group: number): boolean {
    const { placement, options } = this.#init
    const groups = this.#init.groups()
    const raft = groups?.groupOf(group)?.raft
    if (groups === undefined || raft === undefined || this.#excusedIn.get(group) === raft.term)
      return false
    const { members } = raft.log.configuration
    // Waiting is of no use if the group has lost its majority already, or if its preference list
    // has no spare node that could take this one's place.
    if (!isMajority(members, (member) => !placement.isDown?.(nodeOf(member)))) return false
    const voters = (members.outgoing ?? members.voters).map(nodeOf)
    const isSpare = (node: NodeId): boolean => !voters.includes(node) && !placement.isDown?.(node)
    if (this.#listOf(group)?.some(isSpare) === false) return false
    if (this.#leaderOf(group) !== undefined) return true
    // The group has no leader. A voter waits for an election as long as a request would. A former
    // member waits only briefly for its dismissal, since none comes if it is kept as a witness.
    return (
      groups.leaderlessMs(group) <
      (isVoter(members, raft.id) ? options.requestTimeoutMs : options.electionMs)
    )
  }

  #listOf(group: number): readonly NodeId[] | undefined {
    if (!this.#lists.has(group)) {
      this.#lists.set(group, undefined)
      this.#init.placement.list(group, (list) => {
        this.#lists.set(group, list)
        this.#wake()
      })
    }
    return this.#lists.get(group)
  }

  #leaderOf(group: number): NodeId | undefined {
    const leader = this.#init.groups()?.groupOf(group)?.raft.leaderId
    return leader && nodeOf(leader)
  }
}
