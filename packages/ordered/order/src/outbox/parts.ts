// The interfaces that the outbox (outbox.ts) and the inbox (inbox.ts) of a Raft group need from the rest of the node: the log, the objects'
// handlers, and a way to reach other groups and HTTP servers.
import type {
  Caller,
  ClassVersion,
  ClientResponse,
  EncodedValue,
  Failure,
  GetRequest,
  Key,
  Millis,
  MissingBody,
  NodeId,
  RequestContent,
  ResponseHead,
  SendError,
  WebhookContent
} from '@halley/model'
import { retryOf } from '@halley/model/retries'
import type { Change } from '../disk/journal.ts'
import type { Store } from '../objects/store.ts'
import type { OrderCounts, OrderOptions } from '../options.ts'
import type { Leader } from '../raft/leader.ts'
import { type Answer, type Delivered, type Delivery, type Letter, sendError } from './format.ts'

/** One attempt at a webhook. */
export interface Webhook extends WebhookContent {
  /** The webhook's id, which is the same for all attempts. */
  readonly id: string
  /** The key of the sender. */
  readonly from: string
  /** The sender's class, if it is an instance or a run. */
  readonly sender?: string | undefined
  readonly destination: string
  readonly method: string
  readonly timeoutMs: Millis
}

export type WebhookResult =
  | {
      readonly status: number
      /** Absent if it is empty or missing. */
      readonly body?: EncodedValue | undefined
      readonly missingBody?: MissingBody
      readonly retryAfterMs?: Millis | undefined
    }
  /** Why there is no response. `isFinal`: another attempt would have the same problem. */
  | { readonly problem: string; readonly isFinal?: boolean }

/** One attempt at the request of a workflow. */
export interface HttpRequest
  extends Pick<Webhook, 'id' | 'from' | 'sender' | 'destination' | 'method' | 'path'>,
    RequestContent {}

/** A head, any number of chunks and the end arrive in this order. A problem may take the place of each, and nothing follows it. */
export type ResponseEvent =
  | { readonly head: ResponseHead }
  | { readonly chunk: Uint8Array }
  | { readonly isEnd: true }
  | Extract<WebhookResult, { readonly problem: string }>

/** The version that an instance should have, or why there is none: CLASS_UNKNOWN, OUTBOX_UNSUPPORTED, or a transient failure. */
export type ClassResult = ClassVersion | Failure | { readonly answer: Answer }

/** A workflow's call of a query function. The class answers it without an instance, so the result is an `answer`, or a transient failure. */
export type QueryLetter = Pick<Letter, 'from' | 'method' | 'args'>

/** The ways out of a group. Each calls `done` at most once, and never before it has returned. */
export interface OutboxTransport {
  /** Takes messages to the leader of their receiver's group. */
  deliver(delivery: Delivery, done: (delivered: Delivered | Failure) => void): void
  /** Makes an HTTP request. Returns a function after which `done` is not called. */
  post(webhook: Webhook, done: (result: WebhookResult) => void): () => void
  /** Makes an HTTP request for a workflow, and calls `take` for each event. The returned function closes the connection. */
  request(request: HttpRequest, take: (event: ResponseEvent) => void): () => void
  findClass(key: Key, done: (result: ClassResult) => void, query?: QueryLetter): void
  /** For the log of the sender. */
  report(key: Key, failure: Failure): void
}

/** A run of an object's onMessage or onAnswer. Unlike other events, it has no client. */
export interface OutboxEvent {
  readonly request: GetRequest
  readonly caller: Caller
  /** More changes for the event's log entry. It is not called if the event is discarded. */
  conclude(response: ClientResponse, hasSent: boolean, hasChanged: boolean): readonly Change[]
  /** The event is over, and its entry is in the log. */
  ended(): void
}

export interface OutboxParts {
  readonly self: NodeId
  readonly group: number
  readonly groups: number
  /** The id that all groups of this cluster share. */
  readonly actor: string
  /** Random, and drawn at each start of the node. */
  readonly secret: string
  readonly options: OrderOptions
  readonly store: Store
  readonly leader: Leader
  readonly counts: OrderCounts
  readonly transport: OutboxTransport
  readonly now: () => Millis
  /** Runs an object's onMessage or onAnswer. */
  readonly begin: (event: OutboxEvent) => void
  /** Whether the group must deliver nothing now (objects/consistent-snapshots.ts). */
  readonly isPaused: () => boolean
  /** Whether the leader's term is over. */
  readonly isOver: () => boolean
  /** The state is damaged. Returns whether another member will take over. */
  readonly damaged: () => boolean
  /** Reports that the next deadline may have moved closer. */
  readonly touched: () => void
}

/**
 * Whether the failure is transient: the event failed for a reason that has nothing to do with its message or answer. A handler that
 * overfills its outbox or keeps calling has failed by itself, and retrying it would block the messages behind it.
 */
export function isPassing(failure: Failure): boolean {
  return retryOf(failure) !== 'no' && failure.code !== 'OUTBOX_FULL' && failure.code !== 'CHAIN_TIMEOUT'
}

/** An error that a handler threw keeps its own code and message. */
export function errorOf({ code, message, details = {} }: Failure): SendError {
  if (code !== 'HANDLER_THREW') return sendError(code, message)
  return sendError(String(details.thrown ?? 'METHOD_THREW'), String(details.thrownMessage ?? message))
}
