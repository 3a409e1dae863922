// Parses the body of a form for `formData()` (../guest/web/forms.js). Anybody may send one, and a
// search in the interpreter would cost instructions for each byte that looks like the start of a
// delimiter. Here the price of a file depends on its length alone.
//
// Text is UTF-8 if it is valid as such, and otherwise windows-1252, which is what browsers write
// for Latin-1. A declared charset is no help: browsers declare none, and some clients declare
// Latin-1 whatever they send.
import { isUtf8 } from 'node:buffer'
import type { Value } from '../values/value.ts'
import type { Services } from './services.ts'

/**
 * Steps per part, and per byte of its headers. The price of reading the operands covers the search
 * for delimiters.
 */
const PART_STEPS = 1_000
const HEADER_STEPS = 20
/** Per byte of a field that is no file. */
const TEXT_STEPS = 4
/** Per byte of a URL-encoded form, and per field. */
const ENCODED_STEPS = 60
const FIELD_STEPS = 200

const HYPHEN = 45
const END_OF_HEADERS = Buffer.from('\r\n\r\n')

const WINDOWS_1252 = new TextDecoder('windows-1252')

const parameter = (name: string): RegExp => new RegExp(`;\\s*${name}=(?:"([^"]*)"|([^;\\s]+))`, 'i')
const [BOUNDARY, NAME, FILENAME] = [parameter('boundary'), parameter('name'), parameter('filename')]

/** The names and the values of a URL-encoded form. */
export function parseUrlencoded(body: Uint8Array, { spend }: Services): Value {
  spend(ENCODED_STEPS * body.length)
  // As Latin-1, each byte is one character. A byte order mark and a `?` at the start are dropped.
  const fields = Buffer.from(body)
    .toString('latin1')
    .replace(/^(?:\xef\xbb\xbf)?\??/, '')
    .split('&')
  spend(FIELD_STEPS * fields.length)
  const decoded = (encoded: string): string => {
    if (!/[+%\x80-\xff]/.test(encoded)) return encoded
    const bytes = encoded
      .replaceAll('+', ' ')
      .replace(/%([0-9a-f]{2})/gi, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)))
    return textOf(Buffer.from(bytes, 'latin1'))
  }
  const names: string[] = []
  const values: string[] = []
  for (const field of fields) {
    if (field === '') continue
    // A field without `=` is a name with an empty value.
    const at = `${field}=`.indexOf('=')
    names.push(decoded(field.slice(0, at)))
    values.push(decoded(field.slice(at + 1)))
  }
  return [names, values]
}

/**
 * The names and the values of a multipart form, or null if it is malformed. A file is
 * `[filename, type, start, end]`.
 * @param type the Content-Type, which has the boundary
 */
export function parseMultipart(type: string, body: Uint8Array, { spend }: Services): Value {
  const boundary = parameterOf(type, BOUNDARY)
  if (boundary === undefined || boundary.includes('\r')) return null
  const delimiter = Buffer.from(`\r\n--${boundary}`)
  const names: string[] = []
  const values: Value[] = []
  // The first delimiter needs no line end before it.
  let at = matches(body, delimiter.subarray(2), 0)
    ? delimiter.length - 2
    : endOf(body, delimiter, 0)
  // Two hyphens follow the last delimiter.
  while (at >= 0 && body[at] !== HYPHEN) {
    const start = endOf(body, END_OF_HEADERS, at)
    if (start < 0) return null
    spend(PART_STEPS + HEADER_STEPS * (start - at))
    const headers = textOf(body.subarray(at, start))
    const partType = /^content-type:\s*(.*)/im.exec(headers)?.[1] ?? 'text/plain'
    const disposition = /^content-disposition:.*/im.exec(headers)?.[0] ?? ''
    const [name, filename] = [parameterOf(disposition, NAME), parameterOf(disposition, FILENAME)]
    at = endOf(body, delimiter, start)
    if (name === undefined || at < 0) return null
    const end = at - delimiter.length
    names.push(unescaped(name))
    if (filename === undefined) {
      spend(TEXT_STEPS * (end - start))
      values.push(textOf(body.subarray(start, end)).replace(/^\ufeff/, ''))
    } else values.push([unescaped(filename), partType, start, end])
  }
  return at < 0 ? null : [names, values]
}

function textOf(bytes: Uint8Array): string {
  return isUtf8(bytes) ? Buffer.from(bytes).toString() : WINDOWS_1252.decode(bytes)
}

/**
 * Where the next occurrence ends, or -1. A delimiter has a CR only as its first byte, so partial
 * matches do not overlap, and the time is linear. `Buffer.indexOf` compares from the end, and is
 * quadratic for a long boundary.
 */
function endOf(body: Uint8Array, sought: Uint8Array, from: number): number {
  const first = sought[0]
  for (let at = from; at + sought.length <= body.length; at++)
    if (body[at] === first && matches(body, sought, at)) return at + sought.length
  return -1
}

function matches(body: Uint8Array, sought: Uint8Array, at: number): boolean {
  for (let offset = 0; offset < sought.length; offset++)
    if (body[at + offset] !== sought[offset]) return false
  return true
}

function parameterOf(header: string, pattern: RegExp): string | undefined {
  const [, inQuotes, plain] = pattern.exec(header) ?? []
  return inQuotes ?? plain
}

// Browsers escape line ends and double quotes in the names of fields and files, and nothing else.
function unescaped(name: string): string {
  return name.replace(/%0A/gi, '\n').replace(/%0D/gi, '\r').replaceAll('%22', '"')
}
