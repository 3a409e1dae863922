// Lets the small writes of a stream bypass yamux, inside the same connection and Noise session. A
// write otherwise passes three buffered streams and an event at each, on both ends, which costs
// more than its encryption.
//
//   link ──► yamux's stream ──► yamux ──► encrypted stream ──► transport
//     └───────────── bypass ───────────────────┘
//
// Such a write travels in a "side message", which encrypter.ts sends beside yamux's data. It has
// the number of a yamux stream in four bytes, and then bytes of that stream. The stream itself
// still opens, ends and fails as usual. Three rules preserve the stream's guarantees:
//
//   1. Invitation. A writer uses the bypass only when the stream's reader has invited it, with a
//      side message that has no bytes. A reader invites only a peer that knows side messages, and
//      only while it reads.
//   2. Order. A write takes the bypass only if nothing waits in the layers that it skips. The
//      reader keeps the order of arrival (../links/frames.ts).
//   3. Backpressure. While the transport is full, writes go through the stream, which then asks its
//      writer to wait.
import type { MessageStream, Stream } from '@libp2p/interface'

/** An encrypted connection that carries side messages. */
export interface SideChannel {
  /** While this is undefined, a side message is a fault of the peer. */
  onSideMessage: ((message: Uint8Array) => void) | undefined
  /** Whether a message would go straight to the transport. */
  readonly isClear: boolean
  sendSideMessage(head: Uint8Array, body: Uint8Array): void
}

const NUMBER_BYTES = 4

/**
 * The largest write that may take the bypass. Larger ones would gain little, and have to count
 * against the stream's flow-control window.
 */
export const BYPASS_BYTES = 16 * 1024

/**
 * A reader invites its peer after this many reads, so a stream that carries one request costs no
 * further message.
 */
export const READS_BEFORE_INVITATION = 16

const NO_BYTES = new Uint8Array(0)

export function hasSideChannel(
  connection: MessageStream
): connection is MessageStream & SideChannel {
  return 'sendSideMessage' in connection
}

/** The bypasses of one connection's streams. */
export class Bypasses {
  /** Whether this node may invite the peer. A plain libp2p peer would close the connection. */
  isAllowed = false
  readonly channel: SideChannel
  readonly #isHoldingFrames: () => boolean
  readonly #byNumber = new Map<number, Bypass>()

  /** @param isHoldingFrames whether frames of yamux wait above the encryption */
  constructor(channel: SideChannel, isHoldingFrames: () => boolean) {
    this.channel = channel
    this.#isHoldingFrames = isHoldingFrames
  }

  get isClear(): boolean {
    return this.channel.isClear && !this.#isHoldingFrames()
  }

  open(stream: Stream): Bypass {
    const number = Number(stream.id)
    const bypass = new Bypass(this, stream, number)
    this.channel.onSideMessage = this.#receive
    if (stream.status !== 'open') return bypass
    this.#byNumber.set(number, bypass)
    stream.addEventListener('close', () => this.#byNumber.delete(number))
    return bypass
  }

  // Bytes for a stream that has ended at this end are dropped, as in yamux.
  readonly #receive = (message: Uint8Array): void => {
    if (message.length < NUMBER_BYTES) throw new Error('a side message names no stream')
    const number = message[0]! * 2 ** 24 + ((message[1]! << 16) | (message[2]! << 8) | message[3]!)
    this.#byNumber.get(number)?.receive(message.subarray(NUMBER_BYTES))
  }
}

/** The bypass of one stream, in both directions. */
export class Bypass {
  readonly #connection: Bypasses
  readonly #stream: Stream
  readonly #head = Buffer.alloc(NUMBER_BYTES)
  #onBytes: ((bytes: Uint8Array) => void) | undefined
  #reads = 0
  #hasInvited = false
  #isInvited = false

  constructor(connection: Bypasses, stream: Stream, number: number) {
    this.#connection = connection
    this.#stream = stream
    this.#head.writeUint32BE(number)
  }

  /** Returns false if the bytes have to go through the stream. */
  trySend(bytes: Uint8Array): boolean {
    const isClear = this.#stream.writeBufferLength === 0 && this.#connection.isClear
    if (!this.#isInvited || bytes.length > BYPASS_BYTES || !isClear) return false
    this.#connection.channel.sendSideMessage(this.#head, bytes)
    return true
  }

  read(onBytes: (bytes: Uint8Array) => void): void {
    this.#onBytes = onBytes
  }

  /**
   * Counts a chunk that the reader has read, and invites the peer after READS_BEFORE_INVITATION of
   * them (rule 1).
   */
  countRead(): void {
    const { isAllowed, channel } = this.#connection
    this.#reads++
    if (this.#hasInvited || this.#reads < READS_BEFORE_INVITATION || !isAllowed || !channel.isClear)
      return
    this.#hasInvited = true
    channel.sendSideMessage(this.#head, NO_BYTES)
  }

  /** @throws Error if the peer was not invited */
  receive(bytes: Uint8Array): void {
    if (bytes.length === 0) {
      this.#isInvited = true
      return
    }
    if (!this.#hasInvited) throw new Error('the peer has bypassed a stream without an invitation')
    if (this.#stream.remoteWriteStatus !== 'closed') this.#onBytes?.(bytes)
  }
}
