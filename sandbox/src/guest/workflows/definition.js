// The workflow that this heap runs, as its author has written it. It is known once the author's module has loaded.
import { millisOf } from './values.js'

/**
 * @typedef {object} Definition
 * @property {(...args: unknown[]) => Promise<unknown>} main the author's function
 * @property {string} name
 * @property {Signature} signature
 * @property {Function | undefined} allow
 * @property {number} retentionMs how long a run is kept after its end
 */

/** @type {Definition} */
export let workflow

/** @type {(main: Definition['main'], name: string, signature: Signature, exports: { allow?: unknown, retention?: unknown }) => void} */
export const setWorkflow = (main, name, signature, { allow, retention = '30d' }) => {
  if (allow !== undefined && typeof allow !== 'function')
    throw new TypeError('the export "allow" must be a function')
  workflow = { main, name, signature, allow, retentionMs: millisOf(retention) }
}
