// The entry point for requests from this node's clients: verifies and admits each one, and answers
// it exactly once.
//
//   client ──► proof ──► queue of large writes ──► admission ──► origin.ts
//                │                 │                    │           └──► wait for a later reply
//                └─────────────────┴────────────────────┤                  └──► client
//                                                       └──► refused at once
//
// A request for an ordered object goes to node/node/src/cores/ordered.ts instead of origin.ts.
//
// The proof is a user's signature of the request. Admission limits the requests in flight. A later
// reply is long polling: if a get with a `capability` has an empty response, its client waits until
// the object replies in a later event (replies.ts).

import { Counts, type Millis, TransitMap } from '@halley/basics'
import {
  type Caller,
  type ClientRequest,
  type ClientResponse,
  type Failure,
  type Key,
  sourceOf
} from '@halley/model'
import { ADMISSION_COUNTS, REPLY_COUNTS } from '../counts.ts'
import type { Parts } from '../parts.ts'
import { Admission, type AdmissionOptions, isBusy } from './admission.ts'
import { LargeWrites } from './large-writes.ts'
import type { Origin } from './origin.ts'
import { aged } from './receipts.ts'
import { Replies, type RepliesInit, type RepliesOptions } from './replies.ts'

export interface IntakeInit
  extends Omit<RepliesInit, 'counts'>,
    Pick<Parts, 'proofs' | 'broken' | 'now' | 'coordinates'> {
  readonly options: AdmissionOptions & RepliesOptions
  readonly origin: Pick<Origin, 'start' | 'abandon'>
  /** The group of an ordered key, and undefined for any other. */
  readonly groupOf: (key: Key) => number | undefined
  /** The client begins to wait for a later reply. */
  readonly waits: (client: number) => void
}

export class Intake {
  readonly counts = new Counts({ busyClients: ADMISSION_COUNTS.busyClients, ...REPLY_COUNTS })
  readonly replies: Replies
  readonly #init: IntakeInit
  /**
   * One admission limit for each Raft group, and one for all always-writable objects. Otherwise
   * requests that wait for a lost majority would crowd out all others.
   */
  readonly #admissions = new Map<number | undefined, Admission>()
  readonly #largeWrites: LargeWrites
  readonly #unanswered = new TransitMap<number, Admission>()

  constructor(init: IntakeInit) {
    this.#init = init
    this.#largeWrites = new LargeWrites((id, failure) => this.#answer(id, { ok: false, failure }))
    this.replies = new Replies({
      ...init,
      counts: this.counts,
      answer: (id, response) => this.#answer(id, response)
    })
  }

  /** @param waitMs how long the client would wait for a later reply */
  request(id: number, request: ClientRequest, claimed: Caller, waitMs: Millis | undefined): void {
    const { options, proofs, groupOf, now } = this.#init
    const admission = this.#admissions.getOrInsertComputed(
      groupOf(request.key),
      () => new Admission(options, 1)
    )
    this.#unanswered.set(id, admission)
    const caller = proofs.prove(request, claimed)
    if ('code' in caller) return this.#answer(id, { ok: false, failure: caller })
    if (request.op !== 'put') return this.#admit(id, request, caller, waitMs)
    const queuedAt = now()
    this.#largeWrites.enter(id, request, () =>
      this.#admit(id, request, aged(caller, now() - queuedAt), waitMs)
    )
  }

  #admit(id: number, request: ClientRequest, caller: Caller, waitMs: Millis | undefined): void {
    const now = this.#init.now()
    const failure =
      this.#unanswered.get(id)?.begin(id, sourceOf(caller.address), now) ??
      this.#expectReply(id, request, caller, waitMs)
    if (failure !== undefined) {
      this.counts.add('busyClients')
      return this.answered(id, { ok: false, failure })
    }
    const coordinates = this.#init.coordinates()
    const placed = coordinates === undefined ? caller : Object.assign({}, caller, { coordinates })
    this.#init.origin.start(id, request, placed)
  }

  #expectReply(
    id: number,
    request: ClientRequest,
    { capability, address }: Caller,
    waitMs: Millis | undefined
  ): Failure | undefined {
    if (waitMs === undefined || capability === undefined) return undefined
    return this.replies.expect(id, request, capability, this.#init.now() + waitMs, address)
  }

  /** The request has its response. The client gets it now, or waits for a later reply. */
  answered(id: number, response: ClientResponse): void {
    this.#unanswered.get(id)?.ended(id, this.#init.now(), isBusy(response))
    const answer = this.replies.responded(id, response)
    if (answer !== undefined) this.#answer(id, answer)
    else this.#init.waits(id)
    this.#largeWrites.ended(id)
  }

  #answer(id: number, response: ClientResponse): void {
    if (!this.#unanswered.has(id)) return this.#init.broken('a client was to be answered twice')
    this.#unanswered.delete(id)
    this.#init.answer(id, response)
  }

  /** The client has disconnected. */
  abandon(id: number): void {
    this.#largeWrites.abandon(id)
    this.#init.origin.abandon(id)
  }
}
