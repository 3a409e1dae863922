// `comet.rows`, inside the interpreter. Each method forwards to the host, which checks the
// arguments and has the rows (../../machine/rows.ts).
import { Failure, freeze } from './built-ins.js'
import { impure, pure } from './event.js'
import { rows } from './host.js'
import { inspect } from './values.js'

/**
 * @type {<Result>(operands: [method: string, prefix: string, keyOrRange: unknown, row?: unknown])
 *   => Result}
 */
export const row = (operands) => {
  if (pure) impure('comet.rows')
  const found = rows(operands)
  if (found === undefined)
    throw new Failure(
      inspect(operands[2], 'the key', 0) ||
        inspect(operands[3], 'the row', 0) ||
        'comet.rows cannot copy this argument',
      'VALUE_INVALID'
    )
  if (found.length > 1)
    throw new Failure(/** @type {string} */ (found[1]), /** @type {string} */ (found[0]))
  return /** @type {never} */ (found[0])
}

/** @type {(base: string) => Rows} */
export const rowsWithin = (base) =>
  freeze(
    /** @satisfies {Rows & { __proto__: null }} */ ({
      __proto__: null,
      get(key) {
        return row(['get', base, key])
      },
      put(key, value) {
        if (value === undefined) throw new Failure('comet.rows.put() needs a value')
        row(['put', base, key, value])
      },
      delete(key) {
        row(['delete', base, key, undefined])
      },
      list(range) {
        return row(['list', base, range])
      },
      count(range) {
        return row(['count', base, range])
      },
      within(prefix) {
        if (typeof prefix !== 'string')
          throw new Failure('comet.rows.within() needs a prefix, which is text')
        return rowsWithin(base + prefix)
      }
    })
  )
