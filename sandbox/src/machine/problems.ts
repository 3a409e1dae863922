// Explains which part of a handler's output cannot be stored, such as a RegExp or NaN. This runs
// only when the event is about to fail.
import { ValueReader } from '../values/decode.ts'
import { encodeItems } from '../values/encode.ts'
import { SizeError, ValueError } from '../values/value.ts'
import { invalidValue } from './failures.ts'
import { call, deserialise, type Interpreter, type Pointer } from './interpreter.ts'
import type { InvocationMeter } from './meter.ts'
import { InvocationFailure } from './outcome.ts'
import { readTexts } from './running.ts'

/**
 * Fails the event, and names the part that is not a value. The bootstrap's traversal finds objects
 * of unsupported kinds, with a budget of its own.
 *
 * @param items an array in the heap
 * @param bytes that array, serialised. Undefined if the serialiser has failed
 * @param names what its items are called
 */
export function refuse(
  interpreter: Interpreter,
  meter: InvocationMeter,
  items: Pointer,
  bytes: Uint8Array | undefined,
  names: readonly string[]
): never {
  meter.beginDescription()
  let problem = ''
  try {
    problem = examine(interpreter, items, names)
  } catch (stopped) {
    if (!(stopped instanceof WebAssembly.RuntimeError) || interpreter.instance.host.attempted)
      throw stopped
  }
  throw new InvocationFailure(invalidValue(problem || problemIn(bytes, names)))
}

/** Describes the problems of the items, within the current budget. Returns '' if it finds none. */
export function examine(
  interpreter: Interpreter,
  items: Pointer,
  names: readonly string[]
): string {
  const operands = [items, deserialise(interpreter, encodeItems('a name', names))]
  const found = call(interpreter, interpreter.bootstrap.examine, operands)
  return readTexts(interpreter, found)[0] ?? ''
}

/** Finds what else is invalid, such as NaN or a hole, by decoding the message. */
function problemIn(bytes: Uint8Array | undefined, names: readonly string[]): string {
  if (bytes === undefined)
    return 'the outcome holds a Proxy or another object that cannot be copied'
  try {
    const reader = new ValueReader(bytes)
    for (const name of names) reader.next(name, bytes.length)
  } catch (error) {
    if (error instanceof ValueError || error instanceof SizeError) return error.message
    throw error
  }
  return 'the outcome holds what is not a value'
}
