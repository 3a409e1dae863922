// Writes answers to a WebSocket. Answers that are ready in the same iteration of the event loop are sent in one write.
//
// A browser shows a message only when all of it has arrived, and does not report upload progress. To tell a slow link from a dead one, a
// client can ask for the subprotocol `halley.pieces`. It then receives:
//
//   +{"id":1,"status":200,"bo      a piece of a long answer
//   =dy":{"value":"…"}}            the last piece
//   +                              an empty piece: at the start, and while a long request is arriving
//   {"id":2,"status":202,…}        a method has run, and will reply later
import type { Socket } from 'node:net'
import { steadyMs } from '@halley/clock'
import type { WebSocket } from 'ws'
import type { Connection, Connections } from '../connections/connections.ts'
import type { ErrorAnswer } from '../errors/error-answers.ts'
import { stringify } from '../json-text.ts'
import { GATEWAY_LIMITS } from '../limits.ts'

const PIECES_PROTOCOL = 'halley.pieces'

/** Minimum interval between two empty pieces, in milliseconds. Clients wait for several seconds. */
const PROGRESS_MS = 500

/** A piece of ASCII takes a second at 64 kbit/s. */
const PIECE_CHARACTERS = 8_192

/** The longest frame header. */
const HEAD_BYTES = 10

/** The first byte of an unfragmented text frame. */
const FINAL_TEXT_FRAME = 0x81

/** The answers that wait to be written to one WebSocket. It has nothing to do with the outbox of an ordered object. */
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

  /** What the client has yet to receive, beyond the buffers of the kernel. */
  get unreadBytes(): number {
    return this.#queuedCharacters + this.#socket.bufferedAmount
  }

  send(answer: object): void {
    this.sendText(stringify(answer))
  }

  /** @param text an answer as JSON */
  sendText(text: string): void {
    if (!this.isOpen) return
    if (this.#queued.push(text) === 1) setImmediate(() => this.#flush())
    this.#queuedCharacters += text.length
    this.#connections.hold(this.#connection, text.length)
    if (this.unreadBytes > GATEWAY_LIMITS.socketBufferBytes)
      this.#connections.drop(this.#connection, 'it sends requests, but does not read the answers')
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
    const frames = toFrames(this.sendsPieces ? texts.flatMap(toPieces) : texts)
    const done = () => {
      this.#connections.hold(this.#connection, -frames.length)
      for (const resolve of waiting) resolve()
    }
    // So far the characters were charged. The charge now becomes that of the bytes, of which a character takes up to three.
    this.#connections.hold(this.#connection, frames.length - characters)
    if (this.isOpen) this.#transport.write(frames, done)
    else done()
  }
}

/** Sends the error and closes the connection. Further input is discarded before `ws` can buffer it. */
export function closeWithError(socket: WebSocket, transport: Socket, { status, body }: ErrorAnswer): void {
  socket.send(JSON.stringify({ status, body }))
  socket.close(1008, body.error.code)
  transport.removeAllListeners('data').on('data', () => {})
  transport.end()
}

function toPieces(text: string): string[] {
  if (text.length <= PIECE_CHARACTERS) return [text]
  const pieces: string[] = []
  for (let from = 0; from < text.length; ) {
    let to = from + PIECE_CHARACTERS
    // Each message has to be valid UTF-8, so a surrogate pair stays together.
    if ((text.codePointAt(to - 1) ?? 0) > 0xffff) to++
    pieces.push((to < text.length ? '+' : '=') + text.slice(from, to))
    from = to
  }
  return pieces
}

/** Encodes messages as frames (RFC 6455, section 5.2). `ws` would use two writes for each, which doubles its cost per answer. */
function toFrames(texts: readonly string[]): Buffer {
  const lengths = texts.map((text) => Buffer.byteLength(text))
  const frames = Buffer.allocUnsafe(lengths.reduce((sum, length) => sum + HEAD_BYTES + length, 0))
  let at = 0
  for (const [index, text] of texts.entries()) {
    const length = lengths[index] as number
    at = frames.writeUInt8(FINAL_TEXT_FRAME, at)
    if (length < 126) at = frames.writeUInt8(length, at)
    else if (length < 65_536) at = frames.writeUInt16BE(length, frames.writeUInt8(126, at))
    else at = frames.writeBigUInt64BE(BigInt(length), frames.writeUInt8(127, at))
    at += frames.write(text, at)
  }
  return frames.subarray(0, at)
}
