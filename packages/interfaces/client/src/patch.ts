// Applies the JSON Patches (RFC 6902) that a node sends to a watcher
// (packages/interfaces/gateway/src/routes/differences.ts). A patch is untrusted: it reads and
// writes own properties only, so that it cannot reach a prototype, and with it the rest of the
// program.
import { invalidAnswer } from './errors.ts'

type Parent = Record<string, unknown>

/**
 * Changes the JSON in place. It supports only what nodes send: no operation on the root, and `move`
 * only from a path to itself, which puts that property last in its object.
 * @throws HalleyError ANSWER_INVALID, possibly after some of the operations
 */
export function applyPatch(json: unknown, patch: unknown): void {
  check(Array.isArray(patch))
  for (const operation of patch) {
    const { op, path, from, value } = operation ?? {}
    check(typeof path === 'string' && path.startsWith('/'))
    if (op === 'move') check(from === path)
    else if (op !== 'remove') check((op === 'add' || op === 'replace') && value !== undefined)
    // The path is a JSON Pointer (RFC 6901). It begins with a slash, so its first name is empty.
    const names = path.split('/').map((name) => name.replaceAll('~1', '/').replaceAll('~0', '~'))
    const name = names.pop() as string
    const parent = names.slice(1).reduce(own, json)
    check(isParent(parent) && name !== '__proto__')
    // All operations but `add` need an existing property, which `own` checks.
    const before = op === 'add' ? undefined : own(parent, name)
    if (Array.isArray(parent)) changeArray(parent, op, name, value)
    else changeObject(parent, op, name, op === 'move' ? before : value)
  }
}

function changeArray(array: unknown[], op: string, name: string, value: unknown): void {
  const index = Number(name)
  check(op !== 'move' && /^(0|[1-9]\d*)$/.test(name) && index <= array.length)
  if (op === 'remove') array.splice(index, 1)
  else array.splice(index, op === 'add' ? 0 : 1, value)
}

function changeObject(object: Parent, op: string, name: string, value: unknown): void {
  if (op === 'move' || op === 'remove') delete object[name]
  // An assignment would fail for a name such as `toString` in a program that has frozen its
  // prototypes.
  if (op !== 'remove') Object.defineProperty(object, name, { ...ORDINARY, value })
}

const ORDINARY = { writable: true, enumerable: true, configurable: true }

/** The own property with this name. @throws HalleyError ANSWER_INVALID if there is none */
function own(parent: unknown, name: string): unknown {
  check(isParent(parent) && Object.hasOwn(parent, name))
  return parent[name]
}

function isParent(json: unknown): json is Parent {
  return typeof json === 'object' && json !== null
}

function check(fits: boolean): asserts fits {
  if (!fits) throw invalidAnswer('its patch does not fit the last state')
}
