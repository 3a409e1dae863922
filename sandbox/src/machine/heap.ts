// The layout of QuickJS's heap in the pinned build (../wasm/layout.ts), and a reader of it. Reading
// runs none of the object's code. QuickJS's terms: an atom is the id of an interned property name,
// a shape lists an object's property names and flags, and a rope is a string whose pieces are not
// joined yet.

// The upper word of a value is its type tag. All other upper words belong to floats, which are
// shifted so that none collides with a tag.
export const TYPE = {
  bigint: 0xfffffff7,
  text: 0xfffffff9,
  rope: 0xfffffffa,
  object: 0xffffffff,
  integer: 0,
  boolean: 1,
  null: 2,
  undefined: 3,
  shortBigint: 7
} as const
const FLOAT_SHIFT = 0x8007fff6
/** The highest of the small type tags. */
export const LAST_SPECIAL = 8

const scratch = new DataView(new ArrayBuffer(8))

/** The float that a value's two words hold. */
export function floatOf(low: number, high: number): number {
  scratch.setUint32(0, low, true)
  scratch.setUint32(4, high - FLOAT_SHIFT, true)
  return scratch.getFloat64(0, true)
}

// Offsets in this build's structures. `first`, `second` and `third` depend on the object's class. A
// dense array has the address of its elements in `second`, and their count in `third`. `first`
// holds a Date's time, or points to the TABLE of a Map or a Set, a typed array's VIEW, or a BUFFER.
export const OBJECT = {
  flags: 4,
  shape: 20,
  properties: 24,
  first: 32,
  second: 36,
  third: 40
} as const
export const SHAPE = { count: 32, prototype: 44, entries: 48 } as const
export const TEXT = { length: 4, hash: 8, units: 16 } as const
export const BIGINT = { length: 4, limbs: 8 } as const
export const VIEW = { buffer: 12, offset: 16, length: 20, tracks: 24 } as const
export const BUFFER = { length: 0, max: 4, state: 8, bytes: 12 } as const
export const ROPE = { length: 4, left: 16, right: 24 } as const
/**
 * The entries of a Map or a Set form a circular list, whose head is in the table. An entry's
 * offsets count from its link.
 */
export const TABLE = { head: 4 } as const
export const ENTRY = { isDeleted: -4, next: 4, key: 16, value: 24 } as const
/** The offset of the pointer to the table of atoms, in the runtime. */
export const ATOMS = 56

export const CLASS = {
  object: 1,
  array: 2,
  date: 10,
  /** A built-in function. */
  native: 12,
  /**
   * The functions that are written in JavaScript: ordinary ones, generators, and the async forms of
   * both.
   */
  functions: [13, 16, 54, 58] as readonly number[],
  bound: 14,
  buffer: 19,
  /** The typed arrays and DataView lie in this range. */
  firstView: 21,
  lastView: 33,
  uint8Array: 23,
  map: 35,
  set: 36,
  generator: 48,
  proxy: 50
} as const

/** An object flag: the elements are contiguous. */
export const DENSE = 0x800

/**
 * Property flags, in the upper six bits: enumerable, and a value rather than an accessor or a
 * reference.
 */
export const ENUMERABLE_VALUE = { mask: 0x3c, flags: 0x04 } as const

/**
 * INTEGER_ATOM marks an atom that represents an integer. Other atoms refer to a string, in which
 * NAME marks a name rather than a symbol.
 */
export const INTEGER_ATOM = 0x80000000
export const NAME = 1

/** The atom that replaces a deleted property. */
export const DELETED = 0

/** The property flags that mark an accessor or a reference. */
const NOT_A_VALUE = 0x30
const ACCESSOR = 0x10

/** Names in messages are cut at this length. */
const LABEL_CHARACTERS = 64

/** The hash and the type of the atom of a `#private` name. */
const PRIVATE = 0xffffffff

export interface Property {
  /** Undefined for a symbol or a private name. */
  readonly name: string | undefined
  /** Whether it is a private field, or the brand by which private methods know their instances. */
  readonly isPrivate: boolean
  readonly isPrivateField: boolean
  /** Whether the serialiser writes it. */
  readonly isData: boolean
  /** The address of its value, or 0 for an accessor. */
  readonly value: number
}

/**
 * Reads values from the heap. In parameters, `object` is the address of an object, and `at` the
 * address of a value's two words. 0 stands for none.
 */
export class Heap {
  readonly #view: DataView
  readonly #bytes: Buffer
  readonly #runtime: number

  constructor(view: DataView<ArrayBuffer>, runtime: number) {
    this.#view = view
    this.#bytes = Buffer.from(view.buffer)
    this.#runtime = runtime
  }

  /** The address of the object that the value refers to, or 0 if the value is no object. */
  objectAt(at: number): number {
    return at !== 0 && this.word(at + 4) === TYPE.object ? this.word(at) : 0
  }

  /** Undefined unless the value is a string in one piece. */
  textAt(at: number): string | undefined {
    return at !== 0 && this.word(at + 4) === TYPE.text ? this.#text(this.word(at)) : undefined
  }

  classOf(object: number): number {
    return this.word(object + OBJECT.flags) >>> 16
  }

  /** The addresses of the members of a Set, or of a Map's keys and values, alternating. */
  itemsOf(collection: number): number[] {
    const isMap = this.classOf(collection) === CLASS.map
    const head = this.word(collection + OBJECT.first) + TABLE.head
    const items: number[] = []
    for (
      let link = this.word(head + ENTRY.next);
      link !== head;
      link = this.word(link + ENTRY.next)
    ) {
      // A deleted entry stays in the list while an iterator points to it.
      if (this.#bytes[link + ENTRY.isDeleted] !== 0) continue
      items.push(link + ENTRY.key)
      if (isMap) items.push(link + ENTRY.value)
    }
    return items
  }

  isArray(object: number): boolean {
    return this.classOf(object) === CLASS.array
  }

  /** Whether the object is an array or an ordinary object. */
  isContainer(object: number): boolean {
    return this.classOf(object) === CLASS.object || this.isArray(object)
  }

  /** Whether the object has several references. Their count is its first word. */
  isShared(object: number): boolean {
    return this.word(object) > 1
  }

  prototypeOf(object: number): number {
    return this.word(this.word(object + OBJECT.shape) + SHAPE.prototype)
  }

  /** The number of slots for named properties, including deleted ones. */
  countProperties(object: number): number {
    return this.word(this.word(object + OBJECT.shape) + SHAPE.count)
  }

  /** The number of a container's slots, each of which may hold a part of its value. */
  countParts(object: number): number {
    return this.isDense(object) ? this.word(object + OBJECT.third) : this.countProperties(object)
  }

  /** The address of the value in a slot. 0 if the serialiser would skip that slot. */
  part(object: number, slot: number): number {
    if (this.isDense(object))
      return slot < this.countParts(object) ? this.word(object + OBJECT.second) + 8 * slot : 0
    const atom = this.atomAt(object, slot)
    // The serialiser writes integer keys, and names unless the object is an array. It skips
    // symbols.
    const isNamed =
      atom >= INTEGER_ATOM || (atom !== DELETED && !this.isArray(object) && this.#isName(atom))
    return isNamed &&
      (this.flagsAt(object, slot) & ENUMERABLE_VALUE.mask) === ENUMERABLE_VALUE.flags
      ? this.word(object + OBJECT.properties) + 8 * slot
      : 0
  }

  /** The slot as a piece of a path for error messages: `.name` or `[3]`. */
  stepTo(object: number, slot: number): string {
    if (this.isDense(object)) return `[${slot}]`
    const name = this.nameOf(this.atomAt(object, slot))?.toWellFormed()
    return this.isArray(object) ? `[${name}]` : `.${name}`
  }

  /** The own properties of any object, without the elements of a dense array. */
  propertiesOf(object: number): Property[] {
    const properties: Property[] = []
    const count = this.countProperties(object)
    for (let slot = 0; slot < count; slot++) {
      const [atom, flags] = [this.atomAt(object, slot), this.flagsAt(object, slot)]
      if (atom === DELETED) continue
      const name = this.nameOf(atom)
      properties.push({
        name,
        isPrivate: this.#isPrivate(atom),
        isPrivateField: this.#isPrivateField(atom),
        isData: name !== undefined && (flags & ENUMERABLE_VALUE.mask) === ENUMERABLE_VALUE.flags,
        value: (flags & NOT_A_VALUE) === 0 ? this.word(object + OBJECT.properties) + 8 * slot : 0
      })
    }
    return properties
  }

  /** Whether a property is a field: an enumerable value with a name, or a private one. */
  isField(atom: number, flags: number): boolean {
    const isEnumerable = (flags & ENUMERABLE_VALUE.mask) === ENUMERABLE_VALUE.flags
    return this.isNamed(atom) ? isEnumerable : this.#isPrivateField(atom)
  }

  /** The objects that may be methods: those in the object's own properties, and its getters. */
  methodsOf(object: number): { at: number; isConstructor: boolean }[] {
    const methods = []
    for (let slot = 0; slot < this.countProperties(object); slot++) {
      const value = this.word(object + OBJECT.properties) + 8 * slot
      const kind = this.flagsAt(object, slot) & NOT_A_VALUE
      // An accessor's slot begins with the address of its getter. Flags of 0 mark an ordinary
      // value, and any other kind of slot has no method.
      const at = kind === ACCESSOR ? this.word(value) : this.objectAt(kind === 0 ? value : 0)
      if (at !== 0 && !this.isContainer(at))
        methods.push({ at, isConstructor: this.#isKey(object, slot, 'constructor') })
    }
    return methods
  }

  /** The name of a function or a class, for messages. Empty if it has none. */
  nameOfFunction(object: number): string {
    for (let slot = 0; slot < this.countProperties(object); slot++) {
      if (!this.#isKey(object, slot, 'name') || (this.flagsAt(object, slot) & NOT_A_VALUE) !== 0)
        continue
      const value = this.word(object + OBJECT.properties) + 8 * slot
      if (this.word(value + 4) === TYPE.text) return this.#label(this.word(value))
    }
    return ''
  }

  /** The text of any atom, for messages. */
  labelOf(atom: number): string {
    return atom >= INTEGER_ATOM ? String(atom - INTEGER_ATOM) : this.#label(this.#textOf(atom))
  }

  /** The address of an atom's string, or 0 for an integer. */
  stringOfAtom(atom: number): number {
    return atom >= INTEGER_ATOM ? 0 : this.#textOf(atom)
  }

  word(at: number): number {
    return this.#view.getUint32(at, true)
  }

  isDense(object: number): boolean {
    return this.isArray(object) && (this.word(object + OBJECT.flags) & DENSE) !== 0
  }

  flagsAt(object: number, slot: number): number {
    return this.word(this.word(object + OBJECT.shape) + SHAPE.entries + 8 * slot) >>> 26
  }

  atomAt(object: number, slot: number): number {
    return this.word(this.word(object + OBJECT.shape) + SHAPE.entries + 8 * slot + 4)
  }

  #textOf(atom: number): number {
    return this.word(this.word(this.#runtime + ATOMS) + 4 * atom)
  }

  #isKey(object: number, slot: number, name: string): boolean {
    const atom = this.atomAt(object, slot)
    return atom !== DELETED && this.isNamed(atom) && this.labelOf(atom) === name
  }

  #isPrivate(atom: number): boolean {
    return atom < INTEGER_ATOM && this.word(this.#textOf(atom) + TEXT.hash) === PRIVATE
  }

  #isPrivateField(atom: number): boolean {
    return this.#isPrivate(atom) && this.#text(this.#textOf(atom), 1) === '#'
  }

  #isName(atom: number): boolean {
    return this.word(this.#textOf(atom) + TEXT.hash) >>> 30 === NAME
  }

  /** Whether the atom is an integer or a name, and not a symbol. */
  isNamed(atom: number): boolean {
    return atom >= INTEGER_ATOM || this.#isName(atom)
  }

  /** Undefined for a symbol or a private name. */
  nameOf(atom: number): string | undefined {
    if (atom >= INTEGER_ATOM) return String(atom - INTEGER_ATOM)
    return this.#isName(atom) ? this.#text(this.#textOf(atom)) : undefined
  }

  #label(text: number): string {
    return this.#text(text, LABEL_CHARACTERS).toWellFormed()
  }

  #text(text: number, maxLength = 0x7fffffff): string {
    const head = this.word(text + TEXT.length)
    const [start, length] = [text + TEXT.units, Math.min(head & 0x7fffffff, maxLength)]
    return head >>> 31 === 1
      ? this.#bytes.toString('utf16le', start, start + 2 * length)
      : this.#bytes.toString('latin1', start, start + length)
  }
}
