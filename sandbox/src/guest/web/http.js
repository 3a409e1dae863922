// `Headers`, `Request` and `Response`, for a workflow's `fetch` and for a class that answers HTTP.
// They need blob.js and events.js.
import { Body, take } from './body.js'
import { encode } from './bytes.js'
import { Headers, TOKEN } from './headers.js'

/**
 * @typedef {{ method?: string, headers?: object, body?: {} | null, signal?: AbortSignal, redirect?:
 *   string }} RequestOptions
 */
/** @typedef {{ status?: number, statusText?: unknown, headers?: object }} ResponseOptions */

/**
 * @type {<Target extends object, Fields extends object>(object: Target, fields: Fields) => Target}
 */
const define = (object, fields) => {
  for (const [name, value] of Object.entries(fields))
    Object.defineProperty(object, name, { value, configurable: true })
  return object
}

export class Request extends Body {
  /**
   * @param {unknown} input
   * @param {RequestOptions} [options]
   */
  constructor(input, options) {
    const base = input instanceof Request ? input : undefined
    const { method: given = base?.method ?? 'GET', headers = base?.headers, body } = options ?? {}
    const { signal = base?.signal, redirect = base?.redirect ?? 'follow' } = options ?? {}
    const url = new URL(base?.url ?? `${input}`)
    if (url.username + url.password !== '')
      throw new TypeError('the URL of a request cannot have a user')
    if (!TOKEN.test(given) || /^(connect|trace|track)$/i.test(given))
      throw new TypeError(`${given} is not allowed as a method`)
    // The Fetch standard puts only these methods in capitals, and leaves `patch` as it is.
    const method = /^(delete|get|head|options|post|put)$/i.test(given) ? given.toUpperCase() : given
    const content = body ?? (base ? take(base, false) : null)
    if (content !== null && (method === 'GET' || method === 'HEAD'))
      throw new TypeError(`a request with the method ${method} has no body`)
    super(content, headers)
    define(this, {
      url: url.href,
      method,
      redirect,
      signal: signal ?? new AbortController().signal
    })
  }
  clone() {
    return new Request(this, { body: take(this, true) })
  }
}

const WITHOUT_BODY = [204, 205, 304]

export class Response extends Body {
  /**
   * @param {unknown} data
   * @param {ResponseOptions} [options]
   */
  static json(data, options) {
    const text = JSON.stringify(data)
    if (text === undefined) throw new TypeError('the value has no JSON form')
    const response = new Response(encode(text), options)
    if (!response.headers.has('content-type'))
      response.headers.set('content-type', 'application/json')
    return response
  }
  /** @param {unknown} url */
  static redirect(url, status = 302) {
    if (![301, 302, 303, 307, 308].includes(status))
      throw new RangeError(`${status} is not a redirect`)
    return new Response(null, { status, headers: { location: new URL(url).href } })
  }
  static error() {
    return define(new Response(), { status: 0, type: 'error' })
  }
  /**
   * @param {{} | null} body
   * @param {ResponseOptions} [options]
   */
  constructor(body = null, options = undefined) {
    const status = Math.trunc(options?.status ?? 200)
    const statusText = `${options?.statusText ?? ''}`
    if (!(status >= 200 && status <= 599))
      throw new RangeError('the status of a response is from 200 to 599')
    if (!/^[\t -~\x80-\xff]*$/.test(statusText))
      throw new TypeError('the statusText is not valid in HTTP')
    if (body !== null && WITHOUT_BODY.includes(status))
      throw new TypeError(`a response with the status ${status} has no body`)
    super(body, options?.headers)
    define(this, { status, statusText, url: '', type: 'default', redirected: false })
  }
  get ok() {
    return this.status >= 200 && this.status < 300
  }
  clone() {
    const { status, statusText, url, type, headers } = this
    return define(new Response(take(this, true), { headers }), { status, statusText, url, type })
  }
}

const globals = { Headers, Request, Response }
for (const [value, Class] of Object.entries(globals))
  Object.defineProperty(Class.prototype, Symbol.toStringTag, { value, configurable: true })

export default globals
