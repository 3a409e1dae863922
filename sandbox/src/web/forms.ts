// Parses the body of a form for `formData()` (../guest/web/forms.js). Anybody may send one, and a search in the interpreter would cost
// instructions for each byte that looks like the start of a delimiter. Here the price of a file depends on its length alone.
import type { Value } from '../values/value.ts'
import type { Services } from './services.ts'

/** Steps per part, and per byte of its headers. The price of reading the operands covers the search for delimiters. */
const PART_STEPS = 1_000
const HEADER_STEPS = 20
/** Per byte of a field that is no file. */
const TEXT_STEPS = 4

const HYPHEN = 45
const END_OF_HEADERS = Buffer.from('\r\n\r\n')
const UTF8 = new TextDecoder()

const parameter = (name: string): RegExp => new RegExp(`;\\s*${name}=(?:"([^"]*)"|([^;\\s]+))`, 'i')
const [BOUNDARY, NAME, FILENAME] = [parameter('boundary'), parameter('name'), parameter('filename')]

/**
 * The names and the values of a multipart form, or null if it is malformed. A file is `[filename, type, start, end]`.
 * @param type the Content-Type, which has the boundary
 */
export function parseMultipart(type: string, body: Uint8Array, { spend }: Services): Value {
  const boundary = parameterOf(type, BOUNDARY)
  if (boundary === undefined || boundary.includes('\r')) return null
  const delimiter = Buffer.from(`\r\n--${boundary}`)
  const names: string[] = []
  const values: Value[] = []
  // The first delimiter needs no line end before it.
  let at = matches(body, delimiter.subarray(2), 0) ? delimiter.length - 2 : endOf(body, delimiter, 0)
  // Two hyphens follow the last delimiter.
  while (at >= 0 && body[at] !== HYPHEN) {
    const start = endOf(body, END_OF_HEADERS, at)
    if (start < 0) return null
    spend(PART_STEPS + HEADER_STEPS * (start - at))
    const headers = UTF8.decode(body.subarray(at, start))
    const disposition = /^content-disposition:.*/im.exec(headers)?.[0] ?? ''
    const [name, filename] = [parameterOf(disposition, NAME), parameterOf(disposition, FILENAME)]
    at = endOf(body, delimiter, start)
    if (name === undefined || at < 0) return null
    const end = at - delimiter.length
    names.push(unescaped(name))
    if (filename === undefined) {
      spend(TEXT_STEPS * (end - start))
      values.push(UTF8.decode(body.subarray(start, end)))
    } else
      values.push([
        unescaped(filename),
        /^content-type:\s*(.*)/im.exec(headers)?.[1] ?? 'text/plain',
        start,
        end
      ])
  }
  return at < 0 ? null : [names, values]
}

/**
 * Where the next occurrence ends, or -1. A delimiter has a CR only as its first byte, so partial matches do not overlap, and the time is
 * linear. `Buffer.indexOf` compares from the end, and is quadratic for a long boundary.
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

function unescaped(name: string): string {
  return name.replace(/%0A/gi, '\n').replace(/%0D/gi, '\r').replaceAll('%22', '"')
}
