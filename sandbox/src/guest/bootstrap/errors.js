// Describes what a handler has thrown, and where it was stopped, as strings that the host can read.
import { apply, NativeError, NativeString, slice } from './built-ins.js'
import { MAX_TEXT } from './host.js'

/**
 * A property of an error as text, or '' if its getter or the conversion throws.
 * @param {Partial<Error>} object
 * @param {keyof Error} name
 */
const read = (object, name) => {
  try {
    const value = object[name]
    return value === undefined ? '' : apply(slice, NativeString(value), [0, MAX_TEXT])
  } catch {
    return ''
  }
}

/** @param {unknown} thrown */
export const describe = (thrown) => {
  if ((typeof thrown !== 'object' && typeof thrown !== 'function') || thrown === null) {
    return [
      '',
      typeof thrown === 'symbol'
        ? 'a symbol was thrown'
        : apply(slice, NativeString(thrown), [0, MAX_TEXT]),
      '',
      ''
    ]
  }
  return [
    read(thrown, 'name'),
    read(thrown, 'message'),
    read(thrown, 'stack'),
    read(thrown, 'code')
  ]
}

export const stackAtTrap = () => [read(new NativeError(), 'stack')]
