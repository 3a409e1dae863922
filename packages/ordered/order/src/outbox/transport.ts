// Connects the outboxes and inboxes of this node's groups with the world: other groups through the
// router, and everything else through effects, whose answers come back as inputs.

import { type Millis, TransitMap } from '@halley/basics'
import type {
  ClassVersion,
  EncodedValue,
  Failure,
  Key,
  MissingBody,
  RequestContent,
  ResponseHead,
  WebhookContent
} from '@halley/model'
import type { Router } from '../origin/router.ts'
import type { Answer, Delivered, Delivery, Letter } from './format.ts'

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

/**
 * A head, any number of chunks and the end arrive in this order. A problem may take the place of
 * each, and nothing follows it.
 */
export type ResponseEvent =
  | { readonly head: ResponseHead }
  | { readonly chunk: Uint8Array }
  | { readonly isEnd: true }
  | Extract<WebhookResult, { readonly problem: string }>

/**
 * The version that an instance should have, or why there is none: CLASS_UNKNOWN,
 * OUTBOX_UNSUPPORTED, or a transient failure.
 */
export type ClassResult = ClassVersion | Failure | { readonly answer: Answer }

/**
 * A workflow's call of a query function. The class answers it without an instance, so the result is
 * an `answer`, or a transient failure.
 */
export type QueryLetter = Pick<Letter, 'from' | 'method' | 'args'>

export type OutboxEffect =
  /** One attempt at a webhook. Answered by `order.posted`, at the latest when its time is up. */
  | { readonly type: 'order.post'; readonly id: number; readonly webhook: Webhook }
  /**
   * One attempt at the request of a workflow. Answered by `order.response`, any number of times,
   * until `order.disconnect`.
   */
  | { readonly type: 'order.request'; readonly id: number; readonly request: HttpRequest }
  | { readonly type: 'order.disconnect'; readonly id: number }
  /** Which version should the instance with this key have? Answered by `order.class`. */
  | {
      readonly type: 'order.findClass'
      readonly id: number
      readonly key: Key
      readonly query?: QueryLetter
    }
  /** A send of the object has failed for good. For its log. */
  | { readonly type: 'order.undelivered'; readonly key: Key; readonly failure: Failure }

export type OutboxInput =
  | { readonly type: 'order.posted'; readonly id: number; readonly result: WebhookResult }
  | { readonly type: 'order.response'; readonly id: number; readonly event: ResponseEvent }
  | { readonly type: 'order.class'; readonly id: number; readonly result: ClassResult }

/**
 * Carries the messages, webhooks and requests of this node's groups. Each method calls `done` at
 * most once, and never before the method has returned.
 */
export class NodeTransport {
  readonly #router: Router
  readonly #emit: (effect: OutboxEffect) => void
  readonly #posts = new TransitMap<number, (result: WebhookResult) => void>()
  readonly #requests = new TransitMap<number, (event: ResponseEvent) => void>()
  readonly #lookups = new TransitMap<number, (result: ClassResult) => void>()
  #nextId = 1

  constructor(router: Router, emit: (effect: OutboxEffect) => void) {
    this.#router = router
    this.#emit = emit
  }

  /**
   * Takes messages to the leader of their receiver's group. An unexpected reply gives no `answers`,
   * which the outbox counts as a failed attempt.
   */
  deliver(delivery: Delivery, done: (delivered: Delivered | Failure) => void): void {
    this.#router.ask({ kind: 'deliver', ...delivery }, delivery.key, (outcome) => {
      if ('code' in outcome || outcome.kind === 'delivered') done(outcome)
      else
        done(
          outcome.kind === 'response' && !outcome.response.ok
            ? outcome.response.failure
            : { answers: [] }
        )
    })
  }

  /** Makes an HTTP request. Returns a function after which `done` is not called. */
  post(webhook: Webhook, done: (result: WebhookResult) => void): () => void {
    const id = this.#nextId++
    this.#posts.set(id, done)
    this.#emit({ type: 'order.post', id, webhook })
    return () => this.#posts.delete(id)
  }

  /**
   * Makes an HTTP request for a workflow, and calls `take` for each event. The returned function
   * closes the connection.
   */
  request(request: HttpRequest, take: (event: ResponseEvent) => void): () => void {
    const id = this.#nextId++
    this.#requests.set(id, take)
    this.#emit({ type: 'order.request', id, request })
    return () => {
      if (this.#requests.get(id) === undefined) return
      this.#requests.delete(id)
      this.#emit({ type: 'order.disconnect', id })
    }
  }

  findClass(key: Key, done: (result: ClassResult) => void, query?: QueryLetter): void {
    const id = this.#nextId++
    this.#lookups.set(id, done)
    this.#emit({ type: 'order.findClass', id, key, ...(query && { query }) })
  }

  /** Reports a send that has failed for good, for its sender's log. */
  report(key: Key, failure: Failure): void {
    this.#emit({ type: 'order.undelivered', key, failure })
  }

  take(input: OutboxInput): void {
    if (input.type === 'order.posted') answer(this.#posts, input)
    else if (input.type === 'order.response') this.#requests.get(input.id)?.(input.event)
    else answer(this.#lookups, input)
  }
}

function answer<T>(
  waiting: TransitMap<number, (result: T) => void>,
  { id, result }: { id: number; result: T }
): void {
  const done = waiting.get(id)
  waiting.delete(id)
  done?.(result)
}
