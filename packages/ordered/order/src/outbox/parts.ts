// What the outbox (outbox.ts) and the inbox (inbox.ts) of a Raft group need from the rest of its
// leader, and how both judge the failure of an event.
import type { Caller, ClientResponse, Failure, GetRequest, SendError } from '@halley/model'
import { retryOf } from '@halley/model/retries'
import type { Change } from '../disk/journal.ts'
import type { Store } from '../objects/store.ts'
import type { LeaderParts } from '../shared-parts.ts'
import { sendError } from './format.ts'
import type { NodeTransport } from './transport.ts'

/** A run of an object's onMessage or onAnswer. Unlike other events, it has no client. */
export interface OutboxEvent {
  readonly request: GetRequest
  readonly caller: Caller
  /** More changes for the event's log entry. It is not called if the event is discarded. */
  conclude(response: ClientResponse, hasSent: boolean, hasChanged: boolean): readonly Change[]
  /** The event is over, and its entry is in the log. */
  ended(): void
}

export interface OutboxParts extends LeaderParts {
  readonly store: Store
  readonly transport: NodeTransport
  /** Runs an object's onMessage or onAnswer. */
  readonly begin: (event: OutboxEvent) => void
  /** Whether the group must deliver nothing now (objects/consistent-snapshots.ts). */
  readonly isPaused: () => boolean
  /** Whether the leader's term is over. */
  readonly isOver: () => boolean
  /**
   * This node has to refuse something with this code. Returns whether it hands the group to a
   * member that allows more.
   */
  readonly refused: (code: string) => boolean
}

/**
 * Whether the failure is transient: the event failed for a reason that has nothing to do with its
 * message or answer. A handler that overfills its outbox or keeps calling has failed by itself, and
 * retrying it would block the messages behind it.
 */
export function isTransientFailure(failure: Failure): boolean {
  return (
    retryOf(failure) !== 'no' && failure.code !== 'OUTBOX_FULL' && failure.code !== 'CHAIN_TIMEOUT'
  )
}

/** An error that a handler threw keeps its own code and message. */
export function errorOf({ code, message, details = {} }: Failure): SendError {
  if (code !== 'HANDLER_THREW') return sendError(code, message)
  return sendError(
    String(details.thrown ?? 'METHOD_THREW'),
    String(details.thrownMessage ?? message)
  )
}
