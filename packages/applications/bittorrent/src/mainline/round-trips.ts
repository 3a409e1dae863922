// Measures the round-trip time to the clients of the DHT, for proximity.ts. Clients do not say
// where they are, but they answer pings.
//
// A client's first request for peers waits while it is pinged three times in a row, but no longer
// than `PROOF_MS`. Each later request adds a ping. The shortest time counts, because queues and
// busy machines only add to it. A client cannot appear nearer than it is, since its reply needs the
// random transaction id of the ping.
//
// A client is an address with a port: hosts that share an address may be far apart, and must not
// change each other's times.

import { LruMap } from '@halley/basics'
import { type Endpoint, showEndpoint } from '@halley/mainline'
import {
  FIRST_PINGS,
  MAX_ADDRESSES,
  MAX_PINGS,
  MAX_WAITING_PER_ADDRESS,
  MUTE_MS,
  PROOF_MS,
  PROVEN_MS
} from './limits.ts'

export interface RoundTrip {
  /** The shortest time so far. Later pings may lower it. */
  readonly ms: number
}

interface Measurement {
  /** Infinite until the client has replied. */
  ms: number
  pings: number
  /** When the client is measured again from the start. */
  expiresAt: number
}

export interface RoundTripsOptions {
  ping(to: Endpoint, done: (hasReplied: boolean) => void): void
  /** Whether an address that may be forged can be pinged now. */
  mayChallenge(ip: string, now: number): boolean
  now(): number
}

export class RoundTrips {
  readonly #options: RoundTripsOptions
  readonly #measurements = new LruMap<string, Measurement>(MAX_ADDRESSES)
  /** The requests that wait for the first pings, by client, oldest first. */
  readonly #waiting = new Map<
    string,
    { readonly since: number; readonly requests: (() => void)[] }
  >()

  constructor(options: RoundTripsOptions) {
    this.#options = options
  }

  /** Undefined if the client has not replied to a ping. */
  of(client: Endpoint): RoundTrip | undefined {
    const measurement = this.#measurements.peek(showEndpoint(client))
    return Number.isFinite(measurement?.ms) ? measurement : undefined
  }

  /**
   * Pings a client that has sent a request, if a ping is due.
   * @returns whether the request has to wait. `resume` is then called later.
   */
  measure(client: Endpoint, resume: () => void): boolean {
    const name = showEndpoint(client)
    const now = this.#options.now()
    const waiting = this.#waiting.get(name)
    if (waiting !== undefined) {
      if (waiting.requests.length >= MAX_WAITING_PER_ADDRESS) return false
      waiting.requests.push(resume)
      return true
    }
    const known = this.#measurements.get(name)
    if (known !== undefined && now < known.expiresAt) {
      if (Number.isFinite(known.ms) && known.pings < MAX_PINGS) this.#ping(client, known)
      return false
    }
    if (!this.#options.mayChallenge(client.ip, now)) return false
    const measurement = { ms: Number.POSITIVE_INFINITY, pings: 0, expiresAt: now + MUTE_MS }
    this.#measurements.set(name, measurement)
    this.#waiting.set(name, { since: now, requests: [resume] })
    this.#ping(client, measurement)
    return true
  }

  /** Resumes the requests that have waited long enough. */
  expire(now: number): void {
    for (const [name, { since }] of this.#waiting) {
      if (now - since < PROOF_MS) return
      this.#resume(name)
    }
  }

  #ping(client: Endpoint, measurement: Measurement): void {
    const { ping, now } = this.#options
    const sentAt = now()
    measurement.pings++
    ping(client, (hasReplied) => {
      if (hasReplied) {
        if (!Number.isFinite(measurement.ms)) measurement.expiresAt = sentAt + PROVEN_MS
        measurement.ms = Math.min(measurement.ms, now() - sentAt)
      }
      if (hasReplied && measurement.pings < FIRST_PINGS) this.#ping(client, measurement)
      else this.#resume(showEndpoint(client))
    })
  }

  #resume(name: string): void {
    const requests = this.#waiting.get(name)?.requests ?? []
    this.#waiting.delete(name)
    for (const resume of requests) resume()
  }
}
