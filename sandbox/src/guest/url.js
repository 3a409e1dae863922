// `URL` and `URLSearchParams`. The host parses and serialises them.
'use strict'
;({ host }) => {
  const text = (value) => `${value}`.toWellFormed()
  let link, setPairs
  class URLSearchParams {
    #pairs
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
    constructor(init = '') {
      if (Object(init) !== init) setPairs(this, text(init))
      else
        this.#pairs = Array.from(init[Symbol.iterator] ? init : Object.entries(init), (pair) => {
          const parts = Object(pair) === pair ? [...pair].map(text) : []
          if (parts.length !== 2) throw new TypeError('each pair must have a name and a value')
          return parts
        })
    }
    #become(pairs) {
      this.#pairs = pairs
      this.#changed?.()
    }
    #matching(name, value) {
      const [key, wanted] = [text(name), value === undefined ? value : text(value)]
      return (pair) => pair[0] === key && (wanted === undefined || pair[1] === wanted)
    }
    get size() {
      return this.#pairs.length
    }
    append(name, value) {
      this.#pairs.push([text(name), text(value)])
      this.#become(this.#pairs)
    }
    delete(name, value) {
      const matches = this.#matching(name, value)
      this.#become(this.#pairs.filter((pair) => !matches(pair)))
    }
    get(name) {
      return this.#pairs.find(this.#matching(name))?.[1] ?? null
    }
    getAll(name) {
      return this.#pairs.filter(this.#matching(name)).map((pair) => pair[1])
    }
    has(name, value) {
      return this.#pairs.some(this.#matching(name, value))
    }
    set(name, value) {
      const matches = this.#matching(name)
      const first = this.#pairs.find(matches)
      if (first === undefined) return this.append(name, value)
      first[1] = text(value)
      this.#become(this.#pairs.filter((pair) => pair === first || !matches(pair)))
    }
    sort() {
      this.#become(this.#pairs.sort((a, b) => (a[0] > b[0]) - (a[0] < b[0])))
    }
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
  const parse = (url, base) => host('parseUrl', text(url), base === undefined ? null : text(base))
  const valid = (parts) => {
    if (parts === null) throw Object.assign(new TypeError('Invalid URL'), { code: 'ERR_INVALID_URL' })
    return parts
  }
  class URL {
    #parts
    #params
    /** Whether `#params` has changed since the query was written. Writing it for each change would make a series of them quadratic. */
    #isStale = false
    static {
      for (const name of [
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
      ])
        Object.defineProperty(URL.prototype, name, {
          configurable: true,
          enumerable: true,
          get() {
            return this.#current()[name]
          },
          set:
            name === 'origin'
              ? undefined
              : function (value) {
                  this.#set(name, text(value))
                  if (this.#params && (name === 'href' || name === 'search'))
                    setPairs(this.#params, this.#parts.search)
                }
        })
    }
    static canParse(url, base) {
      return parse(url, base) !== null
    }
    static parse(url, base) {
      return URL.canParse(url, base) ? new URL(url, base) : null
    }
    constructor(url, base) {
      this.#parts = valid(parse(url, base))
    }
    #current() {
      if (this.#isStale) {
        this.#isStale = false
        this.#set('search', this.#params.toString())
      }
      return this.#parts
    }
    #set(name, value) {
      this.#parts = valid(host('changeUrl', this.#current().href, name, value))
    }
    get searchParams() {
      // biome-ignore lint/suspicious/noAssignInExpressions: two statements would cost handlers more instructions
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
  return { URL, URLSearchParams }
}
