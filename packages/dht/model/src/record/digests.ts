// Two digests of a record, with which replicas compare their copies without sending them.
//
//   digestOf        equal if both copies have the same versions and know the same writes
//   contentDigest   equal if a reader sees the same in both copies

import { createHash } from 'node:crypto'
import type { Key } from './key.ts'
import { titleOf } from './ownership.ts'
import { type Bits64, hashBits } from './positions.ts'
import { sameContent } from './reconcile.ts'
import type { ObjectRecord } from './record.ts'

/** 64 bits of SHA-256 over the key, the version vector and the dots of the siblings. */
export function digestOf(key: Key, { context, siblings }: ObjectRecord): Bits64 {
  const known = Object.keys(context)
    .sort()
    .map((actor) => `${actor}:${context[actor]}`)
  const present = siblings.map(({ dot }) => `${dot.actor}:${dot.counter}`)
  return hashBits(`${key}\n${known.join(' ')}\n${present.join(' ')}`)
}

export const CONTENT_DIGEST_BYTES = 8

/**
 * A digest of the state, code, creator's key, quorum and lifetime of all versions. It does not
 * depend on when they were written, or on when their timers are due next: an object whose timer has
 * run without a change has the same digest.
 * @returns no bytes for a record without versions
 */
export function contentDigest({ siblings }: Pick<ObjectRecord, 'siblings'>): Uint8Array {
  if (siblings.length === 0) return new Uint8Array(0)
  // All replicas must compute the same digest, so it covers the versions as they are stored, not
  // as reconciled. Versions with the same content count once.
  const distinct = siblings.filter(
    (one) => siblings.findLast((other) => sameContent(one, other)) === one
  )
  const digests = distinct.map((sibling) => {
    const { kind, code, state, quorum, born, expiresAt } = sibling
    const timers = (sibling.timers ?? []).map(({ name, every, on }) => [name, every, on])
    const parts = [
      kind,
      code?.hash,
      code?.signature,
      quorum?.n,
      quorum?.r,
      quorum?.w,
      born,
      expiresAt,
      timers
    ]
    const text = JSON.stringify(parts) + titleOf(sibling.ownership)
    return createHash('sha256').update(text).update(state).digest('hex')
  })
  const all = createHash('sha256').update(digests.sort().join('\n')).digest()
  return new Uint8Array(all.subarray(0, CONTENT_DIGEST_BYTES))
}
