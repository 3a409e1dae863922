// The stream multiplexer: libp2p's yamux, with three changes to what it sends. Small control frames
// are joined into one write (`withJoinedFrames`). Large frames are split (`withSmallFrames`). And
// the receiver of a long transfer shows that it is alive (`sendSignsOfLife`).
import { steadyMs } from '@halley/clock'
import type {
  AbortOptions,
  MessageStream,
  StreamMuxer,
  StreamMuxerFactory
} from '@libp2p/interface'
import { type YamuxMuxerInit, yamux } from '@libp2p/yamux'
import { Uint8ArrayList } from 'uint8arraylist'
import { isOwnProtocol } from '../protocol.ts'
import { Bypasses, hasSideChannel } from './bypass.ts'
import { resetCutOff, resetUnsent, resetUnsentAtPeersGoodbye } from './cut-off.ts'
import { Layer } from './layer.ts'

/**
 * The largest flow-control window. A relay that slows a stream down has to hold that much, and
 * libp2p ends a stream that holds more than 4 MB.
 */
export const WINDOW_BYTES = 2 ** 21

/**
 * The receiver of bulk data sends a sign of life once this many bytes, or one larger frame, have
 * arrived, but at most once in `ms`.
 */
const SIGN_OF_LIFE = { bytes: 32 * 1024, ms: 100 }

/** The header of a frame. A frame of this size carries no data. */
const HEADER_BYTES = 12

/**
 * A window update: version 0 · type 1 · no flags (2 bytes) · stream (4) · bytes of room (4). With
 * flags it would begin or end a stream.
 */
const UPDATE = { start: 0x00_01_0000, streamAt: 4 }

/**
 * Frames that wait are sent once they have this many bytes, so that backpressure reaches their
 * streams.
 */
const JOINED_BYTES = 4_096
/** The type, in the second byte, of the frame that ends a connection. */
const GO_AWAY = 3
/** The flag, in the fourth byte of a frame, that closes a stream for writing. */
const FIN = 4

/**
 * The header of a frame with data: version 0 · type 0 · flags (2 bytes) · stream (4) · length (4).
 */
const HEADER = { bytes: 12, flagsAt: 2, lengthAt: 8 }
/** The most data in one frame, which then fits into one message of Noise. */
const FRAME_BYTES = 65_500

/** Yamux has pings, which libp2p's type of a multiplexer lacks. */
export type Muxer = StreamMuxer & { ping?(options: AbortOptions): Promise<unknown> }

interface Multiplexed {
  readonly muxer: Muxer
  /**
   * The transport below the encryption. On a slow line, its bytes arrive seconds before an
   * encrypted message is complete.
   */
  readonly below: MessageStream
  readonly bypasses: Bypasses | undefined
}

/**
 * The multiplexer and the transport of each connection, by `connection.timeline`. libp2p does not
 * expose them, but a connection and its transport share that object.
 */
export const byTimeline = new WeakMap<MessageStream['timeline'], Multiplexed>()

/** The encrypted connections that lead through a relay. */
export const relayedConnections = new WeakSet<MessageStream>()

/** The connections on which frames wait to be joined. */
const holdingFrames = new WeakSet<MessageStream>()

/**
 * Relayed streams keep the smallest flow-control window. All the data that their windows allow
 * would queue at a throttled relay, in front of Halley's messages.
 */
const RELAYED_WINDOW_BYTES = 256 * 1024

export function muxer(init: YamuxMuxerInit): () => StreamMuxerFactory {
  const plain = yamux(init)()
  const narrow = yamux({ ...init, streamOptions: { maxStreamWindowSize: RELAYED_WINDOW_BYTES } })()
  return () => ({
    ...plain,
    createStreamMuxer(connection) {
      connection.send = withSmallFrames(withJoinedFrames(connection, () => created))
      // Listeners run in their order, so this one comes before that of yamux.
      connection.addEventListener('close', () => resetCutOff(created))
      const created = (relayedConnections.has(connection) ? narrow : plain).createStreamMuxer(
        connection
      )
      resetUnsentAtPeersGoodbye(created)
      sendSignsOfLife(connection, created)
      const below = connection instanceof Layer ? connection.below : connection
      const bypasses = hasSideChannel(connection)
        ? new Bypasses(connection, () => holdingFrames.has(connection))
        : undefined
      byTimeline.set(connection.timeline, { muxer: created, below, bypasses })
      return created
    }
  })
}

/**
 * Joins frames into fewer writes. A frame without data waits for the end of this iteration of the
 * event loop, and the frames that follow it are sent in the same write. So one encrypted message
 * opens a stream, or accepts it, instead of three or four. The data of an open stream never waits
 * on its own. Nor does the end of a program's stream: the program may exit right after `close()`,
 * and the reader would take the stream for cut off.
 */
function withJoinedFrames(
  connection: MessageStream,
  muxerOf: () => StreamMuxer
): MessageStream['send'] {
  const send = connection.send.bind(connection)
  let waiting: Uint8ArrayList | undefined
  const flush = (): boolean => {
    const frames = waiting
    waiting = undefined
    holdingFrames.delete(connection)
    return frames === undefined || send(frames)
  }
  const flushLater = (): void => {
    try {
      if (connection.status === 'open') flush()
    } catch (error) {
      connection.abort(error as Error)
    }
  }
  return (frame) => {
    const isLast = frame.byteLength === HEADER_BYTES && frame.subarray()[1] === GO_AWAY
    if (isLast) resetUnsent(muxerOf().streams)
    // A stream is still read after its connection has closed, and yamux then grants room. Sending
    // that window update would make `resume()` throw, so it is dropped.
    if (connection.status !== 'open' && isWindowUpdate(frame)) return false
    // Only a frame without data begins a wait. Any frame joins one that has begun.
    if (waiting === undefined) {
      if (frame.byteLength !== HEADER_BYTES || connection.status !== 'open') return send(frame)
      waiting = new Uint8ArrayList()
      holdingFrames.add(connection)
      setImmediate(flushLater)
    }
    waiting.append(frame)
    const isDue =
      isLast || waiting.byteLength >= JOINED_BYTES || endsProgramStream(frame, muxerOf())
    return isDue ? flush() : !connection.writableNeedsDrain
  }
}

/**
 * Splits large frames. Yamux makes them as large as the window, and a peer may answer only a
 * complete one. So the sender of 2 MiB would hear nothing for 17 s at 1 Mbit/s, and take the
 * connection for dead.
 */
function withSmallFrames(send: MessageStream['send']): MessageStream['send'] {
  return (frame) => {
    if (frame.byteLength <= HEADER.bytes + FRAME_BYTES) return send(frame)
    const whole = new Uint8ArrayList(frame)
    const frames = new Uint8ArrayList()
    for (let at = HEADER.bytes; at < whole.byteLength; at += FRAME_BYTES) {
      const data = whole.sublist(at, Math.min(at + FRAME_BYTES, whole.byteLength))
      const header = Buffer.from(whole.subarray(0, HEADER.bytes))
      // The flags open or accept the stream, which must happen only once.
      if (at > HEADER.bytes) header.writeUint16BE(0, HEADER.flagsAt)
      header.writeUint32BE(data.byteLength, HEADER.lengthAt)
      frames.append(header, data)
    }
    return send(frames)
  }
}

function isWindowUpdate(frame: Uint8Array | Uint8ArrayList): boolean {
  return (
    frame.byteLength === HEADER_BYTES &&
    Buffer.from(frame.subarray()).readUint32BE() === UPDATE.start
  )
}

/**
 * Whether the frame closes a stream of the embedding program. False while the connection is
 * closing, because its last frame flushes all waiting ones anyway.
 */
function endsProgramStream(
  frame: Uint8Array | Uint8ArrayList,
  { status, streams }: StreamMuxer
): boolean {
  if (frame.byteLength !== HEADER_BYTES || status !== 'open') return false
  const header = Buffer.from(frame.subarray())
  if ((header[3]! & FIN) === 0) return false
  // Frames of all types have the stream's number in the same place.
  const id = String(header.readUint32BE(UPDATE.streamAt))
  return streams.some((stream) => stream.id === id && !isOwnProtocol(stream.protocol))
}

/**
 * Sends empty window updates while bulk data arrives. Yamux answers data only when half of a window
 * is used, which takes 8 s at 1 Mbit/s. The sender's ping waits behind that data, so it would take
 * the connection for dead. A window update that grants nothing changes no stream.
 */
function sendSignsOfLife(connection: MessageStream, muxer: StreamMuxer): void {
  let unanswered = 0
  let answeredAt = Number.NEGATIVE_INFINITY
  connection.addEventListener('message', ({ data }) => {
    unanswered += data.byteLength
    const [stream] = muxer.streams
    if (
      unanswered < SIGN_OF_LIFE.bytes ||
      stream === undefined ||
      steadyMs() - answeredAt < SIGN_OF_LIFE.ms
    )
      return
    answeredAt = steadyMs()
    unanswered = 0
    const update = Buffer.alloc(HEADER_BYTES)
    update.writeUint32BE(UPDATE.start)
    update.writeUint32BE(Number(stream.id), UPDATE.streamAt)
    connection.send(update)
  })
}
