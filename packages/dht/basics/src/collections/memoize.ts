// Memoizes a pure function that every request calls with the same few arguments, such as the source
// of a class or the id of a member.
import { interned } from './interned.ts'

/**
 * @param max how many results are cached. A full cache is emptied, which costs less than tracking
 *   which result is the oldest
 */
export function memoize<Argument, Result>(
  max: number,
  compute: (argument: Argument) => Result
): (argument: Argument) => Result {
  const results = new Map<Argument, Result>()
  return (argument) => {
    const known = results.get(argument)
    if (known !== undefined || results.has(argument)) return known as Result
    if (results.size === max) results.clear()
    const result = compute(argument)
    results.set(typeof argument === 'string' ? (interned(argument) as Argument) : argument, result)
    return result
  }
}
