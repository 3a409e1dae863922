// The Raft leader: a member's role for one term. It replicates the log, commits, confirms reads,
// changes the members and hands over. Section numbers are those of Ongaro's dissertation. A round
// is a numbered wave of heartbeats, whose answers confirm the leadership. The log (log.ts) is
// applied to the state up to its `checkpoint`, and dropped up to its `base`. The journal writes to
// the disk that all groups share.
//
// Each follower is in one of three modes:
//
//   probing ──the logs agree──► streaming: entries are sent without waiting for earlier ones
//    │  ▲                           │      (section 10.2.2)
//    │  └── a mismatch, or silence ◄┘
//    └── it needs entries that were dropped ──► installing a snapshot ──► streaming
//
// Under load, entries go at once only to the followers that formed the last majority. The others
// are spares, and get them every SPARE_MS, which saves them most messages and syncs. At that moment
// all followers compete for the next majority. So a follower that has become slow or has died
// delays one commit, by at most SPARE_DEADLINE_MS.
//
// A group in which nothing has happened for `restMs` quiesces: its heartbeats are that far apart,
// and its followers wait that much longer (as in CockroachDB). It quiesces once all followers have
// answered a heartbeat that says so. Any request unquiesces it.
import type { Millis } from '@halley/basics'
import type { Change, Journal, Pair } from '../disk/journal.ts'
import { type Entry, entryOf } from './entries.ts'
import type { Log } from './log.ts'
import {
  allVoters,
  isMajority,
  isVoter,
  type MemberId,
  type Members,
  reachedByMajority
} from './members.ts'
import { type Checkpoint, FULL, type MessageOf, type Pace, type RaftMessage } from './messages.ts'

export interface RaftTimes {
  /** Milliseconds between the heartbeats of a group's leader. */
  readonly heartbeatMs: number
  /**
   * Milliseconds of its leader's silence, plus up to 40 % at random, after which a member of a
   * group starts an election.
   */
  readonly electionMs: number
  /**
   * Milliseconds without requests after which a group quiesces, and between its heartbeats while it
   * is quiescent.
   */
  readonly restMs: number
}

/** What a member needs in all its roles. */
export interface MemberParts {
  readonly member: MemberId
  readonly log: Log
  readonly journal: Journal
  readonly times: RaftTimes
  readonly now: () => Millis
  /** Something may be ready to send, or the deadline has moved closer. */
  readonly touched: () => void
}

export interface LeaderInit extends MemberParts {
  readonly term: number
  readonly commit: number
  readonly send: (to: MemberId, message: RaftMessage) => void
  /** Whether this term's leadership still lasts. */
  readonly isCurrent: () => boolean
  readonly committed: (index: number) => void
  readonly stepDown: () => void
  readonly counts: { add(name: 'malformedNotes'): void }
  /** An assertion has failed. `what` completes "the member was about to". */
  readonly broken: (what: string) => void
}

/** What the leader knows of another member. */
export interface Follower {
  readonly member: MemberId
  /** The follower has the log up to here, durably. */
  match: number
  /** The next entry to send. */
  next: number
  /**
   * An object while a snapshot is installed: its checkpoint, and the last key that the follower
   * has.
   */
  mode: 'probing' | 'streaming' | { readonly checkpoint: Checkpoint; upTo: string }
  /** The latest round that it has answered. */
  round: number
  /** The round in which `match` last rose. */
  matchRound: number
  /** When it last answered, or when the leader began to ask. */
  heardAt: Millis
  /** When what is in flight counts as lost, and how long that takes the next time. */
  retryAt: Millis
  retryMs: number
  /** The follower's node no longer has the member, or has less than it acknowledged. */
  isLost: boolean
  /** The follower is installing a snapshot, or has not caught up since. */
  isCopying: boolean
  /**
   * The last commit did not need this follower, so new entries for it are deferred (see the
   * header).
   */
  isSpare?: boolean
  /** The latest round in which it said that its disk is full. */
  fullRound?: number
}

export function hasFullDisk({ fullRound, round }: Follower): boolean {
  return fullRound !== undefined && fullRound >= round
}

function hasFreeDisk(follower: Follower): boolean {
  return !hasFullDisk(follower)
}

/**
 * An answer that waits until its entries are committed and, for a read, until its round is
 * confirmed.
 */
interface Held {
  readonly index: number
  readonly round: number
  readonly release: () => void
}

function isDue({ index, round }: Held, commit: number, confirmed: number): boolean {
  return index <= commit && round <= confirmed
}

/**
 * The most bytes in flight to one follower. Larger messages take another lane of the connection,
 * where later messages would overtake them.
 */
const WINDOW_BYTES = 48 * 1024

/** The most rounds in flight. Further reads share the next round. */
const ROUNDS = 4

/**
 * How often the spares get new entries, and how long they wait at most if no further entry comes
 * (see the header).
 */
const SPARE_MS = 10
const SPARE_DEADLINE_MS = 12

const LONGEST_RETRY_MS = 8_000

export class Leader {
  readonly term: number
  /**
   * All other voters, and the members that are catching up before they get a vote (section 4.2.1).
   */
  readonly followers = new Map<MemberId, Follower>()
  /** Sees each piece of a snapshot before it is sent. Undefined: do not send it. */
  inspect: (member: MemberId, pairs: Pair[]) => Pair[] | undefined = (_, pairs) => pairs
  /**
   * Appends the entry that is still being put together, if there is one. It is called before
   * anything relies on the end of the log.
   */
  seal = (): void => {}
  readonly #init: LeaderInit
  readonly #log: Log
  /** The index of this term's first entry. */
  readonly #first: number
  #commit: number
  /** This member's own log is durable up to here. */
  #durable = 0
  /** The last entry for which the leader has asked the journal to report that it is durable. */
  #awaited = 0
  /** When new entries were last sent to all followers, and the end of the log at that time. */
  #broadcast = { at: Number.NEGATIVE_INFINITY, index: 0 }
  /** A spare has yet to be sent some entries. */
  #isDeferring = false
  #round = 1
  #isRoundWanted = false
  #held: Held[] = []
  #transfer: { readonly to: MemberId; readonly until: Millis } | undefined
  #activeAt: Millis = 0
  /** The round whose heartbeats announced quiescence. 0 if the group has been active since. */
  #quiesceRound = 0
  #isQuiescent = false
  /** The first round since the group was last quiescent. */
  #wakeRound = 0

  constructor(init: LeaderInit) {
    this.#init = init
    this.#log = init.log
    this.term = init.term
    this.#commit = init.commit
    this.#first = init.log.last.index + 1
  }

  /** Entries of earlier terms can be committed only through one of this term (section 3.6.2). */
  begin(): void {
    for (const member of allVoters(this.members)) this.add(member)
    this.append([])
  }

  get members(): Members {
    return this.#log.configuration.members
  }

  get commit(): number {
    return this.#commit
  }

  /**
   * Whether the members are committed and final, so that they may be changed again (section 4.1).
   */
  get isSettled(): boolean {
    const { index, members } = this.#log.configuration
    return this.#commit >= Math.max(index, this.#first) && members.outgoing === undefined
  }

  /** Whether the log of every voter names the present members. */
  get areMembersKnown(): boolean {
    const { index, members } = this.#log.configuration
    return this.#all(({ member, match }) => match >= index || !isVoter(members, member))
  }

  get isHandingOver(): boolean {
    return this.#transfer !== undefined
  }

  get isQuiescent(): boolean {
    return this.#isQuiescent
  }

  /**
   * Whether the leader's knowledge of its followers is up to date: since the group was last
   * quiescent, each has answered, or has been silent for an election timeout.
   */
  get isFresh(): boolean {
    return this.#all(({ round, heardAt }) => round >= this.#wakeRound || this.#isSilent(heardAt))
  }

  /** When `flush` is due. Usually a new entry causes it earlier. */
  get deadline(): Millis {
    return this.#isDeferring ? this.#broadcast.at + SPARE_DEADLINE_MS : Number.POSITIVE_INFINITY
  }

  /** The number of answers that wait for a commit or a confirmation. */
  get held(): number {
    return this.#held.length
  }

  /** No follower needs the log up to here. */
  get shared(): number {
    return this.#reached(this.#needsLog)
  }

  /**
   * Whether entries are kept for this follower. If it is behind the checkpoint, it gets a snapshot
   * instead in two cases:
   * - Its disk is full. It cannot take the entries that grow the data, whereas a snapshot includes
   *   the later deletions.
   * - It is silent while this node's disk is full.
   */
  readonly #needsLog = (follower: Follower): boolean => {
    if (follower.isLost) return false
    if (follower.match >= this.#log.checkpoint.index) return true
    return (
      !hasFullDisk(follower) && !(this.#init.journal.isFull && this.#isSilent(follower.heardAt))
    )
  }

  /** Whether no member's disk is short of room, which is the usual case. */
  get haveAllRoom(): boolean {
    return this.#init.journal.hasRoom && this.#all(hasFreeDisk)
  }

  /** Whether this member, and enough others for a majority, have room for these changes. */
  hasRoomFor(changes: readonly Change[]): boolean {
    const { journal } = this.#init
    if (journal.isFull || !journal.fits(changes)) return false
    return this.#all(hasFreeDisk) || this.#hasMajorityWithRoom
  }

  get #hasMajorityWithRoom(): boolean {
    return isMajority(
      this.members,
      (member) => member === this.#init.member || this.#hasRoom(member)
    )
  }

  /**
   * Hands the leadership over if the other members that have room are a majority by themselves.
   * Returns whether it does.
   */
  yieldToRoom(): boolean {
    const to = this.members.voters.find((member) => this.#hasRoom(member))
    if (to === undefined || !isMajority(this.members, (member) => this.#hasRoom(member)))
      return false
    if (!this.isHandingOver) this.handOver(to)
    return true
  }

  #hasRoom(member: MemberId): boolean {
    const follower = this.followers.get(member)
    return (
      follower !== undefined &&
      !follower.isLost &&
      !hasFullDisk(follower) &&
      !this.#isSilent(follower.heardAt)
    )
  }

  /**
   * The lowest index reached by the followers that are catching up from a snapshot, and still
   * answer. They need all entries since it began.
   */
  get copied(): number {
    // A follower still answers if it has done so within two of the longest pauses between retries.
    const since = this.#init.now() - 2 * LONGEST_RETRY_MS
    return this.#reached(
      ({ isLost, isCopying, heardAt }) => !isLost && isCopying && heardAt > since
    )
  }

  /**
   * The lowest index that the followers for which `counts` holds have reached, at most the commit.
   */
  #reached(counts: (follower: Follower) => boolean): number {
    let reached = this.#commit
    for (const follower of this.followers.values()) {
      const { mode, match } = follower
      if (counts(follower))
        reached = Math.min(reached, typeof mode === 'object' ? mode.checkpoint.index : match)
    }
    return reached
  }

  /** Something happens in the group, so it does not quiesce. */
  unquiesce(): void {
    this.#activeAt = this.#init.now()
    this.#quiesceRound = 0
    if (!this.#isQuiescent) return
    this.#resume()
    this.#isRoundWanted = true
    this.#init.touched()
  }

  /** Returns the entry's index. */
  append(changes: readonly Change[], members?: Members): number {
    this.seal()
    this.unquiesce()
    const entry = entryOf(this.term, changes, members)
    this.#log.append(entry)
    const { index } = this.#log.last
    if (this.#log.isOversized(index, entry) && allVoters(this.members).length > 1)
      this.#init.broken(`send entry ${index}, which is too large`)
    this.#init.touched()
    return index
  }

  /**
   * Calls `release` when the log as it is now is committed. It is not called if the term ends
   * before.
   */
  afterCommit(release: () => void): void {
    this.seal()
    this.#held.push({ index: this.#log.last.index, round: 0, release })
  }

  /**
   * Like `afterCommit`, for a read. A majority must also confirm that no later leader had been
   * elected when it was made (section 6.4).
   */
  afterConfirmation(release: () => void): void {
    this.seal()
    this.unquiesce()
    this.#held.push({ index: this.#log.last.index, round: this.#round + 1, release })
    this.#isRoundWanted = true
    this.#init.touched()
  }

  /** Starts to replicate to a member. */
  add(member: MemberId): void {
    if (member === this.#init.member || this.followers.has(member)) return
    this.unquiesce()
    const follower: Follower = {
      member,
      match: 0,
      next: this.#log.last.index + 1,
      mode: 'probing',
      round: 0,
      matchRound: 0,
      heardAt: this.#init.now(),
      retryAt: 0,
      retryMs: this.#init.times.heartbeatMs,
      isLost: false,
      isCopying: false
    }
    this.followers.set(member, follower)
    this.#retry(follower)
  }

  /**
   * Changes the voters by joint consensus (section 4.3). The members must be settled, and the new
   * ones must be followers.
   */
  reconfigure(voters: readonly MemberId[]): void {
    if (!this.isSettled)
      return this.#init.broken('change the members before the last change is committed')
    const { voters: outgoing, isForming } = this.members
    this.append([], { voters, outgoing, ...(isForming ? { isForming } : {}) })
  }

  /**
   * Has a voter take over as soon as it has the whole log (section 3.10). The caller stops taking
   * new requests meanwhile.
   */
  handOver(to: MemberId): void {
    this.unquiesce()
    this.#transfer = { to, until: this.#init.now() + this.#init.times.electionMs }
    this.#urge()
  }

  /**
   * Sends what is due. New entries wait while the disk is busy, so that one message carries all
   * that share a sync. The leader's own write runs in parallel with the followers' (section
   * 10.2.1).
   */
  flush(): void {
    const { journal, now } = this.#init
    if (!journal.isWriting || this.isHandingOver) this.seal()
    const isNewRound = this.#isRoundWanted && this.#round - this.#confirmed < ROUNDS
    if (isNewRound) {
      this.#round++
      this.#isRoundWanted = false
    }
    const { index } = this.#log.last
    // The spares get the new entries too if their deadline has come, or if there is a new entry and
    // SPARE_MS have passed. Until then a spare is sent nothing once it has all entries up to
    // `#broadcast.index`.
    const isForAll =
      now() >= this.deadline || (index > this.#awaited && now() >= this.#broadcast.at + SPARE_MS)
    if (isForAll) this.#broadcast = { at: now(), index }
    this.#isDeferring = false
    for (const follower of this.followers.values()) {
      const isDeferred = follower.isSpare === true && follower.next > this.#broadcast.index
      this.#isDeferring ||= isDeferred && follower.next <= index
      const isSent = !journal.isWriting && !isDeferred && this.#stream(follower)
      if (isNewRound && !isSent && isVoter(this.members, follower.member))
        this.#heartbeat(follower, 'busy')
    }
    if (index > this.#awaited) {
      this.#awaited = index
      journal.after(this.#log.ticket, () => this.#stored(index))
    }
    if (isNewRound) this.#release()
  }

  #stored(index: number): void {
    this.#durable = index
    if (this.#init.isCurrent()) this.#advance()
  }

  /**
   * Sends the heartbeats, and steps down if no majority answers.
   * @param mayQuiesce nothing else in the group needs frequent heartbeats
   */
  beat(mayQuiesce: boolean): void {
    const { now, times, member: own, stepDown } = this.#init
    if (this.#isQuiescent) this.#resume()
    const heardAt = reachedByMajority(this.members, (member) =>
      member === own ? now() : this.#of(member).heardAt
    )
    // Section 6.2. Answers to heartbeats may be one interval late.
    if (now() - heardAt > times.electionMs + times.heartbeatMs) return stepDown()
    if (this.#transfer !== undefined && now() >= this.#transfer.until) this.#transfer = undefined
    this.#round++
    const quiesces = mayQuiesce && this.#isQuiet
    if (quiesces) this.#quiesceRound = this.#round
    const pace = quiesces ? 'quiescent' : this.#held.length === 0 ? 'idle' : 'busy'
    for (const follower of this.followers.values()) {
      const isWaiting = follower.mode !== 'streaming' || follower.match + 1 < follower.next
      if (isWaiting && now() >= follower.retryAt) this.#retry(follower)
      else this.#heartbeat(follower, isWaiting ? 'busy' : pace)
    }
    this.#isRoundWanted = false
    this.#release()
    this.#quiesceIfAgreed()
  }

  receive(from: MemberId, message: MessageOf<'appended' | 'mismatch' | 'installed'>): void {
    const follower = this.followers.get(from)
    if (follower === undefined || follower.isLost) return
    const isAhead = message.type === 'appended' && message.index > this.#log.last.index
    if (isAhead || message.round > this.#round) return this.#init.counts.add('malformedNotes')
    if (message.type === FULL.type && message.index === FULL.index) {
      follower.fullRound = Math.max(follower.fullRound ?? 0, message.round)
      return
    }
    if (message.type === 'mismatch') this.#mismatch(follower, message)
    else if (message.type === 'installed') this.#installed(follower, message)
    else this.#appended(follower, message.index)
    if (follower.isLost) return
    // A follower counts as copying from the start of a snapshot until it reaches the checkpoint.
    follower.isCopying =
      typeof follower.mode === 'object' ||
      (follower.isCopying && follower.match < this.#log.checkpoint.index)
    follower.heardAt = this.#init.now()
    follower.round = Math.max(follower.round, message.round)
    this.#advance()
    this.#quiesceIfAgreed()
  }

  // ── quiescence ──

  get #isQuiet(): boolean {
    const { now, times } = this.#init
    const { index } = this.#log.last
    if (now() - this.#activeAt < times.restMs || this.#held.length > 0 || this.#commit < index)
      return false
    return this.#all(
      ({ match, mode, heardAt }) =>
        match === index && mode === 'streaming' && !this.#isSilent(heardAt)
    )
  }

  #quiesceIfAgreed(): void {
    if (this.#quiesceRound === this.#round) this.#isQuiescent = this.#all(this.#hasAnswered)
  }

  readonly #hasAnswered = ({ round }: Follower): boolean => round === this.#round

  /** Ends quiescence. The followers owed no answer meanwhile, so their silence counts from now. */
  #resume(): void {
    this.#isQuiescent = false
    this.#wakeRound = this.#round + 1
    for (const follower of this.followers.values()) follower.heardAt = this.#init.now()
  }

  #all(holds: (follower: Follower) => boolean): boolean {
    for (const follower of this.followers.values()) if (!holds(follower)) return false
    return true
  }

  #isSilent(heardAt: Millis): boolean {
    return this.#init.now() - heardAt > this.#init.times.electionMs
  }

  // ── replication ──

  #appended(follower: Follower, index: number): void {
    const { mode, match } = follower
    if (index > match) {
      follower.match = index
      follower.matchRound = this.#round
      this.#progressed(follower)
    }
    // Streaming begins once the follower has the snapshot, or the entry that the probe asked about.
    const awaited = typeof mode === 'object' ? mode.checkpoint.index : follower.next - 1
    if (mode !== 'streaming' && follower.match >= awaited) follower.mode = 'streaming'
    if (follower.mode === 'streaming') follower.next = Math.max(follower.next, follower.match + 1)
  }

  #mismatch(follower: Follower, { previous, hint, round }: MessageOf<'mismatch'>): void {
    const { mode, match, next, matchRound } = follower
    // If the follower lacks what it had acknowledged before this round began, its disk has gone
    // back in time.
    if (previous <= match && round > matchRound) follower.isLost = true
    // A mismatch is out of date if the follower has acknowledged that entry since, if it answers an
    // earlier probe, or if a snapshot is being installed.
    const isCurrent =
      previous > match && (mode === 'streaming' || (mode === 'probing' && previous === next - 1))
    if (follower.isLost || !isCurrent) return
    follower.mode = 'probing'
    follower.next = Math.max(match, Math.min(hint, previous - 1)) + 1
    this.#progressed(follower)
    this.#probe(follower)
  }

  #installed(follower: Follower, { index, upTo }: MessageOf<'installed'>): void {
    const { mode } = follower
    if (typeof mode !== 'object' || mode.checkpoint.index !== index || mode.upTo === upTo) return
    mode.upTo = upTo
    this.#progressed(follower)
    this.#probe(follower)
  }

  #progressed(follower: Follower): void {
    follower.retryMs = this.#init.times.heartbeatMs
    follower.retryAt = this.#init.now() + follower.retryMs
  }

  /** Probes the follower again, because what was in flight to it may be lost. */
  #retry(follower: Follower): void {
    const { mode, heardAt } = follower
    const { now } = this.#init
    // A probe is small. Entries and pieces of a snapshot may only be slow, so each retry of these
    // waits longer.
    if (mode !== 'probing') follower.retryMs = Math.min(2 * follower.retryMs, LONGEST_RETRY_MS)
    follower.retryAt = now() + (mode === 'probing' ? 0 : follower.retryMs)
    if (mode === 'streaming') follower.mode = 'probing'
    if (typeof mode === 'object' && this.#isSilent(heardAt)) this.#heartbeat(follower, 'busy')
    else this.#probe(follower)
  }

  /**
   * Asks whether the follower has the entry before `next`, or sends the next piece of a snapshot if
   * that entry was dropped.
   */
  #probe(follower: Follower): void {
    if (follower.isLost) return
    const { base, checkpoint } = this.#log
    const needed =
      typeof follower.mode === 'object' ? follower.mode.checkpoint.index : follower.next - 1
    // A follower with a full disk starts each pass from the latest checkpoint, whose state may have
    // shrunk.
    const beginsAgain =
      typeof follower.mode === 'object' && follower.mode.upTo === '' && hasFullDisk(follower)
    if (needed < base.index || beginsAgain) follower.mode = { checkpoint, upTo: '' }
    const { member, mode } = follower
    if (typeof mode !== 'object') return this.#send(member, follower.next - 1, [], 'busy')
    const piece = this.#log.snapshotPiece(mode.upTo)
    const pairs = this.inspect(member, piece.pairs)
    if (pairs === undefined) return
    const parts = { checkpoint: mode.checkpoint, after: mode.upTo, pairs, isLast: piece.isLast }
    this.#init.send(member, { type: 'snapshot', term: this.term, ...parts, round: this.#round })
  }

  /** Sends a streaming follower its next entries, if the window allows. Returns whether it did. */
  #stream(follower: Follower): boolean {
    const log = this.#log
    const { member, mode, match, next, isLost } = follower
    if (mode !== 'streaming' || isLost || next > log.last.index) return false
    if (log.bytesBetween(match, next - 1) >= WINDOW_BYTES) return false
    // If nothing was in flight, the time until a retry counts from this message.
    if (match + 1 === next) follower.retryAt = this.#init.now() + follower.retryMs
    const entries = log.piece(next)
    if (entries === undefined) {
      follower.mode = { checkpoint: log.checkpoint, upTo: '' }
      this.#probe(follower)
      return false
    }
    follower.next += entries.length
    this.#send(member, next - 1, entries, 'busy')
    return true
  }

  /**
   * Sends an append without entries. Its `previous` is an entry that the follower is known to have,
   * so it causes no mismatch if it overtakes other appends. Index 0 is in every log.
   */
  #heartbeat({ member, match, isLost }: Follower, pace: Pace): void {
    if (!isLost) this.#send(member, match < this.#log.base.index ? 0 : match, [], pace)
  }

  #send(member: MemberId, index: number, entries: readonly Entry[], pace: Pace): void {
    const previous = { index, term: this.#log.termAt(index) ?? 0 }
    const { term, commit, shared } = this
    const round = this.#round
    this.#init.send(member, {
      type: 'append',
      term,
      previous,
      entries,
      commit,
      shared,
      round,
      pace
    })
  }

  // ── commitment ──

  /**
   * Advances the commit index to what a majority has, and releases the answers that waited for it.
   */
  #advance(): void {
    const { committed, touched } = this.#init
    const index = reachedByMajority(this.members, this.#matchOf)
    if (index > this.#commit && index >= this.#first) {
      if (this.#log.termAt(index) !== this.term)
        return this.#init.broken(`commit entry ${index} of another term by counting its copies`)
      this.#commit = index
      for (const follower of this.followers.values()) follower.isSpare = follower.match < index
      committed(index)
    }
    this.#release()
    touched()
    this.#finishChange()
    this.#urge()
  }

  readonly #matchOf = (member: MemberId): number =>
    member === this.#init.member ? this.#durable : this.#of(member).match

  readonly #roundOf = (member: MemberId): number =>
    member === this.#init.member ? this.#round : this.#of(member).round

  get #confirmed(): number {
    return reachedByMajority(this.members, this.#roundOf)
  }

  #release(): void {
    const held = this.#held
    // The indexes rise along the list.
    if (held.length === 0 || (held[0] as Held).index > this.#commit) return
    const [commit, confirmed] = [this.#commit, this.#confirmed]
    this.#held = held.filter((one) => !isDue(one, commit, confirmed))
    for (const one of held) if (isDue(one, commit, confirmed)) one.release()
  }

  /** Once a change of the members is committed, takes its next step: ends the joint consensus. */
  #finishChange(): void {
    const { index, members } = this.#log.configuration
    if (this.#commit < index) return
    if (members.outgoing !== undefined) {
      const { outgoing: _, ...incoming } = members
      return void this.append([], incoming)
    }
    // This member has removed itself (section 4.2.2).
    if (!isVoter(members, this.#init.member)) this.resign(members.voters)
  }

  /**
   * Steps down at once, and tells the one of these voters that has the longest log to start an
   * election.
   */
  resign(voters: readonly MemberId[]): void {
    const [successor] = voters.toSorted((a, b) => this.#of(b).match - this.#of(a).match)
    if (successor !== undefined) this.#init.send(successor, { type: 'campaign', term: this.term })
    this.#init.stepDown()
  }

  /**
   * Tells the successor in a handover to start its election, once it has the whole log and no
   * answer is held.
   */
  #urge(): void {
    const to = this.#transfer?.to
    const { index } = this.#log.last
    if (to === undefined || this.followers.get(to)?.match !== index || this.#held.length > 0) return
    this.#init.send(to, { type: 'campaign', term: this.term })
  }

  #of(voter: MemberId): Follower {
    return this.followers.get(voter) as Follower
  }
}
