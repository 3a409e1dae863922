// One WebSocket to a node (packages/interfaces/gateway/src/adapters/socket-session.ts), with
// failure detection: the connection is abandoned if the node stays silent. A slow link does not
// count as silent, because the node sends long answers in pieces, and reports progress while a long
// request arrives. connection.ts opens the links, and retries the requests of a link that fails.
import { steadyMs } from '@halley/clock'
import { ownConnection, type TcpSocket } from './dispatcher.ts'
import { errorOf, HalleyError } from './errors.ts'

export interface Reply {
  readonly status: number
  readonly headers?: Readonly<Record<string, string>>
  readonly body: Readonly<Record<string, unknown>>
  /** Further answers follow. */
  readonly more?: true
}

export interface LinkRequestOptions {
  readonly id: number
  /** When the request times out. Infinity for a watch, and for a request with the option `wait`. */
  readonly endMs: number
  readonly isWatch?: boolean
  /** Called with each answer that is not the last. */
  readonly onPart?: (reply: Reply) => void
}

/** Sends further messages that belong to a request in flight, such as the presence in a room. */
export interface Channel {
  /** The headers of the request. */
  readonly headers: Readonly<Record<string, string>> | undefined
  /** Without a body, it only shows the node that the client is alive. */
  send(body?: object): void
  /** The network does not keep up with what is sent. */
  isCongested(): boolean
}

interface Events<Request> {
  opened(): void
  /** A watch has had its first answer. */
  begun(): void
  answered(request: Request, reply: Reply): void
  /** @param isFinal a retry would fail with the same error */
  closed(error: HalleyError, isFinal: boolean): void
}

/**
 * In milliseconds. A watcher has to leave a node that hangs within 5 s. That takes `silent`, then
 * `pong`, and up to three ticks.
 */
export const TIMEOUTS = {
  /** Interval at which the timeouts below are checked. */
  tick: 250,
  /** Timeout for opening a connection. */
  connect: 4_000,
  /** A node that is silent for this long while requests are in flight is pinged. */
  silent: 1_500,
  /** Timeout for the answer to the ping. */
  pong: 2_000
}

/**
 * The first subprotocol asks the node for long answers in pieces and for progress reports. The
 * second asks for dates, maps and sets in their own JSON forms.
 */
const PROTOCOLS = ['halley.pieces', 'halley.types']

/**
 * Until the node has reported progress, a request is expected to arrive at this rate, 128 kbit/s.
 */
const CHARACTERS_PER_MS = 16

/**
 * While a long answer arrives, the node's pings wait behind it. So the client sends a keep-alive at
 * this interval.
 */
const KEEP_ALIVE_MS = 10_000

/**
 * The longest answer, in characters. A node disconnects a client that has more than this to read.
 */
const ANSWER_CHARACTERS = 64 * 1024 * 1024

/**
 * With more bytes than this waiting in the socket, the link counts as congested, and rooms stop
 * sending presence and emits.
 */
const CONGESTED_BYTES = 256 * 1024

export class Link<Request extends LinkRequestOptions> {
  isOpen = false
  hasOpened = false
  /** Requests without an answer, by their ids. */
  readonly sent = new Map<number, Request>()
  /**
   * How many of the requests in `sent` have a timeout: all but watches and requests with the option
   * `wait`.
   */
  load = 0
  /** The ids of the watches in `sent` that have had no answer yet. */
  readonly starting = new Set<number>()
  readonly #socket: WebSocket
  /** The socket below the WebSocket. Only Node.js reveals it. */
  #tcp: TcpSocket | undefined
  readonly #node: string
  readonly #events: Events<Request>
  /** `finish` was called: the link closes when its last request is answered. */
  #isFinishing = false
  #isClosed = false
  #lastReceivedMs = steadyMs()
  /** When the node was pinged. Undefined if it has sent anything since. */
  #pingedMs: number | undefined
  /** The id of the last ping. The ids count down from 0, whereas those of requests count up. */
  #pingId = 1
  #keepAliveMs = steadyMs()
  /** Consecutive checks at which the node was overdue. */
  #overdue = 0
  /**
   * The pieces of an answer so far; empty between answers. Undefined until the node has shown that
   * it sends pieces, and so reports progress.
   */
  #pieces: string | undefined
  /**
   * Characters that were sent, and may not have arrived yet. A node that reports no progress gets
   * time to receive them before it counts as silent.
   */
  #unconfirmed = 0
  /** Why the node ended the connection. */
  #reason: Reply | undefined

  constructor(node: string, token: string | undefined, events: Events<Request>) {
    this.#node = node
    this.#events = events
    const own = ownConnection((tcp) => {
      this.#tcp = tcp
    })
    const url = `${node.replace(/^http/, 'ws')}/v1/socket`
    // Node.js takes options in place of the subprotocols, which the types of browsers do not know.
    const options: unknown = own ? { ...own, protocols: PROTOCOLS } : PROTOCOLS
    const socket = new WebSocket(url, options as string[])
    this.#socket = socket
    socket.onopen = () => {
      this.isOpen = true
      this.hasOpened = true
      this.#lastReceivedMs = steadyMs()
      if (token !== undefined) socket.send(JSON.stringify({ token }))
      events.opened()
    }
    socket.onmessage = ({ data }) => this.#receive(String(data))
    socket.onclose = () => this.#end()
    // Not every runtime reports the end of a connection that never opened, such as one that a proxy
    // answers with 502.
    socket.onerror = () => {
      if (!this.isOpen) this.#end()
    }
  }

  send(request: Request, text: string): void {
    this.sent.set(request.id, request)
    if (request.endMs < Infinity) this.load++
    if (request.isWatch) this.starting.add(request.id)
    this.#unconfirmed += text.length
    this.#socket.send(text)
  }

  channelOf(to: number, headers: Channel['headers']): Channel {
    return {
      headers,
      send: (body) => {
        if (this.sent.has(to)) this.#socket.send(JSON.stringify({ to, body }))
      },
      isCongested: () => this.#socket.bufferedAmount > CONGESTED_BYTES
    }
  }

  cancel(request: Request): void {
    this.#remove(request)
    this.#socket.send(JSON.stringify({ cancel: request.id }))
    if (this.#isFinishing) this.finish()
  }

  /** Closes the connection when all requests have their answers. */
  finish(): void {
    this.#isFinishing = true
    if (this.sent.size === 0) this.close()
  }

  close(): void {
    this.#socket.close()
    // A silent node never finishes the close handshake, and its socket would keep the program
    // alive.
    const tcp = this.#tcp
    if (tcp) setTimeout(() => tcp.destroy(), TIMEOUTS.pong).unref()
  }

  /**
   * Called at each tick. Pings a node that is silent, and abandons it if no answer comes: it may be
   * paused, or the network may be cut. Also ends a connection that does not open in time, and sends
   * the keep-alive `{}` while a long answer arrives.
   */
  check(nowMs: number, { connect, silent, pong }: typeof TIMEOUTS): void {
    // An open link is overdue `pong` after an unanswered ping, and never without a ping. A node
    // that reports no progress also gets the time to receive what was sent before the ping.
    const uploadMs = this.#pieces === undefined ? this.#unconfirmed / CHARACTERS_PER_MS : 0
    const dueMs = this.isOpen
      ? (this.#pingedMs ?? Infinity) + pong + uploadMs
      : this.#lastReceivedMs + connect
    this.#overdue = nowMs > dueMs ? this.#overdue + 1 : 0
    // If this program itself was paused, its timers run before it reads what has arrived. So one
    // check is not enough.
    if (this.#overdue > 1) this.#giveUp()
    else if (!this.isOpen || this.sent.size === 0) return
    else if (this.#pingedMs === undefined && nowMs - this.#lastReceivedMs > silent) {
      this.#pingedMs = nowMs
      this.#socket.send(JSON.stringify({ id: --this.#pingId, path: '/healthz' }))
    } else if (this.#pieces && nowMs - this.#keepAliveMs > KEEP_ALIVE_MS) {
      this.#keepAliveMs = nowMs
      this.#socket.send('{}')
    }
  }

  #receive(text: string): void {
    if (this.#isClosed) return
    this.#lastReceivedMs = steadyMs()
    this.#pingedMs = undefined
    if ((this.#pieces?.length ?? 0) + text.length > ANSWER_CHARACTERS) this.#giveUp()
    // A piece of a long answer begins with `+`, and the last piece with `=`.
    else if (text[0] === '+') this.#pieces = (this.#pieces ?? '') + text.slice(1)
    else if (text[0] !== '=') this.#take(text)
    else {
      const whole = this.#pieces + text.slice(1)
      this.#pieces = ''
      this.#take(whole)
    }
  }

  /** Handles one whole message. An error without an id says why the node ends the connection. */
  #take(text: string): void {
    const reply = parseReply(text)
    if (reply === undefined) return this.#giveUp()
    if (reply.id === undefined && reply.status >= 400) this.#reason = reply
    // The answer to a ping proves that everything sent before the ping has arrived.
    if (reply.id === this.#pingId && reply.id <= 0) this.#unconfirmed = 0
    const request = this.sent.get(reply.id ?? 0)
    if (request === undefined) return
    if (reply.more && this.starting.delete(request.id)) this.#events.begun()
    if (reply.more) return request.onPart?.(reply)
    this.#remove(request)
    this.#events.answered(request, reply)
    if (this.#isFinishing) this.finish()
  }

  #remove(request: Request): void {
    this.sent.delete(request.id)
    this.starting.delete(request.id)
    if (request.endMs < Infinity && --this.load === 0) this.#unconfirmed = 0
  }

  /** Does not wait for the close handshake, which a silent node would never finish. */
  #giveUp(): void {
    this.#socket.close()
    this.#tcp?.destroy()
    this.#end()
  }

  /**
   * Reports the end of the connection, once. A refusal from 401 to 499 is final, except for 429.
   */
  #end(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.isOpen = false
    const unreachable = (why: string) =>
      this.#events.closed(new HalleyError('NODE_UNREACHABLE', why), false)
    const reason = this.#reason
    if (reason === undefined) return unreachable(`the connection to ${this.#node} failed`)
    const error = errorOf(reason)
    // A protocol error belongs to this connection, so the next one may work.
    if (reason.status <= 400)
      return unreachable(`${this.#node} closed the connection: ${error.message}`)
    this.#events.closed(error, reason.status < 500 && reason.status !== 429)
  }
}

/** Undefined if the text is not from a node: a proxy may have routed the connection elsewhere. */
function parseReply(text: string): (Reply & { readonly id?: number }) | undefined {
  try {
    const { id, status, headers = {}, body = {}, more } = parseForeign(text)
    const isWhole =
      Number.isInteger(status) &&
      [headers, body].every((part) => typeof part === 'object' && part !== null) &&
      Object.values(headers).every((value) => typeof value === 'string') &&
      (status < 400 ||
        [body.error.code, body.error.message].every((part) => typeof part === 'string'))
    return isWhole ? { id, status, headers, body, ...(more && { more: true }) } : undefined
  } catch {
    return undefined
  }
}

/** @throws SyntaxError unless the text is JSON without the name `__proto__` */
export function parseForeign(text: string): ReturnType<typeof JSON.parse> {
  return JSON.parse(text, mayNamePrototype(text) ? refusePrototype : undefined)
}

/**
 * Whether a text may contain the name `__proto__`, also with escaped letters, which nodes never
 * write. Other texts skip the slow check.
 */
function mayNamePrototype(text: string): boolean {
  // `includes` takes a tenth of the time of a regular expression.
  return text.includes('__proto__') || (text.includes('\\u00') && /\\u00[5-7]/.test(text))
}

/**
 * No value has this name. It would change the prototype of any object that the application copies
 * the value into.
 */
function refusePrototype(name: string, value: unknown): unknown {
  if (name === '__proto__') throw new SyntaxError(name)
  return value
}
