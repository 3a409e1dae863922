// The values that objects import from 'halley-dht/object', as Node.js sees them, for example in
// unit tests. A bundle gets guest/object.js instead.
import type { Comet } from './comet.ts'
import type { Caller } from './object.ts'
import type { WorkflowComet } from './workflows/comet.ts'

interface CometInClass extends Comet, WorkflowComet {
  /** The id of this instance or run: `plans` for `board/plans`. */
  readonly id: string
  /**
   * The caller of this event, as handlers get it. `onTimer`, `onAnswer`, `onMerge` and
   * `selectReplicas` have none. In a workflow, it is the client that started the run.
   */
  readonly caller: Caller
}

/**
 * The API through which an object talks to its node. Outside the sandbox, it forwards to
 * `globalThis.comet`, which a unit test may set.
 */
export const comet = new Proxy({} as CometInClass, {
  get(_, name) {
    const { comet: actual } = globalThis as { comet?: object }
    if (actual !== undefined) return Reflect.get(actual, name)
    if (typeof name === 'symbol') return undefined
    throw new TypeError(
      `comet.${name} exists only in the sandbox; run the object with halley-dht/testing`
    )
  }
})

/**
 * An error for the caller of a method, which receives its code and its message: `throw new
 * Refusal('SEAT_TAKEN', 'seat 12 is taken')`.
 */
export class Refusal extends Error {
  /** The name of the error's class. */
  override name = 'Refusal'
  /** The code that the caller receives, such as `SEAT_TAKEN`. */
  readonly code: string

  /**
   * @param code at most 64 capitals, digits and underscores, beginning with a capital. The sandbox
   *   passes on no other.
   */
  constructor(code: string, message: string = code) {
    super(message)
    if (!/^[A-Z][A-Z0-9_]{0,63}$/.test(code))
      throw new TypeError('the first argument of Refusal is a code in capitals, such as SEAT_TAKEN')
    this.code = code
  }
}

/**
 * Lowers the limits of a class: `static limits = limits({ memoryBytes: 8_000_000 })`. The bundler
 * reads the numbers from the source.
 */
export function limits(lowered: {
  /** Bytecode instructions of one call. */
  readonly instructions?: number
  /** Bytes that one call may allocate. */
  readonly memoryBytes?: number
  /** Encoded bytes of the state, and of a result. */
  readonly stateBytes?: number
}): typeof lowered {
  return lowered
}

/**
 * Lets a class answer HTTP requests from anybody, with its method `onRequest`:
 * `static http = http()`.
 */
export function http(): true {
  return true
}
