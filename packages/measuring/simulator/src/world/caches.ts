// The simulator's stand-in for `comet.cached`. Every ordered object caches its state, and its handlers trust the cache instead of what is
// stored. No heap is ever dropped, not even by a restart. So a node that names a heap which does not belong to the stored version loses
// or invents changes, which the checks of the history find.
import { type EncodedValue, isOrdered } from '@halley/model'
import type { Outcome } from './programs.ts'
import type { Handle } from './sandbox.ts'

export function withCaches(handle: Handle): Handle {
  /** The state in each heap, by its stamp. */
  const heaps: EncodedValue[] = []
  const stamped = <T extends Outcome>(outcome: T): T =>
    outcome.ok && 'state' in outcome ? { ...outcome, cacheStamp: heaps.push(outcome.state) - 1 } : outcome
  return (node, asked, yielded, behind) => {
    if ('chain' in asked || !isOrdered(asked.key) || !EVENTS.has(asked.event))
      return handle(node, asked, yielded, behind)
    const state = heaps[asked.cacheStamp ?? -1]
    handle(
      node,
      state === undefined ? asked : { ...asked, state },
      (outcome, later) => yielded(stamped(outcome), later?.map(stamped)),
      behind
    )
  }
}

/** As in interfaces/library/src/driver/handlers/cached.ts. */
const EVENTS: ReadonlySet<string> = new Set(['get', 'message', 'answer', 'timer'])
