// Checks the state that onPut, onUpdate or onUpgrade leaves for two mistakes that would silently
// lose data:
//
//   return { ok: true }          is meant as a reply, but replaces the whole state
//   this.name = previous.name    clears a declared property if the value is undefined
//
// It reads the heap, so none of the object's code runs. Only a compiled class knows which of its
// fields are declared, so it checks its onPut and onUpgrade itself
// (packages/ordered/aso/src/guest).
//
// A property is "declared" if the default export in the code gives it an initial value.
import { ValueReader } from '../values/decode.ts'
import { isPlainObject } from '../values/value.ts'
import type { Running } from './chains.ts'
import { type Heap, TYPE } from './heap.ts'
import type { Pointer } from './interpreter.ts'
import { InvocationFailure } from './outcome.ts'

/**
 * @param state the handler's `this`, or the value that it has returned
 * @throws InvocationFailure VALUE_INVALID
 */
export function checkNewState(heap: Heap, handler: string, running: Running, state: Pointer): void {
  const problem = running.program.isRun ? undefined : problemOf(heap, running, state)
  if (problem !== undefined)
    throw new InvocationFailure({
      code: 'VALUE_INVALID',
      message: `${handler} ${problem}`,
      handler
    })
}

/**
 * The mistake, as the end of a message that begins with the handler's name. Undefined if there is
 * none.
 */
function problemOf(heap: Heap, running: Running, state: Pointer): string | undefined {
  const { program, request, self } = running
  const object = heap.objectAt(state)
  if (object === 0 || heap.isArray(object))
    return 'returned a value that cannot be the new state; return nothing to store `this`, or null to refuse, and reply with comet.answer(…)'
  const isReplaced = object !== heap.objectAt(self)
  const checksDeclared = request.type !== 'update' && !program.isClass
  if (!isReplaced && !checksDeclared) return undefined
  const left = fieldsOf(heap, object)
  if (isReplaced) {
    const lost = mustStay(heap, running).find((name) => !left.has(name))
    if (lost !== undefined)
      return `returned an object without the property ${label(lost)}, and it would replace the whole state; to reply, use comet.answer(…), and to change the state, assign to or delete from \`this\` and return nothing`
  }
  if (!checksDeclared) return undefined
  const cleared = Object.keys(program.data).find(
    (name) => left.get(name) === false && program.data[name] !== undefined
  )
  if (cleared === undefined) return undefined
  const cause =
    request.type === 'put'
      ? 'a caller who has not signed has no user'
      : 'it runs again at each later deploy'
  return `left undefined in ${label(cleared)}, which has an initial value; check the value before you assign it (${cause}), or assign null`
}

/** The properties that a returned object has to have. */
function mustStay(heap: Heap, { program, request, self, object, event }: Running): string[] {
  const held = [...fieldsOf(heap, heap.objectAt(self))].flatMap(([name, isSet]) =>
    isSet ? [name] : []
  )
  if (request.type === 'update') return held
  if (program.isClass) return []
  const isDeclared = (name: string) => Object.hasOwn(program.data, name)
  // onPut may drop undeclared properties of its creator's value, and onUpgrade those of earlier
  // code.
  if (request.type === 'put') {
    const given = new ValueReader(object).next('the state') as object
    return held.filter((name) => isDeclared(name) || !Object.hasOwn(given, name))
  }
  const reader = new ValueReader(event)
  reader.next('local')
  const previous = reader.next('the previous state')
  return held.filter(
    (name) => isDeclared(name) && isPlainObject(previous) && Object.hasOwn(previous, name)
  )
}

/** For each property that would be stored, whether it is defined. */
function fieldsOf(heap: Heap, object: number): Map<string, boolean> {
  const fields = new Map<string, boolean>()
  for (const { name, isData, value } of heap.propertiesOf(object))
    if (isData && name !== undefined) fields.set(name, heap.word(value + 4) !== TYPE.undefined)
  return fields
}

function label(name: string): string {
  return name.slice(0, 64).toWellFormed()
}
