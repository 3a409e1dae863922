// A stream that stands between a module of libp2p and a real stream, so that Halley decides what
// the module reads.
import type { AbortOptions, MessageStream } from '@libp2p/interface'
import { AbstractMessageStream, type SendResult } from '@libp2p/utils'
import type { Uint8ArrayList } from 'uint8arraylist'

/**
 * Passes on writes, pauses and its end to the stream below. It yields only what `onData` is given.
 */
export class Layer extends AbstractMessageStream {
  readonly below: MessageStream

  constructor(below: MessageStream) {
    const { log, direction, inactivityTimeout, maxReadBufferLength } = below
    super({ log, direction, inactivityTimeout, maxReadBufferLength })
    this.below = below
  }

  /** There is no backpressure, so this suits only a few small messages. */
  sendData(data: Uint8ArrayList): SendResult {
    this.below.send(data.subarray())
    return { sentBytes: data.byteLength, canSendMore: true }
  }

  close(options?: AbortOptions): Promise<void> {
    return this.below.close(options)
  }

  sendReset(error: Error): void {
    this.below.abort(error)
  }

  sendPause(): void {
    this.below.pause()
  }

  sendResume(): void {
    this.below.resume()
  }
}
