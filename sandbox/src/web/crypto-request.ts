// Reads the arguments of a handler's `crypto.subtle` call on the host. A handler can replace the
// built-ins that build them, so each field is checked.
import { isPlainObject, type PlainObject, type Value } from '../values/value.ts'

const HASHES = ['SHA-1', 'SHA-256', 'SHA-384', 'SHA-512']

export class CryptoRequest {
  readonly #fields: PlainObject

  constructor(fields: Value | undefined) {
    this.#fields = isPlainObject(fields) ? fields : {}
  }

  bytes(name: string): Uint8Array {
    const value = this.#fields[name]
    return value instanceof Uint8Array ? value : unreadable(name)
  }

  text(name: string): string {
    const value = this.#fields[name]
    return typeof value === 'string' ? value : unreadable(name)
  }

  count(name: string): number {
    const value = this.#fields[name]
    return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0
      ? value
      : unreadable(name)
  }

  object(name: string): PlainObject {
    const value = this.#fields[name]
    return isPlainObject(value) ? value : unreadable(name)
  }

  /** The hash function, by OpenSSL's name. */
  hash(): string {
    const name = this.text('hash')
    return HASHES.includes(name) ? name.replace('SHA-', 'sha') : unreadable('hash')
  }
}

function unreadable(name: string): never {
  throw new TypeError(`crypto.subtle cannot read the ${name}`)
}
