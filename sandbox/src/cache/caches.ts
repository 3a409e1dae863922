// Stores the interpreter heaps that objects keep between their events for `comet.cached`
// (kept-heap.ts). It runs in the caller's thread. Above a total size, which includes the heaps of
// events that wait for a worker, the least recently used heaps are evicted. An evicted heap is
// freed at once, without waiting for the garbage collector.
//
// The sandbox does not know which events are committed. So each successful event gives its heap a
// new stamp, and the caller names the stamp that belongs to the state on which the next event runs:
//
//   the latest stamp      the heap is used
//   the one before it     the last event was discarded: its changes are undone, and the heap is
//                         used
//   any other, or none    the event begins with a fresh heap, and loads its cache again
import type { BatchParts } from '../batch.ts'
import type { Batch } from '../contract.ts'
import { CACHES } from '../limits.ts'
import type { MachineReply } from '../machine/outcome.ts'
import type { Executor, Job } from '../pool/job.ts'
import { freeBuffer, type KeptHeap, type Overwritten, undo } from './kept-heap.ts'

interface Entry {
  /** The hash of the code. */
  readonly hash: string
  readonly heap: KeptHeap
  /** The heap before the last event, and what that event has overwritten of it. */
  readonly before?: { readonly heap: KeptHeap; readonly overwritten: Overwritten }
}

/** Unique in the process, because the caller may outlive a sandbox. */
let lastStamp = 0

export class Caches {
  readonly #max: number
  /** Most recently used last. A heap is not here while an event has it. */
  readonly #entries = new Map<string, Entry>()
  #bytes = 0
  /** Bytes of the heaps that are lent to queued or running events. */
  #lent = 0

  constructor(max: number = CACHES.bytes) {
    this.#max = max
  }

  /** The size of all heaps, stored or lent. */
  get bytes(): number {
    return this.#bytes + this.#lent
  }

  /**
   * Wraps a batch so that it runs on the object's kept heap. Only its first event runs, because the
   * caller must commit or discard each in turn.
   */
  prepare(batch: Batch, parts: BatchParts): [Batch, BatchParts] {
    const { name, stamp: wanted } = batch.cache!
    let cacheStamp: number | undefined
    const run: Executor['run'] = (request, fairness, answer, workerId) => {
      // A job for a certain worker resumes or drops a handler that is suspended there, so it needs
      // no kept heap.
      if (workerId !== undefined) return parts.executor.run(request, fairness, answer, workerId)
      const entry = this.#take(name, request.hash, wanted)
      const cache = { heap: entry?.heap, stamp: ++lastStamp, maxBytes: request.limits.memoryBytes }
      const lent = entry?.heap.buffer.byteLength ?? 0
      this.#lent += lent
      const onReply: Job['answer'] = (reply, worker) => {
        this.#lent -= lent
        // If the event has left the heap unchanged, the heap is back in `cache.heap`
        // (kept-heap.ts). A changed heap arrives in the reply.
        const after = cache.heap
          ? { hash: request.hash, heap: cache.heap }
          : changed(request.hash, entry, reply)
        if (after !== undefined) this.#keep(name, after, entry === undefined)
        // A handler that awaits a host call cannot use a kept heap. The machine says so with
        // CHAIN_LOST, and the event runs again without one.
        if (!reply.ok && reply.error.code === 'CHAIN_LOST')
          return parts.executor.run(request, fairness, answer)
        cacheStamp = after?.heap.stamp
        answer(reply, worker)
      }
      parts.executor.run({ ...request, cache }, fairness, onReply)
    }
    const take: Batch['take'] = (outcome, index) =>
      batch.take(
        outcome.ok && outcome.chain === undefined ? { ...outcome, cacheStamp } : outcome,
        index
      )
    return [
      { ...batch, events: batch.events.slice(0, 1), take },
      {
        executor: { run, close: () => parts.executor.close() },
        attempts: undefined,
        translations: parts.translations,
        nextChain: () => parts.nextChain(),
        suspend: (reply, handler) => parts.suspend(reply, handler),
        giveUp: (handler) => parts.giveUp(handler)
      }
    ]
  }

  /**
   * Removes the object's heap from the store, and returns it if it matches the code and the stamp
   * (see the table above).
   */
  #take(name: string, hash: string, stamp: number | undefined): Entry | undefined {
    const entry = this.#remove(name)
    if (entry === undefined) return undefined
    const { heap, before } = entry
    if (entry.hash === hash && heap.stamp === stamp) return { hash, heap }
    if (entry.hash === hash && before !== undefined && before.heap.stamp === stamp) {
      undo(heap.buffer, before.overwritten)
      return { hash, heap: { ...before.heap, buffer: heap.buffer } }
    }
    freeBuffer(heap)
    return undefined
  }

  #keep(name: string, entry: Entry, isNew: boolean): void {
    this.#drop(name)
    // If the lent heaps take over half of the room, more objects are busy than fit, and an object's
    // first heap is not kept. Otherwise each new heap would evict one that is needed again in a
    // moment. No object would ever find its heap, and a workflow's replay that takes several events
    // would never end.
    if (isNew && this.#lent > this.#max / 2) return freeBuffer(entry.heap)
    // A very large heap does without its undo record, so that it does not evict itself.
    const kept = bytesOf(entry) > this.#max ? { hash: entry.hash, heap: entry.heap } : entry
    this.#entries.set(name, kept)
    this.#bytes += bytesOf(kept)
    for (const oldest of this.#entries.keys()) {
      if (this.bytes <= this.#max) return
      this.#drop(oldest)
    }
  }

  #drop(name: string): void {
    const entry = this.#remove(name)
    if (entry !== undefined) freeBuffer(entry.heap)
  }

  #remove(name: string): Entry | undefined {
    const entry = this.#entries.get(name)
    if (this.#entries.delete(name)) this.#bytes -= bytesOf(entry as Entry)
    return entry
  }
}

/**
 * The heap that an event has made or changed, if there is one.
 * @param entry what the event began with
 */
function changed(
  hash: string,
  entry: Entry | undefined,
  { cache }: MachineReply
): Entry | undefined {
  const { heap, overwritten } = cache ?? {}
  if (heap === undefined) return undefined
  return entry && overwritten
    ? { hash, heap, before: { heap: entry.heap, overwritten } }
    : { hash, heap }
}

function bytesOf({ heap, before }: Entry): number {
  return heap.buffer.byteLength + (before?.overwritten.byteLength ?? 0)
}
