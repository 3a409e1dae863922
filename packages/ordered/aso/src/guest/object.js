// What a bundle gets for 'halley-dht/object' (../global.ts has the same for Node.js). The bundler
// drops what the author does not import, so the modules that are exported here have no side
// effects.
//
// The top-level names in this folder are unusual on purpose. If one of them equalled a name in the
// author's code, the bundler would rename the author's.

export const comet = globalThis.comet
/** @param {object} lowered */
export const limits = (lowered) => lowered
export const http = () => true
export { crdtTypesOfSandbox as crdt } from './crdt.js'
export { migrations } from './migrations.js'
export { count, indexes, query } from './queries.js'
export { Room } from './room.js'

export class Refusal extends Error {
  /** @override */
  name = 'Refusal'
  /** @param {string} code */
  constructor(code, message = code) {
    super(message)
    if (!/^[A-Z][A-Z0-9_]{0,63}$/.test(code))
      throw new TypeError('the first argument of Refusal is a code in capitals, such as SEAT_TAKEN')
    this.code = code
  }
}
