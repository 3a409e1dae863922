// Keeps a node that has just become a home (replica) of some keys from receiving each copy twice.
// The new home fetches its copies from the other homes (exchange.ts), while the former home offers
// it the same ones (vouching.ts). Both go through the keys in the same order, and the slower
// transfer catches up with the other, so they would soon transfer every key together.
//
// The former home asks what this node knows of a key before it sends the copy. So this node can
// choose, and takes whichever transfer has begun first. The question is no promise, so an exchange
// only postpones such a key, and fetches it at its end if it has not come.

import { LruMap } from '@halley/basics'
import type { Failure, Key } from '@halley/model'

/** Enough for the keys that an exchange has listed, but not yet fetched. */
const EXPECTED_KEYS = 8_192

/**
 * The answer to a question about a key that is being fetched. The former home asks again in its
 * next sweep.
 */
export const FETCHING: Failure = {
  code: 'BUSY',
  message: 'this node is fetching the copy from another home',
  details: { fetching: 1 }
}

/** Whether the failure says that the peer has too much to do. */
export function isOverload({ code, details }: Failure): boolean {
  return code === 'BUSY' && details?.fetching === undefined
}

export class Inbound {
  readonly #fetching = new Set<Key>()
  readonly #expected = new LruMap<Key, true>(EXPECTED_KEYS)

  /**
   * A peer is about to learn that this node lacks the key. Returns false if it must not, because
   * the copy is being fetched.
   */
  expect(key: Key): boolean {
    if (this.#fetching.has(key)) return false
    this.#expected.set(key, true)
    return true
  }

  /** Whether a peer may be sending the copy, or may have done so. */
  isExpected(key: Key): boolean {
    return this.#expected.peek(key) === true
  }

  fetchBegan(key: Key): void {
    this.#fetching.add(key)
  }

  fetchEnded(key: Key): void {
    this.#fetching.delete(key)
  }
}
