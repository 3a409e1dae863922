// Prepares the interpreter's heap for a handler: the object's code (its program), its state, and the event. An image is a snapshot of the
// heap (image.ts). If one with this state is cached, decoding the state is skipped:
//
//   restore the program's image → read object ─┐
//                                              ├─ read event → ready
//   restore the image with its state ──────────┘
//
// Both ways lead to the same bytes in the heap, so the handler cannot tell them apart.
import { HEAPS } from '../limits.ts'
import { ValueReader } from '../values/decode.ts'
import { sameValue } from '../values/value.ts'
import { footprint } from './footprint.ts'
import type { Images } from './image.ts'
import { call, deserialise, type Interpreter, type Pointer, randomState, seedRandom } from './interpreter.ts'
import type { InvocationMeter } from './meter.ts'
import type { MachineRequest } from './outcome.ts'
import type { Program } from './program.ts'
import { NOT_FOUND, type States } from './states.ts'

/** Pointers to what a handler is called with: its `this`, which is the state, and its two arguments. */
export interface Ready {
  readonly self: Pointer
  readonly first: Pointer
  readonly second: Pointer
  /** The state's footprint, if it is known to match the image: the indices of the heap words that hold it (footprint.ts). */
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
   * @param held the allocator's bytes, if the memory has a kept heap already (../cache/keeper.ts)
   */
  prepare(
    program: Program,
    request: MachineRequest,
    object: Uint8Array,
    event: Uint8Array,
    meter: InvocationMeter,
    held?: number
  ): Ready {
    const interpreter = this.#interpreter
    const { bootstrap, context, instance } = interpreter
    const { native } = instance
    const base = held ?? program.image.memory
    // `repeated`: the state has been used often enough to get an image. The heap that an object keeps for `comet.cached` is never restored from one.
    const { state: kept, repeated } = held === undefined ? this.#states.find(program, object) : NOT_FOUND
    let self: Pointer
    if (kept !== undefined) {
      this.#images.restore(kept.image)
      self = kept.self
      meter.reused(kept.steps)
    } else {
      if (held === undefined) this.#images.restore(program.image)
      meter.beginInput(base, object)
      const received = deserialise(interpreter, object)
      self = call(interpreter, bootstrap.receive, [received])
      this.#images.clearStack()
      if (repeated && instance.meters.memory.value - base <= HEAPS.imaged)
        this.#keep(program, object, self, meter.loading)
    }
    meter.beginInput(base, event)
    const prepared = deserialise(interpreter, event)
    call(interpreter, bootstrap.prepare, [prepared])
    seedRandom(interpreter, request.seed)
    return {
      self,
      first: native.getIndex(context, prepared, 1),
      second: native.getIndex(context, prepared, 2),
      words: kept?.words
    }
  }

  // Caches the current heap, which holds the state and no event yet. The footprint is trusted only if it reads back as the original value.
  #keep(program: Program, object: Uint8Array, self: Pointer, steps: number): void {
    const image = this.#images.capture(program.image)
    const found = footprint(this.#interpreter, self)
    const given = new ValueReader(object).next('the state')!
    const words = found !== undefined && sameValue(found.value, given) ? found.words : undefined
    this.#states.keep({ program, message: object.slice(), image, self, steps, words, uses: 0 })
  }
}

/**
 * Whether the run would have the same outcome at any time, with any seed, and with any coordinates. The host supplies the time and
 * coordinates, so it knows whether the handler read them. Each random number advances the generator's state, which no program can rewind
 * and which repeats only after 2⁶⁴ − 1 numbers.
 */
export function isRepeatable({ instance: { host, view }, randomAt }: Interpreter, seed: bigint): boolean {
  return !host.clockRead && !host.coordinatesRead && view.getBigUint64(randomAt, true) === randomState(seed)
}
