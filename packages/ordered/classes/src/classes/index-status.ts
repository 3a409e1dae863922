// The status of one index, for operators: how far it is built, whether queries can use it, and which instances it cannot hold.
import {
  declaredTypes,
  INDEX_LIMITS,
  type IndexStatus,
  itemOfEntry,
  mistypedField,
  spanOfRange
} from '@halley/class-model'
import { keyText } from '@halley/model'
import type { IndexAnswer, IndexQuestion } from '@halley/request-path'
import type { Correction, Obstacle } from './computed-index.ts'
import type { Variant } from './index-variants.ts'
import { MAX_REPORTED_FAILURES } from './record.ts'

type Ask = (question: IndexQuestion) => Promise<IndexAnswer>

/** Values of the wrong type are looked for on this many pages from each end of the index. */
const SEARCHED_PAGES = 5

/** @param check whether the index may be read while instances have these versions */
export async function indexStatus(
  ask: Ask,
  check: (versions: IndexAnswer['versions']) => Promise<Partial<Correction> | Obstacle>,
  variant: Variant & { readonly name: string; readonly isReplaced: boolean }
): Promise<IndexStatus> {
  const { id, name, definition, isReplaced } = variant
  const answer = await ask({ op: 'status', id, types: declaredTypes(definition) })
  const { ready, all, count, scanned, bytes, stalled, entries, versions, refused = [] } = answer
  const state = isReplaced ? 'replaced' : ready + refused.length === all ? 'ready' : 'building'
  const verdict = state === 'ready' ? await check(versions) : undefined
  const { leftOut = new Map<string, string>(), isWhole = false } =
    verdict && !('misfit' in verdict) ? verdict : {}
  const failures = Array.from(leftOut, ([id, reason]) => ({ id, reason })).slice(0, MAX_REPORTED_FAILURES)
  // If this node has computed the whole index, the failures that the groups have stored (`entries`) do not apply.
  const unindexed = leftOut.size + (isWhole ? 0 : answer.unindexed)
  for (const [id, reason] of isWhole ? [] : entries)
    failures.push({ id: keyText(id), reason: Buffer.from(reason).toString() })
  const unnamed = Math.min(unindexed, MAX_REPORTED_FAILURES) - failures.length
  if (unnamed > 0 && ready === all) failures.push(...(await findMistyped(ask, variant, unnamed)))
  return {
    ...{ name, definition, state, groups: { ready, all }, scanned, entries: count, bytes, unindexed },
    ...(stalled !== undefined && { stalled }),
    ...(verdict && 'misfit' in verdict && { blocked: verdict.misfit }),
    ...(refused.length > 0 && { silent: refused.map((group) => `group ${group}`) }),
    failures
  }
}

/** Finds instances with a value of the wrong type, which the groups only count. Those with one in the key's first field sort to an end of the index. */
async function findMistyped(
  ask: Ask,
  { id, definition }: Variant,
  wanted: number
): Promise<IndexStatus['failures']> {
  const types = declaredTypes(definition)
  const reasons = new Map<string, string>()
  for (const reverse of [true, false]) {
    let span = { ...spanOfRange(definition, {}), reverse }
    for (let page = 0; page < SEARCHED_PAGES && reasons.size < wanted; page++) {
      const { entries, hasMore } = await ask({ op: 'page', id, span, limit: INDEX_LIMITS.page })
      for (const entry of entries) {
        const wrong = mistypedField(entry[0], types)
        if (wrong === undefined) continue
        const reason = `${definition.key[wrong.at]} must be a ${types[wrong.at]}, and is a ${wrong.type}`
        reasons.set(itemOfEntry(definition, entry).id, reason)
      }
      if (!hasMore) break
      span = { ...span, [reverse ? 'before' : 'after']: entries.at(-1)?.[0] }
    }
  }
  return Array.from(reasons, ([id, reason]) => ({ id, reason })).slice(0, wanted)
}
