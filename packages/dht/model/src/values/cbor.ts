// The constants and number formats of CBOR (RFC 8949), as nodes write it. The codecs in this folder
// and the sandbox's translators share them.
//
// Each item begins with a head. The top 3 bits of its first byte are the major type. The low 5 bits
// are its argument (a number or a length) if that is below 24; 24, 25, 26 and 27 say that the
// argument follows in 1, 2, 4 or 8 bytes.

export const MAJOR = {
  unsigned: 0,
  negative: 1,
  bytes: 2,
  text: 3,
  array: 4,
  map: 5,
  tag: 6
} as const

/** Items of major type 7, by their first byte. */
export const SIMPLE = {
  false: 0xf4,
  true: 0xf5,
  null: 0xf6,
  half: 0xf9,
  single: 0xfa,
  double: 0xfb
} as const

export const CBOR_TAG = { date: 1, bigint: 2, negativeBigint: 3, set: 258, map: 259 } as const

/**
 * The milliseconds of a Date. The fraction is converted by itself: multiplying the whole number
 * could be a millisecond off for the most distant dates.
 */
export function timeAt(seconds: number): number {
  const whole = Math.floor(seconds)
  return whole * 1000 + Math.round((seconds - whole) * 1000)
}

const FLOAT = new DataView(new ArrayBuffer(4))

/**
 * A single float other than NaN as a half float, or undefined if that cannot hold it. Of the
 * subnormal ones, only powers of two are written this way, and stored checksums depend on that.
 */
export function halfBits(single: number): number | undefined {
  // A single float has a sign, 8 bits of exponent (plus 127) and 23 of mantissa. A half float has a
  // sign, 5 bits of exponent (plus 15) and 10 of mantissa.
  FLOAT.setFloat32(0, single)
  const bits = FLOAT.getInt32(0)
  const sign = (bits >>> 31) << 15
  const exponent = ((bits >>> 23) & 0xff) - 127
  const mantissa = bits & 0x7fffff
  // The cases in order: zero, infinity, out of range, subnormal, and normal. A normal number fits
  // if the last 13 bits of its mantissa are zeros.
  if (bits << 1 === 0) return sign
  if (exponent === 128) return sign | 0x7c00
  if (exponent < -24 || exponent > 15) return undefined
  if (exponent < -14) return mantissa === 0 ? sign | (1 << (24 + exponent)) : undefined
  return (mantissa & 0x1fff) === 0 ? sign | ((exponent + 15) << 10) | (mantissa >>> 13) : undefined
}

/** The number that the bits of a half float stand for (RFC 8949, appendix D). */
export function halfFloat(bits: number): number {
  const exponent = (bits >> 10) & 0x1f
  const mantissa = bits & 0x3ff
  const sign = bits < 0x8000 ? 1 : -1
  if (exponent === 31) return mantissa === 0 ? sign * Number.POSITIVE_INFINITY : Number.NaN
  return (sign * (exponent === 0 ? mantissa : (mantissa + 0x400) * (1 << (exponent - 1)))) / 2 ** 24
}

/** Reads the head at `at`. Bytes that are missing count as zeros. */
export function readHead(
  bytes: Uint8Array,
  at: number
): { major: number; argument: number; end: number } {
  const first = bytes[at] ?? 0
  const low = first & 0x1f
  const end = at + 1 + (low < 24 ? 0 : 1 << (low & 3))
  let argument = low < 24 ? low : 0
  for (let index = at + 1; index < end; index++) argument = 256 * argument + (bytes[index] ?? 0)
  return { major: first >> 5, argument, end }
}

/** @param argument below 2³² */
export function headOf(major: number, argument: number): Uint8Array {
  const first = major << 5
  if (argument < 24) return Uint8Array.of(first | argument)
  if (argument < 0x100) return Uint8Array.of(first | 24, argument)
  if (argument < 0x10000) return Uint8Array.of(first | 25, argument >> 8, argument)
  return Uint8Array.of(first | 26, argument >>> 24, argument >> 16, argument >> 8, argument)
}
