// Limits the joins and the messages of clients in rooms. A presence or an emit (a call without a
// response) is not a request, so no answer could refuse it. A client that sends too many is slowed
// instead: its socket is not read for a while. visits.ts charges the methods that a visitor emits.
//
// Each connection has its own rate. The visitors at one address also share a rate, which is much
// higher, so that one of them cannot use it up.

import { LruMap, type Rate, TokenBucket } from '@halley/basics'
import { steadyMs } from '@halley/clock'
import type { Source } from '@halley/model'
import { HalleyError } from 'halley'
import { GatewayError } from '../errors/errors.ts'

const ROOM_RATES = {
  /**
   * The messages of one connection: a presence and an emit for each frame of a display with 120 Hz.
   */
  connection: { size: 500, gain: 250, everyMs: 1_000 },
  /** The messages of all visitors at an address: 50 users who do that at 60 Hz. */
  address: { size: 12_000, gain: 6_000, everyMs: 1_000 },
  /**
   * The joins on a visitor's socket. The node limits those of an address, which one socket must not
   * use up.
   */
  joins: { size: 100, gain: 10, everyMs: 1_000 }
} as const satisfies Record<string, Rate>

/**
 * The limits on open room connections of one WebSocket. They leave room for calls among its
 * requests in flight.
 */
const CONNECTIONS = { socket: 1_000, visitorSocket: 100 }

/** A long message counts as several: as one, plus one for every 2,000 characters. */
const MESSAGE_CHARACTERS = 2_000

/**
 * No pause is longer, because a client leaves a node that is silent for a few seconds. A flood then
 * gets one read of 64 KiB a second.
 */
const PAUSE_MS = 1_000

/** The addresses whose rates are remembered. */
const ADDRESSES = 10_000

/** The rates of the addresses at one gateway. */
export function addressLimits(): LruMap<Source, TokenBucket> {
  return new LruMap(ADDRESSES)
}

/** The limits of one socket. */
export class SocketLimits {
  readonly #addresses: LruMap<Source, TokenBucket>
  readonly #source: Source
  readonly #isVisitor: () => boolean
  readonly #joins = bucketOf('joins')
  /** The rate limit for the messages that belong to no open connection. */
  readonly #strays = bucketOf('connection')
  readonly #open = new Map<number, TokenBucket>()

  constructor(addresses: LruMap<Source, TokenBucket>, source: Source, isVisitor: () => boolean) {
    this.#addresses = addresses
    this.#source = source
    this.#isVisitor = isVisitor
  }

  /**
   * Admits a join, which counts until `release`.
   * @throws GatewayError ROOMS_EXCEEDED, HalleyError BUSY
   */
  admit(request: number): void {
    const isVisitor = this.#isVisitor()
    const allowed = isVisitor ? CONNECTIONS.visitorSocket : CONNECTIONS.socket
    if (this.#open.size >= allowed)
      throw new GatewayError('ROOMS_EXCEEDED', `this client is in ${allowed} rooms already`, {
        allowed
      })
    if (isVisitor && !this.#joins.take(steadyMs()))
      throw new HalleyError('BUSY', 'this visitor joins rooms too often', { retryAfterMs: 1_000 })
    this.#open.set(request, bucketOf('connection'))
  }

  release(request: number): void {
    this.#open.delete(request)
  }

  /**
   * Counts a message against the rates. Returns for how many milliseconds the socket should not be
   * read.
   * @param request the join that the message belongs to
   */
  charge(request: number | undefined, characters: number): number {
    const count = 1 + characters / MESSAGE_CHARACTERS
    const ownMs = overdraw(
      this.#open.get(request ?? Number.NaN) ?? this.#strays,
      'connection',
      count
    )
    // A message beyond its connection's own rate is not charged to the address, so that it does not
    // slow the other visitors there.
    if (ownMs > 0 || !this.#isVisitor()) return ownMs
    const shared = this.#addresses.get(this.#source) ?? bucketOf('address')
    this.#addresses.set(this.#source, shared)
    return overdraw(shared, 'address', count)
  }
}

function bucketOf(rate: keyof typeof ROOM_RATES): TokenBucket {
  return new TokenBucket(ROOM_RATES[rate], steadyMs())
}

/**
 * Takes `count` tokens, even if the bucket has fewer. Returns the milliseconds until it is no
 * longer overdrawn. A debt beyond the longest pause is forgiven.
 */
function overdraw(bucket: TokenBucket, rate: keyof typeof ROOM_RATES, count: number): number {
  const tokensPerMs = ROOM_RATES[rate].gain / ROOM_RATES[rate].everyMs
  const left = bucket.charge(Math.min(count, bucket.refill(steadyMs()) + PAUSE_MS * tokensPerMs))
  return Math.max(0, -left / tokensPerMs)
}
