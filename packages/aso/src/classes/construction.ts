// The part of the adapter (adapter.ts) that creates, replaces and upgrades the state of an instance. A node upgrades in two kinds of runs,
// which it tells apart by their payloads (model/src/upgrade.ts):
//
//   TRIAL_PAYLOAD     runs the constructor, and names the fields. The node keeps the initial values, and drops all effects.
//   an UpgradePlan    `this` holds the initial values of the new fields, and a copy of the previous state if the author has an onUpgrade.
//                     Applies the plan to the previous state, and runs that onUpgrade.
//
// Older nodes and `halley try` send no payload. The constructor then runs in the upgrade itself, and only `optional` tells which of the
// absent fields are not new.
import { isEarlierClass, TRIAL_PAYLOAD, WARNING_PREFIX } from '@halley/model'
import { MIGRATION_HOOKS } from '../migrations.ts'

// The function takes its globals from `globalThis`, because it is also added to finished bundles, whose own names may hide them.
export const CONSTRUCTION = `
function construction(Class, { optional, initialised, isShared }) {
  const { Array, Date, Error, Function, Map, Object, Promise, Proxy, Set, Uint8Array } = globalThis
  const own = Class.prototype
  const isObject = (value) => typeof value === 'object' && value !== null && !Array.isArray(value)
  const invalid = (message) => Object.assign(new Error(message), { code: 'VALUE_INVALID' })
  const define = (state, field, value) => Object.defineProperty(state, field, { value, enumerable: true, writable: true, configurable: true })
${MIGRATION_HOOKS}

  const replace = (state, fields) => {
    for (const field of Object.keys(state)) delete state[field]
    for (const field of Object.keys(fields)) define(state, field, fields[field])
  }

  const copy = (value) => {
    if (typeof value !== 'object' || value === null) return value
    if (value instanceof Uint8Array) return value.slice()
    if (value instanceof Date) return new Date(value)
    if (value instanceof Map) return new Map(copy([...value]))
    if (value instanceof Set) return new Set(copy([...value]))
    const result = Array.isArray(value) ? value.slice() : { ...value }
    for (const name in result) if (typeof result[name] === 'object') result[name] = copy(result[name])
    return result
  }

  const after = (result, finish) => (result instanceof Promise ? result.then(finish) : finish(result))

  const warn = (text) => {
    try {
      globalThis.comet.log('${WARNING_PREFIX}' + text)
    } catch (error) {
      if (error.code !== 'ACTIONS_EXCEEDED') throw error
    }
  }

  const hasRows = () => {
    try {
      return globalThis.comet.rows.count() > 0
    } catch (error) {
      if (error.code !== 'ROWS_UNAVAILABLE') throw error
    }
  }

  const hasCode = (text, Owner = Class) => typeof Owner === 'function' && (Function.prototype.toString.call(Owner).includes(text) || hasCode(text, Object.getPrototypeOf(Owner)))

  // A returned object replaces the state, and may leave out fields to clear them. If the class uses none of its properties, and no put has
  // sent them, it is the result of a helper, and would wipe the instance.
  const checked = (handler, result, state, fields, added = [], incoming = {}) => {
    if (result === undefined || result === null || result === state) return result
    if (!isObject(result))
      throw invalid(handler + ' returned ' + (Array.isArray(result) ? 'an array' : 'a ' + typeof result) + ', which cannot be the new state; return nothing to store this, or null to refuse')
    const held = fields.filter((field) => Object.hasOwn(state, field) && state[field] !== undefined)
    const missing = held.filter((field) => !Object.hasOwn(result, field))
    const names = Object.keys(result)
    const isUsed = (name) => fields.includes(name) || Object.hasOwn(state, name) || Object.hasOwn(incoming, name) || hasCode('this.' + name)
    const lacking = (field) => handler + ' returned an object without the field ' + field
    if (missing.length > 0 && names.length > 0 && !names.some(isUsed))
      throw invalid(lacking(missing[0]) + ' or any other, and it would replace the whole state; return nothing to store this')
    const field = missing.find((field) => !optional.includes(field) && !added.includes(field))
    if (field !== undefined) warn(lacking(field) + ', which is now cleared; return nothing to keep all fields, or return the field as undefined to clear it')
    return result
  }

  const construct = () => {
    const fields = new Class()
    for (const [field, value] of Object.entries(fields))
      if (isObject(value) && !(value instanceof Uint8Array) && (Object.getPrototypeOf(value) ?? Object.prototype) !== Object.prototype && ![Date, Map, Set].some((Type) => value instanceof Type))
        throw invalid('the field ' + field + ' holds an instance of ' + (value.constructor?.name || 'a class') + ', which cannot be stored')
    return fields
  }

  // A constructor may need a signed-in caller, which a sweep is not. That matters only if the instance needs an initial value.
  const trial = (state) => {
    let fields = {}
    let failure
    try {
      fields = construct()
    } catch (error) {
      if (!initialised) throw error
      failure = 'the constructor threw ' + error
    }
    replace(state, fields)
    const valued = (initialised ?? []).filter((field) => Object.hasOwn(fields, field) || !memberOf(field))
    const empty = []
    for (const field of Object.keys(fields)) if (!valued.includes(field)) (fields[field] === undefined ? empty : valued).push(field)
    const setters = []
    for (let at = own; at !== null && at !== Object.prototype; at = Object.getPrototypeOf(at))
      for (const name of Object.getOwnPropertyNames(at)) if (memberOf(name)?.set) setters.push(name)
    globalThis.comet.answer({ valued, empty, optional, setters, hasOnUpgrade: !!(own.onUpgrade ?? migrating.adapt), failure })
  }

  const memberOf = (name) => {
    for (let at = own; at !== null && at !== Object.prototype; at = Object.getPrototypeOf(at))
      if (Object.hasOwn(at, name) && name !== 'constructor') return Object.getOwnPropertyDescriptor(at, name)
  }

  const upgrade = (state, initial, previous, { fields, added, renamed, lost, converted = [], unkept = [] }, caller) => {
    // onUpgrade must see the previous state unchanged while it changes its own, unless it relies on sharing (previous.ts). Copying here costs
    // instructions, so nodes supply the copy.
    const kept = isObject(previous) ? { ...previous } : {}
    if (own.onUpgrade && !isShared) for (const field of Object.keys(kept)) kept[field] = Object.hasOwn(state, field) ? state[field] : copy(kept[field])
    replace(state, kept)
    for (const field of added) if (Object.hasOwn(initial, field)) define(state, field, initial[field])
    for (const [from, to] of renamed)
      if (Object.hasOwn(state, from)) define(state, to, state[from])
      else delete state[to]

    // A stored field would hide the method or accessor that now has its name. A setter takes its value; otherwise onUpgrade has to.
    const hiding = []
    for (const name of Object.keys(state)) {
      const member = fields.includes(name) || renamed.some(([from]) => from === name) ? undefined : memberOf(name)
      if (member?.set) {
        const value = state[name]
        delete state[name]
        state[name] = value
      } else if (member) hiding.push(name)
    }
    const read = []
    const given = hiding.length === 0 ? previous : new Proxy(previous, { get: (_, name) => (read.push(name), previous[name]) })

    const finish = (result) => {
      if (result === null) return null
      const returned = checked('onUpgrade', result === given ? previous : result, state, fields, added) ?? state
      const next = Object.isExtensible(returned) ? returned : { ...returned }
      for (const [from] of renamed) delete next[from]
      for (const name of hiding.filter((name) => Object.hasOwn(next, name))) {
        const [value, { get }] = [next[name], memberOf(name)]
        delete next[name]
        if (read.includes(name) || (get && get.call(next) === value)) continue
        const clash = 'the stored field ' + name + ' is now ' + (get ? 'a getter' : 'a method')
        const access = /^[a-z_$][\\w$]*$/i.test(name) ? '.' + name : "['" + name + "']"
        const advice = '; let onUpgrade(previous) take it from previous' + access + ', or delete it'
        // Calls of clients reach a hidden method, but those of the class itself do not.
        if (get || access[0] !== '.' || hasCode('this' + access + '(')) throw invalid(clash + ', so its value would be lost' + advice)
        define(next, name, value)
        warn(clash + ', and stays in the state' + advice)
      }
      for (const field of unkept)
        if (!Object.hasOwn(next, field) && Object.hasOwn(initial, field) && !hasRows()) {
          define(next, field, initial[field])
          warn('the field ' + field + ' is back, and begins again with its initial value; set it in onUpgrade')
        }
      for (const field of lost)
        if (!Object.hasOwn(next, field))
          throw invalid('an earlier version has removed the field ' + field + ', which must not begin again with its initial value; deploy this code with an onUpgrade that sets it')
      for (const field of converted)
        if (!Object.hasOwn(next, field))
          throw invalid('the field ' + field + ' was an accessor, whose value would be lost; deploy this code with an onUpgrade that sets it')
      migrating.upgraded(next, previous)
      return next
    }
    return after(own.onUpgrade?.call(state, given, caller), finish)
  }

  return {
    onPut(caller) {
      replace(this, construct())
      const fields = Object.keys(this)
      migrating.created(this)
      if (!own.onPut) return
      return after(own.onPut.call(this, caller), (result) => checked('onPut', result, this, fields))
    },
    onUpdate(incoming, caller) {
      if (!own.onUpdate) return null
      return after(own.onUpdate.call(this, incoming, caller), (result) => (result === incoming ? result : checked('onUpdate', result, this, initialised, [], incoming ?? {})))
    },
    onUpgrade(previous, caller) {
      const plan = caller?.payload
      if (plan !== undefined) delete caller.payload
      if (plan === '${TRIAL_PAYLOAD}') return trial(this)
      if (!isObject(previous) && !own.onUpgrade) throw invalid('the previous state is not an object')
      if (plan?.added) return upgrade(this, { ...this }, previous, plan, caller)
      const initial = construct()
      const fields = Object.keys(initial)
      const added = fields.filter((field) => !optional.includes(field) && !Object.hasOwn(previous ?? {}, field))
      return upgrade(this, initial, previous, { fields, added, renamed: [], lost: [] }, caller)
    }
  }
}
`

/** How the bundles of earlier releases end: with their optional fields, the name of their object, and the source map. */
const EARLIER_END =
  /,(\[(?:"[^"]*",?)*\])\);export\{([\w$]+) as default\};\n(?=\/\/# sourceMappingURL=\S*\n$)/

/** In those releases `this` and `previous` always shared their objects. That harmed only an onUpgrade which takes data out of one of them. */
const EMPTIES_A_FIELD =
  /this[.[][\w$."#[\]]+\.(?:length=0|splice\()|delete this(?:\.[\w$]+|\["#[\w$]+"\])[.[]/

/** A class that an earlier release has compiled, with the onUpgrade of this one. Any other code is returned as it is. */
export function withCurrentUpgrade(code: string): string {
  if (!isEarlierClass(code)) return code
  return code.replace(EARLIER_END, (end, optional, object) => {
    const own = `${object}[globalThis.Symbol.for('halley.prototype')]`
    const fields = `{ optional: ${optional}, isShared: !${EMPTIES_A_FIELD}.test(${own}.onUpgrade) }`
    return `${end}${object}.onUpgrade = (${CONSTRUCTION})(${own}.constructor, ${fields}).onUpgrade\n`
  })
}
