// Prepares the interpreter's heap for a handler: the object's code (its program), its state, and
// the event. An image is a snapshot of the heap (image.ts). There are three ways to a heap with the
// state:
//
//   restore the image that has the state ──────────────────────┐
//   restore the program's image ─────────────────► read state ─┼─► read event ─► ready
//   continue in the object's own heap ───────────► read state ─┘
//
// The first two lead to the same bytes in the heap, so the handler cannot tell them apart. The
// third is for an object that uses `comet.cached`: its heap outlives its events
// (../cache/keeper.ts), so it is never restored from an image.
import { HEAPS } from '../limits.ts'
import { ValueReader } from '../values/decode.ts'
import { mayHavePrivateNames } from '../values/outline.ts'
import { sameValue } from '../values/value.ts'
import { footprint } from './footprint.ts'
import type { Images } from './image.ts'
import {
  call,
  deserialise,
  type Interpreter,
  type Pointer,
  randomState,
  seedRandom
} from './interpreter.ts'
import type { InvocationMeter } from './meter.ts'
import type { MachineRequest } from './outcome.ts'
import type { Program } from './program.ts'
import { NOT_FOUND, type States } from './states.ts'

/**
 * Pointers to what a handler is called with: its `this`, which is the state, and its two arguments.
 */
export interface Ready {
  readonly self: Pointer
  readonly first: Pointer
  readonly second: Pointer
  /**
   * The state's footprint, if it is known to match the image: the indices of the heap words that
   * hold it (footprint.ts).
   */
  readonly words: Int32Array | undefined
}

export class Preparation {
  readonly #interpreter: Interpreter
  readonly #images: Images
  readonly #states: States

  constructor(interpreter: Interpreter, images: Images, states: States) {
    this.#interpreter = interpreter
    this.#images = images
    this.#states = states
  }

  /**
   * @param object the encoded object
   * @param event the encoded event
   * @param ownHeapBytes the allocated bytes of the object's own heap, if that is in the memory
   *   already
   */
  prepare(
    program: Program,
    request: MachineRequest,
    object: Uint8Array,
    event: Uint8Array,
    meter: InvocationMeter,
    ownHeapBytes?: number
  ): Ready {
    const interpreter = this.#interpreter
    const { bootstrap, context, instance } = interpreter
    const { native } = instance
    const hasOwnHeap = ownHeapBytes !== undefined
    const bytesBefore = ownHeapBytes ?? program.image.memory
    const { cached, deservesImage } = hasOwnHeap ? NOT_FOUND : this.#states.find(program, object)
    let self: Pointer
    if (cached !== undefined) {
      this.#images.restore(cached.image)
      self = cached.self
      meter.reused(cached.steps)
    } else {
      if (!hasOwnHeap) this.#images.restore(program.image)
      meter.beginInput(bytesBefore, object)
      const received = deserialise(interpreter, object)
      // With `false`, the bootstrap skips its search for private fields, whose names begin with
      // `#`.
      self = call(
        interpreter,
        bootstrap.receive,
        mayHavePrivateNames(object) ? [received] : [received, interpreter.falseValue]
      )
      this.#images.clearStack()
      if (deservesImage && instance.meters.memory.value - bytesBefore <= HEAPS.imaged)
        this.#cacheImage(program, object, self, meter.loading)
    }
    meter.beginInput(bytesBefore, event)
    const prepared = deserialise(interpreter, event)
    call(interpreter, bootstrap.prepare, [prepared])
    seedRandom(interpreter, request.seed)
    return {
      self,
      first: native.getIndex(context, prepared, 1),
      second: native.getIndex(context, prepared, 2),
      words: cached?.words
    }
  }

  // Caches the current heap, which holds the state and no event yet. The footprint is trusted only
  // if it reads back as the original value.
  #cacheImage(program: Program, object: Uint8Array, self: Pointer, steps: number): void {
    const image = this.#images.capture(program.image)
    const found = footprint(this.#interpreter, self)
    const given = new ValueReader(object).next('the state')!
    const words = found !== undefined && sameValue(found.value, given) ? found.words : undefined
    this.#states.add({ program, message: object.slice(), image, self, steps, words, uses: 0 })
  }
}

/**
 * Whether the run would have the same outcome at any time, with any seed, and with any coordinates.
 * The host supplies the time and coordinates, so it knows whether the handler read them. Each
 * random number advances the generator's state, which no program can rewind and which repeats only
 * after 2⁶⁴ − 1 numbers.
 */
export function isRepeatable(
  { instance: { host, view }, randomAt }: Interpreter,
  seed: bigint
): boolean {
  return (
    !host.clockRead &&
    !host.coordinatesRead &&
    view.getBigUint64(randomAt, true) === randomState(seed)
  )
}
