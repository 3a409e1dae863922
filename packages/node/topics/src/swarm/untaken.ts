// The data frames that a socket's peer has yet to take. They are sent again if the socket resumes
// on another channel.
import { HEADER_BYTES, PAYLOAD_BYTES } from './wire.ts'

const FULL_BYTES = HEADER_BYTES + PAYLOAD_BYTES

export class Untaken {
  /** The count of the socket's data at which the first frame begins. */
  start = 0
  readonly #frames: { readonly frame: Buffer; readonly end: number }[] = []

  /**
   * Full frames that were taken. New buffers for a long transfer would make V8 collect its whole
   * heap again and again.
   */
  #spare: WeakRef<Buffer[]> | undefined

  /** Room for a frame. */
  readonly allocate = (bytes: number): Buffer =>
    (bytes === FULL_BYTES && this.#spare?.deref()?.pop()) || Buffer.allocUnsafe(bytes)

  get frames(): Buffer[] {
    return this.#frames.map(({ frame }) => frame)
  }

  /** @param end the count after this frame */
  add(frame: Buffer, end: number): void {
    this.#frames.push({ frame, end })
  }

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
