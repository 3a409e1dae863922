// Which group an ordered object belongs to.
import { type Key, sha256 } from '@halley/model'

/** The group of a marked key. */
export function groupOf(key: Key, groups: number): number {
  return Number.parseInt(sha256(key).slice(0, 8), 16) % groups
}
