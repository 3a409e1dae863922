// The state and helpers of one listening address, which its three adapters share: HTTP through
// fastify, the fast path for simple requests, and WebSockets. ../call.ts has an overview.
import type { ServerResponse } from 'node:http'
import type { AccessRules } from '../access/admit.ts'
import type { ErrorAnswer } from '../errors/error-answers.ts'
import type { Metrics } from '../monitoring/metrics.ts'
import type { RouteTable } from '../routes/table.ts'

export interface Endpoint extends AccessRules {
  readonly routes: RouteTable
  readonly metrics: Pick<Metrics, 'answered'>
  /** Generates an id for a request. */
  readonly nextId: () => string
  /** Turns an error into an answer and counts it. An unexpected error also goes to `onFault`. */
  readonly failed: (error: unknown) => ErrorAnswer
  readonly onFault: (fault: unknown) => void
}

/** A signal that aborts if an HTTP client disconnects before it has its answer. */
export function disconnectSignal(response: ServerResponse): AbortSignal {
  const gone = new AbortController()
  response.once('close', () => {
    if (!response.writableFinished) gone.abort()
  })
  return gone.signal
}

/**
 * The `Retry-After` of an HTTP answer that has none of its own, in seconds. Undefined unless the
 * status is a temporary refusal.
 */
export function defaultRetryAfter(status: number): string | undefined {
  return status === 429 || status === 503 ? '1' : undefined
}
