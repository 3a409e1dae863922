// The status of one index, for operators: how far it is built, whether queries can use it, which
// instances it cannot hold, and which share a unique key.
// A variant is one definition of the index, and is "replaced" once a deploy has changed that. Each
// Raft group builds its own part: `ready` of `all` groups have done so, and `refused` lists those
// that do not show theirs to this node. While instances have other versions, queries either need a
// `Correction` of the stored entries, which may leave instances out, or fail with a `misfit`
// (computed-index.ts).
import {
  declaredTypes,
  INDEX_LIMITS,
  type IndexStatus,
  indexId,
  itemOfEntry,
  mistypedField,
  spanOfKey,
  spanOfRange,
  uniqueKeyAt
} from '@halley/class-model'
import { checked } from '@halley/local-client'
import { keyText, type Span } from '@halley/model'
import type { IndexAnswer } from '@halley/order'
import type { Correction, Obstacle } from './computed-index.ts'
import type { Variant } from './index-variants.ts'
import { askGroups, type ClassParts } from './parts.ts'
import { MAX_REPORTED_FAILURES } from './record.ts'

type Index = Pick<Variant, 'id' | 'definition'>

/** Values of the wrong type are looked for on this many pages from each end of the index. */
const SEARCHED_PAGES = 5

/**
 * The status of one variant of an index.
 * @param check whether the index may be read while instances have these versions
 */
export async function indexStatus(
  parts: ClassParts,
  check: (versions: IndexAnswer['versions']) => Promise<Partial<Correction> | Obstacle>,
  variant: Variant & { readonly name: string; readonly isReplaced: boolean }
): Promise<IndexStatus> {
  const { id, name, definition, isReplaced } = variant
  const answer = await askGroups(parts, { op: 'status', id, types: declaredTypes(definition) })
  const { ready, all, count, scanned, bytes, stalled, entries, versions, refused = [] } = answer
  const state = isReplaced ? 'replaced' : ready + refused.length === all ? 'ready' : 'building'
  const verdict = state === 'ready' ? await check(versions) : undefined
  const { leftOut = new Map<string, string>(), isWhole = false } =
    verdict && !('misfit' in verdict) ? verdict : {}
  const failures = Array.from(leftOut, ([id, reason]) => ({ id, reason })).slice(
    0,
    MAX_REPORTED_FAILURES
  )
  // If this node has computed the whole index, the failures that the groups have stored (`entries`)
  // do not apply.
  const unindexed = leftOut.size + (isWhole ? 0 : answer.unindexed)
  for (const [id, reason] of isWhole ? [] : entries)
    failures.push({ id: keyText(id), reason: Buffer.from(reason).toString() })
  const unnamed = Math.min(unindexed, MAX_REPORTED_FAILURES) - failures.length
  if (unnamed > 0 && ready === all) failures.push(...(await findMistyped(parts, variant, unnamed)))
  return {
    ...{
      name,
      definition,
      state,
      groups: { ready, all },
      scanned,
      entries: count,
      bytes,
      unindexed
    },
    ...(stalled !== undefined && { stalled }),
    ...(verdict && 'misfit' in verdict && { blocked: verdict.misfit }),
    ...(refused.length > 0 && { silent: refused.map((group) => `group ${group}`) }),
    failures
  }
}

/**
 * Finds instances with a value of the wrong type, since the groups only count them. If the wrong
 * value is in the key's first field, the entry sorts to one end of the index, so both ends are
 * searched.
 */
async function findMistyped(parts: ClassParts, { id, definition }: Index, wanted: number) {
  const types = declaredTypes(definition)
  const reasons = new Map<string, string>()
  for (const reverse of [true, false]) {
    if (reasons.size >= wanted) break
    let pages = 0
    for await (const entries of pagesOf(parts, id, { ...spanOfRange(definition, {}), reverse })) {
      for (const entry of entries) {
        const wrong = mistypedField(entry[0], types)
        if (wrong === undefined) continue
        const reason = `${definition.key[wrong.at]} must be a ${types[wrong.at]}, and is a ${wrong.type}`
        reasons.set(itemOfEntry(definition, entry).id, reason)
      }
      if (++pages === SEARCHED_PAGES || reasons.size >= wanted) break
    }
  }
  return Array.from(reasons, ([id, reason]) => ({ id, reason })).slice(0, wanted)
}

/**
 * Adds the keys of a unique index that several instances have. No call can make such a duplicate,
 * but older data, an upgrade or an import can. An index is searched only if all groups have built
 * it, and show it to this node.
 */
export async function withDuplicates(parts: ClassParts, name: string, status: IndexStatus) {
  const { definition, groups } = status
  if (!definition.unique || groups.ready < groups.all) return status
  const index = { id: indexId(name, definition), definition }
  const named: { instances: number; ids: string[] }[] = []
  let unnamed = 0
  for await (const { key } of sharedKeys(parts, index, spanOfKey(''))) {
    if (named.length === MAX_REPORTED_FAILURES) unnamed++
    else {
      // The key is read again to confirm it. The groups are read at different moments, so a key
      // that moves between instances may show at both.
      for await (const { instances, ids } of sharedKeys(parts, index, spanOfKey(key)))
        named.push({ instances, ids })
    }
  }
  return { ...status, duplicates: { keys: named.length + unnamed, named } }
}

/**
 * The keys in the span that several instances have, each with the first of their ids. Equal keys
 * are neighbours, so one pass finds them all.
 */
async function* sharedKeys(parts: ClassParts, { id, definition }: Index, span: Span) {
  let run = { key: '', instances: 0, ids: [] as string[] }
  for await (const entries of pagesOf(parts, id, span))
    for (const entry of entries) {
      const key = checked(() => uniqueKeyAt(definition, entry[0]))
      if (key === undefined) continue
      if (key !== run.key) {
        if (run.instances > 1) yield run
        run = { key, instances: 0, ids: [] }
      }
      if (run.instances++ < MAX_REPORTED_FAILURES)
        run.ids.push(checked(() => itemOfEntry(definition, entry).id))
    }
  if (run.instances > 1) yield run
}

/** The stored entries in a span, a page at a time. */
async function* pagesOf(parts: ClassParts, id: string, whole: Span) {
  for (let span = whole; ;) {
    const { entries, hasMore } = await askGroups(parts, {
      op: 'page',
      id,
      span,
      limit: INDEX_LIMITS.page
    })
    yield entries
    const [last] = entries.at(-1) ?? []
    if (!hasMore || last === undefined) return
    span = { ...span, [span.reverse ? 'before' : 'after']: last }
  }
}
