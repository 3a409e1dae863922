// Reads text from users: the bytes of a file or a request body, and names that were typed or
// pasted.

/** Follows the name of a file that `decodeText` has refused. */
export const NOT_UTF8 = 'is not UTF-8; save it as UTF-8'

const UTF8 = /* @__PURE__ */ new TextDecoder('utf-8', { fatal: true })

/** The text without its byte order mark, or undefined if the bytes are not UTF-8. */
export function decodeUtf8(bytes: Uint8Array): string | undefined {
  try {
    return UTF8.decode(bytes)
  } catch {
    return undefined
  }
}

/**
 * Like `decodeUtf8`, but also refuses NUL: UTF-16 without a byte order mark is valid UTF-8 full of
 * NULs.
 */
export function decodeText(bytes: Uint8Array): string | undefined {
  const text = decodeUtf8(bytes)
  return text?.includes('\0') ? undefined : text
}

const SPACE_OR_QUOTE = /[\s\u200b-\u200f\u2060"'“”„‘’‚«»]/

/**
 * A typed or pasted name, number or address, without spaces and quotes around it or punctuation
 * after it.
 */
export function trimPasted(text: string): string {
  let start = 0
  let end = text.length
  while (start < end && SPACE_OR_QUOTE.test(text[start] as string)) start++
  while (
    end > start &&
    (SPACE_OR_QUOTE.test(text[end - 1] as string) || /[.,;]/.test(text[end - 1] as string))
  )
    end--
  return text.slice(start, end)
}
