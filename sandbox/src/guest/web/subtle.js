// `crypto.subtle` for code in the sandbox. The host computes synchronously (../../web/subtle.ts),
// so each promise is settled when it is returned, and awaiting it does not suspend the handler.
/** @import { Algorithm, Key, Subtle } from './subtle-types.js' */
import { failure, random } from '../host.js'
import {
  AES_BITS,
  ask,
  bufferOf,
  bytesOf,
  FORMATS,
  HASHES,
  hashOf,
  integer,
  isStandard,
  nameOf,
  needOneOf,
  unsupported
} from './algorithms.js'
import { CryptoKey, importKey, jwkAlgorithm, materialOf, using } from './keys.js'

/** @typedef {{ name: string, [part: string]: unknown }} SubtleRequest */

/**
 * The request to the host for making or verifying a signature.
 * @param {Algorithm} algorithm
 * @param {Key} key
 * @param {string} usage
 * @param {unknown} data
 */
const signing = (algorithm, key, usage, data) => {
  /** @type {SubtleRequest} */
  const request = { ...using(algorithm, key, usage), data: bytesOf(data) }
  if (request.name !== 'Ed25519')
    request.hash = hashOf(request.name === 'ECDSA' ? algorithm : key.algorithm)
  if (request.name === 'RSA-PSS') request.saltLength = integer(algorithm.saltLength, 'saltLength')
  return request
}

/**
 * @param {'encrypt' | 'decrypt'} usage
 * @param {Algorithm} algorithm
 * @param {Key} key
 * @param {unknown} data
 */
const ciphering = (usage, algorithm, key, data) => {
  const { iv, additionalData = new Uint8Array(), tagLength = 128 } = algorithm
  return bufferOf(usage, {
    ...using(algorithm, key, usage),
    data: bytesOf(data),
    iv: bytesOf(iv),
    additionalData: bytesOf(additionalData),
    tagLength: integer(tagLength, 'tagLength')
  })
}

/**
 * @param {Algorithm} algorithm
 * @param {Key} key
 * @param {string} usage
 * @param {number} length
 */
const derive = (algorithm, key, usage, length) => {
  /** @type {SubtleRequest} */
  const request = using(algorithm, key, usage)
  if (!(length >= 0 && length % 8 === 0) || length === null)
    throw failure('OperationError', 'the length must be a multiple of 8')
  if (request.name === 'HKDF') request.info = bytesOf(algorithm.info)
  else request.iterations = integer(algorithm.iterations, 'iterations')
  return bufferOf('derive', {
    ...request,
    hash: hashOf(algorithm),
    salt: bytesOf(algorithm.salt),
    length: length / 8
  })
}

/**
 * The bits of a new secret key. For HMAC the default is a block of its hash.
 * @param {Algorithm} algorithm
 */
const lengthOf = (algorithm) => {
  const name = nameOf(algorithm, ['HMAC', 'AES-GCM'])
  if (name === 'HMAC' && algorithm.length === undefined)
    return /384|512/.test(hashOf(algorithm)) ? 1024 : 512
  const length = integer(algorithm.length, 'length')
  if (
    isStandard &&
    (name === 'HMAC' ? length === 0 : !AES_BITS.includes(8 * Math.ceil(length / 8)))
  )
    throw failure('OperationError', `a key of ${name} cannot have ${length} bits`)
  return length
}

/** @type {Subtle} */
const subtle = {
  digest: async (algorithm, data) =>
    bufferOf('digest', { hash: nameOf(algorithm, HASHES), data: bytesOf(data) }),
  importKey: async (...given) => importKey(...given),
  async exportKey(format, key) {
    needOneOf(FORMATS, format)
    const material = materialOf(key)
    if (!key.extractable) throw failure('InvalidAccessError', 'this key is not extractable')
    const isSecret = key.type === 'secret'
    if (format === 'jwk') {
      const alg = jwkAlgorithm(key.algorithm)
      const jwk = isSecret ? { kty: 'oct', k: ask('toBase64', { data: material }) } : material
      return { key_ops: [...key.usages], ext: true, ...(alg && { alg }), ...jwk }
    }
    if (!isSecret) return bufferOf('export', { format: `${format}`, material })
    if (format !== 'raw') throw unsupported('format ' + format + ' for ' + key.algorithm.name)
    return /** @type {Uint8Array} */ (material).slice().buffer
  },
  async generateKey(algorithm, extractable, usages) {
    const bytes = random('crypto.subtle.generateKey()', Math.ceil(lengthOf(algorithm) / 8))
    return importKey('raw', bytes, algorithm, extractable, usages)
  },
  async sign(algorithm, key, data) {
    const request = signing(algorithm, key, 'sign', data)
    // These signatures differ each time, so they count as random numbers: a merge cannot make one,
    // and the result is not cached.
    if (request.name === 'ECDSA' || request.name === 'RSA-PSS')
      random('signing with ' + request.name, 1)
    return bufferOf('sign', request)
  },
  verify: async (algorithm, key, signature, data) =>
    ask('verify', { ...signing(algorithm, key, 'verify', data), signature: bytesOf(signature) }),
  encrypt: async (algorithm, key, data) => ciphering('encrypt', algorithm, key, data),
  decrypt: async (algorithm, key, data) => ciphering('decrypt', algorithm, key, data),
  deriveBits: async (algorithm, key, length) => derive(algorithm, key, 'deriveBits', length),
  deriveKey: async (algorithm, key, derived, extractable, usages) =>
    importKey(
      'raw',
      derive(algorithm, key, 'deriveKey', lengthOf(derived)),
      derived,
      extractable,
      usages
    ),
  wrapKey: () => Promise.reject(unsupported('wrapKey()')),
  unwrapKey: () => Promise.reject(unsupported('unwrapKey()')),
  // Cloudflare's addition, which programs use to check the signatures of webhooks.
  timingSafeEqual: (a, b) => ask('equal', { data: bytesOf(a), signature: bytesOf(b) })
}

export default { CryptoKey, crypto: Object.assign(globalThis.crypto ?? {}, { subtle }) }
