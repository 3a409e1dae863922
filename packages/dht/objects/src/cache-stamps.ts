// Remembers which heap of the sandbox belongs to the stored version of an ordered object that uses `comet.cached`.
//
// The sandbox gives the heap a new stamp with each successful run (sandbox/src/cache/caches.ts). That stamp is recorded only when all that
// the run has done was written, and it is passed to a later run only on the same version, in the same term of Raft. So a run that was
// discarded, a change by any other means, and a log that another leader has rewritten never reach a cache.
import { type Dot, type EncodedValue, type Key, LruMap, sameDot } from '@halley/model'
import { hasSideEffects, type Invocation } from './invocation.ts'
import type { Turn } from './turn.ts'

/** More objects than the sandbox has room for. */
const REMEMBERED = 4_096

/** The stamp belongs to a stored version, or to the state that the constructor gives an instance which is not stored yet. */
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
    if (outcomes.length === 1 && dot !== undefined) this.#record(turn, dot, last.cacheStamp)
    else if (outcomes.length === 2 && initial !== undefined)
      this.#stamped.set(request.key, { stamp: last.cacheStamp, initial })
  }

  /** The turn's changes are in the log. @param dot of the version that it has made, if any */
  wrote(turn: Turn, dot = turn.facts?.live[0]?.dot): void {
    const { outcomes, afterwards } = turn
    const last = outcomes.at(-1)
    if (last === undefined || dot === undefined || afterwards?.violation !== undefined) return
    // A timer or a message that has failed is recorded in the log, but has changed neither state nor rows.
    const stamp = last.ok ? last.cacheStamp : outcomes.length === 1 ? this.#stampOf(turn) : undefined
    if (stamp !== undefined) this.#record(turn, dot, stamp)
  }

  #stampOf({ request, facts }: Turn): number | undefined {
    const [found, version] = [this.#stamped.get(request.key), facts?.live[0]]
    if (found === undefined || !('dot' in found) || version === undefined) return undefined
    return found.term === facts?.term && sameDot(found.dot, version.dot) ? found.stamp : undefined
  }

  /** The stamp for the method that runs after the constructor. */
  #stampOfNew(turn: Turn): number | undefined {
    const [found, initial] = [this.#stamped.get(turn.request.key), initialStateOf(turn)]
    if (found === undefined || !('initial' in found) || initial === undefined || turn.outcomes.length > 1)
      return undefined
    return Buffer.compare(found.initial, initial) === 0 ? found.stamp : undefined
  }

  #record({ request, facts }: Turn, dot: Dot, stamp: number): void {
    if (facts?.term !== undefined) this.#stamped.set(request.key, { stamp, dot, term: facts.term })
  }
}

/** The state of an instance that the turn has constructed. Undefined if it has rows, which may differ the next time. */
function initialStateOf({ facts, outcomes: [created] }: Turn): EncodedValue | undefined {
  return facts?.live.length === 0 && created?.ok === true && created.attached === undefined
    ? created.state
    : undefined
}
