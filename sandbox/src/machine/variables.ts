// Finds changes to the static fields and module variables of the author's own files. Each event
// starts from the heap that loading left, so such a change would be discarded. The machine fails
// the event instead.
//
// After loading, `Walk` traverses the heap, starting at the author's functions (functions.ts). It
// follows their properties, which are the static fields, and the variables that they have captured.
// Each object and each captured variable that it reaches is called a holder, and its heap words are
// recorded. After an event, only the recorded words in blocks that were written are compared
// (../wasm/marks.ts). None of the object's code runs, and its instructions stay the same.
//
// Packages and Halley keep caches and counters of their own. So changes are ignored in a variable
// that a package also uses, and in an object with a method of a package or of Halley. They are also
// ignored in weak collections, and in hidden properties such as the `lastIndex` of a regular
// expression.
import { MARKS } from '../wasm/marks.ts'
import { Functions } from './functions.ts'
import {
  BUFFER,
  CLASS,
  DELETED,
  ENTRY,
  type Heap,
  INTEGER_ATOM,
  OBJECT,
  SHAPE,
  TABLE,
  TYPE,
  VIEW
} from './heap.ts'
import type { Interpreter, Pointer } from './interpreter.ts'

/** An object, or the cell of a captured variable. */
interface Holder {
  readonly at: number
  readonly isCell: boolean
  /** The variable or static field that leads to it. For a function, its own name. */
  readonly name: string
}

/** One place in a holder, and the two words of the value in it. */
interface Slot {
  /** The atom of a property. */
  readonly key?: number
  readonly low: number
  readonly high: number
}

type Read = (at: number) => number

/**
 * The holders whose words an event has changed. Their contents may still be the same (`changes`).
 */
export type Suspects = ReadonlySet<Holder>

/** The address of a changed holder, and how an error names the change. */
type Change = Pick<Holder, 'at' | 'name'>

export const NO_SUSPECTS: Suspects = new Set()

// Offsets in this build: a cell's pointer to its value, a generator's state and frame, and the
// parts of that frame.
const CELL_VALUE = 16
const GENERATOR = { state: 0, frame: 4 } as const
const FRAME = { function: 64, values: 72, position: 84, valuesEnd: 96 } as const

/** What a holder and a block take outside the heap, roughly. */
const BYTES = { holder: 128, block: 1_024 } as const

const BLOCK_WORDS = MARKS.blockBytes / 4

/**
 * The recorded words in one block of the memory. For each word: its value after loading, and its
 * holder.
 */
interface Block {
  readonly values: number[]
  readonly holders: (Holder | undefined)[]
}

export class Variables {
  readonly #interpreter: Interpreter
  readonly #blocks: ReadonlyMap<number, Block>
  /**
   * The dirty marks that cover these blocks, and the number of the block that the first mark
   * belongs to.
   */
  readonly #marks: Buffer
  readonly #first: number
  /** The memory that it takes in a cache. */
  readonly bytes: number

  /**
   * Call it before the heap's image is taken, because it adds references.
   * @param self the default export, if it serves as `this`, and otherwise 0
   */
  constructor(interpreter: Interpreter, code: string, self: number) {
    const { holders, blocks } = new Walk(interpreter, code, self)
    this.#interpreter = interpreter
    this.#blocks = blocks
    const numbers = Int32Array.from(blocks.keys()).sort()
    // The marks begin one block early, because a mark also covers the beginning of the next block.
    // Without any blocks, `count` is 0.
    this.#first = (numbers[0] ?? 1) - 1
    const count = (numbers.at(-1) ?? -1) - this.#first + 1
    this.#marks = Buffer.from(interpreter.instance.memory.buffer, MARKS.table + this.#first, count)
    this.bytes = BYTES.holder * holders.length + BYTES.block * blocks.size
  }

  /** Adds to `before` the holders whose words have changed since the heap was last restored. */
  suspects(before: Suspects): Suspects {
    const marks = this.#marks
    const found: Holder[] = []
    for (let at = marks.indexOf(1); at >= 0; at = marks.indexOf(1, at + 1)) {
      this.#compare(this.#first + at, BLOCK_WORDS, found)
      // A mark also covers the beginning of the next block.
      if (marks[at + 1] === 0) this.#compare(this.#first + at + 1, MARKS.beyond / 4, found)
    }
    return found.length === 0 ? before : new Set([...before, ...found])
  }

  /** Adds the holder of each changed word among the first `words` of a block to `found`. */
  #compare(number: number, words: number, found: Holder[]): void {
    const block = this.#blocks.get(number)
    if (block === undefined) return
    const { view } = this.#interpreter.instance
    for (let word = 0; word < words; word++) {
      const holder = block.holders[word]
      const at = (number << MARKS.shift) + 4 * word
      if (holder !== undefined && view.getInt32(at, true) !== block.values[word]) found.push(holder)
    }
  }

  /**
   * The suspects whose contents really differ. The words of a holder also change when, for example,
   * a property is added and deleted again.
   */
  changes(suspects: Suspects): Change[] {
    const { heap } = this.#interpreter
    const loaded: Read = (at) => this.#blocks.get(at >>> MARKS.shift)!.values[wordOf(at)]! >>> 0
    return [...suspects].flatMap((holder) => {
      const { at, isCell, name } = holder
      // A buffer has no slots to compare, so any changed word counts.
      if (!isCell && heap.classOf(at) === CLASS.buffer) return { at, name }
      const slot = firstDifference(
        slotsOf(heap, holder, loaded),
        slotsOf(heap, holder, (at) => heap.word(at))
      )
      return slot === undefined ? [] : { at, name: nameOf(heap, holder, slot) }
    })
  }
}

/**
 * The first change that would be discarded. A changed object that has become a part of what is
 * stored does not count: it is a default value, as after `this.settings = DEFAULTS`.
 * @param stored the values that the event stores
 */
export function firstDiscarded(
  heap: Heap,
  changes: readonly Change[],
  stored: readonly Pointer[]
): Change | undefined {
  const objects = new Set(stored.map((value) => heap.objectAt(value)).filter(Boolean))
  // The private fields of a class are under symbols, and so in no slot.
  for (const at of [...objects])
    for (const { name, value } of heap.propertiesOf(at))
      if (name === undefined && value !== 0 && heap.objectAt(value) !== 0)
        objects.add(heap.objectAt(value))
  // The loop also visits the objects that it adds.
  for (const at of objects)
    for (const { low, high } of slotsOf(heap, { at, isCell: false }, (at) => heap.word(at)))
      if (high === TYPE.object) objects.add(low)
  return changes.find(({ at }) => !objects.has(at))
}

/** Collects the holders that the author's functions lead to, and records their words. */
class Walk {
  readonly holders: Holder[] = []
  readonly blocks = new Map<number, Block>()
  readonly #interpreter: Interpreter
  readonly #heap: Heap
  readonly #functions: Functions
  /** The objects and cells that were met, or are to be left out. */
  readonly #met: Set<number>
  /** By object: whether it has or inherits a method that the author did not write. */
  readonly #isForeign = new Map<number, boolean>()

  constructor(interpreter: Interpreter, code: string, self: number) {
    const functions = new Functions(interpreter, code)
    this.#interpreter = interpreter
    this.#heap = interpreter.heap
    this.#functions = functions
    this.#met = new Set([0, self])
    const byWriter = Object.groupBy(functions.all(), (one) => functions.writerOf(one)!)
    // A file that is imported with `import()` sets its variables in the event that first needs it.
    const pending = (byWriter.author ?? []).filter((one) =>
      FILE_NAME.test(this.#heap.nameOfFunction(one))
    )
    for (const one of [...(byWriter.package ?? []), ...pending])
      for (const { cell } of functions.capturedBy(one)) this.#met.add(cell)
    for (const one of byWriter.author ?? []) this.#addObject(one, '')
    // The loop also visits the holders that it adds.
    for (const holder of this.holders) this.#visit(holder)
  }

  #visit(holder: Holder): void {
    const heap = this.#heap
    const record: Read = (at) => {
      const { values, holders } = this.blocks.getOrInsertComputed(at >>> MARKS.shift, newBlock)
      const word = heap.word(at)
      values[wordOf(at)] = word | 0
      holders[wordOf(at)] = holder
      return word
    }
    // Each word is recorded for only one holder, so a shape that several objects share must never
    // change in place. An extra reference ensures that: QuickJS copies a shape with several
    // references before it changes it.
    const shape = holder.isCell ? 0 : heap.word(holder.at + OBJECT.shape)
    if (shape !== 0 && heap.isShared(shape)) this.#pin(shape)
    for (const slot of slotsOf(heap, holder, record)) {
      if (slot.key !== undefined) this.#pin(heap.stringOfAtom(slot.key))
      // Only a value whose tag is TYPE.bigint or higher is a pointer.
      if (slot.high < TYPE.bigint) continue
      this.#pin(slot.low)
      if (slot.high === TYPE.object) this.#addObject(slot.low, nameOf(heap, holder, slot))
    }
    if (!isFunction(heap, holder)) return
    for (const { cell, name } of this.#functions.capturedBy(holder.at))
      this.#add({ at: cell, isCell: true, name: heap.labelOf(name) })
  }

  #addObject(object: number, name: string): void {
    if (this.#met.has(object)) return
    const heap = this.#heap
    const writer = this.#functions.writerOf(object)
    // `writer` is undefined unless the object is a JavaScript function. An object or a function
    // that belongs to a package or to Halley is marked as met, and so is never visited.
    if (writer === undefined ? !this.#isAuthors(object) : FOREIGN.includes(writer))
      this.#met.add(object)
    else
      this.#add({
        at: object,
        isCell: false,
        name: (writer && heap.nameOfFunction(object)) || name
      })
  }

  #add(holder: Holder): void {
    if (this.#met.has(holder.at)) return
    this.#met.add(holder.at)
    this.#pin(holder.at)
    this.holders.push(holder)
  }

  /**
   * Adds a reference, so that no event frees the memory and puts another value at the same address.
   * The count is the first word.
   */
  #pin(at: number): void {
    if (at !== 0) this.#interpreter.instance.setWord(at, this.#heap.word(at) + 1)
  }

  /** Whether an object that is no JavaScript function counts as the author's, and so is watched. */
  #isAuthors(object: number): boolean {
    const heap = this.#heap
    const kind = heap.classOf(object)
    // A bound function belongs to the writer of its target, and a proxy to that of its handler.
    if (kind === CLASS.bound)
      return !FOREIGN.includes(
        this.#functions.writerOf(heap.objectAt(heap.word(object + OBJECT.first)))
      )
    if (kind === CLASS.proxy)
      return !this.#inheritsForeign(heap.objectAt(heap.word(object + OBJECT.first) + 8))
    if (kind === CLASS.generator) {
      const frame = heap.word(heap.word(object + OBJECT.first) + GENERATOR.frame)
      return (
        frame !== 0 && this.#functions.writerOf(heap.objectAt(frame + FRAME.function)) === 'author'
      )
    }
    return !this.#inheritsForeign(object)
  }

  #inheritsForeign(object: number): boolean {
    const heap = this.#heap
    // A loop, because the chain of prototypes may be longer than the stack is deep.
    const chain: number[] = []
    for (let at = object; at !== 0 && !this.#isForeign.has(at); at = heap.prototypeOf(at))
      chain.push(at)
    for (const at of chain.reverse()) this.#isForeign.set(at, this.#hasForeignMethod(at))
    return this.#isForeign.get(object) === true
  }

  /** `#isForeign` must already have the answer for the object's prototype. */
  #hasForeignMethod(object: number): boolean {
    const heap = this.#heap
    const methods = heap.methodsOf(object)
    // Polyfills add methods to the prototypes of built-in classes, whose instances are the author's
    // all the same.
    if (methods.some(({ at, isConstructor }) => isConstructor && heap.classOf(at) === CLASS.native))
      return false
    if (this.#isForeign.get(heap.prototypeOf(object))) return true
    return methods.some(({ at }) => FOREIGN.includes(this.#functions.writerOf(at)))
  }
}

function newBlock(): Block {
  return { values: Array(BLOCK_WORDS).fill(0), holders: Array(BLOCK_WORDS).fill(undefined) }
}

/** The bundler names the function with a file's top level after that file. */
const FILE_NAME = /\.(?:[cm]?[jt]sx?|json)$/

const FOREIGN: readonly (string | undefined)[] = ['package', 'halley']

function isFunction(heap: Heap, { at, isCell }: Holder): boolean {
  return !isCell && CLASS.functions.includes(heap.classOf(at))
}

/** How an error names a slot: by its variable, or as `Class.field`. */
function nameOf(heap: Heap, holder: Holder, { key }: Slot): string {
  return key !== undefined && isFunction(heap, holder)
    ? `${holder.name}.${heap.labelOf(key)}`
    : holder.name
}

function firstDifference(before: readonly Slot[], after: readonly Slot[]): Slot | undefined {
  const differs = ({ key, low, high }: Slot, index: number): boolean => {
    const other = after[index]
    return other === undefined || key !== other.key || low !== other.low || high !== other.high
  }
  return before.find(differs) ?? after[before.length]
}

/** The index of a word in its block. */
function wordOf(at: number): number {
  return (at >>> 2) % BLOCK_WORDS
}

/**
 * The contents of a holder. All words that can change are fetched through `read`, so equal words
 * mean equal contents.
 */
function slotsOf(heap: Heap, { at, isCell }: Omit<Holder, 'name'>, read: Read): Slot[] {
  if (isCell) return [valueAt(read(at + CELL_VALUE), read)]
  const slots = internalSlotsOf(heap, at, read)
  const shape = read(at + OBJECT.shape)
  const properties = read(at + OBJECT.properties)
  for (let index = 0, count = read(shape + SHAPE.count); index < count; index++) {
    const entry = shape + SHAPE.entries + 8 * index
    const key = read(entry + 4)
    if (key !== DELETED && heap.isField(key, read(entry) >>> 26))
      slots.push({ key, ...valueAt(properties + 8 * index, read) })
  }
  return slots
}

/** What an object holds besides its properties. */
function internalSlotsOf(heap: Heap, object: number, read: Read): Slot[] {
  const kind = heap.classOf(object)
  const first = object + OBJECT.first
  if (kind >= CLASS.firstView && kind <= CLASS.lastView)
    return [{ low: read(read(first) + VIEW.buffer), high: TYPE.object }]
  switch (kind) {
    case CLASS.array:
      // An array that is not dense has its elements among the properties. Freezing moves them
      // there, which is no change, so they have the same keys here.
      return valuesAt(read(object + OBJECT.second), read(object + OBJECT.third), read).map(
        (slot, index) => ({ key: INTEGER_ATOM + index, ...slot })
      )
    case CLASS.date:
      return [valueAt(first, read)]
    case CLASS.map:
    case CLASS.set:
      return entriesAt(read(first) + TABLE.head, read)
    case CLASS.buffer: {
      const buffer = read(first)
      const bytes = read(buffer + BUFFER.bytes)
      // Its bytes are only recorded: any changed word is a change.
      for (let at = bytes, end = bytes + read(buffer + BUFFER.length); at < end; at += 4) read(at)
      return []
    }
    // Both begin with two values: a target, and `this` or a handler.
    case CLASS.bound:
    case CLASS.proxy:
      return valuesAt(read(first), 2, read)
    case CLASS.generator:
      return generatorAt(read(first), read)
    default:
      return []
  }
}

function entriesAt(head: number, read: Read): Slot[] {
  const slots: Slot[] = []
  for (let link = read(head + ENTRY.next); link !== head; link = read(link + ENTRY.next))
    if ((read(link + ENTRY.isDeleted) & 0xff) === 0)
      slots.push(...valuesAt(link + ENTRY.key, 2, read))
  return slots
}

/** A generator's state, its position, and its arguments, variables and operands. */
function generatorAt(generator: number, read: Read): Slot[] {
  const state = rawAt(generator + GENERATOR.state, read)
  const frame = read(generator + GENERATOR.frame)
  if (frame === 0) return [state]
  const values = read(frame + FRAME.values)
  const count = (read(frame + FRAME.valuesEnd) - values) / 8
  return [state, rawAt(frame + FRAME.position, read), ...valuesAt(values, count, read)]
}

function valueAt(at: number, read: Read): Slot {
  return { low: read(at), high: read(at + 4) }
}

function valuesAt(at: number, length: number, read: Read): Slot[] {
  return Array.from({ length }, (_, index) => valueAt(at + 8 * index, read))
}

/** A word of the interpreter's own, as if it were an integer. */
function rawAt(at: number, read: Read): Slot {
  return { low: read(at), high: TYPE.integer }
}
