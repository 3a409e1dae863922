// Signs, verifies, encrypts and decrypts the entries of owned keys, for owned-keys.ts. In this
// file, a parameter `key` is the name of an owned key, never a cryptographic key.
import { type SignedEntry, signedText } from '@halley/model/entries'
import { HalleyError } from '../errors.ts'
import { verify } from '../keys.ts'
import { bytesOf, signText, type User } from '../user.ts'
import { fromBase64Url, toBase64Url } from '../values.ts'

export type UnsignedEntry = Omit<SignedEntry, 'signature'>

const NONCE_BYTES = 12

/** The characters that the cache of verified entries holds. It is emptied when it is full. */
const CACHED_CHARACTERS = 4 * 1024 * 1024

/**
 * A random secret for private values: 256 bits in base64url, which fit into the fragment of a link.
 */
export function createSecret(): string {
  return toBase64Url(crypto.getRandomValues(new Uint8Array(32)))
}

export async function sign(user: User, key: string, entry: UnsignedEntry): Promise<SignedEntry> {
  return { ...entry, signature: await signText(user, signedText(key, entry)) }
}

/**
 * Verifies the signatures of entries, with a cache, because most entries of an answer were in the
 * answer before.
 */
export class Signatures {
  /** The entries that were found valid, by their signatures. */
  readonly #valid = new Map<string, { readonly key: string; readonly entry: UnsignedEntry }>()
  #characters = 0

  async isValid(key: string, entry: SignedEntry): Promise<boolean> {
    const known = this.#valid.get(entry.signature)
    if (known?.key === key && isSame(known.entry, entry)) return true
    const text = signedText(key, entry)
    try {
      if (
        !(await verify(fromBase64Url(entry.author), fromBase64Url(entry.signature), bytesOf(text)))
      )
        return false
    } catch {
      // The key or the signature is malformed.
      return false
    }
    if (this.#characters > CACHED_CHARACTERS) {
      this.#valid.clear()
      this.#characters = 0
    }
    this.#valid.set(entry.signature, { key, entry: { ...entry } })
    this.#characters += text.length
    return true
  }
}

function isSame(a: UnsignedEntry, b: UnsignedEntry): boolean {
  return (
    a.author === b.author &&
    a.name === b.name &&
    a.seq === b.seq &&
    a.kind === b.kind &&
    a.body === b.body
  )
}

/**
 * Encrypts private values with AES-256-GCM. The owned key, the author and the entry's name are
 * associated data, so nobody can copy a ciphertext and sign it as their own.
 */
export class Cipher {
  readonly #secret: Parameters<typeof crypto.subtle.encrypt>[1]

  /** @throws HalleyError SECRET_INVALID, CRYPTO_MISSING */
  static async of(secret: string): Promise<Cipher> {
    if (typeof secret !== 'string' || !/^[\w-]{43}$/.test(secret))
      throw new HalleyError(
        'SECRET_INVALID',
        'a secret has to come from `createSecret`; is the link cut off?'
      )
    // Whoever can read a page's traffic on plain HTTP can also change the page, and take the
    // secret.
    if (crypto.subtle === undefined)
      throw new HalleyError('CRYPTO_MISSING', 'private values need a page from HTTPS or localhost')
    const usages = ['encrypt', 'decrypt'] as const
    return new Cipher(
      await crypto.subtle.importKey('raw', fromBase64Url(secret), 'AES-GCM', false, [...usages])
    )
  }

  private constructor(secret: Parameters<typeof crypto.subtle.encrypt>[1]) {
    this.#secret = secret
  }

  /** The nonce and the ciphertext, in base64url. */
  async encrypt(
    key: string,
    entry: Pick<SignedEntry, 'author' | 'name'>,
    text: string
  ): Promise<string> {
    const nonce = crypto.getRandomValues(new Uint8Array(NONCE_BYTES))
    const encrypted = await crypto.subtle.encrypt(
      algorithm(key, entry, nonce),
      this.#secret,
      bytesOf(text)
    )
    return toBase64Url(nonce) + toBase64Url(new Uint8Array(encrypted))
  }

  /** @throws Error if the entry was encrypted with another secret */
  async decrypt(key: string, entry: SignedEntry): Promise<string> {
    const bytes = fromBase64Url(entry.body)
    const terms = algorithm(key, entry, bytes.subarray(0, NONCE_BYTES))
    return new TextDecoder().decode(
      await crypto.subtle.decrypt(terms, this.#secret, bytes.subarray(NONCE_BYTES))
    )
  }
}

function algorithm(
  key: string,
  { author, name }: Pick<SignedEntry, 'author' | 'name'>,
  iv: Uint8Array<ArrayBuffer>
) {
  return { name: 'AES-GCM', iv, additionalData: bytesOf(JSON.stringify([key, author, name])) }
}
