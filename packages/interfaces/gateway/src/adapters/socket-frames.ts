// Writes answers to a WebSocket. Answers that are ready in the same iteration of the event loop are
// sent in one write.
//
// A browser shows a message only when all of it has arrived, and does not report upload progress.
// To tell a slow link from a dead one, a client can ask for the subprotocol `halley.pieces`. It
// then receives:
//
//   +{"id":1,"status":200,"bo      a piece of a long answer
//   =dy":{"value":"…"}}            the last piece
//   +                              an empty piece: at the start, and while a long request is
//                                  arriving
//   {"id":2,"status":202,…}        a method has run, and will reply later
//
// The node has to tell a slow client from a dead one too, and a ping waits behind all that was
// written before it. So pings are spread over the answers, also between the fragments of a long
// one. A client that reads then sends pongs all the time.
import type { Socket } from 'node:net'
import { steadyMs } from '@halley/clock'
import type { WebSocket } from 'ws'
import type { Connection, Connections } from '../connections/connections.ts'
import type { ErrorAnswer } from '../errors/error-answers.ts'
import { stringify } from '../json-text.ts'

const PIECES_PROTOCOL = 'halley.pieces'

/** Minimum interval between two empty pieces, in milliseconds. Clients wait for several seconds. */
const PROGRESS_MS = 500

/** The length of a piece. If it is ASCII, it takes a second at 64 kbit/s. */
const PIECE_CHARACTERS = 8_192

/**
 * Once this much is queued, it is written without waiting for the end of the iteration. Queued text
 * takes up the heap, whereas encoded frames do not.
 */
const QUEUED_CHARACTERS = 1024 * 1024

/** The longest header of a frame below 64 KiB. */
const HEAD_BYTES = 4

/** The bits in the first byte of a frame. */
const FRAME = { final: 0x80, continuation: 0x00, text: 0x01, ping: 0x09 }

const PING = Buffer.from([FRAME.final | FRAME.ping, 0])

/**
 * The most bytes of answers between two pings. They take 4 s at 64 kbit/s, and a client in a room
 * may be silent for 7 s.
 */
const PING_BYTES = 32_768

/**
 * The answers that wait to be written to one WebSocket. It has nothing to do with the outbox of an
 * ordered object.
 */
export class Outbox {
  readonly #socket: WebSocket
  /** The TCP or TLS socket under the WebSocket. */
  readonly #transport: Socket
  readonly #connections: Connections
  readonly #connection: Connection
  #queued: string[] = []
  #queuedCharacters = 0
  /** Called when the queued answers have been written. */
  #onWritten: (() => void)[] = []
  /** When the last empty piece was sent. */
  #progressMs = 0
  /** Bytes of answers since the last ping. */
  #unpingedBytes = 0

  constructor(socket: WebSocket, transport: Socket, connections: Connections) {
    this.#socket = socket
    this.#transport = transport
    this.#connections = connections
    this.#connection = connections.of(transport)
  }

  get isOpen(): boolean {
    return this.#socket.readyState === this.#socket.OPEN && !this.#connection.isClosed
  }

  get sendsPieces(): boolean {
    return this.#socket.protocol === PIECES_PROTOCOL
  }

  /** The bytes that wait in this process for the client. The kernel's buffers are not counted. */
  get unreadBytes(): number {
    return this.#queuedCharacters + this.#socket.bufferedAmount
  }

  send(answer: object): void {
    if (this.isOpen) this.sendText(stringify(answer))
  }

  /** @param text an answer as JSON */
  sendText(text: string): void {
    if (this.#queuedCharacters > QUEUED_CHARACTERS) this.#flush()
    if (!this.isOpen) return
    if (this.#queued.push(text) === 1) setImmediate(() => this.#flush())
    this.#queuedCharacters += text.length
    this.#connections.hold(this.#connection, text.length)
  }

  /** Resolves when the client has room for more. */
  written(): Promise<void> {
    if (this.#queued.length === 0) return Promise.resolve()
    return new Promise((resolve) => this.#onWritten.push(resolve))
  }

  /** Shows the client that its bytes are arriving. */
  showProgress(): void {
    // If bytes are still buffered for the client, their arrival shows the same.
    if (!this.sendsPieces || !this.isOpen || this.#socket.bufferedAmount > 0) return
    if (steadyMs() - this.#progressMs < PROGRESS_MS) return
    this.#progressMs = steadyMs()
    this.#socket.send('+')
  }

  close(code: number, reason: string): void {
    this.#flush()
    this.#socket.close(code, reason)
  }

  closeWithError(error: ErrorAnswer): void {
    this.#flush()
    closeWithError(this.#socket, this.#transport, error)
  }

  #flush(): void {
    const [texts, characters, waiting] = [this.#queued, this.#queuedCharacters, this.#onWritten]
    if (texts.length === 0) return
    this.#queued = []
    this.#queuedCharacters = 0
    this.#onWritten = []
    const frames = this.#toFrames(this.sendsPieces ? texts.flatMap(toPieces) : texts)
    const done = () => {
      this.#connections.hold(this.#connection, -frames.length)
      for (const resolve of waiting) resolve()
    }
    // So far the characters were charged. The charge now becomes that of the bytes, of which a
    // character takes up to three.
    this.#connections.hold(this.#connection, frames.length - characters)
    if (this.isOpen) this.#transport.write(frames, done)
    else done()
  }

  /**
   * Encodes messages as frames (RFC 6455, section 5.2). `ws` would use two writes for each, which
   * doubles its cost per answer.
   */
  #toFrames(texts: readonly string[]): Buffer {
    const fragments = texts.flatMap(toFragments)
    const room = fragments.reduce((sum, { length }) => sum + PING.length + HEAD_BYTES + length, 0)
    const frames = Buffer.allocUnsafe(room)
    let at = 0
    for (const { kind, length, data } of fragments) {
      this.#unpingedBytes += length
      if (this.#unpingedBytes > PING_BYTES) {
        at += PING.copy(frames, at)
        this.#unpingedBytes = length
      }
      at = frames.writeUInt8(kind, at)
      // A length below 126 takes one byte. The value 126 says that two bytes of length follow.
      if (length < 126) at = frames.writeUInt8(length, at)
      else at = frames.writeUInt16BE(length, frames.writeUInt8(126, at))
      at += typeof data === 'string' ? frames.write(data, at) : data.copy(frames, at)
    }
    return frames.subarray(0, at)
  }
}

/**
 * Sends the error and closes the connection. Further input is discarded before `ws` can buffer it.
 */
export function closeWithError(
  socket: WebSocket,
  transport: Socket,
  { status, body }: ErrorAnswer
): void {
  socket.send(JSON.stringify({ status, body }))
  socket.close(1008, body.error.code)
  transport.removeAllListeners('data').on('data', () => {})
  transport.end()
}

function toPieces(text: string): string[] {
  if (text.length <= PIECE_CHARACTERS) return [text]
  const pieces: string[] = []
  for (let from = 0; from < text.length;) {
    let to = from + PIECE_CHARACTERS
    // Each message has to be valid UTF-8, so a surrogate pair stays together.
    if ((text.codePointAt(to - 1) ?? 0) > 0xffff) to++
    pieces.push((to < text.length ? '+' : '=') + text.slice(from, to))
    from = to
  }
  return pieces
}

/** A message, or a part of one, that is sent as one frame. */
interface Fragment {
  /** The first byte of the frame. */
  readonly kind: number
  /** In bytes. */
  readonly length: number
  readonly data: string | Buffer
}

/** Unlike pieces, fragments are invisible to the client's program (RFC 6455, section 5.4). */
function toFragments(text: string): Fragment | Fragment[] {
  const length = Buffer.byteLength(text)
  if (length <= PING_BYTES) return { kind: FRAME.final | FRAME.text, length, data: text }
  const bytes = Buffer.from(text)
  const fragments: Fragment[] = []
  for (let from = 0; from < length; from += PING_BYTES) {
    const data = bytes.subarray(from, from + PING_BYTES)
    const opcode = from === 0 ? FRAME.text : FRAME.continuation
    const isLast = from + PING_BYTES >= length
    fragments.push({ kind: isLast ? FRAME.final | opcode : opcode, length: data.length, data })
  }
  return fragments
}
