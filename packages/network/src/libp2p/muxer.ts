// Makes libp2p's stream multiplexer (yamux) cheaper for small frames.
//
//   - A small frame of data is written and read as one array. Yamux would build a list of the header and the data, and cut that list up
//     again at the other node.
//   - Fewer window updates. After every chunk that it receives, yamux tells the sender that there is room for more. Updates of one stream
//     are added up, and sent when they reach an eighth of the smallest window. The sender can always continue, since it still has the rest.
//
// The protocol stays the same. This replaces private members of yamux, whose version is pinned. A test lets it talk to the original.
import { transientBytes } from '@halley/model'
import { type MessageStream, type StreamMuxerFactory, StreamStateError } from '@libp2p/interface'
import type { SendResult } from '@libp2p/utils'
import type { Uint8ArrayList } from 'uint8arraylist'
import { SMALL_BYTES } from './ciphers.ts'
import { newList, unbuffered } from './unbuffered.ts'
import { DATA, HEADER_BYTES, type Header, readHeader, WINDOW_UPDATE, writeHeader } from './yamux-header.ts'

/** A window update is held back until it announces this many bytes: an eighth of the window that a stream begins with. */
const HELD_BACK_BYTES = 32 * 1024
/** Window updates are held back for this many streams of a connection. There is a limit because we do not notice when a stream ends. */
const HELD_BACK_STREAMS = 16

type Bytes = Uint8Array | Uint8ArrayList

interface Frame {
  readonly header: Header
  readonly data?: Bytes
}

interface Inside {
  /** Its buffer has the beginning of a frame that is not complete yet. */
  readonly decoder: { readonly buffer: Uint8ArrayList }
  onData(bytes: Bytes): void
  handleFrame(frame: Frame): void
  sendFrame(header: Header, data?: Bytes): boolean
  send(bytes: Bytes): boolean
}

interface StreamInside {
  readonly streamId: number
  sendWindowCapacity: number
  getSendFlags(): number
  sendFrame: Inside['sendFrame']
  sendData(data: Bytes): SendResult
}

export function withCheapFrames(create: () => StreamMuxerFactory): () => StreamMuxerFactory {
  return () => {
    const factory = create()
    const createMuxer = factory.createStreamMuxer.bind(factory)
    factory.createStreamMuxer = (connection) => {
      const muxer = createMuxer(connection)
      improve(muxer as unknown as Inside)
      return muxer
    }
    return factory
  }
}

function improve(muxer: Inside): void {
  const [sendFrame, onData] = [muxer.sendFrame.bind(muxer), muxer.onData.bind(muxer)]
  const holdBack = heldBackUpdates(sendFrame)
  muxer.sendFrame = (header, data) => {
    if (data !== undefined && header.length <= SMALL_BYTES) return muxer.send(joined(header, data))
    // With flags, a window update would also begin or end a stream.
    if (header.type !== WINDOW_UPDATE || header.flag !== 0) return sendFrame(header, data)
    holdBack(header)
    return true
  }
  muxer.onData = (bytes) => {
    const isAtStart = bytes instanceof Uint8Array && muxer.decoder.buffer.byteLength === 0
    const frame = isAtStart ? soleFrame(bytes) : undefined
    if (frame === undefined) onData(bytes)
    else muxer.handleFrame(frame)
  }
}

/** An unbuffered stream (unbuffered.ts), which passes a small message to the multiplexer as it is. */
export function withCheapMessages<Stream extends MessageStream>(stream: Stream): Stream {
  if (!('sendWindowCapacity' in stream)) return unbuffered(stream)
  const inside = stream as unknown as StreamInside
  const sendData = inside.sendData.bind(inside)
  inside.sendData = (data) => {
    if (!(data instanceof Uint8Array)) return sendData(data)
    const { length } = data
    inside.sendWindowCapacity -= length
    const header = { type: DATA, flag: inside.getSendFlags(), streamID: inside.streamId, length }
    return { sentBytes: length, canSendMore: inside.sendFrame(header, data) }
  }
  const fits = (data: Bytes): boolean =>
    data instanceof Uint8Array && data.length <= Math.min(SMALL_BYTES, inside.sendWindowCapacity)
  return unbuffered(stream, (data) => (fits(data) ? data : newList(data)))
}

/** Returns a function that adds up the window updates of each stream, and sends fewer of them. */
export function heldBackUpdates(sendFrame: (header: Header) => unknown): (update: Header) => void {
  /** For each stream, the bytes of the updates that are held back. The stream that has waited longest comes first. */
  const heldBack = new Map<number, number>()
  const release = (streamID: number): void => {
    const length = heldBack.get(streamID) as number
    heldBack.delete(streamID)
    try {
      sendFrame({ type: WINDOW_UPDATE, flag: 0, streamID, length })
    } catch (error) {
      // Streams are still read after their connection has closed. Yamux sends these updates where nobody would catch the error.
      if (!(error instanceof StreamStateError)) throw error
    }
  }
  return ({ streamID, length }) => {
    const bytes = (heldBack.get(streamID) ?? 0) + length
    heldBack.set(streamID, bytes)
    if (bytes >= HELD_BACK_BYTES) release(streamID)
    else if (heldBack.size > HELD_BACK_STREAMS) release(heldBack.keys().next().value as number)
  }
}

function joined(header: Header, data: Bytes): Uint8Array {
  const bytes = transientBytes(HEADER_BYTES + header.length)
  writeHeader(header, bytes)
  bytes.set(data instanceof Uint8Array ? data : data.subarray(), HEADER_BYTES)
  return bytes
}

/** Undefined unless the bytes are exactly one frame of data. */
function soleFrame(bytes: Uint8Array): Frame | undefined {
  const header = readHeader(bytes)
  const isWhole = header?.type === DATA && header.length === bytes.length - HEADER_BYTES
  return isWhole ? { header, data: bytes.subarray(HEADER_BYTES) } : undefined
}
