// One event of an ordered object at its leader: what the service (service.ts) keeps about it, and
// the handle that the objects core gets.
//
// Apart from the two fields of `Reading` (event-attachments.ts) and the lists of callbacks, the
// service sets the fields, in this order:
//
//   admitted   `requester`, `identified`, `isRerun`; or `outboxEvent`, or `ended`. `hasBegun`
//              follows once the event need not wait for its predecessor
//   read       `refusal`. The handlers then run, and reading attachments sets `readLife` and
//              `damage`
//   commit     `claim`, `draft`, `indexed`, `sent`, `room`
//   end        the changes go into the log, and `waiting` is called. `actions` are called when the
//              entry is committed
import {
  type Caller,
  type ClientRequest,
  type ClientResponse,
  type Commit,
  type Content,
  type Dot,
  type Failure,
  isGetOrCall,
  type Key,
  type ObjectRecord,
  type ReadObject,
  type Sending,
  type Sibling
} from '@halley/model'
import type { Damaged } from '../disk/layout.ts'
import type { Claim } from '../indexes/claims.ts'
import type { OutboxEvent } from '../outbox/parts.ts'
import type { EntrySize } from '../raft/entry-size.ts'
import type { RoomChanges } from '../rooms/rooms.ts'
import type { ConsistentSnapshots } from './consistent-snapshots.ts'
import type { Reading } from './event-attachments.ts'
import type { IdentifiedRequest } from './receipts.ts'
import type { Requester } from './requesters.ts'
import type { Draft } from './store.ts'

export type EventRequest =
  ClientRequest | { readonly op: 'tick'; readonly key: Key; readonly on: 'primary' }

/**
 * An event cannot commit yet. No other event of its object runs meanwhile, and its changes will
 * take a log entry of their own.
 */
export interface Postponed {
  /**
   * Calls `retry` once, in a later step of the node, and also if the term ends. The event then
   * offers the same commit again.
   */
  until(retry: () => void): void
}

export type Written =
  { readonly record: ObjectRecord; readonly dots: readonly Dot[] } | Failure | Postponed

/** One event of an ordered object, as the objects core sees it. It must call `end` exactly once. */
export interface OrderedEvent {
  readonly request: EventRequest
  readonly caller: Caller
  /** The object as it is now. */
  read(): ReadObject | Failure
  /**
   * Takes the event's changes. Unless that is postponed, `end` must follow before any other event
   * of the group continues.
   */
  commit(commit: Commit): Written
  /** Calls `action` when the event is committed, and not at all if it is discarded. */
  afterwards(action: () => void): void
  /**
   * Called after the handlers of a batch that began with this event. False if one of them has read
   * damaged rows; it is not known which.
   */
  isBatchSound(): boolean
  /** @param response undefined for a tick that has run */
  end(response: ClientResponse | undefined): void
}

/** The service's part in each event. */
export interface RunSteps {
  begin(run: Run): void
  read(run: Run): ReadObject | Failure
  commit(run: Run, commit: Commit): Written
  end(run: Run, response: ClientResponse | undefined): void
}

export class Run implements OrderedEvent, Reading {
  request: EventRequest
  readonly caller: Caller
  requester: Requester | undefined
  /** Set if the request has an id, by which its retries are recognized (receipts.ts). */
  identified: IdentifiedRequest | undefined
  /** For the event of a message or an answer. */
  outboxEvent: OutboxEvent | undefined
  /**
   * Set for the event of a connection that leaves. It is called when the event ends, without a
   * response if the event is discarded.
   */
  ended: ((response?: ClientResponse) => void) | undefined
  actions: readonly (() => void)[] = []
  /**
   * What continues after this event: retries of its request, and successors, which are requests
   * that name it as their predecessor.
   */
  waiting: readonly (() => void)[] = []
  /**
   * Set if the receipt of an earlier attempt says only that the attempt had no effect. The event
   * runs again to produce the response, and fails if it would have an effect this time.
   */
  isRerun = false
  /** The event has been passed to the objects core, where it may still be queued. */
  hasBegun = false
  /** Why the event must not run. Such a refusal leaves no receipt. */
  refusal: Failure | undefined
  /**
   * The id (`born`) of the object whose attachments the event has read, and the damage that it
   * found there.
   */
  readLife: string | undefined
  damage: Damaged | undefined
  /** The object's new version, or its removal, which is not in the log yet. */
  draft: Draft | undefined
  /** The most that the draft changes in indexes. */
  indexed: EntrySize | undefined
  /** The event's messages and webhooks. */
  sent: { readonly key: Key; readonly born: string; readonly sending: Sending } | undefined
  room: RoomChanges | undefined
  /** The event's claim to the unique keys that it gives its instance (indexes/claims.ts). */
  claim: Claim | undefined
  readonly #steps: RunSteps

  constructor(steps: RunSteps, request: EventRequest, caller: Caller) {
    this.#steps = steps
    this.request = request
    this.caller = caller
  }

  get hasEffect(): boolean {
    return this.draft !== undefined || this.sent !== undefined || this.actions.length > 0
  }

  discardEffects(): void {
    this.draft = undefined
    this.sent = undefined
    this.room = undefined
    this.actions = []
  }

  /** Passes the event to the objects core. */
  begin(): void {
    this.hasBegun = true
    this.#steps.begin(this)
  }

  read(): ReadObject | Failure {
    return this.#steps.read(this)
  }

  commit(commit: Commit): Written {
    return this.#steps.commit(this, commit)
  }

  afterwards(action: () => void): void {
    this.actions = this.actions.concat(action)
  }

  /** Calls `next` when the event has ended. */
  whenEnded(next: () => void): void {
    this.waiting = this.waiting.concat(next)
  }

  isBatchSound(): boolean {
    const isSound = this.damage === undefined
    // Each handler of an unsound batch runs again alone, so this event fails only if it reads the
    // damaged row itself.
    this.damage = undefined
    return isSound
  }

  end(response: ClientResponse | undefined): void {
    this.#steps.end(this, response)
  }
}

/**
 * Whether the event may share the open entry (open-entry.ts) with other calls. Three kinds cannot:
 * sends are numbered by their entries, a consistent snapshot has to see each change before it is
 * made, and a claim must last until its key is in the index.
 */
export function mayShareEntry(
  { request, draft, sent, outboxEvent, claim }: Run,
  cuts: ConsistentSnapshots
): boolean {
  if (!isGetOrCall(request)) return false
  if (sent !== undefined || outboxEvent !== undefined) return false
  if (cuts.size > 0 || claim !== undefined) return false
  return draft === undefined || keepsCode(draft.before, draft.after)
}

/** Whether the object stays, with the same code. */
export function keepsCode(before: Sibling | undefined, after: Content | undefined): boolean {
  return after?.kind === 'value' && after.code === before?.code
}
