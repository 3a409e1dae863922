// An identity provider for tests: it signs JWTs, and serves its keys on loopback.
import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { wallMs } from '@halley/clock'
import { CompactSign, type CryptoKey, exportJWK, generateKeyPair, type JWK, SignJWT } from 'jose'

export const ISSUER = 'https://login.example/'
export const AUDIENCE = 'seats'

/** An object that answers with its caller, and counts its puts. */
export const WHO = `export default {
  puts: 0,
  onGet({ user = null, claims }) { return [user, claims?.role ?? null, this.puts] },
  onUpdate(_, { user = null }) { comet.answer([user, ++this.puts]) }
}`

/** The claim for a time this many seconds from now. */
export function inSeconds(seconds: number): number {
  return wallMs() / 1_000 + seconds
}

interface Signer {
  readonly key: CryptoKey
  readonly alg: string
  readonly kid: string
}

export class IdentityProvider {
  /** The published keys. */
  keys: JWK[] = []
  fetches = 0
  /** Answers in place of the keys. */
  fault: ((response: ServerResponse) => void) | undefined
  readonly #server = createServer((_, response) => {
    this.fetches++
    if (this.fault === undefined) response.end(JSON.stringify({ keys: this.keys }))
    else this.fault(response)
  })
  #signer: Signer | undefined
  #rotations = 0

  static async start(): Promise<IdentityProvider> {
    const provider = new IdentityProvider()
    await provider.rotate()
    await once(provider.#server.listen(0, '127.0.0.1'), 'listening')
    return provider
  }

  /** The options of a node that accepts this provider's users. */
  get options() {
    const { port } = this.#server.address() as AddressInfo
    return {
      jwtKeys: `http://127.0.0.1:${port}/jwks.json`,
      jwtIssuer: ISSUER,
      jwtAudience: [AUDIENCE]
    }
  }

  /** Publishes another key, and signs with it from now on. */
  async rotate(alg = 'ES256'): Promise<void> {
    const { publicKey, privateKey } = await generateKeyPair(alg)
    const kid = `key-${++this.#rotations}`
    this.keys.push({ ...(await exportJWK(publicKey)), kid })
    this.#signer = { key: privateKey, alg, kid }
  }

  sign(sub: string, claims: object = {}, header: object = {}): Promise<string> {
    const { key, alg, kid } = this.#signer as Signer
    return new SignJWT({ iss: ISSUER, aud: AUDIENCE, sub, exp: inSeconds(3_600), ...claims })
      .setProtectedHeader({ alg, kid, ...header })
      .sign(key)
  }

  /** Signs claims that JavaScript cannot write. @param claims as JSON, without the braces */
  signText(sub: string, claims: string): Promise<string> {
    const { key, alg, kid } = this.#signer as Signer
    const usual = JSON.stringify({ iss: ISSUER, aud: AUDIENCE, sub, exp: inSeconds(3_600) })
    return new CompactSign(Buffer.from(`{${claims},${usual.slice(1)}`))
      .setProtectedHeader({ alg, kid })
      .sign(key)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections()
    await this.#server[Symbol.asyncDispose]()
  }
}
