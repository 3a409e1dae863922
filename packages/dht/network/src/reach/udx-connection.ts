// Wraps a UDX stream, a reliable stream over UDP, as a libp2p connection. It carries the
// connections that hole punching opens (punch.ts, direct.ts).
import { once } from 'node:events'
import { steadyMs } from '@halley/clock'
import type { AbortOptions, Logger } from '@libp2p/interface'
import { AbstractMultiaddrConnection, type SendResult } from '@libp2p/utils'
import type { Multiaddr } from '@multiformats/multiaddr'
import { Uint8ArrayList } from 'uint8arraylist'
import type { ByteStream } from './udp-socket.ts'

/**
 * The interval of keep-alive packets. A NAT may drop an idle mapping after as little as half a
 * minute.
 */
const KEEP_ALIVE_MS = 10_000
/** Data below this size is copied into one write, which is cheaper than a write for each piece. */
const COPY_BELOW = 8_192
/**
 * The packets of an incomplete message are held back only until nothing has been passed on for this
 * long. On a slow line, they show that the peer is alive.
 */
const SIGN_OF_LIFE_MS = 20

export class UdxConnection extends AbstractMultiaddrConnection {
  /**
   * How many more bytes the reader needs before it can use any. ../libp2p/encrypter.ts sets this.
   * Packets are held back until then, because an event for each costs more than its decryption.
   */
  missingBytes = (): number => 0
  readonly #stream: ByteStream
  #held: Uint8Array[] = []
  #heldBytes = 0
  #passedOnAt = 0

  constructor(
    stream: ByteStream,
    remoteAddr: Multiaddr,
    direction: 'inbound' | 'outbound',
    log: Logger
  ) {
    super({ remoteAddr, direction, log })
    this.#stream = stream
    stream.setKeepalive(KEEP_ALIVE_MS)
    stream.on('data', (bytes: Uint8Array) => this.#receive(bytes))
    stream.on('drain', () => this.safeDispatchEvent('drain'))
    stream.on('end', () => this.close().catch((error: Error) => this.abort(error)))
    stream.on('error', (error: Error) => this.abort(error))
    stream.on('close', () => this.onTransportClosed())
  }

  #receive(bytes: Uint8Array): void {
    this.#held.push(bytes)
    this.#heldBytes += bytes.length
    const now = steadyMs()
    if (this.#heldBytes < this.missingBytes() && now - this.#passedOnAt < SIGN_OF_LIFE_MS) return
    const held = Uint8ArrayList.fromUint8Arrays(this.#held, this.#heldBytes)
    ;[this.#held, this.#heldBytes, this.#passedOnAt] = [[], 0, now]
    this.onData(held)
  }

  sendData(data: Uint8ArrayList): SendResult {
    let canSendMore = true
    for (const piece of data.byteLength < COPY_BELOW ? [data.subarray()] : data)
      canSendMore = this.#stream.write(piece)
    return { sentBytes: data.byteLength, canSendMore }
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
