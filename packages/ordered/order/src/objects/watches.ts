// The leader's side of watching an ordered object (../origin/watchers.ts). A watch is a long poll:
// it names the revision that its node has seen, and is answered when the object has another one, or
// after `POLL_MS`.
//
// Invariants: no watch learns of a revision before that is committed. The polls are in the order of
// their deadlines.

import type { Millis } from '@halley/basics'
import type { Key } from '@halley/model'
import { unlessDamaged } from '../disk/layout.ts'
import { POLL_MS } from '../questions.ts'
import type { ServiceParts } from './parts.ts'
import type { Requester } from './requesters.ts'

/**
 * The most watches that wait. A further one gets no response and times out, so its node reads the
 * object every few seconds instead.
 */
const POLLS = 20_000

/** The watches of one key, which share the deadline of the first. */
interface Poll {
  readonly until: Millis
  readonly watchers: Requester[]
}

export class Watches {
  readonly #parts: ServiceParts
  readonly #polls = new Map<Key, Poll>()

  constructor(parts: ServiceParts) {
    this.#parts = parts
  }

  add(requester: Requester, key: Key, seenRevision: number): void {
    const { store, requesters } = this.#parts
    const revision = unlessDamaged(() => store.load(key)?.dot.counter ?? 0)
    if (requesters.size > POLLS) return requesters.drop(requester)
    const poll = this.#polls.get(key) ?? { until: this.#parts.now() + POLL_MS, watchers: [] }
    poll.watchers.push(requester)
    this.#polls.set(key, poll)
    if (revision !== undefined && revision !== seenRevision) this.#notify(key)
  }

  /** The object has a new revision in the log. */
  changed(key: Key): void {
    if (this.#polls.size > 0) this.#notify(key)
  }

  /** Answers the watches whose time is up. */
  expire(): void {
    for (const [key, { until }] of this.#polls) {
      if (until > this.#parts.now()) break
      this.#notify(key)
    }
  }

  #notify(key: Key): void {
    const { leader, store, requesters } = this.#parts
    const watchers = this.#polls.get(key)?.watchers
    if (watchers === undefined) return
    this.#polls.delete(key)
    const presence = store.revisionOf(unlessDamaged(() => store.load(key)))
    const answer = (): void => {
      for (const requester of watchers)
        requesters.answer(requester, { kind: 'presence', ...presence })
    }
    if (store.indexOf(presence.revision) <= leader.commit) answer()
    else leader.afterCommit(answer)
  }
}
