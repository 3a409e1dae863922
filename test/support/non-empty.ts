// A guard for tests that loop over a list.
import assert from 'node:assert/strict'

/**
 * The list, which must have items. Assertions about each item of an empty list would pass without
 * running.
 */
export function nonEmpty<T>(items: Iterable<T>): T[] {
  const list = [...items]
  assert.ok(list.length > 0, 'the list is empty')
  return list
}
