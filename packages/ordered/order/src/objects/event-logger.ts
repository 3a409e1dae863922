// The last step of an event (service.ts): puts its changes into the Raft log, and holds its
// response back until that is safe to send.
//
//   the event                                       its response waits
//   shares the open entry (open-entry.ts)           until that entry is committed
//   has an entry of its own                         until that entry is committed
//   has nothing to log                              until a majority has confirmed the leader
//
// Invariants:
//   1. An event's changes, its receipt and its sends are in one entry, so a later leader has all of
//      them or none.
//   2. Its sends and broadcasts are released with its response, and never earlier.
import { type ClientResponse, type Failure, OUTCOME_UNKNOWN } from '@halley/model'
import type { Change } from '../disk/journal.ts'
import type { EventDrafter } from './event-drafter.ts'
import { ANSWER } from './format.ts'
import type { EventParts } from './parts.ts'
import { NO_ROOM } from './receipts.ts'
import { mayShareEntry, type Run } from './run.ts'

export class EventLogger {
  readonly #parts: EventParts
  readonly #drafter: EventDrafter

  constructor(parts: EventParts, drafter: EventDrafter) {
    this.#parts = parts
    this.#drafter = drafter
  }

  /** @param response undefined for a tick that has run */
  log(run: Run, response: ClientResponse | undefined): void {
    const { store, receipts, outbox, rooms, cuts, requesters, counts } = this.#parts
    const tooLarge = this.#discardIfReceiptOverflows(run, response)
    if (tooLarge !== undefined) return this.log(run, { ok: false, failure: tooLarge })

    const { requester, isRerun, draft, outboxEvent, sent, room } = run
    if (room !== undefined) run.afterwards(() => rooms.committed(room))
    // A rerun must have no effect: the first attempt had none, and its client may have been told
    // so.
    if (isRerun && run.hasEffect) return requesters.fail(requester, OUTCOME_UNKNOWN)
    const receiptState = this.#recordReceipt(run, response)
    if (receiptState === 'no-room') {
      // Without a receipt a retry would run again, so the event must not take effect.
      counts.add('receiptsRefused')
      return requesters.fail(requester, NO_ROOM)
    }
    const isRecorded = receiptState === 'recorded'
    const added = sent && outbox.add(sent.key, sent.born, sent.sending)
    if (added !== undefined) run.afterwards(added.committed)
    const release = () => this.#release(run, response, isRerun || isRecorded)

    // A call with a draft opens the shared entry, or joins it. A call without one only joins an
    // entry that is open already, since it may have read the changes in that entry.
    if (mayShareEntry(run, cuts) && (draft !== undefined || store.isOpen)) {
      if (requester !== undefined) requester.isLogged = draft !== undefined || isRecorded
      return store.join(draft, release, isRecorded ? bytesOf(response) : 0, run.indexed)
    }
    // An event that handles a message, or the answer to a send, also logs that it has been handled.
    const handled =
      response && outboxEvent?.conclude(response, sent !== undefined, draft !== undefined)
    const receipt = receipts.changes()
    const changes = [...receipt, ...(added?.changes ?? []), ...(handled ?? [])]
    if (draft === undefined && changes.length === 0) this.#holdWithoutEntry(run, release)
    else this.#appendEntry(run, changes, release)
  }

  /**
   * Checks the entry's size again, now with the receipt, because the response was not known when
   * the sends were checked. The entry stores the receipt once for each name of the request.
   */
  #discardIfReceiptOverflows(run: Run, response: ClientResponse | undefined): Failure | undefined {
    const { sent, identified } = run
    if (sent === undefined || identified === undefined || response === undefined) return undefined
    const receipt = ANSWER.encode({ response, capability: identified.caller.capability })
    return this.#drafter.discardIfTooLarge(run, identified.names.length * receipt.length)
  }

  #recordReceipt(
    run: Run,
    response: ClientResponse | undefined
  ): 'recorded' | 'not-needed' | 'no-room' {
    if (run.identified === undefined || response === undefined || run.isRerun) return 'not-needed'
    return this.#parts.receipts.record(run.identified, response, run.hasEffect)
  }

  #holdWithoutEntry(run: Run, release: () => void): void {
    const { leader, log } = this.#parts
    if (run.room === undefined) return leader.afterConfirmation(release)
    // An event of a room waits for earlier commits instead of a confirmation. An emitted call has
    // no response that could be stale, and its broadcasts must keep their order among those of
    // writes.
    if (log.last.index <= leader.commit) release()
    else leader.afterCommit(release)
  }

  #appendEntry(
    { request, requester, caller, draft }: Run,
    changes: Change[],
    release: () => void
  ): void {
    const { store, outbox, cuts, term, leader } = this.#parts
    if (requester !== undefined) requester.isLogged = true
    store.append(changes, draft)
    // New code and an import both affect the sends that the object has in the outbox.
    if (draft?.after && draft.after.code?.hash !== draft.before?.code?.hash)
      outbox.upgraded(draft.key, draft.after.born)
    const isImported = draft !== undefined && 'restored' in request && cuts.isImporting
    if (isImported && !term.asStranger(caller.id)) outbox.replaced(request.key)
    leader.afterCommit(release)
  }

  /** Runs the event's actions and sends its response, once it is committed or confirmed. */
  #release(
    { draft, actions, requester }: Run,
    response: ClientResponse | undefined,
    isRecorded: boolean
  ): void {
    if (draft !== undefined) this.#parts.counts.add('orderedChanges')
    for (const action of actions) action()
    if (requester && response)
      this.#parts.requesters.answer(requester, { kind: 'response', response, isRecorded })
  }
}

/** About what the response takes in a receipt. */
function bytesOf(response: ClientResponse | undefined): number {
  return response?.ok && response.op === 'get'
    ? 128 + (response.replies[0]?.value.length ?? 0)
    : 4_096
}
