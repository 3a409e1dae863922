// `Blob`, `File` and `FormData` for code in the sandbox. They need the scripts for streams and
// encodings.
/** @import { ParsedFile, ParsedForm } from '../host.js' */
import { streams } from '../host.js'

/** The key under which a blob keeps its bytes. body.js reads it too. */
const BYTES = Symbol.for('halley.bytes')
const PARSED = Symbol.for('halley.parsed')

/**
 * @param {unknown} part
 * @returns {Uint8Array}
 */
const bytesOf = (part) => {
  if (part instanceof Blob) return part[BYTES]
  if (ArrayBuffer.isView(part)) return new Uint8Array(part.buffer, part.byteOffset, part.byteLength)
  return part instanceof ArrayBuffer ? new Uint8Array(part) : new TextEncoder().encode(`${part}`)
}

export class Blob {
  #type
  /**
   * @param {Iterable<unknown>} parts
   * @param {{ type?: unknown }} [options]
   */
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
    // As the standard says, a type with anything but printable ASCII counts as empty.
    this.#type = /^[ -~]*$/.test(type) ? type.toLowerCase() : ''
  }
  get size() {
    return this[BYTES].length
  }
  get type() {
    return this.#type
  }
  /**
   * @param {number} [start]
   * @param {number} [end]
   * @param {unknown} [type]
   */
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
    return streams.ofBytes(this[BYTES].slice())
  }
}

export class File extends Blob {
  #name
  #lastModified
  /**
   * @param {Iterable<unknown>} parts
   * @param {unknown} name
   * @param {{ type?: unknown, lastModified?: unknown }} [options]
   */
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

/**
 * @param {unknown} name
 * @param {unknown} value
 * @param {unknown} filename
 * @returns {[string, string | File]}
 */
const entryOf = (name, value, filename) => {
  const key = `${name}`.toWellFormed()
  if (!(value instanceof Blob)) {
    if (filename !== undefined) throw new TypeError('only a Blob has a file name')
    return [key, `${value}`.toWellFormed()]
  }
  // A blob becomes a file. Passed as the options, it supplies its `type` and any `lastModified`.
  const isKept = value instanceof File && filename === undefined
  return [key, isKept ? value : new File([value], filename ?? 'blob', value)]
}

// Names and values are separate lists, so that finding a name takes no instructions for the other
// fields.
export class FormData {
  /** @type {string[]} */
  #names = []
  /** @type {(string | File | ParsedFile)[]} */
  #values = []
  /** @type {((file: ParsedFile) => File) | undefined} */
  #fileOf
  /**
   * For forms.js. A value that is an array describes a file, which `fileOf` makes when code first
   * asks for it.
   * @param {ParsedForm} parsed
   * @param {(file: ParsedFile) => File} [fileOf]
   */
  static [PARSED]([names, values], fileOf) {
    const form = new FormData()
    form.#names = names
    form.#values = values
    form.#fileOf = fileOf
    return form
  }
  /** @param {number} at */
  #valueAt(at) {
    if (Array.isArray(this.#values[at]))
      this.#values[at] = /** @type {Function} */ (this.#fileOf)(this.#values[at])
    return /** @type {string | File} */ (this.#values[at])
  }
  /**
   * @param {string} key
   * @param {number} from
   */
  #remove(key, from) {
    if (!this.#names.includes(key, from)) return
    const names = this.#names
    /**
     * @param {unknown} _
     * @param {number} at
     */
    const isKept = (_, at) => at < from || names[at] !== key
    this.#names = names.filter(isKept)
    this.#values = this.#values.filter(isKept)
  }
  /**
   * @param {unknown} name
   * @param {unknown} value
   * @param {unknown} [filename]
   */
  append(name, value, filename) {
    const entry = entryOf(name, value, filename)
    this.#names.push(entry[0])
    this.#values.push(entry[1])
  }
  /**
   * @param {unknown} name
   * @param {unknown} value
   * @param {unknown} [filename]
   */
  set(name, value, filename) {
    const [key, kept] = entryOf(name, value, filename)
    const found = this.#names.indexOf(key)
    const at = found < 0 ? this.#names.push(key) - 1 : found
    this.#values[at] = kept
    this.#remove(key, at + 1)
  }
  /** @param {unknown} name */
  delete(name) {
    this.#remove(`${name}`, 0)
  }
  /** @param {unknown} name */
  get(name) {
    const at = this.#names.indexOf(`${name}`)
    return at < 0 ? null : this.#valueAt(at)
  }
  /** @param {unknown} name */
  getAll(name) {
    const [key, found] = [`${name}`, /** @type {(string | File)[]} */ ([])]
    for (let at = this.#names.indexOf(key); at >= 0; at = this.#names.indexOf(key, at + 1))
      found.push(this.#valueAt(at))
    return found
  }
  /** @param {unknown} name */
  has(name) {
    return this.#names.includes(`${name}`)
  }
  /**
   * @param {Function} visit
   * @param {unknown} self
   */
  forEach(visit, self) {
    for (const [key, value] of this) visit.call(self, value, key, this)
  }
  /** @returns {Generator<[string, string | File]>} */
  *entries() {
    for (let at = 0; at < this.#names.length; at++) yield [this.#names[at], this.#valueAt(at)]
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

export default globals
