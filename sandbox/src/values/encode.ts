// Encodes the host's values for the interpreter, in QuickJS's serialisation format (format.ts). A
// message is one encoded array of values. Anything that is not a value, is nested too deeply or is
// too large is refused with its path.

import { types } from 'node:util'
import { TAG, VERSION } from './format.ts'
import { bodyStart } from './outline.ts'
import { Sink } from './sink.ts'
import {
  BIGINT_BYTES,
  type Collection,
  hasPlainPrototype,
  isCollection,
  itemsOf,
  type Path,
  SizeError,
  showPath,
  UNDEFINED,
  VALUE_DEPTH,
  ValueError,
  wellFormedName
} from './value.ts'

/**
 * A value to encode, and the name it has in messages. Encoding stops when its size (size.ts) is
 * certain to be above `maxBytes`.
 */
export interface Part {
  readonly name: string
  readonly value: unknown
  readonly maxBytes: number
  /** A property of the value that is left out. */
  readonly without?: string | undefined
  /**
   * Levels that the host has put around the values in it, such as the list of siblings. They do not
   * count towards VALUE_DEPTH.
   */
  readonly wrapping?: number | undefined
}

/**
 * Encodes an array of the parts. `undefined` stands for itself as a part and is dropped as a
 * property, as in JSON.
 *
 * @throws ValueError, and SizeError when a part is larger than it may be
 */
export function encodeParts(parts: readonly Part[]): Uint8Array<ArrayBuffer> {
  return encode(writeParts, parts)
}

/** Like `encodeParts`, for values of any size that share one name. */
export function encodeItems(
  name: string,
  values: readonly unknown[],
  wrapping = 0
): Uint8Array<ArrayBuffer> {
  return encodeParts(
    values.map((value) => ({ name, value, maxBytes: Number.POSITIVE_INFINITY, wrapping }))
  )
}

function writeParts(messages: Messages, parts: readonly Part[]): void {
  messages.begin(parts.length)
  for (const { name, value, maxBytes, without, wrapping } of parts)
    messages.part(name, value, maxBytes, without, wrapping)
  appendMessage()
}

export type Messages = typeof MESSAGES

/**
 * Writes messages part by part, without allocating a `Part` for each. Each message is prefixed with
 * its length, as in a frame (machine/frame.ts).
 */
const MESSAGES = {
  begin(parts: number): void {
    numbers.clear()
    body.length = 0
    names.length = 0
    body.byte(TAG.array)
    body.unsigned(parts)
  },

  // Accessors on objects are refused before they can run. Detecting them on arrays would take a
  // descriptor lookup per element, so those do run. Whatever they do, the result must be a
  // well-formed message or an error.
  part(name: string, value: unknown, maxBytes: number, without?: string, wrapping = 0): void {
    spent = 0
    current.name = name
    current.maxBytes = maxBytes
    current.without = without
    current.wrapping = wrapping
    write(value, 0)
  },

  end(): void {
    const start = frame.length
    frame.word(0)
    appendMessage()
    frame.bytes.writeUInt32LE(frame.length - start - 4, start)
  },

  /**
   * Ends a message, with an already encoded first part. It copies `first`, overwrites the length of
   * its array with that of this message (one byte), and appends the other parts. These must have no
   * properties, because only the names of `first` are kept.
   * @param first the message `[part]`
   */
  endAfter(first: Uint8Array): void {
    // The tag and the length of the array.
    const head = 2
    frame.word(first.length + body.length - head)
    frame.raw(first)
    frame.bytes[frame.length - first.length + bodyStart(first) + 1] = body.bytes[1] as number
    frame.append(body, head)
  }
}

/**
 * Returns the messages that `writeAll` writes.
 * @throws ValueError, SizeError
 */
export function encode<Given>(
  writeAll: (messages: Messages, given: Given) => void,
  given: Given
): Uint8Array<ArrayBuffer> {
  // Only a getter on an array element can re-enter the encoder.
  if (encoding) throw new ValueError('a value', 'was encoded in the middle of another')
  encoding = true
  try {
    frame.length = 0
    writeAll(MESSAGES, given)
    const bytes = new Uint8Array(frame.length)
    frame.bytes.copy(bytes, 0, 0, frame.length)
    return bytes
  } catch (error) {
    if (error instanceof ValueError || error instanceof SizeError) throw error
    throw new ValueError(current.name, 'could not be read: an accessor in it threw')
  } finally {
    encoding = false
  }
}

function appendMessage(): void {
  frame.byte(VERSION)
  frame.unsigned(numbers.size)
  frame.append(names)
  frame.append(body)
}

// The encoder's state. It is synchronous and never re-entered. A message is VERSION, the number of
// its property names, these names, and its array. `names` and `body` collect the last two, and
// `frame` the finished messages. `spent` is a lower bound of the current part's size.
let encoding = false
const frame = new Sink()
const names = new Sink()
const body = new Sink()
/** The numbers of the names in the current message, from 1. */
const numbers = new Map<string, number>()
let spent = 0
const current = { name: '', maxBytes: 0, without: undefined as string | undefined, wrapping: 0 }
/**
 * The path to the part that is being written, for errors: a property or an index for each depth.
 */
const steps: Path = []

function invalid(depth: number, problem: string): ValueError {
  return new ValueError(showPath([current.name, ...steps.slice(0, depth)]), problem)
}

function spend(bytes: number): void {
  spent += bytes
  if (spent > current.maxBytes)
    throw new SizeError(current.name, current.maxBytes, current.maxBytes)
}

function write(value: unknown, depth: number): void {
  spend(1)
  switch (typeof value) {
    case 'string':
      spend(value.length)
      if (!value.isWellFormed())
        throw invalid(depth, 'is text with half a surrogate pair, which is not a value')
      body.byte(TAG.text)
      body.text(value)
      break
    case 'number':
      if (!Number.isFinite(value)) throw invalid(depth, `is ${value}, which is not a value`)
      body.number(value)
      break
    case 'boolean':
      body.byte(value ? TAG.true : TAG.false)
      break
    case 'bigint':
      writeBigint(value, depth)
      break
    case 'undefined':
      if (depth > 0) throw invalid(depth, 'is undefined, which no value may contain')
      body.byte(TAG.undefined)
      break
    case 'object':
      if (value === null) body.byte(TAG.null)
      else if (value === UNDEFINED) body.byte(TAG.undefined)
      else writeObject(value, depth)
      break
    default:
      throw invalid(depth, `is a ${typeof value}, which is not a value`)
  }
}

function writeBigint(value: bigint, depth: number): void {
  // Two's complement, little endian, as short as the sign allows.
  body.byte(TAG.bigint)
  if (value === 0n) return body.unsigned(0)
  const magnitude = value < 0n ? -value - 1n : value
  if (magnitude >> BigInt(BIGINT_BYTES * 8 - 1) !== 0n) {
    throw invalid(depth, `is a big integer of more than ${BIGINT_BYTES} bytes`)
  }
  // These bytes leave room for the sign bit.
  const length = Math.floor(magnitude.toString(2).length / 8) + 1
  spend(length)
  const digits = BigInt.asUintN(length * 8, value)
    .toString(16)
    .padStart(length * 2, '0')
  body.unsigned(length)
  body.raw(Buffer.from(digits, 'hex').reverse())
}

function writeObject(value: object, depth: number): void {
  if (depth >= VALUE_DEPTH + current.wrapping)
    throw invalid(depth, `is nested more than ${VALUE_DEPTH} levels deep`)
  // A proxy's traps would run in the middle of encoding, and could return different results each
  // time.
  if (types.isProxy(value)) throw invalid(depth, 'is a Proxy, which is not a value')
  if (value instanceof Uint8Array) writeBytes(value)
  else if (Array.isArray(value)) writeArray(value, depth)
  else if (hasPlainPrototype(value)) writeProperties(value as Record<string, unknown>, depth)
  else if (value instanceof Date) writeDate(value, depth)
  else if (isCollection(value)) writeCollection(value, depth)
  else throw invalid(depth, `is a ${constructorNameOf(value)}, which is not a value`)
}

// Read without running code of the caller's: a constructor or its name may be an accessor.
function constructorNameOf(value: object): string {
  const maker = Object.getOwnPropertyDescriptor(Object.getPrototypeOf(value), 'constructor')?.value
  const name =
    typeof maker === 'function' ? Object.getOwnPropertyDescriptor(maker, 'name')?.value : undefined
  return typeof name === 'string' && name !== '' ? name : 'strange object'
}

function writeDate(date: Date, depth: number): void {
  const time = Date.prototype.getTime.call(date)
  if (Number.isNaN(time)) throw invalid(depth, 'is an invalid Date')
  body.byte(TAG.date)
  body.number(time)
}

function writeCollection(collection: Collection, depth: number): void {
  const [isMap, items] = [collection instanceof Map, itemsOf(collection)]
  body.collection(isMap ? TAG.map : TAG.set, items.length)
  const step = { isMap, index: 0 }
  steps[depth] = step
  for (; step.index < items.length; step.index++) write(items[step.index], depth + 1)
}

function writeBytes(value: Uint8Array): void {
  const length: number = Reflect.apply(byteLengthOf, value, [])
  spend(length)
  body.uint8ArrayHead(length)
  body.reserve(length)
  // A detached buffer counts as empty, and cannot be copied from.
  if (length > 0) body.bytes.set(value, body.length)
  body.length += length
}

// The built-in getter, because an own property could shadow `byteLength`.
const byteLengthOf = Object.getOwnPropertyDescriptor(
  Object.getPrototypeOf(Uint8Array.prototype),
  'byteLength'
)!.get!

function writeArray(value: readonly unknown[], depth: number): void {
  body.byte(TAG.array)
  const { length } = value
  body.unsigned(length)
  // An array that cannot fit may be sparse: it is refused before it is walked.
  if (length > current.maxBytes) spend(length)
  for (let index = 0; index < length; index++) {
    steps[depth] = index
    write(value[index], depth + 1)
  }
}

// These detect accessors without allocating, unlike a property descriptor.
const { __lookupGetter__: getterOf, __lookupSetter__: setterOf } = Object.prototype as Record<
  '__lookupGetter__' | '__lookupSetter__',
  (this: object, key: string) => unknown
>

// V8 optimizes this within `for … in`, which needs no list of the names.
const isOwn = Object.prototype.hasOwnProperty

function writeProperties(value: Record<string, unknown>, depth: number): void {
  const without = depth === 0 ? current.without : undefined
  let count = 0
  for (const key in value) {
    if (!isOwn.call(value, key)) continue
    if (
      getterOf.call(value, key) !== undefined ||
      (value[key] === undefined && setterOf.call(value, key) !== undefined)
    ) {
      steps[depth] = key
      throw invalid(depth + 1, 'is an accessor, which is not a value')
    }
    if (value[key] !== undefined && key !== without) count++
  }
  body.byte(TAG.object)
  body.unsigned(count)
  for (const key in value) {
    const item = isOwn.call(value, key) ? value[key] : undefined
    if (item === undefined || key === without) continue
    count--
    spend(key.length)
    body.unsigned(nameIndex(key))
    steps[depth] = key
    write(item, depth + 1)
  }
  if (count !== 0) throw invalid(depth, 'changed while it was read')
}

// How a message refers to a property name. Array indices below 2³⁰ are written as integers; all
// other names have an index in the table.
function nameIndex(key: string): number {
  const code = key.charCodeAt(0)
  if (code <= 0x39 && code >= 0x30 && INTEGER_NAME.test(key)) {
    const number = Number(key)
    if (number <= 0x3fffffff) return number * 2 + 1
  }
  let number = numbers.get(key)
  if (number === undefined) {
    wellFormedName(key)
    number = numbers.size + 1
    numbers.set(key, number)
    names.text(key)
  }
  return number * 2
}

const INTEGER_NAME = /^(?:0|[1-9]\d{0,9})$/
