// Finds a JavaScript value's footprint: the 32-bit words of QuickJS's heap that it consists of.
// machine.ts uses it to detect that a handler left the object's state unchanged, without
// serialising the state.
//
// The interpreter's serialiser runs none of the object's code and follows no prototype, so its
// output depends only on the words that it reads. If those words are the same before and after the
// handler, the output is the same too, even if a part was moved and put back, or freed and rebuilt
// in place. The serialiser does not read reference counts or the garbage collector's links.
//
// `Walk` visits the same structures in the same order, and records every word. It supports only
// what the decoder builds: plain objects, dense arrays, dates, maps, sets and primitives. Any other
// value has no footprint, and is serialised and compared instead. The walk also returns the value
// that it read, so that the caller can check it against the original bytes before trusting the
// footprint.
import { setOwn } from '@halley/model'
import { UNUSUAL, unlessUnusual, VALUE_DEPTH, type Value } from '../values/value.ts'
import {
  ATOMS,
  BIGINT,
  BUFFER,
  CLASS,
  DELETED,
  DENSE,
  ENTRY,
  ENUMERABLE_VALUE,
  floatOf,
  INTEGER_ATOM,
  LAST_SPECIAL,
  NAME,
  OBJECT,
  SHAPE,
  TABLE,
  TEXT,
  TYPE,
  VIEW
} from './heap.ts'
import type { Interpreter, Pointer } from './interpreter.ts'

export interface Footprint {
  readonly value: Value
  /** Indices of 32-bit words in linear memory. */
  readonly words: Int32Array
}

/**
 * @param root points to an object
 * @returns undefined if the object holds something that the walk does not support
 */
export function footprint(interpreter: Interpreter, root: Pointer): Footprint | undefined {
  const walk = new Walk(interpreter)
  return unlessUnusual(() => ({ value: walk.value(root, 0), words: Int32Array.from(walk.words) }))
}

class Walk {
  readonly words: number[] = []
  readonly #view: DataView
  readonly #bytes: Buffer
  readonly #atoms: number

  constructor({ instance, runtime }: Interpreter) {
    const { view, memory } = instance
    this.#view = view
    this.#bytes = Buffer.from(memory.buffer)
    this.#atoms = this.#word(runtime + ATOMS)
  }

  /** @param at the address of the value's two words */
  value(at: number, depth: number): Value {
    const low = this.#word(at)
    const type = this.#word(at + 4)
    switch (type) {
      case TYPE.integer:
        return low | 0
      case TYPE.boolean:
        return low !== 0
      case TYPE.null:
        return null
      case TYPE.shortBigint:
        return BigInt(low | 0)
      case TYPE.text:
        return this.#text(low)
      case TYPE.bigint:
        return this.#bigint(low)
      case TYPE.object:
        if (depth >= VALUE_DEPTH) throw UNUSUAL
        return this.#object(low, depth + 1)
      default:
        // The remaining tags at both ends of the range are unsupported, such as those of undefined
        // and of symbols. Any other upper word belongs to a float.
        if (type <= LAST_SPECIAL || type > 0xfffffff0) throw UNUSUAL
        return floatOf(low, type)
    }
  }

  /**
   * Reads a word, and adds it to the footprint. Callers that ignore the result only want it
   * recorded.
   */
  #word(at: number): number {
    this.words.push(at >>> 2)
    return this.#view.getUint32(at, true)
  }

  // Records all words that overlap `length` bytes at `at`.
  #run(at: number, length: number): Buffer {
    for (let word = at >>> 2; 4 * word < at + length; word++) this.words.push(word)
    return this.#bytes.subarray(at, at + length)
  }

  #text(at: number): string {
    const head = this.#word(at + TEXT.length)
    this.#word(at + TEXT.hash)
    const length = head & 0x7fffffff
    return head >>> 31 === 1
      ? this.#run(at + TEXT.units, 2 * length).toString('utf16le')
      : this.#run(at + TEXT.units, length).toString('latin1')
  }

  #bigint(at: number): bigint {
    const count = this.#word(at + BIGINT.length)
    let value = 0n
    for (let limb = count - 1; limb >= 0; limb--) {
      value = (value << 32n) | BigInt(this.#word(at + BIGINT.limbs + 4 * limb))
    }
    return BigInt.asIntN(32 * count, value)
  }

  #object(at: number, depth: number): Value {
    const flags = this.#word(at + OBJECT.flags)
    const shape = this.#word(at + OBJECT.shape)
    const properties = this.#word(at + OBJECT.properties)
    const count = this.#word(shape + SHAPE.count)
    switch (flags >>> 16) {
      case CLASS.object:
        return this.#properties(shape, properties, count, depth)
      case CLASS.array:
        if ((flags & DENSE) === 0) throw UNUSUAL
        return this.#elements(at, properties, depth)
      case CLASS.uint8Array:
        return this.#uint8Array(at)
      case CLASS.date:
        return new Date(this.value(at + OBJECT.first, depth) as number)
      case CLASS.map:
        return new Map(
          this.#links(at).map((link) => [
            this.value(link + ENTRY.key, depth),
            this.value(link + ENTRY.value, depth)
          ])
        )
      case CLASS.set:
        return new Set(this.#links(at).map((link) => this.value(link + ENTRY.key, depth)))
      default:
        throw UNUSUAL
    }
  }

  #properties(shape: number, properties: number, count: number, depth: number): Value {
    const object: Record<string, Value> = {}
    // The hidden fields that are undefined. They keep their place in the order until the end,
    // because a later property of the same name may hold the value.
    let empty: readonly string[] = []
    for (let index = 0; index < count; index++) {
      const flags = this.#word(shape + SHAPE.entries + 8 * index) >>> 26
      const atom = this.#word(shape + SHAPE.entries + 8 * index + 4)
      if (atom === DELETED) continue
      // A hidden field of the state is not enumerable, and its key may be a symbol with its name
      // (../guest/bootstrap/privates.js).
      const isHidden = depth === 1 && (flags & ENUMERABLE_VALUE.mask) === 0
      if (!isHidden && (flags & ENUMERABLE_VALUE.mask) !== ENUMERABLE_VALUE.flags) throw UNUSUAL
      const at = properties + 8 * index
      const name = this.#name(atom, isHidden)
      const isEmpty = isHidden && this.#word(at + 4) === TYPE.undefined
      if (isEmpty) empty = [...empty, name]
      else if (isHidden) empty = empty.filter((other) => other !== name)
      setOwn(object, name, isEmpty ? null : this.value(at, depth))
    }
    for (const name of empty) delete object[name]
    return object
  }

  /** The property name that an atom stands for. An atom is QuickJS's id of an interned string. */
  #name(atom: number, mayBeSymbol: boolean): string {
    if (atom >= INTEGER_ATOM) return String(atom - INTEGER_ATOM)
    const text = this.#word(this.#atoms + 4 * atom)
    // A slot in the table of atoms that is in use holds an aligned pointer.
    if (atom === 0 || text % 4 !== 0) throw UNUSUAL
    if (this.#word(text + TEXT.hash) >>> 30 !== NAME && !mayBeSymbol) throw UNUSUAL
    return this.#text(text)
  }

  #elements(at: number, properties: number, depth: number): Value {
    const elements = this.#word(at + OBJECT.second)
    const count = this.#word(at + OBJECT.third)
    // An array's length is its first property.
    const length = this.#word(properties)
    if (this.#word(properties + 4) !== TYPE.integer || length !== count) throw UNUSUAL
    const items: Value[] = []
    for (let index = 0; index < count; index++) items.push(this.value(elements + 8 * index, depth))
    return items
  }

  /** The addresses of the entries of a Map or a Set, which form a circular list. */
  #links(collection: number): number[] {
    const head = this.#word(collection + OBJECT.first) + TABLE.head
    const links: number[] = []
    for (
      let link = this.#word(head + ENTRY.next);
      link !== head;
      link = this.#word(link + ENTRY.next)
    ) {
      if ((this.#word(link + ENTRY.isDeleted) & 0xff) !== 0) throw UNUSUAL
      links.push(link)
    }
    return links
  }

  #uint8Array(at: number): Value {
    const view = this.#word(at + OBJECT.first)
    this.#word(at + OBJECT.second)
    const length = this.#word(at + OBJECT.third)
    const arrayBuffer = this.#word(view + VIEW.buffer)
    const offset = this.#word(view + VIEW.offset)
    const viewed = this.#word(view + VIEW.length)
    this.#word(view + VIEW.tracks)
    if (this.#word(arrayBuffer + OBJECT.flags) >>> 16 !== CLASS.buffer) throw UNUSUAL
    const buffer = this.#word(arrayBuffer + OBJECT.first)
    const size = this.#word(buffer + BUFFER.length)
    this.#word(buffer + BUFFER.max)
    this.#word(buffer + BUFFER.state)
    if (offset !== 0 || viewed !== length || size !== length) throw UNUSUAL
    return new Uint8Array(this.#run(this.#word(buffer + BUFFER.bytes), length))
  }
}
