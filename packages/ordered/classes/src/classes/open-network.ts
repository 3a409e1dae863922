// What differs for classes on an open network (docs/build/deploying.md). Code that works in
// `halley dev` may fail there, so a deploy says how. It only warns, because the same code works on
// a small network, or with the right settings at the other nodes.
import { classLimitsOf, HIGHEST_OBJECT_LIMITS, hasReads } from '@halley/model'
import { mentionsCache } from './mentions-cache.ts'
import type { ClassParts } from './parts.ts'
import type { Description } from './record.ts'

type Parts = Pick<ClassParts, 'self' | 'open'>

/**
 * The warnings for a deploy on an open network.
 * @param isNew this is the first version. Only that gets the warning which applies to every class
 */
export function openWarnings(
  { open }: Parts,
  { code, ordered, indexes = {} }: Description & { readonly code: string },
  isNew: boolean
): string[] {
  if (open === undefined) return []
  const { instructions, memoryBytes, stateBytes } = open.limits
  const grouped = (count: number): string => count.toLocaleString('en-US')
  const limits = `${grouped(instructions)} instructions, ${grouped(memoryBytes)} bytes of memory and a state of ${grouped(stateBytes)} bytes`
  const isLower =
    instructions < HIGHEST_OBJECT_LIMITS.instructions ||
    memoryBytes < HIGHEST_OBJECT_LIMITS.memoryBytes ||
    stateBytes < HIGHEST_OBJECT_LIMITS.stateBytes
  const warnings: string[] = []
  if (classLimitsOf(code) !== undefined)
    warnings.push(
      `static limits has no effect on an open network, where a call may use ${limits}; for limits of its own, a class needs a cluster with a secret`
    )
  else if (isNew && isLower)
    warnings.push(
      `on an open network a call may use only ${limits}; test the class with createTestNetwork({ open: true })`
    )
  if (
    Object.keys(indexes).length > 0 &&
    !open.exporters.includes('*') &&
    !open.queriers?.includes('*')
  ) {
    // Any node may come to lead a group, and then has to check unique keys.
    const [failing, named] = Object.values(indexes).some(({ unique }) => unique)
      ? ['queries of indexes and calls that take a unique key', "'*'"]
      : ['queries of indexes', "and the ids of the nodes that take queries, or '*'"]
    warnings.push(
      `on an open network with more nodes than copies, ${failing} fail with NOT_A_HOME; give the cluster a secret, or start every node with --allow-query ${named}. Those nodes can then read all indexed fields`
    )
  }
  if (ordered && mentionsCache(code))
    warnings.push(
      'comet.cached keeps nothing on an open network, so each call loads the value again; a cache needs a cluster with a secret'
    )
  if (hasReads(code))
    warnings.push(
      'comet.object and comet.queries fail in a class on an open network; reading other instances needs a cluster with a secret'
    )
  return warnings
}

/**
 * Marks a listing that misses instances because this node may not list them all. That is no fault,
 * and asking again does not help.
 */
export function partialMark(
  { self, open }: Parts,
  silent: readonly string[]
): { isPartial?: true } {
  const isRestricted = open?.exporters.every((id) => id !== self && id !== '*')
  return isRestricted && silent.length > 0 ? { isPartial: true } : {}
}
