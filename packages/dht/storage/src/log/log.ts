// The write-ahead log: each commit is appended as one frame, with one durable write. A checkpoint
// later writes many frames to the LMDB database at once (logged-engine.ts).
//
// Two segments. The log fills one segment, and then the other one from its beginning, so the file
// never grows. Frames have increasing numbers. The database notes the number up to which it has all
// frames ("applied"). Frames up to that number are obsolete. Those above it have to be replayed
// after a crash.
//
// Torn and missing frames. A frame is written only when the one before is durable. So a power cut
// can leave only the last frame incomplete. That frame was not acknowledged, so it is ignored. If a
// number is missing in front of a later frame, an acknowledged frame is lost, and the log is
// damaged. A last frame that was damaged later looks like an incomplete one; this cannot be
// noticed.
import { LOG_BLOCK_BYTES, LOG_SEGMENT_BYTES } from '../limits.ts'
import type { Change } from '../port.ts'
import type { LogFile } from './file.ts'
import { type Frame, readFrame, writeFrame } from './frame.ts'

export class Log {
  readonly #file: LogFile
  readonly salt: Uint8Array
  #segment = 0
  /** Where in the segment the next frame begins. */
  #at = 0
  /** The number of the last frame. */
  last: number
  #buffer = Buffer.alloc(0)

  /** @param last the highest number that a frame has had so far */
  constructor(file: LogFile, salt: Uint8Array, last: number) {
    this.#file = file
    this.salt = salt
    this.last = last
  }

  fits(length: number): boolean {
    return this.#at + length <= LOG_SEGMENT_BYTES
  }

  /**
   * Appends a frame. Resolves when it is durable; the caller must wait for that before the next
   * call. If it rejects, with the system's error, the disk may have the frame, and the caller must
   * end the log.
   * @param length the length of the frame, from `frameLength`
   */
  async append(changes: readonly Change[], length: number): Promise<void> {
    const blocks = Math.ceil(length / LOG_BLOCK_BYTES) * LOG_BLOCK_BYTES
    if (this.#buffer.length < blocks) this.#buffer = Buffer.alloc(2 * blocks)
    writeFrame(this.#buffer, length, this.salt, this.last + 1, changes)
    const start = LOG_BLOCK_BYTES + this.#segment * LOG_SEGMENT_BYTES + this.#at
    try {
      // Only whole blocks are written. To write a part of one, the system would have to read the
      // rest first.
      await this.#file.write(this.#buffer.subarray(0, blocks), start)
    } catch (error) {
      // Erases the frame, in case the database fails too and cannot end the log. A disk that has
      // stored the frame despite its error probably does the same with the zeros.
      await Promise.allSettled([this.#file.write(new Uint8Array(LOG_BLOCK_BYTES), start)])
      throw error
    }
    this.#at += blocks
    this.last++
  }

  /**
   * Continues at the beginning of the other segment. The database must already have all frames that
   * are there.
   */
  nextSegment(): void {
    this.#segment = 1 - this.#segment
    this.#at = 0
  }

  close(): Promise<void> {
    return this.#file.close()
  }
}

/** The frames with a higher number than `applied`, in order. */
export function framesAfter(
  segments: readonly Buffer[],
  salt: Uint8Array,
  applied: number
): Frame[] {
  return segments
    .flatMap((segment) => framesOf(segment, salt, applied))
    .sort((a, b) => a.sequence - b.sequence)
}

/**
 * The complete frames of a segment that the database lacks.
 *
 * The frame numbered `applied + 1` counts only at the start of a segment. A checkpoint takes a
 * whole segment, so the first frame after it always begins the other segment. Anywhere else, that
 * number belongs to an append that failed, and whose bytes reached the disk anyway.
 */
function framesOf(segment: Buffer, salt: Uint8Array, applied: number): Frame[] {
  const frames: Frame[] = []
  let at = 0
  while (at < segment.length) {
    const frame = readFrame(segment, at, salt)
    const lowest = at === 0 ? applied + 1 : applied + 2
    if (frame !== undefined && frame.sequence >= lowest) frames.push(frame)
    // Frames begin at blocks. Where there is no valid frame, the next block is tried.
    at += Math.ceil((frame?.length ?? 1) / LOG_BLOCK_BYTES) * LOG_BLOCK_BYTES
  }
  return frames
}
