// Makes the changes of a turn durable, once its handlers have decided. A turn is one execution of
// an event, and these are its phases here:
//
//   begin ──► [permitting] ──► committing ──► end
//     │             └────────► sharing ─────► end    turns share one write (shared-commits.ts)
//     └──nothing to write───────────────────► end
//
// Invariants:
// 1. A write that must not happen twice or late begins only with the permission of the client's
//    node, which then asks no other coordinator.
// 2. A permission from before a pause of this process is void, because the client may have given up
//    since.
// 3. A turn that writes succeeds only when the write is durable.

import type { Mutable } from '@halley/basics'
import {
  type Commit,
  type Dot,
  type Failure,
  isGetOrCall,
  type ObjectRecord,
  withUnknownOutcome
} from '@halley/model'
import { attachedBy, broadcastsBy } from '../ordered/attached.ts'
import type { OrderedRules } from '../ordered/port.ts'
import { packedLocal } from '../steps/edits.ts'
import { needsPermission, needsPermissionAnyway } from '../steps/next-step.ts'
import type { Answer, CommitStep, EventFacts } from '../steps/step.ts'
import { clockFailure, lifetimeFailure } from './clock-off.ts'
import { SHARED } from './mailbox.ts'
import type { TurnParts } from './parts.ts'
import { violationEffect } from './results.ts'
import { REFUSED_UNSTORED } from './shared-commit.ts'
import type { SharedCommits } from './shared-commits.ts'
import { responseOf, type Turn } from './turn.ts'
import { isBackground } from './turn-request.ts'

const REFUSED_BY_INDEX: ReadonlySet<string> = new Set(['INDEX_KEY_INVALID', 'UNIQUE_TAKEN'])

/**
 * After a pause of the process, the node receives its whole backlog of requests within this time.
 */
const BACKLOG_MS = 5_000

export class Commits {
  readonly #parts: TurnParts
  readonly #sharedCommits: SharedCommits

  constructor(parts: TurnParts, sharedCommits: SharedCommits) {
    this.#parts = parts
    this.#sharedCommits = sharedCommits
  }

  begin(turn: Turn, step: CommitStep): void {
    const { clockAhead, pauses, orderedRules, fail } = this.#parts
    const { record } = turn.facts as EventFacts
    // The record may have gained versions from a shared commit since the clock was checked, and the
    // edits may drop them as expired.
    const aheadMs = clockAhead(turn)
    const failure =
      clockFailure(aheadMs, turn.request, record) ?? lifetimeFailure(aheadMs, step.edits)
    if (failure !== undefined) return fail(turn, failure)

    const commit = commitOf(turn, step, orderedRules)
    turn.afterwards = step
    turn.commit = commit
    if (commit === undefined) return this.#endWithoutWrite(turn, step)
    turn.answer = step.answer
    // The changes cannot join the shared commit that is gathering. That is written first, and this
    // turn runs again afterwards.
    if (this.#sharedCommits.excludes(turn, commit))
      return this.#sharedCommits.flush(commit.key, turn)

    // Invariant 2. A turn that runs again may have got permission in its first run.
    if (turn.pauses !== undefined && turn.pauses !== pauses.count) turn.permitted = false
    if (this.#lacksPermission(turn, commit)) this.#askPermission(turn)
    else this.#write(turn, commit)
  }

  #endWithoutWrite(turn: Turn, { answer }: CommitStep): void {
    const { self, cacheStamps, end } = this.#parts
    const facts = turn.facts as EventFacts
    if (turn.permitted !== true && needsPermissionAnyway(facts)) return this.#askPermission(turn)
    cacheStamps.read(turn)
    end(turn, responseOf(turn, answer(facts.record, []), facts.record, self), false)
  }

  // ── permitting ──

  #lacksPermission(turn: Turn, { edits }: Commit): boolean {
    if (turn.permitted === true) return false
    // A request from the backlog of a pause may be one that its client has given up. So its write
    // needs permission even if it is safe to repeat.
    const isClientWrite = edits.length > 0 && !isBackground(turn.request)
    const mayPredatePause = turn.receivedAt < this.#parts.pauses.resumedAt + BACKLOG_MS
    return (isClientWrite && mayPredatePause) || needsPermission(turn.facts as EventFacts, edits)
  }

  #askPermission(turn: Turn): void {
    const { turns, emit } = this.#parts
    turn.phase = 'permitting'
    emit({ type: 'permit', turn: turn.id })
    // Unless the answer came at once, the members of a shared commit would have to wait for it. So
    // their write begins without this turn.
    const isUnanswered = turn.phase === 'permitting' && turns.has(turn.id)
    if (isUnanswered) this.#sharedCommits.flush(turn.request.key, turn)
  }

  /** The client's node has granted or denied permission. */
  permitted(turn: Turn, granted: boolean): void {
    const { pauses, advance, fail } = this.#parts
    turn.pauses = pauses.count
    if (granted && turn.commit !== undefined) this.#write(turn, turn.commit)
    else if (granted && needsPermissionAnyway(turn.facts as EventFacts)) advance(turn)
    else fail(turn, { code: 'TIMEOUT', message: 'nobody waits for the request any more' })
  }

  // ── committing ──

  #write(turn: Turn, commit: Commit): void {
    if (this.#sharedCommits.shouldShare(turn, commit)) return this.#sharedCommits.add(turn, commit)
    turn.phase = 'committing'
    this.#parts.emit({ type: 'commit', turn: turn.id, commit })
  }

  /** The write is durable. @param dots the ids of its new versions */
  succeeded(turn: Turn, record: ObjectRecord, dots: readonly Dot[]): void {
    const { self, accounting, mailboxes, cacheStamps, end, passGate } = this.#parts
    const { key } = turn.request
    const firstDot = dots[0]
    if (firstDot !== undefined) mailboxes.wrote(key, firstDot.actor)

    const shared = this.#sharedCommits.endWrite(turn)
    if (shared !== undefined) {
      for (const member of shared.members) {
        accounting.settle(member.turn, member.writes)
        end(member.turn, member.response, member.writes)
      }
      return passGate(key, SHARED)
    }
    accounting.settle(turn, true)
    turn.batch?.wrote(turn, firstDot)
    cacheStamps.wrote(turn, firstDot)
    const answer = turn.answer as Answer
    end(turn, responseOf(turn, answer(record, dots), record, self), true)
  }

  /**
   * The write has failed.
   * @param mayBeVisible this node's disk refused the write, but other nodes may have stored it
   */
  failed(turn: Turn, failure: Failure, mayBeVisible: boolean): void {
    if (REFUSED_BY_INDEX.has(failure.code)) return this.#refusedByIndex(turn, failure)
    const shared = this.#sharedCommits.endWrite(turn)
    if (shared === undefined) return this.#failWriter(turn, failure, mayBeVisible)

    // A member may run again only if no node can have stored a change of its own.
    const { key } = turn.request
    const isUnstored = !mayBeVisible && REFUSED_UNSTORED.has(failure.code)
    const failed = isUnstored ? [] : shared.members.filter((member) => member.writes)
    const repeatable = shared.members.filter((member) => !failed.includes(member))
    this.#sharedCommits.runAgainAlone(key, repeatable)
    for (const member of failed) this.#failWriter(member.turn, failure, mayBeVisible)
    this.#parts.passGate(key, SHARED)
  }

  #failWriter(turn: Turn, cause: Failure, mayBeVisible: boolean): void {
    turn.batch?.discard()
    const uncertain = turn.permitted === true ? uncertainWrite : withUnknownOutcome
    const failure = mayBeVisible ? uncertain(cause) : cause
    this.#parts.end(turn, { ok: false, failure }, true)
  }

  /**
   * An index has refused the commit. That is the handler's fault, so the instance's log shows it. A
   * timer is postponed as if it had thrown, and so blocks no other timer.
   */
  #refusedByIndex(turn: Turn, failure: Failure): void {
    const { emit, end, advance } = this.#parts
    const { id, invocation, outcomes } = turn
    const last = outcomes.at(-1)
    turn.batch?.discard()
    if (invocation !== undefined) emit(violationEffect(id, invocation, failure))
    if (invocation?.event !== 'timer' || !last?.ok) return end(turn, { ok: false, failure }, true)
    outcomes[outcomes.length - 1] = { ok: false, failure, usage: last.usage }
    advance(turn)
  }
}

/** What the turn has to write, or undefined if it has changed nothing. */
function commitOf(turn: Turn, step: CommitStep, orderedRules: OrderedRules): Commit | undefined {
  const { edits, local, ticks, quorum } = step
  const facts = turn.facts as EventFacts
  const { record, quorum: formerQuorum, now: at } = facts
  // An ordered object also writes its rows, its outgoing messages, and the broadcasts to its room.
  const attached = attachedBy(facts, step)
  const sending = orderedRules.sendingOf(facts, step, turn.invocation)
  const broadcasts = broadcastsBy(facts, step)
  if (edits.length === 0 && (local ?? sending ?? broadcasts) === undefined) return undefined

  const commit: Mutable<Commit> = { key: turn.request.key, base: record, edits, at, quorum }
  if (record.siblings.length > 0 && formerQuorum.n > quorum.n) commit.formerN = formerQuorum.n
  if (isGetOrCall(turn.request)) commit.byGet = true
  if (turn.visitor !== undefined) commit.visitor = turn.visitor
  if (step.upgradedState !== undefined) commit.upgradedState = step.upgradedState
  const last = turn.outcomes.at(-1)
  if (turn.request.op === 'tick' && last?.ok === false) commit.tickFailure = last.failure
  if (attached.length > 0) commit.attached = attached
  if (sending !== undefined) commit.sending = sending
  if (broadcasts !== undefined) commit.broadcasts = broadcasts
  if (local !== undefined) Object.assign(commit, packedLocal(facts, edits, local, ticks))
  return commit
}

/**
 * The failure of a write that had permission, and that other nodes may have stored. No other
 * coordinator repeats such a write, so this failure reaches the client.
 */
export function uncertainWrite(cause: Failure): Failure {
  return {
    code: 'WRITE_QUORUM_UNMET',
    message: `${cause.message}. The write may still become visible where it was stored`
  }
}
