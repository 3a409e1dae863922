// Admission control: limits how many requests this node has in flight at a time. Further requests
// are refused at once (BUSY), so that they do not time out late.
//
//   begin ──► refused (BUSY)
//     └─────► in flight ──► ended ──► every ADJUST_MS, the limit is adjusted
//
//   the median time is                              the limit becomes
//   above the target                                3/4 of itself
//   below half the target, and the limit is used    5/4 of itself
//   below half the target                           at least as many as the node answers within
//                                                   the target
//
// The limit is not a constant, because a request may take 0.3 ms, or 10 ms with a handler, and a
// disk may sync in 0.1 or in 50 ms. By Little's law, latency settles near the target
// (`requestPatienceMs`), however fast the node is. The median decides, not a tail: if one replica
// is dead, some requests wait for its timeout, and refusing others would not help them.
//
// The last rule is for bursts. A fast node has few requests in flight, but after a pause of 200 ms
// hundreds arrive at once.
//
// Between nodes that are far apart every request is slow, and fewer at a time would not be faster.
// So the target is at least three times the latency of an uncontended request.
//
// When the limit is reached, an origin (the node that a request comes from) that has less than an
// equal share is still admitted. So the origins that have more make room for it: they are refused
// until the total is below the limit again.

import { CountMap, type Millis, TransitMap } from '@halley/basics'
import type { ClientResponse, Failure } from '@halley/model'

export const ADMISSION_DEFAULTS = {
  /** The highest limit of requests in flight, however fast they are. */
  requestsAtMost: 1_024,
  /** The lowest limit of requests in flight, however slow they are. */
  requestsAtLeast: 16,
  /**
   * The target for the median latency, in milliseconds. If requests take longer, fewer may be in
   * flight.
   */
  requestPatienceMs: 500
}

export type AdmissionOptions = Readonly<typeof ADMISSION_DEFAULTS>

/** Origins below an equal share may exceed the limit by this factor. */
const OVERDRAFT = 1.25

/** The limit is adjusted this often at most, and only after this many requests. */
const ADJUST_MS = 100
const ADJUST_REQUESTS = 16

/** Between two adjustments, the times of this many requests are kept. */
const MAX_LATENCIES = 256

/**
 * A request is uncontended if fewer than UNCONTENDED others are in flight when it begins. The
 * latest UNCONTENDED_SAMPLES times are kept.
 */
const UNCONTENDED = 2
const UNCONTENDED_SAMPLES = 16

/**
 * The target is at least this many times the latency of an uncontended request, but at most
 * LONGEST_FACTOR times the option.
 */
const UNCONTENDED_FACTOR = 3
const LONGEST_FACTOR = 8

interface InFlight {
  readonly from: string
  readonly since: Millis
  readonly isUncontended: boolean
}

export class Admission {
  readonly #options: AdmissionOptions
  readonly #maxShare: number
  readonly #inFlight = new TransitMap<number, InFlight>()
  /** Requests in flight from each origin. */
  readonly #byOrigin = new CountMap<string>()
  #allowed: number
  /** How long requests took since the last adjustment. */
  #latencies: Millis[] = []
  #answered = 0
  readonly #uncontendedLatencies: Millis[] = []
  #uncontendedRequests = 0
  /** Most requests in flight at a time since the last adjustment. */
  #peak = 0
  #adjustedAt: Millis = 0

  /**
   * @param share the share of the limit that one origin may use, so that there is room for others
   */
  constructor(options: AdmissionOptions, share: number) {
    this.#options = options
    this.#maxShare = share
    // The limit starts at a quarter of its maximum, and adapts from there.
    this.#allowed = Math.max(options.requestsAtLeast, Math.ceil(options.requestsAtMost / 4))
  }

  /**
   * A request arrives. Returns the failure to refuse it with; otherwise it is in flight, and
   * `ended` has to follow.
   */
  begin(id: number, from: string, now: Millis): Failure | undefined {
    const ofOrigin = this.#byOrigin.of(from)
    // The origins include this one. If it stays within an equal share, it may overdraw the limit.
    const origins = this.#byOrigin.counts.size + (ofOrigin === 0 ? 1 : 0)
    const limit =
      ofOrigin + 1 <= this.#allowed / origins ? OVERDRAFT * this.#allowed : this.#allowed
    if (this.#inFlight.size >= limit || ofOrigin >= Math.ceil(this.#maxShare * this.#allowed)) {
      const used = this.#inFlight.size
      const message = `this node has ${used} requests in flight, and no room for more at the moment; try again`
      return { code: 'BUSY', message, details: { used, allowed: this.#allowed } }
    }
    this.#inFlight.set(id, { from, since: now, isUncontended: this.#inFlight.size < UNCONTENDED })
    this.#byOrigin.add(from, 1)
    this.#peak = Math.max(this.#peak, this.#inFlight.size)
    return undefined
  }

  /**
   * The request was answered. Nothing happens if it was refused here.
   *
   * @param refused whether another node refused it with BUSY. Then its latency is not recorded.
   */
  ended(id: number, now: Millis, refused: boolean): void {
    const request = this.#inFlight.get(id)
    if (request === undefined) return
    this.#inFlight.delete(id)
    this.#byOrigin.add(request.from, -1)
    if (!refused) this.#recordLatency(now - request.since, request.isUncontended)
    if (this.#latencies.length >= ADJUST_REQUESTS && now - this.#adjustedAt >= ADJUST_MS)
      this.#adjust(now)
  }

  /** The limit: this many requests may be in flight now. */
  get allowed(): number {
    return this.#allowed
  }

  #recordLatency(ms: Millis, isUncontended: boolean): void {
    this.#answered++
    if (this.#latencies.length < MAX_LATENCIES) this.#latencies.push(ms)
    if (isUncontended)
      this.#uncontendedLatencies[this.#uncontendedRequests++ % UNCONTENDED_SAMPLES] = ms
  }

  #adjust(now: Millis): void {
    const { requestsAtMost, requestsAtLeast, requestPatienceMs } = this.#options
    const distantTargetMs = Math.min(
      LONGEST_FACTOR * requestPatienceMs,
      UNCONTENDED_FACTOR * medianOf(this.#uncontendedLatencies)
    )
    const targetMs = Math.max(requestPatienceMs, distantTargetMs)
    const median = medianOf(this.#latencies)
    const isUsed = this.#peak >= 0.75 * this.#allowed
    if (median > targetMs)
      this.#allowed = Math.max(requestsAtLeast, Math.floor(this.#allowed * 0.75))
    else if (median < targetMs / 2) {
      // How many requests the node answers within the target, at its rate since the last
      // adjustment.
      const proven = Math.floor((this.#answered * targetMs) / (now - this.#adjustedAt))
      const raised = isUsed ? Math.ceil(this.#allowed * 1.25) : this.#allowed
      this.#allowed = Math.min(requestsAtMost, Math.max(raised, proven))
    }
    this.#latencies = []
    this.#answered = 0
    this.#peak = this.#inFlight.size
    this.#adjustedAt = now
  }
}

/** 0 if there are no times. */
function medianOf(times: readonly Millis[]): Millis {
  return Float64Array.from(times).sort()[times.length >> 1] ?? 0
}

export function isBusy(response: ClientResponse): boolean {
  return !response.ok && response.failure.code === 'BUSY'
}
