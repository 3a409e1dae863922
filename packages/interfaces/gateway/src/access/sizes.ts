// Refuses requests by their size, before anything in them is parsed. There are three limits:
//
//   bytes of the body       the route's limit, which the adapters apply       BODY_TOO_LARGE
//   values in the body      the route's limit                                 VALUE_TOO_LARGE
//   values of all requests  a quarter of the heap, shared by address          BUSY
import { getHeapStatistics } from 'node:v8'
import { Quota, type Source } from '@halley/model'
import { HalleyError } from 'halley'
import type { Call, Route } from '../call.ts'
import { sourceAt } from '../connections/connections.ts'
import { GatewayError } from '../errors/errors.ts'
import { BODY_LIMITS, type BodyLimit } from '../limits.ts'

/**
 * The heap that a value takes while its request is in flight: an empty object has 56 bytes, and is
 * copied once.
 */
const VALUE_HEAP_BYTES = 128

/**
 * A request with at most this many values is not charged. Its values take about as much heap as
 * the request itself.
 */
const UNCHARGED_VALUES = 64

export function bodyLimitOf({ about }: Route): BodyLimit {
  return about.bodyLimit ?? BODY_LIMITS.usual
}

/**
 * The largest body that any route accepts from a visitor with this right. For other rights, the
 * WebSocket's own limit is enough.
 */
export function largestBodyOf(right: string | undefined): number {
  if (right === 'call') return BODY_LIMITS.call.bytes
  return right === 'owned' ? BODY_LIMITS.entries.bytes : Number.POSITIVE_INFINITY
}

export function bodyTooLarge(allowed: number): GatewayError {
  return new GatewayError('BODY_TOO_LARGE', `the body is larger than ${allowed} bytes`, { allowed })
}

/**
 * The JSON values in the body and the query of a request.
 * @throws HalleyError VALUE_TOO_LARGE
 */
export function valuesOf(route: Route, { body, query }: Call): number {
  const [used, allowed] = [body?.values ?? 0, bodyLimitOf(route).values]
  if (used > allowed) {
    const message = `the body has ${used} values; at most ${allowed} are allowed`
    throw new HalleyError('VALUE_TOO_LARGE', message, { used, allowed })
  }
  // JSON in a query is not parsed yet, so its values are estimated from its commas and opening
  // brackets.
  return query === '' ? used : used + (query.match(/[,[]|%2C|%5B/gi)?.length ?? 0)
}

/** The heap that the parsed values of requests in flight take. */
export class ParsedValues {
  readonly #quota: Quota

  constructor(bytes = Math.floor(getHeapStatistics().heap_size_limit / 4)) {
    this.#quota = new Quota(bytes)
  }

  /**
   * Charges the values of a request to its client's address.
   * @returns a function that releases the values, which is idempotent; undefined if they are not
   *   charged
   * @throws HalleyError BUSY
   */
  hold(address: string | undefined, values: number): (() => void) | undefined {
    return values <= UNCHARGED_VALUES ? undefined : this.#charge(sourceAt(address), values)
  }

  #charge(source: Source, values: number): () => void {
    const quota = this.#quota
    // Any single request has to fit, however small the heap is. So it is charged at most 75 % of
    // the quota, of which one address may hold 80 %.
    let bytes = Math.min(values * VALUE_HEAP_BYTES, Math.floor(0.75 * quota.allowed))
    const release = (): void => {
      quota.add(source, -bytes)
      bytes = 0
    }
    quota.add(source, bytes)
    if (quota.admits(source)) return release
    release()
    const message =
      'the values in the requests of this address hold its share of the memory of this node'
    throw new HalleyError('BUSY', message, { allowed: quota.allowed, retryAfterMs: 100 })
  }
}
