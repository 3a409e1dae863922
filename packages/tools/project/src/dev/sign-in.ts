// A development identity provider for `halley dev`: it issues JWTs for any user, so that a page can
// be tried as different users. Its key exists only in this process.
import { generateKeyPairSync } from 'node:crypto'
import { wallMs } from '@halley/clock'
import { isPlainObject, ModelError, parseJson } from '@halley/model'
import type { CreateNodeOptions } from 'halley'
import { CompactSign } from 'jose'

/** Where the page server offers the public key to the node. */
export const KEYS_PATH = '/.halley/keys.json'

/** Methods see the user `ann` as `dev#ann`. */
const ISSUER = 'dev'

const VALID_SECONDS = 7 * 24 * 3_600

interface Acting {
  readonly user?: string
  readonly claims?: object
}

export class SignIn {
  readonly #keys = generateKeyPairSync('ed25519')
  readonly #usual: Acting

  /** @param usual the default user, for pages whose URL names none */
  constructor(usual: Acting) {
    this.#usual = usual
  }

  get keySet(): object {
    return { keys: [this.#keys.publicKey.export({ format: 'jwk' })] }
  }

  nodeOptions(pageServer: string): CreateNodeOptions {
    return { jwtKeys: pageServer + KEYS_PATH, jwtIssuer: ISSUER, jwtAudience: [ISSUER] }
  }

  /**
   * @param query of the page's address, such as `?user=ann&claims={"role":"admin"}`
   * @throws ModelError VALUE_INVALID
   */
  async jwtFor(query: URLSearchParams): Promise<string | undefined> {
    const user = query.get('user') ?? this.#usual.user
    if (!user) return undefined
    const claims = query.has('user')
      ? parseJson(query.get('claims') ?? '{}', '?claims')
      : (this.#usual.claims ?? {})
    if (!isPlainObject(claims))
      throw new ModelError('VALUE_INVALID', '?claims is not a JSON object')
    const exp = Math.floor(wallMs() / 1_000) + VALID_SECONDS
    const text = JSON.stringify(
      { ...claims, sub: user, iss: ISSUER, aud: ISSUER, exp },
      withAllDigits
    )
    return new CompactSign(Buffer.from(text))
      .setProtectedHeader({ alg: 'EdDSA' })
      .sign(this.#keys.privateKey)
  }
}

/**
 * Writes a big integer as providers do: as a JSON number. TypeScript does not know `JSON.rawJSON`
 * yet.
 */
function withAllDigits(_: string, value: unknown): unknown {
  return typeof value === 'bigint' ? Reflect.get(JSON, 'rawJSON')(String(value)) : value
}
