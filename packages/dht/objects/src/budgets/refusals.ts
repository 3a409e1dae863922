// Cache of refusals: a request that was refused because its object's CPU or traffic budget is used
// up (spending.ts) is refused again for a second without reading the object.
//
// Reading takes a quorum, so clients that keep asking would otherwise load the whole network. The
// cache lasts for one second only, because another coordinator may have changed the object
// meanwhile. A change at this node clears it at once.

import { LruMap, type Millis } from '@halley/basics'
import {
  claimOf,
  type Failure,
  holderOf,
  isBucket,
  isGetOrCall,
  type Key,
  type NodeId
} from '@halley/model'
import type { EventFacts } from '../steps/step.ts'
import { actsAsOwner } from '../turns/turn-request.ts'

type Event = Pick<EventFacts, 'request' | 'caller' | 'options' | 'isWritingCall'>

interface Refusal {
  readonly failure: Failure
  /** The node through which the object was put. */
  readonly owner: NodeId
  /** The key that may deploy to the object, if it has one. */
  readonly holder: string | undefined
  readonly at: Millis
}

const MAX_ENTRIES = 1_000
const TTL_MS = 1_000

export class Refusals {
  readonly #recent = new LruMap<string, Refusal>(MAX_ENTRIES)

  /** Caches the failure for further events of the same kind at this object. */
  note(
    event: Event & Pick<EventFacts, 'live'>,
    owner: NodeId,
    failure: Failure,
    now: Millis
  ): void {
    // At a topic's bucket, the budgets are the caller's alone.
    if (isBucket(event.request.key)) return
    const ownership = event.live.at(-1)?.ownership
    const holder = ownership && holderOf(ownership)
    this.#recent.set(nameOf(kindOf(event), event.request.key), { failure, owner, holder, at: now })
  }

  /** The object has changed. */
  changed(key: Key): void {
    if (this.#recent.size === 0) return
    for (const op of ['get', 'call', 'put', 'delete'] as const) this.#recent.delete(nameOf(op, key))
  }

  get isEmpty(): boolean {
    return this.#recent.size === 0
  }

  /**
   * The cached failure, if there is one for the event. Writes by the owning node or by the holder
   * of the object's key bypass the cache, because they may repair the object.
   */
  cached(event: Event, now: Millis): Failure | undefined {
    const { request } = event
    // A get of the source runs no handler, and so needs no budget.
    if (request.op === 'get' && request.source) return undefined
    const refusal = this.#recent.get(nameOf(kindOf(event), request.key))
    if (refusal === undefined || isOwnerWrite(event, refusal)) return undefined
    const { failure, at } = refusal
    const left = Number(failure.details?.retryAfterMs) - (now - at)
    if (now < at || now - at > TTL_MS || !(left > 0)) return undefined
    return { ...failure, details: { ...failure.details, retryAfterMs: left } }
  }
}

function isOwnerWrite(event: Event, { owner, holder }: Refusal): boolean {
  if (isGetOrCall(event.request)) return false
  if (event.request.op === 'delete' && event.request.force) return true
  return (
    actsAsOwner(event, owner) || (holder !== undefined && claimOf(event.request)?.key === holder)
  )
}

/**
 * Refusals are cached for each kind of event. `call` is a method known to write. Any other method
 * is paid for as a get (writing-methods.ts).
 */
function kindOf({ request, isWritingCall }: Event): string {
  return isWritingCall ? 'call' : request.op === 'call' ? 'get' : request.op
}

function nameOf(kind: string, key: Key): string {
  return `${kind} ${key}`
}
