// Heap images: what the linear memory holds, and the globals, at a moment when nothing is running.
//
//   0            data             stack                              heap
//   |------------|................|---------------------------|.....|
//   static data, C stack (5 MiB, zero at rest)                 ^ heapTop
//
// An image is kept as the pieces in which it differs from its parent: an object's code differs from the empty interpreter in a few
// kilobytes of some 200, a state in the heap of its code, or a suspended handler, in what it touched. At the root stands the base, the
// empty interpreter's memory in full.
//
// One image at a time is written out, in `#active`. Restoring copies from there the blocks of memory that were written since, about 10 KB
// after a short handler: marks tell which (wasm/marks.ts). Writing out another image undoes the pieces of the one before, puts in its own,
// and marks both.
//
// After a trap a mark may be missing. So if the last run did not end in an orderly way, everything is copied: the static data, and the
// heap up to the highest chunk that was handed out. The stack is always cleared down to its lowest pointer. So every invocation starts
// from the same bytes, whatever ran before.
import { MARKS, markWritten } from '../wasm/marks.ts'
import type { Instance } from './instance.ts'

export interface HeapImage {
  /** What it differs from; the base when undefined. */
  readonly parent: HeapImage | undefined
  /** Pairs of where a piece starts and ends. */
  readonly places: Uint32Array
  /** The pieces' bytes, one behind the other. */
  readonly pieces: Uint8Array
  /** Bytes that the allocator holds. */
  readonly memory: number
  readonly heapTop: number
  /** What keeping it costs. */
  readonly bytes: number
}

/** The C stack's size is a property of the build: it lies between the static data and the resting stack pointer. */
const STACK_BYTES = 5 * 1024 * 1024

/** Functions that call none may use this much below the stack pointer without moving it. */
const RED_ZONE = 128

/** The allocator's header of the free space behind the highest chunk. */
const MARGIN = 64

/**
 * Pieces start and end at multiples of this. With 64 bytes a greeting's image takes 6.9 KB, with 256 it takes 13 KB, with
 * 1,024 it takes 28 KB; finer than 64 saves little and makes more pieces.
 */
const PIECE_BYTES = 64

/** Marked blocks are copied together if no more than this is between them: a copy costs as much as a few kilobytes of it. */
const GAP_BYTES = 2048

/** What the objects of an image cost beside its bytes. */
const OVERHEAD_BYTES = 512

export class Images {
  /** The empty interpreter. */
  readonly base: HeapImage
  /** Where the stack rests, which is where the heap starts. */
  readonly resting: number
  readonly #instance: Instance
  readonly #words: Int32Array
  /** Four marks each. */
  readonly #marks: Int32Array
  /** Where the static data ends, and the stack starts. */
  readonly #dataEnd: number
  /** The memory of the base up to its last chunk, and that of the image that was restored last. Pages of zeros take no room. */
  readonly #baseBytes: Uint8Array
  readonly #active: Buffer
  readonly #activeWords: Int32Array
  #image: HeapImage
  /** Whether everything that was written since the last restoring is marked. */
  #isMarked = false
  #highest = 0

  /** Takes the resting instance as the base of all images. */
  constructor(instance: Instance) {
    const { memory, meters, stackPointer } = instance
    this.#instance = instance
    this.#words = new Int32Array(memory.buffer)
    this.#marks = new Int32Array(memory.buffer, MARKS.table, groupOf(memory.length))
    this.resting = stackPointer.value
    this.#dataEnd = this.resting - STACK_BYTES
    this.clearStack()
    this.#marks.fill(0)
    const heapTop = meters.heapTop.value
    const written = [memory.subarray(0, this.#dataEnd), memory.subarray(this.resting, heapTop + MARGIN)]
    this.#baseBytes = new Uint8Array(heapTop + MARGIN)
    this.#active = Buffer.from(new ArrayBuffer(memory.length))
    this.#activeWords = new Int32Array(this.#active.buffer)
    for (const part of written) {
      this.#baseBytes.set(part, part.byteOffset)
      this.#active.set(part, part.byteOffset)
    }
    this.base = {
      parent: undefined,
      places: new Uint32Array(),
      pieces: new Uint8Array(),
      memory: meters.memory.value,
      heapTop,
      bytes: written.reduce((sum, { length }) => sum + length, 0)
    }
    this.#image = this.base
  }

  /** Bytes of the linear memory that were used so far. */
  get touched(): number {
    return Math.max(this.#highest, this.#instance.meters.heapTop.value)
  }

  /** Makes the instance's memory what it was when the image was taken. */
  restore(image: HeapImage): void {
    const { meters, stackPointer } = this.#instance
    this.#write(image)
    this.clearStack()
    const top = Math.max(meters.heapTop.value, image.heapTop) + MARGIN
    this.#highest = Math.max(this.#highest, top)
    if (this.#isMarked && !this.#isTableWritten()) this.#copyMarked(top)
    else this.#copyAll(top)
    this.#isMarked = false
    stackPointer.value = this.resting
    meters.heapTop.value = image.heapTop
    meters.memory.value = image.memory
    meters.memoryPeak.value = image.memory
    meters.memoryRefused.value = 0
  }

  /** What ran since the last restoring has ended in an orderly way: nothing in it trapped. */
  ended(): void {
    this.#isMarked = true
  }

  /**
   * Takes an image of the resting instance, as what it differs in from `parent`, and clears the stack.
   *
   * @param parent the image that was restored last, or one that it builds on
   */
  capture(parent: HeapImage): HeapImage {
    const { meters } = this.#instance
    this.#write(parent)
    this.clearStack()
    const heapTop = meters.heapTop.value
    const places = new Uint32Array(this.#differences(heapTop + MARGIN))
    const pieces = this.#cut(places)
    const bytes = pieces.length + places.byteLength + OVERHEAD_BYTES
    return { parent, places, pieces, memory: meters.memory.value, heapTop, bytes }
  }

  /** Zeroes what was written below the resting stack pointer. */
  clearStack(): void {
    const { memory, meters } = this.#instance
    const { resting } = this
    const low = Math.min(meters.stackLow.value >>> 0, resting) - RED_ZONE
    memory.fill(0, low, resting)
    memory.fill(0, markOf(low), markOf(resting))
    meters.stackLow.value = resting
  }

  /** Do all these words of the heap hold what they hold in the image that was restored last? */
  unchanged(words: Int32Array): boolean {
    const memory = this.#words
    const active = this.#activeWords
    for (let index = 0; index < words.length; index++) {
      const word = words[index]!
      if (memory[word] !== active[word]) return false
    }
    return true
  }

  #copyAll(top: number): void {
    const { memory } = this.#instance
    memory.set(this.#active.subarray(0, this.#dataEnd))
    memory.set(this.#active.subarray(this.resting, top), this.resting)
    this.#marks.fill(0)
  }

  #copyMarked(top: number): void {
    const { memory } = this.#instance
    const runs = this.#markedRuns(top)
    for (let index = 0; index < runs.length; index += 2) {
      const start = runs[index]!
      // Unlike `set`, this needs no view of its own for each piece.
      this.#active.copy(memory, start, start, runs[index + 1])
    }
    const marks = this.#marks
    marks.fill(0, 0, groupOf(this.#dataEnd) + 1)
    marks.fill(0, groupOf(this.resting), groupOf(top) + 1)
  }

  /** Where marked blocks lie together, as pairs of start and end, in order. */
  #markedRuns(top: number): number[] {
    const runs: number[] = []
    this.#addRuns(runs, 0, this.#dataEnd)
    this.#addRuns(runs, this.resting, top)
    return runs
  }

  #addRuns(runs: number[], from: number, to: number): void {
    const { memory } = this.#instance
    const marks = this.#marks
    const last = groupOf(to)
    for (let group = groupOf(from); group <= last; group++) {
      if (marks[group] === 0) continue
      for (let block = 4 * group; block < 4 * group + 4; block++) {
        if (memory[MARKS.table + block] === 0) continue
        const start = block << MARKS.shift
        const end = start + MARKS.blockBytes + MARKS.beyond
        if (runs.length > 0 && runs[runs.length - 1]! + GAP_BYTES >= start) runs[runs.length - 1] = end
        else runs.push(start, end)
      }
    }
  }

  /** Whether a program wrote into the table of marks, which only a flaw of the interpreter can let it do. */
  #isTableWritten(): boolean {
    const marks = this.#marks
    const end = groupOf(MARKS.table + marks.byteLength)
    for (let group = groupOf(MARKS.table); group < end; group++) if (marks[group] !== 0) return true
    return false
  }

  // Writes an image out in `#active`, and marks where it differs from the one before.
  #write(image: HeapImage): void {
    if (image === this.#image) return
    const { memory } = this.#instance
    for (let layer: HeapImage | undefined = this.#image; layer !== undefined; layer = layer.parent) {
      const { places } = layer
      for (let index = 0; index < places.length; index += 2) {
        const [start, end] = [places[index]!, places[index + 1]!]
        this.#active.set(this.#baseBytes.subarray(start, end), start)
        if (end > this.#baseBytes.length) this.#active.fill(0, Math.max(start, this.#baseBytes.length), end)
        markWritten(memory, start, end - start)
      }
    }
    this.#lay(image)
    this.#image = image
  }

  #lay({ parent, places, pieces }: HeapImage): void {
    if (parent !== undefined) this.#lay(parent)
    for (let index = 0, at = 0; index < places.length; index += 2) {
      const start = places[index]!
      const length = places[index + 1]! - start
      this.#active.set(pieces.subarray(at, at + length), start)
      markWritten(this.#instance.memory, start, length)
      at += length
    }
  }

  // Where the memory differs from `#active`, as pairs of start and end.
  #differences(top: number): number[] {
    const found: number[] = []
    const runs = this.#markedRuns(top)
    for (let index = 0; index < runs.length; index += 2) {
      for (let piece = runs[index]!; piece < runs[index + 1]!; piece += PIECE_BYTES) {
        const end = piece + PIECE_BYTES
        let word = piece / 4
        while (4 * word < end && this.#words[word] === this.#activeWords[word]) word++
        if (4 * word === end) continue
        if (found.at(-1) === piece) found[found.length - 1] = end
        else found.push(piece, end)
      }
    }
    return found
  }

  #cut(places: Uint32Array): Uint8Array {
    const parts: Uint8Array[] = []
    for (let index = 0; index < places.length; index += 2)
      parts.push(this.#instance.memory.subarray(places[index]!, places[index + 1]!))
    // A buffer of its own, not a part of the shared pool.
    return new Uint8Array(Buffer.concat(parts))
  }
}

/** Four marks are read at once: the group of an address. */
function groupOf(address: number): number {
  return address >>> (MARKS.shift + 2)
}

/** Where the mark of an address is. */
function markOf(address: number): number {
  return MARKS.table + (address >>> MARKS.shift)
}
