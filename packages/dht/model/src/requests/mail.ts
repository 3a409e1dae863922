// What an ordered object sends: messages to other objects, and webhooks to the operator's
// destinations (docs/build/outbox.md). Each is called a send, and so is the request of a workflow
// (http.ts). The objects core collects them from handlers, and packages/ordered/order/src/outbox
// stores and delivers them.
import type { Millis } from '@halley/basics'
import { type EncodedValue, encodeValue } from '../values/value.ts'

export const SEND_KINDS = ['message', 'webhook', 'request'] as const

export interface Send {
  /** `message`: to another object. `webhook`: to a destination. `request`: a workflow's `fetch`. */
  readonly kind: (typeof SEND_KINDS)[number]
  /**
   * The key of the receiver as clients see it, the name of a destination, or the origin of a
   * request's URL.
   */
  readonly to: string
  /** The method of the receiving object, or the HTTP method. */
  readonly method: string
  /** The arguments of a message, the WebhookContent, or the RequestContent. */
  readonly content: EncodedValue
  /** For the sender's onAnswer. It is not sent. */
  readonly context?: EncodedValue | undefined
  /** A webhook is given up after this many attempts. */
  readonly attempts?: number | undefined
  /**
   * An abort is not sent, but closes the sender's requests with this context, or all of them if it
   * has none.
   */
  readonly isAbort?: true
}

export type WebhookContent = {
  /** Relative to the destination's URL. */
  readonly path: string
  readonly body?: Uint8Array
  readonly contentType?: string
}

/** Why the body of a response to a webhook does not reach onAnswer. */
export type MissingBody = 'too-large' | 'cut-off'

/** The sends of one event. */
export interface Sending {
  readonly sends: readonly Send[]
  /** Whether the sender is an instance of the class that its key names. */
  readonly isInstance: boolean
  /** Whether the sender has an onAnswer. */
  readonly wantsAnswers: boolean
  /** How many further sends each of these sends may cause (see SEND_ALLOWANCE). */
  readonly allowance: number
}

/**
 * Turns a get into the event that delivers a message, or the answer to a send. Such a get never
 * leaves the node.
 */
export interface Mail {
  readonly event: 'message' | 'answer'
  /** For onMessage or onAnswer. */
  readonly argument: EncodedValue
  /** How many sends the event may cause, directly or through others. */
  readonly allowance: number
  /**
   * For an answer: the incarnation id of the sender. An object that was deleted and created again
   * has another one, and gets no answer.
   */
  readonly born?: string
}

/**
 * The sends that one request or tick may cause, directly or through others. An event divides what
 * is left among its sends, so a loop ends however it branches.
 */
export const SEND_ALLOWANCE = 10_000

/**
 * The maximum number of sends by all handlers of one event. Their position in the event is one byte
 * of their serial number.
 */
export const EVENT_SENDS = 256

/**
 * The size limit for each of these: the arguments or the body of a send, its context, and its
 * answer.
 */
export const SEND_BYTES = 64 * 1024

/** The longest name of a method, and the longest path of a webhook. */
export const METHOD_CHARACTERS = 256
export const PATH_CHARACTERS = 2_048

/** With the backoff of the outbox, these attempts take three days. */
export const WEBHOOK_ATTEMPTS = 440

/**
 * For each destination of webhooks, the classes that may use it. `*` stands for all ordered
 * objects.
 */
export type DestinationUsers = Readonly<Record<string, readonly string[]>>

/** The class of a sender. An object that only has the key of an instance has none. */
export function classOfSender(key: string, isInstance: boolean): string | undefined {
  return isInstance ? key.slice(0, key.indexOf('/')) : undefined
}

export function mayUse(
  all: DestinationUsers | undefined,
  destination: string,
  sender?: string
): boolean {
  const users = all !== undefined && Object.hasOwn(all, destination) ? all[destination] : undefined
  return users?.some((user) => user === '*' || user === sender) === true
}

/**
 * Checks that the value can be a part of the argument of onAnswer, where it is nested one level
 * deeper.
 * @throws ModelError VALUE_INVALID, VALUE_TOO_LARGE
 */
export function checkAnswer(value: unknown): void {
  encodeValue([value], 'the answer')
}

export interface SendError {
  /** The code of the error. */
  readonly code: string
  /** The message of the error. */
  readonly message: string
}

/** A send as an operator sees it: without its content. */
export interface SendSummary extends Pick<Send, 'kind' | 'to' | 'method'> {
  /** For a webhook, this is its Idempotency-Key. */
  readonly id: string
  /** When it was sent, in milliseconds since 1970. */
  readonly sentAt: Millis
  /** Attempts that have failed: to deliver it or, once it has an answer, to run onAnswer. */
  readonly attempts: number
  /** The send has an answer, which waits for the sender's onAnswer. */
  readonly isAnswered: boolean
  /** Why the last attempt failed. */
  readonly error?: SendError | undefined
}

export interface OutboxSummary {
  /** The number of sends that wait. */
  readonly size: number
  /** The oldest of them. */
  readonly waiting: readonly SendSummary[]
  /** The latest sends that have failed for good. */
  readonly failed: readonly SendSummary[]
}
