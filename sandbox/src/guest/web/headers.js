// `Headers` for code in the sandbox. http.js makes it a global.

/** The form of a method, and of the name of a header. */
export const TOKEN = /^[\w!#$%&'*+.^`|~-]+$/

/** @param {unknown} name */
const nameOf = (name) => {
  if (!TOKEN.test(`${name}`)) throw new TypeError(`"${name}" is not the name of a header`)
  return `${name}`.toLowerCase()
}

/**
 * @param {unknown} name
 * @param {unknown} value
 */
const trimmed = (name, value) => {
  // Without the lookbehind, a run of spaces inside the value would take quadratic time.
  const text = `${value}`.replace(/^[\t\n\r ]+|(?<![\t\n\r ])[\t\n\r ]+$/g, '')
  if (/[\0\n\r\u0100-\uffff]/.test(text))
    throw new TypeError(`the header ${name} has a character that HTTP does not allow`)
  return text
}

export class Headers {
  /**
   * The values of each name.
   * @type {Map<string, string[]>}
   */
  #values = new Map()
  /** @param {Partial<Iterable<unknown>>} given */
  constructor(given = {}) {
    if (Object(given) !== given) throw new TypeError('headers are an object, or a list of pairs')
    for (const pair of /** @type {Iterable<unknown[]>} */ (
      given[Symbol.iterator] ? given : Object.entries(given)
    )) {
      const parts = typeof pair === 'string' ? [] : [...pair]
      if (parts.length !== 2) throw new TypeError('a header is a pair of a name and a value')
      this.append(parts[0], parts[1])
    }
  }
  /**
   * @param {unknown} name
   * @param {unknown} value
   */
  append(name, value) {
    const key = nameOf(name)
    const text = trimmed(key, value)
    if (this.#values.has(key)) /** @type {string[]} */ (this.#values.get(key)).push(text)
    else this.#values.set(key, [text])
  }
  /**
   * @param {unknown} name
   * @param {unknown} value
   */
  set(name, value) {
    this.#values.set(nameOf(name), [trimmed(name, value)])
  }
  /** @param {unknown} name */
  delete(name) {
    this.#values.delete(nameOf(name))
  }
  /** @param {unknown} name */
  get(name) {
    const key = nameOf(name)
    return this.#values.get(key)?.join(key === 'cookie' ? '; ' : ', ') ?? null
  }
  getSetCookie() {
    return [...(this.#values.get('set-cookie') ?? [])]
  }
  /** @param {unknown} name */
  has(name) {
    return this.#values.has(nameOf(name))
  }
  /**
   * @param {Function} visit
   * @param {unknown} self
   */
  forEach(visit, self) {
    for (const [name, value] of this) visit.call(self, value, name, this)
  }
  entries() {
    /** @param {string} name */
    const pairsOf = (name) =>
      (name === 'set-cookie' ? this.getSetCookie() : [/** @type {string} */ (this.get(name))]).map(
        (value) => [name, value]
      )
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
