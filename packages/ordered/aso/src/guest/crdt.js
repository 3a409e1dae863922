// What a bundle needs for fields that merge by themselves. The sandbox has the types
// (sandbox/src/guest/crdt), and ../classes/crdt.ts finds the fields of a class.
/** @import { AuthorClass, Handlers } from './types.js' */

const CRDT_KEY = /* @__PURE__ */ Symbol.for('halley.crdt')

/** @type {Record<PropertyKey, Function>} */
export const crdtTypesOfSandbox = /* @__PURE__ */ Reflect.get(globalThis, CRDT_KEY)

/** @param {() => unknown} initialiser */
export const initialOfCrdtField = (initialiser) => crdtTypesOfSandbox[CRDT_KEY](initialiser)

/** Makes the class always-writable, as an onMerge of its own would. @param {AuthorClass} Class */
export function addDefaultMerge({ prototype }) {
  if (!prototype.onMerge) Object.defineProperty(prototype, 'onMerge', { value() {} })
}

/**
 * Tells the sandbox which fields the class has, and which of them are declared with `crdt`.
 * @param {Handlers} object
 * @param {Record<string, () => unknown>} initialisers of the typed fields
 * @param {string[]} names of all fields
 */
export function withCrdtFields(object, initialisers, names) {
  return Object.assign(object, { [CRDT_KEY]: initialisers, [Symbol.for('halley.fields')]: names })
}
