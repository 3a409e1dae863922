// Wraps a UDX stream, a reliable stream over UDP, as a libp2p connection.
import { once } from 'node:events'
import type { AbortOptions, Logger } from '@libp2p/interface'
import { AbstractMultiaddrConnection, type SendResult } from '@libp2p/utils'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { Uint8ArrayList } from 'uint8arraylist'
import type { ByteStream } from './udp-socket.ts'

/** A NAT may drop an idle mapping after as little as half a minute. */
const KEEP_ALIVE_MS = 10_000

export class UdxConnection extends AbstractMultiaddrConnection {
  readonly #stream: ByteStream

  constructor(stream: ByteStream, remoteAddr: Multiaddr, direction: 'inbound' | 'outbound', log: Logger) {
    super({ remoteAddr, direction, log })
    this.#stream = stream
    stream.setKeepalive(KEEP_ALIVE_MS)
    stream.on('data', (bytes: Uint8Array) => this.onData(bytes))
    stream.on('drain', () => this.safeDispatchEvent('drain'))
    stream.on('end', () => this.close().catch((error: Error) => this.abort(error)))
    stream.on('error', (error: Error) => this.abort(error))
    stream.on('close', () => this.onTransportClosed())
  }

  sendData(data: Uint8ArrayList): SendResult {
    return { sentBytes: data.byteLength, canSendMore: this.#stream.write(data.subarray()) }
  }

  async sendClose(options?: AbortOptions): Promise<void> {
    const closed = once(this.#stream, 'close', options)
    this.#stream.end()
    await closed
  }

  sendReset(): void {
    this.#stream.destroy()
  }

  sendPause(): void {
    this.#stream.pause()
  }

  sendResume(): void {
    this.#stream.resume()
  }
}
