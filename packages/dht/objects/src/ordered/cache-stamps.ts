// For an ordered object that uses `comet.cached`, the sandbox keeps its heap between runs. This
// file tracks whether that heap still matches the stored version of the object, so that a run never
// sees a stale cache.
//
// The sandbox gives the heap a new number (stamp) with each successful run
// (sandbox/src/cache/caches.ts). The stamp is recorded only when all changes of the run were
// written. A later run gets the stamp only if it runs on the same version, in the same Raft term.
// So the heap is not reused after a discarded run, after a change by other means, or after another
// leader has rewritten the log.

import { LruMap } from '@halley/basics'
import { type Dot, type EncodedValue, type Key, sameDot } from '@halley/model'
import { hasSideEffects, type Invocation } from '../handlers/invocation.ts'
import type { Turn } from '../turns/turn.ts'

/** How many objects' stamps are remembered: more than the sandbox has heaps for. */
const REMEMBERED = 4_096

/**
 * The stamp belongs to a stored version, or to the state that the constructor gives an instance
 * which is not stored yet.
 */
type Stamped = { readonly stamp: number } & (
  | { readonly dot: Dot; readonly term: number }
  | { readonly initial: EncodedValue }
)

export class CacheStamps {
  readonly #stamped = new LruMap<Key, Stamped>(REMEMBERED)

  /** The invocation, with the stamp of the heap that it may use. */
  attach(turn: Turn, invocation: Invocation): Invocation {
    if (this.#stamped.size === 0) return invocation
    const cacheStamp = turn.outcomes.length === 0 ? this.#stampOf(turn) : this.#stampOfNew(turn)
    return cacheStamp === undefined ? invocation : { ...invocation, cacheStamp }
  }

  /** The turn ends successfully, and has written nothing. */
  read(turn: Turn): void {
    const { outcomes, facts, request } = turn
    const last = outcomes.at(-1)
    if (last?.ok !== true || last.cacheStamp === undefined || hasSideEffects(last)) return
    const [dot, initial] = [facts?.live[0]?.dot, initialStateOf(turn)]
    // A stored instance has had one run. One that is not stored yet has had two: the constructor
    // and the method.
    if (outcomes.length === 1 && dot !== undefined) this.#record(turn, dot, last.cacheStamp)
    else if (outcomes.length === 2 && initial !== undefined)
      this.#stamped.set(request.key, { stamp: last.cacheStamp, initial })
  }

  /** The turn's changes are in the log. @param dot of the version that it has made, if any */
  wrote(turn: Turn, dot = turn.facts?.live[0]?.dot): void {
    const { outcomes, afterwards } = turn
    const last = outcomes.at(-1)
    if (last === undefined || dot === undefined || afterwards?.violation !== undefined) return
    // A timer or a message that has failed is recorded in the log, but has changed neither state
    // nor rows.
    const stamp = last.ok
      ? last.cacheStamp
      : outcomes.length === 1
        ? this.#stampOf(turn)
        : undefined
    if (stamp !== undefined) this.#record(turn, dot, stamp)
  }

  /** The stamp of the heap, if it belongs to the version and the term that the turn has read. */
  #stampOf({ request, facts }: Turn): number | undefined {
    const [found, version] = [this.#stamped.get(request.key), facts?.live[0]]
    if (found === undefined || !('dot' in found) || version === undefined) return undefined
    return found.term === facts?.term && sameDot(found.dot, version.dot) ? found.stamp : undefined
  }

  /** The stamp for the method that runs after the constructor. */
  #stampOfNew(turn: Turn): number | undefined {
    const [found, initial] = [this.#stamped.get(turn.request.key), initialStateOf(turn)]
    if (
      found === undefined ||
      !('initial' in found) ||
      initial === undefined ||
      turn.outcomes.length > 1
    )
      return undefined
    return Buffer.compare(found.initial, initial) === 0 ? found.stamp : undefined
  }

  #record({ request, facts }: Turn, dot: Dot, stamp: number): void {
    if (facts?.term !== undefined) this.#stamped.set(request.key, { stamp, dot, term: facts.term })
  }
}

/**
 * The state of an instance that the turn has constructed. Undefined if it has rows, which may
 * differ the next time.
 */
function initialStateOf({ facts, outcomes: [created] }: Turn): EncodedValue | undefined {
  return facts?.live.length === 0 && created?.ok === true && created.attached === undefined
    ? created.state
    : undefined
}
