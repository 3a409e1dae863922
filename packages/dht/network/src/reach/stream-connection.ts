// Wraps a relayed stream as a libp2p connection. The encrypted connection's bytes travel through it
// as they would over TCP.
import type { AbortOptions, Stream } from '@libp2p/interface'
import { AbstractMultiaddrConnection, type SendResult } from '@libp2p/utils'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { Uint8ArrayList } from 'uint8arraylist'
import { forwardedError } from '../faults.ts'

/**
 * Calls the listener whenever a stream has sent all that it had buffered. Its `drain` event says
 * only that it will try again, so a writer that followed that event would fill the buffer faster
 * than a slow peer empties it.
 */
export function onRoom(stream: Stream, listener: () => void): void {
  // The stream tries in a microtask of its own, which is queued first.
  stream.addEventListener('drain', () =>
    queueMicrotask(() => stream.writableNeedsDrain || listener())
  )
}

export class StreamConnection extends AbstractMultiaddrConnection {
  readonly #stream: Stream

  /**
   * @param answered resolves when the relay's answer is read from the stream. Until then, the
   *   connection only writes
   */
  constructor(
    stream: Stream,
    remoteAddr: Multiaddr,
    direction: 'inbound' | 'outbound',
    answered?: Promise<void>
  ) {
    super({ remoteAddr, direction, log: stream.log })
    this.#stream = stream
    onRoom(stream, () => this.safeDispatchEvent('drain'))
    stream.addEventListener('close', ({ error }) =>
      this.onTransportClosed(error && forwardedError(error))
    )
    if (answered === undefined) this.#read()
    else
      answered.then(
        () => this.#read(),
        (error: Error) => this.abort(error)
      )
  }

  #read(): void {
    this.#stream.addEventListener('message', ({ data }) => this.onData(data))
    this.#stream.addEventListener('remoteCloseWrite', () =>
      this.close().catch((error: Error) => this.abort(error))
    )
  }

  sendData(data: Uint8ArrayList): SendResult {
    return { sentBytes: data.byteLength, canSendMore: this.#stream.send(data) }
  }

  sendClose(options?: AbortOptions): Promise<void> {
    return this.#stream.close(options)
  }

  sendReset(error: Error): void {
    this.#stream.abort(forwardedError(error))
  }

  sendPause(): void {
    this.#stream.pause()
  }

  sendResume(): void {
    this.#stream.resume()
  }
}
