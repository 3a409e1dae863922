// Writes a `FormData` as a body, and reads one from a body. The host parses (../../web/forms.ts).
/** @import { ParsedFile } from '../host.js' */
import { host } from '../host.js'
import { joined } from './bytes.js'

const PARSED = Symbol.for('halley.parsed')

/** @type {Record<string, string>} */
const ESCAPES = { '\n': '%0A', '\r': '%0D', '"': '%22' }

/** @param {string} text */
const quoted = (text) => `"${text.replace(/[\n\r"]/g, (one) => ESCAPES[one])}"`

/** @param {string} text */
const withCrlf = (text) => text.replace(/\r\n?|\n/g, '\r\n')

/**
 * Returns a form as a multipart body, and its Content-Type. The boundary is a hash of the content,
 * so a replay makes the same bytes, and no content contains it.
 * @param {FormData} form
 * @returns {[Uint8Array, string]}
 */
export const multipart = (form) => {
  const parts = [...form].map(([name, value]) => {
    const head = `Content-Disposition: form-data; name=${quoted(withCrlf(name))}`
    if (typeof value === 'string') return joined([`${head}\r\n\r\n${withCrlf(value)}\r\n`])
    const type = value.type || 'application/octet-stream'
    return joined([
      `${head}; filename=${quoted(value.name)}\r\nContent-Type: ${type}\r\n\r\n`,
      value,
      '\r\n'
    ])
  })
  const boundary = `----halley-${comet.hash(joined(parts)).slice(0, 32)}`
  const bytes = joined([
    ...parts.flatMap((part) => [`--${boundary}\r\n`, part]),
    `--${boundary}--\r\n`
  ])
  return [bytes, `multipart/form-data; boundary=${boundary}`]
}

/**
 * Parses a body with this Content-Type into a `FormData`.
 * @param {Uint8Array} body
 * @param {string} type
 */
export const formOf = (body, type) => {
  if (/^application\/x-www-form-urlencoded\b/i.test(type))
    return FormData[PARSED](host('parseUrlencoded', body))
  if (!/^multipart\/form-data\b.*;\s*boundary=/is.test(type))
    throw new TypeError('the Content-Type is not that of a form')
  const fields = host('parseMultipart', type, body)
  if (fields === null) throw new TypeError('the body is not a valid form')
  const lastModified = fields[1].some(Array.isArray) ? Date.now() : undefined
  /** @param {ParsedFile} file */
  const fileOf = ([name, type, start, end]) =>
    new File([body.subarray(start, end)], name, { type, lastModified })
  return FormData[PARSED](fields, fileOf)
}
