// Builds the result of a get whose versions conflict, so that the object has no single value
// (docs/build/objects/concurrent.md). Reading `value` of such a result throws CONFLICT. Web pages
// load this file.

/**
 * The failure for a reader who asks for the value. The message covers both kinds of object, because
 * the result does not say whether the object has code.
 */
export function conflictAt(context: string) {
  const message =
    'concurrent writes conflict, so there is no one value. For a plain value, combine the `siblings` of a get instead of reading its `value`, and put the result with its `context`. For an object with code, send an update with that context as its creator, or deploy an onMerge. "halley inspect" says more'
  return { code: 'CONFLICT', message, details: { context } }
}

/**
 * Marks the result of a get as a conflict. Its `value` throws, but is not enumerable, so that the
 * result can be logged.
 */
export function asConflict<Result extends object>(result: Result, error: () => Error): Result {
  return Object.defineProperty(Object.assign(result, { isConflict: true }), 'value', {
    get: () => {
      throw error()
    }
  })
}

/**
 * Like `{ ...result, ...more }`, but keeps the throwing `value` of a conflict, which a spread would
 * lose.
 */
export function extended<Result extends object, More extends object>(
  result: Result,
  more: More
): Result & More {
  return Object.assign(
    Object.defineProperties({}, Object.getOwnPropertyDescriptors(result)) as Result,
    more
  )
}
