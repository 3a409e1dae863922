// Caches the states of objects in QuickJS's format, so that the next job of an object need not
// translate its state from CBOR again (from-cbor.ts).
//
// Each object has one entry, which is used only if its CBOR equals the job's, byte for byte. So an
// entry is never stale, whatever has happened to the object since.
//
// An object's last reply is cached in the same way, because a method runs for each user who watches
// it, and most methods give them all the same reply.
import { LRUCache } from 'lru-cache'
import type { Position } from '../values/decode.ts'
import { fromCbor } from './from-cbor.ts'
import { itemToCbor, type Translated } from './to-cbor.ts'

const MAX_BYTES = 32 * 2 ** 20

/** The overhead of an entry. */
const ENTRY_BYTES = 512

/** Translating a smaller state takes less time than keeping it. */
const SMALL_BYTES = 256

/**
 * The size of the cache of replies. It is small, because a reply is needed again at once, or never.
 */
const REPLY_BYTES = 4 * 2 ** 20

interface TranslatedReply extends Translated {
  readonly maxBytes: number
  readonly end: Position
}

const sizeCalculation = ({ cbor, message }: Translated) =>
  cbor.length + message.length + ENTRY_BYTES

/** A reader appends to the `starts` of its position, so the cache must not share that array. */
const copyOfPosition = (position: Position): Position => ({
  ...position,
  starts: position.starts.slice()
})

export class TranslationCache {
  readonly #states: LRUCache<string, Translated>
  readonly #replies = new LRUCache<string, TranslatedReply>({
    maxSize: REPLY_BYTES,
    sizeCalculation: (reply) => sizeCalculation(reply) + 8 * reply.end.starts.length
  })

  constructor(maxBytes = MAX_BYTES) {
    this.#states = new LRUCache({ maxSize: maxBytes, sizeCalculation })
  }

  /** Whether the state is large enough to be cached. */
  keeps(cbor: Uint8Array): boolean {
    return cbor.length >= SMALL_BYTES
  }

  /**
   * The state as the message `[state]`, or undefined if the fast translation does not support it.
   */
  messageOf(object: string, cbor: Uint8Array): Uint8Array | undefined {
    if (!this.keeps(cbor)) return fromCbor(cbor)
    const known = this.#states.get(object)
    if (known !== undefined && Buffer.compare(known.cbor, cbor) === 0) return known.message
    const message = fromCbor(cbor)
    if (message !== undefined) this.keep(object, { cbor, message })
    return message
  }

  /**
   * Like `itemToCbor`.
   * @param from where the reply begins in the message
   */
  replyOf(
    object: string,
    message: Uint8Array,
    from: Position,
    maxBytes: number
  ): ReturnType<typeof itemToCbor> {
    const known = this.#replies.get(object)
    if (known?.maxBytes === maxBytes && Buffer.compare(known.message, message) === 0)
      return [known.cbor, copyOfPosition(known.end)]
    const translated = itemToCbor(message, from, maxBytes)
    if (translated === undefined) return undefined
    const [cbor, end] = translated
    this.#replies.set(object, {
      cbor,
      message: new Uint8Array(message),
      maxBytes,
      end: copyOfPosition(end)
    })
    return translated
  }

  /** Keeps copies, because the bytes may be part of a buffer that is large, or is reused. */
  keep(object: string, { cbor, message }: Translated): void {
    if (!this.keeps(cbor)) return
    const both = Buffer.allocUnsafeSlow(cbor.length + message.length)
    both.set(cbor)
    both.set(message, cbor.length)
    this.#states.set(object, {
      cbor: both.subarray(0, cbor.length),
      message: both.subarray(cbor.length)
    })
  }
}
