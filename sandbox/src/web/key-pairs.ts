// The part of `crypto.subtle` (subtle.ts) that uses public and private keys. The host keeps no
// keys: a handler holds each as a JWK, and passes it with every request.
//
// A key decides how long OpenSSL works. So its kind and its size are checked, and paid for, before
// OpenSSL sees it.
import {
  constants,
  createPrivateKey,
  createPublicKey,
  type KeyObject,
  sign,
  verify
} from 'node:crypto'
import { verifySmallOrder } from '@halley/model/small-order'
import type { PlainObject, Value } from '../values/value.ts'
import type { CryptoRequest } from './crypto-request.ts'
import { type Services, SMALL_ORDER_STEPS } from './services.ts'

type Spend = Services['spend']

/** A kind of key: one elliptic curve, or RSA. `kty` is its key type in a JWK (JSON Web Key). */
interface Family {
  readonly kty: string
  /** The AlgorithmIdentifier of its keys in DER, as hex. */
  readonly identifier: string
  /** The most bytes of a key in DER, and of a number in a JWK. */
  readonly derBytes: number
  readonly numberBytes: number
  /** Steps for reading a key, and again for a signature or its check. */
  readonly steps: number
}

/** By the name of the curve. RSA keys have up to 4,096 bits. */
const FAMILIES: Readonly<Record<string, Family>> = {
  Ed25519: {
    kty: 'OKP',
    identifier: '300506032b6570',
    derBytes: 128,
    numberBytes: 32,
    steps: 30_000
  },
  'P-256': {
    kty: 'EC',
    identifier: '301306072a8648ce3d020106082a8648ce3d030107',
    derBytes: 160,
    numberBytes: 32,
    steps: 40_000
  },
  'P-384': {
    kty: 'EC',
    identifier: '301006072a8648ce3d020106052b81040022',
    derBytes: 200,
    numberBytes: 48,
    steps: 250_000
  },
  'P-521': {
    kty: 'EC',
    identifier: '301006072a8648ce3d020106052b81040023',
    derBytes: 256,
    numberBytes: 66,
    steps: 600_000
  },
  RSA: {
    kty: 'RSA',
    identifier: '300d06092a864886f70d0101010500',
    derBytes: 2_400,
    numberBytes: 513,
    steps: 50_000
  }
}

/** OpenSSL's decoders and encoders of DER take up to 0.5 ms. */
const DER_STEPS = 100_000
/**
 * Steps for a signature with an RSA key of 2,048 bits. The cost grows with the cube of the size.
 */
const RSA_SIGNATURE_STEPS = 600_000
/**
 * The public exponent is nearly always 65,537. A longer one would make each check as slow as a
 * signature.
 */
const EXPONENT_BYTES = 4

/** The fields of a JWK that hold numbers, in base64url. */
const NUMBERS = ['x', 'y', 'n', 'e', 'd', 'p', 'q', 'dp', 'dq', 'qi']

/** @returns the key as a JWK, and what its `algorithm` shows */
export function importKey(request: CryptoRequest, spend: Spend): Value {
  const [format, name] = [request.text('format'), request.text('name')]
  // `name` is the algorithm. All algorithms other than ECDSA and Ed25519 use RSA keys.
  const curve = name === 'ECDSA' ? request.text('curve') : name === 'Ed25519' ? name : 'RSA'
  const family = familyOf(curve)
  if (format !== 'jwk') spend(DER_STEPS + family.steps)
  try {
    const key =
      format === 'jwk'
        ? keyOf(JSON.parse(request.text('source')), spend)
        : decode(format, request.bytes('source'), family)
    const jwk = key.export({ format: 'jwk' }) as PlainObject
    if (checked(jwk) !== family || (family.kty === 'EC') !== (name === 'ECDSA'))
      throw new Error('it is of another kind')
    if (curve !== 'RSA') return { jwk, details: name === 'ECDSA' ? { namedCurve: curve } : {} }
    const publicExponent = new Uint8Array(Buffer.from(String(jwk.e), 'base64url'))
    return {
      jwk,
      details: { modulusLength: key.asymmetricKeyDetails?.modulusLength ?? 0, publicExponent }
    }
  } catch (error) {
    // A trap means that the steps have run out, and a DOMException already has the right name.
    if (error instanceof WebAssembly.RuntimeError || error instanceof DOMException) throw error
    throw new DOMException(
      `this is no ${curve} key in the format ${format}: ${(error as Error).message}`,
      'DataError'
    )
  }
}

export function exportKey(request: CryptoRequest, spend: Spend): Uint8Array {
  const [format, jwk] = [request.text('format'), request.object('material')]
  const key = keyOf(jwk, spend)
  spend(DER_STEPS)
  if (format === (key.type === 'public' ? 'spki' : 'pkcs8'))
    return key.export({ format: 'der', type: format })
  if (format !== 'raw' || key.type !== 'public' || jwk.kty === 'RSA')
    throw new DOMException(
      `this ${key.type} key has no format ${format.slice(0, 16)}`,
      'InvalidAccessError'
    )
  const point = [jwk.x, jwk.y].flatMap((part) =>
    typeof part === 'string' ? Buffer.from(part, 'base64url') : []
  )
  return Buffer.concat(jwk.kty === 'EC' ? [Uint8Array.of(UNCOMPRESSED), ...point] : point)
}

/** The first byte of an elliptic curve's point that is written with both coordinates. */
const UNCOMPRESSED = 4

export function signWithPair(request: CryptoRequest, spend: Spend): Uint8Array {
  const jwk = request.object('material')
  const [hash, key] = schemeOf(request, spend)
  if (jwk.kty === 'RSA') {
    // In a sound key, the primes and their exponents are half as long as the modulus.
    const bytes = Math.max(
      bytesIn(jwk.n),
      bytesIn(jwk.d),
      ...['p', 'q', 'dp', 'dq'].map((part) => 2 * bytesIn(jwk[part]))
    )
    spend(RSA_SIGNATURE_STEPS * (bytes / 256) ** 3)
  }
  return sign(hash, request.bytes('data'), key)
}

export function verifyWithPair(request: CryptoRequest, spend: Spend): boolean {
  const [hash, key] = schemeOf(request, spend)
  const [data, signature] = [request.bytes('data'), request.bytes('signature')]
  if (hash !== null) return verify(hash, data, key, signature)
  // Only Ed25519 has no hash. `verifySmallOrder` decides on signatures that involve a point of
  // small order, and leaves all others to OpenSSL.
  const point = Buffer.from(String(key.key.export({ format: 'jwk' }).x), 'base64url')
  return (
    verifySmallOrder(point, data, signature, () => spend(SMALL_ORDER_STEPS)) ??
    verify(null, data, key, signature)
  )
}

/** The hash and the key with its options, as `sign` and `verify` of Node.js take them. */
function schemeOf(request: CryptoRequest, spend: Spend) {
  const [name, jwk] = [request.text('name'), request.object('material')]
  const key = keyOf(jwk, spend)
  spend(checked(jwk).steps)
  const padding =
    name === 'RSA-PSS'
      ? { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength: request.count('saltLength') }
      : {}
  return [
    name === 'Ed25519' ? null : request.hash(),
    { key, dsaEncoding: 'ieee-p1363', ...padding }
  ] as const
}

function keyOf(jwk: PlainObject, spend: Spend): KeyObject {
  spend(checked(jwk).steps)
  // Only a private key has the field `d`.
  return (jwk.d === undefined ? createPublicKey : createPrivateKey)({ key: jwk, format: 'jwk' })
}

/**
 * The family of a JWK.
 * @throws if it is unknown, or if a number in the key is too long
 */
function checked(jwk: PlainObject): Family {
  const curve = jwk.kty === 'RSA' ? 'RSA' : String(jwk.crv)
  const family = Object.hasOwn(FAMILIES, curve) ? FAMILIES[curve] : undefined
  if (family === undefined || family.kty !== jwk.kty) throw new Error('its kty or crv is unknown')
  if (
    NUMBERS.some(
      (part) => bytesIn(jwk[part]) > (part === 'e' ? EXPONENT_BYTES : family.numberBytes)
    )
  )
    throw new Error('it is too large')
  return family
}

function bytesIn(base64: Value | undefined): number {
  return typeof base64 === 'string' ? Math.floor((3 * base64.replace(/={1,2}$/, '').length) / 4) : 0
}

function familyOf(curve: string): Family {
  if (Object.hasOwn(FAMILIES, curve)) return FAMILIES[curve]!
  throw new DOMException('ECDSA needs the namedCurve P-256, P-384 or P-521', 'NotSupportedError')
}

/** Reads a key in the format `raw`, `spki` or `pkcs8`. It must belong to the given family. */
function decode(
  format: string,
  bytes: Uint8Array,
  { kty, identifier, derBytes }: Family
): KeyObject {
  if (bytes.length > derBytes) throw new Error('it is too large')
  const der = Buffer.from(bytes)
  if (format === 'raw' && kty !== 'RSA') {
    // A raw public key is wrapped as SPKI. The 0 says that the bit string has no unused bits.
    const bits = tagged(BIT_STRING, Uint8Array.of(0), der)
    const key = tagged(SEQUENCE, Buffer.from(identifier, 'hex'), bits)
    return createPublicKey({ key, format: 'der', type: 'spki' })
  }
  if (format !== 'spki' && format !== 'pkcs8')
    throw new DOMException(`these keys have no format ${format.slice(0, 16)}`, 'NotSupportedError')
  // The identifier follows the header of the outer sequence, and in a private key its version.
  const lengthByte = der[1] ?? 0
  const start = 2 + (lengthByte > 0x80 ? lengthByte - 0x80 : 0) + (format === 'pkcs8' ? 3 : 0)
  if (!der.toString('hex', start).startsWith(identifier)) throw new Error('it is of another kind')
  return format === 'spki'
    ? createPublicKey({ key: der, format: 'der', type: format })
    : createPrivateKey({ key: der, format: 'der', type: format })
}

const SEQUENCE = 0x30
const BIT_STRING = 0x03

/** An element of DER with fewer than 256 bytes. */
function tagged(tag: number, ...parts: Uint8Array[]): Buffer {
  const contents = Buffer.concat(parts)
  return Buffer.from([tag, ...(contents.length < 0x80 ? [] : [0x81]), contents.length, ...contents])
}
