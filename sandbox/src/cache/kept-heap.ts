// The heap that an object keeps between its events, for `comet.cached`. It is a copy of the
// interpreter's memory in a buffer, which moves to the worker that runs the next event, and back
// with the reply. The caller's thread alone decides which heaps to keep (caches.ts).
//
//   the interpreter   | static data | stack …          | heap             | free …
//   the buffer        | static data | heap             | room to grow

export interface KeptHeap {
  /** Identifies the heap's content. Each event that changes the heap gives it a new stamp. */
  readonly stamp: number
  readonly buffer: ArrayBuffer
  /** The address at which the heap ends. */
  readonly top: number
  /** Bytes that the allocator holds, now and after the last garbage collection. */
  readonly memory: number
  readonly collected: number
}

/** The words that an event has changed in the buffer, as pairs of an index and the former value. */
export type Overwritten = Int32Array

export interface CacheRequest {
  /**
   * Undefined: the event begins with a fresh heap. The run takes the heap out of the request, and
   * puts it back if it leaves it as it was. So a request that is run again never has a heap that
   * was changed, or was lost with its worker.
   */
  heap: KeptHeap | undefined
  /** The stamp for the heap that the event leaves. */
  readonly stamp: number
  /** The most that the heap may hold beyond the object's code. */
  readonly maxBytes: number
}

/**
 * Absent from a reply if the event has left the heap as it was. Without `heap`, there is none any
 * more.
 */
export interface CacheReply {
  readonly heap?: KeptHeap
  readonly overwritten?: Overwritten
}

export function undo(buffer: ArrayBufferLike, overwritten: Overwritten): void {
  const words = wordsOf(buffer)
  for (let at = 0; at < overwritten.length; at += 2) words[overwritten[at]!] = overwritten[at + 1]!
}

export function wordsOf(buffer: ArrayBufferLike): Int32Array {
  return new Int32Array(buffer, 0, buffer.byteLength >>> 2)
}

/**
 * A resizable buffer gets pages of its own, so its unused room takes no memory, and `freeBuffer`
 * returns them to the operating system.
 */
export function createBuffer(bytes: number): ArrayBuffer {
  return new ArrayBuffer(bytes, { maxByteLength: bytes })
}

/**
 * Frees the memory at once. A busy node would drop hundreds of heaps before the garbage collector
 * freed any.
 */
export function freeBuffer({ buffer }: KeptHeap): void {
  buffer.transferToFixedLength(0)
}
