// A browser shim for Node's `Buffer`: the package `buffer`, plus what it lacks, which is base64url
// and copying into a plain Uint8Array.
import { Buffer } from 'buffer'

const { from, prototype } = Buffer
const { toString: write } = prototype

// The arguments of `from` differ between its overloads, and are passed on as they are.
Buffer.from = ((...given: Parameters<typeof from>) => {
  const [text, encoding] = given as unknown as [string, string | undefined]
  return encoding === 'base64url'
    ? from(text.replaceAll('-', '+').replaceAll('_', '/'), 'base64')
    : from(...given)
}) as typeof from

prototype.toString = function (
  this: Buffer,
  encoding?: BufferEncoding,
  start?: number,
  end?: number
) {
  if (encoding !== 'base64url') return write.call(this, encoding, start, end)
  const text = write.call(this, 'base64', start, end)
  return text.replaceAll('+', '-').replaceAll('/', '_').replace(/=+$/, '')
}

prototype.copy = function (this: Buffer, target: Uint8Array, at = 0, start = 0, end = this.length) {
  const part = this.subarray(start, Math.min(end, start + target.length - at))
  target.set(part, at)
  return part.length
}

export { Buffer }
