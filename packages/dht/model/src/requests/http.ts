// The HTTP requests of a workflow's `fetch` (docs/build/workflows.md). A request is a send like a
// webhook (mail.ts), but it names a URL, has headers both ways, and every response goes to its
// sender, a streamed one in several parts.
//
// Code in the sandbox has two functions for them, which sandbox/src/guest/workflows/calls.js calls:
//
//   comet[Symbol.for('halley.request')]({ ...RequestOptions, key, context })
//       Sends it. onAnswer gets one or more `RequestAnswer`s.
//   comet[Symbol.for('halley.abort')](context)
//       Closes it, and onAnswer gets nothing more. Without a context, closes all requests.
import { ModelError } from '../errors.ts'
import { isPlainObject } from '../values/value.ts'
import type { SendError } from './mail.ts'

/** Names are in lower case. Each character stands for a byte. */
export type HeaderList = readonly (readonly [name: string, value: string])[]

export type RequestContent = {
  readonly url: string
  readonly headers: HeaderList
  readonly body?: Uint8Array
  /**
   * The Idempotency-Key, unless the headers have one: up to 64 letters, digits, hyphens and
   * underscores. Default: the id of the send.
   */
  readonly key?: string
}

export type RequestOptions = RequestContent & { readonly method: string }

export type ResponseHead = {
  readonly status: number
  readonly statusText: string
  readonly headers: HeaderList
}

/** A response, or a part of a streamed one. */
export type ResponsePart = {
  /** In the first part, unless no response came. */
  readonly head?: ResponseHead
  /** Up to BODY_BYTES. */
  readonly body?: Uint8Array
  /** In the last part: why no response came, or why its body ends early. */
  readonly error?: SendError
  /**
   * In the first part: this answers a repetition, and does not tell whether an earlier attempt has
   * taken effect.
   */
  readonly isInDoubt?: true
  /** Further parts follow. */
  readonly more?: true
}

/** The argument of onAnswer. */
export type RequestAnswer = ResponsePart & { readonly kind: 'request'; readonly context?: unknown }

/** The size limit for the body of a request, and for that of a response. */
export const BODY_BYTES = 1024 * 1024

/** The size limit for a stream of events, in which each word of a model takes some 250 bytes. */
export const STREAM_BYTES = 8 * BODY_BYTES

/** The size limit for all headers of a request, and for those of a response. */
export const HEADERS_BYTES = 32 * 1024

const URL_CHARACTERS = 8_192

/** An encoded request or response, with its headers and its context. */
export const EXCHANGE_BYTES = BODY_BYTES + 256 * 1024

/** How long an attempt may take, unless its destination has a `timeout`. */
export const REQUEST_TIMEOUT_MS = 600_000

/**
 * The generated method of a class that answers HTTP (docs/build/classes.md). Its call may have
 * EXCHANGE_BYTES.
 */
export const HTTP_METHOD = 'http.onRequest'

export function headerOf(headers: HeaderList, name: string): string | undefined {
  return headers.find(([own]) => own === name)?.[1]
}

/** TRACE is missing on purpose: its response would show the credentials. */
export const REQUEST_METHODS = ['GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS']

/**
 * Checks what code in the sandbox, an import or another leader has given.
 * @throws ModelError SEND_INVALID, VALUE_TOO_LARGE
 */
export function requestContentOf(given: unknown): RequestContent {
  const { url, headers, body, key } = isPlainObject(given) ? given : ({} as Record<string, unknown>)
  const parsed = typeof url === 'string' && url.length <= URL_CHARACTERS ? URL.parse(url) : null
  if (
    parsed === null ||
    !/^https?:$/.test(parsed.protocol) ||
    parsed.username + parsed.password !== ''
  )
    throw invalid(
      `a request needs an HTTP URL without a user, of at most ${URL_CHARACTERS} characters`
    )
  if (!isHeaderList(headers))
    throw invalid(
      `the headers of a request have to be valid in HTTP, and take at most ${HEADERS_BYTES} bytes`
    )
  if (key !== undefined && !(typeof key === 'string' && /^[\w-]{1,64}$/.test(key)))
    throw invalid('the key of a request has up to 64 letters, digits, hyphens and underscores')
  if (body !== undefined && !(body instanceof Uint8Array))
    throw invalid('the body of a request is bytes')
  if (body !== undefined && body.length > BODY_BYTES)
    throw new ModelError(
      'VALUE_TOO_LARGE',
      `the body of a request takes ${body.length} bytes; at most ${BODY_BYTES} are allowed`
    )
  parsed.hash = ''
  return { url: parsed.href, headers, ...(body && { body }), ...(key && { key }) }
}

export function isHeaderList(given: unknown): given is HeaderList {
  const isHeader = (pair: unknown): boolean =>
    Array.isArray(pair) &&
    pair.length === 2 &&
    pair.every((text) => typeof text === 'string') &&
    /^[a-z0-9!#$%&'*+.^_`|~-]+$/.test(pair[0] as string) &&
    /^[\t -~\x80-\xff]*$/.test(pair[1] as string)
  return Array.isArray(given) && given.every(isHeader) && sizeOfHeaders(given) <= HEADERS_BYTES
}

/** The size of the headers as HTTP/1.1 writes them. */
export function sizeOfHeaders(headers: HeaderList): number {
  // Each header has four more bytes: the colon, the space and the line break (CR LF).
  return headers.reduce((sum, [name, value]) => sum + name.length + value.length + 4, 0)
}

function invalid(message: string): ModelError {
  return new ModelError('SEND_INVALID', message)
}
