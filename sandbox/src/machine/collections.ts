// Takes values with maps or sets out of the interpreter's heap, and puts them in. QuickJS's own
// serialiser knows neither.
//
//   out   the host reads the heap, and writes what that serialiser would, with two more tags
//         (../values/format.ts)
//   in    the interpreter reads them as arrays (../values/collections.ts), and
//         ../guest/collections.js replaces these
//
// Neither way runs any of the object's code.
//
// In the heap (heap.ts), a value takes 8 bytes: a number or a pointer, and then its type. `at` is
// the address of a value, and `object` that of an object. The words `first`, `second` and `third`
// of an object depend on its class: a Date has its time at `first`, a dense array its elements at
// `second` and their number at `third`, and a Uint8Array its view at `first` and its length at
// `third`. An array's first property is its `length`.
import { FIXED_LENGTH, TAG } from '../values/format.ts'
import { messageOf, Sink } from '../values/sink.ts'
import { UNUSUAL, unlessUnusual, VALUE_DEPTH } from '../values/value.ts'
import {
  BIGINT,
  BUFFER,
  CLASS,
  DELETED,
  ENUMERABLE_VALUE,
  floatOf,
  type Heap,
  INTEGER_ATOM,
  LAST_SPECIAL,
  OBJECT,
  ROPE,
  TEXT,
  TYPE,
  VIEW
} from './heap.ts'
import type { Instance } from './instance.ts'

/**
 * Serialises the value at an address, and charges steps for it. Returns undefined if it holds what
 * cannot be serialised. Like the interpreter's serialiser, it writes much that is not a value, such
 * as NaN or a cycle, and leaves the check to the reader.
 */
export function serialiseCollections(
  instance: Instance,
  heap: Heap,
  at: number,
  texts?: Texts
): Uint8Array | undefined {
  const writer = new Writer(instance, heap, texts)
  try {
    return unlessUnusual(() => writer.message(at))
  } finally {
    instance.meters.steps.value = writer.steps
  }
}

/**
 * The objects that are written as strings, by their addresses: URLs and URLSearchParams
 * (losses.ts).
 */
type Texts = ReadonlyMap<number, string>

/**
 * Steps for each slot that is read and each object, and the bytes that one step copies. A step
 * represents 4 to 5 ns.
 */
const SLOT_STEPS = 8
const OBJECT_STEPS = 40
const STEP_BYTES = 4

/** A message wraps its values in a few more levels. */
const MAX_DEPTH = 2 * VALUE_DEPTH

/** Stands for the address of an array's hole. */
const HOLE = 0

// One value is written at a time.
const [NAMES, BODY] = [new Sink(), new Sink()]

/** Empties a sink for reuse, and shrinks its buffer if a large value has grown it. */
function emptied(sink: Sink): Sink {
  if (sink.bytes.length > KEPT_BYTES) sink.bytes = Buffer.allocUnsafeSlow(KEPT_BYTES)
  sink.length = 0
  return sink
}

const KEPT_BYTES = 262_144

/**
 * Writes one value from the heap as a message. It throws UNUSUAL for a value that cannot be
 * serialised.
 */
class Writer {
  /** The steps that are left. */
  steps: number
  readonly #heap: Heap
  readonly #texts: Texts | undefined
  readonly #memory: Uint8Array
  /**
   * The message may be as large as the memory that the interpreter's serialiser would have had for
   * it.
   */
  readonly #maxBytes: number
  readonly #names = emptied(NAMES)
  readonly #body = emptied(BODY)
  /**
   * The number by which the message refers to each property name. The key is the name's atom:
   * QuickJS's id of an interned string.
   */
  readonly #atoms = new Map<number, number>()
  /** The number of each object, for back references. */
  readonly #objects = new Map<number, number>()
  #objectCount = 0

  constructor({ memory, meters }: Instance, heap: Heap, texts: Texts | undefined) {
    this.steps = meters.steps.value
    this.#texts = texts
    this.#heap = heap
    this.#memory = memory
    this.#maxBytes = Math.min(memory.length, meters.memoryLimit.value - meters.memory.value)
  }

  message(at: number): Uint8Array {
    this.#value(at, 0)
    return messageOf(this.#atoms.size, this.#names, this.#body)
  }

  /**
   * Traps as the interpreter does when its steps run out.
   * @param bytes that are about to be written
   */
  #spend(steps: number, bytes = 0): void {
    this.steps -= steps + Math.ceil(bytes / STEP_BYTES)
    if (this.steps >= 0 && this.#body.length + bytes <= this.#maxBytes) return
    this.steps = -1
    throw new WebAssembly.RuntimeError('no native steps are left')
  }

  #value(at: number, depth: number): void {
    const body = this.#body
    this.#spend(SLOT_STEPS)
    const low = this.#heap.word(at)
    const type = at === HOLE ? TYPE.undefined : this.#heap.word(at + 4)
    switch (type) {
      case TYPE.integer:
        body.integer(low | 0)
        break
      case TYPE.boolean:
        body.byte(low === 0 ? TAG.false : TAG.true)
        break
      case TYPE.null:
        body.byte(TAG.null)
        break
      case TYPE.undefined:
        body.byte(TAG.undefined)
        break
      case TYPE.text:
        this.#text(low)
        break
      case TYPE.rope:
        this.#spend(0, 2 * this.#heap.word(low + ROPE.length))
        body.byte(TAG.text)
        body.text(this.#flattened(at))
        break
      case TYPE.shortBigint:
        this.#bigint(at, 4)
        break
      case TYPE.bigint:
        this.#bigint(low + BIGINT.limbs, 4 * this.#heap.word(low + BIGINT.length))
        break
      case TYPE.object:
        this.#object(low, depth + 1)
        break
      default:
        // The remaining tags at both ends of the range are no values, such as that of symbols. Any
        // other upper word belongs to a float.
        if (type <= LAST_SPECIAL || type >= TYPE.bigint) throw UNUSUAL
        body.float(floatOf(low, type))
    }
  }

  #copy(start: number, length: number): void {
    this.#spend(0, length)
    this.#body.copy(this.#memory, start, start + length)
  }

  #text(text: number): void {
    const head = this.#heap.word(text + TEXT.length)
    const [length, wide] = [head & 0x7fffffff, head >>> 31]
    this.#body.byte(TAG.text)
    this.#body.unsigned(2 * length + wide)
    this.#copy(text + TEXT.units, length << wide)
  }

  /**
   * A rope is a string whose pieces have not been joined yet. The interpreter keeps its tree
   * shallow.
   */
  #flattened(at: number): string {
    this.#spend(OBJECT_STEPS)
    const rope = this.#heap.word(at)
    return (
      this.#heap.textAt(at) ??
      this.#flattened(rope + ROPE.left) + this.#flattened(rope + ROPE.right)
    )
  }

  /** Two's complement, little endian, without the bytes that only repeat the sign. */
  #bigint(start: number, size: number): void {
    const memory = this.#memory
    let length = size
    const signOf = (index: number) => (index >= 0 && memory[start + index]! >= 0x80 ? 0xff : 0)
    while (length > 0 && memory[start + length - 1] === signOf(length - 2)) length--
    this.#body.byte(TAG.bigint)
    this.#body.unsigned(length)
    this.#copy(start, length)
  }

  #object(object: number, depth: number): void {
    const body = this.#body
    const text = this.#texts?.get(object)
    if (text !== undefined) {
      this.#spend(0, 2 * text.length)
      body.byte(TAG.text)
      body.text(text)
      return
    }
    const known = this.#objects.get(object)
    if (known !== undefined) {
      body.byte(TAG.reference)
      body.unsigned(known)
      return
    }
    if (depth > MAX_DEPTH) throw UNUSUAL
    this.#spend(OBJECT_STEPS)
    const number = this.#objectCount++
    if (this.#heap.isShared(object)) this.#objects.set(object, number)
    const kind = this.#heap.classOf(object)
    switch (kind) {
      case CLASS.object:
        this.#properties(object, depth)
        break
      case CLASS.array:
        this.#elements(object, depth)
        break
      case CLASS.uint8Array:
        this.#bytes(object)
        break
      case CLASS.date:
        body.byte(TAG.date)
        this.#value(object + OBJECT.first, depth)
        break
      case CLASS.map:
      case CLASS.set: {
        const items = this.#heap.itemsOf(object)
        body.collection(kind === CLASS.map ? TAG.map : TAG.set, items.length)
        for (const item of items) this.#value(item, depth)
        break
      }
      default:
        throw UNUSUAL
    }
  }

  /**
   * The enumerable properties whose keys are not symbols, as a flat list: atom, address of the
   * value, atom, address, ….
   */
  #slotsOf(object: number): number[] {
    const heap = this.#heap
    const [count, values] = [heap.countProperties(object), heap.word(object + OBJECT.properties)]
    const slots: number[] = []
    this.#spend(count)
    for (let slot = 0; slot < count; slot++) {
      const flags = heap.flagsAt(object, slot)
      const atom = heap.atomAt(object, slot)
      if (atom === DELETED || (flags & ENUMERABLE_VALUE.flags) === 0 || !heap.isNamed(atom))
        continue
      if ((flags & ENUMERABLE_VALUE.mask) !== ENUMERABLE_VALUE.flags) throw UNUSUAL
      slots.push(atom, values + 8 * slot)
    }
    return slots
  }

  #properties(object: number, depth: number): void {
    const slots = this.#slotsOf(object)
    this.#body.byte(TAG.object)
    this.#body.unsigned(slots.length / 2)
    for (let at = 0; at < slots.length; at += 2) {
      this.#body.unsigned(this.#name(slots[at]!))
      this.#value(slots[at + 1]!, depth)
    }
  }

  /**
   * How a property refers to its name: an odd number holds an integer name, and an even one points
   * into the message's table (../values/format.ts).
   */
  #name(atom: number): number {
    if (atom >= INTEGER_ATOM) return 2 * (atom - INTEGER_ATOM) + 1
    const known = this.#atoms.get(atom)
    if (known !== undefined) return known
    const name = this.#heap.nameOf(atom)!
    this.#spend(OBJECT_STEPS, name.length)
    this.#names.text(name)
    this.#atoms.set(atom, 2 * (this.#atoms.size + 1))
    return 2 * this.#atoms.size
  }

  // No value has a hole, so an array is written only up to its first one.
  #elements(array: number, depth: number): void {
    const heap = this.#heap
    const lengthAt = heap.word(array + OBJECT.properties)
    const length =
      heap.word(lengthAt + 4) === TYPE.integer ? heap.word(lengthAt) : Number.POSITIVE_INFINITY
    const items = heap.isDense(array) ? this.#dense(array) : this.#sparse(array)
    if (items.length < length) items.push(HOLE)
    this.#body.byte(TAG.array)
    this.#body.unsigned(items.length)
    for (const item of items) this.#value(item, depth)
  }

  #dense(array: number): number[] {
    const [start, count] = [
      this.#heap.word(array + OBJECT.second),
      this.#heap.word(array + OBJECT.third)
    ]
    const items: number[] = []
    for (let index = 0; index < count; index++) items.push(start + 8 * index)
    return items
  }

  #sparse(array: number): number[] {
    const slots = this.#slotsOf(array)
    const found = new Map<number, number>()
    for (let at = 0; at < slots.length; at += 2)
      found.set(slots[at]! - INTEGER_ATOM, slots[at + 1]!)
    const items: number[] = []
    while (found.has(items.length)) items.push(found.get(items.length)!)
    return items
  }

  // The view gets a buffer of its own, which counts as an object.
  #bytes(object: number): void {
    const heap = this.#heap
    const view = heap.word(object + OBJECT.first)
    const buffer = heap.word(heap.word(view + VIEW.buffer) + OBJECT.first)
    const isDetached = this.#memory[buffer + BUFFER.state] !== 0
    if (isDetached || heap.word(buffer + BUFFER.max) !== FIXED_LENGTH) throw UNUSUAL
    const length = heap.word(object + OBJECT.third)
    this.#objectCount++
    this.#body.uint8ArrayHead(length)
    this.#copy(heap.word(buffer + BUFFER.bytes) + heap.word(view + VIEW.offset), length)
  }
}
