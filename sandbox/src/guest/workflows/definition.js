// Holds the definition of the workflow that this interpreter runs: the author's function and the file's other exports. They are set when its module loads.
import { millisOf } from './values.js'

/**
 * @typedef {object} Definition
 * @property {(...args: unknown[]) => Promise<unknown>} main the author's function
 * @property {string} name
 * @property {Signature} signature
 * @property {Function | undefined} allow
 * @property {number | undefined} rules the revision that it names (packages/dht/model/src/rules.ts)
 * @property {string | undefined} unknownRules what it exports as `rules` instead, for the warning of a deploy
 * @property {number} retentionMs how long a run is kept after its end
 */

/** What a file exports as `rules`, from revision 1 on. @type {unknown[]} */
export const RULE_NAMES = ['0.3', '0.4', '0.5']

/** @type {Definition} */
export let workflow

/** Describes an unknown export `rules`. An older program may export anything under that name, so this runs none of its code. @param {unknown} value */
const shown = (value) => {
  if (typeof value === 'string') return `'${value.slice(0, 40).toWellFormed()}'`
  if (typeof value === 'number') return `the number ${value}`
  return value === null ? 'null' : `of the type ${typeof value}`
}

/** @type {(main: Definition['main'], name: string, signature: Signature, exports: { allow?: unknown, retention?: unknown, rules?: unknown }) => void} */
export const setWorkflow = (main, name, signature, { allow, retention = '30d', rules: named }) => {
  if (allow !== undefined && typeof allow !== 'function')
    throw new TypeError('the export "allow" must be a function')
  const revision = RULE_NAMES.indexOf(named) + 1 || undefined
  const unknownRules = revision || named === undefined ? undefined : shown(named)
  workflow = { main, name, signature, allow, rules: revision, unknownRules, retentionMs: millisOf(retention) }
}
