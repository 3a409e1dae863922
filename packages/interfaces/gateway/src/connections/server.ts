// Creates the HTTP or HTTPS server with its limits. It also answers input that never becomes a
// request: bytes that are not HTTP, oversized headers, and requests that do not arrive in time.
import { STATUS_CODES, setMaxIdleHTTPParsers } from 'node:http'
import type { Socket } from 'node:net'
import type { SecureContextOptions } from 'node:tls'
import { addressIn, type IsProxy } from '@halley/network/ip'
import { type FastifyInstance, type FastifyReply, fastify } from 'fastify'
import { errorAnswer } from '../errors/error-answers.ts'
import { BODY_LIMITS, GATEWAY_LIMITS } from '../limits.ts'
import type { Connection, Connections } from './connections.ts'
import { drained } from './early-answers.ts'
import { framingError } from './framing.ts'
import { afterAnswers } from './pipelining.ts'
import { asksForSocket } from './upgrades.ts'

/** A server without routes. With a certificate, it serves HTTPS. */
export function createServer(
  isProxy: IsProxy,
  onFault: (fault: unknown) => void,
  certificate?: SecureContextOptions
): FastifyInstance {
  const { headerBytes, headersMs, requestMs, slowCheckMs, keepAliveMs } = GATEWAY_LIMITS
  // By default Node.js pools 1,000 parsers, each of which retains the unfinished headers of its
  // last connection.
  setMaxIdleHTTPParsers(32)
  const http = {
    maxHeaderSize: headerBytes,
    // A lenient parser would let a client smuggle requests past a proxy, so Node's flag for it is
    // ignored.
    insecureHTTPParser: false,
    headersTimeout: headersMs,
    connectionsCheckingInterval: slowCheckMs,
    shouldUpgradeCallback: asksForSocket
  }
  const app = fastify({
    bodyLimit: BODY_LIMITS.usual.bytes,
    requestTimeout: requestMs,
    keepAliveTimeout: keepAliveMs,
    forceCloseConnections: 'idle',
    // During a shutdown, the gateway answers requests itself, with the error STOPPING.
    return503OnClosing: false,
    ...(certificate === undefined
      ? { http }
      : { https: { ...http, ...certificate, handshakeTimeout: headersMs } }),
    // Fastify asks this about each hop of X-Forwarded-For. It reads no other header with an
    // address.
    trustProxy: (hop = '') => isProxy(addressIn(hop)),
    routerOptions: { maxParamLength: headerBytes },
    frameworkErrors: (error, _request, reply: FastifyReply) => {
      const { status, body } = errorAnswer(error, onFault)
      reply.code(status).send(body)
    },
    // See `answerClientErrors`.
    clientErrorHandler: () => {}
  })
  // The fast path needs no check, because it takes only requests with the headers of one that has
  // passed.
  app.addHook('onRequest', ({ raw }, reply, done) => {
    const error = framingError(raw)
    if (error === undefined) return done()
    const { status, body } = errorAnswer(error, onFault)
    reply.code(status).header('connection', 'close').send(body)
  })
  return app
}

/**
 * Ends connections that fail before they yield a request. If the client can still read, it is told
 * why.
 */
export function answerClientErrors(
  app: FastifyInstance,
  connections: Connections,
  onFault: (fault: unknown) => void
): void {
  app.server.on('clientError', (error: NodeJS.ErrnoException, socket: Socket) => {
    // A socket whose TLS handshake failed has no Connection.
    const connection: Connection | undefined = connections.of(socket)
    if (connection === undefined) return void socket.destroy()
    const fromParser =
      error.code?.startsWith('HPE_') === true || error.code === 'ERR_HTTP_REQUEST_TIMEOUT'
    // A connection gets one such answer. Later input is discarded.
    if (connection.isDraining) {
      if (!fromParser || socket.readableEnded) connections.close(connection)
    } else if (fromParser && socket.writable) {
      // Browsers open connections in advance, and may never use them.
      if (socket.bytesRead > 0) connections.report(connection, error)
      connection.isDraining = true
      const draining = drained(socket, socket)
      // The error waits for the earlier answers. The client would otherwise take it for the answer
      // to an earlier request, which may have taken effect.
      afterAnswers(connection, () => {
        socket.end(answerTo(error, onFault))
        void draining.then(() => socket.destroySoon())
      })
    } else connections.fail(connection, error)
  })
}

// Without a request there is no reply object, so the answer is written to the socket.
function answerTo(error: Error, onFault: (fault: unknown) => void): string {
  const { status, body } = errorAnswer(error, onFault)
  const text = JSON.stringify(body)
  const head = [
    `HTTP/1.1 ${status} ${STATUS_CODES[status]}`,
    'Content-Type: application/json; charset=utf-8',
    `Content-Length: ${Buffer.byteLength(text)}`,
    'Connection: close'
  ]
  return `${head.join('\r\n')}\r\n\r\n${text}`
}
