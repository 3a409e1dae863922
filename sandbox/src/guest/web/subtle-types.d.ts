// The types of `crypto.subtle` (subtle.js). Code may pass anything, so each part of an argument is
// checked where it is used.

/** The parameters of any operation. Which of them exist depends on `name`. */
export interface Algorithm extends Record<'length' | 'saltLength' | 'iterations', number> {
  name?: string
  hash?: Algorithm | string
  namedCurve?: unknown
  iv?: unknown
  additionalData?: unknown
  tagLength?: number
  salt?: unknown
  info?: unknown
}

export interface KeyAlgorithm {
  name: string
  hash?: { name: string }
  length?: number
}

export interface Key {
  type: 'secret' | 'public' | 'private'
  algorithm: KeyAlgorithm
  extractable: boolean
  usages: string[]
}

export interface Jwk extends Partial<Record<'kty' | 'k' | 'd' | 'alg' | 'use' | 'ext', unknown>> {
  key_ops?: string[]
}

/** A key is imported from a JWK, or from bytes. */
export type KeyData = Jwk & { byteLength?: number }

export type Material = Uint8Array | Jwk

/** What each of the host's operations returns. */
export interface SubtleResults
  extends Record<
      'digest' | 'export' | 'sign' | 'encrypt' | 'decrypt' | 'derive' | 'fromBase64',
      Uint8Array
    >,
    Record<'verify' | 'equal', boolean> {
  import: { jwk: Jwk; details: object }
  toBase64: string
}

type Ciphering = (algorithm: Algorithm, key: Key, data: unknown) => Promise<ArrayBufferLike>

export interface Subtle extends Record<'sign' | 'encrypt' | 'decrypt', Ciphering> {
  digest(algorithm: Algorithm, data: unknown): Promise<ArrayBufferLike>
  importKey(
    format: string,
    data: KeyData,
    algorithm: Algorithm,
    extractable: unknown,
    usages: string[]
  ): Promise<Key>
  exportKey(format: string, key: Key): Promise<ArrayBufferLike | Jwk>
  generateKey(algorithm: Algorithm, extractable: unknown, usages: string[]): Promise<Key>
  verify(algorithm: Algorithm, key: Key, signature: unknown, data: unknown): Promise<boolean>
  deriveBits(algorithm: Algorithm, key: Key, length: number): Promise<ArrayBufferLike>
  deriveKey(
    algorithm: Algorithm,
    key: Key,
    derived: Algorithm,
    extractable: unknown,
    usages: string[]
  ): Promise<Key>
  wrapKey(): Promise<never>
  unwrapKey(): Promise<never>
  timingSafeEqual(a: unknown, b: unknown): boolean
}
