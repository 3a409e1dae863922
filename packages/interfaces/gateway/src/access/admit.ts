// Decides whether a request may run. It checks that the gateway is not stopping, the Host and
// Origin headers, the token and its rights, and that the connection has one of the limited client
// slots. All three adapters (HTTP, the fast path and WebSockets) call `admit` for every request.
//
// Where tokens are required, a connection is trusted once it has shown a valid one (its `grant` is
// defined), and otherwise has only a few seconds (../connections/strangers.ts). A connection's
// `recheck` is called when the tokens change.
import type { IncomingMessage, ServerResponse } from 'node:http'
import { HalleyError } from 'halley'
import type { Answer } from '../call.ts'
import { type Connection, type Connections, sourceAt } from '../connections/connections.ts'
import { opensSocket } from '../connections/upgrades.ts'
import { GatewayError } from '../errors/errors.ts'
import type { RequestNeed } from '../routes/description.ts'
import type { CheckPage, SetHeader } from './foreign-pages.ts'
import type { Credential, CurrentTokens, Right, Tokens } from './tokens.ts'

/** The rules of one listening address. */
export interface AccessRules {
  readonly isStopping: () => boolean
  readonly checkPage: CheckPage
  readonly tokens: CurrentTokens
  /** True if operators have to use another address (`--http-admin`). */
  readonly isPublic: boolean
  readonly connections: Connections
}

/** An HTTP request whose headers have not been checked yet. */
interface UncheckedRequest {
  readonly request: IncomingMessage
  readonly response: ServerResponse
  /** The client's address. Behind a proxy it has to be parsed from X-Forwarded-For. */
  readonly ip: () => string | undefined
  /** Adds a header to the answer, even if the request is refused. */
  readonly setHeader: SetHeader
}

/**
 * @param http absent for a WebSocket message and on the fast path: an earlier request on the same
 *   connection has passed these checks
 * @returns the answer to a CORS preflight request, which runs no route
 * @throws the reason for a refusal
 */
export function admit(
  rules: AccessRules,
  need: RequestNeed,
  credential: Credential,
  http?: UncheckedRequest
): Answer | undefined {
  const { tokens, connections } = rules
  // `retryAfterMs` tells the client of a WebSocket that the request was not started.
  if (rules.isStopping())
    throw new HalleyError('STOPPING', 'this node is shutting down', http ? {} : { retryAfterMs: 0 })
  const preflight = http && rules.checkPage(http.request, need, http.setHeader)
  if (preflight !== undefined) return preflight
  if (http && tokens) bindToToken(connections, http, need, credential, tokens)
  const refusal = credential.refusal(need)
  if (refusal !== undefined) throw refusal
  // The slot is checked after the token, so that a client without a token cannot take another
  // client's slot.
  if (http) requireSlot(connections, http, need.isForClass ? 'write' : need.right)
  checkPublic(rules, need.right)
  return undefined
}

/** @throws GatewayError ADMIN_ONLY */
export function checkPublic({ isPublic }: AccessRules, needed: Right | 'none'): void {
  if (isPublic && (needed === 'monitor' || needed === 'operate'))
    throw new GatewayError(
      'ADMIN_ONLY',
      'this address serves only objects; ask the one of --http-admin'
    )
}

/**
 * Keeps an HTTP connection open only while its token is valid, and ends a request that loses its
 * right before it is answered.
 */
function bindToToken(
  connections: Connections,
  { request, response, setHeader }: UncheckedRequest,
  need: RequestNeed,
  credential: Credential,
  tokens: () => Tokens
): void {
  const before = tokens()
  const connection = connections.of(request.socket)
  if (credential.grant === undefined) setHeader('connection', 'close')
  // A class that answers HTTP needs no token, and may take longer than a connection without one may
  // stay. So its client counts as trusted.
  if (credential.grant !== undefined || need.isForClass) connections.trust(connection)
  connection.recheck = () => {
    // A write that has started cannot be undone, so its client is told the outcome.
    const isWriting =
      request.method !== 'GET' && request.method !== 'HEAD' && request.complete && !need.isWaiting
    if (!isWriting && credential.refusal(need) !== undefined) connections.close(connection)
  }
  // The tokens may have been reloaded while the request ran, so the idle connection is checked.
  response.once('finish', () => {
    connection.recheck = idleRecheck(connections, connection, credential)
    if (tokens() !== before) connection.recheck()
  })
}

// Returns the `recheck` of an idle connection: if its token was removed, it has a few seconds to
// show another. This is a separate function, so that the closure does not keep the last request of
// an idle connection in memory.
function idleRecheck(
  connections: Connections,
  connection: Connection,
  credential: Credential
): () => void {
  return () => {
    if (credential.grant === undefined) connections.distrust(connection)
  }
}

/**
 * Requests for objects need a slot (connections.ts). Other requests are served without one, and
 * their connection is then closed.
 * @throws GatewayError CONNECTIONS_FULL
 */
function requireSlot(
  connections: Connections,
  { request, ip, setHeader }: UncheckedRequest,
  needed: Right | 'none'
): void {
  const connection = connections.of(request.socket)
  if (connection.isProxied) connections.move(connection, sourceAt(ip()))
  if (
    connection.hasSlot ||
    !connections.isTrusted(connection) ||
    connections.takeSlotIfFree(connection)
  )
    return
  try {
    if (needed === 'read' || needed === 'write' || opensSocket(request))
      connections.takeSlot(connection)
  } finally {
    if (!connection.hasSlot) setHeader('connection', 'close')
  }
}
