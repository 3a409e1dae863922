// Answers the lookups that arrive as datagrams. It keeps no session for an asker. A packet that it
// does not accept gets no reply, and an honest asker then dials instead. The cheap checks come
// first, so that a flood takes a bounded share of the CPU.
import type { KeyObject } from 'node:crypto'
import { LruMap, type Millis, TokenBucket } from '@halley/basics'
import { sourceOf } from '../shares.ts'
import { KEY_BYTES, readQuestion, staticKeyOf, staticSecretOf, type Terms } from './noise.ts'
import {
  decodeQuestion,
  encodeAnswer,
  MAX_PIECES,
  nameOf,
  type Report,
  unlessThrown,
  withoutHeader
} from './packets.ts'

/**
 * Rate limits on key exchanges: for all askers together, and for each source address. A key
 * exchange with its answer takes less than a millisecond.
 */
export const RATES = {
  all: { size: 250, gain: 250, everyMs: 1_000 },
  source: { size: 100, gain: 50, everyMs: 1_000 }
}
/** How many source addresses have a rate limit of their own at a time. */
const SOURCES = 1_024
/** This many answered questions are remembered, so that a replayed one is not answered again. */
const REMEMBERED = 8_192

/**
 * What the nodes of a cluster have in common. `psks` are the pre-shared keys (noise.ts). A node
 * asks with the first one, and accepts questions with any of them.
 */
export interface ClusterTerms extends Pick<Terms, 'prologue'> {
  readonly psks: readonly Uint8Array[]
}

export class Answerer {
  readonly #staticKey: Uint8Array
  readonly #staticSecret: KeyObject
  readonly #report: (position: Uint8Array) => Report | undefined
  readonly #all = new TokenBucket(RATES.all)
  readonly #sources = new LruMap<string, TokenBucket>(SOURCES)
  readonly #answered = new LruMap<string, true>(REMEMBERED)

  /** @param privateKey the 64 bytes of the node's Ed25519 key */
  constructor(privateKey: Uint8Array, report: (position: Uint8Array) => Report | undefined) {
    this.#staticKey = staticKeyOf(privateKey.subarray(KEY_BYTES))
    this.#staticSecret = staticSecretOf(privateKey)
    this.#report = report
  }

  /** The packet to send back to the IP address `from`, if any. */
  answer(
    packet: Uint8Array,
    from: string,
    { prologue, psks }: ClusterTerms,
    now: Millis
  ): Uint8Array | undefined {
    const terms = { prologue, staticKey: this.#staticKey }
    const message = withoutHeader(terms, packet)
    if (message === undefined || this.#answered.peek(nameOf(message))) return undefined
    // Each key that is tried costs a key exchange, and so counts against the rate limits.
    for (const psk of psks) {
      if (!this.#admits(from, now)) break
      const question = unlessThrown(() =>
        readQuestion({ ...terms, psk }, this.#staticSecret, message)
      )
      if (question === undefined) continue
      this.#answered.set(nameOf(message), true)
      // A test question asks for the piece MAX_PIECES (asker.ts), and gets an answer without a
      // report.
      const { piece, position } = decodeQuestion(question.payload)
      return question.writeAnswer(
        encodeAnswer(piece < MAX_PIECES ? this.#report(position) : undefined, piece)
      )
    }
    return undefined
  }

  #admits(from: string, now: Millis): boolean {
    const source = sourceOf(`/ip/${from}`)
    const bucket = this.#sources.get(source) ?? new TokenBucket(RATES.source, now)
    this.#sources.set(source, bucket)
    return bucket.take(now) && this.#all.take(now)
  }
}
