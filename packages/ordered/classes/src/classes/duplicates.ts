// Finds the keys of a unique index that several instances have, for the status of a class. No call can make such a duplicate, but older
// data, an upgrade or an import can. Equal keys are neighbours in the index, so one pass over it finds them all.

import {
  type Duplicates,
  INDEX_LIMITS,
  type IndexStatus,
  indexId,
  itemOfEntry,
  spanOfKey,
  uniqueKeyAt
} from '@halley/class-model'
import { checked, errorOf } from '@halley/local-client'
import type { Span } from '@halley/model'
import type { Variant } from './index-variants.ts'
import type { ClassParts } from './parts.ts'
import { MAX_REPORTED_FAILURES } from './record.ts'

type Ask = NonNullable<ClassParts['askIndex']>

type Index = Pick<Variant, 'id' | 'definition'>

/** An index is searched only if all groups have built it, and show it to this node. */
export function withDuplicates(
  { askIndex }: Pick<ClassParts, 'askIndex'>,
  className: string,
  indexes: readonly IndexStatus[]
): Promise<IndexStatus[]> {
  const searched = async (status: IndexStatus): Promise<IndexStatus> => {
    const { definition, groups } = status
    if (!definition.unique || groups.ready < groups.all || askIndex === undefined) return status
    return { ...status, duplicates: await find(askIndex, { id: indexId(className, definition), definition }) }
  }
  return Promise.all(indexes.map(searched))
}

async function find(ask: Ask, index: Index): Promise<Duplicates> {
  const named: { instances: number; ids: string[] }[] = []
  let unnamed = 0
  for await (const { key } of sharedKeys(ask, index, spanOfKey(''))) {
    if (named.length === MAX_REPORTED_FAILURES) unnamed++
    else {
      // The key is read again to confirm it. The groups are read at different moments, so a key that moves between instances may show at both.
      for await (const { instances, ids } of sharedKeys(ask, index, spanOfKey(key)))
        named.push({ instances, ids })
    }
  }
  return { keys: named.length + unnamed, named }
}

/** The keys in the span that several instances have, each with the first of their ids. */
async function* sharedKeys(ask: Ask, { id, definition }: Index, span: Span) {
  let run = { key: '', instances: 0, ids: [] as string[] }
  for (let after: string | undefined = span.after; after !== undefined; ) {
    const page = await ask({ op: 'page', id, span: { ...span, after }, limit: INDEX_LIMITS.page })
    if ('code' in page) throw errorOf(page)
    for (const entry of page.entries) {
      const key = checked(() => uniqueKeyAt(definition, entry[0]))
      if (key === undefined) continue
      if (key !== run.key) {
        if (run.instances > 1) yield run
        run = { key, instances: 0, ids: [] }
      }
      if (run.instances++ < MAX_REPORTED_FAILURES)
        run.ids.push(checked(() => itemOfEntry(definition, entry).id))
    }
    after = page.hasMore ? page.entries.at(-1)?.[0] : undefined
  }
  if (run.instances > 1) yield run
}
