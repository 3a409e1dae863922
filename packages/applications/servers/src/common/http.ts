// What the applications' HTTP servers have in common: pipelining, logins, bodies of limited size,
// ranges, and errors.
import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { HalleyError } from 'halley-dht'

/**
 * A header for streamed responses. Without it, nginx holds events back until its buffer is full.
 */
export const UNBUFFERED = { 'x-accel-buffering': 'no' }

/**
 * A connection is not read while this many pipelined requests wait on it. Requests that have
 * already been read are still added.
 */
const PIPELINED = 1_024

/**
 * Serves the requests of a connection one at a time. A client may pipeline many (RFC 9112, section
 * 9.3.2). Node.js would start them all at once, and keep what each has fetched until the client has
 * read the earlier responses.
 */
export function inOrder(serve: RequestListener): RequestListener {
  const backlogs = new WeakMap<Socket, Backlog>()
  return (request, response) => {
    const { socket } = request
    // A response gets its socket once the earlier responses have been sent.
    if (response.socket !== null) return serve(request, response)
    const backlog = backlogs.get(socket) ?? new Backlog(socket)
    backlogs.set(socket, backlog)
    backlog.add()
    response.once('socket', () => {
      backlog.remove()
      // Node.js is still in the middle of handing the socket over.
      process.nextTick(() => socket.destroyed || serve(request, response))
    })
  }
}

/** Counts the requests that wait on a connection, and applies backpressure. */
class Backlog {
  readonly #socket: Socket
  #waiting = 0

  constructor(socket: Socket) {
    this.#socket = socket
    // Node.js resumes the socket after each request that it has parsed, and whenever a body is
    // read.
    socket.on('resume', () => {
      if (this.#waiting >= PIPELINED) socket.pause()
    })
  }

  add(): void {
    this.#waiting++
    if (this.#waiting === PIPELINED) this.#socket.pause()
  }

  remove(): void {
    this.#waiting--
    if (this.#waiting === PIPELINED - 1) this.#socket.resume()
  }
}

/** Thrown to answer a request with an HTTP error. */
export class HttpError extends Error {
  readonly status: number
  readonly headers: Record<string, string>

  constructor(status: number, message: string, headers: Record<string, string> = {}) {
    super(message)
    this.status = status
    this.headers = headers
  }
}

/**
 * Answers with the text of an error.
 * @param statuses for Halley's error codes; any other is logged, and answered with 503
 */
export function sendError(
  response: ServerResponse,
  error: Error,
  statuses: Record<string, number> = {}
): void {
  const { method, url, socket } = response.req
  // The client has gone, or notices that the response is cut off.
  if (response.headersSent || socket.destroyed) return void response.destroy()
  const known = error instanceof HttpError ? error.status : statuses[(error as HalleyError).code]
  // The query may hold a secret.
  if (known === undefined || known === 507)
    console.error(`${method} ${url?.split('?')[0]}: ${error.message}`)
  const status = known ?? 503
  response.writeHead(status, {
    'content-type': 'text/plain; charset=utf-8',
    ...headersFor(status, error)
  })
  response.end(`${(error as HalleyError).details?.thrownMessage ?? error.message}\n`)
}

/** The headers that go with an error's status. */
export function headersFor(status: number, error: unknown): Record<string, string> {
  return {
    ...(status === 401 && { 'www-authenticate': 'Basic realm="halley", charset="UTF-8"' }),
    ...((status === 429 || status === 503) && { 'retry-after': '5' }),
    ...(error instanceof HttpError && error.headers)
  }
}

/** The name and the password of basic authentication. Both are empty without it. */
export function loginOf(authorization = ''): [user: string, password: string] {
  const [, credentials = ''] = /^Basic (\S+)$/i.exec(authorization) ?? []
  const [user = '', password = ''] = Buffer.from(credentials, 'base64').toString().split(/:(.*)/s)
  return [user, password]
}

/**
 * The chunks of a request's body.
 * @throws HttpError 413, at once if the request announces too many bytes
 */
export function bodyOf(
  request: IncomingMessage,
  largest: number
): AsyncGenerator<Buffer, void, void> {
  const message = `the body has more than ${largest} bytes`
  if (Number(request.headers['content-length'] ?? 0) > largest) throw new HttpError(413, message)
  return (async function* () {
    let size = 0
    // Without this option, an error would end the connection before the client has its answer.
    for await (const chunk of request.iterator({ destroyOnReturn: false })) {
      size += chunk.length
      if (size > largest) throw new HttpError(413, message, { connection: 'close' })
      yield chunk
    }
  })()
}

/**
 * The bytes that a `Range` header asks for, from `start` up to `end`, which is not included.
 * Undefined if the whole body is to be sent, as it is for several ranges.
 */
export function rangeOf(range: string | undefined, size: number) {
  const [, first = '', last = ''] = /^bytes=(\d*)-(\d*)$/i.exec(range ?? '') ?? []
  if (first + last === '' || (last !== '' && Number(first) > Number(last))) return undefined
  const start = first === '' ? Math.max(size - Number(last), 0) : Number(first)
  const end = first === '' || last === '' ? size : Math.min(Number(last) + 1, size)
  return start < end ? { start, end, text: `bytes ${start}-${end - 1}/${size}` } : 'unsatisfiable'
}
