// The algorithms of `crypto.subtle` (subtle.js): checks their names and parameters, and asks the
// host to compute them.
/** @import { Algorithm, KeyAlgorithm, SubtleResults } from './subtle-types.js' */
import { DOMException, failure, host } from '../host.js'

export const SIGNING = ['sign', 'verify']
export const DERIVING = ['deriveBits', 'deriveKey']
export const CIPHERING = ['encrypt', 'decrypt', 'wrapKey', 'unwrapKey']

/** @type {Record<string, string[]>} */
export const USAGES = {
  HMAC: SIGNING,
  ECDSA: SIGNING,
  Ed25519: SIGNING,
  'RSASSA-PKCS1-v1_5': SIGNING,
  'RSA-PSS': SIGNING,
  PBKDF2: DERIVING,
  HKDF: DERIVING,
  'AES-GCM': CIPHERING
}
export const HASHES = ['SHA-1', 'SHA-256', 'SHA-384', 'SHA-512']
export const FORMATS = ['raw', 'spki', 'pkcs8', 'jwk']
export const AES_BITS = [128, 192, 256]

/**
 * False under revision 1 of the rules, which lacks DOMException. Some errors then have other
 * classes.
 */
export const isStandard = DOMException !== undefined

/**
 * Throws a TypeError for an unknown value of an enumeration, except under revision 1.
 * @param {string[]} known
 * @param {unknown} given
 */
export const needOneOf = (known, given) => {
  if (isStandard && !known.includes(`${given}`))
    throw new TypeError(`${`${given}`.slice(0, 40)} is not one of ${known.join(', ')}`)
}

/** @param {string} what */
export const unsupported = (what) =>
  failure('NotSupportedError', 'crypto.subtle has no ' + what + ' in Halley')

/**
 * The algorithm's name as `known` spells it. The case of letters does not matter.
 * @param {{ name?: string } | string | undefined} algorithm
 * @param {string[]} known
 */
export const nameOf = (algorithm, known) => {
  const given = /** @type {string | undefined} */ (
    Object(algorithm) === algorithm ? /** @type {Algorithm} */ (algorithm).name : algorithm
  )
  if (given === undefined) throw new TypeError('the algorithm or its hash is missing')
  const name = known.includes(given)
    ? given
    : known.find((one) => one.toUpperCase() === `${given}`.toUpperCase())
  if (name === undefined)
    throw unsupported(`${given}`.slice(0, 40) + ' for this, only ' + known.join(', ') + ',')
  return name
}

/** @param {Algorithm | KeyAlgorithm} algorithm */
export const hashOf = ({ hash }) => nameOf(hash, HASHES)

/**
 * The bytes of a buffer or a view. They are copied, because a view would take its whole buffer to
 * the host.
 * @param {unknown} data
 */
export const bytesOf = (data) => {
  if (ArrayBuffer.isView(data))
    return new Uint8Array(data.buffer, data.byteOffset, data.byteLength).slice()
  if (data instanceof ArrayBuffer) return new Uint8Array(data).slice()
  throw new TypeError(
    'crypto.subtle needs an ArrayBuffer or a view of one; make bytes of text with TextEncoder'
  )
}

/**
 * @param {number} value
 * @param {string} name
 */
export const integer = (value, name) => {
  if (Number.isInteger(+value) && value >= 0 && value < 2 ** 32) return +value
  throw new TypeError(name + ' must be a whole number')
}

/**
 * Has the host run an operation (../../web/subtle.ts), and throws its error here.
 * @type {<Name extends keyof SubtleResults>(operation: Name, request: object) =>
 *   SubtleResults[Name]}
 */
export const ask = (operation, request) => {
  const { value, error, message, isOfLibrary } = host('subtle', operation, request)
  if (error === undefined) return value
  if (isStandard && isOfLibrary) throw failure('OperationError', message)
  throw error === 'TypeError' ? new TypeError(message) : failure(error, message)
}

/**
 * @param {'digest' | 'export' | 'sign' | 'encrypt' | 'decrypt' | 'derive'} operation
 * @param {object} request
 */
export const bufferOf = (operation, request) => ask(operation, request).slice().buffer
