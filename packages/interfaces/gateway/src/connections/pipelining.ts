// Serves the requests of an HTTP connection one at a time. A client may pipeline many (RFC 9112,
// section 9.3.2). Node.js would start them all at once, and keep every answer in memory until the
// client has read the earlier ones.
import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { steadyMs } from '@halley/clock'
import type { FastifyInstance } from 'fastify'
import { GATEWAY_LIMITS } from '../limits.ts'
import type { Connection, Connections } from './connections.ts'
import { allowHalfClose, probeAfterFin } from './half-close.ts'

/** The memory that Node.js uses for a queued request, in addition to its headers. */
const REQUEST_BYTES = 4_096

/** The responses of each connection that have not been sent in full, in their order. */
const unsent = new WeakMap<Connection, Set<ServerResponse>>()

/**
 * Calls `then` once all complete requests of the connection are answered, unless the connection has
 * ended by then.
 */
export function afterAnswers(connection: Connection, then: () => void): void {
  const last = [...(unsent.get(connection) ?? [])].findLast(({ req }) => req.complete)
  if (last === undefined) then()
  else last.once('close', () => last.req.socket.writable && then())
}

function trackResponses(connection: Connection, socket: Socket): Set<ServerResponse> {
  const responses = new Set<ServerResponse>()
  unsent.set(connection, responses)
  probeAfterFin(socket, () => responses.values().next().value)
  return responses
}

/**
 * Makes the server pass each request to `serve` once the earlier answers on its connection have
 * been sent. A waiting request is charged to the connection's memory.
 */
export function serveInOrder(
  app: FastifyInstance,
  connections: Connections,
  serve: RequestListener
): void {
  const begin = (connection: Connection, request: IncomingMessage, response: ServerResponse) => {
    try {
      if (!connection.isClosed) serve(request, response)
    } catch (error) {
      connections.fail(connection, error)
    }
  }
  allowHalfClose(app.server)
  app.server.off('request', app.routing)
  app.server.on('request', (request: IncomingMessage, response: ServerResponse) => {
    const connection = connections.of(request.socket)
    const responses = unsent.get(connection) ?? trackResponses(connection, request.socket)
    responses.add(response)
    connection.requests++
    response.on('close', () => {
      responses.delete(response)
      connection.requests--
      connection.lastMs = steadyMs()
    })
    // A response gets its socket once the earlier responses have been sent.
    if (response.socket !== null) return begin(connection, request, response)
    const { socketRequests, strangerBytes } = GATEWAY_LIMITS
    const allowed = connections.isTrusted(connection)
      ? socketRequests
      : strangerBytes / REQUEST_BYTES
    if (connection.requests > allowed)
      return connections.drop(
        connection,
        `it sent more than ${allowed} requests without waiting for answers`
      )
    // Of the body, Node.js buffers at most the stream's high-water mark while the request waits.
    const bytes = [request.url ?? '', ...request.rawHeaders].reduce(
      (sum, { length }) => sum + length,
      REQUEST_BYTES +
        Math.min(Number(request.headers['content-length'] ?? 0), request.readableHighWaterMark)
    )
    connections.hold(connection, bytes)
    response.once('socket', () => {
      connections.hold(connection, -bytes)
      // The request begins a tick later, because Node.js is still handing the socket over.
      process.nextTick(begin, connection, request, response)
    })
  })
}
