// Makes encrypted connections cheaper for small frames, by patching libp2p's encryption (Noise). For a small frame, the overhead of each
// message costs more than its contents: a system call here, a wake-up at the other node, and a separate encryption.
//
//   - One write for each message. Noise writes an encrypted message in several pieces: length, contents, tag.
//   - Cheaper reading. Noise's own reader throws an error at the end of each chunk, because no further message is there. That costs as much
//     as decrypting a small message, so our frame decoder does this work.
//   - No lists. A small message stays in one piece, and is not buffered while the connection is idle (unbuffered.ts, direct-write.ts).
//
// The bytes stay the same.
import { Socket } from 'node:net'
import { transientBytes } from '@halley/model'
import type { ConnectionEncrypter, MessageStream } from '@libp2p/interface'
import type { SendResult } from '@libp2p/utils'
import type { Uint8ArrayList } from 'uint8arraylist'
import { writeDirectly } from '../direct-write.ts'
import { FrameDecoder } from '../links/frames.ts'
import { SMALL_BYTES } from './ciphers.ts'
import { unbuffered } from './unbuffered.ts'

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
  return withWholeMessages(connection)
}

/** Writes each message in one piece. */
function inOnePiece<Connection extends MessageStream>(connection: Connection): Connection {
  const isTcp = 'socket' in connection && connection.socket instanceof Socket
  const send = (isTcp ? withDirectWrites(connection) : unbuffered(connection)).send.bind(connection)
  connection.send = (message) => send(message instanceof Uint8Array ? message : message.subarray())
  return connection
}

type Bytes = Uint8Array | Uint8ArrayList

/** The parts of libp2p's TCP connection that write to its socket. `socket` is private; without it, the library writes as usual. */
interface TcpParts {
  readonly socket: Socket
  sendData(data: Bytes): SendResult
}

/** Such a write does not restart the socket's timeout, but any answer does, also that to a ping. */
function withDirectWrites<Connection extends MessageStream>(connection: Connection): Connection {
  const tcp = connection as unknown as TcpParts
  const sendList = tcp.sendData.bind(tcp)
  tcp.sendData = (data) => {
    if (!(data instanceof Uint8Array)) return sendList(data)
    const sent = writeDirectly(tcp.socket, data, data.length)
    const canSendMore = sent === data.length || tcp.socket.write(data.subarray(sent))
    return { sentBytes: data.length, canSendMore }
  }
  return unbuffered(connection, (data) => data)
}

/** The parts of a Noise connection that make and cut its messages. They are private, so a test checks that Noise still uses them. */
interface NoiseParts {
  readonly decoder: {
    /** The beginning of a message that is not complete yet. */
    readonly buffer: Uint8ArrayList
    decode(chunk: Bytes): Iterable<Bytes>
  }
  readonly handshake: { encrypt(plain: Bytes): Bytes; decrypt(sealed: Bytes): Bytes }
  encrypt(plain: Bytes): Bytes
  decrypt(message: Bytes): Bytes
}

function withWholeMessages<Connection extends MessageStream>(connection: Connection): Connection {
  if ((connection as Partial<NoiseParts>).decoder === undefined) return connection
  const noise = connection as unknown as NoiseParts
  const { decoder, handshake } = noise
  const messages = new FrameDecoder(MESSAGE_BYTES, LENGTH_BYTES)
  messages.push(decoder.buffer.subarray(), [])
  decoder.decode = (chunk) => {
    const complete: Uint8Array[] = []
    if (chunk instanceof Uint8Array) messages.push(chunk, complete)
    else for (const part of chunk) messages.push(part, complete)
    return complete
  }
  noise.decrypt = (message) => handshake.decrypt(message)
  const encrypt = noise.encrypt.bind(noise)
  noise.encrypt = (plain) =>
    plain.byteLength > SMALL_BYTES ? encrypt(plain) : withLength(handshake.encrypt(plain))
  // Noise only passes what it is given to `encrypt`, so that need not be a list.
  return unbuffered(connection, (data) => data)
}

function withLength(sealed: Bytes): Uint8Array {
  const message = transientBytes(LENGTH_BYTES + sealed.byteLength)
  message[0] = sealed.byteLength >>> 8
  message[1] = sealed.byteLength
  message.set(sealed instanceof Uint8Array ? sealed : sealed.subarray(), LENGTH_BYTES)
  return message
}
