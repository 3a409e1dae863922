// Finds unknown options when a call of `comet` runs, wherever the code has built them.
//
// An unknown option fails the call only in a class that the compiler has flagged (`refusesOptions`,
// in object.js). All other code gets a warning: it may have been stored before this check existed,
// and has to keep running.
import { log } from './actions.js'
import { apply, Failure, keys, slice, toWellFormed } from './built-ins.js'
import { web } from './host.js'
import { refusesOptions } from './object.js'

/**
 * Throws or warns for the first option that is not in `known`. An option that is undefined counts
 * as absent.
 * @param {string} owner the call that takes the options, for the message
 * @param {any} options
 * @param {Record<string, unknown>} known without a prototype
 */
export const checkOptions = (owner, options, known) => {
  if (typeof options !== 'object') return
  const names = keys(options)
  for (let index = 0; index < names.length; index++) {
    if (names[index] in known || options[names[index]] === undefined) continue
    const name = apply(toWellFormed, apply(slice, names[index], [0, 64]), [])
    const answer = web(['unknownOption', owner, name, keys(known)])
    const texts = /** @type {[[error: string, warning: string]]} */ (answer)[0]
    if (refusesOptions) throw new Failure(texts[0])
    return log(texts[1])
  }
}
