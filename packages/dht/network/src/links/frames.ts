// Splits the byte stream between two nodes into messages, called frames. A frame is a four-byte
// big-endian length, then that many bytes.
//
//     00 00 00 05 68 65 6c 6c 6f        the frame "hello"
//
// The decoder does not trust an announced length. One above the limit is refused as soon as its
// four bytes are there. Memory grows only with the bytes that have arrived, so a silent peer that
// announced a megabyte costs nothing.
import type { Stream, StreamCloseEvent, StreamMessageEvent } from '@libp2p/interface'
import { Uint8ArrayList } from 'uint8arraylist'
import { NetworkError } from '../errors.ts'
import type { Bypass } from '../libp2p/bypass.ts'
import { acceptance } from '../libp2p/optimistic.ts'

export const HEADER_BYTES = 4

/**
 * Frames up to this many bytes are copied into one buffer. Larger ones are written without copying.
 */
const COPY_BELOW = 8192

/**
 * The buffer of an unfinished frame has at most this many times the bytes that have arrived. A
 * frame that comes in full chunks is copied only once.
 */
const GROWTH = 32

const NO_BYTES = Buffer.alloc(0)

/**
 * A resolved promise, for queueing microtasks. Its `then` costs less than `queueMicrotask`, which
 * creates an async resource.
 */
const SETTLED = Promise.resolve()

/** A frame. A large one may consist of several buffers. */
export type Frame = Uint8Array | Uint8ArrayList

type Chunk = StreamMessageEvent['data']

/** Many frames as one write, in order. */
export function encodeFrames(frames: readonly Frame[]): Uint8Array | Uint8ArrayList {
  if (frames.every(isSmall)) return joined(frames)
  const batch = new Uint8ArrayList()
  const small: Frame[] = []
  for (const frame of frames) {
    if (isSmall(frame)) small.push(frame)
    else {
      if (small.length > 0) batch.append(joined(small.splice(0)))
      batch.append(header(frame.length), frame)
    }
  }
  if (small.length > 0) batch.append(joined(small))
  return batch
}

/**
 * Reads a stream to its end, and calls `onFrame` for each frame. Its bytes and those of its bypass
 * are decoded in the order of their arrival.
 *
 * Resolves when the peer has ended its side and all its frames were delivered. A frame that is too
 * large, or for which `onFrame` throws, aborts the stream.
 * @throws NetworkError FRAME_TOO_LARGE, FRAME_TRUNCATED; or the error that breaks the stream
 */
export async function readFrames(
  stream: Stream,
  maxFrameBytes: number,
  onFrame: (frame: Uint8Array) => void,
  bypass?: Bypass
): Promise<void> {
  const accepted = acceptance(stream)
  if (accepted !== undefined) await accepted

  const decoder = new FrameDecoder(maxFrameBytes)
  const receiver = { push: onFrame }
  const arrived: Chunk[] = []
  let failure: unknown

  // One queue keeps the order. It is decoded in a microtask, when all listeners of the transport
  // have seen the bytes (../peers/slow-lines.ts).
  const enqueue = (chunk: Chunk): void => {
    arrived.push(chunk)
    if (arrived.length === 1) void SETTLED.then(decodeArrived)
  }
  const decodeArrived = (): void => {
    try {
      for (const chunk of arrived.splice(0)) {
        for (const bytes of chunk instanceof Uint8Array ? [chunk] : chunk)
          decoder.push(bytes, receiver)
        bypass?.countRead()
      }
    } catch (error) {
      failure ??= error
      stream.abort(error as Error)
    }
  }
  const onMessage = ({ data }: StreamMessageEvent): void => enqueue(data)
  const onClose = ({ error }: StreamCloseEvent): void => {
    failure ??= error
  }

  stream.addEventListener('message', onMessage)
  stream.addEventListener('close', onClose)
  bypass?.read(enqueue)
  await endOf(stream)
  stream.removeEventListener('message', onMessage)
  stream.removeEventListener('close', onClose)
  decodeArrived()
  if (failure !== undefined) throw failure
  decoder.end()
}

/**
 * Resolves when the stream has no more bytes to deliver. A stream that has ended already may still
 * have bytes that the protocol selection has put back. It delivers them in a microtask, which runs
 * before the caller continues.
 */
function endOf(stream: Stream): Promise<unknown> {
  if (stream.readableEnded) return SETTLED
  return new Promise((resolve) => stream.addEventListener('end', resolve, { once: true }))
}

/**
 * A frame of at least this size is put together in a shared buffer, if the decoder was given
 * `spare`. At most SPARE_BUFFERS of those are kept.
 */
const REUSED_BYTES = 16_384
const SPARE_BUFFERS = 8

interface Receiver {
  push(frame: Uint8Array): unknown
}

/** Cuts chunks of any size into frames. */
export class FrameDecoder {
  readonly #maxFrameBytes: number
  readonly #headerBytes: number
  /**
   * The buffer of an unfinished frame. Its first `#bufferedBytes` are a copy of what has arrived. A
   * view would keep its whole chunk alive, which a peer can pad to 64 KiB for each byte.
   */
  #unfinished: Buffer = NO_BYTES
  #bufferedBytes = 0
  /** How many bytes are needed to continue: a header, or a header and its frame. */
  #wanted: number
  readonly #spare: Buffer[] | undefined

  /**
   * @param spare buffers that decoders with the same limit share. A frame of REUSED_BYTES or more
   *   is then valid only during the receiver's `push`
   */
  constructor(maxFrameBytes: number, headerBytes = HEADER_BYTES, spare?: Buffer[]) {
    this.#spare = spare
    this.#maxFrameBytes = maxFrameBytes
    this.#headerBytes = headerBytes
    this.#wanted = headerBytes
  }

  /** How many more bytes it needs for a header, or for a frame. */
  get missingBytes(): number {
    return this.#wanted - this.#bufferedBytes
  }

  /**
   * Gives `into` the frames that `chunk` completes.
   * @throws NetworkError FRAME_TOO_LARGE, after the frames in front of that one
   */
  push(chunk: Uint8Array, into: Receiver): void {
    let rest = chunk
    while (this.#bufferedBytes > 0) {
      const missing = this.#wanted - this.#bufferedBytes
      this.#buffer(rest.length > missing ? rest.subarray(0, missing) : rest)
      if (this.#bufferedBytes < this.#wanted) return
      rest = rest.subarray(missing)
      this.#complete(into)
    }
    this.#extractFrames(rest, into)
  }

  /**
   * The stream has ended.
   * @throws NetworkError FRAME_TRUNCATED if that was in the middle of a frame
   */
  end(): void {
    if (this.#bufferedBytes === 0) return
    const details = { got: this.#bufferedBytes, wanted: this.#wanted }
    throw new NetworkError(
      'FRAME_TRUNCATED',
      `the stream ended after ${details.got} of ${details.wanted} bytes of a frame`,
      details
    )
  }

  // The buffer is full: it has a whole header, or a whole frame.
  #complete(into: Receiver): void {
    const [buffer, length, spare] = [this.#unfinished, this.#bufferedBytes, this.#spareForFrame]
    this.#unfinished = NO_BYTES
    this.#bufferedBytes = 0
    this.#extractFrames(buffer.length === length ? buffer : buffer.subarray(0, length), into)
    if (spare !== undefined && spare.length < SPARE_BUFFERS) spare.push(buffer)
  }

  get #spareForFrame(): Buffer[] | undefined {
    return this.#wanted >= REUSED_BYTES ? this.#spare : undefined
  }

  // Takes all complete frames out of `bytes`, and keeps the rest.
  #extractFrames(bytes: Uint8Array, into: Receiver): void {
    let offset = 0
    this.#wanted = this.#headerBytes
    while (bytes.length - offset >= this.#headerBytes) {
      const end = offset + this.#frameLength(bytes, offset)
      if (end > bytes.length) {
        this.#wanted = end - offset
        break
      }
      into.push(bytes.subarray(offset + this.#headerBytes, end))
      offset = end
    }
    if (offset < bytes.length) this.#buffer(offset === 0 ? bytes : bytes.subarray(offset))
  }

  #buffer(bytes: Uint8Array): void {
    const needed = this.#bufferedBytes + bytes.length
    if (needed > this.#unfinished.length) {
      const spare = this.#spareForFrame
      const size = spare
        ? this.#headerBytes + this.#maxFrameBytes
        : Math.min(GROWTH * needed, this.#wanted)
      const larger = spare?.pop() ?? Buffer.allocUnsafe(size)
      this.#unfinished.copy(larger, 0, 0, this.#bufferedBytes)
      this.#unfinished = larger
    }
    this.#unfinished.set(bytes, this.#bufferedBytes)
    this.#bufferedBytes = needed
  }

  // How long the header at `at` and its frame are together.
  #frameLength(bytes: Uint8Array, at: number): number {
    let length = 0
    for (let index = 0; index < this.#headerBytes; index++)
      length = length * 256 + bytes[at + index]!
    if (length <= this.#maxFrameBytes) return this.#headerBytes + length
    throw new NetworkError(
      'FRAME_TOO_LARGE',
      `a frame of ${length} bytes was announced, the limit is ${this.#maxFrameBytes}`,
      { announced: length, limit: this.#maxFrameBytes }
    )
  }
}

function header(length: number): Uint8Array {
  return Uint8Array.of(length >>> 24, length >>> 16, length >>> 8, length)
}

function isSmall({ length }: Frame): boolean {
  return length <= COPY_BELOW
}

function joined(frames: readonly Frame[]): Uint8Array {
  let size = 0
  for (const { length } of frames) size += HEADER_BYTES + length
  const bytes = Buffer.allocUnsafe(size)
  let offset = 0
  for (const frame of frames) {
    offset = bytes.writeUint32BE(frame.length, offset)
    bytes.set(frame instanceof Uint8Array ? frame : frame.subarray(), offset)
    offset += frame.length
  }
  return bytes
}
