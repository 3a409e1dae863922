// Collects a handler's output from the interpreter's heap: the replicated state, the replica's own state (`local`), the reply, and the
// actions such as setting a timer. It returns them encoded (../values/format.ts), and reports whether the two states have changed.
//
// The interpreter serialises them natively, and the host checks the bytes in one pass. None of the object's code runs: neither collecting
// nor serialising calls anything that the object could have replaced.
import { openMessage, ValueReader } from '../values/decode.ts'
import { TAG } from '../values/format.ts'
import { bodyStart, type Outline, outline } from '../values/outline.ts'
import { SizeError, sameValue, ValueError } from '../values/value.ts'
import { MAX_ACTIONS } from './bootstrap.ts'
import type { Running } from './chains.ts'
import { invalidValue, notPlain, valueFailure } from './failures.ts'
import { joinMessages } from './frame.ts'
import { CREATING_EVENTS, type HandlerResult } from './handlers.ts'
import { call, type Interpreter, type Pointer, release, serialise } from './interpreter.ts'
import type { InvocationMeter } from './meter.ts'
import { InvocationFailure, type MachineRequest } from './outcome.ts'
import { readTexts } from './running.ts'

/**
 * @param untouched whether the state is known to be unchanged
 * @throws InvocationFailure when part of the output is not a value
 */
export function results(
  interpreter: Interpreter,
  meter: InvocationMeter,
  { decision, state, reply }: HandlerResult,
  { request, object, event }: Running,
  untouched: boolean
) {
  const { bootstrap, undefinedValue } = interpreter
  const refused = decision === 'refuse'
  const same = refused || untouched
  const writer = new Writer(interpreter, meter, request, {
    state: same ? undefinedValue : call(interpreter, bootstrap.wrap, undefinedValue, [state]),
    rest: call(interpreter, bootstrap.collect, undefinedValue, [reply]),
    calls: undefinedValue
  })
  // An update may replace the object with a plain value, which can be of any type.
  const replaced = request.type === 'update' && decision === 'accept'
  const changed = same ? NOTHING : writer.state(object, replaced)
  const rest = writer.rest()
  return {
    decision,
    frame: joinMessages(changed, rest.bytes),
    stateChanged: changed.length > 0,
    localChanged: !refused && !hasSameFirstItem(event, rest)
  }
}

/** Encodes the host calls that the handler has made since this was last called. @throws InvocationFailure */
export function requests(
  interpreter: Interpreter,
  meter: InvocationMeter,
  request: MachineRequest
): Uint8Array {
  const { bootstrap, undefinedValue } = interpreter
  const calls = call(interpreter, bootstrap.requested, undefinedValue, [])
  const parts = { state: undefinedValue, rest: undefinedValue, calls }
  const bytes = new Writer(interpreter, meter, request, parts).calls()
  release(interpreter, calls)
  return bytes
}

interface Parts {
  readonly state: Pointer
  readonly rest: Pointer
  readonly calls: Pointer
}

const NOTHING = new Uint8Array()
const STRANGE = 'the outcome holds a Proxy or another object that cannot be copied'

class Writer {
  readonly #interpreter: Interpreter
  readonly #meter: InvocationMeter
  readonly #request: MachineRequest
  readonly #parts: Parts

  constructor(interpreter: Interpreter, meter: InvocationMeter, request: MachineRequest, parts: Parts) {
    this.#interpreter = interpreter
    this.#meter = meter
    this.#request = request
    this.#parts = parts
  }

  /** The encoded state, or empty if it is unchanged. A put or an upgrade always returns a state, if only the code's initial data. */
  state(object: Uint8Array, ofAnyKind: boolean): Uint8Array {
    const bytes = this.#serialised(this.#parts.state)
    const created = CREATING_EVENTS.has(this.#request.type)
    if (hasSameFirstItem(object, bytes)) return created ? bytes : NOTHING
    this.#checked(bytes, ['the state'], ofAnyKind)
    try {
      return created || stateChanged(object, bytes) ? bytes : NOTHING
    } catch (error) {
      throw valueFailure(error)
    }
  }

  rest(): Outline {
    return this.#checked(this.#serialised(this.#parts.rest), ['local', 'the reply', 'the actions'])
  }

  calls(): Uint8Array {
    const names = Array.from({ length: MAX_ACTIONS }, (_, index) => `call ${index + 1}`)
    return this.#checked(this.#serialised(this.#parts.calls), names).bytes
  }

  #serialised(part: Pointer): Uint8Array {
    const bytes = serialise(this.#interpreter, part)
    if (bytes === undefined) throw new InvocationFailure(invalidValue(this.#examined() || STRANGE))
    return bytes
  }

  #checked(bytes: Uint8Array, names: readonly string[], ofAnyKind = false): Outline {
    const found = outline(bytes)
    if (found === undefined)
      throw new InvocationFailure(invalidValue(this.#examined() || problemIn(bytes, names)))
    const { items } = found
    if (!ofAnyKind && items[0] !== undefined && items[0].tag !== TAG.object)
      throw new InvocationFailure(notPlain(names[0]!))
    return found
  }

  // Describes the part of the outcome that is not a value, using the bootstrap's traversal. Returns '' if there is none.
  #examined(): string {
    const interpreter = this.#interpreter
    const { state, rest, calls } = this.#parts
    this.#meter.beginDescription()
    try {
      const found = call(interpreter, interpreter.bootstrap.examine, interpreter.undefinedValue, [
        state,
        rest,
        calls
      ])
      return readTexts(interpreter, found)?.[0] ?? ''
    } catch (stopped) {
      if (stopped instanceof WebAssembly.RuntimeError && !interpreter.instance.host.attempted) return ''
      throw stopped
    }
  }
}

// Decodes a message to get an error that names the path of the invalid part.
function problemIn(bytes: Uint8Array, names: readonly string[]): string {
  try {
    const reader = new ValueReader(openMessage(bytes))
    for (const name of names) reader.next(name, bytes.length)
  } catch (error) {
    if (error instanceof ValueError || error instanceof SizeError) return error.message
    throw error
  }
  return 'the outcome holds what is not a value'
}

/**
 * Whether the first items of two messages are identical, in their bytes and property names. Both messages hold arrays of fewer than 128
 * items. Names are numbered in order of first use, so the first item's names come first.
 */
export function hasSameFirstItem(before: Uint8Array, after: Outline | Uint8Array): boolean {
  const bytes = after instanceof Uint8Array ? after : after.bytes
  const body = bodyStart(before)
  if (after instanceof Uint8Array) {
    // In both messages, all names belong to the first item.
    return same(before, 0, body, bytes, 0) && same(bytes, body + HEAD, bytes.length, before, body + HEAD)
  }
  const { names, start, end } = after.items[0]!
  const nameStart = after.nameEnds[0]!
  const nameEnd = after.nameEnds[names]!
  const head = headLength(before)
  return (
    nameEnd - nameStart <= body - head &&
    same(bytes, nameStart, nameEnd, before, head) &&
    same(bytes, start, end, before, body + HEAD)
  )
}

/** The tag and the length of the array, before its items. */
const HEAD = 2

/**
 * Whether the state has changed, if its bytes differ. The object may have written the same value with its keys in another order, or a
 * number in another form. Comparing the values avoids a needless quorum write. For `local` a false alarm costs little, so its bytes decide.
 *
 * @throws ValueError when what the object left is not a value
 */
function stateChanged(before: Uint8Array, after: Uint8Array): boolean {
  const reader = new ValueReader(openMessage(before))
  const former = reader.next('the state')!
  try {
    // Shared parts may expand exponentially. Properties that are undefined count while reading, but are no part of the value.
    return !sameValue(
      former,
      new ValueReader(openMessage(after)).next('the state', reader.spent + after.length)!
    )
  } catch (error) {
    if (error instanceof SizeError) return true
    throw error
  }
}

// The length of the header: the version and the number of names.
function headLength(message: Uint8Array): number {
  let length = 2
  while (message[length - 1]! >= 0x80) length++
  return length
}

// Whether `a[start..end]` equals the bytes of `b` starting at `at`.
function same(a: Uint8Array, start: number, end: number, b: Uint8Array, at: number): boolean {
  if (at + end - start > b.length) return false
  if (end - start > 256) return Buffer.compare(a.subarray(start, end), b.subarray(at, at + end - start)) === 0
  for (let index = start; index < end; index++) if (a[index] !== b[at + index - start]) return false
  return true
}
