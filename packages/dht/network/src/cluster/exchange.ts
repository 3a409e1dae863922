// Sends and receives the messages of the cluster handshake (handshakes.ts): one JSON text per
// frame. Every message goes through a parser. An invalid one aborts the stream as a protocol fault
// (../faults.ts). In protocol names and error messages, the handshake is called a "meeting".
import type { Stream } from '@libp2p/interface'
import { messageOf } from '../errors.ts'
import { violation } from '../faults.ts'
import { encodeFrames, readFrames } from '../links/frames.ts'

const MESSAGE_BYTES = 8_192
/** The maximum number of messages from one side: its greeting, and its proofs of the secret. */
const MESSAGES = 2

export class Exchange {
  readonly #stream: Stream
  readonly #received: string[] = []
  #read = 0
  #isOver = false
  #wake = (): void => {}

  /** @param before the number of messages that come before the greeting */
  constructor(stream: Stream, before = 0) {
    const most = before + MESSAGES
    this.#stream = stream
    const onFrame = (frame: Uint8Array): void => {
      if (this.#received.length === most) throw violation(`a meeting has only ${most} messages`)
      this.#received.push(Buffer.from(frame).toString())
      this.#wake()
    }
    void readFrames(stream, MESSAGE_BYTES, onFrame)
      .catch((error: Error) => stream.abort(error))
      .finally(() => {
        this.#isOver = true
        this.#wake()
      })
  }

  /** Returns the text as it was sent. */
  send(message: object): string {
    const text = JSON.stringify(message)
    this.#stream.send(encodeFrames([Buffer.from(text)]))
    return text
  }

  /** @throws Error if the peer ends the handshake instead, or if `parse` throws */
  async receive<Message>(parse: (text: string) => Message): Promise<Message> {
    while (this.#received.length === this.#read) {
      if (this.#isOver) throw new Error('the peer has ended the meeting')
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
    }
    try {
      return parse(this.#received[this.#read++] as string)
    } catch (error) {
      const fault = violation(`invalid message: ${messageOf(error)}`, error)
      this.#stream.abort(fault)
      throw fault
    }
  }
}
