// What the leader of a Raft group can take on in its term, and when it leaves a request to the next
// leader: because its disk is full, its data is damaged, or its limits are lower than another
// member's. All parts of the service (service.ts) ask here.
//
// Invariants: the state `over` is final. A request that fails with `ELSEWHERE` is sent again, and
// its client never sees that failure.
import type { Failure, NodeId, ReadObject } from '@halley/model'
import type { Change } from '../disk/journal.ts'
import { Damaged } from '../disk/layout.ts'
import { allVoters, type Members, nodeOf } from '../raft/members.ts'
import type { LeaderParts } from '../shared-parts.ts'

/**
 * The limits of the backlog, beyond which requests are refused: held responses or uncommitted
 * entries, and uncommitted bytes. These pile up while the majority is slow or out of reach.
 */
const HELD_ANSWERS = 2_000
const UNCOMMITTED_BYTES = 16 * 1024 * 1024

/** Ends an event whose request has to be sent again. No client sees it. */
export const ELSEWHERE: Failure = {
  code: 'BUSY',
  message: 'the event was discarded, and is run again'
}

const DISK_FULL: Failure = {
  code: 'STORAGE_FAILED',
  message: 'the disks of this object’s group are full. Delete objects or rows, or make room',
  details: { reason: 'DISK_FULL' }
}

export const BACKLOG_FULL: Failure = {
  code: 'BUSY',
  message: 'too many requests wait for the majority of this object’s group; try again in a moment',
  details: { allowed: HELD_ANSWERS }
}

export const DAMAGED: Failure = {
  code: 'STORAGE_FAILED',
  message:
    'the object is damaged on the disk, and no other member of its group has a copy. Import it from a backup',
  details: { reason: 'CORRUPT_VALUE' }
}

export interface TermParts extends LeaderParts {
  /**
   * An event has failed with this code. Returns whether a member with higher limits will take over.
   */
  readonly refused: (code: string) => boolean
}

type TermState =
  /** The group was just created or recovered, and has yet to grow to its size. */
  | 'forming'
  /** The only state in which queries are accepted. */
  | 'leading'
  /** The leader is passing the group to another member. */
  | 'handing-over'
  | 'over'

interface Voters extends Pick<ReadObject, 'quorum' | 'list'> {
  readonly members: Members
}

export class Term {
  readonly #parts: TermParts
  #lastVoters: Voters | undefined
  #isOver = false

  constructor(parts: TermParts) {
    this.#parts = parts
  }

  get state(): TermState {
    const { members, isHandingOver } = this.#parts.leader
    if (this.#isOver) return 'over'
    if (isHandingOver) return 'handing-over'
    return members.isForming === true ? 'forming' : 'leading'
  }

  get isOver(): boolean {
    return this.#isOver
  }

  end(): void {
    this.#isOver = true
  }

  /** Whether too many entries or responses wait for the majority. */
  get isBacklogFull(): boolean {
    const { leader, log } = this.#parts
    const { commit, held } = leader
    const last = log.last.index
    const uncommittedEntries = last - commit
    if (held >= HELD_ANSWERS || uncommittedEntries >= HELD_ANSWERS) return true
    return log.bytesBetween(commit, last) >= UNCOMMITTED_BYTES
  }

  /** The voters, as the quorum and the nodes of every object. */
  get voters(): Voters {
    const { members } = this.#parts.leader
    if (this.#lastVoters?.members === members) return this.#lastVoters
    const list = allVoters(members).map(nodeOf)
    const majority = Math.floor(list.length / 2) + 1
    this.#lastVoters = { members, list, quorum: { n: list.length, r: majority, w: majority } }
    return this.#lastVoters
  }

  /** The node if it is a stranger: neither a voter nor trusted like one. Otherwise undefined. */
  asStranger(node: NodeId): NodeId | undefined {
    return this.#parts.mayExport(node) || this.voters.list.includes(node) ? undefined : node
  }

  /**
   * Why the disks of the group cannot take these changes, if so. Full disks take only changes that
   * shrink the data, so that they keep room for deletions.
   */
  diskFailure(changes: readonly Change[], shrinks: boolean): Failure | undefined {
    const { leader, journal, counts } = this.#parts
    const fits = shrinks ? journal.fits(changes) : leader.hasRoomFor(changes)
    if (fits) return undefined
    counts.add('storesRefused')
    const isHandingOver = leader.yieldToRoom()
    return isHandingOver ? ELSEWHERE : DISK_FULL
  }

  /**
   * Whether a failed event is to be discarded and run again. If a member has higher limits, this
   * begins the handover to it.
   */
  isForNextLeader(failure: Failure): boolean {
    if (failure === ELSEWHERE) return true
    // A failure that a method has thrown can have any code, so it says nothing about this node's
    // limits.
    if (failure.details?.method !== undefined) return false
    return this.#parts.refused(failure.code)
  }

  /** Runs a read that may meet damaged data. See `retireFor`. */
  readOrRetire<T>(read: () => T): T | Failure {
    try {
      return read()
    } catch (error) {
      return this.retireFor(error)
    }
  }

  /**
   * Handles damaged data. If another member may have it intact, this leader leaves the group, and
   * the request is sent again.
   * @throws `error` itself unless it is Damaged
   */
  retireFor(error: unknown): Failure {
    if (!(error instanceof Damaged)) throw error
    const hasSuccessor = error.isLocal && this.#parts.damaged()
    return hasSuccessor ? ELSEWHERE : DAMAGED
  }
}
