// A record's versions as readers and events see them, after the rules of reconcile.ts. The record
// itself keeps every concurrent version as it was written, because a later write may know only some
// of them. If `merge` removed the others, its result would depend on the order of merging.
//
// Terms from other files: a remnant is a version that only a timer's change keeps alive
// (lineage.ts), and a rival is another object under the same key, which may be outranked
// (seniority.ts).

import { areRelated } from './history.ts'
import { clientTimeOf, isRemnant } from './lineage.ts'
import { latestOwnership, ownershipAmong, titleOf } from './ownership.ts'
import type { Quorum } from './quorum.ts'
import {
  combine,
  groupByState,
  type StateGroup,
  sameContent,
  shareSettings,
  successorsAmong
} from './reconcile.ts'
import type { ObjectRecord, Sibling } from './record.ts'
import { withoutOutranked } from './seniority.ts'
import { sameTimers } from './timer.ts'
import { awaiting, failedUpgradeOf } from './upgrade-failure.ts'
import { type Dot, sameDot } from './version.ts'

/** Cache of `reconciledSiblings`, because a request needs the result several times. */
const reconciled = new WeakMap<readonly Sibling[], readonly Sibling[]>()

/** All versions of the record, each with the settings that count for it. */
export function reconciledSiblings({
  siblings
}: Pick<ObjectRecord, 'siblings'>): readonly Sibling[] {
  if (siblings.length < 2) return siblings
  const versions = reconciled.get(siblings) ?? shareSettings(siblings)
  reconciled.set(siblings, versions)
  return versions
}

/**
 * The (N, R, W) that the object chose, if it did. With several versions, the last one by dot
 * decides, unless it is outranked, a remnant, or the tombstone of an object with code that has
 * survived its deletion.
 */
export function ownQuorum(record: ObjectRecord): Quorum | undefined {
  const versions = reconciledSiblings(withoutOutranked(record))
  const isSurvived = ({ kind, born }: Sibling): boolean =>
    kind === 'tombstone' &&
    versions.some(
      (other) => other.kind === 'value' && other.born === born && other.code !== undefined
    )
  return versions.findLast((version) => !isRemnant(version) && !isSurvived(version))?.quorum
}

/**
 * The versions that are neither deleted nor expired at `now`: remnants first, and the latest write
 * last.
 */
export function liveSiblings(record: ObjectRecord, now: number): readonly Sibling[] {
  const live = reconciledSiblings(record).filter((version) => isLive(version, now))
  return live.length < 2 ? live : live.sort(byWriteTime)
}

export function byWriteTime(a: Sibling, b: Sibling): number {
  const timeOf = (version: Sibling): number => (isRemnant(version) ? -1 : clientTimeOf(version))
  return timeOf(a) - timeOf(b)
}

/** Whether the versions are plain values of which the latest is the value. */
export function areAllBlind(versions: readonly Sibling[]): boolean {
  return versions.every(({ isBlind, code }) => isBlind && code === undefined)
}

/** The versions that are deleted or have expired at `now`. A live one may still need their code. */
export function endedSiblings(record: ObjectRecord, now: number): readonly Sibling[] {
  return reconciledSiblings(record).filter((version) => !isLive(version, now))
}

function isLive({ kind, expiresAt }: Sibling, now: number): boolean {
  return kind === 'value' && !(expiresAt !== undefined && expiresAt <= now)
}

/**
 * The versions that answer a get: the live ones whose code no deploy has replaced, after
 * `distinctSiblings`.
 */
export function visibleSiblings(record: ObjectRecord, now: number): readonly Sibling[] {
  if (record.siblings.length < 2) return liveSiblings(record, now)
  return distinctSiblings(dividedAt(record, now).current)
}

/** The visible versions that belong to the key's object, and not to a rival. */
export function activeSiblings(record: ObjectRecord, now: number): readonly Sibling[] {
  return visibleSiblings(withoutOutranked(record), now)
}

/**
 * The versions for an export, which has no histories and no tombstones: the visible ones, and those
 * that await their code.
 */
export function exportedSiblings(record: ObjectRecord, now: number): readonly Sibling[] {
  if (record.siblings.length < 2) return liveSiblings(record, now)
  const { current, replaced } = dividedAt(record, now)
  const behind = replaced
    .filter(({ successor }) => current.includes(successor))
    .map(({ version, successor }) => awaiting(version, successor))
  return distinctSiblings([...behind, ...current])
}

export interface Replaced {
  readonly version: Sibling
  /** The sibling that has the new code. It may be a tombstone, or have expired. */
  readonly successor: Sibling
}

/**
 * Divides the live versions into those whose code may run, and those whose code a deploy has
 * replaced. A version is in neither list if its owner's latest deploy is only in a tombstone
 * without code: it has gone with its object.
 */
export function divideByCode(
  record: ObjectRecord,
  live: readonly Sibling[],
  ended: readonly Sibling[]
): { readonly current: readonly Sibling[]; readonly replaced: readonly Replaced[] } {
  const all = [...live, ...ended.filter(({ code }) => code !== undefined)]
  const successors = successorsAmong(all)
  const bare = record.siblings.filter(
    ({ kind, code }) => kind === 'tombstone' && code === undefined
  )
  // Whether counting the tombstones without code changes which deploy is the latest.
  const isGone = (version: Sibling): boolean =>
    version.ownership !== undefined &&
    latestOwnership([...all, ...bare], version)?.signature !==
      latestOwnership(all, version)?.signature
  const current: Sibling[] = []
  const replaced: Replaced[] = []
  for (const version of live.filter((one) => !isGone(one))) {
    const successor = successors.get(version)
    if (successor === undefined) current.push(version)
    else replaced.push({ version, successor })
  }
  return { current, replaced }
}

function dividedAt(record: ObjectRecord, now: number): ReturnType<typeof divideByCode> {
  return divideByCode(record, liveSiblings(record, now), endedSiblings(record, now))
}

/**
 * When the last version of the object was deleted or expires, in milliseconds since 1970. From then
 * on a reader sees nothing. Undefined if a version never expires, or if there are no versions.
 */
export function endOfLife(record: ObjectRecord): number | undefined {
  let latest: number | undefined
  for (const { kind, writtenAt, expiresAt } of reconciledSiblings(record)) {
    const at = kind === 'tombstone' ? writtenAt : expiresAt
    if (at === undefined) return undefined
    latest = Math.max(latest ?? at, at)
  }
  return latest
}

/**
 * The siblings, with each group that needs no onMerge combined into one version: those that are
 * equal, or of which one continues the state of the others (`groupByState`).
 */
export function distinctSiblings(siblings: readonly Sibling[]): readonly Sibling[] {
  return siblings.length < 2 ? siblings : groupByState(siblings).map((group) => combine(group))
}

/** The dots of all siblings with the same content as `sibling`, its own dot included. */
export function dotsOfEquals(siblings: readonly Sibling[], sibling: Sibling): readonly Dot[] {
  return siblings
    .filter((other) => other.dot === sibling.dot || sameContent(sibling, other))
    .map(({ dot }) => dot)
}

/**
 * The groups of versions that the object's onMerge may merge, each with at least two versions. Only
 * versions with the same code and creator's key are in one group: with different code, it is not
 * clear whose onMerge should run.
 */
export function mergeGroups(versions: readonly Sibling[]): readonly (readonly Sibling[])[] {
  if (versions.length < 2) return []
  const mergeable = versions.filter(({ code }) => code?.handlers.includes('onMerge'))
  const byCode = Map.groupBy(
    mergeable,
    (one) => one.code?.hash + titleOf(ownershipAmong(mergeable, one))
  )
  return [...byCode.values()].filter((group) => group.length > 1)
}

/**
 * Whether the record has versions at `now` that should be upgraded, or stored as one. Equal
 * versions may stay apart. So if two coordinators merge the same versions, their equal results are
 * not merged again.
 */
export function needsMerge(record: ObjectRecord, now: number): boolean {
  if (record.siblings.length < 2) return false
  const { current, replaced } = dividedAt(record, now)
  if (replaced.some(({ version, successor }) => !hasFailedUpgrade(version, successor))) return true
  const groups = groupByState(current)
  // Related versions that count as one are still worth a write if any of them is stored with
  // another state or other settings than their combination has.
  const isStoredApart = (group: StateGroup): boolean => {
    const relatives = group.members.filter((member) => areRelated(member, group.host))
    if (relatives.length < 2) return false
    const combined = combine(group)
    return relatives.some(({ dot }) => !isStoredAs(record, dot, combined))
  }
  return mergeGroups(groups.map(({ host }) => host)).length > 0 || groups.some(isStoredApart)
}

export function hasFailedUpgrade(version: Sibling, successor: Sibling): boolean {
  return failedUpgradeOf(version)?.codeHash === successor.code?.hash
}

/** Whether the record's version with this dot has the state and the settings of `version`. */
export function isStoredAs({ siblings }: ObjectRecord, dot: Dot, version: Sibling): boolean {
  return siblings.some(
    (stored) =>
      sameDot(stored.dot, dot) &&
      sameContent(stored, version) &&
      sameTimers(stored.timers, version.timers) &&
      titleOf(stored.ownership) === titleOf(version.ownership)
  )
}
