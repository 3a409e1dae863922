// The HTTP status of each error code. The compiler reports a code of the model, the sandbox or the
// gateway that is missing here.
import type { FailureCode, ModelErrorCode } from '@halley/model'
import type { ErrorCode } from '@halley/sandbox'
import type { GatewayErrorCode } from './errors.ts'

/** Codes that the library adds to the model's. */
type LibraryCode =
  | 'CODE_TOO_LARGE'
  | 'COMPACTION_REFUSED'
  | 'CLASS_UNKNOWN'
  | 'NOT_OWNER'
  | 'RELEASE_UNKNOWN'
  | 'METHOD_UNKNOWN'
  | 'ARGUMENTS_INVALID'
  | 'METHOD_THREW'

/** Codes for a gateway that fails to start. They never appear in an HTTP answer. */
type StartCode =
  | 'PORT_IN_USE'
  | 'LISTEN_FAILED'
  | 'TOKENS_INVALID'
  | 'CERTIFICATE_INVALID'
  | 'PAGE_OPTIONS_INVALID'

export const STATUSES = {
  // The request is malformed.
  REQUEST_INVALID: 400,
  KEY_INVALID: 400,
  VALUE_INVALID: 400,
  CODE_INVALID: 400,
  QUORUM_INVALID: 400,
  CONTEXT_INVALID: 400,
  DURATION_INVALID: 400,
  ARGUMENTS_INVALID: 400,
  JSON_INVALID: 400,
  URL_INVALID: 400,
  HTTP_INVALID: 400,
  TOKEN_INVALID: 401,
  // The object or the node refuses the request, or the gateway refuses a foreign web page or a
  // token.
  REFUSED: 403,
  RIGHT_MISSING: 403,
  ADMIN_ONLY: 403,
  CALLER_UNPROVEN: 403,
  PROOF_INVALID: 403,
  PROOF_EXPIRED: 403,
  SIGNATURE_INVALID: 403,
  NOT_A_WRITER: 403,
  NOT_OWNER: 403,
  NOT_A_HOME: 403,
  JWT_INVALID: 403,
  JWT_EXPIRED: 403,
  HOST_FOREIGN: 403,
  ORIGIN_FOREIGN: 403,
  // The thing that was asked for does not exist.
  NOT_FOUND: 404,
  ROUTE_UNKNOWN: 404,
  MEMBER_UNKNOWN: 404,
  CLASS_UNKNOWN: 404,
  RELEASE_UNKNOWN: 404,
  METHOD_UNKNOWN: 404,
  INDEX_UNKNOWN: 404,
  METHOD_NOT_ALLOWED: 405,
  REQUEST_SLOW: 408,
  // The request conflicts with the current state of the object, the ring or the disk. The client
  // has to check that state first.
  CONFLICT: 409,
  UNIQUE_TAKEN: 409,
  SUPERSEDED: 409,
  OWN_COPY_UNAVAILABLE: 409,
  COMPACTION_REFUSED: 409,
  RING_ABSENT: 409,
  TRACKER_ABSENT: 409,
  LAST_MEMBER: 409,
  SIBLINGS_FULL: 409,
  ROOMS_EXCEEDED: 409,
  NOT_AN_INSTANCE: 409,
  NOT_A_ROOM: 409,
  ROOM_FULL: 409,
  NOT_JOINED: 409,
  DISCONNECTED: 409,
  ROOMS_UNSUPPORTED: 409,
  PIN_MISMATCH: 412,
  OWNER_MISMATCH: 412,
  PRECONDITION_FAILED: 412,
  // The key, the value or the request is too large.
  VALUE_TOO_LARGE: 413,
  STATE_TOO_LARGE: 413,
  RECORD_FULL: 413,
  ROW_TOO_LARGE: 413,
  CODE_TOO_LARGE: 413,
  BODY_TOO_LARGE: 413,
  KEY_TOO_LARGE: 413,
  HEADERS_TOO_LARGE: 431,
  MEDIA_TYPE_UNSUPPORTED: 415,
  // The object's code failed, or did something that is not allowed. The same request would fail
  // again.
  HANDLER_THREW: 422,
  METHOD_THREW: 422,
  PROMISE_PENDING: 422,
  TIMER_INVALID: 422,
  STATE_NOT_REPLICAS: 422,
  ORDERED_UNSUPPORTED: 422,
  ROWS_UNAVAILABLE: 422,
  ROWS_EXCEEDED: 422,
  SCAN_EXCEEDED: 422,
  INDEX_KEY_INVALID: 422,
  METHOD_WRITES: 422,
  QUERY_MISPLACED: 422,
  READ_UNSUPPORTED: 422,
  SEND_INVALID: 422,
  SENDS_EXCEEDED: 422,
  OUTBOX_UNSUPPORTED: 422,
  DESTINATION_UNKNOWN: 422,
  INSTRUCTIONS_EXCEEDED: 422,
  STEPS_EXCEEDED: 422,
  MEMORY_EXCEEDED: 422,
  STACK_EXCEEDED: 422,
  // The IETF draft for Idempotency-Key specifies this status.
  IDEMPOTENCY_KEY_REUSED: 422,
  // The node is overloaded, or the object has used up its budget for this minute. A later retry can
  // succeed.
  BUSY: 429,
  BUDGET_EXCEEDED: 429,
  TOO_MANY_INSTANCES: 429,
  OUTBOX_FULL: 429,
  // This node has a bug, or has read corrupt bytes from its disk or from another node.
  INTERNAL: 500,
  SANDBOX_FAULT: 500,
  RECORD_INVALID: 500,
  MESSAGE_INVALID: 500,
  MEMBERSHIP_INVALID: 500,
  // The node has no identity provider, cannot read indexes, or cannot decode the body.
  CODING_UNSUPPORTED: 501,
  SIGN_IN_UNSUPPORTED: 501,
  INDEX_UNSUPPORTED: 501,
  // The request cannot be served right now: retry it here or at another node. WALL_CLOCK_EXCEEDED
  // belongs here, because the limits on instructions and steps stop an endless loop much earlier. A
  // handler runs out of time only on a machine that was stalled.
  WALL_CLOCK_EXCEEDED: 503,
  READ_QUORUM_UNMET: 503,
  WRITE_QUORUM_UNMET: 503,
  NO_REPLICA: 503,
  NO_MAJORITY: 503,
  FOUNDER_UNREACHABLE: 503,
  CLASS_UNAVAILABLE: 503,
  INSTANCE_UNREACHABLE: 503,
  INDEX_BUILDING: 503,
  CONTEXT_AHEAD: 503,
  STORAGE_FAILED: 503,
  CLOCK_OFF: 503,
  JWT_KEYS_UNAVAILABLE: 503,
  CLUSTER_MISMATCH: 503,
  STOPPING: 503,
  CONNECTIONS_FULL: 503,
  CHAIN_LOST: 503,
  CLOSED: 503,
  CHAIN_TIMEOUT: 504,
  NO_REPLY: 504,
  TIMEOUT: 504,
  // The storage of this object, of the account that pays for it, or of the whole node, is full
  // until something is deleted.
  STORAGE_EXCEEDED: 507,
  ROWS_FULL: 507
} satisfies Record<
  FailureCode | ModelErrorCode | Exclude<GatewayErrorCode, StartCode> | LibraryCode | ErrorCode,
  number
>

/** The HTTP status of an error code; 500 for a code that the table lacks. */
export function statusOf(code: string): number {
  return Object.hasOwn(STATUSES, code) ? STATUSES[code as keyof typeof STATUSES] : 500
}
