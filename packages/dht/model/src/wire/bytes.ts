// Copies and searches short runs of bytes. For those, a loop is faster than native code, which
// needs a buffer for each array and a view for each part. These take longer to allocate and collect
// than the loop takes to run.

/**
 * V8 keeps arrays of up to this many bytes in its own heap, until native code or a view asks for
 * their buffer.
 */
const SHORT_BYTES = 64

/** Copies the bytes from `start` up to `end`. */
export function copyBytes(
  from: Uint8Array,
  start: number,
  end: number,
  to: Uint8Array,
  at: number
): void {
  if (end - start > SHORT_BYTES) to.set(from.subarray(start, end), at)
  else for (let index = start; index < end; index++) to[at + index - start] = from[index] as number
}

/** A copy in memory of its own. */
export function copyOf(from: Uint8Array, start: number, end: number): Uint8Array {
  const copy = new Uint8Array(end - start)
  copyBytes(from, start, end, copy, 0)
  return copy
}

export function joined(parts: readonly Uint8Array[]): Uint8Array {
  const whole = new Uint8Array(parts.reduce((length, part) => length + part.length, 0))
  let at = 0
  for (const part of parts) {
    whole.set(part, at)
    at += part.length
  }
  return whole
}

export function areSameBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false
  if (a.length > SHORT_BYTES) return a === b || Buffer.compare(a, b) === 0
  for (let at = 0; at < a.length; at++) if (a[at] !== b[at]) return false
  return true
}

/** Whether `a[start..end]` equals the bytes of `b` starting at `at`. */
export function areSameRuns(
  a: Uint8Array,
  start: number,
  end: number,
  b: Uint8Array,
  at: number
): boolean {
  if (at + end - start > b.length) return false
  if (end - start > 256)
    return Buffer.compare(a.subarray(start, end), b.subarray(at, at + end - start)) === 0
  for (let index = start; index < end; index++) if (a[index] !== b[at + index - start]) return false
  return true
}

export function includesBytes(whole: Uint8Array, part: Buffer): boolean {
  if (whole.length > SHORT_BYTES)
    return Buffer.from(whole.buffer, whole.byteOffset, whole.length).includes(part)
  for (let start = 0; start + part.length <= whole.length; start++) {
    let at = 0
    while (at < part.length && whole[start + at] === part[at]) at++
    if (at === part.length) return true
  }
  return false
}
