// `CryptoKey`, and importing keys. A key's material stays in the heap: bytes for a secret key, and
// a JWK for one of a pair.
/** @import { Algorithm, Jwk, Key, KeyAlgorithm, KeyData, Material } from './subtle-types.js' */
import { failure } from '../host.js'
import {
  AES_BITS,
  ask,
  bytesOf,
  CIPHERING,
  DERIVING,
  FORMATS,
  hashOf,
  nameOf,
  needOneOf,
  SIGNING,
  USAGES,
  unsupported
} from './algorithms.js'

/**
 * @typedef {(format: string, data: KeyData, name: string, algorithm: Algorithm, extractable:
 *   unknown, usages: string[]) => Key} Import
 */

const SECRET = ['HMAC', 'PBKDF2', 'HKDF', 'AES-GCM']

/** @type {WeakMap<Key, Material>} */
const materials = new WeakMap()

export class CryptoKey {
  constructor() {
    throw new TypeError('keys come from crypto.subtle.importKey()')
  }
  get [Symbol.toStringTag]() {
    return 'CryptoKey'
  }
}

/**
 * @type {(type: Key['type'], algorithm: KeyAlgorithm, material: Material, extractable: unknown,
 *   usages: string[]) => Key}
 */
const createKey = (type, algorithm, material, extractable, given) => {
  const usages = [...new Set(given)]
  const allowed = { secret: USAGES[algorithm.name], public: ['verify'], private: ['sign'] }[type]
  if (
    usages.some((usage) => !allowed.includes(usage)) ||
    (usages.length === 0 && type !== 'public')
  ) {
    for (const usage of usages) needOneOf([...SIGNING, ...DERIVING, ...CIPHERING], usage)
    throw failure(
      'SyntaxError',
      'a ' + type + ' key of ' + algorithm.name + ' is for: ' + allowed.join(', ')
    )
  }
  const key = Object.assign(Object.create(CryptoKey.prototype), {
    type,
    extractable: Boolean(extractable),
    algorithm,
    usages
  })
  materials.set(key, material)
  return Object.freeze(key)
}

/** @param {Key} key */
export const materialOf = (key) => {
  if (!materials.has(key))
    throw new TypeError('this is not a CryptoKey; keys last for one call, so import it again')
  return /** @type {Material} */ (materials.get(key))
}

/**
 * Checks that the key may be used for this algorithm and usage. Returns the algorithm's name and
 * the key's material, for a request to the host.
 * @param {Algorithm} algorithm
 * @param {Key} key
 * @param {string} usage
 */
export const using = (algorithm, key, usage) => {
  const name = nameOf(algorithm, Object.keys(USAGES))
  const material = materialOf(key)
  if (name !== key.algorithm.name || !key.usages.includes(usage))
    throw failure('InvalidAccessError', 'this key is not for ' + usage + ' with ' + name)
  return { name, material }
}

/** @type {Import} */
const importSecret = (format, data, name, algorithm, extractable, usages) => {
  // `isDerived`: the key is one of PBKDF2 or HKDF, from which other keys are derived.
  const isDerived = USAGES[name] === DERIVING
  if (format !== 'raw' && (format !== 'jwk' || isDerived))
    throw unsupported('format ' + format + ' for ' + name)
  if (isDerived && extractable)
    throw failure('SyntaxError', 'a key of ' + name + ' cannot be extractable')
  if (format === 'jwk' && (data.kty !== 'oct' || typeof data.k !== 'string'))
    throw failure('DataError', 'a JWK of ' + name + ' needs kty: "oct" and k')
  const bytes = format === 'raw' ? bytesOf(data) : ask('fromBase64', { text: data.k })
  const length = 8 * bytes.length
  if (name === 'HMAC' ? length === 0 : name === 'AES-GCM' && !AES_BITS.includes(length))
    throw failure('DataError', 'a key of ' + name + ' cannot have ' + length + ' bits')
  const details = isDerived
    ? {}
    : name === 'HMAC'
      ? { length, hash: { name: hashOf(algorithm) } }
      : { length }
  return createKey('secret', { name, ...details }, bytes, extractable, usages)
}

/** @type {Import} */
const importOfPair = (format, data, name, algorithm, extractable, usages) => {
  const hash = name.startsWith('RSA') ? { hash: { name: hashOf(algorithm) } } : {}
  const curve = name === 'ECDSA' ? `${algorithm.namedCurve}` : ''
  const source = format === 'jwk' ? JSON.stringify(data) : bytesOf(data)
  const { jwk, details } = ask('import', { format: `${format}`, name, curve, source })
  return createKey(
    jwk.d === undefined ? 'public' : 'private',
    { name, ...details, ...hash },
    jwk,
    extractable,
    usages
  )
}

/**
 * The `alg` of a key's JWK, where the key alone decides it.
 * @param {KeyAlgorithm} algorithm
 */
export const jwkAlgorithm = ({ name, hash, length }) => {
  // Examples are `A256GCM`, `HS256` and `RS512`. `slice(4)` drops the `SHA-` of the hash's name.
  if (name === 'AES-GCM') return 'A' + length + 'GCM'
  return (
    hash && { HMAC: 'HS', 'RSA-PSS': 'PS', 'RSASSA-PKCS1-v1_5': 'RS' }[name] + hash.name.slice(4)
  )
}

/**
 * Refuses a JWK whose own fields forbid the use for which it was imported.
 * @param {Jwk} jwk
 * @param {Key} key
 */
const checkJwk = ({ alg, use, key_ops: operations, ext }, key) => {
  const expected = jwkAlgorithm(key.algorithm)
  const fits =
    (alg === undefined || expected === undefined || alg === expected) &&
    (use === undefined || use === (key.algorithm.name === 'AES-GCM' ? 'enc' : 'sig')) &&
    (operations === undefined || key.usages.every((usage) => operations.includes(usage))) &&
    (ext !== false || !key.extractable)
  if (!fits) throw failure('DataError', 'the alg, use, key_ops or ext of this JWK forbids this use')
}

/**
 * @type {(format: string, data: KeyData, algorithm: Algorithm, extractable: unknown, usages:
 *   string[]) => Key}
 */
export const importKey = (format, data, algorithm, extractable, usages) => {
  needOneOf(FORMATS, format)
  const name = nameOf(algorithm, Object.keys(USAGES))
  if (format === 'jwk' && Object(data) !== data) throw new TypeError('a JWK must be an object')
  const key = (SECRET.includes(name) ? importSecret : importOfPair)(
    format,
    data,
    name,
    algorithm,
    extractable,
    usages
  )
  if (format === 'jwk') checkJwk(data, key)
  return key
}
