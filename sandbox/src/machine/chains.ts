// Holds the suspended handlers, called chains, of one interpreter instance (machine.ts). A handler
// is suspended while it awaits a host call such as comet.get.
//
// A chain is stored as a heap snapshot. It therefore occupies no thread, and resumes from the same
// bytes whatever ran in between. Chains are never evicted: if there is no room, the handler that is
// about to wait fails with BUSY.
import { SANDBOX_LIMITS } from '../limits.ts'
import type { HeapImage } from './image.ts'
import type { Pointer } from './interpreter.ts'
import type { Journal } from './journal.ts'
import type { Spent } from './meter.ts'
import { type EventRequest, InvocationFailure } from './outcome.ts'
import type { Program } from './program.ts'
import type { Suspects } from './variables.ts'

/** An invocation whose handler has started. */
export interface Running {
  readonly program: Program
  readonly request: EventRequest
  /** The encoded object and the encoded event (frame.ts). */
  readonly object: Uint8Array
  readonly event: Uint8Array
  /**
   * The encoded network coordinates of the caller and of the node. The handler fetches them on
   * demand.
   */
  readonly coordinates: Uint8Array
  /**
   * Pointers to the handler's `this` and its return value. `result` is 0 until the call returns.
   */
  readonly self: Pointer
  readonly result: Pointer
  /** The indices of the heap words that make up the state (footprint.ts), if known. */
  readonly words: Int32Array | undefined
  /** The ids of pending host calls, and the total number of calls made. */
  readonly outstanding: ReadonlySet<number>
  readonly asked: number
  /** Whether the handler read the clock before it was last suspended. */
  readonly hasReadClock?: boolean
  /** The variables that the handler may have changed before it was last suspended. */
  readonly suspects: Suspects
  /** The handler's log lines and outgoing data so far. */
  readonly journal: Journal
}

/** A suspended handler: its heap, and its usage so far. */
export interface Chain {
  readonly running: Running
  readonly image: HeapImage
  readonly used: Spent
}

export class Chains {
  readonly #chains = new Map<number, Chain>()
  readonly #bytes = { small: 0, large: 0 }

  /** Bytes of all chains. */
  get bytes(): number {
    return this.#bytes.small + this.#bytes.large
  }

  has(number: number): boolean {
    return this.#chains.has(number)
  }

  /** @throws InvocationFailure BUSY when there is no room */
  add(number: number, chain: Chain): void {
    const { chains, chainBytes } = SANDBOX_LIMITS
    const bytes = bytesOf(chain)
    if (this.#chains.size >= chains) throw full(`${chains} handlers`)
    const held = this.#bytes[classOf(bytes)]
    // The first chain of a size class always fits, so that an object of any size can wait.
    if (held > 0 && held + bytes > chainBytes) throw full(`${held} bytes of ${chainBytes}`)
    this.#chains.set(number, chain)
    this.#bytes[classOf(bytes)] += bytes
  }

  /** Removes and returns a chain, if it exists. */
  take(number: number): Chain | undefined {
    const chain = this.#chains.get(number)
    if (chain === undefined) return undefined
    this.#chains.delete(number)
    const bytes = bytesOf(chain)
    this.#bytes[classOf(bytes)] -= bytes
    return chain
  }
}

function full(what: string): InvocationFailure {
  const message = `too many handlers wait for their host already: ${what}; try again later`
  return new InvocationFailure({ code: 'BUSY', message })
}

function classOf(bytes: number): 'small' | 'large' {
  return bytes > SANDBOX_LIMITS.largeChainBytes ? 'large' : 'small'
}

function bytesOf({ image, running: { object, event, coordinates, journal } }: Chain): number {
  return image.bytes + object.length + event.length + coordinates.length + journal.bytes
}
