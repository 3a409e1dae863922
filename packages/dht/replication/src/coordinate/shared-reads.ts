// Coalesces the quorum reads for watchers, the clients that follow an object's changes. After a
// write, each watcher may need a get of its own (request-path/watchers.ts), and all of them want
// the same record.
//
// A shared read may have begun just before a write that the watcher was notified of. That is
// harmless: the watcher sees from the answer's version vector that it lacks the write, and gets the
// object again. Other requests do not share reads, because a client has to see its own writes.

import { LruMap, type Millis } from '@halley/basics'
import type { Key, ReadObject } from '@halley/model'
import type { ReplicationEffect } from '../effects.ts'

type Answer = ReplicationEffect & { type: 'reconciled' | 'unread' }

interface SharedRead {
  /**
   * Gets after this time do not join the read. The window is shorter than the time between two gets
   * of one watcher.
   */
  readonly until: Millis
  /**
   * The other gets that wait for the read. A "turn" is the number of one event in the objects core.
   */
  readonly turns: number[]
  found?: ReadObject
  hasFailed?: true
}

/** How long after its start a read may be joined. */
const SHARED_MS = 25

/** Objects whose last read is kept. */
const KEYS = 32

export class SharedReads {
  readonly #emit: (effect: Answer) => void
  readonly #byKey = new LruMap<Key, SharedRead>(KEYS)
  readonly #byTurn = new Map<number, SharedRead>()

  constructor(emit: (effect: Answer) => void) {
    this.#emit = emit
  }

  /**
   * Returns whether an earlier read answers this get (`turn`). Otherwise the caller has to start a
   * read, which later gets may join.
   */
  joins(turn: number, key: Key, now: Millis): boolean {
    const shared = this.#byKey.get(key)
    if (shared === undefined || shared.hasFailed || shared.until <= now) {
      const begun: SharedRead = { until: now + SHARED_MS, turns: [] }
      this.#byKey.set(key, begun)
      this.#byTurn.set(turn, begun)
      return false
    }
    if (shared.found === undefined) shared.turns.push(turn)
    else this.#emit({ type: 'reconciled', turn, reconciled: shared.found })
    return true
  }

  /** Passes on the result of any read, and a copy of it to each get that has joined that read. */
  answered(effect: Answer): void {
    const shared = this.#byTurn.get(effect.turn)
    this.#byTurn.delete(effect.turn)
    this.#emit(effect)
    if (shared === undefined) return
    if (effect.type === 'reconciled') shared.found = effect.reconciled
    else shared.hasFailed = true
    for (const turn of shared.turns.splice(0)) this.#emit({ ...effect, turn })
  }
}
