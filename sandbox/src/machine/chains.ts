// Suspended handlers, called chains: they wait for their host. A chain is kept as an image of the heap, so it holds no thread, and goes on
// from the same bytes whatever ran in between. Chains are never evicted. If there is no room, the handler that wants to wait fails.
import { SANDBOX_LIMITS } from '../limits.ts'
import { chainsFull } from './failures.ts'
import type { HeapImage } from './image.ts'
import type { Pointer } from './interpreter.ts'
import type { Spent } from './meter.ts'
import { type EventType, InvocationFailure, type MachineRequest } from './outcome.ts'
import type { Program } from './program.ts'

/** An invocation whose handler was called. */
export interface Running {
  readonly program: Program
  readonly request: MachineRequest & { readonly type: EventType }
  /** The object's message and the event's. */
  readonly object: Uint8Array
  readonly event: Uint8Array
  /** Those of the caller and of the node, which the host tells the handler when it asks. */
  readonly coordinates: Uint8Array
  /** Pointers to what the handler got and what it returned. */
  readonly self: Pointer
  readonly first: Pointer
  readonly result: Pointer
  /** The state's words in the heap, if they are known. */
  readonly words: Int32Array | undefined
  /** Numbers of calls that were not answered yet, and how many there were in all. */
  readonly outstanding: ReadonlySet<number>
  readonly asked: number
}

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
    if (this.#chains.size >= chains) throw new InvocationFailure(chainsFull(`${chains} handlers`))
    const held = this.#bytes[classOf(bytes)]
    // The first one always fits, so that no state is too large to wait with.
    if (held > 0 && held + bytes > chainBytes)
      throw new InvocationFailure(chainsFull(`${held} bytes of ${chainBytes}`))
    this.#chains.set(number, chain)
    this.#bytes[classOf(bytes)] += bytes
  }

  /** Takes a chain out; undefined when there is none of this number. */
  take(number: number): Chain | undefined {
    const chain = this.#chains.get(number)
    if (chain === undefined) return undefined
    this.#chains.delete(number)
    const bytes = bytesOf(chain)
    this.#bytes[classOf(bytes)] -= bytes
    return chain
  }
}

function classOf(bytes: number): 'small' | 'large' {
  return bytes > SANDBOX_LIMITS.largeChainBytes ? 'large' : 'small'
}

function bytesOf({ image, running: { object, event, coordinates } }: Chain): number {
  return image.bytes + object.length + event.length + coordinates.length
}
