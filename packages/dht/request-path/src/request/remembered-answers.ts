// The answers that a node keeps so that a retried request gets the same answer and does not run
// again (receipts.ts). Their memory is bounded.
//
// When the memory is full, the sources (client addresses) that use most of it lose their oldest
// answers. So a client that floods the node evicts its own answers, and not those of others.

import type { Millis } from '@halley/basics'
import {
  type ClientResponse,
  decodeMessage,
  encodeMessage,
  type Message,
  REMEMBERED_MS
} from '@halley/model'

/** Room for about 25,000 answers to writes. */
const MAX_BYTES = 16 * 1024 * 1024

/** What an answer takes besides its bytes and its names: the digest, and its places in the maps. */
const OVERHEAD_BYTES = 512

/** An eviction frees this share of the memory, so that it is rare. */
const EVICTED_SHARE = 0.1

/** Interval at which expired answers are dropped. */
const SWEEP_MS = 60_000

export interface Answer {
  /** A hash of the request. */
  readonly digest: string
  readonly response: ClientResponse
}

interface Entry {
  readonly names: readonly string[]
  readonly digest: string
  /**
   * The response as a message, in Latin-1. A decoded one takes several times the memory, and may
   * hold on to larger buffers.
   */
  readonly encoded: string
  readonly at: Millis
  readonly bytes: number
}

interface Source {
  /** The oldest first. */
  readonly entries: Entry[]
  bytes: number
}

/** Called for each answer that is dropped, so that retries from that time count as in doubt. */
type Dropped = (answeredAt: Millis, why: 'expired' | 'full') => void

export class RememberedAnswers {
  readonly #dropped: Dropped
  readonly #max: number
  readonly #byName = new Map<string, Entry>()
  readonly #sources = new Map<string, Source>()
  #bytes = 0
  #sweepAt: Millis = 0

  constructor(dropped: Dropped, max = MAX_BYTES) {
    this.#dropped = dropped
    this.#max = max
  }

  find(name: string, now: Millis): Answer | undefined {
    if (now >= this.#sweepAt) {
      this.#sweepAt = now + SWEEP_MS
      this.#drop('expired', ({ at }) => at < now - REMEMBERED_MS)
    }
    const entry = this.#byName.get(name)
    if (entry === undefined) return undefined
    const { response } = decodeMessage(Buffer.from(entry.encoded, 'latin1')) as Message & {
      type: 'response'
    }
    return { digest: entry.digest, response }
  }

  /**
   * @param from who is charged for the memory
   * @param names by which a retry finds the answer: its id, and for a signed write also the id in
   *   its proof
   */
  add(from: string, names: readonly string[], { digest, response }: Answer, now: Millis): void {
    const encoded = Buffer.from(encodeMessage({ type: 'response', id: 0, response })).toString(
      'latin1'
    )
    const bytes = names.reduce((sum, name) => sum + name.length, OVERHEAD_BYTES + encoded.length)
    const entry = { names, digest, encoded, at: now, bytes }
    const source = this.#sources.get(from) ?? { entries: [], bytes: 0 }
    this.#sources.set(from, source)
    source.entries.push(entry)
    source.bytes += bytes
    this.#bytes += bytes
    for (const name of names) this.#byName.set(name, entry)
    if (this.#bytes > this.#max) this.#evict()
  }

  /** Trims every source to nine tenths of the largest, again and again, until enough is free. */
  #evict(): void {
    const target = (1 - EVICTED_SHARE) * this.#max
    while (this.#bytes > target) {
      let largest = 0
      for (const { bytes } of this.#sources.values()) largest = Math.max(largest, bytes)
      const keptPerSource = (1 - EVICTED_SHARE) * largest
      this.#drop('full', (_, source) => source.bytes > keptPerSource && this.#bytes > target)
    }
  }

  /** Drops the oldest answers of each source, as long as the condition holds. */
  #drop(why: Parameters<Dropped>[1], isDropped: (entry: Entry, source: Source) => boolean): void {
    for (const [from, source] of this.#sources) {
      let count = 0
      for (const entry of source.entries) {
        if (!isDropped(entry, source)) break
        count++
        source.bytes -= entry.bytes
        this.#bytes -= entry.bytes
        for (const name of entry.names) this.#byName.delete(name)
        this.#dropped(entry.at, why)
      }
      source.entries.splice(0, count)
      if (source.entries.length === 0) this.#sources.delete(from)
    }
  }
}
