// Refuses keys and values that no node accepts, before they are sent. A message that is far too large would end the connection, and with it
// all other requests. Nodes check the exact limits (packages/model/src/limits.ts).
import { HalleyError } from './errors.ts'

const KiB = 1024

/** In bytes. */
const LIMITS = {
  key: KiB,
  value: 1024 * KiB + 5,
  payload: 64 * KiB,
  code: 256 * KiB,
  /** As JSON. */
  request: 6 * 1024 * KiB + 64 * KiB
}

/** @throws HalleyError KEY_INVALID, KEY_TOO_LARGE */
export function checkKey(key: unknown): void {
  // A whole number stands for its digits: programs without types pass ids as they are.
  if (Number.isSafeInteger(key) || typeof key === 'bigint') return
  if (typeof key !== 'string')
    throw new HalleyError('KEY_INVALID', `a key is text, not ${key === null ? key : typeof key}`)
  // biome-ignore lint/suspicious/noControlCharactersInRegex: they are what is looked for
  if (key === '' || /[\u0000-\u001f\u007f]/.test(key) || !key.isWellFormed())
    throw new HalleyError(
      'KEY_INVALID',
      'a key has at least one character, and neither control characters nor lone surrogates'
    )
  checkText(key, 'key', 'KEY_TOO_LARGE')
}

export function checkText(text: string, what: keyof typeof LIMITS, code: string): void {
  // No character takes more than three bytes.
  if (3 * text.length > LIMITS[what]) checkBytes(new TextEncoder().encode(text).length, what, code)
}

export function checkBytes(used: number, what: keyof typeof LIMITS, code: string): void {
  const allowed = LIMITS[what]
  if (used > allowed)
    throw new HalleyError(code, `the ${what} takes at least ${used} bytes; at most ${allowed} are allowed`, {
      used,
      allowed
    })
}
