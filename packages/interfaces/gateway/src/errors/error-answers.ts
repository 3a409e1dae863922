// Turns a thrown error into an answer: a status, and `{ error: { code, message, …details } }`.
//
// The client never sees a stack trace. An error of an unknown class is a bug: it is reported to the
// operator, and the client gets INTERNAL without details.
import { type ErrorDetails, ModelError } from '@halley/model'
import { HalleyError } from 'halley'
import type { Answer } from '../call.ts'
import { GATEWAY_LIMITS } from '../limits.ts'
import { versionHeaders } from '../parsing/tags.ts'
import { GatewayError, ObjectNotFound } from './errors.ts'
import { statusOf } from './statuses.ts'

export interface ErrorAnswer extends Answer {
  readonly body: {
    readonly error: ErrorDetails & { readonly code: string; readonly message: string }
  }
}

/** @param report receives each unexpected error */
export function errorAnswer(thrown: unknown, report: (fault: unknown) => void): ErrorAnswer {
  let error = knownError(thrown)
  if (error === undefined) {
    report(thrown)
    error = new GatewayError('INTERNAL', 'something went wrong inside this node; its log says more')
  }
  const { code, message, details } = error
  const kind = kindOf({ ...details, code })
  return {
    status: statusOf(kind),
    headers: kind === code ? errorHeaders(error, details) : undefined,
    // `details` comes first, so that none of its properties can replace the code or the message.
    body: { error: { ...details, code, message } }
  }
}

/** Adds `outcome: 'unknown'` to an error that ends requests which may still take effect. */
export function withUnknownOutcome(answer: ErrorAnswer): ErrorAnswer {
  return { ...answer, body: { error: { ...answer.body.error, outcome: 'unknown' } } }
}

/**
 * The code that decides the status and labels the metrics. For an error that a method has thrown it
 * is METHOD_THREW, because a method can throw any code, including one of Halley's.
 */
export function kindOf({ code, method }: ErrorDetails & { readonly code: string }): string {
  return method === undefined || code === 'METHOD_UNKNOWN' || code === 'ARGUMENTS_INVALID'
    ? code
    : 'METHOD_THREW'
}

function errorHeaders(
  error: { readonly code: string },
  { retryAfterMs }: ErrorDetails
): Answer['headers'] {
  if (error.code === 'TOKEN_INVALID') return { 'www-authenticate': 'Bearer realm="halley"' }
  if (error instanceof ObjectNotFound && error.read !== undefined) return versionHeaders(error.read)
  return typeof retryAfterMs === 'number'
    ? { 'retry-after': String(Math.ceil(retryAfterMs / 1_000)) }
    : undefined
}

/**
 * Passes Halley's own errors, and translates those of fastify and of Node's HTTP parser, both of
 * which identify them by `code`.
 */
function knownError(thrown: unknown): HalleyError | GatewayError | ModelError | undefined {
  if (
    thrown instanceof HalleyError ||
    thrown instanceof GatewayError ||
    thrown instanceof ModelError
  )
    return thrown
  const { code, statusCode } = thrown as { code?: unknown; statusCode?: unknown }
  switch (code) {
    case 'FST_ERR_CTP_INVALID_MEDIA_TYPE':
      return new GatewayError(
        'MEDIA_TYPE_UNSUPPORTED',
        'send the body as Content-Type application/json, or handler code as text/javascript'
      )
    case 'FST_ERR_BAD_URL':
    case 'FST_ERR_MAX_PARAM_LENGTH':
      return new GatewayError('URL_INVALID', 'the path has a malformed percent-encoding')
    case 'HPE_HEADER_OVERFLOW': {
      const allowed = GATEWAY_LIMITS.headerBytes
      const message = `the request line and the headers are larger than ${allowed} bytes together`
      return new GatewayError('HEADERS_TOO_LARGE', message, { allowed })
    }
    case 'ECONNRESET':
      return new GatewayError('HTTP_INVALID', 'the connection ended before the request did')
    case 'ERR_HTTP_REQUEST_TIMEOUT': {
      const allowed = GATEWAY_LIMITS.requestMs
      return new GatewayError('REQUEST_SLOW', 'the request did not arrive in time', { allowed })
    }
  }
  if (typeof code !== 'string') return undefined
  const { message } = thrown as Error
  if (code.startsWith('HPE_'))
    return new GatewayError('HTTP_INVALID', `this is not HTTP/1.1: ${message}`)
  if (code.startsWith('FST_ERR_') && Number(statusCode) < 500)
    return new GatewayError('HTTP_INVALID', message)
  return undefined
}
