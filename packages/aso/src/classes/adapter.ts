// Nodes only run objects with handlers such as onGet. This adapter turns an author's class into such an object, whose onGet calls the
// methods. It is part of each class's bundle, and runs in the sandbox.
//
// The sandbox gives the state the prototype under `halley.prototype`. So `this` is an instance of the class in every handler, and nothing
// is copied. The constructor runs only when an instance is created or upgraded.
//
// A method that returns `this` does not reveal the fields that were `#private`.
//
// `methods` has an entry for each public method: [parameters, fewest arguments, most arguments, check]. `check` returns the index of the
// first argument with a wrong type, if any. `clearable` names the fields that an upgrade leaves absent.

export const ADAPTER = `
const refuse = (code, message) => {
  throw Object.assign(new Error(message), { code })
}

export const isRecord = (value) => typeof value === 'object' && value !== null && !Array.isArray(value)

const shown = (result, state) => (result === state ? Object.fromEntries(Object.entries(state).filter(([field]) => field[0] !== '#')) : result)

export function adapt(Class, name, methods, clearable) {
  const own = Class.prototype
  const { ordered = !own.onMerge } = Class
  if (typeof ordered !== 'boolean') throw new TypeError(name + '.ordered must be true or false')

  const construct = (state, previous) => {
    const fields = new Class()
    for (const field of Object.keys(state)) delete state[field]
    for (const [field, value] of Object.entries(fields))
      if (isRecord(value) && !(value instanceof Uint8Array) && (Object.getPrototypeOf(value) ?? Object.prototype) !== Object.prototype)
        refuse('VALUE_INVALID', 'the field ' + field + ' holds an instance of a class, which cannot be stored')
    if (previous) for (const field of clearable) delete fields[field]
    Object.assign(state, fields, previous)
  }

  const object = {
    [Symbol.for('halley.prototype')]: own,
    onPut(caller) {
      construct(this)
      return own.onPut?.call(this, caller)
    },
    onUpgrade(previous, caller) {
      if (!isRecord(previous) && !own.onUpgrade) refuse('VALUE_INVALID', 'the previous state is not an object')
      construct(this, isRecord(previous) ? previous : {})
      return own.onUpgrade?.call(this, previous, caller)
    },
    onGet(caller) {
      const call = caller.payload
      if (!Array.isArray(call))
        return own.onGet ? own.onGet.call(this, caller) : refuse('METHOD_UNKNOWN', 'the state of ' + name + ' is not public; call a method')
      if (call.length === 0)
        return { name, ordered, methods: Object.keys(methods).map((name) => ({ name, parameters: methods[name][0] })) }
      const method = call[0]
      const entry = typeof method === 'string' && methods[method]
      if (!entry)
        refuse('METHOD_UNKNOWN', name + ' has no public method ' + String(method).slice(0, 64) + '; it has ' + (Object.keys(methods).join(', ') || 'none'))
      const args = call.slice(1)
      const wrong = args.length < entry[1] || args.length > entry[2] ? -1 : entry[3]?.(args)
      if (wrong !== undefined)
        refuse('ARGUMENTS_INVALID', method + '(' + entry[0].join(', ') + ') ' + (wrong < 0
          ? 'was called with ' + args.length + (args.length === 1 ? ' argument' : ' arguments')
          : 'was called with a wrong value for ' + entry[0][wrong]))
      const result = own[method].apply(this, args)
      return result instanceof Promise ? result.then((value) => shown(value, this)) : shown(result, this)
    },
    onUpdate: () => null
  }
  if (!ordered) object.onMerge = (siblings) => siblings.reduce((a, b) => (b.writtenAt < a.writtenAt ? a : b)).state
  for (const handler of ['onUpdate', 'onDelete', 'onTimer', 'onMerge', 'selectReplicas']) if (own[handler]) object[handler] = own[handler]
  return object
}
`
