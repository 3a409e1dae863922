// Refuses the requests that Node's parser accepts although RFC 9112 does not. A proxy may take such
// a request to be for another host, or to have another body.
import type { IncomingMessage } from 'node:http'
import { GatewayError } from '../errors/errors.ts'

/** The characters of a host and a port in RFC 3986. */
const HOST = /^[\w.~%!$&'()*+,;=:[\]-]*$/

/** Why the request has to be refused, if at all. Its connection must then be closed. */
export function framingError({
  headers,
  rawHeaders,
  httpVersion
}: IncomingMessage): GatewayError | undefined {
  // Section 3.2. `headers` has only the first Host.
  const hosts = rawHeaders.filter((text, at) => at % 2 === 0 && /^host$/i.test(text))
  if (hosts.length > 1)
    return new GatewayError('HTTP_INVALID', 'the request has more than one Host header')
  if (!HOST.test(headers.host ?? ''))
    return new GatewayError('HTTP_INVALID', 'the Host header is malformed')
  // Section 6.1.
  const coding = headers['transfer-encoding']
  if (coding === undefined) return undefined
  if (httpVersion === '1.0')
    return new GatewayError('HTTP_INVALID', 'HTTP/1.0 has no Transfer-Encoding')
  if (/^chunked$/i.test(coding)) return undefined
  // Section 6.3: without a final `chunked`, the length of the body is unknown.
  if (!/,\s*chunked$/i.test(coding))
    return new GatewayError(
      'HTTP_INVALID',
      'the Transfer-Encoding of a request has to end with "chunked"'
    )
  return new GatewayError(
    'CODING_UNSUPPORTED',
    'this node decodes no Transfer-Encoding but "chunked"'
  )
}
