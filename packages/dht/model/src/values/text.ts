// Reads text as people save and type it: in several encodings, and with quotes or spaces around it.

/**
 * Decodes the text of a file or a request body. PowerShell and Notepad may write UTF-16, which is recognised by its byte-order mark.
 * @param label the encoding of text without a mark
 * @returns undefined if the bytes are not text
 */
export function decodeText(bytes: Uint8Array, label = 'utf-8'): string | undefined {
  try {
    const encoding = encodingOf(bytes, label)
    return (encoding === 'utf-8' ? UTF8 : new TextDecoder(encoding, { fatal: true })).decode(bytes)
  } catch {
    return undefined
  }
}

/** Making a decoder takes longer than decoding the usual body. */
const UTF8 = /* @__PURE__ */ new TextDecoder('utf-8', { fatal: true })

/** The encoding of a text, from its first three bytes. @param label the encoding of text without a mark */
export function encodingOf([first = 0, second = 0, third]: Uint8Array, label = 'utf-8'): string {
  // A byte-order mark counts only if text follows it.
  const mark = third === undefined ? 0 : 256 * first + second
  return mark === 0xfffe ? 'utf-16le' : mark === 0xfeff ? 'utf-16be' : label
}

const SPACE_OR_QUOTE = /[\s\u200b-\u200f\u2060"'“”„‘’‚«»]/

/** A typed or pasted name, number or address, without spaces and quotes around it, and without punctuation at its end. */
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
