// Builds the maps and sets of a message from the host, which the interpreter has decoded as arrays.
// A plan says where they are (../values/collections.ts). Like the bootstrap, this script loads
// before the object's code, and saves the built-ins that it needs, so that code cannot replace
// them.
//
// It returns the function that builds them, and the prototypes of the built-in objects that are
// values.

/** @typedef {Record<string | number, unknown>} Container an object or an array */
/**
 * @typedef {unknown[]} Plan three items for each part: its key, 'Map', 'Set' or null, and the plan
 *   for its own parts or null
 */

const [NativeMap, NativeSet] = [Map, Set]
const { call } = Function.prototype
const set = call.bind(Map.prototype.set)
const add = call.bind(Set.prototype.add)

/** @param {unknown[]} items keys and values in turn */
const mapOf = (items) => {
  const map = new NativeMap()
  for (let at = 0, { length } = items; at < length; at += 2) set(map, items[at], items[at + 1])
  return map
}

/** @param {unknown[]} items */
const setOf = (items) => {
  const members = new NativeSet()
  for (let at = 0, { length } = items; at < length; at++) add(members, items[at])
  return members
}

/**
 * Replaces the arrays that the plan names by maps and sets, the innermost first.
 * @param {Container} container
 * @param {Plan} plan
 */
const follow = (container, plan) => {
  for (let at = 0; at < plan.length; at += 3) {
    const key = /** @type {string | number} */ (plan[at])
    const kind = plan[at + 1]
    if (plan[at + 2] !== null)
      follow(/** @type {Container} */ (container[key]), /** @type {Plan} */ (plan[at + 2]))
    if (kind !== null)
      container[key] =
        kind === 'Map'
          ? mapOf(/** @type {unknown[]} */ (container[key]))
          : setOf(/** @type {unknown[]} */ (container[key]))
  }
}

/**
 * @param {Container} message
 * @param {[Plan]} plans
 */
const build = (message, plans) => follow(message, plans[0])

export default [build, [Date.prototype, Map.prototype, Set.prototype]]
