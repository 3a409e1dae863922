// `Blob`, `File` and `FormData`. They need streams.js.
'use strict'
;() => {
  /** Where http.js, too, finds the bytes of a blob. */
  const BYTES = Symbol.for('halley.bytes')

  const bytesOf = (part) => {
    if (part instanceof Blob) return part[BYTES]
    if (ArrayBuffer.isView(part)) return new Uint8Array(part.buffer, part.byteOffset, part.byteLength)
    return part instanceof ArrayBuffer ? new Uint8Array(part) : new TextEncoder().encode(`${part}`)
  }

  class Blob {
    #type
    constructor(parts = [], options = undefined) {
      if (typeof parts !== 'object') throw new TypeError('a Blob needs a list of parts')
      const pieces = [...parts].map(bytesOf)
      const bytes = new Uint8Array(pieces.reduce((sum, { length }) => sum + length, 0))
      let at = 0
      for (const piece of pieces) {
        bytes.set(piece, at)
        at += piece.length
      }
      Object.defineProperty(this, BYTES, { value: bytes })
      const type = `${options?.type ?? ''}`
      this.#type = /^[ -~]*$/.test(type) ? type.toLowerCase() : ''
    }
    get size() {
      return this[BYTES].length
    }
    get type() {
      return this.#type
    }
    slice(start, end, type) {
      return new Blob([this[BYTES].subarray(start, end)], { type })
    }
    async bytes() {
      return this[BYTES].slice()
    }
    async arrayBuffer() {
      return this[BYTES].slice().buffer
    }
    async text() {
      return new TextDecoder().decode(this[BYTES])
    }
    stream() {
      return ReadableStream.from(this.size === 0 ? [] : [this[BYTES].slice()])
    }
  }

  class File extends Blob {
    #name
    #lastModified
    constructor(parts, name, options) {
      if (name === undefined) throw new TypeError('a File needs a name')
      super(parts, options)
      this.#name = `${name}`.toWellFormed()
      this.#lastModified = Number(options?.lastModified ?? Date.now())
    }
    get name() {
      return this.#name
    }
    get lastModified() {
      return this.#lastModified
    }
  }

  const entryOf = (name, value, filename) => {
    const key = `${name}`.toWellFormed()
    if (!(value instanceof Blob)) {
      if (filename !== undefined) throw new TypeError('only a Blob has a file name')
      return [key, `${value}`.toWellFormed()]
    }
    const isKept = value instanceof File && filename === undefined
    return [key, isKept ? value : new File([value], filename ?? 'blob', value)]
  }

  class FormData {
    #entries = []
    append(name, value, filename) {
      this.#entries.push(entryOf(name, value, filename))
    }
    set(name, value, filename) {
      const entry = entryOf(name, value, filename)
      const at = this.#entries.findIndex(([key]) => key === entry[0])
      this.delete(entry[0])
      this.#entries.splice(at < 0 ? this.#entries.length : at, 0, entry)
    }
    delete(name) {
      this.#entries = this.#entries.filter(([key]) => key !== `${name}`)
    }
    get(name) {
      return this.getAll(name)[0] ?? null
    }
    getAll(name) {
      return this.#entries.filter(([key]) => key === `${name}`).map(([, value]) => value)
    }
    has(name) {
      return this.get(name) !== null
    }
    forEach(visit, self) {
      for (const [key, value] of this) visit.call(self, value, key, this)
    }
    *entries() {
      for (let at = 0; at < this.#entries.length; at++) yield [...this.#entries[at]]
    }
    keys() {
      return this.entries().map(([key]) => key)
    }
    values() {
      return this.entries().map(([, value]) => value)
    }
    [Symbol.iterator]() {
      return this.entries()
    }
  }

  const globals = { Blob, File, FormData }
  for (const [value, Class] of Object.entries(globals))
    Object.defineProperty(Class.prototype, Symbol.toStringTag, { value, configurable: true })
  return globals
}
