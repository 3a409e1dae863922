// The transport of the NAT traversal protocols in this folder: a short exchange of JSON messages at
// the start of a stream, after which the stream may carry other bytes. No message is read without a
// parser (messages.ts). An invalid one aborts the stream as a fault of the peer (faults.ts). The
// first message may follow the proposal of the stream's protocol at once (libp2p/optimistic.ts).
import type { Stream } from '@libp2p/interface'
import { type LengthPrefixedStream, lpStream } from '@libp2p/utils'
import { Uint8ArrayList } from 'uint8arraylist'
import { messageOf } from '../errors.ts'
import { violation } from '../faults.ts'
import { acceptance } from '../libp2p/optimistic.ts'
import { withLength } from '../overlay/kad-messages.ts'
import { type Fields, type Parser, readRefusal } from './messages.ts'

const MESSAGE_BYTES = 4_096
/** The maximum number of bytes that a peer may send ahead of what is read. */
const BUFFER_BYTES = 4 * MESSAGE_BYTES
const LIMITS = { maxDataLength: MESSAGE_BYTES, maxBufferSize: BUFFER_BYTES }

export class JsonChannel {
  readonly #stream: Stream
  /** Undefined until the peer has accepted the protocol. */
  #messages: LengthPrefixedStream<Stream> | undefined
  readonly #signal: AbortSignal

  /** @param ms the time for the whole exchange */
  constructor(stream: Stream, ms: number) {
    this.#stream = stream
    if (acceptance(stream) === undefined) this.#messages = lpStream(stream, LIMITS)
    this.#signal = AbortSignal.timeout(ms)
  }

  /** An exchange has only a few small messages, so this does not wait for room. */
  async send(message: object): Promise<void> {
    this.#stream.send(new Uint8ArrayList(...withLength(Buffer.from(JSON.stringify(message)))))
  }

  /** @throws Error if the peer sends no valid message in time; the stream is aborted then */
  async receive<Message>(parse: Parser<Message>): Promise<Message> {
    try {
      this.#messages ??= await this.#onceAccepted()
      const bytes = await this.#messages.read({ signal: this.#signal })
      return parsed(Buffer.from(bytes.subarray()).toString(), parse)
    } catch (error) {
      this.#stream.abort(error as Error)
      throw error
    }
  }

  /**
   * Sends a request. Resolves to the reason if the peer refuses it.
   * @throws Error as `receive` does
   */
  async request(message: object): Promise<string | undefined> {
    await this.send(message)
    return this.receive(readRefusal)
  }

  /** The stream, for what follows the exchange. */
  end(): Stream {
    this.#messages?.unwrap()
    return this.#stream
  }

  async #onceAccepted(): Promise<LengthPrefixedStream<Stream>> {
    this.#signal.throwIfAborted()
    const giveUp = (): void => this.#stream.abort(this.#signal.reason)
    this.#signal.addEventListener('abort', giveUp)
    await acceptance(this.#stream)?.finally(() => this.#signal.removeEventListener('abort', giveUp))
    return lpStream(this.#stream, LIMITS)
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
