// Takes an HTTP request to an instance whose class has asked for that (docs/build/classes.md). It
// travels as a call, and so is a transaction.
//
// The gateway serves the response from the origin of the console and of the API. So the headers are
// filtered here, in both directions.

import { readAtMost } from '@halley/clock/streams'
import { HalleyError } from '@halley/local-client'
import { BODY_BYTES, HTTP_METHOD, isHeaderList, isPlainObject, type Value } from '@halley/model'
import type { Classes } from '../classes/api.ts'
import type { Catalog } from '../classes/catalog.ts'
import { takesCalls } from '../classes/record.ts'

/** Request headers that the instance does not see. Cookies belong to the origin, not to a class. */
const WITHHELD = /^(cookie2?|proxy-authorization|sec-websocket-.*|halley-.*)$/

/**
 * Response headers that are removed: those of the connection, and those that instruct a proxy, or a
 * browser about the whole origin.
 */
const DROPPED = new RegExp(
  `^(${[
    'connection|keep-alive|content-length|transfer-encoding|trailer|upgrade|proxy-.*|halley-.*|x-request-id',
    'x-accel-.*|x-sendfile|x-lighttpd-send-file',
    'set-cookie2?|set-login|clear-site-data|strict-transport-security|alt-svc|service-worker-allowed|use-as-dictionary',
    'nel|report-to|reporting-endpoints|accept-ch|origin-agent-cluster|access-control-allow-credentials'
  ].join('|')})$`
)

/**
 * This Content-Security-Policy gives a page an origin of its own, so that it can read neither the
 * console's storage nor its token.
 */
const SANDBOX = 'sandbox allow-scripts allow-forms allow-popups allow-modals allow-downloads'

function tooLarge(): HalleyError {
  return new HalleyError('VALUE_TOO_LARGE', 'the body or the headers of the request are too large')
}

export function httpCalls(catalog: Catalog, call: Classes['call']): Classes['fetch'] {
  return async (name, id, request, options) => {
    const { url, method } = request
    const headers = [...request.headers].filter(([header]) => !WITHHELD.test(header))
    const record = await catalog.find(name)
    // Anybody may ask, so the answer does not tell which other classes exist.
    if (!takesCalls(record) || !record.methods.some((one) => one.name === HTTP_METHOD))
      throw new HalleyError(
        'CLASS_UNKNOWN',
        'no class of this name answers HTTP; it needs static http = http()'
      )
    if (!isHeaderList(headers)) throw tooLarge()
    const body = new Uint8Array(
      request.body ? await readAtMost(request.body, BODY_BYTES, tooLarge) : []
    )
    const given = { url, method, headers, ...(body.length > 0 && { body }) }
    return responseOf((await call(name, id, HTTP_METHOD, [given], options)).value)
  }
}

function responseOf(value: Value): Response {
  const { status, headers, body } = isPlainObject(value) ? value : ({} as Record<string, unknown>)
  const isStatus = typeof status === 'number' && status >= 200 && status <= 599
  if (!isStatus || !isHeaderList(headers) || !(body instanceof Uint8Array))
    throw new HalleyError(
      'VALUE_INVALID',
      'onRequest() has returned a status or headers that HTTP does not allow'
    )
  const kept = new Headers(
    headers.flatMap(([name, text]) =>
      DROPPED.test(name) ? [] : [[name, text] as [string, string]]
    )
  )
  // The class's own policy cannot weaken the sandbox, because a browser enforces each of several
  // policies.
  const policy = kept.get('content-security-policy')
  kept.set('content-security-policy', policy === null ? SANDBOX : `${SANDBOX}, ${policy}`)
  kept.set('x-content-type-options', 'nosniff')
  const hasBody = body.length > 0 && ![204, 205, 304].includes(status)
  return new Response(hasBody ? body.slice() : null, { status, headers: kept })
}
