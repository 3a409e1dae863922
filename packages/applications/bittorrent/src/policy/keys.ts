// The form of a private tracker's keys (passkeys), which users have in their announce URLs.

/** Longest key. Other trackers make keys of 10 to 40 characters, which can be imported. */
export const KEY_BYTES = 64

export function isKey(text: unknown): text is string {
  return typeof text === 'string' && /^[\w-]{1,64}$/.test(text)
}

/** A key in a field of fixed width. */
export function keyBytes(key: string): Buffer {
  return Buffer.from(key.padEnd(KEY_BYTES, '\0'), 'latin1')
}

export function keyText(bytes: Buffer): string {
  const end = bytes.indexOf(0)
  return bytes.toString('latin1', 0, end < 0 ? KEY_BYTES : end)
}
