// Refuses keys and values that no node accepts, before they are sent. A message that is far too
// large would end the connection, and with it all other requests. Nodes check the exact limits
// (packages/dht/model/src/settings/limits.ts).
import { warnOnce } from '@halley/basics/spelling'
import { HalleyError } from './errors.ts'

const warn = warnOnce((line) => console.warn(line))

const KiB = 1024

/** In bytes. */
const LIMITS = {
  key: KiB,
  /** 1 MiB of bytes or text, and the five bytes in which CBOR encodes their length. */
  value: 1024 * KiB + 5,
  payload: 64 * KiB,
  presence: 4 * KiB,
  code: 1024 * KiB,
  /** The size of a request as JSON. */
  request: 6 * 1024 * KiB + 64 * KiB
}

/** @throws HalleyError KEY_INVALID, KEY_TOO_LARGE */
export function checkKey(key: unknown): void {
  // An integer is accepted as its digits, because untyped programs pass numeric ids as keys.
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

/** @throws HalleyError with this `code` if the text exceeds the limit of `what` in UTF-8 */
export function checkText(text: string, what: keyof typeof LIMITS, code: string): void {
  // A UTF-16 code unit takes at most three bytes, so a short text need not be encoded.
  if (3 * text.length > LIMITS[what]) checkBytes(new TextEncoder().encode(text).length, what, code)
}

export function checkBytes(used: number, what: keyof typeof LIMITS, code: string): void {
  const allowed = LIMITS[what]
  if (used > allowed)
    throw new HalleyError(
      code,
      `the ${what} takes at least ${used} bytes; at most ${allowed} are allowed`,
      {
        used,
        allowed
      }
    )
}

/** @throws HalleyError CODE_TOO_LARGE */
export function checkCode(code: string): void {
  checkText(code, 'code', 'CODE_TOO_LARGE')
}

/**
 * Prints the warnings that a node has about the code of a put, each once. A node may be hostile, so
 * control characters, which could control the terminal, become spaces.
 */
export function warnOfCode(warnings: unknown): void {
  const messages = Array.isArray(warnings) ? warnings.map((warning) => warning?.message) : []
  warn(
    messages.flatMap((text) =>
      typeof text === 'string' ? text.slice(0, KiB).replace(/\p{C}/gu, ' ') : []
    )
  )
}
