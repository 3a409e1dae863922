// The second step of an event (service.ts): checks the changes that its handlers have made, and
// keeps them in its `Run`.
//
//   run.draft   the object's next version. It must fit the indexes, their unique keys and the
//               storage limits
//   run.sent    messages and webhooks. They must fit the outbox, and one log entry together with
//               the draft
//   run.room    changes to the object's connections, and broadcasts to them (../rooms)
//
// Each of the three belongs to one life of the object, from its creation to its deletion, whose id
// is `born`.
//
// Invariant: none of the event's changes reaches the log here, so a refused event has nothing to
// undo. event-logger.ts logs them.
import type { Commit, Failure, Key, NodeId, Sending, Sibling } from '@halley/model'
import { covers, type NewKeys } from '../indexes/claims.ts'
import { type EntrySize, eventRoom, isWithin } from '../raft/entry-size.ts'
import { type EventReader, isFailure } from './event-reader.ts'
import { stagedFor } from './imports.ts'
import type { EventParts } from './parts.ts'
import { keepsCode, mayShareEntry, type Postponed, type Run, type Written } from './run.ts'
import type { Draft } from './store.ts'
import { ELSEWHERE } from './term.ts'

/** Sends of this size fit beside anything else that an event can write. */
const FEW_SENDS: EntrySize = { changes: 2_000, bytes: 1024 * 1024 }

/**
 * Room that is reserved if the event handles a message or an answer. It is more than such an event
 * adds to its entry: the record of the answers to one delivery (outbox/inbox.ts).
 */
const MAIL_BYTES = 256 * 1024

export class EventDrafter {
  readonly #parts: EventParts
  readonly #reader: EventReader

  constructor(parts: EventParts, reader: EventReader) {
    this.#parts = parts
    this.#reader = reader
  }

  /** Returns the new record, or why the changes are refused, or what they have to wait for. */
  draft(run: Run, commit: Commit): Written {
    const { sending, tickFailure } = commit
    if (tickFailure !== undefined && this.#parts.term.isForNextLeader(tickFailure)) return ELSEWHERE
    const written =
      sending === undefined
        ? this.#draftObject(run, commit)
        : this.#draftWithSends(run, commit, sending)
    if ('record' in written) this.#draftRoom(run, commit)
    return written
  }

  // ── the object ──

  #draftObject(
    run: Run,
    { key, base, edits, attached, visitor, upgradedState, sending }: Commit
  ): Written {
    const { store, indexes, cuts } = this.#parts
    const { request } = run
    const before = this.#reader.load(request)
    if (isFailure(before)) return before
    // If the object has expired while the handler ran, the event runs again, because a reader may
    // have seen the object gone.
    if (before?.dot.counter !== base.siblings[0]?.dot.counter) return ELSEWHERE
    const content = edits.at(-1)?.content
    if (content === undefined) return { record: base, dots: [] }

    // An import has staged its rows under a hidden object, whose life the new version takes over
    // (imports.ts).
    const restored = 'restored' in request ? request.restored?.siblings[0] : undefined
    const staged = restored && this.#stagedFor(key, restored, run.caller.id)
    if (staged !== undefined && 'code' in staged) return staged
    const nextContent = staged === undefined ? content : { ...content, born: staged.version.born }

    indexes.follow()
    const sharesEntry =
      sending === undefined && mayShareEntry(run, cuts) && keepsCode(before, content)
    const version = store.next(nextContent, sharesEntry ? key : undefined)
    const draft = {
      key,
      before,
      after: version.kind === 'value' ? version : undefined,
      attached,
      staged
    }

    const readFailure = this.#reader.attachmentFailure(run, key)
    if (readFailure !== undefined) return readFailure
    const checked = indexes.check(draft, causeOf(run, restored), upgradedState)
    if ('code' in checked) return checked
    const { growth, newKeys } = checked
    const obstacle = newKeys.length === 0 ? undefined : this.#claim(run, newKeys)
    if (obstacle !== undefined) return obstacle
    const failure = this.#storageFailure(draft, visitor, growth)
    if (failure !== undefined) return failure

    run.draft = draft
    run.indexed = checked.size
    // The response to a call takes nothing from the new record but its dot.
    const record = request.op === 'call' ? base : store.recordOf(version)
    return { record, dots: [version.dot] }
  }

  #stagedFor(key: Key, restored: Sibling, importer: NodeId): Draft['staged'] | Failure {
    const { store, term } = this.#parts
    return term.readOrRetire(() => stagedFor(store, key, restored, term.asStranger(importer)))
  }

  #storageFailure(
    draft: Draft,
    visitor: Commit['visitor'],
    indexBytes: number
  ): Failure | undefined {
    try {
      return this.#parts.store.roomFailure(draft, visitor, undefined, indexBytes)
    } catch (error) {
      return this.#parts.term.retireFor(error)
    }
  }

  /**
   * Locks the unique keys that the event gives its instance. Returns undefined if the event holds
   * them already, or the failure of its claim. Otherwise the event is postponed while all groups
   * are asked.
   */
  #claim(run: Run, newKeys: readonly NewKeys[]): Failure | Postponed | undefined {
    const { claims } = this.#parts.indexes
    if (run.claim !== undefined && covers(run.claim, newKeys)) return run.claim.failure
    // The open entry is appended first, so that the index no longer has the keys that its calls
    // have given up.
    this.#parts.store.seal()
    return {
      until(retry) {
        if (run.claim !== undefined) claims.release(run.claim)
        run.claim = claims.make(newKeys, retry)
      }
    }
  }

  // ── its sends ──

  #draftWithSends(run: Run, commit: Commit, sending: Sending): Written {
    const { key, base } = commit
    const bornBefore = base.siblings[0]?.born ?? ''
    const isOutboxEvent = run.outboxEvent !== undefined
    const failure =
      this.#parts.outbox.pending.roomFailure(key, bornBefore, sending, isOutboxEvent) ??
      this.#parts.term.diskFailure([], false)
    if (failure !== undefined) return this.#refuseSends(run, key, failure)
    const written = this.#draftObject(run, commit)
    if (!('record' in written)) return written
    run.sent = { key, born: run.draft?.after?.born ?? bornBefore, sending }
    const tooLarge = this.discardIfTooLarge(run, isOutboxEvent ? MAIL_BYTES : 0)
    return tooLarge === undefined ? written : this.#refuseSends(run, key, tooLarge)
  }

  #refuseSends({ request }: Run, key: Key, failure: Failure): Failure {
    // A tick has no client to receive the failure, so the failure is reported here.
    if (request.op === 'tick' && failure !== ELSEWHERE) this.#parts.transport.report(key, failure)
    return failure
  }

  /**
   * Takes back the effects of an event that does not fit into an entry. Only sends can make it that
   * large: state, code, rows and receipts take about 5 MiB at most.
   * @param answerBytes what the entry stores of the event's answer
   */
  discardIfTooLarge(run: Run, answerBytes: number): Failure | undefined {
    if (run.sent === undefined) return undefined
    const { key, born, sending } = run.sent
    const { changes, bytes } = this.#parts.outbox.sizeOf(key, born, sending)
    if (isWithin({ changes, bytes }, FEW_SENDS)) return undefined
    const size = this.#parts.store.sizeWith(run.draft, { changes, bytes: bytes + answerBytes })
    const limit = eventRoom(this.#parts.leader.members)
    if (isWithin(size, limit)) return undefined
    run.discardEffects()
    const unit = size.bytes > limit.bytes ? 'bytes' : 'changes'
    const used = size[unit]
    const allowed = limit[unit]
    const message = `the state, the rows, the sends and the result of the event take ${used} ${unit} together; ${allowed} are allowed. Nothing was changed`
    return { code: 'VALUE_TOO_LARGE', message, details: { used, allowed } }
  }

  // ── its room ──

  #draftRoom(run: Run, { key, base, attached, broadcasts }: Commit): void {
    if (broadcasts === undefined) return
    const born = (run.draft?.after ?? base.siblings[0])?.born
    if (born === undefined) return
    const isDeleted = run.draft !== undefined && run.draft.after === undefined
    run.room = { key, born, attached: isDeleted ? [] : (attached ?? []), broadcasts }
  }
}

/** The indexes check a change by what has caused it. */
function causeOf({ request }: Run, restored: Sibling | undefined): 'call' | 'import' | 'other' {
  if (request.op === 'call') return 'call'
  return restored === undefined ? 'other' : 'import'
}
