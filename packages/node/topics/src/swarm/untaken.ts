// The retransmission buffer of a swarm's socket (socket.ts): the data frames that were sent, and
// that the peer's program has not taken yet. They are sent again if the socket resumes on another
// channel. A count is a position in the socket's data, as socket.ts counts it.
import { HEADER_BYTES, PAYLOAD_BYTES } from './wire.ts'

const FULL_BYTES = HEADER_BYTES + PAYLOAD_BYTES

export class Untaken {
  /** The count of the socket's data at which the first frame begins. */
  start = 0
  readonly #frames: { readonly frame: Buffer; readonly end: number }[] = []

  /**
   * The buffers of full frames that the peer has taken, for reuse. New buffers for a long transfer
   * would make V8 collect its whole heap again and again.
   */
  #spare: WeakRef<Buffer[]> | undefined

  /** Returns a buffer for a frame, a reused one if possible. */
  readonly allocate = (bytes: number): Buffer =>
    (bytes === FULL_BYTES && this.#spare?.deref()?.pop()) || Buffer.allocUnsafe(bytes)

  get frames(): Buffer[] {
    return this.#frames.map(({ frame }) => frame)
  }

  /** @param end the count after this frame */
  add(frame: Buffer, end: number): void {
    this.#frames.push({ frame, end })
  }

  /** Drops the frames that end at or before this count. */
  dropUpTo(count: number): void {
    const kept = this.#frames.findIndex(({ end }) => end > count)
    const spare = this.#spare?.deref() ?? []
    for (const { frame, end } of this.#frames.splice(0, kept < 0 ? this.#frames.length : kept)) {
      this.start = end
      if (frame.length === FULL_BYTES) spare.push(frame)
    }
    this.#spare = new WeakRef(spare)
  }
}
