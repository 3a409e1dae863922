// Decides whether the `crdt` types can merge two trees (tree.ts) without losing a write. Such a
// merge is "exact". An inexact one is a conflict, unless the object has its own onMerge
// (dht/objects/src/events/crdt.ts). A merge is inexact in two cases:
//
//   - Both sides have changed undeclared fields, which together count as one value. The exception
//     is that timers have made all these changes, with equal results.
//   - The two sides were upgraded with different effects. An upgrade sets data instead of applying
//     operations, so nothing says how to combine the results.
//
// To detect the second case, the actor of an upgrade's write is a hash of its effect. So upgrades
// with equal effects have the same actor.
import { sha256 } from '../record/key.ts'
import { type EntryKey, typeOfEntry, UNDECLARED } from './declaration.ts'
import { ACTOR_DIGITS } from './stored.ts'
import {
  areEqualParts,
  bytesOfPart,
  type Mark,
  NO_MARKS,
  type Tree,
  type TreeNode
} from './tree.ts'
import type { Write } from './writers.ts'

const UPGRADE_PREFIX = 'ffffffff'

/** Whether a merge of the two trees would be exact. It merges nothing itself. */
export function mergeExactly(a: Tree, b: Tree): boolean {
  if (hasOwnUpgrade(a, b) || hasOwnUpgrade(b, a)) return false
  const [seenByA, seenByB] = [a.writers.seen(b.writers), b.writers.seen(a.writers)]
  let hasAChanged = false
  let hasBChanged = false
  // Whether each changed field has the same value on both sides, from ticks of the same rank.
  let areAlike = true
  for (const [id, { key }] of new Map([...(a.root.entries ?? []), ...(b.root.entries ?? [])])) {
    if (typeOfEntry(a.declaration, key) !== UNDECLARED) continue
    const [ofA = NO_MARKS, ofB = NO_MARKS] = [a, b].map(({ root }) => root.entries?.get(id)?.marks)
    // A side has changed the field if it has an assignment that the other has not seen, or if it
    // has deleted the field after seeing all of the other's marks.
    const byA = isAssigned(ofA, seenByB) || (ofA.length === 0 && ofB.every(seenByA))
    const byB = isAssigned(ofB, seenByA) || (ofB.length === 0 && ofA.every(seenByB))
    const [[one], [other]] = [ofA, ofB]
    const isEqual = areEqualParts(one?.value, other?.value)
    // Neither side has changed the field, so they were created with different values.
    if (!byA && !byB && one && other && !isEqual) return false
    hasAChanged ||= byA
    hasBChanged ||= byB
    if (byA || byB) areAlike &&= isEqual && isTick(one) && isTick(other) && one.rank === other.rank
  }
  return areAlike || !(hasAChanged && hasBChanged)
}

/** Whether a timer has made the mark. A tick keeps the field's earlier rank (changes.ts). */
function isTick(mark: Mark | undefined): mark is Mark {
  return mark !== undefined && mark.rank < mark.at
}

function isAssigned(marks: readonly Mark[], isSeen: (write: Write) => boolean): boolean {
  return marks.some((mark) => mark.rank > 0 && !isSeen(mark))
}

/** Whether the first tree has an upgrade that the other has neither seen nor made itself. */
function hasOwnUpgrade({ writers }: Tree, other: Tree): boolean {
  const isSeen = other.writers.seen(writers)
  const actors = new Set(other.writers.lines.map(({ actor }) => actor))
  return writers.lines.some(
    (line) =>
      line.actor.startsWith(UPGRADE_PREFIX) &&
      !actors.has(line.actor) &&
      !isSeen({ line, at: line.to })
  )
}

/**
 * The marks and spans of a tree's nodes at one moment. Recording a change replaces a node's arrays,
 * so two snapshots can be compared by the identity of those.
 */
export type Snapshot = readonly (Pick<TreeNode, 'marks' | 'spans'> & {
  readonly path: EntryKey[]
})[]

export function snapshotOf({ marks, spans, entries }: TreeNode, path: EntryKey[] = []): Snapshot {
  const inner = [...(entries?.values() ?? [])].flatMap((entry) =>
    snapshotOf(entry, [...path, entry.key])
  )
  return marks.length + spans.length === 0 ? inner : [{ marks, spans, path }, ...inner]
}

/**
 * The actor of an upgrade's write. It depends on the values that were written, and on the writes
 * that those have replaced or been added to.
 * @param origin identifies the version that was upgraded, if it had no tree
 */
export function actorOfUpgrade(before: Snapshot, after: Snapshot, origin = ''): string {
  // The nodes with marks or spans that the other snapshot lacks. In `before`, the upgrade has
  // replaced those. In `after`, it has written them.
  const onlyIn = (nodes: Snapshot, others: Snapshot): Snapshot => {
    const lists = new Set<unknown>(others.flatMap(({ marks, spans }) => [marks, spans]))
    return nodes.filter(({ marks, spans }) =>
      [marks, spans].some((list) => list.length > 0 && !lists.has(list))
    )
  }
  const named = (writes: readonly Write[]): string =>
    writes.map(({ line, at }) => line.actor + at).join()
  const effects = [
    ...onlyIn(before, after).map(({ marks, spans }) => named([...marks, ...spans])),
    ...onlyIn(after, before).map(
      ({ path, marks, spans }) =>
        bytesOfPart([...path, marks[0]?.value ?? null]).toBase64() + named(spans)
    )
  ]
  return (UPGRADE_PREFIX + sha256(origin + effects.sort().join('\n'))).slice(0, ACTOR_DIGITS)
}
