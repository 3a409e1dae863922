// Decides when the turns of a busy object share one quorum write, and when that write begins. A
// turn is one execution of an event, and the gate is its object's lock. shared-commit.ts
// combines their changes. A shared commit has two states:
//
//   gathering   Each turn decides, joins as a member, and passes the gate on. The next turn sees
//               the changes in memory.
//   writing     The commit itself holds the gate, as SHARED. Its first writing member is
//               `committing`, and receives the result for all.
//
// Gathering ends when the commit is full, when no further turn waits that could join, or when a
// turn has decided and cannot join.
//
// Invariants:
// 1. An object has at most one shared commit at a time, and at least one of its members writes.
// 2. A turn that has seen the gathered changes either becomes a member, whose response waits for
//    the write, or runs again afterwards.
// 3. A commit that began before a pause of this process is never written, because its clients may
//    have given up.

import { TransitMap } from '@halley/basics'
import type { Commit, Key, ObjectRecord } from '@halley/model'
import type { Answer } from '../steps/step.ts'
import { SHARED } from './mailbox.ts'
import type { TurnParts } from './parts.ts'
import { isShareable, type Member, mayShare, SharedCommit } from './shared-commit.ts'
import { responseOf, type Turn } from './turn.ts'

export class SharedCommits {
  readonly #parts: TurnParts
  readonly #gathering = new TransitMap<Key, SharedCommit>()
  /** By the id of the turn that receives the result. */
  readonly #writing = new TransitMap<number, SharedCommit>()

  constructor(parts: TurnParts) {
    this.#parts = parts
  }

  /** The object's shared commit, if turns may still join it. */
  gathering(key: Key): SharedCommit | undefined {
    return this.#gathering.get(key)
  }

  /** Whether a shared commit is gathering that cannot take these changes. */
  excludes(turn: Turn, commit: Commit): boolean {
    const shared = this.#gathering.get(commit.key)
    if (shared === undefined) return false
    return (
      !shared.fits(commit) || !isShareable(commit, turn, this.#parts.mailboxes.actor(commit.key))
    )
  }

  /**
   * Whether a shared commit is gathering, or one is worth starting because the next turn could join
   * it.
   */
  shouldShare(turn: Turn, commit: Commit): boolean {
    const { key } = commit
    if (this.#gathering.has(key)) return true
    return this.#mayNextTurnJoin(key) && isShareable(commit, turn, this.#parts.mailboxes.actor(key))
  }

  /** Adds the turn's changes to the object's shared commit, or starts one with them. */
  add(turn: Turn, commit: Commit): void {
    const { self, mailboxes, pauses, now } = this.#parts
    let shared = this.#gathering.get(commit.key)
    if (shared === undefined) {
      shared = new SharedCommit(commit, now(), pauses.count)
      this.#gathering.set(commit.key, shared)
    }
    const { record, dots } = shared.add(
      commit,
      turn.read as ObjectRecord,
      mailboxes.actor(commit.key)
    )
    turn.batch?.wrote(turn, dots[0])
    const answer = turn.answer as Answer
    const response = responseOf(turn, answer(record, dots), record, self)
    this.join(shared, { turn, response, writes: true })
  }

  /** Holds the member's response until the write is durable. */
  join(shared: SharedCommit, member: Member): void {
    const { passGate, now } = this.#parts
    const { id, request } = member.turn
    member.turn.phase = 'sharing'
    shared.members.push(member)
    if (shared.hasRoom(now()) && this.#mayNextTurnJoin(request.key)) passGate(request.key, id)
    else this.flush(request.key)
  }

  #mayNextTurnJoin(key: Key): boolean {
    const { mailboxes, turns } = this.#parts
    const nextId = mailboxes.queue(key)[0]
    const next = nextId === undefined ? undefined : turns.get(nextId)
    return next !== undefined && mayShare(next)
  }

  /**
   * Begins to write the object's shared commit, if one is gathering.
   * @param outsider a turn that has seen the commit's changes but cannot join, and so runs again
   */
  flush(key: Key, outsider?: Turn): void {
    const { pauses, counts, passGate, emit } = this.#parts
    const shared = this.#gathering.get(key)
    if (shared === undefined) return
    this.#gathering.delete(key)
    this.#holdGate(key, outsider === undefined ? [] : [outsider])
    // Invariant 3.
    if (shared.pauses !== pauses.count) {
      this.runAgainAlone(key, shared.members)
      return passGate(key, SHARED)
    }

    const [first, ...others] = shared.members.filter((member) => member.writes) as [
      Member,
      ...Member[]
    ]
    const sharers = others.map(({ turn }) => turn.id)
    first.turn.phase = 'committing'
    this.#writing.set(first.turn.id, shared)
    counts.add('commitsShared', sharers.length)
    emit({ type: 'commit', turn: first.turn.id, commit: shared.commit, sharers })
  }

  /** The turn's write has ended. Returns its shared commit, or undefined if it wrote alone. */
  endWrite({ id }: Turn): SharedCommit | undefined {
    const shared = this.#writing.get(id)
    if (shared !== undefined) this.#writing.delete(id)
    return shared
  }

  /** Queues the members again, and keeps them out of further shared commits. */
  runAgainAlone(key: Key, members: readonly Member[]): void {
    const turns = members.map(({ turn }) => turn)
    for (const turn of turns) turn.isAlone = true
    this.#holdGate(key, turns)
  }

  /**
   * Gives the gate to the shared commit. The `repeated` turns forget what they have decided, and
   * return to the front of the queue.
   */
  #holdGate(key: Key, repeated: readonly Turn[]): void {
    for (const turn of repeated) {
      turn.phase = 'waiting'
      turn.batch?.discard()
      turn.hasFailed = false
      turn.outcomes.length = 0
      turn.invocation = undefined
    }
    const ids = repeated.map(({ id }) => id)
    this.#parts.mailboxes.hold(key, ids)
  }
}
