// Checks that a node of a simulated run shrinks a value to a tombstone only once it has expired,
// whatever the node's own clock shows.

import type { Millis } from '@halley/basics'
import { endOfLife } from '@halley/model'
import type { Checker } from './story.ts'
import { nameOf } from './versions.ts'

export const shrinking: Checker = function* ({ stores, clocks }) {
  /**
   * The earliest end of each value, by its name. A version with code may take a shorter lifetime
   * from a sibling.
   */
  const ends = new Map<string, Millis>()
  for (const { node, key, record, at } of stores)
    for (const { dot, kind, code, expiresAt } of record.siblings) {
      const name = nameOf(key, dot)
      const known = ends.get(name)
      if (kind === 'value') {
        const end = (code === undefined ? expiresAt : endOfLife(record)) ?? Number.POSITIVE_INFINITY
        ends.set(name, Math.min(known ?? end, end))
      } else if (known !== undefined && known > clocks.latestTrusted(at))
        yield {
          check: 'shrinking',
          message: `${node} has destroyed ${name}, which has not expired`,
          at
        }
    }
}
