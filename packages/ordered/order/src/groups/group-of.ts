// Maps the key of an ordered object to its Raft group, by the key's hash.

import { memoize } from '@halley/basics'
import { type Key, sha256 } from '@halley/model'

/** Cached, because one request needs the hash several times, and busy objects get many requests. */
const hashOf = memoize(8_192, (key: Key) => Number.parseInt(sha256(key).slice(0, 8), 16))

/** The group of a key. The key must be in the internal form that `orderedKey` returns. */
export function groupOf(key: Key, groups: number): number {
  return hashOf(key) % groups
}
