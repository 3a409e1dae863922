// Decides which invocations run on a heap that their object keeps for `comet.cached` (sandbox/src/cache). In all others, `comet.cached`
// loads its value anew for each event.

import { mentionsCache } from '@halley/classes'
import { createPrng, isOrdered, isWorkflow, LruMap } from '@halley/model'
import type { Invocation } from '@halley/objects'
import type { Batch } from '@halley/sandbox'

/** The events that change the stored object in place. All others create, replace or delete it. */
const EVENTS: ReadonlySet<Invocation['event']> = new Set(['get', 'message', 'answer', 'timer'])

/** By the hash of the code, which may have megabytes. */
const usesCache = new LruMap<string, boolean>(1_024)

/** @param dropsCache asked before each use of a kept heap */
export function cacheOf(
  { isDeployed, key, event, hash, source, cacheStamp }: Invocation,
  { id, dropsCache }: { readonly id: string; readonly dropsCache?: (() => boolean) | undefined }
): Batch['cache'] {
  if (!isDeployed || !isOrdered(key) || !EVENTS.has(event)) return undefined
  if (usesCache.peek(hash) === undefined) usesCache.set(hash, isWorkflow(source) || mentionsCache(source))
  if (!usesCache.peek(hash)) return undefined
  const isDropped = cacheStamp !== undefined && dropsCache?.() === true
  // The nodes of a test network share one sandbox.
  return { name: `${id} ${key}`, stamp: isDropped ? undefined : cacheStamp }
}

/** Drops caches before every tenth call or so, so that code which depends on one fails early. Each start drops the same ones. */
export function randomDrops(): () => boolean {
  const prng = createPrng('caches')
  return () => prng.chance(0.1)
}
