// Makes encrypted connections cheaper for small frames, by patching libp2p's encryption (Noise) and stream multiplexer (yamux). For a small
// frame, the overhead of each message costs more than its contents: a system call here, a wake-up at the other node, and a separate
// encryption.
//
//   - One write for each message. Noise writes an encrypted message in several pieces: length, contents, tag.
//   - Fewer window updates. After every chunk that it receives, yamux tells the sender that there is room for more. Updates of one stream
//     are added up, and sent when they reach an eighth of the smallest window. The sender can always continue, since it still has the rest.
//   - Cheaper reading. Noise's own reader throws an error at the end of each chunk, because no further message is there. That costs as much
//     as decrypting a small message, so our frame decoder does this work.
//
// The protocol stays the same. Only the number of window updates changes.
import { type ConnectionEncrypter, type MessageStream, StreamStateError } from '@libp2p/interface'
import type { Uint8ArrayList } from 'uint8arraylist'
import { FrameDecoder } from '../links/frames.ts'

/** The header of a yamux frame: version, type, two bytes of flags, stream, length. In bytes. */
const HEADER_BYTES = 12
const WINDOW_UPDATE = 1
/** A window update is held back until it announces this many bytes: an eighth of the window that a stream begins with. */
const HELD_BACK_BYTES = 32 * 1024
/** Window updates are held back for this many streams of a connection. There is a limit because we do not notice when a stream ends. */
const HELD_BACK_STREAMS = 16

/** A Noise message has a two-byte length prefix. */
const LENGTH_BYTES = 2
const MESSAGE_BYTES = 0xffff

/**
 * Streams apply backpressure to a slow peer, but yamux's control frames do not. They would pile up for a peer that sends pings and never
 * reads.
 */
const UNSENT_BYTES = 2 ** 25

/** The encrypter, with these improvements for all of its connections. */
export function withLessOverhead<Components>(
  create: (components: Components) => ConnectionEncrypter
): (components: Components) => ConnectionEncrypter {
  return (components) => {
    const encrypter = create(components)
    const [inbound, outbound] = [encrypter.secureInbound, encrypter.secureOutbound]
    encrypter.secureInbound = async (raw, options) => {
      const secured = await inbound.call(encrypter, inOnePiece(raw), options)
      return { ...secured, connection: improved(secured.connection) }
    }
    encrypter.secureOutbound = async (raw, options) => {
      const secured = await outbound.call(encrypter, inOnePiece(raw), options)
      return { ...secured, connection: improved(secured.connection) }
    }
    return encrypter
  }
}

function improved<Connection extends MessageStream>(connection: Connection): Connection {
  connection.maxWriteBufferLength = UNSENT_BYTES
  return withFewUpdates(withFrameDecoder(connection))
}

/** Writes each message in one piece. */
function inOnePiece<Connection extends MessageStream>(connection: Connection): Connection {
  const send = connection.send.bind(connection)
  connection.send = (message) => send(message.subarray())
  return connection
}

/** Adds up the window updates of each stream, and sends fewer of them. */
function withFewUpdates<Connection extends MessageStream>(connection: Connection): Connection {
  const send = connection.send.bind(connection)
  /** For each stream, the bytes of the updates that are held back. The stream that has waited longest comes first. */
  const heldBack = new Map<number, number>()
  const sendUpdate = (stream: number, bytes: number): boolean => {
    try {
      return send(windowUpdate(stream, bytes))
    } catch (error) {
      // Streams are still read after their connection has closed. Yamux sends these updates where nobody would catch the error.
      if (error instanceof StreamStateError) return false
      throw error
    }
  }
  connection.send = (message) => {
    if (!isWindowUpdate(message)) return send(message)
    const header = new DataView(message.buffer, message.byteOffset, HEADER_BYTES)
    const stream = header.getUint32(4)
    const bytes = (heldBack.get(stream) ?? 0) + header.getUint32(8)
    if (bytes < HELD_BACK_BYTES) {
      heldBack.set(stream, bytes)
      if (heldBack.size <= HELD_BACK_STREAMS) return !connection.writableNeedsDrain
      const [oldest, oldestBytes] = heldBack.entries().next().value!
      heldBack.delete(oldest)
      return sendUpdate(oldest, oldestBytes)
    }
    heldBack.delete(stream)
    return sendUpdate(stream, bytes)
  }
  return connection
}

/** Whether the message is a window update and nothing else. With flags it would also begin or end a stream. */
function isWindowUpdate(message: Uint8Array | Uint8ArrayList): message is Uint8Array {
  if (!(message instanceof Uint8Array) || message.byteLength !== HEADER_BYTES) return false
  return message[1] === WINDOW_UPDATE && message[2] === 0 && message[3] === 0
}

function windowUpdate(stream: number, bytes: number): Uint8Array {
  const header = new DataView(new ArrayBuffer(HEADER_BYTES))
  header.setUint8(1, WINDOW_UPDATE)
  header.setUint32(4, stream)
  header.setUint32(8, bytes)
  return new Uint8Array(header.buffer)
}

/** The part of a Noise connection that cuts chunks into messages. It is private, so a test checks that Noise still uses it. */
interface WithDecoder {
  decoder?: {
    /** The beginning of a message that is not complete yet. */
    readonly buffer: Uint8ArrayList
    decode(chunk: Uint8Array | Uint8ArrayList): Iterable<Uint8Array | Uint8ArrayList>
  }
}

function withFrameDecoder<Connection extends MessageStream>(connection: Connection): Connection {
  const { decoder } = connection as WithDecoder
  if (decoder === undefined) return connection
  const messages = new FrameDecoder(MESSAGE_BYTES, LENGTH_BYTES)
  messages.push(decoder.buffer.subarray(), [])
  decoder.decode = (chunk) => {
    const complete: Uint8Array[] = []
    for (const part of chunk instanceof Uint8Array ? [chunk] : chunk) messages.push(part, complete)
    return complete
  }
  return connection
}
