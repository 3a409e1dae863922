// What a reader gets in place of the one value of conflicting versions
// (docs/build/objects/concurrent.md). Web pages load this file.

/** The failure of a reader who asks for the value. It does not know whether the object has code. */
export function conflictAt(context: string) {
  const message =
    'concurrent writes conflict, so there is no one value. For a plain value, combine the `siblings` of a get instead of reading its `value`, and put the result with its `context`. For an object with code, send an update with that context as its creator, or deploy an onMerge. "halley inspect" says more'
  return { code: 'CONFLICT', message, details: { context } }
}

/**
 * Marks the result of a get. Its `value` throws, but is not enumerable, so that the result can be
 * logged.
 */
export function asConflict<Result extends object>(result: Result, error: () => Error): Result {
  return Object.defineProperty(Object.assign(result, { isConflict: true }), 'value', {
    get: () => {
      throw error()
    }
  })
}

/** Like `{ ...result, ...more }`, which would turn the `value` of a conflict into undefined. */
export function extended<Result extends object, More extends object>(
  result: Result,
  more: More
): Result & More {
  return Object.assign(
    Object.defineProperties({}, Object.getOwnPropertyDescriptors(result)) as Result,
    more
  )
}
