// Checks the declaration of an object's crdt fields as a whole. The functions in types.js cannot do
// that: they do not know the names of the fields, which the messages need.
/** @import { FieldDeclaration } from '../host.js' */
import { isImplicit, isPlain } from './types.js'

/**
 * @param {string} path
 * @param {string} name
 */
const pathOfField = (path, name) => (path === '' ? name : `${path}.${name}`)

/**
 * Refuses the uses of `crdt.renamed` that have no single meaning.
 * @param {FieldDeclaration} type
 * @param {string[]} untyped the record's fields that have no type
 */
export const checkRenames = ({ of, fields = {} }, untyped, path = '') => {
  if (of?.formerNames !== undefined)
    throw new TypeError(
      `the entries of ${path} have no name to change. Put crdt.renamed() around a field`
    )
  if (of !== undefined) checkRenames(of, [], `${path}.get(…)`)
  // For each former name, the field that is renamed from it.
  /** @type {Map<string, string>} */
  const heirs = new Map()
  for (const name of Object.keys(fields)) {
    const field = pathOfField(path, name)
    for (const former of fields[name].formerNames ?? []) {
      if (path === '' && isImplicit(fields[name]))
        throw new TypeError(
          `${field} needs a type, as in crdt.renamed('${former}', crdt.latest(…))`
        )
      if (Object.hasOwn(fields, former) || untyped.includes(former))
        throw new TypeError(
          `${field} is renamed from ${former}, which is still declared. Remove ${former}`
        )
      if (heirs.has(former))
        throw new TypeError(
          `${heirs.get(former)} and ${field} are both renamed from ${former}. Keep one crdt.renamed(), and copy the value in onUpgrade`
        )
      heirs.set(former, field)
    }
    checkRenames(fields[name], [], field)
  }
}

/**
 * What a value is and which type suits it, if it needs one.
 * @param {unknown} value
 */
const adviceFor = (value) => {
  if (typeof value === 'number' || typeof value === 'bigint')
    return [`a ${typeof value}`, 'crdt.counter()']
  if (Array.isArray(value)) return ['an array', 'crdt.set() or crdt.map(…)']
  if (value instanceof Set) return ['a Set', 'crdt.set()']
  if (value instanceof Map) return ['a Map', 'crdt.map(…)']
  return isPlain(value)
    ? ['a plain object', 'crdt.map(…) or a type for one of its fields']
    : undefined
}

/**
 * The error message for the first number or collection that has no type of its own, if there is
 * one. It is returned and not thrown, because stored code with such a field has to keep running.
 * The node refuses only new code.
 * @param {FieldDeclaration} type
 * @returns {string | undefined}
 */
export const missingTypeIn = (type, path = '') => {
  const { of, fields = {}, initial } = type
  const advice = isImplicit(type) ? adviceFor(initial) : undefined
  if (advice !== undefined)
    return `${path} is ${advice[0]} without a crdt type, so one of two concurrent changes would be lost. Write ${advice[1]} to keep both, or wrap the value in crdt.latest(…) if the later one should win`
  if (of !== undefined) return missingTypeIn(of, `${path}.get(…)`)
  for (const name of Object.keys(fields)) {
    const missing = missingTypeIn(fields[name], pathOfField(path, name))
    if (missing !== undefined) return missing
  }
}
