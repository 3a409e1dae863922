// Signs the requests of simulated users. A proof, the JWT with which a user signs a request, has
// the real format (dht/request-path/src/request/proofs.ts). But a hash stands in for the signature:
// the simulator tests what the cores do with a proof, not the cryptography.

import type { Millis } from '@halley/basics'
import { type ClientRequest, type SignedEntry, sha256, signedText } from '@halley/model'
import { proofOf, type Verdict, type Verifier } from '@halley/node/cores'

const CLUSTER = 'simulated'

export const VERIFIER: Verifier = {
  isSigned: (user, text, signature) => signature.slice(0, 64) === sha256(`${user} ${text}`),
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
  const claims = { sub: user, iat: Math.floor(at / 1_000), jti: id, aud: CLUSTER }
  return proofOf(request, claims, ttlMs, (text) => sha256(`${signer} ${text}`))
}

/** Pads a name to the length of a public key, so that it can stand in for one. */
export function publicKeyOf(name: string): string {
  return name.padEnd(43, 'A')
}

/** Signs an entry of an owned key. The hash is padded to the length of a signature. */
export function signEntry(
  key: string,
  entry: Omit<SignedEntry, 'signature'>,
  signer = entry.author
): SignedEntry {
  return { ...entry, signature: sha256(`${signer} ${signedText(key, entry)}`).padEnd(86, 'A') }
}

/** The source of a simulated validator is a word, and it refuses the entries that contain it. */
export function verdictOf(validator: string, { kind, body }: SignedEntry): Verdict {
  return kind !== 'rules' && body.includes(validator) ? { refusal: `no ${validator}` } : {}
}
