// Verifies the JWTs of the identity provider that the operator has named. Only the origin of a
// request does this (dht/model/src/requests/login.ts).
//
// The user's name is the issuer, `#` and the subject, because a subject is unique only within its
// issuer.
import { setTimeout } from 'node:timers/promises'
import { LruMap, type Millis } from '@halley/basics'
import { wallMs } from '@halley/clock'
import { HalleyError, type SignIn } from '@halley/local-client'
import { JWT_CHARACTERS, type Login, loginOf, ModelError } from '@halley/model'
import { errors, type JWTPayload, jwtVerify } from 'jose'
import type { UntimedEvent } from '../../health/event-monitor.ts'
import type { CreateNodeOptions } from '../../start/options.ts'
import { KeySet, type Keys } from './key-set.ts'

/** Public-key algorithms only. With HS256, anybody could sign with the public key as the secret. */
const ALGORITHMS = 'RS256 RS384 RS512 PS256 PS384 PS512 ES256 ES384 ES512 EdDSA Ed25519'.split(' ')

/**
 * How far the provider's clock may be ahead, for `nbf`. There is no such allowance for `exp`: the
 * client gets a fresh JWT instead.
 */
const SKEW_SECONDS = 60

/** A client sends the same JWT with each request, so the signature is checked once. */
const CACHED_JWTS = 2_048

/**
 * How often a watch checks its JWT again, because the signing key may have been withdrawn, or the
 * clock may have been changed.
 */
const RECHECK_MS = 60_000

const UNENCRYPTED = {
  level: 'warn',
  event: 'jwt-keys-unencrypted',
  message:
    "the identity provider's keys are fetched without TLS, so whoever controls the network can sign in as any user",
  remedy: 'Give --jwt-keys an https URL, or a file'
} as const

/**
 * Keycloak gives this audience to the access tokens of all applications in a realm. Only `azp` says
 * which application a token is for.
 */
const REALM_AUDIENCE = 'account'

const SHARED_AUDIENCE = {
  level: 'warn',
  event: 'jwt-audience-shared',
  message: `Keycloak gives the audience "${REALM_AUDIENCE}" to every application of a realm, so each of them can sign in here as its users`,
  remedy: 'Give --jwt-audience the client id of your application instead'
} as const

interface Verified {
  readonly login: Login
  readonly expiresAt: Millis
  /** The key set that verified the JWT. When the set is replaced, the JWT is verified again. */
  readonly keys: Keys
}

export class Provider implements SignIn {
  readonly #keySet: KeySet
  readonly #issuer: string
  readonly #audiences: readonly string[]
  readonly #verified = new LruMap<string, Verified>(CACHED_JWTS)
  /**
   * Requests with the same JWT share one check, so they continue in the order in which they came.
   */
  readonly #verifying = new Map<string, Promise<Verified>>()

  /**
   * A node starts while its provider is down, but not with a bad file.
   * @throws HalleyError PROVIDER_INVALID
   */
  static async open(
    options: CreateNodeOptions,
    log: (event: UntimedEvent) => void
  ): Promise<Provider> {
    const { jwtKeys = '', jwtIssuer = '', jwtAudience = [] } = options
    // Untyped JavaScript programs may pass a single audience instead of a list.
    const audiences = [jwtAudience].flat()
    if (jwtKeys === '' || jwtIssuer === '' || audiences.length === 0 || audiences.includes('')) {
      const message =
        'an identity provider needs all of --jwt-keys, --jwt-issuer and --jwt-audience'
      throw new HalleyError('PROVIDER_INVALID', message)
    }
    if (/^http:\/\/(?!(?:localhost|127\.0\.0\.1|\[::1\])[:/])/i.test(jwtKeys)) log(UNENCRYPTED)
    if (audiences.includes(REALM_AUDIENCE)) log(SHARED_AUDIENCE)
    const keySet = new KeySet(jwtKeys, log)
    const read = keySet.refresh()
    if (!keySet.isRemote) await read
    if (keySet.problem === undefined) return new Provider(keySet, jwtIssuer, audiences)
    keySet.close()
    throw new HalleyError('PROVIDER_INVALID', keySet.problem)
  }

  private constructor(keySet: KeySet, issuer: string, audiences: readonly string[]) {
    this.#keySet = keySet
    this.#issuer = issuer
    this.#audiences = audiences
  }

  /** Why the keys may be out of date, if so. */
  get problem(): string | undefined {
    return this.#keySet.problem
  }

  close(): void {
    this.#keySet.close()
  }

  async verify(jwt: string): Promise<Verified> {
    const cached = this.#verified.get(jwt)
    const verified =
      cached !== undefined && cached.keys === this.#keySet.keys
        ? cached
        : await this.#verifyOnce(jwt)
    if (wallMs() >= verified.expiresAt) throw expired(verified.expiresAt)
    if (verified !== cached) this.#verified.set(jwt, verified)
    return verified
  }

  /**
   * Keeps checking a JWT for a watch. Rejects when the JWT is no longer valid, and resolves when
   * the signal aborts.
   */
  async follow(jwt: string, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const { expiresAt } = await this.verify(jwt)
      const ms = Math.max(0, Math.min(RECHECK_MS, expiresAt - wallMs()))
      // The timer rejects only when the signal aborts, which ends the loop.
      await setTimeout(ms, undefined, { signal, ref: false }).catch(() => {})
    }
  }

  #verifyOnce(jwt: string): Promise<Verified> {
    const verifying =
      this.#verifying.get(jwt) ?? this.#verify(jwt).finally(() => this.#verifying.delete(jwt))
    this.#verifying.set(jwt, verifying)
    return verifying
  }

  /** Verifies a JWT. If no known key has signed it, reads the key set again and tries once more. */
  async #verify(jwt: string, isRefreshed = false): Promise<Verified> {
    if (typeof jwt !== 'string' || jwt.length > JWT_CHARACTERS)
      throw invalid(`it has to be text of at most ${JWT_CHARACTERS} characters`)
    const { keys } = this.#keySet
    const verified = keys && (await this.#verifyWith(keys, jwt))
    if (verified !== undefined) return verified
    if (!isRefreshed) {
      await this.#keySet.refresh()
      return this.#verify(jwt, true)
    }
    if (this.problem === undefined)
      throw invalid('it is not signed with a key of the identity provider')
    // The cause is for the operator: it names the node's files and internal addresses.
    const message =
      'this node cannot get the keys of the identity provider right now; its log says why'
    throw new HalleyError('JWT_KEYS_UNAVAILABLE', message)
  }

  /** Undefined if none of the keys has signed it. */
  async #verifyWith(keys: Keys, jwt: string): Promise<Verified | undefined> {
    try {
      const claims = await claimsOf(jwt, keys)
      if (claims === undefined) return undefined
      const { iss, sub, exp = 0 } = claims
      if (iss !== this.#issuer)
        throw invalid(
          `its issuer is ${JSON.stringify(iss)}, and this node expects "${this.#issuer}"`,
          'iss'
        )
      if (!audiencesOf(claims).some((name) => this.#audiences.includes(name as string)))
        throw invalid(wrongAudience(claims, this.#audiences), 'aud')
      if (typeof sub !== 'string' || sub === '') throw invalid('it names no user in "sub"', 'sub')
      return { login: loginOf(`${iss}#${sub}`, exactClaimsOf(jwt)), expiresAt: exp * 1_000, keys }
    } catch (error) {
      throw refusalOf(error)
    }
  }
}

/**
 * The applications that a JWT is for. If `aud` is empty or Keycloak's shared audience, the
 * application that it was issued to counts too.
 */
function audiencesOf({ aud = [], azp, client_id }: JWTPayload): unknown[] {
  const named = [aud].flat()
  return named.length === 0 || named.includes(REALM_AUDIENCE) ? [...named, azp ?? client_id] : named
}

/**
 * The message does not suggest accepting the JWT's audience, which would let in the tokens of other
 * applications.
 */
function wrongAudience({ aud, azp, client_id }: JWTPayload, expected: readonly string[]): string {
  const client = azp ?? client_id
  const issued = client === undefined ? '' : `, and it was issued to ${JSON.stringify(client)}`
  const names = expected.map((name) => JSON.stringify(name)).join(' or ')
  return `its audience is ${JSON.stringify(aud) ?? 'missing'}${issued}. Ask the provider for a token whose audience is ${names}`
}

/**
 * The claims of a verified JWT, with a bigint for each integer that a number cannot hold. Rounding
 * would make two ids of 64 bits equal.
 */
function exactClaimsOf(jwt: string): unknown {
  const text = new TextDecoder().decode(Buffer.from(jwt.split('.')[1] as string, 'base64url'))
  return JSON.parse(text, (_, value: unknown, context?: { readonly source?: string }) => {
    const isRounded = typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER
    const digits = isRounded ? /^(-?\d+)(?:\.0+)?$/.exec(context?.source ?? '')?.[1] : undefined
    return digits === undefined ? value : BigInt(digits)
  })
}

/**
 * The claims of a JWT that one of the keys has signed, or undefined. Keys that the JWT itself
 * brings or links to are ignored.
 */
async function claimsOf(
  jwt: string,
  keys: Parameters<typeof jwtVerify>[1]
): Promise<JWTPayload | undefined> {
  try {
    const { payload } = await jwtVerify(jwt, keys, {
      algorithms: ALGORITHMS,
      requiredClaims: ['iss', 'sub', 'exp'],
      clockTolerance: SKEW_SECONDS,
      currentDate: new Date(wallMs())
    })
    return payload
  } catch (error) {
    if (
      error instanceof errors.JWKSNoMatchingKey ||
      error instanceof errors.JWSSignatureVerificationFailed
    )
      return undefined
    if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error
    // A JWT need not name its key, so several keys may match. Each is tried.
    for await (const key of error) {
      const claims = await claimsOf(jwt, () => key)
      if (claims !== undefined) return claims
    }
    return undefined
  }
}

function refusalOf(error: unknown): HalleyError {
  if (error instanceof HalleyError) return error
  if (error instanceof errors.JWTExpired) return expired(Number(error.payload.exp) * 1_000)
  if (error instanceof errors.JWTClaimValidationFailed) {
    const isEarly = error.claim === 'nbf' && error.reason === 'check_failed'
    return invalid(
      isEarly ? 'it is not valid yet; check the clock of this node' : error.message,
      error.claim
    )
  }
  if (error instanceof errors.JOSEAlgNotAllowed)
    return invalid('it has to be signed with a public-key algorithm, such as RS256 or ES256')
  if (error instanceof errors.JWSInvalid)
    return invalid('it is malformed. Opaque and encrypted tokens are not supported')
  if (error instanceof ModelError)
    return invalid(`handlers cannot be given its claims: ${error.message}`)
  // For a key that it cannot use, such as a short one, jose throws errors of other classes.
  return invalid((error as Error).message)
}

function invalid(why: string, claim?: string): HalleyError {
  return new HalleyError(
    'JWT_INVALID',
    `the JWT is refused: ${why}`,
    claim === undefined ? {} : { claim }
  )
}

function expired(at: Millis): HalleyError {
  const seconds = Math.floor((wallMs() - at) / 1_000)
  return new HalleyError('JWT_EXPIRED', `the JWT expired ${seconds} s ago; get a fresh one`, {
    seconds
  })
}
