// The entry point for requests from this node's clients: verifies and admits each one, and answers it exactly once.
//
//   client ──► proof ──► queue of large writes ──► admission ──► origin.ts ──► wait for a later reply ──► client
//                │                 │                    │
//                └─────────────────┴────────────────────┴──► refused at once
//
// A request for an ordered object goes to ../ordered.ts instead of origin.ts.
import {
  type Caller,
  type ClientRequest,
  type ClientResponse,
  type Coordinate,
  Counts,
  type Failure,
  type Key,
  type Millis,
  type PutRequest,
  sourceOf,
  TransitMap
} from '@halley/model'
import { ADMISSION_COUNTS, REPLY_COUNTS } from '../counts.ts'
import { Admission, type AdmissionOptions, isBusy } from './admission.ts'
import { LargeWrites } from './large-writes.ts'
import type { Origin } from './origin.ts'
import type { Proofs } from './proofs.ts'
import { aged } from './receipts.ts'
import { Replies, type RepliesInit, type RepliesOptions } from './replies.ts'

export interface IntakeInit extends Omit<RepliesInit, 'counts'> {
  readonly options: AdmissionOptions & RepliesOptions
  readonly origin: Pick<Origin, 'start' | 'abandon'>
  readonly proofs: Proofs
  /** The group of an ordered key, and undefined for any other. */
  readonly groupOf: (key: Key) => number | undefined
  /** The client begins to wait for a later reply. */
  readonly waits: (client: number) => void
  /** Reports a failed assertion. */
  readonly broken: (message: string) => void
  readonly now: () => Millis
  /** This node's network coordinates, which the requests of its clients carry. */
  readonly coordinates: () => Coordinate | undefined
}

export class Intake {
  readonly counts = new Counts({ busyClients: ADMISSION_COUNTS.busyClients, ...REPLY_COUNTS })
  readonly replies: Replies
  readonly #init: IntakeInit
  /**
   * One admission limit for each Raft group, and one for all always-writable objects. Otherwise requests that wait for a lost majority would crowd out all
   * others.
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
    const group = this.#init.groupOf(request.key)
    if (!this.#admissions.has(group)) this.#admissions.set(group, new Admission(this.#init.options, 1))
    this.#unanswered.set(id, this.#admissions.get(group) as Admission)
    const caller = this.#init.proofs.prove(request, claimed)
    if ('code' in caller) return this.#answer(id, { ok: false, failure: caller })
    if (request.op === 'put') this.#queue(id, request, caller, waitMs)
    else this.#admit(id, request, caller, waitMs)
  }

  #queue(id: number, request: PutRequest, caller: Caller, waitMs: Millis | undefined): void {
    const { now } = this.#init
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
    this.#init.origin.start(
      id,
      request,
      coordinates === undefined ? caller : Object.assign({}, caller, { coordinates })
    )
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
