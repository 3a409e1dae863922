// The one table that says, for a failed request, whether a retry can help and whether the request
// may have had an effect. The client, the command line, the cores and docs/reference/errors.md all
// read it. It has no imports, because web pages load it.
//
// A code that is not listed means that the request itself is at fault: the object has not changed,
// and a retry would fail again.

/**
 * What can be at fault, and when a retry can help:
 * - `now`: within seconds, perhaps at another node. The client and the command line retry by
 *   themselves.
 * - `later`: once time has passed, or something has been repaired.
 * - `no`: only after somebody has changed something.
 */
const CAUSES = {
  /** The node that was asked is gone or slow. */
  connection: 'now',
  /** The node has turned the request away before it began. */
  load: 'now',
  /** Too few homes of an always-writable object can serve it. */
  replicas: 'now',
  /** The Raft group of an ordered object has no leader. */
  leader: 'now',
  /** The caller or the object has used up its share for the moment. */
  budget: 'later',
  /** A node lacks something that it needs, or has given up waiting. */
  fault: 'later',
  credentials: 'no',
  space: 'no',
  bug: 'no'
} as const

export type Cause = keyof typeof CAUSES

/**
 * What the failed attempt has done to the object:
 * - `none`: nothing.
 * - `value`: no handler has changed anything. But a plain write may still appear, if a coordinator
 *   that then fell silent had begun it.
 * - `unknown`: perhaps everything.
 * - `done`: its handler has run.
 */
export type Effect = 'none' | 'value' | 'unknown' | 'done'

export const RETRIES: Readonly<Record<string, readonly [Cause, Effect]>> = {
  NODE_UNREACHABLE: ['connection', 'none'],
  REQUEST_SLOW: ['connection', 'none'],
  STOPPING: ['connection', 'unknown'],
  TIMEOUT: ['connection', 'unknown'],

  BUSY: ['load', 'none'],
  CONNECTIONS_FULL: ['load', 'none'],
  JWT_KEYS_UNAVAILABLE: ['load', 'none'],

  CLOCK_OFF: ['replicas', 'value'],
  NO_REPLICA: ['replicas', 'value'],
  READ_QUORUM_UNMET: ['replicas', 'value'],
  WRITE_QUORUM_UNMET: ['replicas', 'unknown'],

  FOUNDER_UNREACHABLE: ['leader', 'none'],
  INSTANCE_UNREACHABLE: ['leader', 'none'],
  NO_MAJORITY: ['leader', 'none'],

  BUDGET_EXCEEDED: ['budget', 'none'],
  OUTBOX_FULL: ['budget', 'none'],
  TOO_MANY_INSTANCES: ['budget', 'none'],

  CHAIN_LOST: ['fault', 'unknown'],
  CHAIN_TIMEOUT: ['fault', 'unknown'],
  CLASS_UNAVAILABLE: ['fault', 'none'],
  CLOSED: ['fault', 'unknown'],
  CLUSTER_MISMATCH: ['fault', 'value'],
  CONTEXT_AHEAD: ['fault', 'value'],
  INDEX_BUILDING: ['fault', 'none'],
  JWT_UNAVAILABLE: ['fault', 'none'],
  NO_REPLY: ['fault', 'done'],
  RECORD_INVALID: ['fault', 'unknown'],
  SANDBOX_FAULT: ['fault', 'unknown'],
  STEPPED_BACK: ['fault', 'none'],
  STORAGE_FAILED: ['fault', 'unknown'],
  WALL_CLOCK_EXCEEDED: ['fault', 'unknown'],

  JWT_EXPIRED: ['credentials', 'none'],
  JWT_INVALID: ['credentials', 'none'],
  PROOF_EXPIRED: ['credentials', 'none'],
  PROOF_INVALID: ['credentials', 'none'],
  RIGHT_MISSING: ['credentials', 'none'],
  SIGN_IN_UNSUPPORTED: ['credentials', 'none'],
  TOKEN_INVALID: ['credentials', 'none'],

  STORAGE_EXCEEDED: ['space', 'none'],

  INTERNAL: ['bug', 'unknown'],
  MEMBERSHIP_INVALID: ['bug', 'unknown'],
  MESSAGE_INVALID: ['bug', 'unknown']
}

interface Failed {
  /** The code of the error. */
  readonly code: string
  /** The details of the error, which may say how long to wait. */
  readonly details?: Readonly<Record<string, unknown>> | undefined
}

function rowOf({ code, details }: Failed): readonly [Cause, Effect] | undefined {
  // A method may throw any code. That is its result, and says nothing about the cluster.
  if (details?.method !== undefined || !Object.hasOwn(RETRIES, code)) return undefined
  // A gateway that is stopping shows with this detail that it has not begun the request.
  return code === 'STOPPING' && details?.retryAfterMs !== undefined
    ? ['load', 'none']
    : RETRIES[code]
}

/** The cause of the failure. Undefined if the request itself is at fault. */
export function causeOf(failed: Failed): Cause | undefined {
  return rowOf(failed)?.[0]
}

/**
 * Whether a retry of a request that has failed with this error can help: within seconds, later, or
 * not until something is changed.
 */
export function retryOf(failed: Failed): 'now' | 'later' | 'no' {
  const cause = causeOf(failed)
  return cause === undefined ? 'no' : CAUSES[cause]
}

/**
 * With any code, the detail `outcome` says that this attempt or an earlier one may have taken
 * effect.
 */
export function effectOf(failed: Failed): Effect {
  return failed.details?.outcome === undefined ? (rowOf(failed)?.[1] ?? 'none') : 'unknown'
}

/**
 * Whether every retry with the same id gets this answer again, because the node has recorded it or
 * will not risk a second effect.
 */
export function isRemembered({ code, details }: Failed): boolean {
  return code === 'WRITE_QUORUM_UNMET' || (code === 'TIMEOUT' && details?.outcome !== undefined)
}

/**
 * Exponential backoff: `firstMs` before the first retry, and twice as long after each retry, up to
 * `longestMs`. Callers add their own jitter.
 */
export function backoffMs(
  retries: number,
  firstMs: number,
  longestMs = Number.POSITIVE_INFINITY
): number {
  return Math.min(firstMs * 2 ** retries, longestMs)
}
