// Decides whether and when a client's request becomes an event (service.ts), so that a request
// which is retried takes effect only once.
//
// An identified request has names by which its retries are recognised, and may name a predecessor
// that has to run first. A receipt is the stored response to such a request (receipts.ts). The
// first row that matches decides:
//
//   the request is not identified          it begins at once
//   an earlier attempt is in progress      it waits for that attempt to end, and is then submitted
//                                          again
//   its receipt has a response             it gets that response, once the leader is confirmed
//   its predecessor is in progress         it begins after the predecessor
//   otherwise                              it begins at once
//
// Some receipts say only that the earlier attempt had no effect. The request then continues with
// the last two rows, as a rerun that must have no effect either.
//
// Invariants: at most one attempt at a request is in progress. At most `WAITING_ATTEMPTS` wait for
// any one event or receipt.

import { TransitMap } from '@halley/basics'
import {
  type Caller,
  type ClientRequest,
  type ClientResponse,
  type Failure,
  mayTakeEffect
} from '@halley/model'
import type { EventParts } from './parts.ts'
import { type IdentifiedRequest, identify, isNotKept } from './receipts.ts'
import type { Requester } from './requesters.ts'
import { Run, type RunSteps } from './run.ts'

/** Attempts that may wait for an earlier attempt at the same request. */
const WAITING_ATTEMPTS = 16

const REPEATED: Failure = {
  code: 'BUSY',
  message: 'too many attempts at this request wait for its object already; try again in a moment',
  details: { allowed: WAITING_ATTEMPTS }
}

/** A retry that is answered from its receipt. */
interface Repeat {
  readonly requester: Requester
  readonly response: ClientResponse
}

export class Deduplicator {
  readonly #parts: EventParts
  readonly #steps: RunSteps
  /** The identified requests in progress, under each of their names. */
  readonly #inProgress = new TransitMap<string, Run>()
  /** The retries that wait for the leader's confirmation, by request and outcome. */
  readonly #repeats = new Map<string, Repeat[]>()

  constructor(parts: EventParts, steps: RunSteps) {
    this.#parts = parts
    this.#steps = steps
  }

  submit(requester: Requester, request: ClientRequest, caller: Caller): void {
    const { attempt } = caller
    const run = new Run(this.#steps, request, caller)
    run.requester = requester
    if (attempt === undefined || !mayTakeEffect(request)) return run.begin()
    const identified = identify(request, caller, attempt)
    run.identified = identified

    const earlier = this.#attemptInProgress(identified)
    if (earlier !== undefined) return this.#submitAfter(earlier, requester, request, caller)

    let response: ClientResponse | undefined
    try {
      response = this.#parts.receipts.find(identified)
    } catch (error) {
      return this.#parts.requesters.fail(requester, this.#parts.term.retireFor(error))
    }
    if (response !== undefined) {
      if (!isNotKept(response)) return this.#repeat(requester, identified, response)
      // The first attempt had no effect, so its response was not kept.
      run.isRerun = true
    }
    this.#beginInOrder(run, identified)
  }

  /** The event is no longer in progress. From now on, its receipt answers the retries. */
  ended({ identified }: Run): void {
    for (const name of identified?.names ?? []) this.#inProgress.delete(name)
  }

  #attemptInProgress({ names }: IdentifiedRequest): Run | undefined {
    for (const name of names) {
      const run = this.#inProgress.get(name)
      if (run !== undefined) return run
    }
    return undefined
  }

  /** Submits the request again once `earlier`, another attempt at it, has ended. */
  #submitAfter(earlier: Run, requester: Requester, request: ClientRequest, caller: Caller): void {
    if (earlier.waiting.length >= WAITING_ATTEMPTS)
      return this.#parts.requesters.fail(requester, REPEATED)
    earlier.whenEnded(() => {
      // The earlier attempt gave up on a unique key. If this one waited as long, its client would
      // time out without learning that nothing was done.
      if (earlier.claim?.failure?.code === 'BUSY')
        this.#parts.requesters.fail(requester, earlier.claim.failure)
      else this.submit(requester, request, caller)
    })
  }

  /**
   * Answers a retry from its receipt, once the leadership is confirmed. While the majority is slow,
   * each gateway that the client has tried sends the request again and again. These attempts share
   * one place among the held responses, or a few hundred requests would fill them all.
   */
  #repeat(requester: Requester, { names }: IdentifiedRequest, response: ClientResponse): void {
    // Retries share a place only if their outcome is the same. An attempt that was too old to run
    // may be followed by one that has run, and whose entry comes later in the log.
    const name = JSON.stringify([names, response.ok || response.failure.code])
    const repeats = this.#repeats.get(name) ?? []
    if (repeats.length >= WAITING_ATTEMPTS) return this.#parts.requesters.fail(requester, REPEATED)
    this.#parts.counts.add('orderedRepeats')
    repeats.push({ requester, response })
    // The first of them has asked for the confirmation already.
    if (repeats.length > 1) return
    this.#repeats.set(name, repeats)
    this.#parts.leader.afterConfirmation(() => {
      this.#repeats.delete(name)
      for (const { requester, response } of repeats)
        this.#parts.requesters.answer(requester, { kind: 'response', response, isRecorded: true })
    })
  }

  #beginInOrder(run: Run, identified: IdentifiedRequest): void {
    const predecessor =
      identified.after === undefined ? undefined : this.#inProgress.get(identified.after)
    if (predecessor !== undefined && predecessor.waiting.length >= WAITING_ATTEMPTS)
      return this.#parts.requesters.fail(run.requester, REPEATED)
    for (const name of identified.names) this.#inProgress.set(name, run)
    if (predecessor === undefined || isAheadOf(predecessor, identified.request))
      this.#beginIdentified(run, identified)
    else predecessor.whenEnded(() => this.#beginIdentified(run, identified))
  }

  #beginIdentified(run: Run, { request, attempt: { ttlMs } }: IdentifiedRequest): void {
    // The expiry is computed again from the lifetime, since the origin's clock may differ from the
    // group's.
    if (request.op === 'put' && 'expiresAt' in request && ttlMs !== undefined)
      run.request = { ...request, expiresAt: this.#parts.store.time + ttlMs }
    run.begin()
  }
}

/**
 * Whether the predecessor is a call that is already queued for the same instance. Calls keep their
 * order there, so the successor need not wait.
 */
function isAheadOf({ hasBegun, identified }: Run, { op, key }: ClientRequest): boolean {
  return (
    hasBegun && op === 'call' && identified?.request.op === op && identified.request.key === key
  )
}
