// Copies the heap that an object keeps for `comet.cached` (kept-heap.ts) into the interpreter's
// memory before an event, and the changes back.
//
//   before the event              all of the buffer ──► memory, unless the machine still has it
//   after it has used its cache   the written blocks ──► the buffer
//   after it has not              the buffer ──► the written blocks
//   after it has failed           the buffer stays as it is
//
// So the cost of an event depends on what it writes, and not on the size of the cache, as long as
// the same object runs again.
//
// A program's `image` is its fresh heap. A `stamp` names the content of a kept heap, and `top` is
// the address at which it ends. MARGIN more bytes are copied, for the allocator's header of the
// free space. `collected` is the number of allocated bytes after the last garbage collection.
import { CACHES } from '../limits.ts'
import { disarm, formatNumber } from '../machine/exhaustion.ts'
import { type Images, MARGIN } from '../machine/image.ts'
import { ask, call, type Interpreter } from '../machine/interpreter.ts'
import type { InvocationError } from '../machine/outcome.ts'
import type { Program } from '../machine/program.ts'
import { MARKED } from '../old-data/marked-limits.ts'
import { Handles } from './handles.ts'
import {
  type CacheReply,
  type CacheRequest,
  createBuffer,
  type KeptHeap,
  type Overwritten,
  wordsOf
} from './kept-heap.ts'

export class Keeper {
  readonly #interpreter: Interpreter
  readonly #images: Images
  readonly #handles: Handles
  /**
   * The kept heap that is still in the interpreter's memory, provided that no snapshot
   * (../machine/image.ts) has been restored since.
   */
  #held: { readonly stamp: number; readonly restores: number } | undefined

  constructor(interpreter: Interpreter, images: Images) {
    this.#interpreter = interpreter
    this.#images = images
    this.#handles = new Handles(interpreter)
  }

  /**
   * Puts the object's heap, or a fresh one, into the memory. Returns the bytes that the allocator
   * holds.
   */
  begin({ image }: Program, { heap }: CacheRequest): number {
    const images = this.#images
    const isHeld =
      heap !== undefined &&
      heap.stamp === this.#held?.stamp &&
      images.restores === this.#held.restores
    this.#held = undefined
    if (heap === undefined) images.restore(image)
    else {
      // No image is restored: `abandon` only sets the interpreter's globals for a heap of this
      // extent.
      images.abandon(heap)
      if (!isHeld) {
        // `takeWritten` returns the ranges that were written since its last call, and forgets them.
        // Here they are only to be forgotten.
        images.takeWritten(heap.top)
        this.#copy(this.#whole(heap.top), heap.buffer, 'in')
      }
    }
    this.#handles.begin()
    return (heap ?? image).memory
  }

  /**
   * Call after a successful event. Returns the new heap as `cache`, and an error if the heap has
   * grown too large. If the result has no `cache`, the heap stays as it was. `cache: {}` drops it.
   */
  end(
    program: Program,
    { heap, stamp, maxBytes: usual }: CacheRequest
  ): { cache?: CacheReply; error?: InvocationError } {
    const interpreter = this.#interpreter
    const { instance } = interpreter
    const { meters } = instance
    disarm(instance)
    // The event has not used its cache, so its writes are undone from the buffer.
    if (!ask(interpreter, 'hasUsedCache')) {
      if (heap === undefined) return {}
      this.#copy(this.#images.takeWritten(heap.top + MARGIN), heap.buffer, 'in')
      this.#hold(heap)
      return {}
    }
    const isEmpty = !ask(interpreter, 'endEvent')
    if (isEmpty || meters.heapTop.value > CACHES.highestAddress) return { cache: {} }
    this.#handles.releaseAll()
    // Earlier bundlers inserted calls ("marks") into workflows. These take memory, which the author
    // should not pay for (../old-data/marked-limits.ts).
    const maxBytes = program.hasMarks ? MARKED.memory * usual : usual
    const held = () => meters.memory.value - program.image.memory
    // Garbage is collected before a heap is refused as too large, and whenever it has grown by
    // `garbageFactor` since the last collection.
    let collected = heap?.collected ?? meters.memory.value
    if (held() > maxBytes || meters.memory.value > CACHES.garbageFactor * collected)
      collected = this.#collect()
    if (held() > maxBytes) return { cache: {}, error: tooLarge(held(), maxBytes) }
    const top = this.#findTop()
    // Up to the former end of the heap, only the changed words are copied, and their old values are
    // kept for an undo. What lies beyond is copied whole, and so is a new heap.
    const oldTop = Math.min(top, heap?.top ?? top)
    const written = this.#images.takeWritten(oldTop + MARGIN)
    const buffer = this.#bufferFor(top, heap?.buffer)
    const overwritten = heap && this.#update(written, buffer)
    this.#copy(
      heap === undefined ? this.#whole(top) : [oldTop + MARGIN, top + MARGIN],
      buffer,
      'out'
    )
    const kept = { stamp, buffer, top, memory: meters.memory.value, collected }
    this.#hold(kept)
    return { cache: { heap: kept, ...(overwritten && { overwritten }) } }
  }

  /**
   * Records that the interpreter's memory has this heap, so that its next event need not copy it.
   */
  #hold({ stamp }: KeptHeap): void {
    this.#held = { stamp, restores: this.#images.restores }
  }

  /**
   * Runs the cycle collector, and returns the bytes still allocated. Events would never run it:
   * each begins with a threshold above the heap's size.
   */
  #collect(): number {
    const interpreter = this.#interpreter
    const { instance, bootstrap, undefinedValue, collectAt } = interpreter
    // With a threshold of 0, the next object that is allocated starts a collection. `wrap`
    // allocates one.
    instance.setWord(collectAt, 0)
    call(interpreter, bootstrap.wrap, [undefinedValue])
    this.#handles.releaseAll()
    return instance.meters.memory.value
  }

  /**
   * Finds where the heap ends now, by allocating a block that fits into no gap. The meter knows
   * only the highest address so far.
   */
  #findTop(): number {
    const { native } = this.#interpreter.instance
    const top = native.malloc(CACHES.highestAddress + 2 ** 24)
    native.free(top)
    return top
  }

  #bufferFor(top: number, former: ArrayBuffer | undefined): ArrayBuffer {
    const needed = this.#offsetOf(top + MARGIN)
    if (former !== undefined && former.byteLength >= needed) return former
    const buffer = createBuffer(Math.ceil(CACHES.roomFactor * needed))
    if (former !== undefined) new Uint8Array(buffer).set(new Uint8Array(former))
    return buffer
  }

  /**
   * The address ranges of the static data and of the heap, as pairs of start and end. The stack
   * between them is left out.
   */
  #whole(top: number): number[] {
    const { dataEnd, resting } = this.#images
    return [0, dataEnd, resting, top + MARGIN]
  }

  /**
   * Converts an address in the memory into an offset in a buffer. A buffer lacks the stack, which
   * lies between `dataEnd` and `resting`.
   */
  #offsetOf(address: number): number {
    const { dataEnd, resting } = this.#images
    return address < resting ? address : address - resting + dataEnd
  }

  /** @param runs pairs of start and end in the memory */
  #copy(runs: readonly number[], buffer: ArrayBufferLike, direction: 'in' | 'out'): void {
    const memory = Buffer.from(this.#interpreter.instance.memory.buffer)
    const kept = Buffer.from(buffer)
    for (let index = 0; index < runs.length; index += 2) {
      const [start, end] = [runs[index]!, runs[index + 1]!]
      const at = this.#offsetOf(start)
      if (direction === 'in') kept.copy(memory, start, at, at + end - start)
      else memory.copy(kept, at, start, end)
    }
  }

  /**
   * Copies the changed words of these ranges into the buffer, and returns their former values. Most
   * written blocks are unchanged in the end, because reading an object raises and lowers its
   * reference count.
   */
  #update(runs: readonly number[], buffer: ArrayBufferLike): Overwritten {
    const [memory, kept] = [wordsOf(this.#interpreter.instance.memory.buffer), wordsOf(buffer)]
    let changes = new Int32Array(1_024)
    let length = 0
    for (let index = 0; index < runs.length; index += 2) {
      const [start, end] = [runs[index]! >>> 2, runs[index + 1]! >>> 2]
      for (let word = start, at = this.#offsetOf(runs[index]!) >>> 2; word < end; word++, at++) {
        if (memory[word] === kept[at]) continue
        if (length === changes.length)
          changes = new Int32Array(changes.buffer.transfer(2 * changes.byteLength))
        changes[length++] = at
        changes[length++] = kept[at]!
        kept[at] = memory[word]!
      }
    }
    return changes.slice(0, length)
  }
}

// The error names no `limit`, because a run with a larger allowance (../pool/lanes.ts) would fail
// as well.
function tooLarge(used: number, allowed: number): InvocationError {
  const message = `the cache has grown to ${formatNumber(used)} of ${formatNumber(allowed)} bytes, and was dropped; remove old entries from what comet.cached holds`
  return { code: 'MEMORY_EXCEEDED', message, used, allowed }
}
