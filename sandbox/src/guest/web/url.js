// `URL` and `URLSearchParams`. The host parses and serialises them.
// The host also reads their private fields straight from the heap, by position
// (../../machine/losses.ts), so the order of those fields must stay.
/** @import { UrlParts } from '../host.js' */
import { host } from '../host.js'

/** @param {unknown} value */
const text = (value) => `${value}`.toWellFormed()

// URL needs these two, which reach private fields of URLSearchParams.
/** @type {(params: URLSearchParams, changed: () => void) => URLSearchParams} */
let link
/** @type {(params: URLSearchParams, query: string) => void} */
let setPairs

export class URLSearchParams {
  /** @type {string[][]} */
  #pairs = []
  /** @type {(() => void) | undefined} */
  #changed
  static {
    link = (params, changed) => {
      params.#changed = changed
      return params
    }
    setPairs = (params, query) => {
      params.#pairs = query === '' ? [] : host('parseQuery', query)
    }
  }
  /** @param {Partial<Iterable<unknown>>} init */
  constructor(init = '') {
    if (Object(init) !== init) setPairs(this, text(init))
    else
      this.#pairs = Array.from(
        /** @type {Iterable<unknown[]>} */ (init[Symbol.iterator] ? init : Object.entries(init)),
        (pair) => {
          const parts = Object(pair) === pair ? [...pair].map(text) : []
          if (parts.length !== 2) throw new TypeError('each pair must have a name and a value')
          return parts
        }
      )
  }
  /** @param {string[][]} pairs */
  #become(pairs) {
    this.#pairs = pairs
    this.#changed?.()
  }
  /**
   * @param {unknown} name
   * @param {unknown} [value]
   * @returns {(pair: string[]) => boolean}
   */
  #matching(name, value) {
    const [key, wanted] = [text(name), value === undefined ? value : text(value)]
    return (pair) => pair[0] === key && (wanted === undefined || pair[1] === wanted)
  }
  get size() {
    return this.#pairs.length
  }
  /**
   * @param {unknown} name
   * @param {unknown} value
   */
  append(name, value) {
    this.#pairs.push([text(name), text(value)])
    this.#become(this.#pairs)
  }
  /**
   * @param {unknown} name
   * @param {unknown} value
   */
  delete(name, value) {
    const matches = this.#matching(name, value)
    this.#become(this.#pairs.filter((pair) => !matches(pair)))
  }
  /** @param {unknown} name */
  get(name) {
    return this.#pairs.find(this.#matching(name))?.[1] ?? null
  }
  /** @param {unknown} name */
  getAll(name) {
    return this.#pairs.filter(this.#matching(name)).map((pair) => pair[1])
  }
  /**
   * @param {unknown} name
   * @param {unknown} value
   */
  has(name, value) {
    return this.#pairs.some(this.#matching(name, value))
  }
  /**
   * @param {unknown} name
   * @param {unknown} value
   */
  set(name, value) {
    const matches = this.#matching(name)
    const first = this.#pairs.find(matches)
    if (first === undefined) return this.append(name, value)
    first[1] = text(value)
    this.#become(this.#pairs.filter((pair) => pair === first || !matches(pair)))
  }
  sort() {
    this.#become(
      this.#pairs.sort(
        (a, b) => /** @type {never} */ (a[0] > b[0]) - /** @type {never} */ (a[0] < b[0])
      )
    )
  }
  /**
   * @param {Function} visit
   * @param {unknown} self
   */
  forEach(visit, self) {
    for (const [name, value] of this) visit.call(self, value, name, this)
  }
  *entries() {
    for (let index = 0; index < this.#pairs.length; index++) yield [...this.#pairs[index]]
  }
  *keys() {
    for (const pair of this) yield pair[0]
  }
  *values() {
    for (const pair of this) yield pair[1]
  }
  [Symbol.iterator]() {
    return this.entries()
  }
  toString() {
    return host('writeQuery', this.#pairs)
  }
  get [Symbol.toStringTag]() {
    return 'URLSearchParams'
  }
}

/**
 * @param {unknown} url
 * @param {unknown} base
 */
const parse = (url, base) => host('parseUrl', text(url), base === undefined ? null : text(base))

/** @param {UrlParts | null} parts */
const valid = (parts) => {
  if (parts === null) throw Object.assign(new TypeError('Invalid URL'), { code: 'ERR_INVALID_URL' })
  return parts
}

export class URL {
  #parts
  /** @type {URLSearchParams | undefined} */
  #params
  /**
   * Whether `#params` has changed since the query was written. Writing it for each change would
   * make a series of them quadratic.
   */
  #isStale = false
  static {
    for (const name of /** @type {const} */ ([
      'href',
      'origin',
      'protocol',
      'username',
      'password',
      'host',
      'hostname',
      'port',
      'pathname',
      'search',
      'hash'
    ]))
      Object.defineProperty(URL.prototype, name, {
        configurable: true,
        enumerable: true,
        /** @this {URL} */
        get() {
          return this.#current()[name]
        },
        set:
          name === 'origin'
            ? undefined
            : /** @this {URL} @param {unknown} value */ function (value) {
                this.#set(name, text(value))
                if (this.#params && (name === 'href' || name === 'search'))
                  setPairs(this.#params, this.#parts.search)
              }
      })
  }
  /**
   * @param {unknown} url
   * @param {unknown} [base]
   */
  static canParse(url, base) {
    return parse(url, base) !== null
  }
  /**
   * @param {unknown} url
   * @param {unknown} [base]
   */
  static parse(url, base) {
    return URL.canParse(url, base) ? new URL(url, base) : null
  }
  /**
   * @param {unknown} url
   * @param {unknown} [base]
   */
  constructor(url, base) {
    this.#parts = valid(parse(url, base))
  }
  #current() {
    if (this.#isStale) {
      this.#isStale = false
      this.#set('search', /** @type {URLSearchParams} */ (this.#params).toString())
    }
    return this.#parts
  }
  /**
   * @param {keyof UrlParts} name
   * @param {string} value
   */
  #set(name, value) {
    this.#parts = valid(host('changeUrl', this.#current().href, name, value))
  }
  get searchParams() {
    // biome-ignore lint/suspicious/noAssignInExpressions: it saves handlers instructions
    return (this.#params ??= link(new URLSearchParams(this.#parts.search), () => {
      this.#isStale = true
    }))
  }
  toString() {
    return this.#current().href
  }
  toJSON() {
    return this.#current().href
  }
  get [Symbol.toStringTag]() {
    return 'URL'
  }
}

export default { URL, URLSearchParams }
