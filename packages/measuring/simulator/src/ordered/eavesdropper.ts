// Reads the Raft messages that simulated nodes send each other, and checks Raft's safety properties
// from these alone (Ongaro's dissertation, figure 3.2). A violation shows here long before a client
// could see it. It also tells aims.ts what the leaders are doing, so that faults can be timed.

import type { Millis } from '@halley/basics'
import type { NodeId } from '@halley/model'
import { decodePacket, type GroupMessage, nodeOf } from '@halley/order'
import type { Violation } from '../check/story.ts'
import type { Aim } from '../plan/plan.ts'
import type { MemberChange } from './margins.ts'
import type { OrderedWay } from './ways.ts'

/** A message that a leader or a voter has just sent, as a trigger for a fault. */
export interface Moment {
  readonly is: Aim['on']
  readonly sender: NodeId
  readonly voters: readonly NodeId[]
  /** The voters that the last change of members has added. */
  readonly newcomers: readonly NodeId[]
}

type RaftEnvelope = GroupMessage & { readonly type: 'raft' }
type Vote = RaftEnvelope['rpc'] & { readonly type: 'vote' | 'voted' }
type Append = RaftEnvelope['rpc'] & { readonly type: 'append' }

/** What the messages of one term's leader have revealed. */
interface LeaderTerm {
  readonly member: string
  /** By index: the term of each entry that the leader has not yet declared committed. */
  readonly open: Map<number, number>
  lastIndex: number
  /** The commit index in the leader's first append. */
  firstCommit?: number
}

/** What is known about one group in one epoch. A forced recovery begins a new epoch. */
interface GroupHistory {
  readonly terms: Map<number, LeaderTerm>
  /**
   * For each index: the term of the entry, and the term in which it was first declared committed.
   */
  readonly committed: Map<number, { readonly term: number; readonly inTerm: number }>
  /** The candidate of each voter in each term. */
  readonly votes: Map<string, string>
  voters: readonly NodeId[]
  newcomers: readonly NodeId[]
}

export class Eavesdropper {
  readonly violations: Violation[] = []
  /** The mechanisms that this run has used, for the report on coverage (ways.ts). */
  readonly ways = new Set<OrderedWay>()
  /**
   * The changes of members that leaders have sent, once for each message. margins.ts checks them.
   */
  readonly changes: MemberChange[] = []
  readonly #histories = new Map<string, GroupHistory>()
  readonly #notice: (moment: Moment) => void
  readonly #rolledBack: readonly NodeId[]
  #at: Millis = 0

  /**
   * @param rolledBack nodes that restart on an earlier snapshot of their disk. They may ask for a
   *   pre-vote in a past term, but never vote twice.
   */
  constructor(notice: (moment: Moment) => void, rolledBack: readonly NodeId[] = []) {
    this.#rolledBack = rolledBack
    this.#notice = notice
  }

  #historyOf(group: string): GroupHistory {
    return this.#histories.getOrInsertComputed(group, () => ({
      terms: new Map(),
      committed: new Map(),
      votes: new Map(),
      voters: [],
      newcomers: []
    }))
  }

  hear(from: NodeId, body: Uint8Array, at: Millis): void {
    this.#at = at
    const packet = decodePacket(body)
    if (packet === undefined)
      return this.#violated('unbroken', `${from} sent messages that cannot be decoded`)
    for (const message of packet.messages) {
      if (message.type === 'ask' && message.origin !== from) this.ways.add('relay')
      if (message.type === 'raft')
        this.#raft(
          this.#historyOf(`${packet.groupSet?.id} ${message.group} ${message.epoch}`),
          message
        )
    }
  }

  #raft(history: GroupHistory, message: RaftEnvelope): void {
    const { from, group, rpc } = message
    const { term } = rpc
    if (rpc.type === 'campaign') this.ways.add('handover')
    if (rpc.type === 'unquiesce') this.ways.add('unquiesce')
    if (rpc.type === 'append' && rpc.pace === 'quiescent') this.ways.add('quiesce')
    if (rpc.type === 'vote' || (rpc.type === 'voted' && rpc.isGranted))
      this.#vote(history, message, rpc)
    for (const { members } of rpc.type === 'append' ? rpc.entries : [])
      if (members?.outgoing !== undefined) {
        const [before, after] = [members.outgoing.map(nodeOf), members.voters.map(nodeOf)]
        this.changes.push({ at: this.#at, group, epoch: message.epoch, before, after })
      }
    if (rpc.type !== 'append' && rpc.type !== 'snapshot') return
    // Only a leader sends these messages. The first one of a term shows that it was just elected.
    const known = history.terms.get(term)
    const leaderTerm = known ?? { member: from, open: new Map(), lastIndex: 0 }
    history.terms.set(term, leaderTerm)
    if (leaderTerm.member !== from)
      this.#violated(
        'one leader',
        `${nodeOf(leaderTerm.member)} and ${nodeOf(from)} led term ${term} of group ${group}`
      )
    if (rpc.type === 'snapshot') this.ways.add('snapshot')
    const is = rpc.type === 'snapshot' ? 'snapshot' : this.#append(history, leaderTerm, rpc)
    const { voters, newcomers } = history
    this.#notice({
      is: known === undefined ? 'election' : is,
      sender: nodeOf(from),
      voters,
      newcomers
    })
  }

  /** A member asks for a vote, and so votes for itself, or grants one. */
  #vote(
    history: GroupHistory,
    { from, to, group }: RaftEnvelope,
    { type, term, ballot }: Vote
  ): void {
    const { votes, voters, newcomers } = history
    const [earlier, candidate] = [votes.get(`${from} ${term}`), type === 'vote' ? from : to]
    const where = `in term ${term} of group ${group}`
    if (ballot === 'pre') {
      // A pre-vote for a term in which the member has already voted shows a lost vote. Only
      // messages to the same node keep their order, so only those count.
      if (type === 'vote' && earlier === to && !this.#rolledBack.includes(nodeOf(from)))
        this.#violated('durable vote', `${nodeOf(from)} has forgotten its vote ${where}`)
      return
    }
    if ((earlier ?? candidate) !== candidate)
      this.#violated('one vote', `${nodeOf(from)} voted twice ${where}`)
    votes.set(`${from} ${term}`, candidate)
    if (type === 'voted') this.#notice({ is: 'vote', sender: nodeOf(from), voters, newcomers })
  }

  /**
   * Checks an append, and notes its entries and what it commits. Returns which kind of moment it
   * is.
   */
  #append(
    history: GroupHistory,
    leaderTerm: LeaderTerm,
    { term, previous, entries, commit }: Append
  ): Moment['is'] {
    let is: Moment['is'] = 'heartbeat'
    leaderTerm.firstCommit ??= commit
    // Section 3.6.2: a leader must not commit an entry of an earlier term by counting its copies. A
    // later leader could overwrite that entry, but only after a sequence of faults that is rarely
    // drawn, so the rule itself is checked.
    const isOfEarlierTerm = previous.term > 0 && previous.term < term
    if (commit > leaderTerm.firstCommit && commit === previous.index && isOfEarlierTerm)
      this.#violated(
        'own term',
        `the leader of term ${term} committed entry ${commit} of term ${previous.term} by itself`
      )
    // Term 0 stands for an entry that the leader has dropped from its log, which cannot be checked.
    if (previous.term > 0)
      this.#checkCompleteness(history, leaderTerm, term, previous.index, previous.term)
    for (const [at, { members, term: entryTerm }] of entries.entries()) {
      const index = previous.index + 1 + at
      this.#checkCompleteness(history, leaderTerm, term, index, entryTerm)
      // A leader sends each entry many times. It is noted once, in the term that made it.
      const isNew = index > leaderTerm.lastIndex && entryTerm === term
      if (!isNew) continue
      leaderTerm.lastIndex = index
      if (is !== 'change') is = members === undefined ? 'entry' : 'change'
      if (members === undefined) continue
      if (members.outgoing !== undefined) this.ways.add('joint change')
      const voters = members.voters.map(nodeOf)
      const newcomers = voters.filter((node) => !history.voters.includes(node))
      Object.assign(history, { voters }, newcomers.length > 0 ? { newcomers } : {})
    }
    // The open entries up to the commit index are now committed.
    for (const [index, entryTerm] of leaderTerm.open) {
      if (index > commit) continue
      leaderTerm.open.delete(index)
      this.#commit(history, index, entryTerm, term)
    }
    return is
  }

  /**
   * Checks leader completeness: a leader has all entries that were committed in earlier terms. Any
   * other entry is noted as `open`.
   */
  #checkCompleteness(
    { committed }: GroupHistory,
    leaderTerm: LeaderTerm,
    inTerm: number,
    index: number,
    term: number
  ): void {
    const known = committed.get(index)
    if (known === undefined || known.inTerm > inTerm) leaderTerm.open.set(index, term)
    else if (known.term !== term)
      this.#violated(
        'committed',
        `entry ${index} of term ${known.term} was committed in term ${known.inTerm}, but the leader of term ${inTerm} has one of term ${term}`
      )
  }

  #commit({ committed }: GroupHistory, index: number, term: number, inTerm: number): void {
    const known = committed.get(index)
    if (known === undefined) committed.set(index, { term, inTerm })
    else if (known.term !== term)
      this.#violated(
        'committed',
        `entries of terms ${known.term} and ${term} were both committed at ${index}`
      )
  }

  #violated(check: string, message: string): void {
    if (this.violations.every((other) => other.check !== check))
      this.violations.push({ check, message, at: this.#at })
  }
}
