// All limits of the gateway, each with its derivation.
import assert from 'node:assert/strict'
import { CODE_BYTES, KEY_BYTES, PAYLOAD_BYTES, PLAIN_VALUE_BYTES, VALUE_BYTES } from '@halley/model'

const KiB = 1024

export const GATEWAY_LIMITS = {
  /** Largest body, in bytes: the largest value with each byte written as a JSON escape (`\u001f`), and 64 KiB. */
  bodyBytes: 6 * 1024 * KiB + 64 * KiB,
  /**
   * Largest request line and headers together, in bytes: a key and a payload with each byte percent-encoded, a context
   * of 16 KiB, and 40 KiB for the rest.
   */
  headerBytes: 256 * KiB,
  /** Open connections, unless the operator chooses another number. Each may hold one body in memory. */
  connections: 1_024,
  /** Time without a request after which a connection is closed if another client needs its place, in milliseconds. */
  idleMs: 1_000,
  /** Further connections, which have yet to show a token or to be told that there is no room (connections.ts). */
  lobby: 4_096,
  /** Time for a new connection to show a token, in milliseconds: four round trips with TLS, and a lost packet or two. */
  strangerMs: 5_000,
  /** Bytes that it may send until then: a TLS handshake takes 2 KiB, and a browser's headers with cookies up to 8 KiB. */
  strangerBytes: 16 * KiB,
  /** Bytes beyond that, for all such connections together: sixteen of the longest URLs. */
  strangersReserveBytes: 4 * KiB * KiB,
  /** Interval at which such connections are checked, in milliseconds. */
  strangerPollMs: 50,
  /** Bytes that the requests and unread answers of all clients may hold: some 180 of the largest binary values. */
  memoryBytes: 256 * KiB * KiB,
  /** An HTTP body or answer below this size is not counted: a connection has only one at a time. */
  unchargedBytes: 16 * KiB,
  /** Least time between two log lines about connections that were ended for the same kind of reason, in milliseconds. */
  noticeMs: 10_000,
  /** Interval at which tokens and certificates are read again, in milliseconds. */
  reloadMs: 2_000,
  /** A certificate that expires within this time is a warning, in milliseconds. Let's Encrypt's clients renew theirs 30 days ahead. */
  expiryWarningMs: 14 * 24 * 3_600_000,
  /** Time for a client to send all headers, in milliseconds. */
  headersMs: 10_000,
  /** Time for a client to send the whole request, in milliseconds. */
  requestMs: 30_000,
  /** Bytes that are still read of a request that was answered early (early-answers.ts). */
  drainBytes: 256 * KiB * KiB,
  /** Such a connection is closed when nothing arrives for this long, in milliseconds. */
  drainIdleMs: 5_000,
  /** Such a connection is closed after this time in any case, in milliseconds. */
  drainMs: 30_000,
  /** Interval at which the server looks for clients that exceed `headersMs` or `requestMs`, in milliseconds. */
  slowCheckMs: 1_000,
  /**
   * Time that an idle connection is kept, in milliseconds. Proxies keep theirs for a minute. The gateway keeps them longer, so that no
   * proxy sends a request into a connection that is just being closed. When connections run short, idle ones are closed earlier.
   */
  keepAliveMs: 72_000,
  /** Requests in flight on one connection. */
  socketRequests: 1_024,
  /** Bytes of answers that wait for a client of a WebSocket to read them. It is cut off if there are more. */
  socketBufferBytes: 64 * KiB * KiB,
  /** Interval at which WebSockets are checked, in milliseconds: shorter than the minute after which proxies close a silent connection. */
  socketCheckMs: 30_000,
  /** Time for a client to confirm that its WebSocket is closed, in milliseconds. */
  socketCloseMs: 1_000,
  /** Interval at which a client that watches an object gets a sign of life, in milliseconds. Many proxies wait for a minute. */
  heartbeatMs: 15_000,
  /** The shortest such interval that a client may ask for, in milliseconds. */
  leastHeartbeatMs: 1_000,
  /** Time after which a client that watches is disconnected if it does not read what it is sent, in milliseconds. */
  unreadMs: 60_000,
  /** Least time after which such a client connects again, in milliseconds. The longest is twice as long. */
  retryMs: 1_000,
  /** Time for open requests to finish when the gateway stops, in milliseconds: longer than a node takes for any request. */
  graceMs: 10_000
} as const

assert(GATEWAY_LIMITS.bodyBytes >= 6 * Math.max(PLAIN_VALUE_BYTES, CODE_BYTES + VALUE_BYTES))
assert(GATEWAY_LIMITS.headerBytes >= 3 * (KEY_BYTES + PAYLOAD_BYTES) + 16 * KiB)
