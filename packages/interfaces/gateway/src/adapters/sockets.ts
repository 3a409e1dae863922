// Opens and closes the WebSockets of one address. The opening request is admitted like any other
// HTTP request; socket-session.ts then serves the messages.

import { type IncomingMessage, type RequestListener, type Server, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { steadyMs } from '@halley/clock'
import { Quota } from '@halley/model'
import { answerPings } from '@halley/network/pongs'
import type { FastifyReply } from 'fastify'
import { type ServerOptions, type WebSocket, WebSocketServer } from 'ws'
import type { Call } from '../call.ts'
import { afterAnswers } from '../connections/pipelining.ts'
import type { ErrorAnswer } from '../errors/error-answers.ts'
import { GATEWAY_LIMITS } from '../limits.ts'
import { offersTypes } from '../routes/json-forms.ts'
import type { Endpoint } from './endpoint.ts'
import { closeWithError } from './socket-frames.ts'
import { Rooms } from './socket-rooms.ts'
import { Session } from './socket-session.ts'

// The types of `ws` lack `closeTimeout`.
const OPTIONS: ServerOptions & { readonly closeTimeout: number } = {
  noServer: true,
  clientTracking: false,
  autoPong: false,
  maxPayload: GATEWAY_LIMITS.bodyBytes + GATEWAY_LIMITS.headerBytes,
  closeTimeout: GATEWAY_LIMITS.socketCloseMs
}

export class Sockets {
  readonly #endpoint: Endpoint
  readonly #sessions = new Set<Session>()
  readonly #shared = { rooms: new Rooms(), watches: new Quota(GATEWAY_LIMITS.socketWatches) }
  readonly #checking = setInterval(() => {
    for (const session of this.#sessions) session.check(steadyMs())
  }, GATEWAY_LIMITS.socketCheckMs).unref()
  readonly #checkingRooms = setInterval(() => {
    for (const session of this.#sessions) session.checkRooms()
  }, 1_000).unref()
  /** The bytes that arrived after the headers of each opening request. */
  readonly #heads = new WeakMap<IncomingMessage, Buffer>()
  readonly #server = new WebSocketServer(OPTIONS)

  /** @param serveHttp admits an opening request, and then calls `open` or `refuse` */
  constructor(server: Server, serveHttp: RequestListener, endpoint: Endpoint) {
    const { connections } = endpoint
    this.#endpoint = endpoint
    server.on('upgrade', (request: IncomingMessage, socket: Socket, head: Buffer) => {
      // Node 26 passes a stand-in for the socket while the request's body is incomplete. No
      // WebSocket client sends a body.
      if (socket !== request.socket) return void socket.destroy()
      const connection = connections.of(socket)
      this.#heads.set(request, head)
      afterAnswers(connection, () => {
        try {
          const response = new ServerResponse(request)
          response.assignSocket(socket)
          // Node.js no longer reads from the socket, so it is useless after an HTTP answer.
          response.once('finish', () => socket.destroySoon())
          serveHttp(request, response)
        } catch (error) {
          connections.fail(connection, error)
        }
      })
    })
  }

  open(reply: FastifyReply, call: Call): void {
    const opening = { id: call.id, address: call.address, takesTypes: offersTypes(call) }
    this.#upgrade(reply, (socket, transport) => {
      answerPings(socket)
      const session = new Session(socket, transport, opening, this.#endpoint, this.#shared)
      this.#sessions.add(session)
      socket.once('close', () => this.#sessions.delete(session))
    })
  }

  /**
   * Browsers hide an HTTP refusal from the page, so the WebSocket is opened, and then closed with
   * the error.
   */
  refuse(reply: FastifyReply, error: ErrorAnswer): void {
    this.#upgrade(reply, (socket, transport) => closeWithError(socket, transport, error))
  }

  /** Closes each WebSocket as soon as its requests are answered. */
  finish(): void {
    clearInterval(this.#checking)
    clearInterval(this.#checkingRooms)
    for (const session of this.#sessions) session.finish()
  }

  #upgrade(reply: FastifyReply, use: (socket: WebSocket, transport: Socket) => void): void {
    const { raw } = reply.request
    reply.hijack()
    reply.raw.detachSocket(raw.socket)
    const { connections } = this.#endpoint
    const connection = connections.of(raw.socket)
    this.#server.handleUpgrade(
      raw,
      raw.socket,
      this.#heads.get(raw) ?? Buffer.alloc(0),
      (socket) => {
        // After an error, such as an oversized message, `ws` tells the client and closes the
        // connection.
        socket.on('error', (error) => connections.report(connection, error))
        use(socket, raw.socket)
      }
    )
  }
}
