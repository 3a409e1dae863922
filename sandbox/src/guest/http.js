// `Headers`, `Request` and `Response`, for a workflow's `fetch` and for a class that answers HTTP. They need blob.js and events.js.
'use strict'
;({ host, streams }) => {
  const BYTES = Symbol.for('halley.bytes')
  const PARSED = Symbol.for('halley.parsed')
  const TOKEN = /^[\w!#$%&'*+.^`|~-]+$/

  const encode = (text) => new TextEncoder().encode(text)
  const decode = (bytes) => new TextDecoder().decode(bytes)
  const joined = (parts) => new Blob(parts)[BYTES]

  // ── headers ──

  const nameOf = (name) => {
    if (!TOKEN.test(`${name}`)) throw new TypeError(`"${name}" is not the name of a header`)
    return `${name}`.toLowerCase()
  }

  const trimmed = (name, value) => {
    // Without the lookbehind, a run of spaces inside the value would take quadratic time.
    const text = `${value}`.replace(/^[\t\n\r ]+|(?<![\t\n\r ])[\t\n\r ]+$/g, '')
    if (/[\0\n\r\u0100-\uffff]/.test(text))
      throw new TypeError(`the header ${name} has a character that HTTP does not allow`)
    return text
  }

  class Headers {
    /** The values of each name. */
    #values = new Map()
    constructor(given = {}) {
      if (Object(given) !== given) throw new TypeError('headers are an object, or a list of pairs')
      for (const pair of given[Symbol.iterator] ? given : Object.entries(given)) {
        const parts = typeof pair === 'string' ? [] : [...pair]
        if (parts.length !== 2) throw new TypeError('a header is a pair of a name and a value')
        this.append(parts[0], parts[1])
      }
    }
    append(name, value) {
      const key = nameOf(name)
      const text = trimmed(key, value)
      if (this.#values.has(key)) this.#values.get(key).push(text)
      else this.#values.set(key, [text])
    }
    set(name, value) {
      this.#values.set(nameOf(name), [trimmed(name, value)])
    }
    delete(name) {
      this.#values.delete(nameOf(name))
    }
    get(name) {
      const key = nameOf(name)
      return this.#values.get(key)?.join(key === 'cookie' ? '; ' : ', ') ?? null
    }
    getSetCookie() {
      return [...(this.#values.get('set-cookie') ?? [])]
    }
    has(name) {
      return this.#values.has(nameOf(name))
    }
    forEach(visit, self) {
      for (const [name, value] of this) visit.call(self, value, name, this)
    }
    entries() {
      const pairsOf = (name) =>
        (name === 'set-cookie' ? this.getSetCookie() : [this.get(name)]).map((value) => [name, value])
      return [...this.#values.keys()].sort().flatMap(pairsOf).values()
    }
    keys() {
      return this.entries().map(([name]) => name)
    }
    values() {
      return this.entries().map(([, value]) => value)
    }
    [Symbol.iterator]() {
      return this.entries()
    }
  }

  // ── forms ──

  const ESCAPES = { '\n': '%0A', '\r': '%0D', '"': '%22' }
  const quoted = (text) => `"${text.replace(/[\n\r"]/g, (one) => ESCAPES[one])}"`
  const withCrlf = (text) => text.replace(/\r\n?|\n/g, '\r\n')

  /** The boundary derives from the content, so a replay makes the same bytes, and no content contains it. */
  const multipart = (form) => {
    const parts = [...form].map(([name, value]) => {
      const head = `Content-Disposition: form-data; name=${quoted(withCrlf(name))}`
      if (typeof value === 'string') return joined([`${head}\r\n\r\n${withCrlf(value)}\r\n`])
      const type = value.type || 'application/octet-stream'
      return joined([
        `${head}; filename=${quoted(value.name)}\r\nContent-Type: ${type}\r\n\r\n`,
        value,
        '\r\n'
      ])
    })
    const boundary = `----halley-${comet.hash(joined(parts)).slice(0, 32)}`
    const bytes = joined([...parts.flatMap((part) => [`--${boundary}\r\n`, part]), `--${boundary}--\r\n`])
    return [bytes, `multipart/form-data; boundary=${boundary}`]
  }

  const formOf = (body, type) => {
    if (/^application\/x-www-form-urlencoded\b/i.test(type))
      return FormData[PARSED](host('parseUrlencoded', decode(body)))
    if (!/^multipart\/form-data\b.*;\s*boundary=/is.test(type))
      throw new TypeError('the Content-Type is not that of a form')
    const fields = host('parseMultipart', type, body)
    if (fields === null) throw new TypeError('the body is not a valid form')
    const lastModified = fields[1].some(Array.isArray) ? Date.now() : undefined
    const fileOf = ([name, type, start, end]) =>
      new File([body.subarray(start, end)], name, { type, lastModified })
    return FormData[PARSED](fields, fileOf)
  }

  // ── bodies ──

  /** The bytes or the stream of a body, and its default Content-Type. */
  const extract = (body) => {
    if (body instanceof Blob) return [body[BYTES].slice(), body.type]
    if (body instanceof FormData) return multipart(body)
    if (body instanceof URLSearchParams)
      return [encode(`${body}`), 'application/x-www-form-urlencoded;charset=UTF-8']
    if (ArrayBuffer.isView(body) || body instanceof ArrayBuffer) return [joined([body])]
    if (body instanceof ReadableStream) {
      if (body.locked || streams.isDisturbed(body)) throw new TypeError('the stream has been read already')
      return [body]
    }
    return body[Symbol.asyncIterator]
      ? [ReadableStream.from(body)]
      : [encode(`${body}`), 'text/plain;charset=UTF-8']
  }

  /** Takes the content out of a request or a response. With `isCopy`, that keeps one, too. */
  let take

  class Body {
    /** Null, bytes or a stream. Bytes become a stream only if code asks for one. */
    #content = null
    #isUsed = false
    #headers
    static {
      take = (body, isCopy) => {
        const content = body.#content
        const isStream = content instanceof ReadableStream
        if (body.bodyUsed || (isStream && content.locked))
          throw new TypeError('the body has been read already')
        if (!isCopy) body.#isUsed = content !== null
        if (!isCopy || !isStream) return isCopy && content ? content.slice() : content
        const [kept, copy] = content.tee()
        body.#content = kept
        return copy
      }
    }
    constructor(body, headers) {
      this.#headers = new Headers(headers)
      if (body === undefined || body === null) return
      const [content, type] = extract(body)
      this.#content = content
      if (type && !this.#headers.has('content-type')) this.#headers.set('content-type', type)
    }
    get headers() {
      return this.#headers
    }
    get body() {
      const content = this.#content
      if (content instanceof Uint8Array) {
        this.#content = streams.ofBytes(this.#isUsed ? new Uint8Array() : content)
        if (this.#isUsed) this.#content.getReader()
      }
      return this.#content
    }
    get bodyUsed() {
      return this.#isUsed || (this.#content instanceof ReadableStream && streams.isDisturbed(this.#content))
    }
    async bytes() {
      const content = take(this, false)
      if (!(content instanceof ReadableStream)) return content ?? new Uint8Array()
      const [reader, chunks] = [content.getReader(), []]
      for (let read = await reader.read(); !read.done; read = await reader.read()) {
        if (!(read.value instanceof Uint8Array)) throw new TypeError('the chunks of a body have to be bytes')
        chunks.push(read.value)
      }
      return joined(chunks)
    }
    async arrayBuffer() {
      return (await this.bytes()).slice().buffer
    }
    async text() {
      return decode(await this.bytes())
    }
    async json() {
      return JSON.parse(await this.text())
    }
    async blob() {
      const type = this.#headers.get('content-type')?.replace(/;\s+/g, ';')
      return new Blob([await this.bytes()], { type })
    }
    async formData() {
      return formOf(await this.bytes(), this.#headers.get('content-type') ?? '')
    }
  }

  const define = (object, fields) => {
    for (const [name, value] of Object.entries(fields))
      Object.defineProperty(object, name, { value, configurable: true })
    return object
  }

  class Request extends Body {
    constructor(input, options) {
      const base = input instanceof Request ? input : undefined
      const { method: given = base?.method ?? 'GET', headers = base?.headers, body } = options ?? {}
      const { signal = base?.signal, redirect = base?.redirect ?? 'follow' } = options ?? {}
      const url = new URL(base?.url ?? `${input}`)
      if (url.username + url.password !== '') throw new TypeError('the URL of a request cannot have a user')
      if (!TOKEN.test(given) || /^(connect|trace|track)$/i.test(given))
        throw new TypeError(`${given} is not allowed as a method`)
      const method = /^(delete|get|head|options|post|put)$/i.test(given) ? given.toUpperCase() : given
      const content = body ?? (base ? take(base, false) : null)
      if (content !== null && (method === 'GET' || method === 'HEAD'))
        throw new TypeError(`a request with the method ${method} has no body`)
      super(content, headers)
      define(this, { url: url.href, method, redirect, signal: signal ?? new AbortController().signal })
    }
    clone() {
      return new Request(this, { body: take(this, true) })
    }
  }

  const WITHOUT_BODY = [204, 205, 304]

  class Response extends Body {
    static json(data, options) {
      const text = JSON.stringify(data)
      if (text === undefined) throw new TypeError('the value has no JSON form')
      const response = new Response(encode(text), options)
      if (!response.headers.has('content-type')) response.headers.set('content-type', 'application/json')
      return response
    }
    static redirect(url, status = 302) {
      if (![301, 302, 303, 307, 308].includes(status)) throw new RangeError(`${status} is not a redirect`)
      return new Response(null, { status, headers: { location: new URL(url).href } })
    }
    static error() {
      return define(new Response(), { status: 0, type: 'error' })
    }
    constructor(body = null, options = undefined) {
      const status = Math.trunc(options?.status ?? 200)
      const statusText = `${options?.statusText ?? ''}`
      if (!(status >= 200 && status <= 599))
        throw new RangeError('the status of a response is from 200 to 599')
      if (!/^[\t -~\x80-\xff]*$/.test(statusText)) throw new TypeError('the statusText is not valid in HTTP')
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
  return globals
}
