// The web globals that handlers can use, as source code that runs inside the interpreter: `console`, `URL`, `TextEncoder` and others. Each
// group is installed only for code that mentions one of its names, so other objects pay nothing. They are ordinary writable globals, which
// code may replace or shadow.
//
// A group's source is the body of a function that gets the bootstrap's services:
//
//   host(operation, ...operands)   runs one of the host's implementations (operations.ts)
//   log(line)                      adds a line to the event's log
//   random(caller, length)         unguessable bytes
//   failure(name, message)         an error with the name of a DOMException
//
// Unlike the bootstrap, this code has no more rights than the object's own, and need not guard against replaced built-ins.

const CONSOLE = `
  const quoted = (text) => "'" + JSON.stringify(text).slice(1, -1).replaceAll('\\\\"', '"') + "'"
  const listed = (open, items, size, show, close) => {
    const shown = items.slice(0, 50).map(show)
    if (size > 50) shown.push('… ' + (size - 50) + ' more')
    return size === 0 ? open + close : open + ' ' + shown.join(', ') + ' ' + close
  }
  const inspect = (value, parents) => {
    if (typeof value === 'string') return parents.length === 0 ? value : quoted(value)
    if (typeof value === 'bigint') return value + 'n'
    if (typeof value === 'function') return '[Function: ' + (value.name || 'anonymous') + ']'
    if (typeof value !== 'object' || value === null) return String(value)
    if (value instanceof Error) return (value + '\\n' + (value.stack ?? '')).split('\\n').filter((line) => line && !line.includes('(sandbox')).join('\\n')
    if (value instanceof RegExp) return String(value)
    if (value instanceof Date || value[Symbol.toStringTag]?.startsWith?.('URL')) return value.toJSON?.() ?? String(value)
    if (parents.includes(value)) return '[Circular]'
    if (parents.length > 2) return Array.isArray(value) ? '[Array]' : '[Object]'
    const path = [...parents, value]
    const show = (item) => inspect(item, path)
    if (Array.isArray(value)) return listed('[', value, value.length, show, ']')
    const kind = value[Symbol.toStringTag]
    if (value instanceof Map) return listed('Map {', value.entries().take(50).toArray(), value.size, ([key, item]) => show(key) + ' => ' + show(item), '}')
    if (value instanceof Set || (ArrayBuffer.isView(value) && 'length' in value))
      return listed(kind + ' [', value.values().take(50).toArray(), value.size ?? value.length, show, ']')
    const keys = Object.keys(value)
    return listed(typeof kind === 'string' ? kind + ' {' : '{', keys, keys.length, (key) => (/^[\\w$]+$/.test(key) ? key : quoted(key)) + ': ' + show(value[key]), '}')
  }
  const SPECIFIERS = { s: (value) => inspect(value, []), d: parseInt, i: parseInt, f: parseFloat, j: JSON.stringify, c: () => '' }
  const print = (...parts) => {
    const rest = parts.slice(1)
    const fill = (all, letter) => letter === '%' ? '%' : rest.length === 0 ? all : (SPECIFIERS[letter] ?? SPECIFIERS.s)(rest.shift())
    const first = typeof parts[0] === 'string' && rest.length > 0 ? [parts[0].replace(/%([sdifjoOc%])/g, fill)] : parts.slice(0, 1)
    log([...first, ...rest].map((part) => inspect(part, [])).join(' '))
  }
  const counts = new Map()
  const ignore = () => {}
  return { console: {
    log: print, info: print, warn: print, error: print, debug: print, dirxml: print, group: print, groupCollapsed: print,
    dir: (value) => print(value),
    table: (value) => print(value),
    trace: (...parts) => print(...parts, Object.assign(new Error(), { name: 'Trace' })),
    assert: (holds, ...parts) => { if (!holds) print('Assertion failed' + (parts.length === 0 ? '' : ':'), ...parts) },
    count: (label = 'default') => print(label + ':', counts.set(label, (counts.get(label) ?? 0) + 1).get(label)),
    countReset: (label = 'default') => { counts.delete(label) },
    // The clock stands still during an event.
    time: ignore, timeLog: ignore, timeEnd: ignore, groupEnd: ignore, clear: ignore
  } }`

const BASE64 = `
  const convert = (name, data) => {
    if (data.length === 0) throw new TypeError(name + '() needs an argument')
    const result = host(name, \`\${data[0]}\`.toWellFormed())
    if (result === null) throw failure('InvalidCharacterError', name + (name === 'atob' ? '() got invalid base64' : '() takes only Latin-1 characters'))
    return result
  }
  return { atob: (...data) => convert('atob', data), btoa: (...data) => convert('btoa', data) }`

const ENCODING = `
  class TextEncoder {
    get encoding () { return 'utf-8' }
    encode (text = '') { return host('encode', \`\${text}\`.toWellFormed()) }
    encodeInto (text, target) {
      if (!(target instanceof Uint8Array)) throw new TypeError('encodeInto() needs a Uint8Array')
      const [read, bytes] = host('encodeInto', \`\${text}\`.toWellFormed(), target.length)
      target.set(bytes)
      return { read, written: bytes.length }
    }
  }
  const bytesOf = (input) => {
    if (ArrayBuffer.isView(input)) return new Uint8Array(input.buffer, input.byteOffset, input.byteLength)
    if (input instanceof ArrayBuffer) return new Uint8Array(input)
    throw new TypeError('decode() needs an ArrayBuffer or a view of one')
  }
  const NONE = new Uint8Array()
  class TextDecoder {
    #encoding; #fatal; #ignoreBOM; #rest = NONE; #hasBegun = false
    constructor (label = 'utf-8', options) {
      this.#encoding = label === 'utf-8' ? label : host('encoding', \`\${label}\`.toWellFormed())
      if (this.#encoding === null) throw new RangeError('TextDecoder reads UTF-8 and UTF-16LE, but not ' + label)
      this.#fatal = Boolean(options?.fatal)
      this.#ignoreBOM = Boolean(options?.ignoreBOM)
    }
    get encoding () { return this.#encoding }
    get fatal () { return this.#fatal }
    get ignoreBOM () { return this.#ignoreBOM }
    decode (input = NONE, options) {
      const chunk = bytesOf(input)
      const bytes = new Uint8Array(this.#rest.length + chunk.length)
      bytes.set(this.#rest)
      bytes.set(chunk, this.#rest.length)
      const isStream = Boolean(options?.stream)
      const keepsBOM = this.#ignoreBOM || this.#hasBegun
      const decoded = host('decode', bytes, this.#encoding, this.#fatal, isStream)
      this.#rest = decoded === null ? NONE : bytes.slice(decoded[1])
      this.#hasBegun = isStream && decoded !== null && (this.#hasBegun || decoded[0] !== '')
      if (decoded === null) throw new TypeError('the bytes are not valid ' + this.#encoding)
      return !keepsBOM && decoded[0][0] === '\\ufeff' ? decoded[0].slice(1) : decoded[0]
    }
  }
  return { TextEncoder, TextDecoder }`

const URLS = `
  const text = (value) => \`\${value}\`.toWellFormed()
  let link, setPairs
  class URLSearchParams {
    #pairs; #changed
    static {
      link = (params, changed) => { params.#changed = changed; return params }
      setPairs = (params, query) => { params.#pairs = query === '' ? [] : host('parseQuery', query) }
    }
    constructor (init = '') {
      if (Object(init) !== init) setPairs(this, text(init))
      else this.#pairs = Array.from(init[Symbol.iterator] ? init : Object.entries(init), (pair) => {
        const parts = Object(pair) === pair ? [...pair].map(text) : []
        if (parts.length !== 2) throw new TypeError('each pair must have a name and a value')
        return parts
      })
    }
    #become (pairs) { this.#pairs = pairs; this.#changed?.(this.toString()) }
    #matching (name, value) {
      const [key, wanted] = [text(name), value === undefined ? value : text(value)]
      return (pair) => pair[0] === key && (wanted === undefined || pair[1] === wanted)
    }
    get size () { return this.#pairs.length }
    append (name, value) { this.#pairs.push([text(name), text(value)]); this.#become(this.#pairs) }
    delete (name, value) { const matches = this.#matching(name, value); this.#become(this.#pairs.filter((pair) => !matches(pair))) }
    get (name) { return this.#pairs.find(this.#matching(name))?.[1] ?? null }
    getAll (name) { return this.#pairs.filter(this.#matching(name)).map((pair) => pair[1]) }
    has (name, value) { return this.#pairs.some(this.#matching(name, value)) }
    set (name, value) {
      const matches = this.#matching(name)
      const first = this.#pairs.find(matches)
      if (first === undefined) return this.append(name, value)
      first[1] = text(value)
      this.#become(this.#pairs.filter((pair) => pair === first || !matches(pair)))
    }
    sort () { this.#become(this.#pairs.sort((a, b) => (a[0] > b[0]) - (a[0] < b[0]))) }
    forEach (visit, self) { for (const [name, value] of this) visit.call(self, value, name, this) }
    * entries () { for (let index = 0; index < this.#pairs.length; index++) yield [...this.#pairs[index]] }
    * keys () { for (const pair of this) yield pair[0] }
    * values () { for (const pair of this) yield pair[1] }
    [Symbol.iterator] () { return this.entries() }
    toString () { return host('writeQuery', this.#pairs) }
    get [Symbol.toStringTag] () { return 'URLSearchParams' }
  }
  const parse = (url, base) => host('parseUrl', text(url), base === undefined ? null : text(base))
  const valid = (parts) => {
    if (parts === null) throw Object.assign(new TypeError('Invalid URL'), { code: 'ERR_INVALID_URL' })
    return parts
  }
  class URL {
    #parts; #params
    static {
      for (const name of ['href', 'origin', 'protocol', 'username', 'password', 'host', 'hostname', 'port', 'pathname', 'search', 'hash'])
        Object.defineProperty(this.prototype, name, {
          configurable: true,
          enumerable: true,
          get () { return this.#parts[name] },
          set: name === 'origin' ? undefined : function (value) {
            this.#set(name, text(value))
            if (this.#params && (name === 'href' || name === 'search')) setPairs(this.#params, this.#parts.search)
          }
        })
    }
    static canParse (url, base) { return parse(url, base) !== null }
    static parse (url, base) { return URL.canParse(url, base) ? new URL(url, base) : null }
    constructor (url, base) { this.#parts = valid(parse(url, base)) }
    #set (name, value) { this.#parts = valid(host('changeUrl', this.#parts.href, name, value)) }
    get searchParams () { return this.#params ??= link(new URLSearchParams(this.#parts.search), (query) => this.#set('search', query)) }
    toString () { return this.#parts.href }
    toJSON () { return this.#parts.href }
    get [Symbol.toStringTag] () { return 'URL' }
  }
  return { URL, URLSearchParams }`

const CLONE = `
  const ERRORS = { __proto__: null, EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError }
  const refuse = (what) => { throw failure('DataCloneError', what + ' cannot be cloned') }
  const shell = (value, copies) => {
    if (Array.isArray(value)) return new Array(value.length)
    if (value instanceof Date) return new Date(value.getTime())
    if (value instanceof RegExp) return new RegExp(value.source, value.flags)
    if (value instanceof Map) return new Map()
    if (value instanceof Set) return new Set()
    if (value instanceof ArrayBuffer) return value.slice(0)
    if (value instanceof Error) return Object.defineProperty(new (ERRORS[value.name] ?? Error)(value.message), 'stack', { value: value.stack })
    if (ArrayBuffer.isView(value))
      return new globalThis[value[Symbol.toStringTag]](clone(value.buffer, copies), value.byteOffset, value.length ?? value.byteLength)
    if ([Boolean, Number, String, BigInt].some((kind) => value instanceof kind)) return Object(value.valueOf())
    return value[Symbol.toStringTag] === undefined ? {} : refuse('a ' + value[Symbol.toStringTag])
  }
  const clone = (value, copies) => {
    if (typeof value !== 'object') return typeof value === 'function' || typeof value === 'symbol' ? refuse('a ' + typeof value) : value
    if (value === null) return value
    if (copies.has(value)) return copies.get(value)
    const isPlain = Object.getPrototypeOf(value) === Object.prototype
    const copy = isPlain ? {} : shell(value, copies)
    copies.set(value, copy)
    if (isPlain || Array.isArray(copy) || Object.getPrototypeOf(copy) === Object.prototype)
      for (const key of Object.keys(value)) {
        if (key === '__proto__') Object.defineProperty(copy, key, { writable: true, enumerable: true, configurable: true })
        copy[key] = clone(value[key], copies)
      }
    else if (copy instanceof Map) for (const [key, item] of [...value]) copy.set(clone(key, copies), clone(item, copies))
    else if (copy instanceof Set) for (const item of [...value]) copy.add(clone(item, copies))
    else if (copy instanceof Error && 'cause' in value) Object.defineProperty(copy, 'cause', { value: clone(value.cause, copies), writable: true, configurable: true })
    return copy
  }
  return { structuredClone (value, options) {
    const moved = [...(options?.transfer ?? [])]
    if (!moved.every((buffer) => buffer instanceof ArrayBuffer)) throw failure('DataCloneError', 'only an ArrayBuffer can be transferred')
    const copy = clone(value, new Map())
    for (const buffer of moved) buffer.transfer(0)
    return copy
  } }`

const CRYPTO = `
  return { crypto: {
    getRandomValues (array) {
      if (!ArrayBuffer.isView(array)) throw new TypeError('getRandomValues() needs a typed array')
      if (!/Int|Uint/.test(array[Symbol.toStringTag])) throw failure('TypeMismatchError', 'getRandomValues() needs an array of integers')
      if (array.byteLength > 65536) throw failure('QuotaExceededError', 'getRandomValues() fills at most 65,536 bytes')
      new Uint8Array(array.buffer, array.byteOffset, array.byteLength).set(random('crypto.getRandomValues()', array.byteLength))
      return array
    },
    randomUUID () {
      const bytes = random('crypto.randomUUID()', 16)
      bytes[6] = (bytes[6] & 0x0f) | 0x40
      bytes[8] = (bytes[8] & 0x3f) | 0x80
      let id = ''
      for (let index = 0; index < 16; index++) id += (index > 2 && index < 12 && index % 2 === 0 ? '-' : '') + (256 + bytes[index]).toString(16).slice(1)
      return id
    }
  } }`

const GROUPS = [
  [/\bconsole\b/, CONSOLE],
  [/\b(?:atob|btoa)\b/, BASE64],
  [/\bText(?:En|De)coder\b/, ENCODING],
  [/\bURL(?:SearchParams)?\b/, URLS],
  [/\bstructuredClone\b/, CLONE],
  // Code that tests for `crypto` in order to use `crypto.subtle` must go on finding none.
  [/\b(?:getRandomValues|randomUUID)\b/, CRYPTO]
] as const

/** The sources of the functions that install the globals which the code mentions. */
export function installersFor(code: string): string[] {
  return GROUPS.filter(([names]) => names.test(code)).map(
    ([, body]) => `(host, log, random, failure) => { 'use strict'; ${body} }`
  )
}
