// Errors that the gateway itself raises, rather than the node. The codes are stable, because
// clients switch on them.

import { CodedError, type FailureCode } from '@halley/model'
import type { Versioned } from '../parsing/tags.ts'

/**
 * docs/reference/errors.md is generated from this table. statuses.ts has the HTTP statuses,
 * together with those of the node's codes.
 */
export const GATEWAY_ERRORS = {
  ROUTE_UNKNOWN: {
    means: 'the gateway has no such path',
    advice: 'A key in a path must be percent-encoded.'
  },
  TRACKER_ABSENT: {
    means: 'the node is not a BitTorrent gateway',
    advice: 'Ask a node that was started with `--tracker` or `--bittorrent`.'
  },
  HOST_FOREIGN: {
    means:
      'the Host header names neither this machine nor a name given with `--http-host`; details: host',
    advice:
      'Use the node’s IP address, or start it with `--tokens` or `--http-host`. Behind a proxy, this applies to `X-Forwarded-Host` too.'
  },
  ORIGIN_FOREIGN: {
    means: 'a web page sent the request, and the node does not allow its origin; details: origin',
    advice: 'If the page is your own, start the node with `--allow-origin`.'
  },
  TOKEN_INVALID: {
    means: 'the request has no token, or one that the node does not know',
    advice:
      'Commands take the token from `--token` or `HALLEY_TOKEN`. Removing a token or lowering its scope ends the watches, waiting requests and WebSockets that it no longer allows, but writes in flight are answered.'
  },
  RIGHT_MISSING: {
    means: 'the token does not allow this request; details: right, needed',
    advice: 'Use a token with the scope in `needed`.'
  },
  ADMIN_ONLY: {
    means: 'the node was started with `--http-admin`, and serves this request only there',
    advice: 'Use the address given with `--http-admin`.'
  },
  CONNECTIONS_FULL: {
    means: 'too many clients are connected to the node; details: allowed, retryAfterMs',
    advice: 'Reuse connections, or raise `--http-connections`.'
  },
  ROOMS_EXCEEDED: {
    means: 'the client has joined as many rooms as one WebSocket may; details: allowed',
    advice: 'Leave the rooms that you no longer need, or use a second client.'
  },
  METHOD_NOT_ALLOWED: {
    means: 'the path takes other methods; details: allowed'
  },
  URL_INVALID: {
    means: 'the path or the query has a malformed percent-encoding',
    advice: 'Encode the key with `encodeURIComponent`, or your language’s equivalent.'
  },
  JSON_INVALID: {
    means:
      'the text is not JSON, or reading it would lose something: it repeats a name, or has a number that would be rounded'
  },
  MEDIA_TYPE_UNSUPPORTED: {
    means: 'the body is neither JSON nor JavaScript, is compressed, or is not UTF-8',
    advice: 'Send `Content-Type: application/json`, or `text/javascript` for code.'
  },
  BODY_TOO_LARGE: {
    means: 'the body is larger than its route accepts; details: allowed (bytes)',
    advice: 'Split the value over several objects, or the arguments over several calls.'
  },
  KEY_TOO_LARGE: {
    means: 'the key is longer than the limit; details: used, allowed (bytes)',
    advice: 'Use a shorter key, such as a hash of the long one.'
  },
  HEADERS_TOO_LARGE: {
    means:
      'the request line and the headers are larger than the limit; details: allowed (bytes together)'
  },
  REQUEST_SLOW: {
    means: 'the request did not arrive in time; details: allowed (milliseconds)'
  },
  HTTP_INVALID: {
    means:
      'the bytes on the connection are not valid HTTP/1.1, such as a request with two `Host` headers'
  },
  CODING_UNSUPPORTED: {
    means: 'the request has a `Transfer-Encoding` besides `chunked`, such as `gzip`'
  },
  INTERNAL: {
    means: 'an unexpected error in the node',
    advice: 'Please report it, with the log of the node.'
  },
  PORT_IN_USE: {
    means: 'another process listens on the address; details: address'
  },
  TOKENS_INVALID: {
    means:
      'the file of `--tokens` cannot be read, or has a line without a scope and a token; details: file'
  },
  PAGE_OPTIONS_INVALID: {
    means:
      'the file of `--page-options` cannot be read, names no `nodes`, or has a token that is not for visitors; details: file'
  },
  CERTIFICATE_INVALID: {
    means:
      'the files of `--tls-cert` and `--tls-key` cannot be read, or do not contain a certificate and its private key; details: file',
    advice: 'Both must be PEM, and the key must have no passphrase.'
  },
  LISTEN_FAILED: {
    means: 'the node cannot listen on the address; details: address'
  }
} as const

export type GatewayErrorCode = keyof typeof GATEWAY_ERRORS | Extract<FailureCode, 'NOT_FOUND'>

export class GatewayError extends CodedError<GatewayErrorCode> {
  override name = 'GatewayError'
}

export class ObjectNotFound extends GatewayError {
  /**
   * The read that found nothing. A client can send its context with the put that creates the
   * object.
   */
  readonly read: Versioned | undefined

  constructor(key: string, { what = 'object', read }: { what?: string; read?: Versioned } = {}) {
    const details = read?.revision === undefined ? {} : { revision: read.revision }
    super('NOT_FOUND', `there is no ${what} under ${JSON.stringify(key)}`, details)
    this.read = read
  }
}
