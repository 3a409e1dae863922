// Simulated users. Their proofs have the real format (packages/node/src/request/proofs.ts), but a hash stands in for the signature: the
// simulator tests what the cores do with a proof, not the cryptography.
import { type ClientRequest, type Millis, sha256 } from '@halley/model'
import { signedPart, type Verifier } from '@halley/node'

const CLUSTER = 'simulated'

export const VERIFIER: Verifier = {
  isSigned: (user, text, signature) => signature === sha256(`${user} ${text}`),
  isOwnCluster: (name) => name === CLUSTER
}

export interface Signing {
  readonly user: string
  /** Whose key signs. A forger signs in the name of another user. */
  readonly signer: string
  readonly id: string
  readonly at: Millis
  readonly ttlMs: Millis | 'keep' | undefined
}

export function sign(request: ClientRequest, { user, signer, id, at, ttlMs }: Signing): string {
  const terms = request.op === 'put' ? { ...request.quorum, ttl: ttlMs } : {}
  const req = sha256(signedPart(request))
  const claims = { sub: user, iat: Math.floor(at / 1_000), jti: id, aud: CLUSTER, req, ...terms }
  const text = [{ alg: 'EdDSA' }, claims]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.')
  return `${text}.${sha256(`${signer} ${text}`)}`
}
