// `crypto.subtle` and `CryptoKey`. The host computes at once (../web/subtle.ts), so each promise is settled when it is returned, and awaiting
// it does not leave the event. A key's material stays in the heap: bytes for a secret key, and a JWK for one of a pair.
'use strict'
;({ host, random, failure, DOMException }) => {
  const SIGNING = ['sign', 'verify']
  const DERIVING = ['deriveBits', 'deriveKey']
  const CIPHERING = ['encrypt', 'decrypt', 'wrapKey', 'unwrapKey']
  const USAGES = {
    HMAC: SIGNING,
    ECDSA: SIGNING,
    Ed25519: SIGNING,
    'RSASSA-PKCS1-v1_5': SIGNING,
    'RSA-PSS': SIGNING,
    PBKDF2: DERIVING,
    HKDF: DERIVING,
    'AES-GCM': CIPHERING
  }
  const SECRET = ['HMAC', 'PBKDF2', 'HKDF', 'AES-GCM']
  const HASHES = ['SHA-1', 'SHA-256', 'SHA-384', 'SHA-512']
  const FORMATS = ['raw', 'spki', 'pkcs8', 'jwk']
  const AES_BITS = [128, 192, 256]

  /** Under the first rules, which lack the standard DOMException, some errors keep the wrong classes that they had there. */
  const isStandard = DOMException !== undefined

  const needOneOf = (known, given) => {
    if (isStandard && !known.includes(`${given}`))
      throw new TypeError(`${`${given}`.slice(0, 40)} is not one of ${known.join(', ')}`)
  }

  const unsupported = (what) => failure('NotSupportedError', 'crypto.subtle has no ' + what + ' in Halley')

  const nameOf = (algorithm, known) => {
    const given = Object(algorithm) === algorithm ? algorithm.name : algorithm
    if (given === undefined) throw new TypeError('the algorithm or its hash is missing')
    const name = known.includes(given)
      ? given
      : known.find((one) => one.toUpperCase() === `${given}`.toUpperCase())
    if (name === undefined)
      throw unsupported(`${given}`.slice(0, 40) + ' for this, only ' + known.join(', ') + ',')
    return name
  }
  const hashOf = ({ hash }) => nameOf(hash, HASHES)

  // A copy, because a view would take its whole buffer to the host.
  const bytesOf = (data) => {
    if (ArrayBuffer.isView(data)) return new Uint8Array(data.buffer, data.byteOffset, data.byteLength).slice()
    if (data instanceof ArrayBuffer) return new Uint8Array(data).slice()
    throw new TypeError(
      'crypto.subtle needs an ArrayBuffer or a view of one; make bytes of text with TextEncoder'
    )
  }
  const integer = (value, name) => {
    if (Number.isInteger(+value) && value >= 0 && value < 2 ** 32) return +value
    throw new TypeError(name + ' must be a whole number')
  }

  const ask = (operation, request) => {
    const { value, error, message, isOfLibrary } = host('subtle', operation, request)
    if (error === undefined) return value
    if (isStandard && isOfLibrary) throw failure('OperationError', message)
    throw error === 'TypeError' ? new TypeError(message) : failure(error, message)
  }
  const bufferOf = (operation, request) => ask(operation, request).slice().buffer

  const materials = new WeakMap()
  class CryptoKey {
    constructor() {
      throw new TypeError('keys come from crypto.subtle.importKey()')
    }
    get [Symbol.toStringTag]() {
      return 'CryptoKey'
    }
  }

  const createKey = (type, algorithm, material, extractable, given) => {
    const usages = [...new Set(given)]
    const allowed = { secret: USAGES[algorithm.name], public: ['verify'], private: ['sign'] }[type]
    if (usages.some((usage) => !allowed.includes(usage)) || (usages.length === 0 && type !== 'public')) {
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

  const materialOf = (key) => {
    if (!materials.has(key))
      throw new TypeError('this is not a CryptoKey; keys last for one call, so import it again')
    return materials.get(key)
  }

  /** The part of a request that says what is computed, and with which key. */
  const using = (algorithm, key, usage) => {
    const name = nameOf(algorithm, Object.keys(USAGES))
    const material = materialOf(key)
    if (name !== key.algorithm.name || !key.usages.includes(usage))
      throw failure('InvalidAccessError', 'this key is not for ' + usage + ' with ' + name)
    return { name, material }
  }

  const importSecret = (format, data, name, algorithm, extractable, usages) => {
    const isDerived = USAGES[name] === DERIVING
    if (format !== 'raw' && (format !== 'jwk' || isDerived))
      throw unsupported('format ' + format + ' for ' + name)
    if (isDerived && extractable) throw failure('SyntaxError', 'a key of ' + name + ' cannot be extractable')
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

  /** The `alg` of a key's JWK, where the key alone decides it. */
  const jwkAlgorithm = ({ name, hash, length }) => {
    if (name === 'AES-GCM') return 'A' + length + 'GCM'
    return hash && { HMAC: 'HS', 'RSA-PSS': 'PS', 'RSASSA-PKCS1-v1_5': 'RS' }[name] + hash.name.slice(4)
  }

  const checkJwk = ({ alg, use, key_ops: operations, ext }, key) => {
    const expected = jwkAlgorithm(key.algorithm)
    const fits =
      (alg === undefined || expected === undefined || alg === expected) &&
      (use === undefined || use === (key.algorithm.name === 'AES-GCM' ? 'enc' : 'sig')) &&
      (operations === undefined || key.usages.every((usage) => operations.includes(usage))) &&
      (ext !== false || !key.extractable)
    if (!fits) throw failure('DataError', 'the alg, use, key_ops or ext of this JWK forbids this use')
  }

  const importKey = (format, data, algorithm, extractable, usages) => {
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

  const signing = (algorithm, key, usage, data) => {
    const request = { ...using(algorithm, key, usage), data: bytesOf(data) }
    if (request.name !== 'Ed25519')
      request.hash = hashOf(request.name === 'ECDSA' ? algorithm : key.algorithm)
    if (request.name === 'RSA-PSS') request.saltLength = integer(algorithm.saltLength, 'saltLength')
    return request
  }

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

  const derive = (algorithm, key, usage, length) => {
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

  /** The bits of a new secret key. For HMAC the default is a block of its hash. */
  const lengthOf = (algorithm) => {
    const name = nameOf(algorithm, ['HMAC', 'AES-GCM'])
    if (name === 'HMAC' && algorithm.length === undefined)
      return /384|512/.test(hashOf(algorithm)) ? 1024 : 512
    const length = integer(algorithm.length, 'length')
    if (isStandard && (name === 'HMAC' ? length === 0 : !AES_BITS.includes(8 * Math.ceil(length / 8))))
      throw failure('OperationError', `a key of ${name} cannot have ${length} bits`)
    return length
  }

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
      return material.slice().buffer
    },
    async generateKey(algorithm, extractable, usages) {
      const bytes = random('crypto.subtle.generateKey()', Math.ceil(lengthOf(algorithm) / 8))
      return importKey('raw', bytes, algorithm, extractable, usages)
    },
    async sign(algorithm, key, data) {
      const request = signing(algorithm, key, 'sign', data)
      // These signatures differ each time, so they count as random numbers: a merge cannot make one, and the result is not cached.
      if (request.name === 'ECDSA' || request.name === 'RSA-PSS') random('signing with ' + request.name, 1)
      return bufferOf('sign', request)
    },
    verify: async (algorithm, key, signature, data) =>
      ask('verify', { ...signing(algorithm, key, 'verify', data), signature: bytesOf(signature) }),
    encrypt: async (algorithm, key, data) => ciphering('encrypt', algorithm, key, data),
    decrypt: async (algorithm, key, data) => ciphering('decrypt', algorithm, key, data),
    deriveBits: async (algorithm, key, length) => derive(algorithm, key, 'deriveBits', length),
    deriveKey: async (algorithm, key, derived, extractable, usages) =>
      importKey('raw', derive(algorithm, key, 'deriveKey', lengthOf(derived)), derived, extractable, usages),
    wrapKey: () => Promise.reject(unsupported('wrapKey()')),
    unwrapKey: () => Promise.reject(unsupported('unwrapKey()')),
    // Cloudflare's addition, which programs use to check the signatures of webhooks.
    timingSafeEqual: (a, b) => ask('equal', { data: bytesOf(a), signature: bytesOf(b) })
  }

  return { CryptoKey, crypto: Object.assign(globalThis.crypto ?? {}, { subtle }) }
}
