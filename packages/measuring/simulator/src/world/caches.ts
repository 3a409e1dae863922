// The simulator's stand-in for `comet.cached`, which keeps values in a sandbox's heap between
// events. Each outcome of a handler has a "stamp", a number that identifies the heap after that
// run. With the next event, the node passes the stamp of the heap to use. Here every ordered object
// caches its state, and its handlers trust the cache instead of what is stored. No heap is ever
// dropped, not even by a restart. So a node that names the heap of another version loses or invents
// changes, which ../ordered/history.ts detects.
import { type EncodedValue, isOrdered } from '@halley/model'
import type { Outcome } from './programs.ts'
import type { Handle } from './sandbox.ts'

export function withCaches(handle: Handle): Handle {
  /** The state in each heap, by its stamp. */
  const heaps: EncodedValue[] = []
  const stamped = <T extends Outcome>(outcome: T): T =>
    outcome.ok && 'state' in outcome
      ? { ...outcome, cacheStamp: heaps.push(outcome.state) - 1 }
      : outcome
  return (node, asked, yielded, later) => {
    if ('chain' in asked || !isOrdered(asked.key) || !EVENTS.has(asked.event))
      return handle(node, asked, yielded, later)
    // Without a stamp there is no heap, and the handler gets the stored state.
    const state = heaps[asked.cacheStamp ?? -1]
    handle(
      node,
      state === undefined ? asked : { ...asked, state },
      (outcome, later) => yielded(stamped(outcome), later?.map(stamped)),
      later
    )
  }
}

/** The events that may use the cache, as in node/node/src/driver/handlers/cached.ts. */
const EVENTS: ReadonlySet<string> = new Set(['get', 'message', 'answer', 'timer'])
