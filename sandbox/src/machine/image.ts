// Heap images: snapshots of the QuickJS interpreter's WebAssembly memory and globals, taken while
// nothing is running. Restoring an image gives each handler a clean heap with its code already
// loaded.
//
//   0            data             stack                              heap
//   |------------|................|---------------------------|.....|
//   static data, C stack (5 MiB, zero at rest)                 ^ heapTop
//
// An image is stored as a diff against its parent. An object's code differs from the empty
// interpreter in a few of about 200 kilobytes. A state or a suspended handler differs from its
// code's image in the memory that it touched. The root is the base image: the empty interpreter's
// memory in full.
//
// One image at a time is materialised, in `#active`. Restoring it copies back only the dirty blocks
// (wasm/marks.ts), about 10 KB after a short handler. Switching images reverts the old diff,
// applies the new one, and marks both as dirty. Between images of one program the program's own
// diff stays, since with a library it has megabytes.
//
// After a trap a dirty mark may be missing, so everything is copied: the static data, and the heap
// up to the highest allocated chunk. The stack is always cleared down to its lowest pointer. So
// every invocation starts from the same bytes, whatever ran before.
import { MARKS, markWritten } from '../wasm/marks.ts'
import type { Instance } from './instance.ts'

export interface HeapImage {
  /** The image that this one is a diff against. Undefined means the base. */
  readonly parent: HeapImage | undefined
  /** The start and end offset of each piece of the diff. */
  readonly places: Uint32Array
  /** The pieces' bytes, concatenated. */
  readonly pieces: Buffer
  /** Bytes that the allocator holds. */
  readonly memory: number
  readonly heapTop: number
  /** The memory that the image takes in a cache. */
  readonly bytes: number
}

/**
 * The C stack's size is a property of the build: it lies between the static data and the resting
 * stack pointer.
 */
const STACK_BYTES = 5 * 1024 * 1024

/** Leaf functions may use this many bytes below the stack pointer without moving it. */
const RED_ZONE = 128

/** The allocator's header for the free space after the highest chunk. */
export const MARGIN = 64

/**
 * Pieces start and end at multiples of this. With 64 bytes a greeting's image takes 6.9 KB, with
 * 256 it takes 13 KB, with 1,024 it takes 28 KB; finer than 64 saves little and makes more pieces.
 */
const PIECE_BYTES = 64

/**
 * Dirty blocks at most this far apart are copied together, because the overhead of a copy equals a
 * few kilobytes of copying.
 */
const GAP_BYTES = 2048

/** The overhead of an image's JavaScript objects. */
const OVERHEAD_BYTES = 512

export class Images {
  /** The empty interpreter. */
  readonly base: HeapImage
  /** The idle stack pointer, which is also where the heap starts. */
  readonly resting: number
  readonly #instance: Instance
  readonly #words: Int32Array
  /** The dirty marks (../wasm/marks.ts): one byte for each block of memory, read four at a time. */
  readonly #marks: Int32Array
  /** Where the static data ends, and the stack starts. */
  readonly dataEnd: number
  /**
   * The base's memory up to its last chunk, and the memory of the most recently restored image.
   * Zero pages are not resident.
   */
  readonly #baseBytes: Uint8Array
  readonly #active: Buffer
  readonly #activeWords: Int32Array
  /** What the topmost diff has overwritten in `#active`, at the same addresses. */
  readonly #covered: Buffer
  /**
   * The runs of dirty blocks, as pairs of start and end. A run is a range of adjacent or nearby
   * blocks. Reused for each restore.
   */
  readonly #runs: number[] = []
  /** The image that `#active` has. */
  #image: HeapImage
  /**
   * Whether the dirty marks show all writes since the last restore. If not, the next restore copies
   * everything.
   */
  #isMarked = false
  /** The highest end that the heap has had. */
  #highest = 0
  /** How many times an image has been restored. */
  restores = 0

  /** Takes the idle instance as the base of all images. */
  constructor(instance: Instance) {
    const { memory, meters, stackPointer } = instance
    this.#instance = instance
    this.#words = new Int32Array(memory.buffer)
    this.#marks = new Int32Array(memory.buffer, MARKS.table, groupOf(memory.length))
    this.resting = stackPointer.value
    this.dataEnd = this.resting - STACK_BYTES
    this.clearStack()
    this.#marks.fill(0)
    const heapTop = meters.heapTop.value
    const written = [
      memory.subarray(0, this.dataEnd),
      memory.subarray(this.resting, heapTop + MARGIN)
    ]
    this.#baseBytes = new Uint8Array(heapTop + MARGIN)
    this.#active = Buffer.from(new ArrayBuffer(memory.length))
    this.#covered = Buffer.from(new ArrayBuffer(memory.length))
    this.#activeWords = new Int32Array(this.#active.buffer)
    for (const part of written) {
      this.#baseBytes.set(part, part.byteOffset)
      this.#active.set(part, part.byteOffset)
    }
    this.base = {
      parent: undefined,
      places: new Uint32Array(),
      pieces: Buffer.alloc(0),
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

  /** Resets the instance's memory to the image. */
  restore(image: HeapImage): void {
    this.restores++
    this.#write(image)
    this.clearStack()
    const top = Math.max(this.#instance.meters.heapTop.value, image.heapTop) + MARGIN
    this.#highest = Math.max(this.#highest, top)
    if (this.#isMarked && !this.#isTableWritten()) this.#copyMarked(top)
    else this.#copyAll(top)
    this.#begin(image.heapTop, image.memory)
  }

  /**
   * Prepares for a caller that fills the memory itself, with a heap of this extent
   * (../cache/keeper.ts). The next restore copies everything.
   */
  abandon({ top, memory }: { readonly top: number; readonly memory: number }): void {
    this.clearStack()
    this.#highest = this.touched
    this.#begin(top, memory)
  }

  /**
   * Sets the globals for a heap that ends at `top`, and of which the allocator holds `memory`
   * bytes.
   */
  #begin(top: number, memory: number): void {
    const { meters, stackPointer } = this.#instance
    this.#isMarked = false
    stackPointer.value = this.resting
    meters.heapTop.value = top
    meters.memory.value = memory
    meters.memoryPeak.value = memory
    meters.memoryRefused.value = 0
  }

  /**
   * The ranges below `top` that were written since the last restore or `takeWritten`, as pairs of
   * start and end. The next restore copies everything.
   */
  takeWritten(top: number): number[] {
    const runs = this.#markedRuns(top, 0)
    // Runs consist of whole blocks, so they are clipped to the static data, which lies below the
    // table of marks, and to the heap.
    for (const [index, address] of runs.entries())
      runs[index] =
        address < MARKS.table
          ? Math.min(address, this.dataEnd)
          : Math.max(this.resting, Math.min(address, top))
    this.#clearMarks(top)
    this.#isMarked = false
    return runs
  }

  /**
   * Call when code has ended without a trap. The dirty marks are then complete, so the next restore
   * copies only the dirty blocks.
   */
  ended(): void {
    this.#isMarked = true
  }

  /**
   * Takes an image of the idle instance as a diff against `parent`, and clears the stack.
   *
   * @param parent the most recently restored image, or one of its ancestors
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

  /** Whether all these heap words still match the most recently restored image. */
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
    memory.set(this.#active.subarray(0, this.dataEnd))
    memory.set(this.#active.subarray(this.resting, top), this.resting)
    this.#marks.fill(0)
  }

  #copyMarked(top: number): void {
    const { memory } = this.#instance
    const runs = this.#runs
    for (let index = 0, count = this.#findRuns(top, GAP_BYTES); index < count; index += 2) {
      const start = runs[index]!
      // Unlike `set`, this needs no view of its own for each piece.
      this.#active.copy(memory, start, start, runs[index + 1])
    }
    this.#clearMarks(top)
  }

  #clearMarks(top: number): void {
    this.#marks.fill(0, 0, groupOf(this.dataEnd) + 1)
    this.#marks.fill(0, groupOf(this.resting), groupOf(top) + 1)
  }

  /** The runs of dirty blocks, as ordered pairs of start and end. */
  #markedRuns(top: number, gap = GAP_BYTES): number[] {
    return this.#runs.slice(0, this.#findRuns(top, gap))
  }

  /** Puts the runs of dirty blocks into `#runs`, and returns how many numbers that takes. */
  #findRuns(top: number, gap: number): number {
    return this.#addRuns(this.#addRuns(0, 0, this.dataEnd, gap), this.resting, top, gap)
  }

  /**
   * Adds the runs of dirty blocks between two addresses to `#runs`, and returns its new count of
   * numbers.
   * @param before how many numbers `#runs` has so far
   * @param gap runs that are at most this many bytes apart are joined
   */
  #addRuns(before: number, from: number, to: number, gap: number): number {
    const runs = this.#runs
    let count = before
    const { memory } = this.#instance
    const marks = this.#marks
    const last = groupOf(to)
    for (let group = groupOf(from); group <= last; group++) {
      group = nextMarked(marks, group, last)
      if (group > last) break
      for (let block = 4 * group; block < 4 * group + 4; block++) {
        if (memory[MARKS.table + block] === 0) continue
        const start = block << MARKS.shift
        const end = start + MARKS.blockBytes + MARKS.beyond
        // A block that is close to the last run extends it.
        if (count > 0 && runs[count - 1]! + gap >= start) count--
        else runs[count++] = start
        runs[count++] = end
      }
    }
    return count
  }

  /**
   * Whether a program wrote into the mark table. Only a bug in the interpreter would allow that.
   */
  #isTableWritten(): boolean {
    const marks = this.#marks
    const end = groupOf(MARKS.table + marks.byteLength)
    for (let group = groupOf(MARKS.table); group < end; group++) if (marks[group] !== 0) return true
    return false
  }

  // Materialises an image in `#active`, and marks where it differs from the previous one. An image
  // is a program's diff with at most one more on top. If the program stays the same, only the top
  // diff is undone, from `#covered`.
  #write(image: HeapImage): void {
    if (image === this.#image) return
    const program = programOf(image)
    if (program !== programOf(this.#image)) {
      this.#revertAll()
      this.#applyLayers(program)
    } else if (this.#image !== program) this.#copyPlaces(this.#image, this.#covered, this.#active)
    if (image !== program) {
      this.#copyPlaces(image, this.#active, this.#covered)
      this.#applyDiff(image)
    }
    this.#image = image
  }

  #copyPlaces({ places }: HeapImage, from: Buffer, to: Buffer): void {
    for (let index = 0; index < places.length; index += 2) {
      const [start, end] = [places[index]!, places[index + 1]!]
      from.copy(to, start, start, end)
      markWritten(this.#instance.memory, start, end - start)
    }
  }

  /**
   * Resets `#active` to the base, by undoing the diffs of the current image and of its ancestors.
   */
  #revertAll(): void {
    const { memory } = this.#instance
    for (
      let layer: HeapImage | undefined = this.#image;
      layer !== undefined;
      layer = layer.parent
    ) {
      const { places } = layer
      for (let index = 0; index < places.length; index += 2) {
        const [start, end] = [places[index]!, places[index + 1]!]
        this.#active.set(this.#baseBytes.subarray(start, end), start)
        if (end > this.#baseBytes.length)
          this.#active.fill(0, Math.max(start, this.#baseBytes.length), end)
        markWritten(memory, start, end - start)
      }
    }
  }

  #applyLayers(image: HeapImage): void {
    if (image.parent !== undefined) this.#applyLayers(image.parent)
    this.#applyDiff(image)
  }

  #applyDiff({ places, pieces }: HeapImage): void {
    for (let index = 0, at = 0; index < places.length; index += 2) {
      const start = places[index]!
      const length = places[index + 1]! - start
      pieces.copy(this.#active, start, at, at + length)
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

  /** Copies these ranges of the memory into one buffer. */
  #cut(places: Uint32Array): Buffer {
    const parts: Uint8Array[] = []
    for (let index = 0; index < places.length; index += 2)
      parts.push(this.#instance.memory.subarray(places[index]!, places[index + 1]!))
    // A buffer of its own, not a part of the shared pool.
    return Buffer.from(new Uint8Array(Buffer.concat(parts)).buffer)
  }
}

/**
 * The first group from `group` on that has a mark, or one beyond `last`. A library's heap has
 * thousands without any.
 */
function nextMarked(marks: Int32Array, group: number, last: number): number {
  let at = group
  while (at + 3 <= last && (marks[at]! | marks[at + 1]! | marks[at + 2]! | marks[at + 3]!) === 0)
    at += 4
  while (at <= last && marks[at] === 0) at++
  return at
}

/** The image of the code alone, without the layer of a state or a suspended handler. */
function programOf(image: HeapImage): HeapImage {
  return image.parent?.parent === undefined ? image : image.parent
}

/** The index of the group of four marks that covers an address. Marks are read four at a time. */
function groupOf(address: number): number {
  return address >>> (MARKS.shift + 2)
}

/** Where the mark of an address is. */
function markOf(address: number): number {
  return MARKS.table + (address >>> MARKS.shift)
}
