// The queries that a leader has accepted and not answered yet. All answers of the service
// (service.ts) to them go through here.
//
// Invariant: a query is answered at most once. At the end of the term all open ones are redirected,
// and any later answer is dropped.

import { TransitMap } from '@halley/basics'
import type { Failure } from '@halley/model'
import { failed, type Result } from '../questions.ts'
import type { Leader } from '../raft/leader.ts'
import { ELSEWHERE } from './term.ts'

/** Ids wrap around here, so that they stay small integers. */
const ID_RANGE = 2 ** 30

/** A query that is not answered yet. */
export interface Requester {
  readonly id: number
  readonly reply: (result: Result) => void
  /** Whether the log has an entry for the query, so that it may take effect. */
  isLogged: boolean
}

export class Requesters {
  readonly #leader: Leader
  readonly #open = new TransitMap<number, Requester>()
  #nextId = 0

  constructor(leader: Leader) {
    this.#leader = leader
  }

  get size(): number {
    return this.#open.size
  }

  add(reply: Requester['reply']): Requester {
    const requester = { id: this.#nextId, reply, isLogged: false }
    this.#nextId = (this.#nextId + 1) % ID_RANGE
    this.#open.set(requester.id, requester)
    return requester
  }

  answer(requester: Requester, result: Result): void {
    const wasOpen = this.#open.delete(requester.id)
    if (wasOpen) requester.reply(result)
  }

  /**
   * Answers once a majority has confirmed that this node still leads, so that the result cannot be
   * stale.
   */
  confirm(requester: Requester, result: Result): void {
    this.#leader.afterConfirmation(() => this.answer(requester, result))
  }

  /** @param requester undefined for an event without a client, such as a tick */
  fail(requester: Requester | undefined, failure: Failure): void {
    if (requester === undefined) return
    if (failure === ELSEWHERE) this.#redirect(requester)
    else this.answer(requester, failed(failure))
  }

  /** Forgets a query without answering it. */
  drop(requester: Requester): void {
    this.#open.delete(requester.id)
  }

  redirectAll(): void {
    for (const requester of [...this.#open.values()]) this.#redirect(requester)
  }

  /** Tells the client's node to find the leader and ask again. */
  #redirect(requester: Requester): void {
    this.answer(requester, { kind: 'elsewhere', mayHaveRun: requester.isLogged })
  }
}
