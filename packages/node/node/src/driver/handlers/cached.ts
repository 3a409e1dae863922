// Decides which invocations run on a heap that the sandbox keeps for their object between events
// (sandbox/src/cache). That heap is what makes `comet.cached` a cache. In all other invocations,
// `comet.cached` loads its value again for each event.

import { createPrng, LruMap } from '@halley/basics'
import { mentionsCache } from '@halley/classes'
import { isOrdered, isWorkflow } from '@halley/model'
import type { Invocation } from '@halley/objects'
import type { Batch } from '@halley/sandbox'

/** The events that change the stored object in place. All others create, replace or delete it. */
const EVENTS: ReadonlySet<Invocation['event']> = new Set(['get', 'message', 'answer', 'timer'])

/**
 * Whether code needs a kept heap. Cached by the code's hash, because the source to search may have
 * megabytes.
 */
const usesCache = new LruMap<string, boolean>(1_024)

/**
 * Names the heap for an invocation. Undefined if it gets none. Without a `stamp`, the sandbox does
 * not reuse the heap that it has.
 * @param dropsCache says whether to discard the kept heap before this use
 */
export function cacheOf(
  { isDeployed, key, event, hash, source, cacheStamp }: Invocation,
  { id, dropsCache }: { readonly id: string; readonly dropsCache?: (() => boolean) | undefined }
): Batch['cache'] {
  if (!isDeployed || !isOrdered(key) || !EVENTS.has(event)) return undefined
  if (usesCache.peek(hash) === undefined)
    usesCache.set(hash, isWorkflow(source) || mentionsCache(source))
  if (!usesCache.peek(hash)) return undefined
  const isDropped = cacheStamp !== undefined && dropsCache?.() === true
  // The name includes the node's id, because the nodes of a test network share one sandbox.
  return { name: `${id} ${key}`, stamp: isDropped ? undefined : cacheStamp }
}

/**
 * For development: drops a cache before about every tenth call, so that code which depends on one
 * fails early. The sequence is the same at each start.
 */
export function randomDrops(): () => boolean {
  const prng = createPrng('caches')
  return () => prng.chance(0.1)
}
