// `fetch`, for workflows. It needs http.js, and the function `halley.fetch` of the workflow engine,
// which performs the request as a step.
//
// The node refuses a request that exceeds a limit by failing the whole event. So the limits are
// checked here first, where code can catch the error.
/** @import { SourceController } from '../streams/types.js' */
/** @import { RequestOptions } from './http.js' */

/** @typedef {Uint8Array | { error?: unknown }} Part bytes of a body, or its end */

const METHODS = ['GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS']
const [BODY_BYTES, HEADERS_BYTES, URL_CHARACTERS] = [1024 * 1024, 32 * 1024, 8192]

/**
 * As in Node.js, this is a TypeError whose cause has a code. SDKs look for these.
 * @param {CodedFailure} failure
 */
const failed = ({ code, message }) =>
  Object.assign(
    new TypeError(`fetch failed: ${message}`, {
      cause: Object.assign(new Error(message), { code })
    }),
    { code }
  )

/**
 * @param {string} code
 * @param {string} message
 */
const refuse = (code, message) => {
  throw failed({ code, message })
}

/**
 * Reads the request's body, and checks the request against the node's limits.
 * @param {Request} request
 * @returns {Promise<HttpRequest>}
 */
const optionsOf = async (request) => {
  const url = request.url.replace(/#.*/s, '')
  const method = request.method.toUpperCase()
  const headers = [...request.headers]
  const body = await request.bytes()
  if (!/^https?:/.test(url) || url.length > URL_CHARACTERS)
    refuse('SEND_INVALID', `it needs an HTTP URL of at most ${URL_CHARACTERS} characters`)
  if (!METHODS.includes(method))
    refuse('SEND_INVALID', `the method is one of ${METHODS.join(', ')}`)
  // Each header takes four more bytes, for `: ` and the line end.
  const size = headers.reduce((sum, [name, value]) => sum + name.length + value.length + 4, 0)
  if (size > HEADERS_BYTES || headers.some(([, value]) => /[^\t -~\x80-\xff]/.test(value)))
    refuse(
      'SEND_INVALID',
      `the headers may take ${HEADERS_BYTES} bytes, without control characters`
    )
  if (body.length > BODY_BYTES)
    refuse(
      'VALUE_TOO_LARGE',
      `the body takes ${body.length} bytes; at most ${BODY_BYTES} are allowed`
    )
  return { url, method, headers, ...(body.length > 0 && { body }) }
}

/**
 * The stream of a response's body. Bytes that have arrived are read before a later error, however
 * late code begins to read.
 * @param {() => void} stop aborts the request, when code cancels the stream
 */
const streamOf = (stop) => {
  /** @type {Part[]} */
  const parts = []
  /** @type {(value?: unknown) => void} */
  let wake = () => undefined
  /** @param {SourceController} controller */
  const pull = async (controller) => {
    while (parts.length === 0) await new Promise((resolve) => (wake = resolve))
    const part = /** @type {Part} */ (parts.shift())
    if (part instanceof Uint8Array) controller.enqueue(part)
    else if ('error' in part) controller.error(part.error)
    else {
      controller.close()
      controller.byobRequest?.respond(0)
    }
  }
  /** @param {Part} part */
  const add = (part) => {
    parts.push(part)
    wake()
  }
  /** @param {unknown} error */
  const fail = (error) => {
    parts.length = 0
    add({ error })
  }
  return { stream: new ReadableStream({ type: 'bytes', pull, cancel: stop }), add, fail }
}

/**
 * @param {unknown} input
 * @param {RequestOptions} [init]
 */
async function fetch(input, init) {
  const engine = /** @type {{ '@halley.fetch'?: () => PerformRequest }} */ (globalThis)
  const perform = engine[Symbol.for('halley.fetch')]?.()
  if (perform === undefined) {
    const message =
      'a method is a transaction, and cannot wait for fetch(); start a workflow, or use comet.webhook'
    throw Object.assign(new TypeError(message), { code: 'IMPURE' })
  }
  const request = new Request(input, init)
  const { signal } = request
  signal.throwIfAborted()
  const options = await optionsOf(request)
  signal.throwIfAborted()
  const { promise, resolve, reject } = Promise.withResolvers()
  /** @type {ReturnType<typeof streamOf> | undefined} */
  let body
  let isOpen = true
  const stop = () => {
    if (isOpen) abort()
    isOpen = false
    signal.removeEventListener('abort', onAbort)
  }
  const onAbort = () => {
    stop()
    if (body === undefined) reject(signal.reason)
    else body.fail(signal.reason)
  }
  /** @param {NonNullable<HttpResponsePart['head']>} head */
  const begin = ({ status, statusText, headers }) => {
    body = streamOf(stop)
    if (request.redirect === 'error' && status >= 300 && status < 400 && status !== 304) {
      stop()
      return reject(failed({ code: 'FETCH_FAILED', message: 'the response is a redirect' }))
    }
    const hasBody = options.method !== 'HEAD' && ![204, 205, 304].includes(status)
    const response = new Response(hasBody ? body.stream : null, { headers })
    for (const [name, value] of Object.entries({
      status,
      statusText,
      url: options.url,
      type: 'basic'
    }))
      Object.defineProperty(response, name, { value })
    resolve(response)
  }
  // The engine calls back for each part of the response. The first has `head`, unless the request
  // has failed, and all but the last have `more`.
  const abort = perform(options, ({ head, body: bytes, error, more }) => {
    isOpen = more === true
    if (!isOpen) stop()
    if (head !== undefined) begin(head)
    if (body === undefined) return reject(failed(/** @type {CodedFailure} */ (error)))
    // Code may change the bytes that it reads, and the workflow engine may yet store them, so code
    // gets a copy.
    if (bytes !== undefined) body.add(bytes.slice())
    if (!more) body.add(error === undefined ? {} : { error: failed(error) })
  })
  signal.addEventListener('abort', onAbort)
  return promise
}

export default { fetch }
