// Delivers answers to requests that are still being sent, such as the error for an oversized body
// or an unknown path.
//
// The answer is sent at once, but the connection is closed only after the rest of the request has
// been read and discarded (drained). If a server closes a connection on which data is still
// arriving, the client's TCP stack discards the answer (RFC 9112, section 9.6). A client that
// exceeds the drain limits of GATEWAY_LIMITS is disconnected anyway.
import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { Readable } from 'node:stream'
import type { FastifyInstance } from 'fastify'
import { GATEWAY_LIMITS } from '../limits.ts'
import type { Connections } from './connections.ts'

export function deliverEarlyAnswers(app: FastifyInstance, connections: Connections): void {
  // A client that sends `Expect: 100-continue` waits before it sends the body. It is told to
  // continue when a route begins to read the body.
  app.server.on('checkContinue', (request, response) => {
    request.once('resume', () => {
      if (!response.headersSent) response.writeContinue()
    })
    app.server.emit('request', request, response)
  })
  app.addHook('onSend', ({ raw: request }, reply, payload, done) => {
    const { 'content-length': length = '0', 'transfer-encoding': coding } = request.headers
    // Node.js marks a request as complete only a moment after its headers, even if it has no body.
    const hasBody = length !== '0' || coding !== undefined
    if (request.complete || !hasBody || payload instanceof Readable) return done()
    const body = (payload ?? '') as string | Buffer
    reply.header('connection', 'close').header('content-length', Buffer.byteLength(body))
    done(null, Readable.from(answerThenDrain(body, request, connections)))
  })
}

async function* answerThenDrain(
  body: string | Buffer,
  request: IncomingMessage,
  connections: Connections
): AsyncGenerator<string | Buffer> {
  yield body
  connections.of(request.socket).isDraining = true
  await drained(request, request.socket)
}

/**
 * Reads and discards the rest of a request. Resolves at its end, or when a drain limit is reached.
 */
export function drained(source: Readable, socket: Socket): Promise<void> {
  // The HTTP server closes a connection when its socket times out.
  socket.setTimeout(GATEWAY_LIMITS.drainIdleMs)
  const { promise, resolve } = Promise.withResolvers<void>()
  const timer = setTimeout(resolve, GATEWAY_LIMITS.drainMs)
  let bytes = 0
  source.on('data', (part: Buffer) => {
    bytes += part.length
    if (bytes <= GATEWAY_LIMITS.drainBytes) return
    source.pause()
    resolve()
  })
  for (const event of ['end', 'close', 'error']) source.once(event, () => resolve())
  return promise.finally(() => clearTimeout(timer))
}
