// Batches the calls that wait for one object into one job of the sandbox. Gets of an object with an
// onGet are batched too.
//
// A turn is one execution of an event (turn.ts), and the gate is the object's lock (mailbox.ts).
// When a turn invokes its handler, the turns that queue behind it go into the same job. The sandbox
// runs each on the state that the last successful one left. Every turn then takes the gate and its
// steps as if it were alone, except that its handler's outcome is ready:
//
//   the job     [ A  B  C ]
//   the gate    A: outcome ──► commit
//               B: read ──► budgets ──► outcome ──► commit
//               C: read ──► …
//
// So a batch decides nothing. Its one rule is that a turn may use its outcome only if the object is
// what the sandbox assumed: every earlier change of the batch was written, and nothing else was. If
// a write is refused, or the object has expired or was changed elsewhere, the remaining outcomes
// are discarded, and their turns run again.

import type { Millis } from '@halley/basics'
import { type Dot, type GetOrCall, isGetOrCall, type Sibling, sameDot } from '@halley/model'
import { isBehind } from '../classes/instance.ts'
import type { ObjectsCounts } from '../counts.ts'
import type { Invocation, LaterInvocation, LaterOutcome } from '../handlers/invocation.ts'
import type { Seeds } from '../handlers/seeds.ts'
import type { EventFacts } from '../steps/step.ts'
import type { Turn, TurnBatch } from './turn.ts'

/** The most turns in a batch. The sandbox also limits the work of a job. */
const TURNS = 128

/**
 * A turn whose outcome was discarded this often runs alone. On a full disk, n calls would otherwise
 * take n² runs.
 */
const DISCARDS = 2

interface Member {
  readonly turn: Turn
  outcome: LaterOutcome | undefined
  hasWritten: boolean
}

export class Batch implements TurnBatch {
  /** What the sandbox runs after the first turn's invocation. */
  readonly laterInvocations: readonly LaterInvocation[]
  readonly #counts: ObjectsCounts
  readonly #members: Member[]
  /** The member that was the last to take its outcome. */
  #at = 0
  /** The version of the object that the next member must see, or else its outcome is invalid. */
  #dot: Dot
  /** The time of the later members' handlers. */
  readonly #time: Millis

  /**
   * The batch of a turn that is about to run its handler. Undefined if no other turn can join it.
   * @param queue the turns behind it
   */
  static of(
    first: Turn,
    queue: Iterable<Turn>,
    seeds: Seeds,
    counts: ObjectsCounts
  ): Batch | undefined {
    const { facts, invocation, outcomes } = first
    const version =
      facts?.live.length === 1 && facts.rivalry === undefined ? facts.live[0] : undefined
    if (facts === undefined || version === undefined || invocation?.event !== 'get')
      return undefined
    if (outcomes.length > 0 || !mayJoin(first, first)) return undefined
    const later: Turn[] = []
    for (const turn of queue) {
      if (later.length === TURNS - 1 || !mayJoin(turn, first)) break
      later.push(turn)
    }
    return later.length === 0 ? undefined : new Batch(first, later, version.dot, seeds, counts)
  }

  private constructor(
    first: Turn,
    later: readonly Turn[],
    dot: Dot,
    seeds: Seeds,
    counts: ObjectsCounts
  ) {
    this.#counts = counts
    this.#dot = dot
    this.#time = Math.max(
      ...[first, ...later].map(({ facts }) => facts?.now ?? Number.NEGATIVE_INFINITY)
    )
    this.#members = [first, ...later].map((turn) => ({
      turn,
      outcome: undefined,
      hasWritten: false
    }))
    for (const { turn } of this.#members) turn.batch = this
    this.laterInvocations = later.map((turn) => ({
      caller: turn.caller,
      payload: (turn.request as GetOrCall).payload,
      time: this.#time,
      seed: () => seeds.of(turn.id)
    }))
  }

  /** The time of a member's event. Undefined for the first one, which has its own. */
  timeOf(turn: Turn): Millis | undefined {
    return turn === this.#members[0]?.turn ? undefined : this.#time
  }

  /**
   * The job has ended. It may have run only the first few members, and the others leave the batch.
   */
  ran(outcomes: readonly LaterOutcome[]): void {
    for (const { turn } of this.#members.splice(outcomes.length)) turn.batch = undefined
    for (const [at, member] of this.#members.entries()) member.outcome = outcomes[at]
  }

  /**
   * The outcome of the invocation that a member is about to make. Undefined if it has to run after
   * all.
   */
  take(turn: Turn, { event }: Invocation): LaterOutcome | undefined {
    const members = this.#members
    // Advances to this turn, past the earlier members that have left the object as the sandbox
    // assumed. One may have ended without taking its outcome, for example because its budget was
    // used up.
    while (
      this.#at < members.length &&
      members[this.#at]?.turn !== turn &&
      isAsAssumed(members[this.#at] as Member)
    )
      this.#at++
    const { live, rivalry } = turn.facts as EventFacts
    const isUnchanged =
      rivalry === undefined && live.length === 1 && sameDot((live[0] as Sibling).dot, this.#dot)
    const isFirstRun = event === 'get' && turn.outcomes.length === 0
    if (members[this.#at]?.turn !== turn || !isUnchanged || !isFirstRun) {
      this.discard()
      return undefined
    }
    this.#counts.add('batchedInvocations')
    return members[this.#at]?.outcome
  }

  /** A member has written its changes. @param dot of its new version, if it has made one */
  wrote(turn: Turn, dot: Dot | undefined): void {
    const member = this.#members[this.#at]
    // The turn has written without its outcome, for example a merge of concurrent versions.
    if (member?.turn !== turn) return this.discard()
    member.hasWritten = true
    this.#dot = dot ?? this.#dot
  }

  /** Drops the outcomes that were not taken. @param isFinal their turns join no other batch */
  discard(isFinal = false): void {
    this.#counts.add('batchesDiscarded')
    for (const { turn } of this.#members.splice(0)) {
      turn.batch = undefined
      turn.discards += isFinal ? DISCARDS : 1
    }
  }
}

/**
 * Whether the turn is going to run nothing but onGet, or a method, on the version that the first
 * turn has read.
 */
function mayJoin(
  { request, target, discards, isAlone, facts, startedAt }: Turn,
  first: Turn
): boolean {
  if (!isGetOrCall(request) || discards >= DISCARDS || isAlone || request.op !== first.request.op)
    return false
  // The turn's handler must not see a time from before its arrival.
  if (facts === undefined && startedAt > first.readAt) return false
  // These run with fewer rights: without side effects (../events/restricted.ts), or on this node's
  // copy alone.
  if (request.restriction !== undefined || request.alone) return false
  // A call that may have to create or upgrade its instance runs more than its method.
  if (request.op === 'call') return !isBehind((first.facts as EventFacts).live, request.instance)
  // Only a plain get joins: none of an instance (`target`, `instance`), for mail, for the source,
  // of a watcher, or pinned to a code or an owner.
  const { instance, mail, source, watching, pin, ownedBy } = request
  return (target ?? instance ?? mail ?? source ?? watching ?? pin ?? ownedBy) === undefined
}

/**
 * Whether the object is as the sandbox assumed for later members: this member's changes were
 * written, or it has made none.
 */
function isAsAssumed({ outcome, hasWritten }: Member): boolean {
  if (outcome?.ok !== true) return true
  return (
    hasWritten || !(outcome.stateChanged || outcome.localChanged || outcome.attached !== undefined)
  )
}
