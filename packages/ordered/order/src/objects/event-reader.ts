// The first step of an event (service.ts): reads its object for the handlers. The objects core
// expects the result of a quorum read, so the leader's own copy is presented as one.
//
// Invariant: nothing is read once the term is over. Handlers read attachments, such as rows, only
// when they need them, so the later steps ask `attachmentFailure` before they trust an event's
// outcome.
import {
  type Attachments,
  type Failure,
  type Key,
  type ObjectRecord,
  OUT_OF_TURN,
  type ReadObject,
  type Sibling
} from '@halley/model'
import { allVoters, type MemberId, nodeOf } from '../raft/members.ts'
import { EventAttachments } from './event-attachments.ts'
import type { EventParts } from './parts.ts'
import type { EventRequest, Run } from './run.ts'
import { DAMAGED, ELSEWHERE } from './term.ts'

const NO_COPIES: ReadObject['answers'] = new Map()

export class EventReader {
  readonly #parts: EventParts
  readonly #attachmentsOf = (version: Sibling | undefined): Attachments | undefined =>
    this.#parts.term.isOver ? undefined : this.#parts.store.attachmentsOf(version)

  constructor(parts: EventParts) {
    this.#parts = parts
  }

  read(run: Run): ReadObject | Failure {
    const { request } = run
    run.refusal = this.#orderFailure(run)
    if (run.refusal !== undefined) return run.refusal
    // The time is read before the object. Loading decides whether the object has expired, and the
    // event's time must not be later than that decision.
    const at = this.#parts.store.time
    const version = this.load(request)
    if (isFailure(version)) return version
    const { quorum, list } = this.#parts.term.voters
    const record = this.#parts.store.recordOf(version)
    const answers = request.op === 'inspect' ? this.#copiesOf(version, record) : NO_COPIES
    return {
      record,
      local: null,
      quorum,
      list,
      answers,
      at,
      attachments: new EventAttachments(run, version, this.#attachmentsOf),
      term: this.#parts.leader.term
    }
  }

  /** The object's latest version, or undefined if there is no such object. */
  load(request: EventRequest): Sibling | undefined | Failure {
    if (this.#parts.term.isOver) return ELSEWHERE
    try {
      return this.#parts.store.load(request.key)
    } catch (error) {
      const failure = this.#parts.term.retireFor(error)
      // An import treats an object as absent if it is damaged and no member has a copy. That is the
      // way to bring such an object back.
      if (failure !== DAMAGED || !('restored' in request)) return failure
      this.#parts.indexes.replacing(request.key)
      return undefined
    }
  }

  /**
   * A failure if the event has read attachments that were damaged, or that may have been swept
   * because the object expired meanwhile.
   */
  attachmentFailure({ readLife, damage }: Run, key: Key): Failure | undefined {
    if (damage !== undefined) return this.#parts.term.retireFor(damage)
    if (readLife === undefined) return undefined
    return this.#parts.store.isAlive(key, readLife) ? undefined : ELSEWHERE
  }

  /**
   * Refuses a request whose predecessor has not run. The predecessor need not be committed: its
   * changes come first in the log.
   */
  #orderFailure({ identified }: Run): Failure | undefined {
    if (identified?.after === undefined || this.#parts.term.isOver) return undefined
    try {
      return this.#parts.receipts.isInTurn(identified) ? undefined : OUT_OF_TURN
    } catch (error) {
      return this.#parts.term.retireFor(error)
    }
  }

  /** For `inspect`: the record at each voter whose log has this version. */
  #copiesOf(version: Sibling | undefined, record: ObjectRecord): ReadObject['answers'] {
    const { members, followers } = this.#parts.leader
    const neededIndex = version === undefined ? 1 : this.#parts.store.indexOf(version.dot.counter)
    // The leader is not among the followers, and has every entry.
    const has = (voter: MemberId): boolean =>
      (followers.get(voter)?.match ?? Number.POSITIVE_INFINITY) >= neededIndex
    return new Map(
      allVoters(members).map((voter) => [nodeOf(voter), has(voter) ? record : undefined])
    )
  }
}

export function isFailure(loaded: Sibling | undefined | Failure): loaded is Failure {
  return loaded !== undefined && 'message' in loaded
}
