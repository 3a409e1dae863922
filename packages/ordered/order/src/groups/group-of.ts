// Which group an ordered object belongs to.
import { type Key, memoize, sha256 } from '@halley/model'

/** A request asks several times, and busy objects are asked for again and again. */
const hashOf = memoize(8_192, (key: Key) => Number.parseInt(sha256(key).slice(0, 8), 16))

/** The group of a marked key. */
export function groupOf(key: Key, groups: number): number {
  return hashOf(key) % groups
}
