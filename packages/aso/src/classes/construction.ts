// The part of the adapter (adapter.ts) that creates and upgrades an instance. The constructor runs only then.
//
// `clearable` names the fields that an upgrade leaves absent.

export const CONSTRUCTION = `
function construction(Class, clearable) {
  const own = Class.prototype

  const construct = (state, previous) => {
    const fields = new Class()
    for (const field of Object.keys(state)) delete state[field]
    for (const [field, value] of Object.entries(fields))
      if (isRecord(value) && !(value instanceof Uint8Array) && (Object.getPrototypeOf(value) ?? Object.prototype) !== Object.prototype)
        refuse('VALUE_INVALID', 'the field ' + field + ' holds an instance of a class, which cannot be stored')
    if (previous) for (const field of clearable) delete fields[field]
    Object.assign(state, fields, previous)
  }

  return {
    onPut(caller) {
      construct(this)
      return own.onPut?.call(this, caller)
    },
    onUpgrade(previous, caller) {
      if (!isRecord(previous) && !own.onUpgrade) refuse('VALUE_INVALID', 'the previous state is not an object')
      construct(this, isRecord(previous) ? previous : {})
      return own.onUpgrade?.call(this, previous, caller)
    }
  }
}
`
