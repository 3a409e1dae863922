// Simulates the world outside the cluster for the outboxes of ordered objects: the HTTP requests of
// webhooks, and the lookups of classes. On a real node, the driver does this
// (packages/node/node/src/driver/outbox.ts).

import type { Key, NodeId } from '@halley/model'
import type {
  ClassResult,
  Effect,
  HttpRequest,
  IndexCatalog,
  Input,
  QueryLetter,
  ResponseEvent,
  Webhook,
  WebhookResult
} from '@halley/node/cores'

export interface Outside {
  /** Plays the destination of a webhook. One that hangs never calls `done`. */
  post(node: NodeId, webhook: Webhook, done: (result: WebhookResult) => void): void
  /**
   * Plays the destination of a workflow's request, until the signal ends that. Default: the
   * connection fails.
   */
  request?(
    node: NodeId,
    request: HttpRequest,
    report: (event: ResponseEvent) => void,
    signal: AbortSignal
  ): void
  findClass(node: NodeId, key: Key, done: (result: ClassResult) => void, query?: QueryLetter): void
  /** Runs the validator of an owned key. Default: a stand-in (users.ts). */
  validate?(
    question: Extract<Effect, { type: 'owned.validate' }>,
    done: (answer: Input) => void
  ): void
  /** The indexes of all classes, as a node knows them. */
  indexes?(node: NodeId): IndexCatalog | undefined
}

export const NOTHING_OUTSIDE: Outside = {
  post: (_, __, done) => done({ problem: 'this world has no destinations' }),
  findClass: (_, __, done) => done({ code: 'CLASS_UNKNOWN', message: 'this world has no classes' })
}
