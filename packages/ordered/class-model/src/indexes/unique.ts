// The keys of a unique index, in the form in which Raft groups, status reports and dry runs compare
// them to find duplicates. A key is the position of an index entry (keys.ts) without the instance's
// id.
import type { Span } from '@halley/model'
import type { IndexDefinition } from './definition.ts'
import { splitPosition } from './keys.ts'

/**
 * The key at a position. Undefined if it has a null, because any number of instances may share such
 * a key.
 * @throws ModelError MESSAGE_INVALID
 */
export function uniqueKeyAt({ key }: IndexDefinition, position: string): string | undefined {
  const { values, rest } = splitPosition(position, key.length)
  return values.includes(null) ? undefined : position.slice(0, position.length - rest.length)
}

/** The positions of the entries with this key. The empty key gives all entries. */
export function spanOfKey(key: string): Span {
  return { after: key, before: `${key}\xff` }
}

/**
 * Whether the bundle of a class may declare a unique index. Other code that looks like such a
 * declaration counts, too.
 */
export function mentionsUnique(code: string): boolean {
  return /\bunique"?:\s*(?:true|!0)/.test(code)
}
