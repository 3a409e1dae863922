// The transport of the NAT traversal protocols in this folder: a short exchange of JSON messages at the start of a stream, after which the
// stream may carry other bytes. No message is read without a parser (messages.ts). An invalid one aborts the stream as a fault of the peer
// (faults.ts).
import type { Stream } from '@libp2p/interface'
import { type LengthPrefixedStream, lpStream } from '@libp2p/utils'
import { messageOf } from '../errors.ts'
import { violation } from '../faults.ts'
import { type Fields, type Parser, readRefusal } from './messages.ts'

const MESSAGE_BYTES = 4_096
/** The maximum number of bytes that a peer may send ahead of what is read. */
const BUFFER_BYTES = 4 * MESSAGE_BYTES

export class JsonChannel {
  readonly #stream: Stream
  readonly #messages: LengthPrefixedStream<Stream>
  readonly #signal: AbortSignal

  /** @param ms the time for the whole exchange */
  constructor(stream: Stream, ms: number) {
    this.#stream = stream
    this.#messages = lpStream(stream, { maxDataLength: MESSAGE_BYTES, maxBufferSize: BUFFER_BYTES })
    this.#signal = AbortSignal.timeout(ms)
  }

  send(message: object): Promise<void> {
    return this.#messages.write(Buffer.from(JSON.stringify(message)), { signal: this.#signal })
  }

  /** @throws Error if the peer sends no valid message in time; the stream is aborted then */
  async receive<Message>(parse: Parser<Message>): Promise<Message> {
    try {
      const bytes = await this.#messages.read({ signal: this.#signal })
      return parsed(Buffer.from(bytes.subarray()).toString(), parse)
    } catch (error) {
      this.#stream.abort(error as Error)
      throw error
    }
  }

  /** Sends a request. Resolves to the reason if the peer refuses it. @throws Error as `receive` does */
  async request(message: object): Promise<string | undefined> {
    await this.send(message)
    return this.receive(readRefusal)
  }

  /** The stream, for what follows the exchange. */
  end(): Stream {
    return this.#messages.unwrap()
  }
}

/** @throws NetworkError PROTOCOL_VIOLATED */
function parsed<Message>(text: string, parse: Parser<Message>): Message {
  try {
    const fields: unknown = JSON.parse(text)
    if (typeof fields !== 'object' || fields === null || Array.isArray(fields))
      throw new Error('not an object')
    return parse(fields as Fields)
  } catch (error) {
    throw violation(`invalid message: ${messageOf(error)}`, error)
  }
}
