// Combines the changes of several events of a busy always-writable object into one quorum write.
// The events run one after the other, each on the state that the one before left in memory.
// shared-commits.ts decides when such a write begins.
//
// A turn is one execution of an event (turn.ts). A turn cannot join if it would delay the others or
// reveal their changes early: it still waits for the origin's permission to write, or its handler
// calls the network. Deletions, imports, changes of the quorum and background events are rare, and
// commit alone.
//
// Invariant: each event makes a version with an id (a dot) of its own, although only the last may
// reach a disk. A shared dot would let a client that saw an intermediate state supersede the later
// ones unseen. The dots are predicted from the object's previous write, and the replica refuses the
// commit if they would be different.

import type { Millis } from '@halley/basics'
import {
  type Actor,
  applyEdits,
  type ClientResponse,
  type Commit,
  type Dot,
  isGetOrCall,
  isOrdered,
  mergeToFit,
  nextDot,
  type ObjectRecord,
  type ReadObject,
  sameQuorum
} from '@halley/model'
import type { Turn } from './turn.ts'

/** A turn that has decided, and whose response waits for the shared write. */
export interface Member {
  readonly turn: Turn
  readonly response: ClientResponse | undefined
  /**
   * Whether the turn has changes of its own. Otherwise it has only seen those of earlier members.
   */
  readonly writes: boolean
}

/**
 * The first member waits for the handlers of all others, so their number and their time are
 * limited.
 */
const MEMBERS = 128
const GATHER_MS = 25

/**
 * Failures of a write that has stored nothing anywhere, and that one member may have caused. All
 * members then run again, each alone.
 */
export const REFUSED_UNSTORED: ReadonlySet<string> = new Set([
  'BUSY',
  'STORAGE_EXCEEDED',
  'RECORD_FULL',
  'VALUE_TOO_LARGE',
  'CODE_TOO_LARGE'
])

/** Whether the turn may run on changes that are not durable yet. */
export function mayShare({ request, isAlone }: Turn): boolean {
  if (isAlone || isOrdered(request.key)) return false
  if (isGetOrCall(request)) return request.alone !== true
  return request.op === 'put' && request.restored === undefined
}

/**
 * Whether the turn's commit may become part of a shared one.
 * @param actor the id under which this node last wrote the object
 */
export function isShareable(
  { edits, quorum }: Commit,
  turn: Turn,
  actor: Actor | undefined
): boolean {
  if (!mayShare(turn) || turn.facts === undefined) return false
  if (!sameQuorum(quorum, turn.facts.quorum)) return false
  // Without the actor, the dot of a new version cannot be predicted.
  return edits.every(({ content }) => actor !== undefined && content?.kind === 'value')
}

export class SharedCommit {
  readonly members: Member[] = []
  /** How often the process had been paused when the first member joined. */
  readonly pauses: number
  /**
   * The changes of all members. It keeps `byGet`, which lets some copies be written late, only if
   * the commit of every member has it.
   */
  commit: Commit
  /** The object after them. */
  #record: ObjectRecord
  readonly #until: Millis

  /** @param first the changes of the first member, which still has to be added */
  constructor({ key, base, at, quorum }: Commit, now: Millis, pauses: number) {
    this.commit = { key, base, at, quorum, edits: [], byGet: true }
    this.#record = base
    this.#until = now + GATHER_MS
    this.pauses = pauses
  }

  hasRoom(now: Millis): boolean {
    return this.members.length < MEMBERS && now < this.#until
  }

  /**
   * Whether the changes can go into the same write. Another coordinator may have changed the
   * object's quorum meanwhile.
   */
  fits({ quorum }: Commit): boolean {
    return sameQuorum(quorum, this.commit.quorum)
  }

  /** What the next turn sees: the object as it was read, with the changes so far. */
  over({
    record,
    local
  }: Pick<ReadObject, 'record' | 'local'>): Pick<ReadObject, 'record' | 'local'> {
    const changed = this.commit.local
    return {
      record: mergeToFit(this.#record, record),
      local: changed === undefined ? local : changed
    }
  }

  /**
   * Takes an event's changes. Returns the object and the dots as a write of their own would.
   *
   * @param read what the turn has read from replicas, without the changes of earlier members
   */
  add(
    { base, edits, local, at, byGet, visitor }: Commit,
    read: ObjectRecord,
    actor: Actor = ''
  ): { readonly record: ObjectRecord; readonly dots: readonly Dot[] } {
    const { counter } = nextDot(base, actor)
    const dots = edits.map((_, index) => ({ actor, counter: counter + index }))
    const { byGet: allByGet, ...before } = this.commit
    const firstDot = before.firstDot ?? dots[0]
    this.commit = {
      // The first visitor pays for all. If it is refused, each member runs again alone.
      ...(visitor !== undefined && { visitor }),
      ...before,
      base: mergeToFit(before.base, read),
      edits: [...before.edits, ...edits],
      ...(firstDot && { firstDot }),
      ...(allByGet && byGet && { byGet }),
      ...(local !== undefined && { local })
    }
    this.#record = edits.length === 0 ? base : applyEdits(base, actor, edits, at)
    return { record: this.#record, dots }
  }
}
