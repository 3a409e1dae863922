// The limits of the HTTP and WebSocket gateway, each with its derivation. A slot is the room for
// one client connection, and a stranger is a connection that has not presented a token yet
// (connections/).
import assert from 'node:assert/strict'
import {
  CODE_BYTES,
  HTTP_OPTIONS,
  KEY_BYTES,
  PAYLOAD_BYTES,
  PLAIN_VALUE_BYTES,
  VALUE_BYTES
} from '@halley/model'

const KiB = 1024

export const GATEWAY_LIMITS = {
  /**
   * Maximum size of a body with an object (BODY_LIMITS): the largest value with every byte written
   * as a JSON escape (`\u001f`), plus 64 KiB.
   */
  bodyBytes: 6 * 1024 * KiB + 64 * KiB,
  /**
   * Maximum size of the request line and headers together: a key and a payload with every byte
   * percent-encoded, a context of 16 KiB, and 40 KiB for the rest.
   */
  headerBytes: 256 * KiB,
  /** Default number of open connections. Each may hold one body in memory. */
  connections: HTTP_OPTIONS.connections.default,
  /** A connection that has been idle for this long is closed if another client needs its slot. */
  idleMs: 1_000,
  /**
   * Additional connections that have yet to present a token, or to be told that there is no slot
   * (connections.ts).
   */
  lobby: 4_096,
  /**
   * Time for a new connection to present a token: four round trips with TLS, and a lost packet or
   * two.
   */
  strangerMs: 5_000,
  /**
   * Bytes that a connection may send before its token: a TLS handshake takes 2 KiB, and a browser's
   * headers with cookies up to 8 KiB.
   */
  strangerBytes: 16 * KiB,
  /**
   * A reserve beyond that, shared by all connections without a token: sixteen of the longest URLs.
   */
  strangersReserveBytes: 4 * KiB * KiB,
  /** How often connections without a token are checked. */
  strangerPollMs: 50,
  /**
   * Memory for the requests and unread answers of all clients: about 180 of the largest binary
   * values.
   */
  memoryBytes: 256 * KiB * KiB,
  /**
   * An HTTP body or answer below this size is not charged, because a connection has only one at a
   * time.
   */
  unchargedBytes: 16 * KiB,
  /** Minimum interval between two log lines about the same kind of closed connection. */
  noticeMs: 10_000,
  /** How often tokens and certificates are reloaded. */
  reloadMs: 2_000,
  /**
   * A certificate that expires within this time causes a warning. Clients of Let's Encrypt renew 30
   * days ahead.
   */
  expiryWarningMs: 14 * 24 * 3_600_000,
  /** Time for a client to send all headers. */
  headersMs: 10_000,
  /** Time for a client to send the whole request. */
  requestMs: 30_000,
  /** Bytes that are drained from a request that was answered early (early-answers.ts). */
  drainBytes: 256 * KiB * KiB,
  /** Draining stops when nothing arrives for this long. */
  drainIdleMs: 5_000,
  /** Draining stops after this time in any case. */
  drainMs: 30_000,
  /** How often the server checks for clients that exceed `headersMs` or `requestMs`. */
  slowCheckMs: 1_000,
  /**
   * How long an idle connection is kept. Proxies keep theirs for a minute. The gateway waits
   * longer, so that a proxy does not send a request on a connection that is being closed. When
   * slots run short, idle connections are closed earlier.
   */
  keepAliveMs: 72_000,
  /** Requests in flight on one connection, besides watches. */
  socketRequests: 1_024,
  /**
   * Watches on all WebSockets together. The node's own limit does not count the watches of query
   * functions, nor watches whose client does not read.
   */
  socketWatches: 50_000,
  /** How often WebSockets are checked. Proxies close a silent connection after a minute. */
  socketCheckMs: 30_000,
  /** Time for a client to acknowledge that its WebSocket is closed. */
  socketCloseMs: 1_000,
  /** A client in a room is pinged after this many silent seconds. */
  roomPingSeconds: 2,
  /** A silent client of a room is disconnected after this many seconds. */
  roomSilentSeconds: 7,
  /** The shortest interval between two writes of the updates of rooms. */
  roomFlushMs: 10,
  /**
   * A client with more unread bytes gets no updates until it has read them, and is then told what
   * it has missed.
   */
  roomUnreadBytes: 1024 * KiB,
  /** How long a client that leaves a room waits for the commit of its departure. */
  roomLeaveMs: 3_000,
  /**
   * The shortest interval between two renewals of a connection's JWT. Clients look for a new one
   * every second.
   */
  roomRenewalMs: 250,
  /** Interval between the heartbeats of a watch. Many proxies time out after a minute. */
  heartbeatMs: 15_000,
  /** The shortest heartbeat interval that a client may ask for. */
  minHeartbeatMs: 1_000,
  /**
   * A watching client that reads nothing for this long is disconnected. The kernel buffers
   * megabytes, so a slow one shows no progress for minutes.
   */
  unreadMs: 600_000,
  /** Minimum delay before a watching client reconnects. The maximum is twice this. */
  retryMs: 1_000,
  /**
   * Time for requests in flight to finish when the gateway stops. It exceeds the node's request
   * timeout.
   */
  graceMs: 10_000
} as const

/** What a route accepts as its body. */
export interface BodyLimit {
  readonly bytes: number
  /** JSON values (`outlineOf`). Each takes at least a byte when it is encoded. */
  readonly values: number
}

export const BODY_LIMITS = {
  /** A few options. This limit applies to each route that names no other. */
  usual: { bytes: 64 * KiB, values: 1_024 },
  /** The arguments of a call, with every byte written as an escape, plus 64 KiB for whitespace. */
  call: { bytes: 7 * PAYLOAD_BYTES, values: PAYLOAD_BYTES },
  /**
   * All entries of an owned key. They are text, which escapes make three times as long at most. An
   * entry has 7 values in 150 bytes.
   */
  entries: { bytes: 3 * PLAIN_VALUE_BYTES + 64 * KiB, values: 64 * KiB },
  code: { bytes: GATEWAY_LIMITS.bodyBytes, values: 1_024 },
  object: { bytes: GATEWAY_LIMITS.bodyBytes, values: PLAIN_VALUE_BYTES + 1_024 }
} as const satisfies Record<string, BodyLimit>

assert(GATEWAY_LIMITS.bodyBytes >= 6 * Math.max(PLAIN_VALUE_BYTES, CODE_BYTES + VALUE_BYTES))
assert(GATEWAY_LIMITS.headerBytes >= 3 * (KEY_BYTES + PAYLOAD_BYTES) + 16 * KiB)
