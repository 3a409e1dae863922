// Patches the bundles of classes that earlier releases of Halley compiled, so that they construct
// and upgrade their state as new bundles do. The patch appends the current `onUpgrade`
// (../guest/upgrade.js) to the bundle's text.

import { meaningOf } from '@halley/model'
import { hasMigrations, TRIAL_PAYLOAD } from '@halley/objects'
import { linkScript } from '@halley/sandbox/link'
import { GUEST_CONSTANTS } from '../guest/constants.ts'
import { readGuestFile } from '../guest/files.ts'

/**
 * The globals that the appended code uses. A bundle may shadow them with names of its own, so they
 * are taken from `globalThis`.
 */
const GLOBALS = 'Array, Date, Error, Function, Map, Object, Promise, Proxy, Set, Symbol, Uint8Array'

/**
 * How the bundles of earlier releases of Halley end: with their optional fields, the name of their
 * object, and the source map.
 */
const EARLIER_END =
  /,(\[(?:"[^"]*",?)*\])\);export\{([\w$]+) as default\};\n(?=\/\/# sourceMappingURL=\S*\n$)/

/**
 * Matches an onUpgrade that empties a field. In those releases `this` and `previous` shared their
 * objects, which harmed only such an onUpgrade.
 */
const EMPTIES_A_FIELD =
  /this[.[][\w$."#[\]]+\.(?:length=0|splice\()|delete this(?:\.[\w$]+|\["#[\w$]+"\])[.[]/

const EXPORT = /export\{([\w$]+) as default\};\n(?=\/\/# sourceMappingURL=\S*\n$)/

/**
 * A class that an earlier release of Halley has compiled, with the onUpgrade of this one. Any other
 * code is returned as it is.
 */
export function withCurrentUpgrade(code: string): string {
  const meaning = meaningOf(code)
  if (hasMigrations(code) && !meaning.marksMigrationsInTrial) return withMigrationsInTrial(code)
  if (meaning.hasTrials) return code
  // Appends `OBJECT.onUpgrade = upgradeHandlerOf(Class, fields)`, with the text of upgrade.js in
  // place of that function's name. `own` is the expression for the class's prototype.
  return code.replace(EARLIER_END, (end, optional, object) => {
    const own = `${object}[globalThis.Symbol.for('halley.prototype')]`
    const fields = `{ optional: ${optional}, isShared: !${EMPTIES_A_FIELD}.test(${own}.onUpgrade) }`
    const script = `(${linkScript('upgrade.js', readGuestFile)})(${JSON.stringify(GUEST_CONSTANTS)})`
    const handlerOf = `(({ ${GLOBALS} }) => ${script})(globalThis)`
    return `${end}${object}.onUpgrade = ${handlerOf}(${own}.constructor, ${fields})\n`
  })
}

/**
 * Makes the dry run of the constructor (`TRIAL_PAYLOAD`) record all migrations as finished. The
 * node learns the names of the migrations from that record.
 */
function withMigrationsInTrial(code: string): string {
  return code.replace(
    EXPORT,
    (
      end,
      object
    ) => `${end}${object}.onUpgrade = (({ onUpgrade }, { Symbol }) => function (previous, caller) {
  const isTrial = caller?.payload === '${TRIAL_PAYLOAD}'
  const result = onUpgrade.call(this, previous, caller)
  if (isTrial) ${object}[Symbol.for('halley.prototype')].constructor.migrations?.[Symbol.for('halley.migrations')]?.created(this)
  return result
})(${object}, globalThis)\n`
  )
}
