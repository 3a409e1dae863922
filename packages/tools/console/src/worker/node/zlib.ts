// A browser shim for `crc32` of `node:zlib`.
const TABLE = Uint32Array.from({ length: 256 }, (_, byte) => {
  let rest = byte
  for (let bit = 0; bit < 8; bit++) rest = (rest >>> 1) ^ (rest & 1 ? 0xed_b8_83_20 : 0)
  return rest
})

export function crc32(data: string | Uint8Array, before = 0): number {
  let rest = ~before
  for (const byte of typeof data === 'string' ? new TextEncoder().encode(data) : data)
    rest = (rest >>> 8) ^ (TABLE[(rest ^ byte) & 255] as number)
  return ~rest >>> 0
}
