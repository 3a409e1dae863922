// Checks that the copy of an object on a simulated disk never goes back in time. Its version vector
// covers all writes that it covered before, even after a crash, and superseded versions do not come
// back.
//
// There are four exceptions:
//
// - The copy was damaged.
// - Version vectors are pruned. An entry may be dropped if it is old, the vector has enough others,
//   and its writer (actor) has no version in the record.
// - After an absence longer than tombstones are kept, a node discards a copy of which the key's
//   replicas know no version. The same store may contain the copy that they have instead.
// - On an open network, a node whose copy all replicas refuse writes that copy again as a new
//   object, a rival (dht/replication/src/repair/vouching.ts).
import type { ObjectRecord, Sibling, VersionVector } from '@halley/model'
import type { Plan } from '../plan/plan.ts'
import { Absences } from './sleepers.ts'
import type { Checker, Stored, Violation } from './story.ts'
import {
  derivedVersions,
  EVER_MS,
  forgetsWithin,
  holds,
  knows,
  knowsAll,
  mayResurrect,
  nameOf,
  supersedes
} from './versions.ts'

export const growth: Checker = function* (story, plan) {
  const absences = new Absences(story, plan)
  const disks = new Map<string, ObjectRecord>()
  const derived = derivedVersions(story.only('sent', 'stored'))
  for (const event of story.only('damaged', 'stored')) {
    if (event.type === 'damaged' || event.forgotten === true)
      disks.delete(`${event.node} ${event.key}`)
    if (event.type !== 'stored' || event.record === undefined) continue
    const { node, key, record } = event
    const before = disks.get(`${node} ${key}`)
    disks.set(`${node} ${key}`, record)
    if (before === undefined || before === record || isGivenUp(before, event as Stored, absences))
      continue
    if (plan.world.node.isOpenNetwork === true && isRivalOf(before, record)) continue
    yield* shrunk(before, event as Stored, plan, derived)
  }
}

/** Reports what the store has lost or brought back, compared with the disk's previous record. */
function* shrunk(
  before: ObjectRecord,
  { node, key, record, at }: Stored,
  plan: Plan,
  derived: ReadonlySet<string>
): Iterable<Violation> {
  const check = 'growth'
  if (!knowsAll(record.context, requiredEntries(before, record, plan)))
    yield { check, message: `${node} forgot events of ${key}`, at }
  // One store may contain two changes. The first may drop an entry, and the second may then bring
  // an old version back.
  for (const { dot } of mayResurrect(plan) ? [] : record.siblings)
    if (supersedes(before, dot))
      yield { check, message: `${node}: ${nameOf(key, dot)} came back after it was superseded`, at }
  // A version may only be dropped for a new write that superseded it. If vectors are pruned, that
  // write may not show, so this is not checked.
  if (record.siblings.length === 0 || forgetsWithin(EVER_MS, plan)) return
  if (!knowsAll(before.context, record.context)) return
  // A derived version, such as that of a tick (dht/model/src/record/lineage.ts), may be dropped
  // because of a write that this disk already knew. bystanders.ts checks such versions.
  if (before.siblings.some(({ dot }) => !holds(record, dot) && !derived.has(nameOf(key, dot))))
    yield { check, message: `${node} dropped versions of ${key} for nothing`, at }
}

/**
 * Whether the node slept past the grace time, and gave up the old copy because the homes know none
 * of its versions.
 */
function isGivenUp(
  before: ObjectRecord,
  { node, record, at }: Stored,
  absences: Absences
): boolean {
  const isKnown = before.siblings.some(({ dot }) => knows(record.context, dot))
  return !isKnown && absences.isFromBefore(before, node, at)
}

/**
 * Whether the record has nothing but versions of `before`, written again with new dots and as
 * another object (`born`).
 */
function isRivalOf(before: ObjectRecord, { siblings }: ObjectRecord): boolean {
  const isRewritten = ({ dot, born, writtenAt, state }: Sibling): boolean =>
    !knows(before.context, dot) &&
    before.siblings.some(
      (old) =>
        old.born !== born && old.writtenAt === writtenAt && Buffer.compare(old.state, state) === 0
    )
  return siblings.length > 0 && siblings.every(isRewritten)
}

/**
 * The entries of `before` that the next record must still cover. One store may contain two changes:
 * the first drops an entry, and the second may bring an older state of it back.
 */
function requiredEntries(before: ObjectRecord, after: ObjectRecord, plan: Plan): VersionVector {
  const { vectorKeep, vectorGraceMs } = plan.world.node
  const latest = Math.max(0, ...Object.values(after.times ?? {}))
  const mayForget = Object.keys(after.context).length >= vectorKeep
  const mayBePruned = (actor: string): boolean => {
    const isThere = after.siblings.some(({ dot }) => dot.actor === actor)
    const isOld = (before.times?.[actor] ?? 0) < latest - vectorGraceMs / 1_000
    const isGone = !isThere && after.context[actor] === undefined
    return mayForget && isOld && (isGone || mayResurrect(plan))
  }
  return Object.fromEntries(Object.entries(before.context).filter(([actor]) => !mayBePruned(actor)))
}
