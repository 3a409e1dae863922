// Explains which part of a handler's output cannot be stored, such as a RegExp or NaN. This runs only when the event is about to fail.
import { ValueReader } from '../values/decode.ts'
import { encodeItems } from '../values/encode.ts'
import { SizeError, ValueError } from '../values/value.ts'
import { call, deserialise, type Interpreter, type Pointer } from './interpreter.ts'
import type { InvocationMeter } from './meter.ts'
import { readTexts } from './running.ts'

/**
 * Finds objects of unsupported kinds, such as a RegExp, with the bootstrap's traversal and a budget of its own. Returns '' if there is none.
 *
 * @param items an array in the heap
 * @param names what its items are called
 */
export function examined(
  interpreter: Interpreter,
  meter: InvocationMeter,
  items: Pointer,
  names: readonly string[]
): string {
  meter.beginDescription()
  try {
    return examine(interpreter, items, names)
  } catch (stopped) {
    if (stopped instanceof WebAssembly.RuntimeError && !interpreter.instance.host.attempted) return ''
    throw stopped
  }
}

/** Describes the problems of the items, within the current budget. */
export function examine(interpreter: Interpreter, items: Pointer, names: readonly string[]): string {
  const operands = [items, deserialise(interpreter, encodeItems('a name', names))]
  const found = call(interpreter, interpreter.bootstrap.examine, interpreter.undefinedValue, operands)
  return readTexts(interpreter, found)?.[0] ?? ''
}

/**
 * Finds what else is invalid, such as NaN or a hole, by decoding the message.
 *
 * @param bytes undefined if the interpreter could not serialise the items
 */
export function problemIn(bytes: Uint8Array | undefined, names: readonly string[]): string {
  if (bytes === undefined) return 'the outcome holds a Proxy or another object that cannot be copied'
  try {
    const reader = new ValueReader(bytes)
    for (const name of names) reader.next(name, bytes.length)
  } catch (error) {
    if (error instanceof ValueError || error instanceof SizeError) return error.message
    throw error
  }
  return 'the outcome holds what is not a value'
}
