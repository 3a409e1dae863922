// The host's side of `crypto.subtle` (../guest/web/subtle.js), for hashes and secret keys. The
// requests are untrusted, as in operations.ts, and their bytes have been paid for when they were
// copied.
import {
  createCipheriv,
  createDecipheriv,
  createHmac,
  hash,
  hkdfSync,
  pbkdf2Sync,
  timingSafeEqual
} from 'node:crypto'
import type { Value } from '../values/value.ts'
import { CryptoRequest } from './crypto-request.ts'
import { exportKey, importKey, signWithPair, verifyWithPair } from './key-pairs.ts'
import type { Services } from './services.ts'

/** For setting up a hash or a cipher: up to 10 µs. */
const SETUP_STEPS = 2_000
/** Per iteration of PBKDF2 or HKDF and block of their output: 0.2 to 0.7 µs. */
const ROUND_STEPS = 150

/**
 * @returns `{ value }`
 * @throws DOMException, TypeError and the errors of OpenSSL, which are meant for the handler
 */
export function subtle([operation, fields]: readonly Value[], { spend }: Services): Value {
  spend(SETUP_STEPS)
  const value = compute(operation, new CryptoRequest(fields), spend)
  return { value: value instanceof Uint8Array ? new Uint8Array(value) : value }
}

function compute(
  operation: Value | undefined,
  request: CryptoRequest,
  spend: Services['spend']
): Value {
  switch (operation) {
    case 'digest':
      return hash(request.hash(), request.bytes('data'), 'buffer')
    case 'sign':
      return request.text('name') === 'HMAC' ? hmac(request) : signWithPair(request, spend)
    case 'verify': {
      if (request.text('name') !== 'HMAC') return verifyWithPair(request, spend)
      const [expected, signature] = [hmac(request), request.bytes('signature')]
      return expected.length === signature.length && timingSafeEqual(expected, signature)
    }
    case 'equal': {
      const [a, b] = [request.bytes('data'), request.bytes('signature')]
      if (a.length !== b.length)
        throw new TypeError('timingSafeEqual() needs buffers of the same length')
      return timingSafeEqual(a, b)
    }
    case 'import':
      return importKey(request, spend)
    case 'export':
      return exportKey(request, spend)
    case 'derive':
      return derive(request, spend)
    case 'encrypt':
    case 'decrypt':
      return cipher(operation, request)
    case 'fromBase64':
      return Buffer.from(request.text('text'), 'base64url')
    case 'toBase64':
      return Buffer.from(request.bytes('data')).toString('base64url')
    default:
      throw new TypeError('crypto.subtle cannot read this argument')
  }
}

function hmac(request: CryptoRequest): Uint8Array {
  return createHmac(request.hash(), request.bytes('material'))
    .update(request.bytes('data'))
    .digest()
}

function derive(request: CryptoRequest, spend: Services['spend']): Uint8Array {
  const digest = request.hash()
  const key = request.bytes('material')
  const salt = request.bytes('salt')
  const length = request.count('length')
  // A block is as long as a digest, so the empty text is hashed to learn that length.
  const blocks = Math.ceil(length / hash(digest, '', 'buffer').length)
  if (request.text('name') === 'HKDF') {
    const info = request.bytes('info')
    spend(blocks * (SETUP_STEPS + info.length))
    return new Uint8Array(hkdfSync(digest, key, salt, info, length))
  }
  const iterations = request.count('iterations')
  spend(blocks * (SETUP_STEPS + salt.length + ROUND_STEPS * iterations))
  return pbkdf2Sync(key, salt, iterations, length, digest)
}

/** AES-GCM. The tag follows the ciphertext. */
function cipher(operation: 'encrypt' | 'decrypt', request: CryptoRequest): Uint8Array {
  const [key, iv, data] = [request.bytes('material'), request.bytes('iv'), request.bytes('data')]
  const name = `aes-${8 * key.length}-gcm` as 'aes-256-gcm'
  const authTagLength = request.count('tagLength') / 8
  if (operation === 'encrypt') {
    const running = createCipheriv(name, key, iv, { authTagLength }).setAAD(
      request.bytes('additionalData')
    )
    return Buffer.concat([running.update(data), running.final(), running.getAuthTag()])
  }
  const running = createDecipheriv(name, key, iv, { authTagLength }).setAAD(
    request.bytes('additionalData')
  )
  running.setAuthTag(data.subarray(-authTagLength))
  return Buffer.concat([running.update(data.subarray(0, -authTagLength)), running.final()])
}
