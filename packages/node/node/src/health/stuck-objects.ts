// Builds the `notices` of the status and the health. They are about stuck objects, such as those
// whose merge keeps failing: one notice for each kind, however many objects and nodes there are.
// They are not listed as problems, because an author's mistake is no fault of the cluster. Their
// sentences have no keys, which not everybody who monitors a node may see.

import type { StuckKind } from '@halley/model'
import type { StuckAtNode } from '../cores/index.ts'
import type { HealthNotice } from './problems.ts'

const NAMED_KEYS = 10

const NOTICES: Record<
  StuckKind,
  { readonly kind: string; readonly what: string; readonly remedy: string }
> = {
  siblings: {
    kind: 'siblings-lasting',
    what: 'siblings that nothing merges',
    remedy: 'Deploy code with crdt fields or an onMerge, or put one value with the context of a get'
  },
  merge: {
    kind: 'merge-failing',
    what: 'a merge that keeps failing',
    remedy: 'Deploy code whose onMerge succeeds, or make room for its result'
  },
  timer: {
    kind: 'timer-stuck',
    what: 'a timer that cannot write',
    remedy:
      'Start missing nodes, make room, merge the siblings, or let the object use less of its budget'
  }
}

/** The field `notices`, unless no object is stuck. */
export function stuckNotices(
  reports: readonly StuckAtNode[],
  { withKeys }: { withKeys: boolean }
): { notices?: HealthNotice[] } {
  const notices = [...Map.groupBy(reports, ({ kind }) => kind)].map(([stuckKind, ofKind]) => {
    const { kind, what, remedy } = NOTICES[stuckKind]
    const keys = [...new Set(ofKind.flatMap((report) => report.keys))].sort()
    // Several nodes report the same object, so their counts do not add up.
    const count = Math.max(keys.length, ...ofKind.map((report) => report.count))
    // The count is exact if no report is partial, and either there is only one, or each names all
    // its keys.
    const isExact = ofKind.every(
      (one) => !one.isPartial && (ofKind.length === 1 || one.count === one.keys.length)
    )
    const objects = count === 1 ? '1 object has' : `${count.toLocaleString('en-US')} objects have`
    return {
      kind,
      nodes: ofKind.map(({ node }) => node).sort(),
      message: `${isExact ? '' : 'at least '}${objects} ${what}`,
      remedy: `${remedy}. "halley inspect KEY" names the cause`,
      ...(withKeys && { keys: keys.slice(0, NAMED_KEYS) })
    }
  })
  return notices.length === 0 ? {} : { notices }
}
