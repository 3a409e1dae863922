// The header of a frame of yamux, libp2p's stream multiplexer: version · type · flags (2 bytes) · stream (4) · length (4), all big-endian.

export const HEADER_BYTES = 12

const VERSION = 0

/** Types of frames. */
export const [DATA, WINDOW_UPDATE] = [0, 1]

/** With the names that the library uses. */
export interface Header {
  readonly type: number
  readonly flag: number
  readonly streamID: number
  /** Of the data, or of the room that a window update adds. */
  readonly length: number
}

/** Undefined if the bytes do not begin with a header. */
export function readHeader(bytes: Uint8Array): Header | undefined {
  if (bytes.length < HEADER_BYTES || bytes[0] !== VERSION) return undefined
  return { type: bytes[1]!, flag: read(bytes, 2, 4), streamID: read(bytes, 4, 8), length: read(bytes, 8, 12) }
}

/** Writes it at the beginning of the bytes, and returns them. */
export function writeHeader({ type, flag, streamID, length }: Header, bytes: Uint8Array): Uint8Array {
  bytes[0] = VERSION
  bytes[1] = type
  write(flag, bytes, 2, 4)
  write(streamID, bytes, 4, 8)
  write(length, bytes, 8, 12)
  return bytes
}

// A DataView would take longer to make than these loops take to run.
function read(bytes: Uint8Array, start: number, end: number): number {
  let number = 0
  for (let at = start; at < end; at++) number = 256 * number + bytes[at]!
  return number
}

function write(number: number, bytes: Uint8Array, start: number, end: number): void {
  for (let at = end - 1, rest = number; at >= start; at--, rest >>>= 8) bytes[at] = rest
}
