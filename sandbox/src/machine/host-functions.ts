// The functions that the host computes synchronously for a handler, outside the interpreter:
// comet.hash, comet.verify, and the operations behind web globals such as URL. Apart from random
// bytes and Intl, the results depend only on the operands, so onMerge, which has to be
// deterministic, may use them.
//
// Handlers pay for them in advance, in native steps: the unit in which work inside the interpreter
// is metered. A step represents 4 to 5 ns, and the prices are about twice the slowest measured
// cost. So the step limit also bounds the time spent in these calls.
import { createPublicKey, hash, verify } from 'node:crypto'
import { verifySmallOrder } from '@halley/model/small-order'
import { ValueReader } from '../values/decode.ts'
import { encodeItems } from '../values/encode.ts'
import { SizeError, type Value, ValueError } from '../values/value.ts'
import { Formatters } from '../web/formatters.ts'
import { collate } from '../web/intl.ts'
import { operate } from '../web/operations.ts'
import { type Services, SMALL_ORDER_STEPS, settled } from '../web/services.ts'
import { HOST } from './bootstrap.ts'
import { coordinatesOf, InterpreterFault } from './instance.ts'
import { deserialise, type Interpreter, type Pointer, serialise } from './interpreter.ts'
import { type RunningTurn, runTurn } from './turns.ts'

/**
 * The cost of copying the operands out and the result in: about 5 µs, or twice that until V8 has
 * optimised the code.
 */
const CALL_STEPS = 2_500

/**
 * Per byte of the operands in the interpreter, which is up to 2 bytes of UTF-8. SHA-256 takes
 * 0.6 ns per byte with hardware support and 3 to 4 ns without. SHA-512, which Ed25519 uses, takes
 * 1.1 ns.
 */
const BYTE_STEPS = 2

/** Steps for a signature: 130 µs, of which 25 are for the key. */
const VERIFY_STEPS = 50_000

/**
 * Implements the host functions that take an array of operands. Returns a pointer to a one-element
 * array, or 0 if the operands cannot be read.
 */
export function hostFunctions(
  interpreter: Interpreter
): (id: number, operands: Pointer) => Pointer {
  const { host } = interpreter.instance
  let [event, services] = [host.handler, servicesOf(interpreter)]
  return (id, operands) => {
    // The services keep state for one event. A new `host.handler` shows that another event has
    // begun.
    if (host.handler !== event) [event, services] = [host.handler, servicesOf(interpreter)]
    if (id === HOST.collate) return compare(interpreter, operands, services)
    spend(interpreter, id === HOST.verify ? VERIFY_STEPS + CALL_STEPS : CALL_STEPS)
    const read = readOperands(interpreter, operands)
    if (read === undefined) return 0
    const value =
      id === HOST.web ? operate(read, services) : compute(id, read as readonly Operand[], services)
    return deserialise(interpreter, encodeItems('the answer', [value]))
  }
}

/**
 * What the operations behind web globals, and a workflow's turns, need of the machine. A turn runs
 * the workflow's pending promise jobs with the time and the seed of one entry of its journal
 * (turns.ts). It numbers its draws of random bytes, and may pause if it is too long for one event.
 */
function servicesOf(interpreter: Interpreter): Services {
  const charge = (steps: number) => spend(interpreter, Math.ceil(steps))
  const { host } = interpreter.instance
  let turn: RunningTurn | undefined
  return {
    spend: charge,
    seed: () => turn?.seed ?? seedOf(interpreter),
    formatters: new Formatters(charge),
    takeRejections: () => host.handler?.takeRejections() ?? [],
    nextDraw: () => turn && ++turn.draws,
    inCleanup: (isCleanup) => turn?.cleanup?.change(isCleanup) === true,
    takeTurn: (asked) => {
      // Turns do not nest, and give no clock to an event that has none.
      if (turn !== undefined || host.clock === undefined) return null
      turn = { ...asked, draws: 0 }
      const pause = runTurn(interpreter, turn, charge)
      turn = undefined
      // If the turn has paused, the result says where. Otherwise it is the steps that this event
      // has left for further entries of the journal.
      return pause ?? host.handler?.run?.meter.sliceSteps ?? null
    },
    beginEntry: (isReplay) => host.handler?.run?.meter.beginEntry(isReplay) === true
  }
}

/**
 * Compares two strings with a collator, without copying them in a message, which would take ten
 * times as long. Returns 0 if the caller has to send a message after all: for other values, for an
 * invalid locale, and where there is no clock, which is while loading and in merges.
 *
 * @param operands three values in a row: the collator's key, and the strings
 */
function compare(
  { instance, context, heap }: Interpreter,
  operands: Pointer,
  services: Services
): Pointer {
  if (instance.host.clock === undefined) return 0
  const [key, a, b] = [heap.textAt(operands), heap.textAt(operands + 8), heap.textAt(operands + 16)]
  if (key === undefined || a === undefined || b === undefined) {
    services.spend((key?.length ?? 0) + (a?.length ?? 0) + (b?.length ?? 0))
    return 0
  }
  const order = settled(() => collate(key, a, b, services), services)
  return typeof order === 'number' ? instance.native.newFloat64(context, order) : 0
}

/** The seed follows the two coordinates in their message (frame.ts). */
function seedOf({ instance: { host } }: Interpreter): string {
  const reader = new ValueReader(coordinatesOf(host))
  reader.next("the caller's coordinates")
  reader.next("the node's coordinates")
  return reader.text()
}

/** The bootstrap has checked the types of a digest's operands. */
type Operand = string | Uint8Array

function compute(id: number, operands: readonly Operand[], { spend }: Services): string | boolean {
  switch (id) {
    case HOST.hash:
      return hash('sha256', operands[0]!, 'hex')
    case HOST.verify:
      return verified(operands[0]!, operands[1]!, operands[2]!, spend)
    default:
      throw new InterpreterFault(`the interpreter called host function ${id}`)
  }
}

/**
 * Charges steps. Traps if they run out, as the interpreter does; the meters then show the cause.
 */
export function spend({ instance: { meters } }: Interpreter, steps: number): void {
  // The meter has 32 bits, and a larger price must not wrap around.
  const left = Math.max(-1, meters.steps.value - steps)
  meters.steps.value = left
  if (left < 0) throw new WebAssembly.RuntimeError('no native steps are left')
}

/**
 * The most steps that are refunded for copying a row or a send. Serialising any object takes 1,500
 * or more, so 1,000 writes would not fit otherwise.
 */
export const FREE_COPY_STEPS = 3_000

/**
 * Serialises the operands, or returns undefined if that fails. The copy is made for the host, so it
 * does not count against the object's memory.
 */
export function copyOperands(interpreter: Interpreter, operands: Pointer): Uint8Array | undefined {
  const { memoryLimit, memoryPeak, memory } = interpreter.instance.meters
  const before = { limit: memoryLimit.value, peak: memoryPeak.value }
  memoryLimit.value = before.limit + COPIES * memory.value
  try {
    return serialise(interpreter, operands)
  } finally {
    // This also runs if a limit ends the copy, so that the failure has the right usage.
    memoryLimit.value = before.limit
    memoryPeak.value = before.peak
  }
}

/** Decodes an array of operands, and charges for its bytes. Undefined if any is not a value. */
export function readOperands(
  interpreter: Interpreter,
  operands: Pointer
): readonly Value[] | undefined {
  const bytes = copyOperands(interpreter, operands)
  if (bytes === undefined) return undefined
  spend(interpreter, BYTE_STEPS * bytes.length)
  try {
    const reader = new ValueReader(bytes)
    return Array.from(
      { length: reader.length },
      () => reader.next('an operand', 2 * bytes.length) ?? null
    )
  } catch (error) {
    if (error instanceof ValueError || error instanceof SizeError) return undefined
    throw error
  }
}

/**
 * Bounds a copy's memory, as a multiple of the heap. The serialiser's buffer grows by half each
 * time, and old and new exist together meanwhile.
 */
const COPIES = 4

/** A malformed key or signature fails verification instead of throwing. */
function verified(
  publicKey: Operand,
  data: Operand,
  signature: Operand,
  spend: Services['spend']
): boolean {
  const key = bytesOf(publicKey, KEY_BYTES)
  const found = bytesOf(signature, SIGNATURE_BYTES)
  if (key === undefined || found === undefined) return false
  const signed = typeof data === 'string' ? Buffer.from(data) : data
  const verdict = verifySmallOrder(key, signed, found, () => spend(SMALL_ORDER_STEPS))
  if (verdict !== undefined) return verdict
  const x = Buffer.from(key).toString('base64url')
  try {
    const imported = createPublicKey({ key: { kty: 'OKP', crv: 'Ed25519', x }, format: 'jwk' })
    return verify(null, signed, imported, found)
  } catch {
    return false
  }
}

const KEY_BYTES = 32
const SIGNATURE_BYTES = 64

/**
 * Reads exactly `length` bytes, given raw, in hex, or in base64url as `halley keygen` prints them.
 */
function bytesOf(operand: Operand, length: number): Uint8Array | undefined {
  if (typeof operand !== 'string') return operand.length === length ? operand : undefined
  if (operand.length === 2 * length) return decoded(operand, 'hex')
  return operand.length === Math.ceil((4 * length) / 3) ? decoded(operand, 'base64url') : undefined
}

// Buffer.from skips invalid characters, so the result is encoded again and compared.
function decoded(text: string, form: 'hex' | 'base64url'): Uint8Array | undefined {
  const bytes = Buffer.from(text, form)
  return bytes.toString(form) === (form === 'hex' ? text.toLowerCase() : text) ? bytes : undefined
}
