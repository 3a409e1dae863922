// Reads and writes frames on a channel, which is a stream of bytes to one peer of a swarm. A frame
// is one byte for the type, three for the length, and the payload. socket.ts and greeting.ts say
// what the types mean.
import type { Channel } from '@halley/network'

export const FRAME = {
  greeting: 0,
  data: 1,
  credit: 2,
  end: 3,
  ended: 4,
  moved: 5,
  bye: 6,
  resumed: 7
} as const

export interface Frame {
  readonly type: number
  /** The payload. Only that of a long frame has several pieces. */
  readonly pieces: readonly Buffer[]
  readonly length: number
}

export const PAYLOAD_BYTES = 2 ** 16
export const HEADER_BYTES = 4

/**
 * A piece of a payload is a view of the received chunk if it has at least this size. A smaller one
 * is copied, because a view keeps its whole chunk in memory.
 */
const VIEW_BYTES = 2 ** 14

/** The most unread bytes from a peer that has proved nothing yet: room for its greeting. */
export const GREETING_BYTES = 1024

/** Calls `then` after some milliseconds. Returns a function that cancels this. */
export type After = (ms: number, then: () => void) => () => void

/** The bytes of the chunks, in as few data frames as possible. */
export function* dataFramesOf(
  chunks: readonly Buffer[],
  allocate?: (bytes: number) => Buffer
): Generator<Buffer> {
  let parts: Buffer[] = []
  let room = PAYLOAD_BYTES
  for (let rest of chunks) {
    while (rest.length >= room) {
      yield frameOf(FRAME.data, [...parts, rest.subarray(0, room)], allocate)
      rest = rest.subarray(room)
      parts = []
      room = PAYLOAD_BYTES
    }
    if (rest.length > 0) parts.push(rest)
    room -= rest.length
  }
  if (parts.length > 0) yield frameOf(FRAME.data, parts)
}

function frameOf(
  type: number,
  parts: readonly Uint8Array[],
  allocate: (bytes: number) => Buffer = Buffer.allocUnsafe
): Buffer {
  const length = parts.reduce((sum, part) => sum + part.length, 0)
  const frame = allocate(HEADER_BYTES + length)
  let at = frame.writeUIntBE(length, frame.writeUInt8(type), HEADER_BYTES - 1)
  for (const part of parts) {
    frame.set(part, at)
    at += part.length
  }
  return frame
}

export class Wire {
  readonly channel: Channel
  /** The channel is aborted if more than this waits for `next`. */
  maxUnreadBytes: number
  #chunks: Uint8Array[] = []
  #unreadBytes = 0
  #isEnded = false
  #wake = (): void => {}

  constructor(channel: Channel, maxUnreadBytes: number) {
    this.channel = channel
    this.maxUnreadBytes = maxUnreadBytes
    channel.read(
      (bytes) => this.#onBytes(bytes),
      () => this.#onEnd()
    )
  }

  send(type: number, payload: Uint8Array = Buffer.alloc(0)): void {
    this.channel.send(frameOf(type, [payload]))
  }

  /** The next frame, or undefined once the channel has ended. Only one call may be pending. */
  async next(): Promise<Frame | undefined> {
    if (this.#unreadBytes < HEADER_BYTES && !(await this.#awaits(HEADER_BYTES))) return undefined
    const header = this.#take(HEADER_BYTES)
    const length = header.readUIntBE(1, HEADER_BYTES - 1)
    if (this.#unreadBytes < length && !(await this.#awaits(length))) return undefined
    // If a large first part of the payload ends with its chunk, that part becomes a piece of its
    // own, so that it need not be copied (VIEW_BYTES).
    const first = Math.min(length, this.#chunks[0]?.length ?? 0)
    const lengths = first >= VIEW_BYTES && first < length ? [first, length - first] : [length]
    return { type: header.readUInt8(), pieces: lengths.map((one) => this.#take(one)), length }
  }

  abort(): void {
    this.channel.abort()
    this.ignore()
  }

  /** Ends the reading, without telling the peer. */
  ignore(): void {
    this.#chunks = []
    this.#unreadBytes = 0
    this.#onEnd()
  }

  #onBytes(bytes: Uint8Array): void {
    if (this.#isEnded) return
    this.#chunks.push(bytes)
    this.#unreadBytes += bytes.length
    if (this.#unreadBytes > this.maxUnreadBytes) this.abort()
    this.#wake()
  }

  #onEnd(): void {
    this.#isEnded = true
    this.#wake()
  }

  async #awaits(length: number): Promise<boolean> {
    while (this.#unreadBytes < length && !this.#isEnded)
      await new Promise<void>((resolve) => (this.#wake = resolve))
    return this.#unreadBytes >= length
  }

  #take(length: number): Buffer {
    const parts: Uint8Array[] = []
    for (let missing = length; missing > 0;) {
      const chunk = this.#chunks.shift() as Uint8Array
      const part = chunk.subarray(0, missing)
      if (part.length < chunk.length) this.#chunks.unshift(chunk.subarray(part.length))
      parts.push(part)
      missing -= part.length
    }
    this.#unreadBytes -= length
    const [only] = parts
    return only?.length === length && length >= VIEW_BYTES
      ? Buffer.from(only.buffer, only.byteOffset, length)
      : Buffer.concat(parts)
  }
}
