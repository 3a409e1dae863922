// Accepts or refuses an event that arrives at its coordinator, and creates its turn (turn.ts).
// These checks come before the object is read, so a refusal costs the other nodes nothing.
//
// Invariant: an accepted event is both in `turns` and counted in its object's mailbox. A refused
// event is in neither.

import type { Millis } from '@halley/basics'
import {
  type Caller,
  type ClassVersion,
  type Failure,
  type Key,
  OUT_OF_TURN,
  type PutRequest
} from '@halley/model'
import { Visitors } from '../budgets/visitors.ts'
import type { TurnParts } from './parts.ts'
import type { Turn } from './turn.ts'
import { isBackground, isRead, readsAtGate, type TurnRequest } from './turn-request.ts'

type ClassOf = (key: Key) => ClassVersion | undefined

export class Arrivals {
  readonly #parts: TurnParts
  readonly #classOf: ClassOf | undefined
  readonly #visitors = new Visitors()

  constructor(parts: TurnParts, classOf: ClassOf | undefined) {
    this.#parts = parts
    this.#classOf = classOf
  }

  /** @param after the id of a turn of the same object that has to run first */
  accept(
    id: number,
    request: TurnRequest,
    caller: Caller,
    after: number | undefined,
    receivedAt: Millis
  ): Turn | Failure {
    const { turns, mailboxes, accounting, options } = this.#parts
    const isWritingCall = accounting.writingMethods.has(request)
    const predecessor = after === undefined ? undefined : turns.get(after)
    if (after !== undefined && predecessor?.request.key !== request.key) return OUT_OF_TURN
    if (request.op === 'put' && isEmpty(request))
      return { code: 'REQUEST_INVALID', message: 'a put needs code, or a value, or both' }
    const overBudget = this.#checkBudgets(request, caller, isWritingCall)
    if (overBudget !== undefined) return overBudget
    const busy = this.#reserveSlot(request)
    if (busy !== undefined) return busy

    const now = this.#parts.now()
    const turn: Turn = {
      id,
      request,
      caller,
      receivedAt,
      startedAt: now,
      options,
      target: 'instance' in request ? undefined : this.#classOf?.(request.key),
      visitor: this.#visitors.of(request, caller),
      isWritingCall,
      seenChanges: mailboxes.changes(request.key),
      predecessor,
      successors: readsAtGate(request) ? undefined : [],
      phase: 'reading',
      askedEveryone: false,
      outcomes: [],
      measured: 0,
      unpaid: undefined,
      readAt: now,
      batch: undefined,
      discards: 0,
      // All usual fields are set here, so that all turns have the same hidden class in V8.
      read: undefined,
      list: undefined,
      facts: undefined,
      invocation: undefined,
      trigger: undefined,
      afterwards: undefined,
      answer: undefined,
      commit: undefined,
      permitted: undefined,
      pauses: undefined,
      hasFailed: undefined
    }
    turns.set(id, turn)
    return turn
  }

  /** The checks of budgets that are possible without the object. */
  #checkBudgets(request: TurnRequest, caller: Caller, isWritingCall: boolean): Failure | undefined {
    const { accounting, options, counts, now } = this.#parts
    const { refusals, spending } = accounting
    const cached = refusals.isEmpty
      ? undefined
      : refusals.cached({ request, caller, isWritingCall, options }, now())
    if (cached !== undefined) {
      counts.add('refusedUnread')
      return cached
    }
    if (!isBackground(request)) return undefined
    // Hundreds of ticks that are over the CPU share would otherwise keep the node busy with reads.
    return spending.shareRefusal({ isBackground: true, isGet: false }, now())
  }

  /**
   * Counts the event in its object's mailbox. Returns a failure instead if the node or the mailbox
   * is full.
   */
  #reserveSlot(request: TurnRequest): Failure | undefined {
    const { turns, mailboxes, options, counts } = this.#parts
    if (turns.size >= options.turns) {
      counts.add('busyTurns')
      const message = `this node has ${turns.size} requests in flight; try again in a moment`
      return { code: 'BUSY', message, details: { allowed: options.turns } }
    }
    const hasSlot = mailboxes.arrive(request.key, isRead(request))
    if (hasSlot) return undefined
    counts.add('busyMailboxes')
    const message = `${options.mailboxEvents} events are waiting for this object; try again in a moment`
    return { code: 'BUSY', message, details: { allowed: options.mailboxEvents } }
  }
}

/** Whether a put has nothing to store. */
function isEmpty({ code, value, restored, over }: PutRequest): boolean {
  if (over === undefined) return (code ?? value ?? restored) === undefined
  return (over === 'set' ? value : code) === undefined
}
