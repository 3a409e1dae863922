// Reads an HTTP connection in front of Node's parser, so that a repeated simple request can be served without it (adapters/fast-path.ts).
// Node's objects for a request and its response take more memory than all that a node does for a call.
//
//   bytes ──► at the start of a request, with none in flight? ──► the fast path takes them ──► its answer
//                    └── no ──► Node's parser ◄── it declines ◄──────┘
//
// The two readers must agree on where each request ends, or a part of one could be taken for another. So this file interprets no header
// itself. It follows a request only if Node's parser has found its whole head at the start of a read, with a plain length. After anything
// else, such as a chunked body or several requests in one read, Node gets all further bytes of the connection.
import type { IncomingMessage, Server } from 'node:http'
import type { Socket } from 'node:net'
import { Server as TlsServer } from 'node:tls'
import { steadyMs } from '@halley/clock'
import { writeDirectly } from '@halley/network'
import { afterDisconnects, isGone } from '../event-loop.ts'
import { GATEWAY_LIMITS } from '../limits.ts'
import type { Connection, Connections } from './connections.ts'

/** The fast path of one connection. */
export interface Taker {
  /** The length of the request that begins with these bytes, or 0 if it is not simple. */
  measure(bytes: Buffer): number
  /** Whether the request that was measured last changes something. */
  readonly isWrite: boolean
  /** Serves that request, which has to end in `answer`. Returns false if Node has to serve it after all. */
  take(bytes: Buffer): boolean
}

export class Shortcuts {
  readonly #bySocket = new WeakMap<Socket, Shortcut>()

  constructor(server: Server, connections: Connections) {
    server.on(server instanceof TlsServer ? 'secureConnection' : 'connection', (socket: Socket) => {
      const connection: Connection | undefined = connections.of(socket)
      if (connection !== undefined) this.#bySocket.set(socket, new Shortcut(socket, connection, connections))
    })
    server.prependListener('request', (request) => this.of(request.socket)?.parsed(request))
    server.prependListener('upgrade', (request) => this.of(request.socket)?.detach())
    // Node takes a connection for idle while the fast path serves it.
    server.on('timeout', (socket: Socket) => this.of(socket)?.isServing || socket.destroy())
  }

  of(socket: Socket): Shortcut | undefined {
    return this.#bySocket.get(socket)
  }
}

export class Shortcut {
  taker: Taker | undefined
  readonly socket: Socket
  readonly connection: Connection
  readonly #connections: Connections
  readonly #parse: (bytes: Buffer) => void
  /** The bytes that Node's last request still lacks. Infinite once that is unknown. */
  #owed = 0
  /** The requests that Node has found in the current read. */
  #found = 0
  #last: IncomingMessage | undefined
  #lastHead: string | undefined
  /** A write that waits to learn whether its client is gone, and its whole length. */
  #held: Buffer | undefined
  #heldLength = 0
  #isServing = false
  /** When the fast path took its current request. */
  sinceMs = 0
  #gone: AbortController | undefined

  constructor(socket: Socket, connection: Connection, connections: Connections) {
    this.socket = socket
    this.connection = connection
    this.#connections = connections
    // The HTTP server was the first to listen.
    this.#parse = socket.listeners('data')[0] as (bytes: Buffer) => void
    socket.prependListener('data', this.#read).off('data', this.#parse)
    socket.once('close', () => {
      this.#gone?.abort()
      this.#end()
    })
  }

  get isServing(): boolean {
    return this.#isServing
  }

  /** Aborts if the client disconnects before it has the answer to the current request. */
  readonly signal = (): AbortSignal => {
    this.#gone ??= new AbortController()
    return this.#gone.signal
  }

  parsed(request: IncomingMessage): void {
    this.#found++
    this.#last = this.#owed === 0 ? request : undefined
  }

  /** The request line and the headers as they arrived. Undefined if the connection cannot take the fast path. */
  headOf(request: IncomingMessage): string | undefined {
    return request === this.#last && Number.isFinite(this.#owed) ? this.#lastHead : undefined
  }

  /** The connection has become a WebSocket. */
  detach(): void {
    this.socket.off('data', this.#read)
  }

  /**
   * Sends the answer to the request that the fast path has taken.
   * @param buffer begins with the answer, and may be reused after the call
   * @param isLast the connection is closed afterwards
   */
  answer(buffer: Buffer, length: number, isLast: boolean): void {
    const { socket } = this
    if (!socket.writable) return this.#end()
    const isShort = length < GATEWAY_LIMITS.unchargedBytes && !isLast
    // Only the stream restarts the timeout of an idle connection.
    const isPrompt = steadyMs() - this.sinceMs < PROMPT_MS
    const sent = isShort && isPrompt ? writeDirectly(socket, buffer, length) : 0
    if (sent === length) return this.#end()
    const rest = Buffer.from(buffer.subarray(sent, length))
    if (isShort) {
      socket.write(rest)
      return this.#end()
    }
    this.#sendCharged(rest, isLast)
  }

  #sendCharged(bytes: Buffer, isLast: boolean): void {
    const { socket, connection } = this
    this.#connections.hold(connection, bytes.length)
    socket.write(bytes, () => {
      this.#connections.hold(connection, -bytes.length)
      if (isLast) socket.destroySoon()
      this.#end()
    })
  }

  readonly #read = (bytes: Buffer): void => {
    const { socket, connection, taker } = this
    if (this.#isServing) return void socket.pause().unshift(bytes)
    if (this.#held !== undefined) return this.#hold(Buffer.concat([this.#held, bytes]))
    const isIdle = this.#owed === 0 && connection.requests === 0 && socket.writableLength === 0
    const length = isIdle && taker !== undefined ? taker.measure(bytes) : 0
    if (bytes.length > length) this.#forward(bytes)
    else if (taker?.isWrite) {
      this.#heldLength = length
      this.#hold(bytes)
      afterDisconnects(this.#release)
    } else this.#offer(bytes)
  }

  /** A body that is written apart from its head often arrives during the wait. */
  #hold(bytes: Buffer): void {
    this.#held = bytes.length > this.#heldLength ? undefined : bytes
    if (this.#held === undefined) this.#forward(bytes)
  }

  readonly #release = (): void => {
    const bytes = this.#held
    if (bytes === undefined) return
    this.#held = undefined
    if (isGone(this.socket)) this.socket.destroy()
    // Node waits for the rest of the body, and the limits apply meanwhile.
    else if (bytes.length < this.#heldLength) this.#forward(bytes)
    else this.#offer(bytes)
  }

  #offer(bytes: Buffer): void {
    this.#isServing = true
    this.sinceMs = steadyMs()
    this.connection.requests++
    try {
      if (this.taker?.take(bytes)) return
      this.#end()
      this.#forward(bytes)
    } catch (error) {
      this.#connections.fail(this.connection, error)
    }
  }

  #end(): void {
    if (!this.#isServing) return
    this.#isServing = false
    this.#gone = undefined
    this.connection.requests--
    this.connection.lastMs = steadyMs()
    if (this.socket.isPaused()) this.socket.resume()
  }

  #forward(bytes: Buffer): void {
    this.#found = 0
    if (this.#owed > 0) {
      this.#owed = bytes.length > this.#owed ? Number.POSITIVE_INFINITY : this.#owed - bytes.length
      return this.#parse(bytes)
    }
    // Node's parser skips empty lines in front of a request.
    const headLength = (bytes[0] as number) > SPACE ? bytes.indexOf(END_OF_HEAD) + END_OF_HEAD.length : 0
    const hasHead = headLength > END_OF_HEAD.length
    const isShort = hasHead && headLength < GATEWAY_LIMITS.unchargedBytes
    this.#lastHead = isShort ? bytes.toString('latin1', 0, headLength) : undefined
    this.#parse(bytes)
    const headers = this.#found === 1 && hasHead ? this.#last?.headers : undefined
    const isPlain = headers !== undefined && headers['transfer-encoding'] === undefined
    const owed = isPlain ? headLength + Number(headers['content-length'] ?? 0) - bytes.length : -1
    this.#owed = owed >= 0 ? owed : Number.POSITIVE_INFINITY
    // An idle connection must not keep large headers in memory.
    if (!isShort) this.#last = undefined
  }
}

/** Node keeps an idle connection a second longer than it announces. */
const PROMPT_MS = 500

const END_OF_HEAD = '\r\n\r\n'
const SPACE = 0x20
