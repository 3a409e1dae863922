// Holds the definition of the workflow that this interpreter runs: the author's function and the
// file's other exports. They are set when its module loads.
import { RULE_NAMES } from '../old-data/rule-names.js'
import { millisOf } from './values.js'

/**
 * @typedef {object} Definition
 * @property {(...args: unknown[]) => Promise<unknown>} main the author's function
 * @property {string} name
 * @property {Signature} signature
 * @property {Function | undefined} allow
 * @property {number | undefined} rules the revision that the export `rules` names, if any
 *   (sandbox/src/rules.ts)
 * @property {number} retentionMs how long a run is kept after its end
 */

/** @type {Definition} */
export let workflow

/**
 * @type {(main: Definition['main'], name: string, signature: Signature, exports: { allow?: unknown,
 *   retention?: unknown, rules?: unknown }) => void}
 */
export const setWorkflow = (main, name, signature, { allow, retention = '30d', rules: named }) => {
  if (allow !== undefined && typeof allow !== 'function')
    throw new TypeError('the export "allow" must be a function')
  // Revisions count from 1. Without a known name there is none.
  const revision = RULE_NAMES.indexOf(named) + 1 || undefined
  workflow = { main, name, signature, allow, rules: revision, retentionMs: millisOf(retention) }
}
