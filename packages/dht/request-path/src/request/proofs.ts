// Signs and verifies requests. The signature, with its claims, is called a proof. A user has an
// Ed25519 key and signs each request, so that no node on its way can forge it, change it, or send
// it to another object. The node that the client asked checks the proof, and so does the node that
// runs the handlers.
//
//   proof       a JWT: header, claims and signature in base64url, with dots between them
//   header      {"alg":"EdDSA"}, perhaps with "typ":"JWT"
//   claims      sub      public key of the user, in base64url
//               iat      when it was signed, in seconds since 1970
//               jti      id of the request, the same for its retries (receipts.ts)
//               aud      names of the cluster that it is for, as GET /v1/hello gives them
//                        (node/node/src/auth/audience.ts). Default: any cluster
//               nbf, exp optional: they shorten the time for which the proof is valid
//               req      SHA-256 of the request in hex: see `signedPart`
//               ttl, n, r, w   as the client gave them: nodes fill in what is missing
//               unnamed        optional: those of n, r and w that a signing node has filled in from
//                              its defaults

import { LruMap, type Millis } from '@halley/basics'
import {
  bareKey,
  type Caller,
  type ClaimableRequest,
  type ClientRequest,
  type Conditions,
  type DeleteRequest,
  decodeBoxed,
  durationMs,
  type EncodedValue,
  encodeContext,
  type Failure,
  type GetRequest,
  IDEMPOTENCY_KEY_CHARACTERS,
  isWeakKey,
  type OwnerClaim,
  ownerText,
  type PeerRules,
  PLAIN_VALUE_BYTES,
  type PutRequest,
  parseQuorum,
  type Quorum,
  sha256,
  termsOf,
  toJson,
  UNTRUSTED_LOGIN,
  type VersionVector
} from '@halley/model'

/**
 * A request is accepted for this long before and after it was signed, because the clocks of clients
 * differ.
 */
const PROOF_MS = 5 * 60_000

/** `Ed25519` is the newer name of the algorithm. */
const ALGORITHMS: readonly unknown[] = ['EdDSA', 'Ed25519']

/** How many proofs are remembered as authentic. Each takes about 150 bytes. */
const CACHED_PROOFS = 16_384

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
  readonly unnamed?: PutRequest['unnamed']
}

/**
 * What a proof is checked with. The cores have no cryptography and do not know the cluster's
 * secrets.
 */
export interface Verifier {
  /**
   * Whether `user` has signed the text. The key and the signature are in base64url. It may throw if
   * the key is malformed.
   */
  readonly isSigned: (user: string, text: string, signature: string) => boolean
  readonly isOwnCluster: (name: string) => boolean
}

/** `quorum` has the nodes' N, R and W, which fill in those that a user has left out. */
type ProofsOptions = Pick<PeerRules, 'isOpenNetwork'> & { readonly quorum: Quorum }

export class Proofs {
  readonly #options: ProofsOptions
  readonly #wall: () => Millis
  readonly #verifier: Verifier | undefined
  /**
   * The hashes of proofs with a valid signature. A watcher shows its proof again for each state.
   */
  readonly #authentic = new LruMap<string, true>(CACHED_PROOFS)

  /**
   * @param wall the clock by which proofs expire
   * @param verifier without one, every proof is refused
   */
  constructor(options: ProofsOptions, wall: () => Millis, verifier?: Verifier) {
    this.#options = options
    this.#wall = wall
    this.#verifier = verifier
  }

  /**
   * Checks the proofs of a request, if it has any. Returns the caller with its user. A `login`
   * replaces a proof: it is the user as the origin reports it.
   */
  prove(request: ClientRequest, caller: Caller): Caller | Failure {
    const refusal =
      'claim' in request && request.claim && this.#claimRefusal(request, request.claim)
    if (refusal) return refusal
    if (caller.login !== undefined)
      return this.#options.isOpenNetwork ? UNTRUSTED_LOGIN : { ...caller, user: caller.login.user }
    return caller.proof === undefined ? caller : this.#proveSigned(request, caller, caller.proof)
  }

  /** Checks the proof of an object's owner (dht/model/src/record/ownership.ts). */
  #claimRefusal(request: ClaimableRequest, claim: OwnerClaim): Failure | undefined {
    const refusal = (why: string): Failure => ({
      code: 'NOT_OWNER',
      message: `the proof of the owner's key ${why}`
    })
    const { audience, signedAt } = claim
    if (!this.#isClaimSigned(request, claim)) return refusal('was not made for this request')
    if (audience !== '' && !audience.split(',').some((name) => this.#verifier?.isOwnCluster(name)))
      return refusal('was made for another cluster')
    if (Math.abs(this.#wall() - signedAt) <= PROOF_MS) return undefined
    return refusal("has a time that is over five minutes from the node's; check both clocks")
  }

  #isClaimSigned(request: ClaimableRequest, claim: OwnerClaim): boolean {
    const { code = '' } = request as PutRequest
    try {
      const text = ownerText(request.key, sha256(code), claim.signedAt, termsOf(request, claim))
      return (
        !isWeakKey(claim.key) && this.#verifier?.isSigned(claim.key, text, claim.signature) === true
      )
    } catch {
      // Any node can send any key and any value.
      return false
    }
  }

  #proveSigned(request: ClientRequest, caller: Caller, proof: string): Caller | Failure {
    const claims = this.#claimsOf(request, proof)
    if (claims === undefined)
      return { code: 'PROOF_INVALID', message: 'the user has not signed this request as it is' }
    const { sub: user, jti, aud, ttl } = claims
    if (
      aud !== undefined &&
      ![aud].flat().some((name) => this.#verifier?.isOwnCluster(String(name)))
    )
      return OTHER_CLUSTER
    const expired = expiryFailure(claims, this.#wall())
    if (expired !== undefined) return expired
    // A replayed proof must not repeat a write or a call, so those get an `attempt`, by which the
    // coordinator recognizes a retry. An `attempt` that the caller has sent takes precedence. The
    // attempt gets the signed lifetime, because a put's `expiresAt` differs in each attempt.
    if (request.op === 'get' || request.op === 'inspect') return { ...caller, user }
    const lifetime =
      request.op === 'put' && ttl !== undefined && ttl !== 'keep' ? { ttlMs: durationMs(ttl) } : {}
    const attempt = { id: jti, scope: '', ...caller.attempt, ...lifetime }
    const numbers =
      request.op === 'put' && request.quorum !== undefined ? { unnamed: unnamedOf(claims) } : {}
    return { ...caller, user, request: jti, attempt, ...numbers }
  }

  /** Undefined unless the user has signed exactly this request. */
  #claimsOf(request: ClientRequest, proof: string): Claims | undefined {
    const [header = '', text = '', signature = '', ...more] = proof.split('.')
    try {
      const claims = decodePart(text) as Claims
      const isWellFormedProof =
        more.length === 0 && isHeader(header) && isWellFormed(claims) && !isWeakKey(claims.sub)
      const isSame =
        isWellFormedProof &&
        claims.req === sha256(signedPart(request)) &&
        hasSignedOptions(request, claims, this.#options.quorum)
      if (!isSame) return undefined
      const hash = sha256(proof)
      if (this.#authentic.get(hash)) return claims
      if (!this.#verifier?.isSigned(claims.sub, `${header}.${text}`, signature)) return undefined
      // Only the proof of a get is cached, because a watcher shows it again and again.
      if (request.op === 'get') this.#authentic.set(hash, true)
      return claims
    } catch {
      // Any node can send any text. A proof that cannot be parsed is invalid.
      return undefined
    }
  }
}

const OTHER_CLUSTER: Failure = {
  code: 'PROOF_INVALID',
  message: 'the user has signed this request for another cluster',
  details: { claim: 'aud' }
}

/** The numbers of the quorum that the user has not chosen. */
function unnamedOf(claims: Claims): (keyof Quorum)[] {
  const filledIn = [claims.unnamed].flat()
  return (['n', 'r', 'w'] as const).filter(
    (name) => claims[name] === undefined || filledIn.includes(name)
  )
}

function decodePart(part: string): unknown {
  return JSON.parse(Buffer.from(part, 'base64url').toString())
}

/**
 * Whether the JWT's header is acceptable. Other members, such as `kid`, are ignored, unless `crit`
 * forbids that (RFC 7515, section 4).
 */
function isHeader(header: string): boolean {
  const { alg, typ = 'JWT', crit } = decodePart(header) as Record<string, unknown>
  return (
    ALGORITHMS.includes(alg) && /^(application\/)?jwt$/i.test(String(typ)) && crit === undefined
  )
}

/** Checks the types of the claims. A claim that is an object could throw when it is compared. */
function isWellFormed({ iat, jti, aud, nbf, exp }: Claims): boolean {
  const isScalar = (claim: unknown): boolean => typeof claim !== 'object' || claim === null
  return Number.isFinite(iat) && isId(jti) && [aud, nbf, exp].flat().every(isScalar)
}

function isId(jti: unknown): boolean {
  return (
    typeof jti === 'string' &&
    jti.isWellFormed() &&
    Buffer.byteLength(jti) <= IDEMPOTENCY_KEY_CHARACTERS
  )
}

/** A failure if the proof has expired or is not valid yet. */
function expiryFailure(
  { iat, nbf = -Infinity, exp = Infinity }: Claims,
  nowMs: number
): Failure | undefined {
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
  return {
    code: 'PROOF_EXPIRED',
    message: 'the time is not between "nbf" and "exp" of the proof',
    details
  }
}

/**
 * Makes the proof of a request.
 * @param ttl the lifetime that a put asks for
 * @param sign returns the user's signature of a text, in base64url
 */
export function proofOf(
  request: ClientRequest,
  given: Pick<Claims, 'sub' | 'iat' | 'jti' | 'aud'>,
  ttl: Claims['ttl'],
  sign: (text: string) => string
): string {
  const options = request.op === 'put' ? { ...request.quorum, unnamed: request.unnamed, ttl } : {}
  const claims = { ...given, req: sha256(signedPart(request)), ...options }
  const text = [{ alg: 'EdDSA' }, claims]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.')
  return `${text}.${sign(text)}`
}

/**
 * The text that the claim `req` is the hash of. It has everything that changes what a request does;
 * packages/interfaces/client/src/user.ts makes the same.
 * @throws Error if the request has something that nobody can sign
 */
function signedPart(request: ClientRequest): string {
  const {
    op,
    key,
    value,
    code,
    signature,
    payload,
    context,
    pin,
    update,
    conditions,
    over,
    ...rest
  } = request as Partial<
    PutRequest &
      Pick<GetRequest, 'payload' | 'watching' | 'ownCopy' | 'instance'> &
      Pick<DeleteRequest, 'force'>
  >
  // These fields are left out of the hash, because nodes add them. That is safe:
  //   - `hasSignedOptions` compares `quorum`, `expiresAt` and `keeps` with the proof's claims.
  //   - The proof's own `unnamed` overrides the request's.
  //   - `watching`, `ownCopy` and `ownedBy` never let a request change more.
  //   - A `claim` has its own signature, and `force` does not rest on the user's rights.
  const {
    quorum: _quorum,
    expiresAt: _end,
    keeps: _keeps,
    unnamed: _unnamed,
    watching: _watching,
    ownCopy: _ownCopy,
    ownedBy: _ownedBy,
    claim: _claim,
    force: _force,
    instance,
    ...others
  } = rest
  // A client does not know which key space a class uses.
  const signedKey = instance === undefined ? key : bareKey(request.key)
  if (Object.keys(others).length > 0) throw new Error(`${Object.keys(others)} cannot be signed`)
  const jsonOf = (encoded: EncodedValue | undefined) =>
    encoded && [toJson(decodeBoxed(encoded, 'the value', PLAIN_VALUE_BYTES))]
  const contextOf = (vector: VersionVector) => encodeContext(request.key, vector)
  const contextsOf = (match: Conditions['match']) => (match === '*' ? match : match?.map(contextOf))
  return JSON.stringify([
    ...[
      request.op === 'call' ? 'get' : op,
      signedKey,
      jsonOf(value),
      code,
      signature,
      jsonOf(payload),
      context && contextOf(context)
    ],
    ...[contextsOf(conditions?.match), contextsOf(conditions?.noneMatch), pin, update, over]
  ])
}

/**
 * Whether the request has the lifetime and the numbers of copies that the user wants.
 * @param base the nodes' defaults
 */
function hasSignedOptions(
  request: ClientRequest,
  { iat, ttl, n, r, w }: Claims,
  base: Quorum
): boolean {
  if (request.op !== 'put') return true
  const { quorum, expiresAt, keeps } = request
  const wanted = (n ?? r ?? w) === undefined ? undefined : parseQuorum({ n, r, w }, base)
  if (wanted?.n !== quorum?.n || wanted?.r !== quorum?.r || wanted?.w !== quorum?.w) return false
  if (ttl === 'keep' || keeps !== undefined)
    return ttl === 'keep' && keeps !== undefined && expiresAt === undefined
  if (ttl === undefined || expiresAt === undefined) return ttl === expiresAt
  // The gateway counts the lifetime from when it gets the request, and not from `iat`. So the end
  // only has to be near the signed one.
  return Math.abs(expiresAt - iat * 1_000 - durationMs(ttl)) <= 2 * PROOF_MS
}
