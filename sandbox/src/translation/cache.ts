// Caches the states of objects in QuickJS's format, so that the next job of an object need not translate its state from CBOR again (from-cbor.ts).
//
// Each object has one entry, which is used only if its CBOR equals the job's, byte for byte. So an entry is never stale, whatever has
// happened to the object since.
import { LRUCache } from 'lru-cache'
import { fromCbor } from './from-cbor.ts'
import type { Translated } from './to-cbor.ts'

const MAX_BYTES = 32 * 2 ** 20

/** The overhead of an entry. */
const ENTRY_BYTES = 512

/** Translating a smaller state takes less time than keeping it. */
const SMALL_BYTES = 256

export class TranslationCache {
  readonly #states: LRUCache<string, Translated>

  constructor(maxBytes = MAX_BYTES) {
    this.#states = new LRUCache({
      maxSize: maxBytes,
      sizeCalculation: ({ cbor, message }) => cbor.length + message.length + ENTRY_BYTES
    })
  }

  keeps(cbor: Uint8Array): boolean {
    return cbor.length >= SMALL_BYTES
  }

  /** The state as the message `[state]`, or undefined if the fast translation does not support it. */
  messageOf(object: string, cbor: Uint8Array): Uint8Array | undefined {
    if (!this.keeps(cbor)) return fromCbor(cbor)
    const known = this.#states.get(object)
    if (known !== undefined && Buffer.compare(known.cbor, cbor) === 0) return known.message
    const message = fromCbor(cbor)
    if (message !== undefined) this.keep(object, { cbor, message })
    return message
  }

  /** Keeps copies, because the bytes may be part of a buffer that is large, or is reused. */
  keep(object: string, { cbor, message }: Translated): void {
    if (!this.keeps(cbor)) return
    const both = Buffer.allocUnsafeSlow(cbor.length + message.length)
    both.set(cbor)
    both.set(message, cbor.length)
    this.#states.set(object, { cbor: both.subarray(0, cbor.length), message: both.subarray(cbor.length) })
  }
}
