// One member of a Raft group: its term, its votes, and its role as a follower or candidate.
// leader.ts has its role as the leader. Section numbers are those of Ongaro's dissertation. A
// quiescent group is an idle one, whose heartbeats are far apart.
//
//   follower ──timeout──► pre-candidate ──majority──► candidate ──majority──► leader
//      ▲                                                  ▲ │                    │
//      │        └── `campaign` from the leader ───────────┘ │                    │
//      └────────────────── a later term, or a leader ◄──────┴─ or no majority ◄──┘
//
// Every vote and answer from here leaves only when the term, the vote and the entries before it are
// durable. The journal is the queue of writes to the disk, and a ticket is a position in it.
// Committed entries are applied to the state lazily, in checkpoints (log.ts).
//
// A ballot is the kind of an election: `pre` changes no term, `real` follows a won `pre`, and
// `transfer` is one that the leader has asked for.
//
// Assertions guard what no input may cause: a second vote in a term, a term or commit index that
// falls, a commit index beyond the log, and the loss of a committed entry. A step that fails one is
// reported and not taken. A message that no correct member sends is dropped and counted before it
// gets that far, so a failed assertion always means a bug in this node.
import type { Millis, Prng } from '@halley/basics'
import type { Change, Pair, Ticket } from '../disk/journal.ts'
import { type GroupKeys, VOTE } from '../disk/layout.ts'
import type { OrderCounts } from '../options.ts'
import { Leader, type MemberParts } from './leader.ts'
import type { Log } from './log.ts'
import { allVoters, isMajority, isVoter, type MemberId } from './members.ts'
import {
  type Ballot,
  FULL,
  HIGHEST_ADOPTED,
  type MessageOf,
  type Position,
  type RaftMessage
} from './messages.ts'

export interface RaftInit extends MemberParts {
  readonly keys: GroupKeys
  readonly prng: Prng
  /**
   * @param mayWait the message may wait for other traffic to that node, up to the next heartbeat
   */
  readonly send: (to: MemberId, message: RaftMessage, mayWait?: boolean) => void
  /** The group has another leader, or none. */
  readonly leaderChanged: () => void
  /** A checkpoint is durable. */
  readonly applied: () => void
  readonly counts: OrderCounts
  /** An assertion has failed. */
  readonly broken: (message: string) => void
}

/**
 * A checkpoint is normally made at a heartbeat. It is made at once if this many committed entries,
 * or bytes of them, are not applied.
 */
const UNAPPLIED_ENTRIES = 1_000
const UNAPPLIED_BYTES = 4 * 1024 * 1024

/**
 * A follower takes no more uncommitted entries than this, since they are kept in memory. An honest
 * leader stops far below these limits (objects/term.ts).
 */
const UNCOMMITTED_ENTRIES = 50_000
const UNCOMMITTED_BYTES = 256 * 1024 * 1024

const NOTHING = new Uint8Array(0)

export class Raft {
  readonly id: MemberId
  readonly log: Log
  readonly #init: RaftInit
  #term: number
  #votedFor: MemberId | undefined
  #voteTicket: Ticket = 0
  #commit: number
  /** The leader of the current term, as long as it is heard. */
  #leaderId: MemberId | undefined
  /**
   * When the leader was last heard. While the group is quiescent, this is in the future: the time
   * when the next heartbeat is due.
   */
  #heardAt = Number.NEGATIVE_INFINITY
  #leader: Leader | undefined
  #election: { readonly ballot: Ballot; readonly granted: Set<MemberId> } | undefined
  #electionAt: Millis = 0
  /** All members have the log up to here, according to the leader. */
  #shared = 0
  /**
   * The snapshot that is being received. `isPartial`: a full disk has skipped some values, so
   * another pass has to follow.
   */
  #incoming:
    | { readonly term: number; readonly index: number; upTo: string; isPartial?: boolean }
    | undefined
  /** The end of the pause after a snapshot for which the disk had no room. */
  #installAt: Millis = Number.NEGATIVE_INFINITY

  /** @throws Damaged */
  constructor(init: RaftInit) {
    const { term, votedFor } = VOTE.decode(init.journal.disk.read(init.keys.vote))
    this.#init = init
    this.id = init.member
    this.log = init.log
    this.#term = term
    this.#votedFor = votedFor
    this.#commit = init.log.checkpoint.index
    const isAlone = isMajority(init.log.configuration.members, (member) => member === init.member)
    if (!isAlone) this.#postponeElection()
  }

  get term(): number {
    return this.#term
  }

  get commit(): number {
    return this.#commit
  }

  /** Present while this member leads. */
  get leader(): Leader | undefined {
    return this.#leader
  }

  /** The leader that this member has heard from lately, which may be itself. */
  get leaderId(): MemberId | undefined {
    const isHeard = this.#init.now() - this.#heardAt < this.#init.times.electionMs
    return this.#leader !== undefined || isHeard ? this.#leaderId : undefined
  }

  get isQuiescent(): boolean {
    return this.#leader?.isQuiescent ?? this.#heardAt > this.#init.now()
  }

  /** When `tick`, or the leader's `flush`, is due. */
  get deadline(): Millis {
    return this.#leader?.deadline ?? this.#electionAt
  }

  tick(): void {
    if (this.#leader !== undefined || this.#init.now() < this.#electionAt) return
    this.#postponeElection()
    this.#setLeader(undefined)
    // A removed member may still be needed as leader until its removal is committed (section
    // 4.2.2).
    const { log, id } = this
    if (isVoter(log.configuration.members, id) || isVoter(log.membersAt(this.#commit), id))
      this.#campaign('pre')
  }

  /** To be called every `heartbeatMs`, or every `restMs` while the group is quiescent. */
  beat(mayQuiesce: boolean): void {
    this.#leader?.beat(mayQuiesce)
    this.#apply()
  }

  /**
   * Ends the group's quiescence, because a request needs it. A follower tells the other voters, so
   * that the leader shows itself or is replaced soon.
   */
  unquiesce(): void {
    if (this.#leader === undefined && this.isQuiescent)
      this.#sendToVoters({ type: 'unquiesce', term: this.#term })
    this.#endQuiescence()
  }

  /**
   * The connection to the leader's node broke. The node has probably stopped, so an election starts
   * without waiting for the whole timeout.
   */
  leaderLost(): void {
    if (this.#leader !== undefined) return
    this.#heardAt = Number.NEGATIVE_INFINITY
    const { now, times, prng } = this.#init
    this.#electionAt = Math.ceil(now() + times.heartbeatMs * (0.1 + 0.5 * prng.next()))
    this.#init.touched()
  }

  /**
   * A voter's node has connected. If it has missed this member's pre-vote, the next one need not
   * wait for a whole timeout.
   */
  voterMet(): void {
    if (this.#election?.ballot === 'pre') this.leaderLost()
  }

  /** Adopts a term that another member has reached. */
  observe(term: number): void {
    if (term <= this.#term || term > HIGHEST_ADOPTED) return
    this.#storeVote(term, undefined)
    this.stepDown()
  }

  stepDown(): void {
    if (this.#leader !== undefined) this.#postponeElection()
    this.#leader = undefined
    this.#endQuiescence()
    this.#election = undefined
    this.#setLeader(undefined)
  }

  receive(from: MemberId, message: RaftMessage): void {
    if (this.#isMalformed(from, message)) return this.#init.counts.add('malformedNotes')
    if (message.type === 'unquiesce' || message.type === 'vote' || message.type === 'campaign')
      this.#endQuiescence()
    if (message.type === 'unquiesce') return
    if (message.type === 'vote') return this.#vote(from, message)
    // The term of a granted pre-vote is not adopted: it is only the term that the election would
    // have.
    const isGrantedPreVote =
      message.type === 'voted' && message.ballot === 'pre' && message.isGranted
    if (!isGrantedPreVote) this.observe(message.term)
    if (message.type === 'voted') return this.#voted(from, message)
    const isFromLeader = message.type === 'append' || message.type === 'snapshot'
    if (message.term < this.#term) {
      // The answer's term deposes the sender.
      if (isFromLeader)
        this.#answer(from, { type: 'mismatch', term: this.#term, previous: 0, hint: 0, round: 0 })
    } else if (isFromLeader) this.#follow(from, message)
    else if (message.type !== 'campaign') this.#leader?.receive(from, message)
    else if (from === this.#leaderId && this.#leader === undefined) this.#campaign('transfer')
  }

  /** Calls `then` when all that this member has promised so far is durable. */
  whenDurable(then: () => void): void {
    this.#init.journal.after(Math.max(this.#voteTicket, this.log.ticket), then)
  }

  /** Whether the message contradicts itself, or what this member knows for certain. */
  #isMalformed(from: MemberId, message: RaftMessage): boolean {
    if (from === this.id || message.term > HIGHEST_ADOPTED) return true
    if (message.type === 'vote') return message.last.term > message.term
    if (message.type !== 'append' && message.type !== 'snapshot') return false
    const first = message.type === 'append' ? message.previous : message.checkpoint
    const entries = message.type === 'append' ? message.entries : []
    if (first.index > HIGHEST_ADOPTED) return true
    // A deposed leader may have entries that were overwritten since.
    const isCurrent = message.term >= this.#term
    let { index, term } = first
    if (isCurrent && this.#contradictsCommitted(index, term)) return true
    for (const entry of entries) {
      if (entry.term < term || (isCurrent && this.#contradictsCommitted(++index, entry.term)))
        return true
      term = entry.term
    }
    const isSecondLeader = message.term === this.#term && (this.#leaderId ?? from) !== from
    return term > message.term || isSecondLeader
  }

  /**
   * Whether this member has committed another entry at that index. Term 0 stands for an entry that
   * the sender has dropped.
   */
  #contradictsCommitted(index: number, term: number): boolean {
    return index <= this.#commit && term > 0 && (this.log.termAt(index) ?? term) !== term
  }

  /** Reports a failed assertion. The caller does not take its step. */
  #broken(what: string): false {
    this.#init.broken(`the Raft member ${this.id}, in term ${this.#term}, was about to ${what}`)
    return false
  }

  /**
   * Ends quiescence at this member. A follower counts as having missed one heartbeat already,
   * because a live leader that is woken answers at once.
   */
  #endQuiescence(): void {
    const { now, times, touched } = this.#init
    if (this.#leader !== undefined) return this.#leader.unquiesce()
    if (!this.isQuiescent) return
    this.#heardAt = now() - times.heartbeatMs
    this.#postponeElection(this.#heardAt)
    touched()
  }

  #sendToVoters(message: RaftMessage): void {
    for (const member of allVoters(this.log.configuration.members))
      if (member !== this.id) this.#init.send(member, message)
  }

  // ── elections ──

  #campaign(ballot: Ballot): void {
    if (ballot !== 'pre' && !this.#storeVote(this.#term + 1, this.id)) return
    this.#setLeader(undefined)
    this.#postponeElection()
    const election = { ballot, granted: new Set<MemberId>() }
    this.#election = election
    const [term, { last }] = [this.#term + (ballot === 'pre' ? 1 : 0), this.log]
    this.whenDurable(() => {
      if (this.#election !== election) return
      this.#sendToVoters({ type: 'vote', term, ballot, last })
      this.#count(this.id)
    })
  }

  #vote(from: MemberId, { term, ballot, last }: MessageOf<'vote'>): void {
    // A member that hears a leader ignores elections, unless that leader has asked for one (section
    // 4.2.3).
    if (ballot !== 'transfer' && this.leaderId !== undefined) return
    if (ballot !== 'pre') this.observe(term)
    const isFree =
      ballot === 'pre'
        ? term > this.#term
        : term === this.#term && (this.#votedFor ?? from) === from
    const isGranted = isFree && !isBehind(last, this.log.last)
    if (isGranted && ballot !== 'pre') {
      if (!this.#storeVote(term, from)) return
      this.#postponeElection()
    }
    // If two members campaign at the same time, the one with the higher id gives up. Otherwise they
    // would split the votes.
    if (isGranted && from < this.id) this.#election = undefined
    const answer = {
      type: 'voted',
      term: isGranted ? term : this.#term,
      ballot,
      isGranted
    } as const
    this.whenDurable(() => this.#init.send(from, answer))
  }

  #voted(from: MemberId, { term, ballot, isGranted }: MessageOf<'voted'>): void {
    const isCurrent =
      ballot === this.#election?.ballot && term === this.#term + (ballot === 'pre' ? 1 : 0)
    if (isGranted && isCurrent) this.#count(from)
  }

  #count(voter: MemberId): void {
    const { ballot, granted } = this.#election as { ballot: Ballot; granted: Set<MemberId> }
    granted.add(voter)
    if (
      !granted.has(this.id) ||
      !isMajority(this.log.configuration.members, (member) => granted.has(member))
    )
      return
    if (ballot === 'pre') return this.#campaign('real')
    this.#election = undefined
    this.#incoming = undefined
    const leader: Leader = new Leader({
      ...this.#init,
      term: this.#term,
      commit: this.#commit,
      isCurrent: () => this.#leader === leader,
      committed: (index) => this.#committed(index),
      broken: (what) => this.#broken(what),
      stepDown: () => this.stepDown()
    })
    this.#leader = leader
    leader.begin()
    this.#setLeader(this.id)
  }

  #postponeElection(from = this.#init.now()): void {
    const { times, prng } = this.#init
    this.#electionAt = Math.ceil(from + times.electionMs * (1 + 0.4 * prng.next()))
  }

  #storeVote(term: number, votedFor: MemberId | undefined): boolean {
    const { journal, keys } = this.#init
    if (term < this.#term) return this.#broken(`go back to term ${term}`)
    if (term === this.#term && this.#votedFor !== undefined && votedFor !== this.#votedFor)
      return this.#broken(`vote for ${votedFor} after ${this.#votedFor}`)
    this.#term = term
    this.#votedFor = votedFor
    this.#voteTicket = journal.write([[keys.vote, VOTE.encode({ term, votedFor })]])
    return true
  }

  #setLeader(member: MemberId | undefined): void {
    if (member === this.#leaderId) return
    this.#leaderId = member
    this.#init.leaderChanged()
  }

  // ── following ──

  #follow(from: MemberId, message: MessageOf<'append' | 'snapshot'>): void {
    this.#election = undefined
    const { now, times } = this.#init
    this.#heardAt =
      now() + (message.type === 'append' && message.pace === 'quiescent' ? times.restMs : 0)
    this.#postponeElection(this.#heardAt)
    this.#setLeader(from)
    if (this.#init.journal.isFull)
      this.#init.send(from, { ...FULL, term: this.#term, round: message.round })
    if (message.type === 'append') this.#append(from, message)
    else this.#install(from, message)
  }

  #append(
    from: MemberId,
    { previous, entries, commit, shared, round, pace }: MessageOf<'append'>
  ): void {
    const { log, journal } = this.#init
    if (!this.#has(previous)) {
      // The leader should try next at the end of this log if it is too short. If its entry has
      // another term, the logs are known to agree only up to the commit index.
      const hint = previous.index > log.last.index ? log.last.index : this.#commit
      return this.#answer(from, {
        type: 'mismatch',
        term: this.#term,
        previous: previous.index,
        hint,
        round
      })
    }
    if (entries.length > 0) this.#incoming = undefined
    let { index } = previous
    for (const entry of entries) {
      if (!this.#has({ index: index + 1, term: entry.term })) {
        if (!this.#mayTruncate(index)) return
        if (index < log.last.index) log.truncate(index)
        if (this.#isOverfull || !(journal.hasRoom || this.#hasRoomFor(entry.changes))) break
        log.append(entry)
      }
      index++
    }
    this.#shared = shared
    const committed = Math.min(commit, index)
    if (committed > this.#commit) this.#committed(committed)
    this.#answer(from, { type: 'appended', term: this.#term, index, round }, pace === 'idle')
  }

  #mayTruncate(after: number): boolean {
    return after >= this.#commit || this.#broken(`remove the committed entry ${this.#commit}`)
  }

  #hasRoomFor(changes: Iterable<Change>): boolean {
    const fits = this.#init.journal.fits(changes)
    if (!fits) this.#init.counts.add('storesRefused')
    return fits
  }

  get #isOverfull(): boolean {
    const { index } = this.log.last
    return (
      index - this.#commit >= UNCOMMITTED_ENTRIES ||
      this.log.bytesBetween(this.#commit, index) >= UNCOMMITTED_BYTES
    )
  }

  /**
   * Whether the log has this entry. Committed entries are the same in all logs, so their terms need
   * not be compared.
   */
  #has({ index, term }: Position): boolean {
    return index <= this.#commit || this.log.termAt(index) === term
  }

  /**
   * Writes the next piece of a snapshot into the state. A piece has the keys after `after`, in
   * order, and is taken only if it begins where the last one ended. The answer's `upTo` tells the
   * leader where to continue; '' is the beginning. `log.replace` returns that key, or undefined at
   * the end of the state. The log then restarts at the snapshot's index, unless the pass was
   * partial.
   */
  #install(
    from: MemberId,
    { term, checkpoint, after, pairs, isLast, round }: MessageOf<'snapshot'>
  ): void {
    const { log } = this
    const { index } = checkpoint
    if (this.#has(checkpoint))
      return this.#answer(from, { type: 'appended', term: this.#term, index, round })
    if (this.#incoming?.term !== term || this.#incoming.index !== index)
      this.#incoming = { term, index, upTo: '' }
    const incoming = this.#incoming
    if (after === incoming.upTo && !log.isWritingState && this.#init.now() >= this.#installAt) {
      const isKnown = ([key, value]: Pair): boolean =>
        Buffer.compare(log.read(key) ?? NOTHING, value) === 0
      const fits = this.#hasRoomFor(pairs)
      // A full disk takes only removals and shorter values, which may make room for another pass.
      incoming.isPartial ||= !fits && !pairs.every(isKnown)
      let upTo = log.replace(after, pairs, isLast, fits)
      if (upTo === undefined && incoming.isPartial) {
        incoming.isPartial = false
        this.#installAt = this.#init.now() + this.#init.times.electionMs
        upTo = ''
      }
      if (upTo === undefined) {
        if (!this.#mayTruncate(index)) return
        log.restart(checkpoint)
        this.#committed(index)
        this.#incoming = undefined
        return this.#answer(from, { type: 'appended', term: this.#term, index, round })
      }
      incoming.upTo = upTo
    }
    this.#answer(from, { type: 'installed', term: this.#term, index, upTo: incoming.upTo, round })
  }

  #answer(to: MemberId, answer: Answer, mayWait = false): void {
    this.whenDurable(() => this.#init.send(to, answer, mayWait))
  }

  // ── applying ──

  #committed(index: number): void {
    const last = this.log.last.index
    if (index < this.#commit || index > last)
      return void this.#broken(
        `move its commit index from ${this.#commit} to ${index}, with a log up to ${last}`
      )
    this.#commit = index
    const applied = this.log.checkpoint.index
    if (
      index - applied >= UNAPPLIED_ENTRIES ||
      this.log.bytesBetween(applied, index) >= UNAPPLIED_BYTES
    )
      this.#apply()
  }

  // Nothing is applied while a snapshot arrives: old entries would overwrite its newer values, and
  // nothing would replay what lies between.
  #apply(): void {
    if (this.#incoming !== undefined) return
    // A follower with a full disk keeps no entries for other members.
    const shared = this.#leader?.shared ?? (this.#init.journal.isFull ? this.#commit : this.#shared)
    this.log.apply(this.#commit, shared, this.#init.applied, this.#leader?.copied)
  }
}

type Answer = Extract<RaftMessage, { readonly round: number }>

/** Whether one log is less up to date than another (section 3.6.1). */
export function isBehind(one: Position, other: Position): boolean {
  return one.term === other.term ? one.index < other.index : one.term < other.term
}
