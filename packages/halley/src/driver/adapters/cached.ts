// Decides which invocations run on a heap that their object keeps for `comet.cached` (sandbox/src/cache). In all others, `comet.cached`
// loads its value anew for each event.
import { createPrng, isOrdered, isWorkflow, LruMap } from '@halley/model'
import type { Invocation } from '@halley/objects'
import type { Batch } from '@halley/sandbox'

/** The events that change the stored object in place. All others create, replace or delete it. */
const EVENTS: ReadonlySet<Invocation['event']> = new Set(['get', 'message', 'answer', 'timer'])

/** A bundler numbers names that it finds twice, and undoes the renaming of imports. */
const COMET = String.raw`(?:globalThis\.)?comet\d*`

/** The names of variables that are set to `comet`, and the start of a pattern that takes `cached` from an object. */
const ALIAS = new RegExp(String.raw`(?<![\w$])([\w$]{1,64})\s*=\s*${COMET}(?![\w$.[])`, 'g')
const DESTRUCTURED = String.raw`[{,]\s*cached\b[^{}]{0,200}\}\s*=\s*`

/** Whether the code takes `cached` from `comet`, or from a variable that holds it. */
function mentionsCache(source: string): boolean {
  if (!source.includes('cached')) return false
  const aliases = new Set(Array.from(source.matchAll(ALIAS), ([, name = '']) => name.replaceAll('$', '\\$')))
  const host = String.raw`(?<![\w$])(?:${[COMET, ...aliases].join('|')})(?![\w$])`
  const member = String.raw`\s*(?:\??\.cached\b|\[["']cached["']\])`
  return new RegExp(`${host}${member}|${DESTRUCTURED}${host}(?![.[])`).test(source)
}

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
