// Writes an answer of the fast path (fast-path.ts) as fastify and Node would: status line, headers and body. The pieces go into a buffer
// that all answers share, because joining them as text would allocate twice their length.
import { STATUS_CODES, validateHeaderValue } from 'node:http'
import { wallMs } from '@halley/clock'
import type { Answer } from '../call.ts'
import { stringify } from '../json-text.ts'
import { GATEWAY_LIMITS } from '../limits.ts'
import { REQUEST_ID_HEADER } from '../parsing/request-ids.ts'
import { defaultRetryAfter } from './endpoint.ts'

/** The answer is the first `length` bytes of the buffer. */
export interface RawAnswer {
  readonly buffer: Buffer
  readonly length: number
}

const shared = Buffer.allocUnsafeSlow(GATEWAY_LIMITS.unchargedBytes)

const OK = startOf(200)
const BODY_TYPE = '\r\ncontent-type: application/json; charset=utf-8'
const USUAL_HEADERS = `${BODY_TYPE}\r\ncontent-length: `

/** The result is valid until the next call. @param isLast the connection is closed afterwards */
export function encodeAnswer(answer: Answer, id: string, isLast: boolean): RawAnswer {
  const json = stringify(answer.body)
  const bodyBytes = Buffer.byteLength(json)
  const start = answer.status === 200 ? OK : startOf(answer.status)
  const headers = headersOf(answer, isLast)
  const digits = String(bodyBytes)
  const end = endOfHead(isLast)
  const length = start.length + id.length + headers.length + digits.length + end.length + bodyBytes
  const buffer = length <= shared.length ? shared : Buffer.allocUnsafe(length)
  let at = buffer.write(start, 0, 'latin1')
  at += buffer.write(id, at, 'latin1')
  at += buffer.write(headers, at, 'latin1')
  at += buffer.write(digits, at, 'latin1')
  at += buffer.write(end, at, 'latin1')
  buffer.write(json, at)
  return { buffer, length }
}

/** Up to the value of the request's id. */
function startOf(status: number): string {
  return `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\ncache-control: no-store\r\n${REQUEST_ID_HEADER}: `
}

/** Up to the value of Content-Length. */
function headersOf({ status, headers }: Answer, isLast: boolean): string {
  const seconds = headers?.['retry-after'] === undefined ? defaultRetryAfter(status) : undefined
  if (headers === undefined && seconds === undefined && !isLast) return USUAL_HEADERS
  let text = ''
  for (const name in headers) {
    validateHeaderValue(name, headers[name] as string)
    text += `\r\n${name}: ${headers[name]}`
  }
  text += BODY_TYPE
  if (isLast) text += '\r\nconnection: close'
  if (seconds !== undefined) text += `\r\nretry-after: ${seconds}`
  return `${text}\r\ncontent-length: `
}

const KEEP_ALIVE = `\r\nConnection: keep-alive\r\nKeep-Alive: timeout=${GATEWAY_LIMITS.keepAliveMs / 1_000}`

/** Formatting a date takes a microsecond, so it is done once a second. */
let dated = { second: 0, open: '', last: '' }

function endOfHead(isLast: boolean): string {
  const second = Math.floor(wallMs() / 1_000)
  if (second !== dated.second) {
    const date = `\r\nDate: ${new Date(1_000 * second).toUTCString()}`
    dated = { second, open: `${date}${KEEP_ALIVE}\r\n\r\n`, last: `${date}\r\n\r\n` }
  }
  return isLast ? dated.last : dated.open
}
