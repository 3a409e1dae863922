// Proves to another node that this one knows the cluster secret, without revealing it.
//
// A proof is an HMAC over the handshake's transcript: the peer ids, which the encrypted connection
// has verified, and both greetings with their random nonces. So it cannot be replayed on another
// connection or to another node, or be reflected. The dialler sends its proof first, so an attacker
// who dials a node gets nothing against which to guess secrets offline.
import { createHmac, hkdfSync, scryptSync, timingSafeEqual } from 'node:crypto'

/**
 * The maximum number of secrets of one node. It needs more than one while the secret is being
 * rotated.
 */
export const MAX_SECRETS = 4

/** The transcript of a handshake. The initiator comes first. */
export interface Transcript {
  readonly ids: readonly [string, string]
  readonly greetings: readonly [string, string]
}

/** Deriving a key takes about 50 ms, which slows down brute-force guessing of a short secret. */
export function keyOf(secret: string): Uint8Array {
  return scryptSync(secret, 'secret of a halley cluster', 32)
}

/**
 * The pre-shared key of the datagrams. Noise's key must serve no other algorithm (section 14 of its
 * specification), and `key` signs the proofs.
 */
export function datagramKeyOf(key: Uint8Array): Uint8Array {
  return new Uint8Array(hkdfSync('sha256', key, '', 'halley datagram key 1', 32))
}

/** A proof for each key. @param side the prover's side: 0 if it started the handshake */
export function prove(keys: readonly Uint8Array[], transcript: Transcript, side: 0 | 1): string[] {
  const signed = JSON.stringify(['halley meeting 1', side, transcript.ids, transcript.greetings])
  return keys.map((key) => createHmac('sha256', key).update(signed).digest('hex'))
}

/** @throws Error if the text is not a list of proofs */
export function readProofs(text: string): string[] {
  const proofs: unknown = JSON.parse(text)
  if (Array.isArray(proofs) && proofs.every((proof) => typeof proof === 'string')) return proofs
  throw new Error('the proofs are not a list of texts')
}

/** Whether one of the proofs that the node on this side gave belongs to one of the keys. */
export function isProven(
  keys: readonly Uint8Array[],
  transcript: Transcript,
  side: 0 | 1,
  proofs: readonly string[]
): boolean {
  const valid = prove(keys, transcript, side).map((proof) => Buffer.from(proof))
  const given = proofs.slice(0, MAX_SECRETS).map((proof) => Buffer.from(proof))
  return given.some((proof) =>
    valid.some((one) => one.length === proof.length && timingSafeEqual(one, proof))
  )
}
