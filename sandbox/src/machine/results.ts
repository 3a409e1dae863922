// Collects a handler's output from the interpreter's heap: the replicated state, the replica's own
// state (`local`), the reply, and the actions such as setting a timer. It returns them encoded
// (../values/format.ts), and reports whether the two states have changed.
//
// The interpreter serialises them natively, and the host checks the bytes in one pass. None of the
// object's code runs: neither collecting nor serialising calls anything that the object could have
// replaced.
//
// A message is an encoded array, and its outline has the offsets of its items. The output is a
// frame of three messages (frame.ts): [state], which is empty if unchanged; [local, reply, actions,
// data of comet.answer]; and the copies of data that these refer to. The input messages `object`
// and `event` begin with the former state and the former `local`. A "loss" is an instance of a
// JavaScript class that serialising would damage, as by dropping its methods (losses.ts).

import type { Mutable } from '@halley/basics'
import { areSameRuns } from '@halley/model'
import { toCbor } from '../translation/to-cbor.ts'
import { ValueReader } from '../values/decode.ts'
import { TAG } from '../values/format.ts'
import {
  bodyStart,
  endOfNames,
  mayHavePrivateNames,
  type Outline,
  outline
} from '../values/outline.ts'
import { SizeError, sameValue } from '../values/value.ts'
import { MAX_ACTIONS } from './bootstrap.ts'
import type { Running } from './chains.ts'
import { invalidValue, NO_USAGE, valueFailure } from './failures.ts'
import { joinMessages, NO_BYTES } from './frame.ts'
import { CREATING_EVENTS, type HandlerResult } from './handlers.ts'
import {
  call,
  type Interpreter,
  type Pointer,
  release,
  serialise,
  thrownBy
} from './interpreter.ts'
import { checkedBytes, type Item, STATE, type Strictness } from './losses.ts'
import type { InvocationMeter } from './meter.ts'
import { InvocationFailure, type MachineReply } from './outcome.ts'
import { refuseOversize } from './oversize.ts'
import { refuse } from './problems.ts'
import { describe } from './running.ts'

/**
 * @param untouched whether the state is known to be unchanged
 * @throws InvocationFailure when part of the output is not a value
 */
export function results(
  interpreter: Interpreter,
  meter: InvocationMeter,
  { decision, state, reply }: HandlerResult,
  running: Running,
  untouched: boolean
): DraftReply {
  const { bootstrap } = interpreter
  const { object, event, journal } = running
  const refused = decision === 'refuse'
  const writer = new Writer(interpreter, meter, running)
  const changed =
    refused || untouched ? NO_BYTES : writer.state(wrapped(interpreter, meter, [state]), object)
  // Only private fields may have names that begin with `#`. For a class without any, `wrap` leaves
  // that check to this second call, which most states do not need (../guest/bootstrap/main.js).
  if (changed.length > 0 && mayHavePrivateNames(changed))
    wrapped(interpreter, meter, [state, interpreter.falseValue])
  const rest = writer.rest(call(interpreter, bootstrap.collect, [reply]))
  const frame = joinMessages(changed, rest.bytes, journal.takeCopies('actions'))
  const draft = draftReply(decision, frame, changed.length > 0)
  draft.stored = writer.stored
  draft.localChanged = !refused && !hasSameFirstItem(event, rest)
  return draft
}

/**
 * The state in its stored form, as the only item of an array.
 * @throws InvocationFailure if it has a name that only a private field may have
 */
function wrapped(
  interpreter: Interpreter,
  meter: InvocationMeter,
  operands: readonly Pointer[]
): Pointer {
  const items = call(interpreter, interpreter.bootstrap.wrap, operands)
  const thrown = thrownBy(interpreter, items)
  if (thrown === 0) return items
  meter.beginDescription()
  throw new InvocationFailure(invalidValue(describe(interpreter, thrown).message))
}

/**
 * The unfinished reply for a handler that has finished or is suspended. machine.ts fills in the
 * other fields, such as `usage`.
 */
export type DraftReply = Mutable<MachineReply & { ok: true }>

export function draftReply(
  decision: DraftReply['decision'],
  frame: Uint8Array | undefined,
  stateChanged: boolean
): DraftReply {
  return {
    ok: true,
    decision,
    frame,
    stateChanged,
    stored: undefined,
    localChanged: false,
    repeatable: false,
    ignoresCaller: undefined,
    hasReadClock: undefined,
    rows: undefined,
    handlers: [],
    usage: NO_USAGE
  }
}

/**
 * Encodes the host calls that the handler has made since this was last called.
 * @throws InvocationFailure
 */
export function requests(
  interpreter: Interpreter,
  meter: InvocationMeter,
  running: Running
): Uint8Array {
  const calls = call(interpreter, interpreter.bootstrap.requested)
  const bytes = new Writer(interpreter, meter, running).calls(calls)
  release(interpreter, calls)
  return joinMessages(bytes, running.journal.takeCopies('calls'))
}

export function strictnessOf({ program, self, journal }: Running): Strictness {
  return { isStrict: program.isStrict, isRun: program.isRun, self, warnings: journal.warnings }
}

const REST = [
  { name: 'local', isStored: true },
  { name: 'the reply', isStored: false, isReply: true }
]
const STATE_NAMES = ['the state']
/** The fourth item is the data of `comet.answer`, which takes the place of the reply. */
const REST_NAMES = ['local', 'the reply', 'the actions', 'the reply']
const CALL_NAMES = Array.from({ length: MAX_ACTIONS }, (_, index) => `call ${index + 1}`)

/**
 * Serialises and checks the parts of a handler's output. Each method takes an array in the heap.
 */
class Writer {
  /** The changed state in CBOR, if `state` has translated it. */
  stored: Uint8Array | undefined
  readonly #interpreter: Interpreter
  readonly #meter: InvocationMeter
  readonly #running: Running
  readonly #strictness: Strictness

  constructor(interpreter: Interpreter, meter: InvocationMeter, running: Running) {
    this.#interpreter = interpreter
    this.#meter = meter
    this.#running = running
    this.#strictness = strictnessOf(running)
  }

  /**
   * The encoded state, or empty if it is unchanged. A put or an upgrade always returns a state, if
   * only the code's initial data.
   */
  state(state: Pointer, object: Uint8Array): Uint8Array {
    // An instance may have the same bytes as the plain object that it has replaced, so losses are
    // checked first.
    const bytes = this.#withoutLosses(state, this.#serialised(state, STATE_NAMES), STATE)
    const created = CREATING_EVENTS.has(this.#running.request.type)
    if (hasSameFirstItem(object, bytes)) return created ? bytes : NO_BYTES
    // `isStored`: the node wants the state in CBOR too. The translation checks it on the way. It
    // gives up on an unusual state, which is checked below.
    const { isStored, limits } = this.#running.request
    const translated = isStored ? toCbor(bytes, limits.stateBytes) : undefined
    if (translated !== undefined) {
      // The translation's message is canonical: equal values have equal bytes.
      if (!created && translated.message !== bytes && hasSameFirstItem(object, translated.message))
        return NO_BYTES
      this.stored = translated.cbor
      return translated.message
    }
    this.#checked(state, bytes, STATE_NAMES)
    try {
      return created || stateChanged(object, bytes) ? bytes : NO_BYTES
    } catch (error) {
      throw valueFailure(error)
    }
  }

  /** Everything but the state: `local`, the reply and the actions. */
  rest(rest: Pointer): Outline {
    const found = this.#checked(rest, this.#serialised(rest, REST_NAMES), REST_NAMES)
    const bytes = this.#withoutLosses(rest, found.bytes, REST)
    return bytes === found.bytes ? found : this.#checked(rest, bytes, REST_NAMES)
  }

  calls(calls: Pointer): Uint8Array {
    return this.#checked(calls, this.#serialised(calls, CALL_NAMES), CALL_NAMES).bytes
  }

  #serialised(items: Pointer, names: readonly string[]): Uint8Array {
    return (
      serialise(this.#interpreter, items) ??
      refuse(this.#interpreter, this.#meter, items, undefined, names)
    )
  }

  #checked(items: Pointer, bytes: Uint8Array, names: readonly string[]): Outline {
    const found = outline(bytes) ?? refuse(this.#interpreter, this.#meter, items, bytes, names)
    const { first } = found
    // The first item is the state, `local` or a call, each of which has to be a plain object.
    if (first !== undefined && first.tag !== TAG.object)
      throw new InvocationFailure(invalidValue(`${names[0]} is not a plain object`))
    refuseOversize(found, names, this.#running.request.limits, this.#interpreter.instance)
    return found
  }

  #withoutLosses(array: Pointer, bytes: Uint8Array, items: readonly Item[]): Uint8Array {
    const checked = checkedBytes(this.#interpreter, array, bytes, items, this.#strictness)
    if (typeof checked === 'string') throw new InvocationFailure(invalidValue(checked))
    return checked
  }
}

/**
 * Whether the first items of two messages are identical, in their bytes and property names. Both
 * messages hold arrays of fewer than 128 items. Names are numbered in order of first use, so the
 * first item's names come first.
 *
 * @param after the bytes of a message with only one item, or the outline of any other message
 */
export function hasSameFirstItem(before: Uint8Array, after: Outline | Uint8Array): boolean {
  const bytes = after instanceof Uint8Array ? after : after.bytes
  const body = bodyStart(before)
  if (after instanceof Uint8Array) {
    // In both messages, all names belong to the first item.
    return (
      areSameRuns(before, 0, body, bytes, 0) &&
      areSameRuns(bytes, body + HEAD, bytes.length, before, body + HEAD)
    )
  }
  // Compares the names that the first item uses with the first names of `before`, and then the
  // item's bytes with those at the start of its array.
  const { names, start, end } = after.first!
  const nameStart = endOfNames(bytes, 0)
  const nameEnd = endOfNames(bytes, names)
  const head = endOfNames(before, 0)
  return (
    nameEnd - nameStart <= body - head &&
    areSameRuns(bytes, nameStart, nameEnd, before, head) &&
    areSameRuns(bytes, start, end, before, body + HEAD)
  )
}

/** The tag and the length of the array, before its items. */
const HEAD = 2

/**
 * Whether the state has changed, if its bytes differ. The object may have written a number in
 * another form, or set a property to undefined. Comparing the values avoids a needless quorum
 * write. For `local` a false alarm costs little, so its bytes decide.
 *
 * @throws ValueError when what the object left is not a value
 */
function stateChanged(before: Uint8Array, after: Uint8Array): boolean {
  const reader = new ValueReader(before)
  const former = reader.next('the state')!
  try {
    // Shared parts may expand exponentially. Properties that are undefined count while reading, but
    // are no part of the value.
    return !sameValue(
      former,
      new ValueReader(after).next('the state', reader.spent + after.length)!
    )
  } catch (error) {
    if (error instanceof SizeError) return true
    throw error
  }
}
