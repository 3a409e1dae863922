// Converts between text and the bytes of a body, for body.js and forms.js.

/** Where a blob has its bytes (blob.js). */
export const BYTES = Symbol.for('halley.bytes')

/** @param {string} text */
export const encode = (text) => new TextEncoder().encode(text)

/** @param {Uint8Array} bytes */
export const decode = (bytes) => new TextDecoder().decode(bytes)

/** @param {unknown[]} parts texts, bytes and blobs */
export const joined = (parts) => new Blob(parts)[BYTES]
