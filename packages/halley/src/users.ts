// Who the user of a client is. A user has an Ed25519 key and signs each request, so that no node on its way can forge it, change it, or
// send it for another object. The node that the client asked checks the proof, and so does the coordinator.
//
//   proof       a JWT: header, claims and signature in base64url, with dots between them
//   header      {"alg":"EdDSA"}, perhaps with "typ":"JWT"
//   claims      sub      public key of the user, in base64url
//               iat      when it was signed, in seconds since 1970
//               jti      id of the request, the same for its retries (packages/node/src/repeats.ts)
//               aud      names of the cluster that it is for, as GET /v1/hello gives them (audience.ts). Absent: any cluster
//               nbf, exp optional: they shorten the time for which the proof is good
//               req      SHA-256 of the request in hex: see `signedPart`
//               ttl, n, r, w   as the client gave them: nodes fill in what is missing
import { createPublicKey, type KeyObject, verify } from 'node:crypto'
import {
  type Caller,
  type ClientRequest,
  type Conditions,
  decodeValue,
  durationMs,
  type EncodedValue,
  encodeContext,
  type Failure,
  type GetRequest,
  IDEMPOTENCY_KEY_CHARACTERS,
  LruMap,
  PLAIN_VALUE_BYTES,
  type PutRequest,
  parseQuorum,
  type Quorum,
  sha256,
  toJson,
  type VersionVector
} from '@halley/model'

/** For so long before and after it was signed, in milliseconds, a request is accepted: the clocks of clients differ. */
const PROOF_MS = 5 * 60_000

/** Users whose keys are kept ready. */
const KEYS = 1_024

/** `Ed25519` is the newer name of the algorithm. */
const ALGORITHMS: readonly unknown[] = ['EdDSA', 'Ed25519']

interface Claims {
  readonly sub: string
  readonly iat: number
  readonly jti: string
  readonly req: string
  readonly aud?: string | readonly string[]
  readonly nbf?: number
  readonly exp?: number
  readonly ttl?: number | string
  readonly n?: number
  readonly r?: number
  readonly w?: number
}

export class Users {
  readonly #keys = new LruMap<string, KeyObject>(KEYS)
  readonly #quorum: Quorum
  readonly #isOwnCluster: (name: string) => boolean

  /** @param quorum N, R and W of the nodes, which a user means who names only some of them */
  constructor(quorum: Quorum, isOwnCluster: (name: string) => boolean) {
    this.#quorum = quorum
    this.#isOwnCluster = isOwnCluster
  }

  /**
   * Checks the proof of a request, if it has one. Returns the caller with its user.
   * @param nowMs by the wall clock
   */
  prove(request: ClientRequest, caller: Caller, nowMs: number): Caller | Failure {
    if (caller.proof === undefined) return caller
    const claims = this.#claimsOf(request, caller.proof)
    if (claims === undefined)
      return { code: 'PROOF_INVALID', message: 'the user has not signed this request as it is' }
    const { sub: user, jti, aud, ttl } = claims
    if (aud !== undefined && ![aud].flat().some((name) => this.#isOwnCluster(String(name)))) return FOREIGN
    const expired = expiry(claims, nowMs)
    if (expired !== undefined) return expired
    if (request.op !== 'put' && request.op !== 'delete') return { ...caller, user }
    const lifetime =
      request.op === 'put' && ttl !== undefined && ttl !== 'keep' ? { ttlMs: durationMs(ttl) } : {}
    return { ...caller, user, request: jti, attempt: { id: jti, scope: '', ...caller.attempt, ...lifetime } }
  }

  /** Undefined unless the user has signed just this request. */
  #claimsOf(request: ClientRequest, proof: string): Claims | undefined {
    const [header = '', text = '', signature = '', ...more] = proof.split('.')
    try {
      const claims = parsed(text) as Claims
      const isWhole = more.length === 0 && isHeader(header) && Number.isFinite(claims.iat) && isId(claims.jti)
      const isSame =
        isWhole && claims.req === sha256(signedPart(request)) && hasTerms(request, claims, this.#quorum)
      const signed = Buffer.from(`${header}.${text}`)
      const isSigned =
        isSame && verify(null, signed, this.#keyOf(claims.sub), Buffer.from(signature, 'base64url'))
      return isSigned ? claims : undefined
    } catch {
      // Any node can send any text. What cannot be read proves nothing.
      return undefined
    }
  }

  #keyOf(user: string): KeyObject {
    const known = this.#keys.get(user)
    if (known !== undefined) return known
    const key = createPublicKey({ key: { kty: 'OKP', crv: 'Ed25519', x: user }, format: 'jwk' })
    // Base64 has several texts for the same bytes, but a user has one name.
    if (key.export({ format: 'jwk' }).x !== user) throw new Error('another name of the user')
    this.#keys.set(user, key)
    return key
  }
}

const FOREIGN: Failure = {
  code: 'PROOF_INVALID',
  message: 'the user has signed this request for another cluster',
  details: { claim: 'aud' }
}

function parsed(part: string): unknown {
  return JSON.parse(Buffer.from(part, 'base64url').toString())
}

/** Other members, such as `kid`, are ignored, unless `crit` forbids that (RFC 7515, section 4). */
function isHeader(header: string): boolean {
  const { alg, typ = 'JWT', crit } = parsed(header) as Record<string, unknown>
  return ALGORITHMS.includes(alg) && /^(application\/)?jwt$/i.test(String(typ)) && crit === undefined
}

function isId(jti: unknown): boolean {
  return typeof jti === 'string' && jti.isWellFormed() && Buffer.byteLength(jti) <= IDEMPOTENCY_KEY_CHARACTERS
}

/** Why the proof is not good at this time, if so. */
function expiry({ iat, nbf = -Infinity, exp = Infinity }: Claims, nowMs: number): Failure | undefined {
  const now = nowMs / 1_000
  const seconds = Math.round(iat - now)
  const details = { seconds, allowed: PROOF_MS / 1_000 }
  if (Math.abs(seconds) > details.allowed) {
    const when = seconds < 0 ? `${-seconds} s ago` : `${seconds} s in the future`
    return {
      code: 'PROOF_EXPIRED',
      message: `the request was signed ${when}; check the clock of the client`,
      details
    }
  }
  if (nbf <= now && now < exp) return undefined
  return { code: 'PROOF_EXPIRED', message: 'the time is not between "nbf" and "exp" of the proof', details }
}

/**
 * The text that the claim `req` is the hash of. It has everything that changes what a request does; packages/client/src/user.ts makes the
 * same.
 * @throws Error if the request has something that nobody can sign
 */
function signedPart(request: ClientRequest): string {
  const { op, key, value, code, signature, payload, context, pin, update, conditions, over, ...rest } =
    request as Partial<PutRequest & Pick<GetRequest, 'payload' | 'watching' | 'seconded'>>
  // Nodes add these. `hasTerms` checks the first three. The others say how a get travels, and never let it change more.
  const {
    quorum: _quorum,
    expiresAt: _end,
    keeps: _keeps,
    watching: _watching,
    seconded: _seconded,
    ...others
  } = rest
  if (Object.keys(others).length > 0) throw new Error(`${Object.keys(others)} cannot be signed`)
  const jsonOf = (encoded: EncodedValue | undefined) =>
    encoded && [toJson(decodeValue(encoded, 'the value', PLAIN_VALUE_BYTES))]
  const contextOf = (vector: VersionVector) => encodeContext(request.key, vector)
  const contextsOf = (match: Conditions['match']) => (match === '*' ? match : match?.map(contextOf))
  return JSON.stringify([
    ...[op, key, jsonOf(value), code, signature, jsonOf(payload), context && contextOf(context)],
    ...[contextsOf(conditions?.match), contextsOf(conditions?.noneMatch), pin, update, over]
  ])
}

/** Whether the request has the lifetime and the numbers of copies that the user wants. @param base those of nodes, for missing ones */
function hasTerms(request: ClientRequest, { iat, ttl, n, r, w }: Claims, base: Quorum): boolean {
  if (request.op !== 'put') return true
  const { quorum, expiresAt, keeps } = request
  const wanted = (n ?? r ?? w) === undefined ? undefined : parseQuorum({ n, r, w }, base)
  if (wanted?.n !== quorum?.n || wanted?.r !== quorum?.r || wanted?.w !== quorum?.w) return false
  if (ttl === 'keep' || keeps !== undefined)
    return ttl === 'keep' && keeps !== undefined && expiresAt === undefined
  if (ttl === undefined || expiresAt === undefined) return ttl === expiresAt
  // The gateway counts the lifetime from when it gets the request.
  return Math.abs(expiresAt - iat * 1_000 - durationMs(ttl)) <= 2 * PROOF_MS
}
