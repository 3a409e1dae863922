// Nodes only run objects with handlers such as onGet. This adapter turns an author's class into such an object, whose onGet calls the
// methods. It is part of each class's bundle, and runs in the sandbox.
//
// The sandbox gives the state the prototype under `halley.prototype`. So `this` is an instance of the class in every handler, and nothing
// is copied.
//
// With `halley.strict`, the sandbox warns of instances of other classes that lose their methods or private fields, and an unhandled rejection
// fails the call.
//
// A method that returns `this` does not reveal the fields that were `#private`.
//
// `methods` has an entry for each public method: [parameters, fewest arguments, most arguments, check]. `check` returns the index of the
// first argument with a wrong type, if any. A check that walks through its arguments is `uncounted`: it has an allowance of its own, except on
// nodes of earlier releases.
//
// The methods in `static senders` take messages from the classes that it lists for them. Clients cannot call these. A class adds to the lists
// of its base classes, and replaces their entry only for a method that it names. A run of a workflow calls a method through onGet, like a client,
// and may also call those whose senders include its workflow.

import { CONSTRUCTION } from './construction.ts'

export const ADAPTER = `
const refuse = (code, message) => {
  throw Object.assign(new Error(message), { code })
}

export const isRecord = (value) => typeof value === 'object' && value !== null && !Array.isArray(value)

export const isTable = (value) => isRecord(value) && !(value instanceof Map || value instanceof Set || value instanceof Date)

// Each returns a value that it cannot convert as it is.
export const fromJson = {
  // Milliseconds, or the ISO text of a day or of a time with its zone. JavaScript would read February 30 as a day in March.
  Date(value) {
    const found = typeof value === 'string' && /^(\\d{4}-\\d\\d-(\\d\\d))(?:T[\\d:.]{5,18}(?:Z|[+-]\\d\\d:\\d\\d))?$/.exec(value)
    const isTime = found ? new Date(found[1]).getUTCDate() === +found[2] : typeof value === 'number'
    return isTime && !isNaN(new Date(value)) ? new Date(value) : value
  },
  Set: (value) => (Array.isArray(value) ? new Set(value) : value),
  Map: (value) => (Array.isArray(value) && value.every((entry) => Array.isArray(entry) && entry.length === 2) ? new Map(value) : value),
  // Converts one property or item, or all if there is no key.
  parts(value, convert, key) {
    if (Array.isArray(value) || (isTable(value) && !(value instanceof Uint8Array)))
      for (const name of key === undefined ? Object.keys(value) : [key]) if (Object.hasOwn(value, name)) value[name] = convert(value[name])
    return value
  }
}

export const uncounted = (check) => (args) => (globalThis.comet[Symbol.for('halley.uncounted')] ?? ((work) => work()))(() => check(args))

const shown = (result, state) => (result === state ? Object.fromEntries(Object.entries(state).filter(([field]) => field[0] !== '#')) : result)
${CONSTRUCTION}
export function adapt(Class, name, methods, fields) {
  const own = Class.prototype
  const { ordered = !own.onMerge } = Class
  if (typeof ordered !== 'boolean') throw new TypeError(name + '.ordered must be true or false')

  const senders = { __proto__: null }
  const received = { __proto__: null }
  for (let Owner = Class; Owner !== null; Owner = Object.getPrototypeOf(Owner)) {
    const { senders: listed = {} } = Object.hasOwn(Owner, 'senders') ? Owner : {}
    if (!isRecord(listed)) throw new TypeError(name + ".senders must list classes for each method, such as { deposit: ['account'] }")
    for (const [method, classes] of Object.entries(listed)) {
      if (senders[method]) continue
      if (Owner === Class ? !methods[method] : typeof own[method] !== 'function')
        throw new TypeError(name + '.senders names ' + method + ', which is not a public method')
      if (!Array.isArray(classes) || classes.some((one) => typeof one !== 'string'))
        throw new TypeError(name + '.senders.' + method + ' must be an array of the names of classes, such as ["account"], or ["*"] for all ordered objects')
      if (!ordered && listed === Class.senders) throw new TypeError(name + ' has senders, but only ordered classes take messages')
      senders[method] = classes
      if (ordered) received[method] = methods[method] ?? [['...args'], 0, Infinity]
      delete methods[method]
    }
  }

  const run = (state, method, entry, args) => {
    while (args.length > entry[2] && args.at(-1) === undefined) args.pop()
    const wrong = args.length < entry[1] || args.length > entry[2] ? -1 : entry[3]?.(args)
    if (wrong !== undefined)
      refuse('ARGUMENTS_INVALID', method + '(' + entry[0].join(', ') + ') ' + (wrong < 0
        ? 'was called with ' + args.length + (args.length === 1 ? ' argument' : ' arguments')
        : 'was called with a wrong value for ' + entry[0][wrong]))
    const result = own[method].apply(state, args)
    return result instanceof Promise ? result.then((value) => shown(value, state)) : shown(result, state)
  }

  const forRun = (method, { object }) => object && senders[method]?.some((one) => one === '*' || object.startsWith(one + '/')) && received[method]

  const object = {
    [Symbol.for('halley.prototype')]: own,
    [Symbol.for('halley.strict')]: true,
    ...construction(Class, fields),
    onGet(caller) {
      const call = caller.payload
      if (!Array.isArray(call))
        return own.onGet ? own.onGet.call(this, caller) : refuse('METHOD_UNKNOWN', 'the state of ' + name + ' is not public; call a method')
      if (call.length === 0)
        return { name, ordered, methods: Object.keys(methods).map((name) => ({ name, parameters: methods[name][0] })) }
      const method = call[0]
      const entry = typeof method === 'string' && (methods[method] ?? forRun(method, caller))
      if (!entry)
        refuse('METHOD_UNKNOWN', name + ' has no public method ' + String(method).slice(0, 64) + '; it has ' + (Object.keys(methods).join(', ') || 'none'))
      return run(this, method, entry, call.slice(1))
    },
    onMessage(message, caller) {
      const { method } = message
      if (!received[method] && own.onMessage) return own.onMessage.call(this, message, caller)
      if (!received[method] || !senders[method].some((one) => one === '*' || one === message.class))
        refuse('SENDER_REFUSED', name + ' takes no message ' + method + ' from ' + (message.class ? 'the class ' + message.class : 'objects without a class') + '; see its static senders')
      // A message omits the undefined arguments at its end.
      while (message.args.length < received[method][1]) message.args.push(undefined)
      return run(this, method, received[method], message.args)
    }
  }
  if (Object.keys(received).length === 0 && !own.onMessage) delete object.onMessage
  if (!ordered) object.onMerge = (siblings) => siblings.reduce((a, b) => (b.writtenAt < a.writtenAt ? a : b)).state
  for (const handler of ['onDelete', 'onTimer', 'onMerge', 'onAnswer', 'selectReplicas']) if (own[handler]) object[handler] = own[handler]
  Class.migrations?.[Symbol.for('halley.migrations')]?.adapt(object, own, ordered)
  return object
}
`
