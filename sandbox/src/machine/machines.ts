// Chooses the machine (an interpreter instance, see machine.ts) that runs an event. A thread has
// one with a small heap for most events, one with a large heap for those that might not fit, and
// one for objects that keep their heap for `comet.cached`.
//
// A state of 100 KiB can take 8 MB of heap, and a merge has several of them. The large machine is
// created when it is first needed. The operating system gives it memory only as it is used, but
// never takes that back. So the machine is dropped after an event that used much.
//
// The request alone decides which machine runs it, so the outcome is the same in every thread.
import { type CacheRequest, freeBuffer } from '../cache/kept-heap.ts'
import { HEAPS, INPUT, SANDBOX_LIMITS } from '../limits.ts'
import { Machine } from './machine.ts'
import type { MachineReply, MachineRequest } from './outcome.ts'
import { selfCheck } from './self-check.ts'

/**
 * The large machine has this many times as much room for code images. That of a class with 4 MiB of
 * code may take 30 MB.
 */
const LARGE_IMAGES = 4

export class Machines {
  readonly #module: WebAssembly.Module
  readonly #small: Machine
  #large: Machine | undefined
  /**
   * Runs only events on kept heaps (../cache/keeper.ts). If other events ran in between, it would
   * have to copy the whole heap each time.
   */
  #keeping: Machine | undefined

  /** @throws if a machine fails its self-check */
  constructor(module: WebAssembly.Module) {
    this.#module = module
    this.#small = new Machine(module, SANDBOX_LIMITS.imageBytes)
    selfCheck(this.#small)
  }

  run(request: MachineRequest): MachineReply {
    if (request.cache !== undefined) return this.#runKept(request, request.cache)
    const isChain = request.type === 'resume' || request.type === 'drop'
    const isLarge = isChain
      ? this.#large?.holds(request.chain) === true
      : maxHeapBytes(request) > HEAPS.smallRoom
    if (!isLarge) return this.#small.run(request)
    this.#large ??= this.#createLarge()
    const reply = this.#large.run(request)
    const { programs, chains } = this.#large.kept
    if (this.#large.touched > HEAPS.retained + programs && chains === 0) this.#large = undefined
    return reply
  }

  /** Runs an event on the heap that its object keeps for `comet.cached`. */
  #runKept(request: MachineRequest, cache: CacheRequest): MachineReply {
    const machine = this.#keeping ?? this.#createLarge()
    const reply = machine.run(request)
    // The size of the kept heap is no reason to drop the machine, because the next event needs that
    // memory again.
    const needed = machine.kept.programs + (cache.heap?.buffer.byteLength ?? 0)
    this.#keeping = machine.touched > HEAPS.retained + needed ? undefined : machine
    // The event has changed or dropped the heap, so the request must not keep the old one
    // (../cache/kept-heap.ts). Its buffer is freed, unless the new heap still uses it.
    if (reply.cache !== undefined && cache.heap !== undefined) {
      if (reply.cache.heap?.buffer !== cache.heap.buffer) freeBuffer(cache.heap)
      cache.heap = undefined
    }
    return reply
  }

  #createLarge(): Machine {
    const { imageBytes, stateImageBytes, builtBytes } = SANDBOX_LIMITS
    return new Machine(
      this.#module,
      LARGE_IMAGES * imageBytes,
      stateImageBytes,
      builtBytes,
      HEAPS.large
    )
  }
}

/**
 * The most heap that an event can need. It is the sum of four parts: the share of a large module
 * that exceeds HEAPS.smallModule, the input with the allowance that it adds, the handler's memory,
 * and the room for writing the outcome.
 */
function maxHeapBytes({ frame, limits }: MachineRequest): number {
  const module = Math.max(0, 2 * limits.loadMemoryBytes + limits.sourceBytes - HEAPS.smallModule)
  const input = INPUT.heapPerByte * frame.length
  return module + (1 + INPUT.extraPerByte) * input + limits.memoryBytes + 8 * limits.stateBytes
}
